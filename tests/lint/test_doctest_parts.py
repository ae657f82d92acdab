"""The parts of a doctest program together run and count each of its cases once."""
# run_all: needs=unit_amqp

import re
import subprocess

import pytest

from runner import discovery
from runner.selection import Selection


def run_in_parts(program, parts, text):
    """The names of the cases that ran, and the number that the runner counts."""
    names, count = [], 0
    for part in range(1, parts + 1):
        selection = Selection(discovery.Test("a", "unit", [program, "--duration"], 60, "doctest",
                                             part=part, parts=parts), text)
        if selection.command:
            done = subprocess.run(selection.command, capture_output=True, text=True, check=False)
            names += re.findall(r"^[\d.]+ s: (.*)", done.stdout, re.MULTILINE)
            tally = selection.tally(done.stdout, done.returncode)
            count += tally.passed + tally.failed + tally.skipped
    return sorted(names), count


@pytest.mark.parametrize("text", ["", "table"])
def test_the_parts_add_up_to_the_whole(build, text):
    names, count = run_in_parts(build / "unit_amqp", 1, text)
    assert count == len(names) > 0
    assert run_in_parts(build / "unit_amqp", 23, text) == (names, count)


def test_a_case_of_another_program_is_no_failure(build):
    assert run_in_parts(build / "unit_amqp", 2, "no such case") == ([], 0)
