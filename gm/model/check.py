#!/usr/bin/env python3
"""Has spin go through all states of ring.pml and majority.pml: the rules as they are, which must
hold; what must be seen to happen; and each rule broken, which must fail.

usage: check.py BUILD_DIRECTORY [WHAT ...]
WHAT selects models (ring, majority) and tables (holds, happens, fails); the default is all.
Exits 0 only when everything came out as it should. Needs spin and gcc. Uses two processes, and at
most 3 GiB of memory each.
"""

import concurrent.futures
import os
import re
import shutil
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
MEBIBYTES = 3072
# Assertions that say only that the model is too small.
BOUNDS = re.compile(r"revision<|memberships\[\w+\]<|violated \(x3<\d|next_entry")
SECONDS = 3600  # for one run, on a machine that does other things too

# What holds: name, bounds.
HOLDS = [
    ("one failure, late frames", "FAILURES=1 LATE GONE"),
    ("one failure, two entries", "FAILURES=1 ENTRIES=2 GONE"),
    ("all lose power, one may stay away", "FAILURES=1 POWER GONE"),
    ("two failures", "FAILURES=2"),
]
# What happens at all: otherwise what holds would say nothing.
HAPPENS = [
    ("a promoted master confirms", "FAILURES=1 REACH=1"),
    ("one that leads after all had ended confirms", "FAILURES=1 POWER REACH=2"),
    ("a master confirms with one that came back", "FAILURES=1 REACH=3"),
    ("what was committed and not confirmed is cut", "FAILURES=1 POWER REACH=4"),
]
# What fails without a rule: the rule, the switch that breaks it, bounds in which that shows.
FAILS = [
    ("GM1", "M_GM1", "FAILURES=1 LATE"),
    ("GM2, 4a.2", "M_GM2", "FAILURES=1 LATE"),
    ("GM3", "M_GM3", "FAILURES=2"),
    ("GM4", "M_GM4", "FAILURES=2"),
    ("GM5, 4a.5", "M_GM5", "FAILURES=2"),
    ("GM6", "M_GM6", "FAILURES=1"),
    ("GM6 (confirms)", "M_CONFIRM", "FAILURES=1"),
    ("GM6 (disk)", "M_DISK", "FAILURES=2"),
    ("GM7", "M_GM7", "FAILURES=1"),
    ("GM8", "M_GM8", "FAILURES=1"),
    ("GM9, 4a.4", "M_GM9", "FAILURES=1"),
    ("GM9 (compare and set)", "M_NO_COMPARE", "FAILURES=2"),
    ("GM9 (own epoch first)", "M_ADMIT_EARLY", "FAILURES=2"),
    ("GM11", "M_NO_LEAD", "FAILURES=1"),
    ("new master, new epoch", "M_SAME_EPOCH", "FAILURES=1"),
    ("4a.2", "M_4A2", "FAILURES=1"),
    ("4a.3 (ended stay named)", "M_ENDED_OUT", "FAILURES=1 POWER GONE"),
    ("4a.3 (vacancy is filled)", "M_FILL_AT_RETURN", "FAILURES=1 POWER GONE"),
    ("4a.3 (no joining before)", "M_JOIN_EARLY", "FAILURES=1 POWER"),
    ("4a.8", "M_4A8", "FAILURES=1"),
]

# The same three tables for majority.pml.
MAJORITY_HOLDS = [
    ("one failure, three messages", "FAILURES=1 MESSAGES=3 LATE POWER DAMAGE"),
    ("two failures, late reports", "FAILURES=2 LATE POWER DAMAGE"),
    ("two failures, two messages", "FAILURES=2 MESSAGES=2 POWER DAMAGE"),
    ("two failures, a stale disk", "FAILURES=2 POWER STALE"),
    ("two failures, no slack", "FAILURES=2 MESSAGES=2 POWER DAMAGE ALL"),
    ("three failures", "FAILURES=3 POWER DAMAGE"),
]
MAJORITY_HAPPENS = [
    ("a confirm without the master's disk", "FAILURES=1 REACH=1"),
    ("a takeover adopts a longer log", "FAILURES=1 REACH=2"),
    ("the previous master's answer is enough", "FAILURES=1 REACH=3"),
    ("two of three elect, one disk lags", "FAILURES=1 POWER REACH=4"),
    ("a former replica keeps its log", "FAILURES=1 REACH=5"),
    ("a demoted member has diverged", "FAILURES=2 MESSAGES=2 REACH=6"),
    ("a lagging member is admitted", "FAILURES=1 REACH=7"),
    ("a master confirms after lowering", "FAILURES=1 REACH=8"),
]
MAJORITY_FAILS = [
    ("GM12", "M_COMMIT_FEW", "FAILURES=1"),
    ("GM15", "M_TAKEOVER_FEW", "FAILURES=2"),
    ("GM15", "M_TAKEOVER_SILENT", "FAILURES=1"),
    ("GM16", "M_LOWER_EARLY", "FAILURES=1"),
    ("GM16", "M_LOWER_KEEPS_FORMERS", "FAILURES=1"),
    ("GM16", "M_NO_RAISE", "FAILURES=1"),
    ("GM16", "M_ADMIT_UNCOUNTED", "FAILURES=1 POWER"),
    ("GM16", "M_ADMIT_UNMATCHED", "FAILURES=2"),
    ("MR16", "M_CONFIRM_WITH_FORMER", "FAILURES=1 ALL"),
    ("MR16", "M_OUTDATE_EARLY", "FAILURES=1"),
    ("MR19", "M_ELECT_FEW", "FAILURES=1 POWER"),
    ("MR20", "M_NO_RECORD", "FAILURES=1 MESSAGES=2 POWER"),
    ("MR20", "M_NO_INHERIT", "FAILURES=2 MESSAGES=2 POWER"),
]

