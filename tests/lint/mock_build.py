"""A build directory with given tests, for the tests of the runner."""

import os
import subprocess
import sys

from runner.discovery import ROOT
from runner.registration import registration


def register(build, tests):
    (build.path / "CTestTestfile.cmake").write_text(registration(build, tests), encoding="utf-8")


def run_all(build, *options, **variables):
    """The last line, the exit code and the whole output of run_all.py."""
    # The runner that started this test must not receive the reports or the files of these tests.
    environment = {name: value for name, value in os.environ.items()
                   if not name.endswith("SAN_OPTIONS") and not name.startswith("RINGTAIL_")}
    done = subprocess.run(
        [sys.executable, ROOT / "tests/run_all.py", "--build", build.path, *options],
        env=environment | variables, capture_output=True, text=True, check=False)
    assert "Traceback" not in done.stderr, done.stderr
    last = done.stdout.splitlines()[-1]
    assert (build.path / "test-summary.txt").read_text(encoding="utf-8") == last + "\n"
    return last, done.returncode, done.stdout
