#!/usr/bin/env python3
"""Set-ups made for RabbitMQ's image, and our own, run on the Containerfile's file system.

  tests/container/run.py --build DIR [-k NAME]

DIR holds the Debian packages. Needs root and Debian's mirror, but no container engine or kubelet.
"""

import argparse
import contextlib
import json
import os
import random
import signal
import socket
import ssl
import sys
import tempfile
import unittest

import pika
import yaml

from compose import Project
from engine import Engine, Mount, Options, await_that, isolate_mounts, isolate_network
from image import ROOT, Image, run
from kubelet import StatefulSet

from support.cluster import DURABLE, Publisher, check_published

SETUPS = f"{ROOT}/tests/container/setups"
GUEST = {"RABBITMQ_DEFAULT_USER": "guest", "RABBITMQ_DEFAULT_PASS": "guest"}
MIRROR_ALL = ("rabbitmqctl", "set_policy", "ha", "^mirrored", '{"ha-mode":"all"}')


def connect(container, login=("guest", "guest"), **parameters):
    return pika.BlockingConnection(pika.ConnectionParameters(
        container.address, credentials=pika.PlainCredentials(*login), **parameters))


def put(container, queue, login=("guest", "guest"), **parameters):
    with connect(container, login, **parameters) as connection:
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"kept", DURABLE, mandatory=True)


def take(container, queue, login=("guest", "guest")):
    with connect(container, login) as connection:
        return connection.channel().basic_get(queue, auto_ack=True)[2]


def running_nodes(container):
    status = container.execute("rabbitmqctl", "cluster_status", "--formatter", "json")
    return sorted(json.loads(status)["running_nodes"])


def documents(path):
    with open(path, encoding="utf-8") as file:
        return list(yaml.safe_load_all(file))


def make_certificate(folder):
    """Returns the TLS options of a client that trusts it."""
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mq", "-days", "2",
        "-keyout", f"{folder}/server.key", "-out", f"{folder}/server.pem")
    os.chmod(f"{folder}/server.key", 0o644)
    return pika.SSLOptions(ssl.create_default_context(cafile=f"{folder}/server.pem"), "mq")


class Case(unittest.TestCase):
    image = folder = None

    def run(self, result=None):
        self.engine = Engine(self.image, self.folder)
        problems = len(result.failures + result.errors)
        with contextlib.closing(self.engine):
            super().run(result)
        if len(result.failures + result.errors) > problems:
            for container in self.engine.containers:
                print(f"--- {container.options.hostname}", *container.log().splitlines()[-25:],
                      sep="\n")

    def start(self, **options):
        return self.engine.run(Options(**options)).await_log()


