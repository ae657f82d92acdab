#!/usr/bin/env python3
"""The build: when warnings are errors, and what CMake says about missing libraries."""
# run_all: arguments=""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LAUNCHER = ROOT / "tools/compile.sh"


def run(*command: str | Path, **environment: str) -> subprocess.CompletedProcess[str]:
    """Without the settings of the make that runs the tests."""
    inherited = {name: value for name, value in os.environ.items()
                 if "WERROR" not in name and not name.startswith("MAKE")}
    return subprocess.run(command, env=inherited | environment, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


class Build(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.build = Path(folder.name)

    def compile(self, name: str, body: str, werror: str) -> subprocess.CompletedProcess[str]:
        source = self.build / f"CMakeFiles/{name}.cc"
        source.parent.mkdir(exist_ok=True)
        source.write_text(f"void function() {{ {body} }}\n")
        return run(LAUNCHER, "c++", "-Wall", "-o", source.with_suffix(".o"), "-c", source,
                   RINGTAIL_WERROR=werror)

    def test_a_warning_is_an_error_only_on_request(self) -> None:
        lenient = self.compile("warns", "int unused;", werror="0")
        self.assertEqual(lenient.returncode, 0)
        self.assertIn("unused-variable", lenient.stdout)
        self.assertNotEqual(self.compile("warns", "int unused;", werror="1").returncode, 0)

    def test_a_strict_build_removes_only_the_objects_that_had_warnings(self) -> None:
        self.compile("warns", "int unused;", werror="0")
        self.compile("fixed", "int unused;", werror="0")
        self.compile("fixed", "", werror="0")
        (self.build / "Makefile").touch()
        for werror, objects in (("0", ["fixed.o", "warns.o"]), ("1", ["fixed.o"])):
            run("make", "-C", ROOT, "configure", f"BUILD={self.build}", f"WERROR={werror}")
            self.assertEqual(sorted(path.name for path in self.build.glob("*/*.o")), objects)

    def test_only_development_targets_are_strict(self) -> None:
        for goals, werror in ((("all", "run", "cluster", "deb", "dist"), "0"),
                              (("test", "unit", "sim", "asan"), "1")):
            for goal in goals:
                # MAKE=true: a dry run would still run the recursive makes.
                database = run("make", "-C", ROOT, "--dry-run", "--print-data-base", "MAKE=true",
                               goal).stdout
                self.assertTrue(f"\nRINGTAIL_WERROR := {werror}\n" in database, goal)

    def test_all_missing_libraries_are_reported_together(self) -> None:
        (self.build / "libuv.pc").write_text("Name: libuv\nDescription: old\nVersion: 1.0.0\n")
        done = run("cmake", "-S", ROOT, "-B", self.build, "-DCMAKE_DISABLE_FIND_PACKAGE_fmt=ON",
                   "-DCMAKE_DISABLE_FIND_PACKAGE_Protobuf=ON", PKG_CONFIG_PATH=str(self.build))
        self.assertEqual(done.stdout.count("CMake Error"), 1, done.stdout)
        for package in ("libuv1-dev", "libfmt-dev", "libprotobuf-dev"):
            self.assertIn(package, done.stdout)
        self.assertNotIn("libssl-dev", done.stdout)

    def test_libraft_is_taken_from_a_prefix_and_must_be_the_exact_release(self) -> None:
        (self.build / "lib/pkgconfig").mkdir(parents=True)
        (self.build / "lib/pkgconfig/raft.pc").write_text("Name: r\nDescription:\nVersion: 0.23\n")
        done = run("make", "-C", ROOT, "configure", f"BUILD={self.build}",
                   CMAKE_PREFIX_PATH=str(self.build))
        self.assertIn("libraft 0.22.1 exactly", done.stdout)

    def test_without_dpkg_the_libraries_are_left_to_cmake(self) -> None:
        (self.build / "bash").symlink_to(str(shutil.which("bash")))
        done = run(ROOT / "tools/deps.sh", "build", PATH=str(self.build))
        self.assertEqual((done.returncode, done.stdout), (0, ""))


if __name__ == "__main__":
    unittest.main()
