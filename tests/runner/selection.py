"""Narrows a test to some of its cases: by their names, or to one of its parts."""

import re
import subprocess

from runner.results import (Tally, tally_of_doctest, tally_of_exit, tally_of_last_line,
                            tally_of_pytest, tally_of_unittest)
from support.cases import NOTHING_SELECTED

# For each kind of test: how to count its cases, and the option that selects them by name.
KINDS = {"build": (lambda output, code: Tally(failed=int(code != 0)), None),
         "command": (tally_of_exit, None),
         "doctest": (tally_of_doctest, "--test-case=*{}*"),
         "pytest": (tally_of_pytest, "-k{}"),
         "rounds": (tally_of_last_line, None),
         "script": (tally_of_last_line, "--only={}"),
         "unittest": (tally_of_unittest, "-k{}")}


class Selection:
    """The cases of `test` that have `text` in their name. `command` is None if there are none."""

    def __init__(self, test, text):
        self._test, self._text = test, text
        self._tally_of, option = KINDS[test.kind]
        self._part_size = 0
        self.command = list(test.command)
        if text and option:
            self.command.append(option.format(text))
        elif text not in test.name and test.kind != "build":
            self.command = None
        if test.parts > 1 and test.kind == "doctest":
            self._select_part()
        elif test.parts > 1 and self.command:
            self.command += ["--part", str(test.part), str(test.parts)]

    def _select_part(self):
        listing = subprocess.run([*self.command, "--count"], capture_output=True, text=True,
                                 check=True, timeout=self._test.seconds).stdout
        count = int(re.search(r"passing the current filters: (\d+)", listing)[1])
        before, last = (count * part // self._test.parts
                        for part in (self._test.part - 1, self._test.part))
        self._part_size = last - before
        # A fixed shuffle spreads the long cases of one file over the parts.
        self.command += ["--order-by=rand", "--rand-seed=1", f"--first={before + 1}",
                         f"--last={last}"]
        if count and not self._part_size:
            self.command = None

    def tally(self, output, code):
        if self._text and (code == NOTHING_SELECTED or re.search(r"test cases: +0 ", output)):
            return Tally()  # another test may have the case; run_all.py fails if none does
        tally = self._tally_of(output, code)
        # doctest counts the cases of other parts as passed, and those of other names as skipped.
        if self._part_size and tally.passed:
            tally.passed = self._part_size - tally.failed
        if self._test.kind == "doctest" and (self._text or self._test.part > 1):
            tally.skipped = 0
        if tally == Tally() and not self._text and self._test.kind != "build":
            tally.failed = 1
        return tally
