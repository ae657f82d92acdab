"""Counts passed and failed cases in the output of a test."""

import dataclasses
import json
import os
import re
from collections.abc import Sequence
from pathlib import Path

FAILURES_SHOWN = 20  # lines of a failing test's output that are repeated at the end


@dataclasses.dataclass
class Tally:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped

    def text(self):
        skipped = f", {self.skipped} skipped" if self.skipped else ""
        return f"{self.passed} passed, {self.failed} failed{skipped}"


@dataclasses.dataclass
class Result:
    """What a test's supervisor tells run_all.py, through a file in a shared folder."""

    name: str
    tally: Tally
    failures: Sequence[str] = ()
    timing: Sequence[float] = ()  # empty while the test runs

    def save(self, folder):
        if folder:
            draft = Path(folder, f"{self.name.replace('/', '-')}-{os.getpid()}.draft")
            draft.write_text(json.dumps(dataclasses.astuple(self)), encoding="utf-8")
            draft.replace(draft.with_suffix(".json"))

    @classmethod
    def load_all(cls, folder):
        rows = [json.loads(path.read_bytes()) for path in sorted(Path(folder).glob("*.json"))]
        return [cls(name, Tally(*counts), *rest) for name, counts, *rest in rows]


def tally_of_exit(output, code):
    return Tally(passed=1) if code == 0 else Tally(failed=1)


def tally_of_doctest(output, code):
    match = re.search(r"\[doctest\] test cases:\s*(\d+)\s*\|\s*(\d+) passed\s*\|\s*(\d+) failed"
                      r"(?:\s*\|\s*(\d+) skipped)?", output)
    if not match:
        return Tally(failed=1)
    tally = Tally(int(match[2]), int(match[3]), int(match[4] or 0))
    if code != 0 and tally.failed == 0:
        tally.failed = 1  # a sanitizer, or a crash behind the last case
    return tally


def tally_of_unittest(output, code):
    ran = re.search(r"^Ran (\d+) tests?", output, re.MULTILINE)
    if not ran:
        return Tally(failed=1)
    counts = dict(re.findall(r"(failures|errors|skipped)=(\d+)", output))
    failed = int(counts.get("failures", 0)) + int(counts.get("errors", 0))
    skipped = int(counts.get("skipped", 0))
    return Tally(max(int(ran[1]) - failed - skipped, 0), failed or (1 if code else 0), skipped)


def tally_of_pytest(output, code):
    summaries = re.findall(r"^\d+ \w+.* in [\d.]+s", output, re.MULTILINE)
    if not summaries:
        return Tally(failed=1)

    def count(outcomes):
        return sum(map(int, re.findall(rf"(\d+) (?:{outcomes})", summaries[-1])))
    return Tally(count("passed|xpassed"), count("failed|error") or int(code != 0),
                 count("skipped|xfailed"))


def tally_of_last_line(output, code):
    """The last line with counts: a cluster that the cases shared may print more as it ends."""
    lines = re.findall(r"^\d+ passed, .*", output, re.MULTILINE)
    match = re.match(r"(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", lines[-1] if lines else "")
    if not match:
        return Tally(failed=1)
    tally = Tally(int(match[1]), int(match[2]), int(match[3] or 0))
    if code != 0 and tally.failed == 0:
        tally.failed = 1
    return tally


def failing_lines(output):
    """The lines that name what failed, of any of the kinds of child."""
    return re.findall(r"^(?:not ok |.*\bERROR: |FAIL: |FAILED:? |\S+:\d+: ).*$", output,
                      re.MULTILINE)[:FAILURES_SHOWN]