class Compose(Case):
    def test_definitions_and_a_data_directory_of_root(self):
        login = ("shop", "secret")
        project = Project(self.engine, f"{SETUPS}/definitions")
        node = project.up()["rabbitmq"]
        self.assertEqual(node.execute("rabbitmqctl", "-s", "list_queues", "name"), "orders\n")
        self.assertIn("{channel_max,77}", node.execute("rabbitmqctl", "environment"))
        self.assertIn("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", node.log())
        self.assertEqual(os.stat(f"/proc/{node.pid()}").st_uid, 999)
        put(node, "orders", login)
        project.down()
        self.assertIn("startup complete", run("cat", f"{project.directory}/log/rabbit.log"))
        self.assertEqual(take(project.up()["rabbitmq"], "orders", login), b"kept")

    def test_plugins_and_tls_from_advanced_config(self):
        login = ("device", "p#ss 'w$(rd")
        project = Project(self.engine, f"{SETUPS}/protocols")
        tls = make_certificate(f"{project.directory}/rabbitmq")
        node = project.up()["mq"]
        put(node, "secure", login, port=5671, ssl_options=tls)
        with socket.create_connection((node.address, 61613), 10) as stomp:
            stomp.sendall("CONNECT\nlogin:{}\npasscode:{}\n\n\0".format(*login).encode())
            self.assertEqual(stomp.recv(9), b"CONNECTED")
        fields = b"".join(bytes([0, len(text)]) + text.encode() for text in ("id", *login))
        with socket.create_connection((node.address, 1883), 10) as mqtt:
            mqtt.sendall(bytes([0x10, 10 + len(fields)]) + b"\0\4MQTT\4\xc2\0\0" + fields)
            self.assertEqual(mqtt.recv(4), b"\x20\2\0\0")
        self.assertEqual(running_nodes(node), ["rabbit@mq"])
        project.down()
        self.assertEqual(take(project.up()["mq"], "secure", login), b"kept")

    def survives_a_kill(self, project, prefix, login):
        first, second, _ = project.up().values()
        names = [f"{prefix}@{name}" for name in project.services]
        await_that("three nodes", lambda: running_nodes(second) == names)
        first.execute(*MIRROR_ALL)
        put(first, "mirrored", login)
        first.execute("rabbitmq-upgrade", "await_online_synchronized_mirror")
        first.stop(signal.SIGKILL)
        self.assertEqual(take(second, "mirrored", login), b"kept")
        first.start().await_log()
        await_that("the node's return", lambda: running_nodes(second) == names)

    def test_node_list_and_cookie_file(self):
        project = Project(self.engine, f"{SETUPS}/cluster")
        with open(f"{project.directory}/cookie", "w", encoding="ascii") as file:
            os.fchmod(file.fileno(), 0o400)
            file.write("SECRETOFTHISTEST")
        self.survives_a_kill(project, "rabbit", ("guest", "guest"))

    def test_shipped_file(self):
        login = ("admin", "secret")
        project = Project(self.engine, f"{ROOT}/tools/packaging/compose",
                          {"RINGTAIL_COOKIE": "SECRETOFTHISTEST", "RINGTAIL_PASSWORD": login[1]})
        self.survives_a_kill(project, "ringtail", login)
        put(project.containers["node1"], "mirrored", login)
        project.down()
        self.assertEqual(take(project.up()["node3"], "mirrored", login), b"kept")


class Testcontainers(Case):
    """Each logs in from outside as soon as the module would consider the node ready."""

    def test_java_and_node(self):
        node = self.start(environment=GUEST)
        put(node, "q")
        self.assertEqual(node.log().count("Server startup complete"), 1)
        self.assertNotIn("[warning]", node.log())

    def test_dotnet(self):
        put(self.start(environment=dict.fromkeys(GUEST, "rabbitmq")), "q", ("rabbitmq", "rabbitmq"))

    def test_python_on_another_port(self):
        put(self.start(environment={**GUEST, "RABBITMQ_NODE_PORT": "5673"}), "q", port=5673)

    def test_go_with_tls(self):
        folder = self.engine.new_directory()
        tls = make_certificate(folder)
        files = {f"/etc/rabbitmq/{name}": run("cat", f"{folder}/{name}")
                 for name in os.listdir(folder)}
        files["/etc/rabbitmq/own.conf"] = (
            "default_user = guest\ndefault_pass = guest\nlisteners.tcp = none\n"
            "listeners.ssl.default = 5671\nssl_options.depth = 1\n"
            "ssl_options.cacertfile = /etc/rabbitmq/server.pem\n"
            "ssl_options.certfile = /etc/rabbitmq/server.pem\n"
            "ssl_options.keyfile = /etc/rabbitmq/server.key\n"
            "ssl_options.verify = verify_peer\nssl_options.fail_if_no_peer_cert = false")
        node = self.start(environment={**GUEST, "RABBITMQ_CONFIG_FILE": "/etc/rabbitmq/own.conf"},
                          files=files).await_log("started TLS (SSL) listener on [::]:5671")
        put(node, "q", port=5671, ssl_options=tls)


