"""Replays a compose file, with Ringtail's image in the place of the one that it names."""

import os
import re
import shlex
import shutil

import yaml

from engine import Mount, Options, await_that

# The test reaches each container at its own address, and starts and stops it itself.
WITHOUT_EFFECT = {"image", "ports", "restart", "stop_grace_period"}
REPLAYED = {"hostname", "container_name", "environment", "volumes", "command", "healthcheck"}


class Project:
    """Works on a copy of the file's directory."""

    def __init__(self, engine, directory, variables=None):
        self.engine = engine
        self.directory = shutil.copytree(directory, f"{engine.new_directory()}/project")
        with open(f"{self.directory}/compose.yaml", encoding="utf-8") as file:
            text = file.read()
        values = {**dict.fromkeys(re.findall(r"\$\{(\w+):-\}", text), '""'), **(variables or {})}
        text = re.sub(r"\$\{(\w+)[^}]*\}", lambda found: values[found[1]], text)
        self.services = yaml.safe_load(text)["services"]
        self.containers = {}
        self._volumes = {}

    def _mount(self, entry):
        source, target, *mode = entry.split(":")
        if source.startswith("."):
            path = os.path.join(self.directory, source)
            if not os.path.exists(path):
                os.makedirs(path)  # root's, as Docker makes it
        else:
            if source not in self._volumes:
                self._volumes[source] = self.engine.new_volume(target.rstrip("/"))
            path = self._volumes[source]
        return Mount(path, target, mode == ["ro"])

    def _create(self, name):
        service = self.services[name]
        assert set(service) <= REPLAYED | WITHOUT_EFFECT, set(service)
        environment = service.get("environment", {})
        if isinstance(environment, list):
            environment = dict(pair.split("=", 1) for pair in environment)
        return self.engine.run(Options(
            hostname=service.get("hostname", os.urandom(6).hex()),
            names=(name, service.get("container_name", name)), environment=environment,
            mounts=[self._mount(entry) for entry in service.get("volumes", ())],
            command=shlex.split(service.get("command", ""))))

    def _health_check(self, name):
        test = self.services[name].get("healthcheck", {}).get("test")
        if test is None:
            return self.engine.image.health_check
        return ["sh", "-c", test] if isinstance(test, str) else test[1:]

    def up(self):
        """Like `up --wait`."""
        for name in self.services:
            if name not in self.containers:
                self.containers[name] = self._create(name)
        for name, container in self.containers.items():
            await_that(f"{name} to be healthy",
                       lambda: container.succeeds(*self._health_check(name)))
            container.await_log()
        return self.containers

    def down(self):
        """Removes the containers, and keeps the named volumes and the directory."""
        while self.containers:
            _, container = self.containers.popitem()
            assert container.stop() == 0
            container.remove()
