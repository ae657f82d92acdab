"""Replays a StatefulSet: its volumes, variables, init containers, probes and preStop hook."""

import os
import re
import socket
import urllib.request

from engine import Mount, Options, await_that
from image import run

NAMESPACE = "shop"


def give_to_group(path, group):
    """What fsGroup does to a volume before a pod starts."""
    run("chgrp", "-R", "--no-dereference", str(group), path)
    run("chmod", "-R", "g+rwX", path)


class Pod:
    def __init__(self, owner, ordinal):
        self.owner, self.spec = owner, owner.spec["template"]["spec"]
        self.name = f"{owner.name}-{ordinal}"
        self.fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE,
                       "metadata.labels['topology.kubernetes.io/zone']": owner.zones[ordinal]}
        self.volumes = {volume["name"]: self._volume(volume) for volume in self.spec["volumes"]}
        for claim in owner.spec["volumeClaimTemplates"]:
            self.volumes[claim["metadata"]["name"]] = self._claim()
        for step in self.spec.get("initContainers", ()):
            assert self._run(step).process.wait(60) == 0, f"{step['name']} failed"
        (self.main,) = self.spec["containers"]
        self.container = self._run(self.main)

    def _claim(self):
        security = self.spec["securityContext"]
        new = self.name not in self.owner.claims
        if new:
            self.owner.claims[self.name] = self.owner.engine.new_directory()
            os.mkdir(f"{self.owner.claims[self.name]}/lost+found", 0o700)
        if new or security.get("fsGroupChangePolicy") != "OnRootMismatch":
            give_to_group(self.owner.claims[self.name], security["fsGroup"])
        return self.owner.claims[self.name], False

    def _volume(self, volume):
        """Returns its directory, and whether it is read-only."""
        if "emptyDir" in volume:
            return self.owner.engine.new_directory(0o777), False
        files = {item["path"]: self.fields.get(item["fieldRef"]["fieldPath"], "")
                 for item in volume.get("downwardAPI", {}).get("items", ())}
        for source in volume.get("projected", {}).get("sources", [volume]):
            for kind in {"configMap", "secret"} & set(source):
                files.update(self.owner.files[kind][source[kind]["name"]])
        path = self.owner.engine.new_directory()
        os.mkdir(f"{path}/..data")
        for name, text in files.items():
            with open(f"{path}/..data/{name}", "w", encoding="utf-8") as file:
                file.write(text)
            os.symlink(f"..data/{name}", f"{path}/{name}")
        return path, True

    def _environment(self, container):
        # The links to a Service called rabbitmq, which many namespaces have.
        known = {"RABBITMQ_SERVICE_HOST": "192.0.2.250", "RABBITMQ_SERVICE_PORT": "5672",
                 "RABBITMQ_PORT": "tcp://192.0.2.250:5672"}
        for variable in container.get("env", ()):
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = self.fields[source["fieldRef"]["fieldPath"]]
            elif "secretKeyRef" in source:
                reference = source["secretKeyRef"]
                secret = self.owner.files["secret"][reference["name"]]
                if reference.get("optional") and reference["key"] not in secret:
                    continue
                value = secret[reference["key"]]
            elif "resourceFieldRef" in source:
                kind, resource = source["resourceFieldRef"]["resource"].split(".")
                value = container["resources"][kind][resource]
            else:
                value = re.sub(r"\$\((\w+)\)", lambda found: known[found[1]], variable["value"])
            known[variable["name"]] = value
        return known

    def _run(self, container):
        security = self.spec["securityContext"]
        mounts = []
        for mount in container["volumeMounts"]:
            path, read_only = self.volumes[mount["name"]]
            source = f"{path}/{mount.get('subPath', '')}"
            mounts.append(Mount(source, mount["mountPath"], read_only))
        name = f"{self.name}.{self.owner.spec['serviceName']}"
        return self.owner.engine.run(Options(
            hostname=self.name, names=(name, f"{name}.{NAMESPACE}"), mounts=mounts,
            environment=self._environment(container), entrypoint=container.get("command"),
            user=f"{security['runAsUser']}:{security.get('runAsGroup', 999)}",
            groups=str(security["fsGroup"]),
            read_only=container["securityContext"]["readOnlyRootFilesystem"]))

    def passes(self, name):
        assert self.container.process.poll() is None, f"{self.name} has exited"
        probe = self.main.get(name)
        if probe is None:
            return True
        if "exec" in probe:
            return self.container.succeeds(*probe["exec"]["command"])
        try:
            if "tcpSocket" in probe:
                socket.create_connection((self.container.address, probe["tcpSocket"]["port"]),
                                         5).close()
            else:
                url = "http://{address}:{port}{path}".format(address=self.container.address,
                                                             **probe["httpGet"])
                urllib.request.urlopen(url, timeout=5).close()
        except OSError:
            return False
        return True

    def await_ready(self):
        for probe in ("startupProbe", "readinessProbe", "livenessProbe"):
            await_that(f"the {probe} of {self.name}", lambda: self.passes(probe))

    def delete(self):
        self.container.execute(*self.main["lifecycle"]["preStop"]["exec"]["command"])
        assert self.container.stop() == 0
        self.container.remove()


class StatefulSet:
    """`parts` are the documents of a manifest. `pods` holds those that have been created."""

    def __init__(self, engine, parts, zones=("", "", "")):
        self.engine, self.zones = engine, zones
        self.files = {"configMap": {}, "secret": {}}  # by kind, then by the object's name
        for part in parts:
            name = part["metadata"]["name"]
            if part["kind"] == "ConfigMap":
                self.files["configMap"][name] = part["data"]
            elif part["kind"] == "Secret":
                self.files["secret"][name] = part["stringData"]
            elif part["kind"] == "StatefulSet":
                self.name, self.spec = name, part["spec"]
        self.claims, self.pods = {}, {}

    def create(self, ordinal):
        self.pods[ordinal] = Pod(self, ordinal)
        return self.pods[ordinal]

    def await_ready(self):
        for pod in self.pods.values():
            pod.await_ready()

    def rolling_restart(self):
        """Yields after each pod, as soon as it is ready again. It has a new address by then."""
        for ordinal in sorted(self.pods, reverse=True):
            self.pods.pop(ordinal).delete()
            self.create(ordinal).await_ready()
            yield
