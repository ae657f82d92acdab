#!/usr/bin/env python3
"""The tarball of `make dist`, unpacked in another place, needs only glibc from the system.

  tests/packaging/dist_test.py --build DIR
"""
# A sanitizer's runtime must be the first library loaded.
# run_all: sanitizers=no

import argparse
import contextlib
import os
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path

from packaging_test import run

from support.ports import free_ports

ROOT = Path(__file__).resolve().parents[2]
BUILD = "build"
PROGRAMS = ("ringtail", "ringtailctl", "ringtail-perf", "ringtail-dump")
# glibc itself needs libgcc_s, so every system has it.
GLIBC = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|gcc_s))\.so")


class Tarball(unittest.TestCase):
    root: Path
    output: str

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory(prefix="with space ")
        cls.addClassCleanup(folder.cleanup)
        cls.output = run(ROOT / "tools/packaging/dist.sh", BUILD)
        run("tar", "--extract", "--file", cls.output.splitlines()[-1], "--directory", folder.name)
        (cls.root,) = Path(folder.name).resolve().iterdir()

    @contextlib.contextmanager
    def node(self) -> Iterator[int]:
        """A node started through a symbolic link; yields its HTTP port."""
        (port,) = free_ports(["127.0.0.1"], 1)
        with tempfile.TemporaryDirectory() as folder, \
                socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(f"{folder}/notify")
            manager.settimeout(30)
            os.symlink(self.root / "bin/ringtail", f"{folder}/ringtail")
            command = [f"{folder}/ringtail", f"--config={self.root}/etc/ringtail/ringtail.conf",
                       f"--data-dir={folder}/data", "--bind=127.0.0.1", f"--management-port={port}",
                       "--amqp-port=0", "--metrics-port=0", "--cluster-port=0"]
            with subprocess.Popen(command, cwd="/", stderr=subprocess.DEVNULL,
                                  env={"NOTIFY_SOCKET": f"{folder}/notify"}) as node:
                try:
                    self.assertEqual(manager.recv(100), b"READY=1")
                    yield port
                finally:
                    node.kill()

    def test_only_glibc_is_resolved_outside(self) -> None:
        for program in PROGRAMS:
            resolved = re.findall(r"(\S+) => (.*?)(?: \(0x\w+\))?$",
                                  run("ldd", self.root / "bin" / program), re.MULTILINE)
            self.assertIn("libstdc++.so.6", dict(resolved))
            for name, path in resolved:
                if GLIBC.match(Path(name).name):
                    self.assertFalse(Path(path).resolve().is_relative_to(self.root), name)
                else:
                    self.assertEqual(Path(path).resolve().parent, self.root / "lib/ringtail", name)

    def test_the_stated_glibc_version_covers_every_symbol(self) -> None:
        stated = re.findall(r"glibc 2\.(\d+) or later", (self.root / "README").read_text())[0]
        self.assertIn(f"needs glibc 2.{stated} or later", self.output)
        symbols = run("objdump", "--dynamic-syms", *self.root.glob("bin/*"),
                      *self.root.glob("lib/ringtail/*"))
        needed = max(int(minor) for minor in re.findall(r"\bGLIBC_2\.(\d+)", symbols))
        self.assertEqual(int(stated), max(needed, 34))
        if "VERSION_CODENAME=bookworm" in Path("/etc/os-release").read_text():
            self.assertEqual(stated, "34")

    def test_every_library_has_its_license(self) -> None:
        licenses = self.root / "share/doc/ringtail/licenses"
        index = dict(line.split()[:2] for line in (licenses / "INDEX").read_text().splitlines()[1:])
        bundled = [path.name for path in self.root.glob("lib/ringtail/*")
                   if not path.name.startswith("libringtail")]
        for name in (*bundled, "libraft-dev", "nlohmann-json3-dev", "libcxxopts-dev"):
            self.assertRegex((licenses / index[name]).read_text(), "(?i)copyright")
        self.assertTrue((licenses / "common-licenses/LGPL-3").is_file())

    def test_has_manuals_and_a_unit_for_its_own_layout(self) -> None:
        for program in PROGRAMS:
            self.assertTrue(list(self.root.glob(f"share/man/man?/{program}.?")), program)
        paths = re.findall(r"/opt/ringtail/(\S+)", (self.root / "etc/ringtail.service").read_text())
        self.assertIn("bin/ringtail", paths)
        for path in paths:
            self.assertTrue((self.root / path).is_file(), path)

    def test_the_node_serves_its_page(self) -> None:
        with self.node() as port, \
                contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
            connection.request("GET", "/")
            self.assertEqual(connection.getresponse().read(),
                             (self.root / "share/ringtail/page/index.html").read_bytes())

    def test_openssl_uses_the_systems_authorities_but_not_its_configuration(self) -> None:
        def settings(**environment: str) -> dict[str, str]:
            library = self.root / "lib/ringtail/libringtail-openssl-defaults.so"
            # LD_PRELOAD cannot take a path with a space.
            text = run("/usr/bin/env", cwd=library.parent,
                       env={"LD_PRELOAD": f"./{library.name}", **environment})
            return dict(line.split("=", 1) for line in text.splitlines())

        for program in PROGRAMS:
            self.assertIn("libringtail-openssl-defaults", run("ldd", self.root / "bin" / program))
        self.assertEqual(settings()["OPENSSL_CONF"], "/dev/null")
        self.assertIn("BEGIN CERTIFICATE", Path(settings()["SSL_CERT_FILE"]).read_text())
        chosen = {"OPENSSL_CONF": "/a.cnf", "SSL_CERT_FILE": "/b.pem"}
        self.assertLessEqual(chosen.items(), settings(**chosen).items())

    def test_three_nodes_fail_over(self) -> None:
        self.assertIn("none lost", run(ROOT / "tests/packaging/failover.sh", self.root / "bin"))


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default=BUILD)
    arguments, others = parser.parse_known_args()
    BUILD = os.path.abspath(arguments.build)
    unittest.main(argv=[sys.argv[0], *others])
