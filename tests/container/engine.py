"""Runs the image as a container engine would: each container has an overlay root and its own
mount, process, host name and network namespaces. The test is the host on their bridge."""

import ctypes
import dataclasses
import os
import signal
import subprocess
import tempfile

from image import bind, mount_devices, mount_overlay, run
from support.waiting import await_true

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
NET = "192.0.2."  # reserved for documentation, and in a private network namespace


def unshare(flag):
    if ctypes.CDLL(None, use_errno=True).unshare(flag) != 0:
        raise OSError(ctypes.get_errno(), "cannot make a namespace; the test needs root")


def isolate_mounts():
    unshare(CLONE_NEWNS)
    run("mount", "--make-rprivate", "/")


def isolate_network():
    unshare(CLONE_NEWNET)
    os.makedirs("/run/netns", exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
    run("ip", "-batch", "-", input="link set lo up\nlink add hub type bridge\n"
        f"address add {NET}1/24 dev hub\nlink set hub up\n")


def await_that(what, condition, seconds=90):
    await_true(condition, seconds, f"timed out waiting for {what}", pause=0.2)


@dataclasses.dataclass
class Mount:
    source: str
    target: str
    read_only: bool = False


@dataclasses.dataclass
class Options:
    hostname: str = "3f2a9c71d0be"
    names: tuple = ()  # under which other containers find it
    environment: dict = dataclasses.field(default_factory=dict)
    mounts: list = dataclasses.field(default_factory=list)
    files: dict = dataclasses.field(default_factory=dict)  # copied in before the start
    entrypoint: list = None
    command: list = None
    user: str = None
    groups: str = ""
    read_only: bool = False


class Engine:
    """The containers, volumes and host names of one test."""
    last_host = 1

    def __init__(self, image, folder):
        self.image, self.folder = image, folder
        self.containers = []
        self.hosts = f"{self.new_directory()}/hosts"
        self._addresses = {"localhost": "127.0.0.1"}

    def new_directory(self, mode=0o755):
        path = tempfile.mkdtemp(dir=self.folder)
        os.chmod(path, mode)
        return path

    def new_volume(self, target):
        """It starts as a copy of what the image has there."""
        path = self.new_directory()
        if os.path.isdir(self.image.layers[0] + target):
            run("cp", "-a", f"{self.image.layers[0]}{target}/.", path)
        return path

    def attach(self, names):
        """Returns a new network namespace and its address, to which the names now resolve."""
        Engine.last_host += 1
        space, address = f"c{Engine.last_host}", f"{NET}{Engine.last_host}"
        run("ip", "netns", "add", space)
        run("ip", "link", "add", space, "up", "master", "hub", "type", "veth", "peer", "eth0",
            "netns", space)
        run("ip", "-n", space, "-batch", "-",
            input=f"link set lo up\naddress add {address}/24 dev eth0\nlink set eth0 up\n")
        self._addresses.update(dict.fromkeys(names, address))
        with open(self.hosts, "w", encoding="utf-8") as file:
            file.writelines(f"{where} {name}\n" for name, where in self._addresses.items())
        return space, address

    def run(self, options):
        self.containers.append(Container(self, options))
        return self.containers[-1].start()

    def close(self):
        for container in self.containers:
            container.remove()


class Container:
    def __init__(self, engine, options):
        self.image, self.options = engine.image, options
        self.process = None
        self._folder = engine.new_directory()
        self._space, self.address = engine.attach((options.hostname, *options.names))
        self._environment = {**self.image.environment, "HOSTNAME": options.hostname,
                             **options.environment}
        self.root = mount_overlay(self.image.layers, self._folder)
        mount_devices(self.root)
        with open(f"{self.root}/etc/resolv.conf", "w", encoding="utf-8") as file:
            file.write("nameserver 127.0.0.1\n")
        mounts = {target: Mount(engine.new_volume(target), target) for target in self.image.volumes}
        for mount in (Mount(engine.hosts, "/etc/hosts", True), *options.mounts):
            mounts[mount.target.rstrip("/")] = mount
        for target, mount in sorted(mounts.items()):
            bind(mount.source, self.root + target, mount.read_only)
        for target, text in options.files.items():
            with open(self.root + target, "w", encoding="utf-8") as file:
                file.write(text)
        if options.read_only:
            run("mount", "-o", "remount,bind,ro", self.root)

    def _in_root(self, command):
        return ["chroot", f"--userspec={self.options.user or self.image.user}",
                f"--groups={self.options.groups}", self.root, *command]

    def start(self):
        options = self.options
        if options.entrypoint:
            command = options.entrypoint + (options.command or [])
        else:
            command = self.image.entrypoint + (options.command or self.image.command)
        with open(f"{self._folder}/out", "wb") as out, open(f"{self._folder}/err", "wb") as err:
            self.process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self._space}", "unshare", "--uts", "--pid",
                 "--fork", f"--mount-proc={self.root}/proc", "sh", "-c",
                 'hostname "$HOSTNAME" && exec "$@"', "sh", *self._in_root(command)],
                env=self._environment, stdin=subprocess.DEVNULL, stdout=out, stderr=err)
        await_that("the first process", lambda: self.process.poll() is not None or self.pid())
        return self

    def pid(self):
        """Of the container's process 1, as the host sees it; None if there is none."""
        try:
            with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children", "rb") as file:
                return next(map(int, file.read().split()), None)
        except FileNotFoundError:
            return None

    def execute(self, *command):
        """Returns the output; a failure raises AssertionError."""
        return run("nsenter", f"--target={self.pid()}", "--mount", "--uts", "--net", "--pid",
                   *self._in_root(command), env=self._environment, stdin=subprocess.DEVNULL,
                   timeout=180)

    def succeeds(self, *command):
        assert self.process.poll() is None, "the container has exited"
        try:
            self.execute(*command)
        except AssertionError:
            return False
        return True

    def log(self, streams=("err", "out")):
        return "".join(run("cat", f"{self._folder}/{stream}") for stream in streams)

    def await_log(self, text="Server startup complete"):
        def logged():
            exited = self.process.poll() is not None
            found = text in self.log(["out"])
            assert found or not exited, f"the container has exited without logging '{text}'"
            return found
        await_that(f"'{text}' from {self.options.hostname}", logged)
        return self

    def stop(self, number=signal.SIGTERM):
        """Returns the exit code."""
        if self.process.poll() is None and self.pid():
            os.kill(self.pid(), number)
        return self.process.wait(120)

    def remove(self):
        if self.process:
            self.stop(signal.SIGKILL)
        if os.path.ismount(self.root):
            run("umount", "--recursive", "--lazy", self.root)
            run("ip", "netns", "delete", self._space)
