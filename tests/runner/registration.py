"""Prints the CTest commands that register and schedule every test.

  python3 -m runner.registration BUILD [DOCTEST_PROGRAM...]

CTest starts the longest test that fits into one of two resources. A test that runs in real time
takes as much of `cpu` as it used when it was last timed. A background test takes one `background`
slot, and runs at low priority on whatever processor time the others leave.
"""

import dataclasses
import json
import os
import sys

from runner import timings
from runner.discovery import CORES, FIXTURE, ROOT, Build, all_tests

CORE = 100  # slots of `cpu`
# Suites work in bursts, so each core is overbooked to keep it busy. They also share one disk, so
# at most eight cores count.
CPU_SLOTS = 140 * min(CORES, 8)
SMALLEST_SHARE = 50  # limits the number of suites that mostly wait
UNTIMED = timings.Timing(seconds=20, cpu_seconds=12)


def resources_of(test, timing, build):
    if test.schedule == "background":
        return "background:1"
    share = round(CORE * timing.cpu_seconds / max(timing.seconds, 1))
    smallest = CORE if build.sanitizer else SMALLEST_SHARE
    return f"cpu:{min(max(share, smallest), CPU_SLOTS)}"


def properties_of(test, timing, build):
    properties = {"LABELS": test.group, "COST": timing.seconds, "WORKING_DIRECTORY": ROOT / "tests",
                  "RESOURCE_GROUPS": resources_of(test, timing, build),
                  "RUN_SERIAL": test.schedule == "alone"}
    if test.name == FIXTURE:
        properties["FIXTURES_SETUP"] = FIXTURE
    elif set(test.needs) & set(build.test_programs):
        properties["FIXTURES_REQUIRED"] = FIXTURE
    return properties


def write_resources(build):
    """Replaces the file in one step, because another ctest may be reading it."""
    path = build.path / "test-resources.json"
    draft = path.with_suffix(f".{os.getpid()}")
    draft.write_text(json.dumps({"version": {"major": 1, "minor": 0}, "local": [{
        "cpu": [{"id": "0", "slots": CPU_SLOTS}],
        "background": [{"id": "0", "slots": CORES}]}]}), encoding="utf-8")
    return draft.replace(path)


def call(command, *arguments):
    return f"{command}({' '.join(f'[==[{argument}]==]' for argument in arguments)})\n"


def registration(build, tests):
    recorded = timings.read(timings.RECORDED)
    text = call("set", "CTEST_RESOURCE_SPEC_FILE", write_resources(build))
    for test in tests:
        text += call("add_test", test.name, sys.executable, "-B", "-m", "runner.supervisor",
                     build.path, json.dumps(dataclasses.asdict(test)))
        for key, value in properties_of(test, recorded.get(test.name, UNTIMED), build).items():
            text += call("set_tests_properties", test.name, "PROPERTIES", key, value)
    return text


def main():
    build = Build(sys.argv[1], sys.argv[2:])
    print(registration(build, all_tests(build)))


if __name__ == "__main__":
    main()
