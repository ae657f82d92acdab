"""The test runner counts what its children say, and notices what they do not say."""

import os
import subprocess
import tempfile
import unittest

import mock_build
from runner.discovery import Build, all_tests

PASSES = "echo '[doctest] test cases:  3 |  3 passed | 0 failed | 1 skipped'"
FAILS = "echo '[doctest] test cases:  3 |  1 passed | 2 failed |'; exit 1"


class RunAll(unittest.TestCase):
    def run_all(self, **programs):
        """Last line, exit code and whole output for a build with these unit tests."""
        with tempfile.TemporaryDirectory() as build:
            for name, script in programs.items():
                path = os.path.join(build, name)
                with open(path, "w", encoding="utf-8") as file:
                    file.write("#!/bin/bash\n" + script + "\n")
                os.chmod(path, 0o755)
            tree = Build(build, programs)
            mock_build.register(tree, [test for test in all_tests(tree) if test.group == "unit"])
            return mock_build.run_all(tree, "--only", "unit")

    def test_adds_up(self):
        self.assertEqual(self.run_all(unit_a=PASSES, unit_b=PASSES)[:2],
                         ("6 passed, 0 failed, 2 skipped", 0))

    def test_a_failure_fails_and_is_shown(self):
        last, code, output = self.run_all(unit_a=PASSES, unit_b="echo why it failed\n" + FAILS)
        self.assertEqual((last, code), ("4 passed, 2 failed, 1 skipped", 1))
        self.assertIn("why it failed", output)

    def test_what_failed_is_said_again_before_the_last_line(self):
        output = self.run_all(unit_a="echo 'not ok the first: why'\n" + FAILS, unit_b=PASSES)[2]
        self.assertEqual(output.splitlines()[-3], "failed: unit_a: not ok the first: why")

    def test_no_tests_is_no_success(self):
        self.assertEqual(self.run_all()[:2], ("0 passed, 1 failed", 1))

    def test_a_crash_fails(self):
        self.assertEqual(self.run_all(unit_a="kill -SEGV $$")[:2], ("0 passed, 1 failed", 1))
        self.assertEqual(self.run_all(unit_a=PASSES + "; exit 66")[:2],
                         ("3 passed, 1 failed, 1 skipped", 1))

    def test_what_is_left_running_is_ended_and_fails(self):
        last, code, output = self.run_all(
            unit_a="setsid sleep 600 >/dev/null 2>&1 &\necho pid $!\n" + PASSES)
        self.assertEqual((last, code), ("3 passed, 1 failed, 1 skipped", 1))
        self.assertIn("unit_a left running", output)

    def test_a_sanitizer_report_fails_its_test_whatever_the_exit_code(self):
        for options, text, failed in (("TSAN_OPTIONS", "WARNING: ThreadSanitizer: data race", 1),
                                      ("ASAN_OPTIONS", "ERROR: AddressSanitizer: overflow", 1),
                                      ("ASAN_OPTIONS", "WARNING: ASan ignores a request", 0)):
            write = f"read -r path _ <<<${{{options}#*log_path=}}; echo '{text}' >$path.$$\n"
            last, code, output = self.run_all(unit_a=write + PASSES, unit_b=PASSES)
            self.assertEqual((last, code), (f"6 passed, {failed} failed, 2 skipped", failed))
            self.assertEqual(text in output, bool(failed))

    def test_undefined_behaviour_in_a_background_process_fails_its_test(self):
        with tempfile.TemporaryDirectory() as directory:
            program = os.path.join(directory, "overflow")
            subprocess.run(["g++", "-g1", "-fsanitize=address,undefined",
                            "-fno-sanitize-recover=all", "-x", "c++", "-", "-o", program],
                           input=b"int main(int count, char**) { return 2147483647 + count; }",
                           check=True)
            # Like a node: its output goes elsewhere, and nobody looks at its exit code.
            last, code, output = self.run_all(unit_a=f"{program} >/dev/null 2>&1\n{PASSES}")
        self.assertEqual((last, code), ("3 passed, 1 failed, 1 skipped", 1))
        self.assertRegex(output, r"signed-integer-overflow \S+:1:\d+")


if __name__ == "__main__":
    unittest.main()