class Run(Case):
    def test_guest_stays_local_unless_asked_for(self):
        restricted = {"/etc/rabbitmq/rabbitmq.conf": "loopback_users.guest = true\n"}
        for options in ({}, {"environment": GUEST, "files": restricted}):
            with self.assertRaisesRegex(pika.exceptions.ProbableAuthenticationError, "403"):
                connect(self.start(**options))

    def test_any_user_and_a_read_only_root(self):
        for target in ("/var/lib/rabbitmq", "/var/lib/ringtail"):
            options = {"user": "1000680000:0", "read_only": True, "environment": GUEST,
                       "mounts": [Mount(self.engine.new_volume(target), target)]}
            node = self.start(**options)
            put(node, "q")
            node.execute(*self.image.health_check)
            self.assertEqual(node.stop(), 0)
            self.assertEqual(take(self.start(**options), "q"), b"kept")

    def test_root_without_capabilities_is_told_which_user_to_name(self):
        node = self.engine.run(Options(entrypoint=["setpriv", "--bounding-set=-all"],
                                       command=["docker-entrypoint.sh", "rabbitmq-server"]))
        self.assertEqual(node.process.wait(30), 78)
        self.assertIn("start the container as 999:999", node.log())

    def test_a_volume_of_rabbitmq_is_refused_untouched(self):
        volume = self.engine.new_directory()
        os.makedirs(f"{volume}/mnesia/rabbit@old/msg_stores")
        os.mknod(f"{volume}/.erlang.cookie")
        listing = ("find", volume, "-printf", "%p %u %m %C@\n")
        before = run(*listing)
        node = self.engine.run(Options(mounts=[Mount(volume, "/var/lib/rabbitmq")]))
        self.assertEqual(node.process.wait(30), 78)
        self.assertIn("ringtailctl migrate", node.log())
        self.assertEqual(run(*listing), before)

    def test_a_script_that_joins_a_cluster(self):
        environment = {"RABBITMQ_ERLANG_COOKIE": "SECRETOFTHISTEST", "RABBITMQ_NODENAME": "rabbit"}
        first = self.start(hostname="one", environment=environment)
        script = """rabbitmq-server -detached
            rabbitmqctl wait /var/lib/rabbitmq/mnesia/rabbit@$HOSTNAME.pid
            rabbitmqctl stop_app; rabbitmqctl join_cluster rabbit@one; rabbitmqctl start_app
            rabbitmqctl stop /var/lib/rabbitmq/mnesia/rabbit@$HOSTNAME.pid
            echo joined; exec rabbitmq-server"""
        self.engine.run(Options(hostname="two", environment=environment,
                                command=["bash", "-ec", script])).await_log("joined\n")
        await_that("two nodes", lambda: running_nodes(first) == ["rabbit@one", "rabbit@two"])

    def test_flags_and_own_paths(self):
        volume = self.engine.new_volume("/var/lib/ringtail")
        options = {"hostname": "broker", "command": ["--amqp-port", "5680"],
                   "mounts": [Mount(volume, "/var/lib/ringtail")],
                   "files": {"/etc/ringtail/conf.d/own.conf": "loopback_users = none\n"}}
        node = self.start(**options)
        put(node, "q", port=5680)
        node.execute("rabbitmq-plugins", "enable", "rabbitmq_mqtt")
        self.assertEqual(running_nodes(node), ["ringtail@broker"])
        self.assertEqual(node.stop(), 0)
        self.assertIn("MQTT on 0.0.0.0:1883", self.start(**options).log())


class Service:
    """Connects the cluster tests' publishers to any pod."""

    def __init__(self, pods, login):
        self.pods, self.login = pods, login

    def connect(self, _=None):
        return connect(random.choice(list(self.pods.values())).container, self.login)


