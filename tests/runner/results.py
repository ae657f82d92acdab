"""Counts passed and failed cases in the output of a test."""

import re

FAILURES_SHOWN = 20  # lines of a failing test's output that are repeated at the end


class Tally:
    def __init__(self, passed=0, failed=0, skipped=0):
        self.passed, self.failed, self.skipped = passed, failed, skipped

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped

    def text(self):
        skipped = f", {self.skipped} skipped" if self.skipped else ""
        return f"{self.passed} passed, {self.failed} failed{skipped}"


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
    return Tally(int(ran[1]) - failed - skipped, failed or (1 if code else 0), skipped)


def tally_of_last_line(output, code):
    lines = output.strip().splitlines()
    match = re.match(r"(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", lines[-1] if lines else "")
    if not match:
        return Tally(failed=1)
    tally = Tally(int(match[1]), int(match[2]), int(match[3] or 0))
    if code != 0 and tally.failed == 0:
        tally.failed = 1
    return tally


def failing_lines(output):
    """The lines that name what failed, of any of the kinds of child."""
    return re.findall(r"^(?:not ok .*|.*\bERROR: .*|(?:FAIL|ERROR): .*|\S+:\d+: .*)$", output,
                      re.MULTILINE)[:FAILURES_SHOWN]
