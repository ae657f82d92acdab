"""Runs one test at a time, and watches its deadline, its processes and their sanitizer reports."""

import ctypes
import glob
import os
import re
import signal
import subprocess
import sys
import time

from runner.discovery import ROOT
from runner.reports import Reports
from runner.results import Tally, failing_lines

OUTPUT_SHOWN = 16000  # characters of a failing child's output
PROGRESS_SECONDS = 50  # between two lines about a test that is still running

PR_SET_CHILD_SUBREAPER = 36  # prctl(2)


def say(text):
    """Writes whole lines at once, because the lanes share one output."""
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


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


def await_output(test, child):
    """The child's output, or None at its deadline. Reports progress while it waits."""
    start = time.monotonic()
    while (left := start + test.seconds - time.monotonic()) > 0:
        try:
            return child.communicate(timeout=min(left, PROGRESS_SECONDS))[0]
        except subprocess.TimeoutExpired:
            say(f"...   {test.name:32} running for {time.monotonic() - start:.0f} s")
    return None


class Supervisor:
    def __init__(self):
        self.total = Tally()
        self.failures = []  # what failed, to be said once more at the end
        self.environment = dict(os.environ, PYTHONDONTWRITEBYTECODE="1")
        self.reports = Reports(self.environment)

    def run(self, test):
        """Runs one test to its end or deadline, prints one line (and its output if it failed)."""
        name = test.name
        if test.obstacle:
            say(f"FAIL  {name:32} {test.obstacle}")
            self.failures.append(f"{name}: {test.obstacle}")
            self.total.failed += 1
            return
        start = time.monotonic()
        child = subprocess.Popen(test.command, cwd=ROOT, env=self.environment,
                                 stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                 stderr=subprocess.STDOUT, start_new_session=True)
        output = await_output(test, child)
        late = output is None
        if late:
            os.killpg(child.pid, signal.SIGKILL)
            child.wait()  # before end_leftovers() takes its exit code
            end_leftovers()  # one that left the group may hold the pipe open
            output = child.communicate()[0]
        output = output.decode("utf-8", "replace")
        tally = test.tally_of(output, child.returncode)
        if late:
            output += f"\n{name}: not done after {test.seconds:.0f} s, ended\n"
            tally.failed = max(tally.failed, 1)
        left = end_leftovers()
        if left:
            output += f"\n{name} left running: {left}\n"
            tally.failed += 1
        reports = self.reports.take()
        if reports:
            output += (f"\nERROR: {len(reports)} processes wrote a sanitizer report; the first:\n"
                       + reports[0][:OUTPUT_SHOWN // 2])
            tally.failed = max(tally.failed, 1)
        self.total.add(tally)
        mark = "FAIL" if tally.failed else "ok"
        text = f"{mark:4}  {name:32} {tally.text()}  ({time.monotonic() - start:.1f} s)"
        if tally.failed:
            text += "\n" + re.sub(r"^ok .*\n", "", output, flags=re.MULTILINE)[-OUTPUT_SHOWN:]
            self.failures += [f"{name}: {line}" for line in failing_lines(output)] or [name]
        say(text)
