"""The runner finds scripts without registration, obeys their settings and reports progress."""

import contextlib
import io
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from runner import discovery, supervisor

GUARD = "if __name__ == '__main__':\n    pass\n"


class Discovery(unittest.TestCase):
    def found(self, group, source, name="cluster/new.py"):
        with tempfile.TemporaryDirectory() as directory:
            script = Path(directory, "tests", name)
            script.parent.mkdir(parents=True)
            script.write_text(source, encoding="utf-8")
            return list(discovery.scripts(group, discovery.Build(directory), Path(directory)))

    def test_a_new_script_runs_in_the_group_of_its_folder(self):
        test, = self.found("auth", GUARD, "auth/new.py")
        self.assertEqual(test.command[1], "tests/auth/new.py")
        self.assertIn("no ringtail in", test.obstacle)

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
        tests = list(discovery.scripts("soak", discovery.Build("build")))
        self.assertTrue(tests)
        self.assertEqual([test.name for test in tests if test.command[1] not in makefile], [])

    def test_unit_programs_have_time_for_the_slowdown_of_a_sanitizer(self):
        def deadline(sanitizer):
            with tempfile.TemporaryDirectory() as directory:
                Path(directory, "CMakeCache.txt").write_text(
                    f"RINGTAIL_SANITIZE:STRING={sanitizer}\n", encoding="utf-8")
                Path(directory, "unit_new").touch(mode=0o755)
                test, = discovery.unit_programs(discovery.Build(directory))
            return test.seconds

        for sanitizer in ("address", "thread"):
            self.assertGreaterEqual(deadline(sanitizer), 25 * deadline(""), sanitizer)


class Progress(unittest.TestCase):
    def test_a_long_test_is_reported_while_it_runs_and_ended_at_its_deadline(self):
        runner, output = supervisor.Supervisor(), io.StringIO()
        with mock.patch.object(supervisor, "PROGRESS_SECONDS", 0.01), \
                contextlib.redirect_stdout(output):
            runner.run(discovery.Test("endless", ["tail", "-f", "/dev/null"], 1))
        self.assertGreater(output.getvalue().count("running for"), 1)
        self.assertIn("endless: not done after 1 s", output.getvalue())
        self.assertEqual(runner.total.text(), "0 passed, 1 failed")

    def test_the_failures_of_both_lanes_are_counted_and_repeated(self):
        with tempfile.TemporaryDirectory() as empty:
            count = sum(len(discovery.tests_of(group, discovery.Build(empty)))
                        for group in ("auth", "page"))
            done = subprocess.run([sys.executable, discovery.ROOT / "tests/run_all.py", "--build",
                                   empty, "--only", "auth,page"],
                                  capture_output=True, text=True, check=False)
        self.assertEqual(done.stdout.splitlines()[-2:],
                         [f"failed: page/run: no ringtail in {empty}", f"0 passed, {count} failed"])
        self.assertEqual(done.returncode, 1)


if __name__ == "__main__":
    unittest.main()
