"""The runner finds scripts without registration, obeys their settings and reports progress."""

import contextlib
import io
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import mock_build
import run_all
from runner import discovery
from runner.results import Result, Tally

GUARD = "if __name__ == '__main__':\n    pass\n"


class Discovery(unittest.TestCase):
    def found(self, group, source, name="cluster/new.py"):
        with tempfile.TemporaryDirectory() as directory:
            script = Path(directory, "tests", name)
            script.parent.mkdir(parents=True)
            script.write_text(source, encoding="utf-8")
            return [test for test in discovery.scripts(discovery.Build(directory), Path(directory))
                    if test.group == group]

    def test_a_new_script_runs_in_the_group_of_its_folder(self):
        test, = self.found("auth", GUARD, "auth/new.py")
        self.assertEqual(test.command[1], "tests/auth/new.py")
        self.assertEqual(test.needs, ["ringtail"])

    def test_a_pytest_suite_needs_no_guard(self):
        test, = self.found("auth", "", "auth/test_new.py")
        self.assertEqual(test.command[1:4], ["-m", "pytest", "tests/auth/test_new.py"])

    def test_a_script_in_a_new_folder_runs_with_the_clusters(self):
        self.assertEqual(len(self.found("cluster", GUARD, "streams/new.py")), 1)

    def test_a_module_is_not_run(self):
        self.assertEqual(self.found("cluster", "SIZE = 3\n"), [])

    def test_a_script_states_its_settings(self):
        source = "# run_all: group=outages rounds=7 seconds=9\n" + GUARD
        self.assertEqual(self.found("cluster", source), [])
        test, = self.found("outages", source)
        self.assertEqual((test.command[4:6], test.seconds), (["--rounds", "7"], 9))

    def test_a_wrong_setting_is_refused(self):
        for setting, complaint in (("group=outage", "outage"), ("round=1", "round=1")):
            with self.assertRaisesRegex(ValueError, f"new.py: .*'{complaint}'"):
                self.found("cluster", f"# run_all: {setting}\n{GUARD}")

    def test_the_makefile_runs_every_script_of_the_soak(self):
        makefile = (discovery.ROOT / "Makefile").read_text(encoding="utf-8")
        tests = [test for test in discovery.scripts(discovery.Build("build"))
                 if test.group == "soak"]
        self.assertTrue(tests)
        self.assertEqual([test.name for test in tests if f"tests/{test.name}.py" not in makefile],
                         [])

    def test_unit_programs_have_time_for_the_slowdown_of_a_sanitizer(self):
        def deadline(sanitizer):
            with tempfile.TemporaryDirectory() as directory:
                Path(directory, "CMakeCache.txt").write_text(
                    f"RINGTAIL_SANITIZE:STRING={sanitizer}\n", encoding="utf-8")
                test, = discovery.unit_programs(discovery.Build(directory, ["unit_new"]))
            return test.seconds

        for sanitizer in ("address", "thread"):
            self.assertGreaterEqual(deadline(sanitizer), 25 * deadline(""), sanitizer)


class Progress(unittest.TestCase):
    def setUp(self):
        self.build = discovery.Build(self.enterContext(tempfile.TemporaryDirectory()))

    def test_a_long_test_is_reported_while_it_runs(self):
        Result("endless", Tally()).save(self.build.path)
        Result("done", Tally(), timing=(1, 1)).save(self.build.path)
        ctest = mock.Mock(**{"wait.side_effect": [subprocess.TimeoutExpired("ctest", 1), 8]})
        with contextlib.redirect_stdout(io.StringIO()) as output:
            self.assertEqual(run_all.await_exit(ctest, self.build.path), 8)
        self.assertRegex(output.getvalue(), r"running after \d+ s: endless\n")

    def test_a_long_test_is_ended_at_its_deadline(self):
        mock_build.register(self.build,
                            [discovery.Test("endless", "unit", ["tail", "-f", "/dev/null"], 1)])
        last, _, output = mock_build.run_all(self.build)
        self.assertIn("endless: not done after 1 s", output)
        self.assertEqual(last, "0 passed, 1 failed")

    def test_the_failures_of_parallel_tests_are_counted_and_repeated(self):
        tests = discovery.all_tests(self.build)
        mock_build.register(self.build, tests)
        last, code, output = mock_build.run_all(self.build, "--only", "crash,page")
        count = sum(test.group in ("crash", "page") for test in tests)
        self.assertEqual((last, code), (f"0 passed, {count} failed", 1))
        self.assertIn(f"failed: crash/kill_node: ERROR: no ringtail in {self.build.path}", output)


if __name__ == "__main__":
    unittest.main()
