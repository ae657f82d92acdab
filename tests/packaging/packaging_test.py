#!/usr/bin/env python3
"""What operators are given is whole: the package holds what it should and its configuration starts
a node; unit, manifests, alerts and dashboard are well-formed; the books name what there is.

  tests/packaging/packaging_test.py --build DIR
"""

import argparse
import configparser
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

import yaml

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = "build"
BOOKS = [page.removesuffix(".md") for part in ("start", "concepts", "develop", "operate")
         for page in glob.glob(f"{part}/*.md", root_dir=os.path.join(ROOT, "docs"))]


def run(*command, **options):
    """Its output; a failure says what it has printed."""
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            check=False, **options)
    if result.returncode != 0:
        raise AssertionError(f"{command}: {result.returncode}\n{result.stdout}")
    return result.stdout


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


@contextlib.contextmanager
def node(program, *flags):
    """A node on loopback, and the socket on which it says what systemd wants to hear."""
    with tempfile.TemporaryDirectory() as folder, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(os.path.join(folder, "notify"))
        manager.settimeout(30)
        ports = [f"--{name}-port=0" for name in ("amqp", "management", "metrics", "cluster")]
        with subprocess.Popen(
                [program, "--data-dir", os.path.join(folder, "data"), *ports, *flags,
                 "--bind", "127.0.0.1"], env=dict(os.environ, NOTIFY_SOCKET=manager.getsockname()),
                stderr=subprocess.DEVNULL) as process:
            try:
                yield process, manager
            finally:
                process.kill()


