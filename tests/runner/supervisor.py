"""The wrapper through which CTest runs each test.

  python3 -m runner.supervisor BUILD TEST_AS_JSON

It enforces the deadline and counts the cases. A process that the test leaves running, or a
sanitizer report from any process, is a failure. A failed test keeps its output and its files.
"""

import ctypes
import glob
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from runner.discovery import ROOT, Build, Test
from runner.reports import Reports
from runner.results import Result, Tally, failing_lines
from runner.selection import Selection
from support import evidence

OUTPUT_SHOWN = 16000  # characters of a failing child's output
# Not the lowest priority: a starved process may hold a file system lock that a node waits for.
BACKGROUND_NICENESS = 12

PR_SET_CHILD_SUBREAPER = 36  # prctl(2)
ADDR_NO_RANDOMIZE = 0x40000  # personality(2)


def become_subreaper():
    """Orphans of our children become ours, so that we can find and end them."""
    ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def children():
    """Process ids of our living children, and their command lines."""
    found = {}
    for stat in glob.glob("/proc/[0-9]*/stat"):
        try:
            with open(stat, encoding="utf-8", errors="replace") as file:
                text = file.read()
            with open(stat[:-4] + "cmdline", encoding="utf-8", errors="replace") as file:
                command = file.read().replace("\0", " ").strip()
        except OSError:
            continue  # it has just ended
        state, parent = text[text.rindex(")") + 2:].split()[:2]
        if int(parent) == os.getpid() and state != "Z":
            found[int(stat.split("/")[2])] = command
    return found


def end_leftovers():
    """Ends what a child left running; returns the command lines."""
    ended = []
    for _ in range(20):  # ending one may hand us its children
        left = children()
        if not left:
            break
        for pid, command in left.items():
            os.kill(pid, signal.SIGKILL)
            ended.append(command)
        for pid in left:
            os.waitpid(pid, 0)
    try:
        while os.waitpid(-1, os.WNOHANG)[0] != 0:
            pass  # orphans that ended by themselves
    except ChildProcessError:
        pass
    return ended


def execute(command, seconds, environment):
    """Returns the command's output, its exit code (None if late) and what it left running."""
    with tempfile.TemporaryFile() as output:
        # A new session would get its own share of the CPU, whatever its niceness (sched(7)).
        child = subprocess.Popen(command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL,
                                 stdout=output, stderr=subprocess.STDOUT, preexec_fn=os.setpgrp)
        try:
            code = child.wait(seconds)
        except subprocess.TimeoutExpired:
            code = None
        finally:
            if child.poll() is None:
                os.killpg(child.pid, signal.SIGKILL)
                child.wait()
            left = end_leftovers()
        output.seek(0)
        return output.read().decode("utf-8", "replace"), code, left


def judge(test, build, environment):
    """Runs the test, and returns its tally and its output."""
    missing = [file for file in test.needs if not (build.path / file).is_file()]
    if test.obstacle or missing:
        return Tally(failed=1), f"ERROR: {test.obstacle or f'no {missing[0]} in {build.path}'}\n"
    selection = Selection(test, environment.pop("RINGTAIL_TEST_CASE", ""))
    if not selection.command:
        return Tally(), ""
    print(shlex.join(selection.command), flush=True)
    reports = Reports(environment)
    output, code, left = execute(selection.command, test.seconds, environment)
    tally = selection.tally(output, code)
    if code is None:
        output += f"\nERROR: {test.name}: not done after {test.seconds:.0f} s, ended\n"
        tally.failed = max(tally.failed, 1)
    elif left:
        output += f"\nERROR: {test.name} left running: {left}\n"
        tally.failed += 1
    if texts := reports.take():
        Path(environment["TMPDIR"], "sanitizers.log").write_text("\n".join(texts), encoding="utf-8")
        output += (f"\nERROR: {len(texts)} processes wrote a sanitizer report; the first:\n"
                   + texts[0][:OUTPUT_SHOWN // 2])
        tally.failed = max(tally.failed, 1)
    return tally, output


def environment_of(build, temporary, kept):
    paths = [str(ROOT / "tests"), *filter(None, [os.environ.get("PYTHONPATH")])]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(paths), "PYTHONDONTWRITEBYTECODE": "1",
            "PYTHONUNBUFFERED": "1", "RINGTAIL_BUILD": str(build.path),
            "RINGTAIL_DEBUG_CHECKS": "1", "TMPDIR": temporary, evidence.VARIABLE: str(kept)}


def supervise(test, build):
    start, failures = time.monotonic(), []
    kept = (ROOT / (os.environ.get(evidence.VARIABLE) or build.path / "test-evidence")
            / f"{test.name.replace('/', '-')}-{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}")
    # The files start outside `kept`, because the path of a node's socket must be short.
    with tempfile.TemporaryDirectory(prefix="rt-", ignore_cleanup_errors=True) as temporary:
        os.chmod(temporary, 0o1777)  # some tests run programs as another user
        tally, output = judge(test, build, environment_of(build, temporary, kept))
        if tally.failed:
            Path(temporary, "output.log").write_text(output, encoding="utf-8")
            for path in list(Path(temporary).iterdir()):
                evidence.preserve(path, kept)
            failures = [*failing_lines(output), f"data and logs are kept in {kept}"]
            output = re.sub(r"^ok .*\n", "", output, flags=re.MULTILINE)[-OUTPUT_SHOWN:]
            output += "\n" + failures[-1]
        else:
            shutil.rmtree(kept, ignore_errors=True)
    seconds, cpu_seconds = time.monotonic() - start, sum(os.times()[:4])
    print(f"{output}\n{test.name}: {tally.text()} ({seconds:.1f} s, {cpu_seconds:.1f} s of CPU)")
    return Result(test.name, tally, failures, (seconds, cpu_seconds))


def main():
    build, test = Build(sys.argv[1]), Test(**json.loads(sys.argv[2]))
    results = os.environ.pop("RINGTAIL_TEST_RESULTS", "")
    Result(test.name, Tally(failed=1), ["its supervisor did not finish"]).save(results)
    become_subreaper()
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # execute() cleans up
    if test.schedule == "background":
        os.nice(BACKGROUND_NICENESS)
    if build.sanitizer == "thread":
        # g++ 12's ThreadSanitizer cannot start if the kernel randomises too many address bits.
        ctypes.CDLL(None).personality(ADDR_NO_RANDOMIZE)
    result = supervise(test, build)
    result.save(results)
    return 1 if result.tally.failed else 0


if __name__ == "__main__":
    sys.exit(main())