MODELS = {
    "ring": (HOLDS, HAPPENS, FAILS),
    "majority": (MAJORITY_HOLDS, MAJORITY_HAPPENS, MAJORITY_FAILS),
}
KINDS = ("holds", "happens", "fails")


class Run:
    """One search through all states. `broken` holds what spin found, or is None."""

    def __init__(self, build, model, defines):
        self.model = model
        self.directory = os.path.join(build, model, re.sub(r"\W+", "_", defines))
        self.defines = ["-D" + word for word in defines.split()]
        self.broken = self.trouble = None
        self.states = self.megabytes = self.seconds = 0

    def go(self):
        shutil.rmtree(self.directory, ignore_errors=True)
        os.makedirs(self.directory)
        model = os.path.join(HERE, self.model + ".pml")
        if self._command(["spin", "-a", *self.defines, model]) and self._command(
                ["gcc", "-O2", "-w", "-DSAFETY", "-DNOBOUNDCHECK", "-DVECTORSZ=1024",
                 f"-DMEMLIM={MEBIBYTES}", "-o", "pan", "pan.c"]):
            begin = time.monotonic()
            self._search()
            self.seconds = time.monotonic() - begin
        return self

    def _command(self, words):
        result = subprocess.run(words, cwd=self.directory, text=True, capture_output=True,
                                check=False)
        if result.returncode != 0:
            self.trouble = f"{words[0]}: {(result.stdout + result.stderr).strip()[:300]}"
        return self.trouble is None

    def _search(self):
        try:
            result = subprocess.run(["./pan", "-m100000", "-w25", "-n"], cwd=self.directory,
                                    text=True, capture_output=True, timeout=SECONDS, check=False)
        except subprocess.TimeoutExpired:
            self.trouble = f"not done after {SECONDS} s"
            return
        text = result.stdout + result.stderr
        errors = re.search(r"errors: (\d+)", text)
        if errors is None or "too small" in text or (errors[1] == "0" and "not completed" in text):
            self.trouble = "the search was not completed: " + text.strip()[-300:]
            return
        self.states = int(re.search(r"(\d+) states, stored", text)[1])
        self.megabytes = float(re.search(r"([\d.]+)\s+total actual memory usage", text)[1])
        if errors[1] != "0":
            found = re.search(r"pan:\d+: (.*)", text)
            self.broken = found[1] if found else "?"
            if BOUNDS.search(self.broken):
                self.trouble = "beyond the bounds of the model: " + self.broken


def report(kind, name, run, wanted):
    good = run.trouble is None and (run.broken is not None) == wanted
    verdict = {"holds": "holds", "happens": "happens", "fails": "fails, as it must"}[kind]
    if run.trouble is not None:
        verdict = f"TROUBLE: {run.trouble}"
    elif not good:
        verdict = {"holds": f"VIOLATED: {run.broken}", "happens": "NEVER HAPPENS",
                   "fails": "HOLDS ALL THE SAME"}[kind]
    print(f"{run.model:<9}{name:<46} {verdict}  ({run.states} states, {run.seconds:.1f} s, "
          f"{run.megabytes:.0f} MiB)", flush=True)
    return good


def jobs_of(model: str, kinds: list[str]) -> list[tuple[str, str, str, bool]]:
    holds, happens, fails = MODELS[model]
    jobs = []
    if "holds" in kinds:
        jobs += [("holds", name, bounds, False) for name, bounds in holds]
    if "happens" in kinds:
        jobs += [("happens", name, bounds, True) for name, bounds in happens]
    if "fails" in kinds:
        jobs += [("fails", f"without {rule} ({switch})", f"{bounds} {switch}", True)
                 for rule, switch, bounds in fails]
    return jobs


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    build, words = sys.argv[1], sys.argv[2:]
    for word in words:
        if word not in (*MODELS, *KINDS):
            sys.exit(f"check.py: '{word}' is not one of {', '.join((*MODELS, *KINDS))}")
    models = [model for model in MODELS if model in words] or list(MODELS)
    kinds = [kind for kind in KINDS if kind in words] or list(KINDS)
    jobs = [(model, *job) for model in models for job in jobs_of(model, kinds)]
    with concurrent.futures.ThreadPoolExecutor(max_workers=2) as pool:
        runs = [pool.submit(Run(build, model, bounds).go) for model, _, _, bounds, _ in jobs]
        good = [report(kind, name, run.result(), wanted)
                for (_, kind, name, _, wanted), run in zip(jobs, runs)]
    print("model: " + ("all as it should be" if all(good) else "NOT as it should be"))
    return 0 if all(good) else 1


if __name__ == "__main__":
    sys.exit(main())