class Package(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # pylint: disable=consider-using-with
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.root = folder.name
        packages = run(os.path.join(ROOT, "tools/packaging/deb.sh"), BUILD,
                       env=dict(os.environ, DPKG_DEB_COMPRESSOR_LEVEL="0")).split()
        cls.names, cls.broker = sorted(packages, key=lambda path: "-names_" not in path)
        run("dpkg-deb", "--extract", cls.broker, cls.root)
        run("dpkg-deb", "--extract", cls.names, cls.root)
        # Debian 12 keeps units in /lib, Debian 13 in /usr/lib.
        (cls.unit,) = glob.glob(f"{cls.root}/**/system/ringtail.service", recursive=True)

    def test_holds_what_operators_need(self):
        for path in ("usr/bin/ringtail", "usr/bin/ringtailctl", "usr/bin/ringtail-perf",
                     "usr/bin/ringtail-dump", "etc/ringtail/ringtail.conf",
                     *(f"usr/share/doc/ringtail/{book}.md" for book in BOOKS),
                     "usr/share/doc/ringtail/monitoring/alerts.yml"):
            self.assertTrue(os.path.isfile(os.path.join(self.root, path)), path)
        for program in os.listdir(os.path.join(self.root, "usr/bin")):
            self.assertTrue(glob.glob(f"{self.root}/usr/share/man/man?/{program}.?.gz"), program)
        version = run(os.path.join(BUILD, "ringtailctl"), "version")
        for name in ("rabbitmqctl", "rabbitmq-diagnostics", "rabbitmq-queues", "rabbitmq-streams"):
            self.assertEqual(run(os.path.join(self.root, "usr/sbin", name), "version"), version)
            self.assertTrue(
                os.path.isfile(f"{self.root}/usr/share/bash-completion/completions/{name}"))
        fields = run("dpkg-deb", "--field", self.broker, "Depends")
        self.assertIn("libuv1", fields)
        self.assertNotIn("libraft", fields)  # Debian 12 has the version in backports only
        self.assertEqual(run("dpkg-deb", "--field", self.names, "Conflicts"), "rabbitmq-server\n")

    def test_holds_every_manual(self):
        manuals = glob.glob("**/*.md", root_dir=os.path.join(ROOT, "docs"), recursive=True)
        self.assertIn("develop/mqtt.md", manuals)
        for manual in manuals:
            self.assertTrue(os.path.isfile(f"{self.root}/usr/share/doc/ringtail/{manual}"), manual)

    def test_configuration_starts_a_node_that_says_when_it_is_ready(self):
        with node(os.path.join(self.root, "usr/bin/ringtail"), "--config",
                  os.path.join(self.root, "etc/ringtail/ringtail.conf")) as (process, manager):
            self.assertEqual(manager.recv(100), b"READY=1")
            process.send_signal(signal.SIGTERM)
            self.assertEqual(manager.recv(100), b"STOPPING=1")
            self.assertEqual(process.wait(30), 0)

    @unittest.skipUnless(shutil.which("systemd-analyze"), "no systemd-analyze")
    def test_unit(self):
        with open(self.unit, encoding="utf-8") as file:
            text = file.read()
        with tempfile.TemporaryDirectory() as folder:
            unit = os.path.join(folder, "ringtail.service")
            with open(unit, "w", encoding="utf-8") as file:
                file.write(text.replace("/usr/bin/", f"{self.root}/usr/bin/"))
            self.assertEqual(run("systemd-analyze", "verify", "--man=no", unit), "")


class Unit(unittest.TestCase):
    def test_a_node_that_always_fails_is_not_restarted_for_ever(self):
        unit = configparser.ConfigParser(strict=False, interpolation=None)
        unit.read_string(read("tools/packaging/ringtail.service"))
        # The limit only applies if that many starts fit into its interval. A forgotten node may
        # need some seconds to learn that from the others.
        attempt = unit.getint("Service", "RestartSec") + 20
        self.assertLessEqual(unit.getint("Unit", "StartLimitBurst") * attempt,
                             unit.getint("Unit", "StartLimitIntervalSec"))


class Kubernetes(unittest.TestCase):
    """What an API server does not see: that the parts speak of the same things."""

    def setUp(self):
        parts = list(yaml.safe_load_all(read("tools/packaging/kubernetes/ringtail.yaml")))
        self.parts = {(part["kind"], part["metadata"]["name"]): part for part in parts}
        self.set = self.parts["StatefulSet", "ringtail"]["spec"]
        self.pod = self.set["template"]["spec"]
        self.container = self.pod["containers"][0]

    def test_everything_selects_the_pods(self):
        labels = self.set["template"]["metadata"]["labels"]
        self.assertEqual(self.set["selector"]["matchLabels"], labels)
        for name in ("ringtail", "ringtail-nodes"):
            self.assertEqual(self.parts["Service", name]["spec"]["selector"], labels)
        budget = self.parts["PodDisruptionBudget", "ringtail"]["spec"]
        self.assertEqual(budget["selector"]["matchLabels"], labels)
        policy = self.parts["NetworkPolicy", "ringtail"]["spec"]
        self.assertEqual(policy["podSelector"]["matchLabels"], labels)

    def test_applying_it_again_keeps_the_number_of_pods(self):
        self.assertNotIn("replicas", self.set)
        self.assertIn("kubectl scale statefulset ringtail --replicas=3",
                      read("docs/start/containers.md"))

    def test_the_list_names_the_first_pods_as_they_name_themselves(self):
        listed = re.findall(r"= (\S+)", self.parts["ConfigMap", "ringtail"]["data"]["cluster.conf"])
        name = next(one["value"] for one in self.container["env"]
                    if one["name"] == "RABBITMQ_NODENAME")
        self.assertEqual(listed, [name.replace("$(POD_NAME)", f"ringtail-{number}")
                                  for number in range(3)])
        self.assertIn("." + self.set["serviceName"], name)

    def test_variables_are_there_before_they_are_used(self):
        known = set()
        for variable in self.container["env"]:
            self.assertLessEqual(set(re.findall(r"\$\((\w+)\)", variable.get("value", ""))), known)
            known.add(variable["name"])
        files = "".join(self.parts["ConfigMap", "ringtail"]["data"].values())
        self.assertLessEqual(set(re.findall(r"\$\((\w+)\)", files)), known)
        entry_point = read("tools/packaging/container/entrypoint.sh")
        for name in known - {"POD_NAME", "CPU_REQUEST", "ZONE"}:
            self.assertIn(f"${{{name}:-}}", entry_point.replace(":-guest}", ":-}"))

    def test_the_network_policy_admits_every_port_of_the_service(self):
        offered = {port["port"] for port in self.parts["Service", "ringtail"]["spec"]["ports"]}
        self.assertLessEqual({5671, 5672, 1883, 8883, 61613, 61614}, offered)
        clients = self.parts["NetworkPolicy", "ringtail"]["spec"]["ingress"][0]
        self.assertEqual({port["port"] for port in clients["ports"]}, offered | {15692})

    def test_the_examples_name_this_version(self):
        example = yaml.safe_load(read("tools/packaging/kubernetes/rabbitmq-operator.yaml"))
        services = yaml.safe_load(read("tools/packaging/compose/compose.yaml"))["services"]
        for user in (example["spec"], *services.values()):
            self.assertEqual(user["image"], self.container["image"])

    def test_shards_follow_the_cpu_request(self):
        source = next(one["valueFrom"] for one in self.container["env"]
                      if one["name"] == "CPU_REQUEST")
        self.assertEqual(source, {"resourceFieldRef": {"resource": "requests.cpu"}})
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
            file.write(self.parts["ConfigMap", "ringtail"]["data"]["shards.conf"])
            file.flush()
            check = (os.path.join(BUILD, "ringtail"), "--config", file.name, "--check-config")
            run(*check, env={"CPU_REQUEST": self.container["resources"]["requests"]["cpu"]})
            with self.assertRaisesRegex(AssertionError, "not a number of shards"):
                run(*check, env={"CPU_REQUEST": "0"})

    def test_a_restart_does_not_change_the_version(self):
        version = re.search(r"project\(ringtail VERSION (\S+)", read("CMakeLists.txt"))[1]
        self.assertEqual(self.container["image"], f"ringtail:{version}")
        self.assertEqual(self.container["imagePullPolicy"], "IfNotPresent")

    def test_the_secret_is_made_as_the_book_says(self):
        keys = {one["valueFrom"]["secretKeyRef"]["key"] for one in self.container["env"]
                if "secretKeyRef" in one.get("valueFrom", {})}
        documented = re.findall(r"--from-literal=(\w+)=", read("docs/start/containers.md"))
        self.assertEqual(keys, {*documented, "previous-cookie"})  # optional, for a rotation

    def test_the_stop_hook_ends_within_the_grace_period(self):
        hook = self.container["lifecycle"]["preStop"]["exec"]["command"][-1]
        steps, limits = zip(*re.findall(r"ringtailctl (\w+) --timeout (\d+)", hook))
        self.assertEqual(steps, ("await_node_may_stop", "drain", "await_node_may_stop"))
        self.assertLess(sum(map(int, limits)), self.pod["terminationGracePeriodSeconds"])


@unittest.skipUnless(shutil.which("promtool"), "no promtool")
class Monitoring(unittest.TestCase):
    def test_alerts_fire_when_they_should(self):
        run("promtool", "test", "rules", os.path.join(ROOT, "tests/packaging/alerts_test.yml"))

    def test_the_dashboard_asks_what_prometheus_understands(self):
        panels = json.loads(read("docs/monitoring/dashboard.json"))["panels"]
        asked = [target["expr"].replace("$__rate_interval", "1m")
                 for panel in panels for target in panel.get("targets", ())]
        self.assertGreater(len(asked), 20)
        rules = [{"record": f"panel:{number}", "expr": expression}
                 for number, expression in enumerate(asked)]
        with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
            yaml.safe_dump({"groups": [{"name": "dashboard", "rules": rules}]}, file)
            file.flush()
            run("promtool", "check", "rules", file.name)


class Books(unittest.TestCase):
    def test_commands_exist(self):
        known = set(re.findall(r"^   ([a-z_]+) ", run(os.path.join(BUILD, "ringtailctl"), "help"),
                               re.MULTILINE)) | {"help"}
        named = set()
        for book in BOOKS:
            named |= set(re.findall(r"ringtailctl(?: --?[a-z]+(?: \$\w+)?)* ([a-z]+(?:_[a-z]+)*)\b",
                                    read(f"docs/{book}.md")))
        self.assertGreater(len(named), 20)
        self.assertLessEqual(named, known)

    def test_links_lead_somewhere(self):
        for path in [os.path.join(ROOT, "README.md"),
                     *glob.glob(os.path.join(ROOT, "docs/**/*.md"), recursive=True)]:
            for target in re.findall(r"\]\(([^)\s]+)\)", read(path)):
                if "://" in target:
                    continue
                file, _, anchor = target.partition("#")
                file = os.path.join(os.path.dirname(path), file) if file else path
                with self.subTest(book=os.path.relpath(path, ROOT), link=target):
                    self.assertTrue(os.path.exists(file))
                    if anchor:
                        self.assertIn(anchor, anchors(read(file)))


def anchors(text):
    """What can be linked to in a page, as GitHub makes it of headings."""
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings} | \
        set(re.findall(r'<a id="([^"]+)">', text))


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default=BUILD)
    known_arguments, others = parser.parse_known_args()
    BUILD = os.path.abspath(known_arguments.build)
    unittest.main(argv=[sys.argv[0], *others])