class Kubernetes(Case):
    def restarts_without_loss(self, stateful_set, login):
        service = Service(stateful_set.pods, login)
        stateful_set.pods[0].container.execute(*MIRROR_ALL)
        queues = {"mirrored-1": {}, "mirrored-2": {}, "quorum": {"x-queue-type": "quorum"},
                  "plain": {}}
        with service.connect() as connection:
            for queue, arguments in queues.items():
                connection.channel().queue_declare(queue, durable=True, arguments=arguments)
        publishers = [Publisher(service, 0, queue) for queue in queues]

        def await_confirms():
            goals = {one: len(one.confirmed) + 50 for one in publishers}
            await_that("confirms", lambda: all(len(one.confirmed) > goals[one] for one in goals))

        for publisher in publishers:
            publisher.start()
            self.addCleanup(publisher.ending.set)
        await_confirms()
        for _ in stateful_set.rolling_restart():
            await_confirms()
        for publisher in publishers:
            publisher.finish()
        check_published(service, publishers)
        print(sum(len(one.confirmed) for one in publishers), "confirmed, none lost", end=" ... ",
              file=sys.stderr)

    def test_cluster_operator(self):
        (example,) = documents(f"{ROOT}/tools/packaging/kubernetes/rabbitmq-operator.yaml")
        wanted = example["spec"]["rabbitmq"]
        plugins = ["rabbitmq_peer_discovery_k8s", "rabbitmq_prometheus", "rabbitmq_management",
                   *wanted["additionalPlugins"]]
        cluster = StatefulSet(self.engine, documents(f"{SETUPS}/operator.yaml"))
        settings = cluster.files["configMap"]["settings"]
        settings["user.conf"] += wanted["additionalConfig"]
        settings["enabled_plugins"] = f"[{','.join(plugins)}]."
        cluster.create(2)
        cluster.create(0).container.await_log("waiting for a cluster")
        self.assertFalse(cluster.pods[0].passes("startupProbe"))
        cluster.create(1)
        cluster.await_ready()
        first = cluster.pods[0].container
        names = [f"rabbit@ringtail-server-{number}.ringtail-nodes.shop" for number in range(3)]
        self.assertEqual(running_nodes(first), names)
        self.assertEqual(first.execute("rabbitmqctl", "eval",
                                       "rabbit_nodes:reached_target_cluster_size()."), "true\n")
        first.execute("sh", "-c", "rabbitmqctl enable_feature_flag all")
        self.assertNotIn("Warning", first.execute("rabbitmq-plugins", "set", *plugins))
        self.assertNotRegex(first.log(), r"RABBITMQ_|rabbitmq_peer_discovery_k8s")
        self.restarts_without_loss(cluster, ("default_user_k3Xq", "Vb-7_secret"))
        cluster.pods[0].container.execute("sh", "-c", "rabbitmq-queues rebalance all")
        self.assertEqual(running_nodes(cluster.pods[0].container), names)

    def test_shipped_manifest(self):
        secret = {"kind": "Secret", "metadata": {"name": "ringtail"},
                  "stringData": {"cookie": "SECRETOFTHISTEST", "username": "a", "password": "b"}}
        parts = documents(f"{ROOT}/tools/packaging/kubernetes/ringtail.yaml")
        cluster = StatefulSet(self.engine, [*parts, secret], zones=("north", "south", ""))
        for ordinal in range(3):
            cluster.create(ordinal)
        cluster.await_ready()
        self.assertRegex(cluster.pods[2].container.execute("ringtailctl", "cluster_status"),
                         "(?s)north.*south")
        self.restarts_without_loss(cluster, ("a", "b"))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    arguments, others = parser.parse_known_args()
    isolate_mounts()
    with tempfile.TemporaryDirectory(prefix="ringtail-container-") as Case.folder:
        Case.image = Image(os.path.abspath(arguments.build), f"{Case.folder}/image")
        isolate_network()
        unittest.main(argv=[sys.argv[0], "--verbose", *others])


if __name__ == "__main__":
    main()
