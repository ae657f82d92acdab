#!/usr/bin/env python3
"""Runs the tests of a build and adds them up: `make test`, `make unit`, `make asan`, `make tsan`.

The last line is "N passed, N failed" (", N skipped" where some were), also written to
test-summary.txt in the build directory. Every child has a deadline and a process group of its own;
whatever a child leaves running is ended and counts as a failure, as does an ASan or TSan report of
any process.
"""

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile

from runner.discovery import GROUPS, Build, tests_of
from runner.results import Tally
from runner.supervisor import Supervisor, become_subreaper, say

# Clusters wait more than they work: these lanes go on at the same time.
SIDE_BY_SIDE = (("cluster", "auth", "protocols"), ("outages", "access", "page"))


def divide(groups):
    """The groups that run first, one after another, and the lanes that then run side by side."""
    lanes = [[group for group in lane if group in groups] for lane in SIDE_BY_SIDE]
    if [] in lanes:
        return groups, []
    return [group for group in groups if not any(group in lane for lane in lanes)], lanes


def run_side_by_side(supervisor, build, lanes):
    """Each lane is a process of its own, which ends what its tests leave and prints as it goes."""
    with tempfile.TemporaryDirectory(prefix="ringtail-lanes-") as directory:
        running = []
        for number, lane in enumerate(lanes):
            name, result = ",".join(lane), f"{directory}/{number}.json"
            running.append((name, result, subprocess.Popen(
                [sys.executable, os.path.abspath(__file__), "--build", build.path, "--only", name,
                 "--lane", result])))
        for name, result, child in running:
            if child.wait() == 0:
                with open(result, encoding="utf-8") as file:
                    counts, failures = json.load(file)
            else:
                counts, failures = {"failed": 1}, [f"{name}: exit code {child.returncode}"]
            supervisor.total.add(Tally(**counts))
            supervisor.failures += failures


def list_tests(build, lanes):
    for number, lane in enumerate(lanes):
        for group in lane:
            for test in tests_of(group, build):
                print(number, group, test.seconds, shlex.join(test.command) or test.obstacle,
                      sep="\t")


def without_address_randomisation():
    """g++ 12's ThreadSanitizer refuses to start where the kernel randomises more address bits than
    it knows of; so this script starts itself again under setarch -R, if that works here."""
    if os.environ.get("RINGTAIL_TESTS_SETARCH"):
        return
    os.environ["RINGTAIL_TESTS_SETARCH"] = "1"
    setarch = shutil.which("setarch")
    if setarch and subprocess.run([setarch, "-R", "true"], check=False,
                                  stderr=subprocess.DEVNULL).returncode == 0:
        os.execv(setarch, [setarch, "-R", sys.executable, *sys.argv])


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build", metavar="DIR")
    parser.add_argument("--only", default=",".join(GROUPS), metavar="GROUP,...",
                        help="of " + ", ".join(GROUPS))
    parser.add_argument("--list", action="store_true",
                        help="run nothing; print each test's lane (0: before the lanes), group, "
                             "deadline in seconds and command")
    parser.add_argument("--lane", metavar="FILE",
                        help="a part of a run: writes its result there, and no summary")
    arguments = parser.parse_args()
    arguments.only = arguments.only.split(",")
    for group in arguments.only:
        if group not in GROUPS:
            parser.error(f"'{group}' is not one of the groups {', '.join(GROUPS)}")
    return arguments


def main():
    arguments = parse_arguments()
    build = Build(arguments.build)
    first, lanes = (arguments.only, []) if arguments.lane else divide(arguments.only)
    if arguments.list:
        list_tests(build, [first, *lanes])
        return 0
    if build.sanitizer == "thread":
        without_address_randomisation()
    become_subreaper()

    supervisor = Supervisor()
    for group in first:
        say(f"== {group}")
        for test in tests_of(group, build):
            supervisor.run(test)
    total = supervisor.total
    if arguments.lane:
        with open(arguments.lane, "w", encoding="utf-8") as file:
            json.dump([vars(total), supervisor.failures], file)
        return 0
    run_side_by_side(supervisor, build, lanes)
    if total.passed == 0:
        total.failed = max(total.failed, 1)  # no tests is no success
    for line in supervisor.failures:  # where a log that keeps only its end still has them
        say(f"failed: {line}")
    if build.path.is_dir():
        (build.path / "test-summary.txt").write_text(total.text() + "\n", encoding="utf-8")
    say(total.text())
    return 1 if total.failed else 0


if __name__ == "__main__":
    sys.exit(main())
