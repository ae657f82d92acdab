"""Finds the tests of a group: linters, the programs of a build, and the scripts in tests/*/.

A script is a file that has a `__main__` guard. Its folder gives it default settings, and a comment
line such as `# run_all: group=outages rounds=3` overrides them. docs/internals/TESTING.md lists
the settings.
"""

import dataclasses
import os
import re
import shlex
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from runner.results import tally_of_doctest, tally_of_exit, tally_of_last_line, tally_of_unittest

ROOT = Path(__file__).resolve().parents[2]

GROUPS = ("lint", "unit", "formats", "packaging", "sim", "fuzz", "conformance", "crash", "cluster",
          "outages", "auth", "protocols", "access", "page")
# The Makefile runs the scripts of the first, and developers those of the second.
OTHER_GROUPS = ("soak", "manual")
# Their scripts have targets or commands of their own.
OTHER_FOLDERS = ("bench", "container", "fuzz", "mutants", "soak")
# In these, only *_test.py is a test. The values are the default arguments.
UNITTEST_FOLDERS = {"lint": "", "formats": "--build {build}", "packaging": "--build {build}"}
BROKER_ARGUMENTS = "--broker-binary {broker} --rounds {rounds} --slow {twice_slow}"
NEEDED_BY_FOLDER = {"formats": "make_queue_files ringtail-dump"}


@dataclasses.dataclass
class Test:
    name: str
    command: Sequence[str] = ()
    seconds: float = 0
    tally_of: Callable = tally_of_exit
    obstacle: str = ""  # why it cannot run, which counts as a failure


class Build:
    def __init__(self, directory):
        self.path = Path(os.path.abspath(directory))
        try:
            cache = (self.path / "CMakeCache.txt").read_text(encoding="utf-8")
        except OSError:
            cache = ""
        match = re.search(r"^RINGTAIL_SANITIZE:\w+=(\w*)$", cache, re.MULTILINE)
        self.sanitizer = match[1] if match else ""
        self.slow = 5 if self.sanitizer else 1  # the factor for all deadlines

    def programs(self, pattern):
        return sorted(path for path in self.path.glob(pattern)
                      if path.is_file() and os.access(path, os.X_OK))


def settings_of(path):
    """The settings of a script, or None if the file is not a test."""
    folder, source = path.parent.name, path.read_text(encoding="utf-8")
    if folder in OTHER_FOLDERS or not re.search(r"^if __name__ == .__main__.:", source, re.M):
        return None
    if folder == "conformance" and path.name[0].isdigit():
        return None  # tests/conformance/run.py runs it
    settings = {"group": folder if folder in GROUPS else "cluster", "rounds": "1",
                "seconds": "300", "arguments": BROKER_ARGUMENTS, "needs": "ringtail",
                "sanitizers": "yes"}
    if folder in UNITTEST_FOLDERS:
        if not path.name.endswith("_test.py"):
            return None
        settings.update(arguments=UNITTEST_FOLDERS[folder], needs=NEEDED_BY_FOLDER.get(folder, ""))
    allowed = {"group": "|".join(GROUPS + OTHER_GROUPS), "rounds": "[0-9]+", "seconds": "[0-9]+",
               "arguments": ".*", "needs": ".*", "sanitizers": "yes|no"}
    for word in shlex.split(" ".join(re.findall(r"^# run_all:(.*)", source, re.M))):
        key, equals, value = word.partition("=")
        if not equals or key not in allowed:
            raise ValueError(f"{path}: '{word}' is not KEY=VALUE with a key of {list(allowed)}")
        if not re.fullmatch(allowed[key], value):
            raise ValueError(f"{path}: {key} is '{value}', but must match {allowed[key]}")
        settings[key] = value
    return settings


def scripts(group, build, root=ROOT):
    for path in sorted(root.glob("tests/*/*.py")):
        settings = settings_of(path)
        if not settings or settings["group"] != group:
            continue
        if build.sanitizer and settings["sanitizers"] == "no":
            continue
        arguments = [word.format(build=build.path, broker=build.path / "ringtail", slow=build.slow,
                                 twice_slow=2 * build.slow, rounds=settings["rounds"])
                     for word in settings["arguments"].split()]
        missing = [file for file in settings["needs"].split() if not (build.path / file).is_file()]
        yield Test(f"{path.parent.name}/{path.stem}",
                   [sys.executable, str(path.relative_to(root)), *arguments],
                   int(settings["seconds"]) * build.slow,
                   tally_of_unittest if path.parent.name in UNITTEST_FOLDERS
                   else tally_of_last_line,
                   f"no {missing[0]} in {build.path}" if missing else "")


def linters(build):
    """Debian 13's clang-tidy takes more than three times as long as Debian 12's."""
    for tool, seconds in (("lint_layers", 900), ("lint_style", 900), ("lint_new_code", 2400)):
        yield Test(tool, [sys.executable, f"tools/{tool}.py"], seconds * build.slow)
    yield Test("gen_amqp10", [sys.executable, "tools/gen_amqp10.py", "--check"], 60 * build.slow)


def unit_programs(build):
    """They compute rather than wait, so a sanitizer can slow them by a factor of 20 or more."""
    for program in build.programs("unit_*"):
        yield Test(program.name, [str(program), "--no-colors=true"],
                   (600 if build.sanitizer else 120) * build.slow, tally_of_doctest)


def simulations(build):
    """Sanitizers slow the simulator far more than the tests that wait for real processes."""
    # It has one thread, so further seeds show ThreadSanitizer nothing new.
    one_seed = ["env", "RINGTAIL_SIM_FACTOR=0"] if build.sanitizer == "thread" else []
    for program in build.programs("sim_*"):
        yield Test(program.name, [*one_seed, str(program), "--no-colors=true"],
                   (1800 if build.sanitizer else 600) * build.slow, tally_of_doctest)


def fuzz_replays(build):
    """Each target over its corpus: one test a target."""
    for program in build.programs("*_fuzz"):
        corpus = f"tests/fuzz/corpus/{program.name}"
        inputs = len(list((ROOT / corpus).glob("[!.]*")))
        yield Test(f"{program.name}, {inputs} inputs", [str(program), corpus], 120 * build.slow,
                   obstacle="" if inputs else f"no inputs in {corpus}")


PROGRAMS = {"lint": linters, "unit": unit_programs, "sim": simulations, "fuzz": fuzz_replays}


def tests_of(group, build):
    """A group without tests is a failure: they were not built, or are no longer found."""
    found = [*(PROGRAMS[group](build) if group in PROGRAMS else ()), *scripts(group, build)]
    return found or [Test(group, obstacle=f"no {group} tests in {build.path} or tests/")]
