#!/usr/bin/python3
"""Runs ctest on a build, and adds up the cases of all tests.

Other options go to ctest: -R NAME and -L GROUP select by regular expression, --rerun-failed repeats
the last failures, -N lists the tests, and -j1 runs one at a time. A run without cases fails.

The last line is "N passed, N failed" (", N skipped" where some were). It is also written to
test-summary.txt in the build directory, and the time of each test to test-times.txt.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from runner import timings
from runner.discovery import CORES, GROUPS
from runner.results import Result, Tally

PROGRESS_SECONDS = 50  # between two lines about the tests that are running


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build", metavar="DIR", type=Path)
    parser.add_argument("--only", metavar="GROUP,...", help="of " + ", ".join(GROUPS))
    parser.add_argument("--case", default="", metavar="TEXT",
                        help="run only the cases that have this in their name")
    parser.add_argument("--no-build", action="store_true",
                        help="use the C++ test programs as they are")
    arguments, options = parser.parse_known_args()
    if not (arguments.build / "CTestTestfile.cmake").is_file():
        parser.error(f"{arguments.build} is not a build directory: run 'make' first")
    if arguments.only is not None:
        for group in arguments.only.split(","):
            if group not in GROUPS:
                parser.error(f"'{group}' is not one of the groups {', '.join(GROUPS)}")
        options += ["-L", f"^({arguments.only.replace(',', '|')})$"]
    return arguments, options


def await_exit(ctest, results):
    start = time.monotonic()
    while True:
        try:
            return ctest.wait(PROGRESS_SECONDS)
        except subprocess.TimeoutExpired:
            running = ", ".join(one.name for one in Result.load_all(results) if not one.timing)
            print(f"... running after {time.monotonic() - start:.0f} s: {running}", flush=True)


def summarize(results, ctest_code, build):
    total = Tally()
    for result in results:
        total.add(result.tally)
        for line in result.failures:  # where a log that keeps only its end still has them
            print(f"failed: {result.name}: {line}")
    if not total.failed and (ctest_code != 0 or not total.passed):
        print(f"failed: ctest exited with {ctest_code}" if total.passed else "failed: no case ran")
        total.failed = 1
    timings.write(build / "test-times.txt", {one.name: one.timing for one in results if one.timing})
    (build / "test-summary.txt").write_text(total.text() + "\n", encoding="utf-8")
    print(total.text())
    return 1 if total.failed else 0


def main():
    arguments, options = parse_arguments()
    # The resources of runner/registration.py set the real limit on parallel tests.
    command = ["ctest", "--no-tests=error", "--output-on-failure", f"-j{4 * CORES}", *options]
    with tempfile.TemporaryDirectory(prefix="ringtail-results-") as results:
        environment = dict(os.environ, RINGTAIL_TEST_RESULTS=results,
                           RINGTAIL_TEST_CASE=arguments.case,
                           RINGTAIL_TEST_NO_BUILD="1" if arguments.no_build else "")
        with subprocess.Popen(command, cwd=arguments.build, env=environment) as ctest:
            code = await_exit(ctest, results)
        if any(option.startswith(("-N", "--show-only", "--print-labels")) for option in options):
            return code
        return summarize(Result.load_all(results), code, arguments.build)


if __name__ == "__main__":
    sys.exit(main())
