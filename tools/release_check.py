#!/usr/bin/env python3
"""Runs the long checks of a release, one step at a time, and records each result.

A run skips the steps that have passed on the current commit, or with --since on any commit from
that one to the current one. It therefore resumes after an interruption or a fix.
"""

import argparse
import fcntl
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict, dataclass
from pathlib import Path

# Each step's arguments for make. They sample what the same targets do in full without them.
STEPS = {
    "simulation": "soak-simulation SOAK_SEEDS=3000",
    "mix": "soak-mix SOAK_SECONDS=120",
    "upgrades": "soak-upgrades SOAK_SECONDS=120",
    "faults": "soak-faults SOAK_ROUNDS=5",
    "restarts": "soak-restarts",
    "damage": "soak-damage",
    "rabbitmq": "soak-rabbitmq",
    "moving": "soak-moving 'ARGS=--rate 8 --dwell 1'",
    "standby": "soak-standby 'ARGS=--seconds 20 --kills 6 --outage-seconds 120'",
    "container": "soak-container",
    "glibc": "soak-glibc",
    "clang": "soak-clang",
    "asan": "asan LABEL=unit|sim|fuzz|conformance|crash RINGTAIL_SIM_FACTOR=0",
    "tsan": "tsan LABEL=conformance|crash",
    "mutants": "mutants 'ARGS=--sample 8'",
    "fuzz": "fuzz SECONDS=10",
}


@dataclass
class Result:
    step: str
    commit: str
    passed: bool
    seconds: int
    directory: str  # has the log, and the data of failed tests


def git(*arguments: str) -> str:
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"git {' '.join(arguments)}: {done.stderr.strip()}")
    return done.stdout.strip()


def clean_commit() -> str:
    if changes := git("status", "--porcelain"):
        sys.exit(f"Results are recorded by commit. Commit or remove these changes:\n{changes}")
    return git("rev-parse", "HEAD")


def commits_since(revision: str) -> set[str]:
    first = git("rev-parse", "--verify", f"{revision}^{{commit}}")
    if git("merge-base", first, "HEAD") != first:
        sys.exit(f"--since {revision}: the commit must be an ancestor of the current one")
    return {first, *git("rev-list", "--ancestry-path", f"{first}..HEAD").split()}


def latest_results(record: Path, commits: set[str]) -> dict[str, Result]:
    lines = record.read_text(encoding="utf-8").splitlines() if record.exists() else []
    results = (Result(**json.loads(line)) for line in lines)
    return {result.step: result for result in results if result.commit in commits}


def run_step(step: str, root: Path) -> Result:
    commit = clean_commit()
    directory = Path(tempfile.mkdtemp(prefix=f"{step}-{commit[:8]}-", dir=root))
    evidence = directory / "evidence"
    evidence.mkdir()
    print(f"{step}: running; the log is {directory}/log", flush=True)
    started = time.monotonic()
    with open(directory / "log", "wb") as log:
        # ARGS of the calling make are for this script.
        status = subprocess.call(["make", "ARGS=", *shlex.split(STEPS[step])],
                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                 env=dict(os.environ, RINGTAIL_TEST_EVIDENCE=str(evidence)))
    if status == 0:
        shutil.rmtree(evidence)
    return Result(step, commit, status == 0, round(time.monotonic() - started), str(directory))


def run_steps(steps: list[str], record: Path) -> None:
    record.parent.mkdir(parents=True, exist_ok=True)
    with open(record, "a", encoding="utf-8") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"Another release check is using {record.parent}")
        for step in steps:
            print(json.dumps(asdict(run_step(step, record.parent))), file=file, flush=True)


def describe(result: Result | None) -> str:
    if result is None:
        return "not run"
    where = f"on {result.commit[:8]} in {result.seconds} s"
    return f"passed {where}" if result.passed else f"FAILED {where}: {result.directory}"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("steps", nargs="*", metavar="STEP",
                        help="run only these, even if they have passed: "
                        + ", ".join(f"{name} (make {goal})" for name, goal in STEPS.items()))
    parser.add_argument("--since", default="HEAD", metavar="COMMIT",
                        help="the first commit whose results count (default: the current one)")
    parser.add_argument("--status", action="store_true", help="print the results; run nothing")
    parser.add_argument("--results", type=Path, default="build-release-check", metavar="DIR",
                        help="where results, logs and evidence are kept (default: %(default)s)")
    arguments = parser.parse_args()
    for step in arguments.steps:
        if step not in STEPS:
            parser.error(f"'{step}' is not one of the steps {', '.join(STEPS)}")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    record = arguments.results.resolve() / "results.jsonl"
    commits = commits_since(arguments.since)

    def missing() -> list[str]:
        results = latest_results(record, commits)
        return [step for step in arguments.steps or STEPS
                if step not in results or not results[step].passed]

    if not arguments.status:
        try:
            run_steps(arguments.steps or missing(), record)
        except KeyboardInterrupt:
            print("Interrupted. The same command resumes the check.")
            return 130
    results = latest_results(record, commits)
    for step in STEPS:
        print(f"{step:12}{describe(results.get(step))}")
    return 1 if missing() else 0


if __name__ == "__main__":
    sys.exit(main())
