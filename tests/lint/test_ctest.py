"""CTest selects and schedules the registered tests, and a failed one leaves its evidence."""

import os
import re
import subprocess
import sys

import pytest

from mock_build import register, run_all
from runner import discovery, timings
from runner.results import Tally, tally_of_pytest, tally_of_unittest

CASES = """
import pathlib, sys
from support.cases import passes, selected, summarize
from support.evidence import Scratch

def case(name):
    with Scratch(name) as folder:
        pathlib.Path(folder, 'log').write_text(name)
        {'good': 1}[name]

names = selected(['bad', 'good'], sys.argv[-1].partition('--only=')[2])
with Scratch('shared') as folder:
    pathlib.Path(folder, 'log').write_text('shared')
    sys.exit(summarize([passes(name, case, name) for name in names]))
"""
SCRIPT = discovery.Test("script", "cluster", [sys.executable, "-c", CASES], 60, "script")
ONE_PASSED, ONE_FAILED = ("1 passed, 0 failed", 0), ("0 passed, 1 failed", 1)


@pytest.fixture
def tree(tmp_path):
    return discovery.Build(tmp_path, ["unit_a"])


def shell(name, script="true", group="unit", **settings):
    return discovery.Test(name, group, ["sh", "-c", script], 60, **settings)


def started(output):
    return re.findall(r"Start +\d+: (\S+)", output)


def test_selection_by_name_label_and_last_failure(tree):
    register(tree, [shell("a"), shell("b", "false", "sim")])
    assert run_all(tree, "-R", "a")[:2] == ONE_PASSED
    assert run_all(tree, "-L", "sim")[:2] == ONE_FAILED
    assert started(run_all(tree, "--rerun-failed")[2]) == ["b"]
    assert list(timings.read(tree.path / "test-times.txt")) == ["b"]


@pytest.mark.parametrize("option", ["-R", "-L", "--case"])
def test_an_empty_selection_fails(tree, option):
    register(tree, [SCRIPT, shell("a")])
    assert run_all(tree, option, "absent")[:2] == ONE_FAILED


def test_a_case_need_not_be_in_every_test(tree):
    register(tree, [SCRIPT, shell("other")])
    assert run_all(tree, "--case", "good")[:2] == ONE_PASSED
    assert run_all(tree, "--case", "other")[:2] == ONE_PASSED


def test_a_script_fails_if_only_matches_nothing():
    done = subprocess.run([*SCRIPT.command, "--only=absent"], cwd=discovery.ROOT / "tests",
                          capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (5, "no case has 'absent' in its name\n")


def test_an_exception_fails_one_case_whose_files_are_kept(tree):
    register(tree, [SCRIPT, shell("passing", "touch $TMPDIR/log")])
    last, _, output = run_all(tree, RINGTAIL_TEST_EVIDENCE=str(tree.path / "kept"))
    assert last == "2 passed, 1 failed"
    kept, = (tree.path / "kept").iterdir()
    assert f"failed: script: data and logs are kept in {kept}\n" in output
    assert sorted(log.read_text() for log in kept.glob("*/log")) == ["bad", "shared"]
    assert "KeyError: 'bad'" in (kept / "output.log").read_text()


def test_the_longest_test_starts_first_in_a_fresh_tree(tree):
    register(tree, [shell("gen_amqp10"), shell("cluster/run")])
    assert started(run_all(tree)[2]) == ["cluster/run", "gen_amqp10"]


def test_nothing_runs_beside_a_test_that_runs_alone(tree):
    register(tree, [shell("a"), shell("b", schedule="alone"), shell("c", schedule="background")])
    events = "".join(re.findall(r"(?:Start |Test +#) *\d+: (\w)", run_all(tree)[2]))
    before, _ = events.split("bb")
    assert all(before.count(name) == 2 for name in before)


def test_a_program_is_built_at_low_priority_before_its_test(tree):
    program = tree.path / "unit_a"
    register(tree, [
        shell("unit_a", "test $RINGTAIL_DEBUG_CHECKS = 1", needs=["unit_a"]),
        shell(discovery.FIXTURE, f"nice >{program}", kind="build", schedule="background")])
    assert run_all(tree, "-R", "unit_a")[:2] == ONE_PASSED
    assert int(program.read_text()) > min(os.nice(0), 18)


def test_a_killed_supervisor_is_a_failure(tree):
    register(tree, [shell("a"), shell("b", "kill -KILL $PPID")])
    assert run_all(tree)[:2] == ("1 passed, 1 failed", 1)


def test_the_cases_of_pytest_are_counted():
    summary = "1 failed, 5 passed, 3 skipped, 4 deselected, 1 xfailed, 2 errors in 0.12s\n"
    assert tally_of_pytest(summary, 1) == Tally(5, 3, 4)
    assert tally_of_pytest("no tests ran in 0.01s\n", 5) == Tally(failed=1)


def test_a_failed_class_setup_counts_as_one_failure():
    assert tally_of_unittest("Ran 0 tests in 1s\n\nFAILED (errors=1)\n", 1) == Tally(failed=1)
