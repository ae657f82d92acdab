"""Builds the image's file system by running the Containerfile's steps in a chroot."""

import contextlib
import glob
import json
import os
import re
import shutil
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def run(*command, **options):
    """Returns the output; a failure shows it."""
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            check=False, **options)
    if result.returncode != 0:
        raise AssertionError(f"{command}: exit code {result.returncode}\n{result.stdout}")
    return result.stdout


def mount_overlay(layers, folder):
    """Mounts FOLDER/root, whose changes go to FOLDER/upper, and returns it."""
    for name in ("root", "upper", "work"):
        os.makedirs(f"{folder}/{name}", exist_ok=True)
    run("mount", "-t", "overlay", "overlay", f"{folder}/root", "-o",
        f"lowerdir={':'.join(layers)},upperdir={folder}/upper,workdir={folder}/work")
    return f"{folder}/root"


def bind(source, target, read_only=False):
    if os.path.isdir(source):
        os.makedirs(target, exist_ok=True)
    elif not os.path.exists(target):
        os.makedirs(os.path.dirname(target), exist_ok=True)
        os.mknod(target)
    run("mount", "--bind", "-o", "ro" if read_only else "rw", source, target)


def mount_devices(root):
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", f"{root}/dev")
    for name in ("null", "zero", "random", "urandom"):
        bind(f"/dev/{name}", f"{root}/dev/{name}")
    os.symlink("/proc/self/fd", f"{root}/dev/fd")


def steps_of(containerfile):
    with open(containerfile, encoding="utf-8") as file:
        text = re.sub(r"^#.*\n", "", file.read(), flags=re.MULTILINE).replace("\\\n", "")
    return [line.split(None, 1) for line in text.splitlines() if line]


def bare_debian(cache):
    """This machine's Debian release, which the package was built for, from apt's mirror."""
    release = run("sh", "-c", ". /etc/os-release && echo $VERSION_CODENAME").strip()
    root = f"{cache}/{release}"
    if not os.path.isdir(root):
        mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Identifier: Packages",
                     "Component: main", f"Codename: {release}").split()[0]
        shutil.rmtree(f"{root}.new", ignore_errors=True)
        run("mmdebstrap", "--variant=minbase", release, f"{root}.new", mirror)
        os.rename(f"{root}.new", root)
    return root


class Image:
    """Needs a mount namespace of its own, and the network."""

    def __init__(self, build, folder):
        self.environment = {"PATH": PATH}
        self.user, self.volumes = "0:0", []
        self.entrypoint, self.command, self.health_check = [], [], []
        self._build = build
        os.makedirs(f"{build}/container", exist_ok=True)
        self.layers = [f"{folder}/upper", bare_debian(f"{build}/container")]
        with self._mounted(folder) as self._root:
            for word, rest in steps_of(f"{ROOT}/tools/packaging/container/Containerfile"):
                getattr(self, f"_{word.lower()}")(rest)

    @contextlib.contextmanager
    def _mounted(self, folder):
        root = mount_overlay(self.layers[1:], folder)
        try:
            mount_devices(root)
            run("mount", "-t", "proc", "proc", f"{root}/proc")
            for name in ("/etc/resolv.conf", "/etc/hosts"):
                bind(name, root + name, read_only=True)
            yield root
        finally:
            run("umount", "--recursive", root)

    def _arg(self, rest):
        assert rest.startswith("DEBIAN="), rest

    def _from(self, rest):
        assert rest == "debian:${DEBIAN}-slim", rest

    def _run(self, rest):
        run("chroot", f"--userspec={self.user}", self._root, "/bin/sh", "-c", rest,
            env=self.environment, stdin=subprocess.DEVNULL)

    def _copy(self, rest):
        mode, pattern, target = re.fullmatch(r"(?:--chmod=(\d+) )?(\S+) (\S+)", rest).groups()
        place = os.path.join(ROOT, re.sub("^build", self._build, pattern))
        sources = glob.glob(place)
        assert sources, f"{place} is missing"
        for source in sources:
            copy = shutil.copy(source, self._root + target)
            if mode:
                os.chmod(copy, int(mode, 8))

    def _env(self, rest):
        self.environment.update(pair.split("=", 1) for pair in rest.split())

    def _user(self, rest):
        self.user = rest

    def _volume(self, rest):
        self.volumes += rest.split()

    def _expose(self, rest):
        assert all(port.isdigit() for port in rest.split()), rest

    def _healthcheck(self, rest):
        self.health_check = json.loads(rest.partition("CMD")[2])

    def _entrypoint(self, rest):
        self.entrypoint = json.loads(rest)

    def _cmd(self, rest):
        self.command = json.loads(rest)
