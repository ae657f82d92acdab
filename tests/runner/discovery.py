"""Finds the tests: linters, the programs of a build, and the scripts in tests/*/.

A script is a pytest suite named test_*.py, or a file that has a `__main__` guard. Its folder gives
it default settings, and a comment line such as `# run_all: group=outages rounds=3` overrides them.
docs/internals/TESTING.md lists the settings.
"""

import dataclasses
import os
import re
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CORES = len(os.sched_getaffinity(0))

GROUPS = ("lint", "unit", "formats", "packaging", "sim", "fuzz", "conformance", "crash", "cluster",
          "outages", "auth", "protocols", "access", "page")
# The Makefile runs the scripts of the first, and developers those of the second.
OTHER_GROUPS = ("soak", "manual")
# Their scripts have targets or commands of their own.
OTHER_FOLDERS = ("bench", "container", "fuzz", "mutants", "runner", "soak")
# In these, only *_test.py is a test. The values are the default arguments.
UNITTEST_FOLDERS = {"lint": "", "formats": "--build {build}", "packaging": "--build {build}"}
BROKER_ARGUMENTS = "--broker-binary {broker} --rounds {rounds} --slow {twice_slow}"
NEEDED_BY_FOLDER = {"formats": "make_queue_files ringtail-dump", "lint": "", "packaging": ""}
# The CMake target of the C++ test programs, and the CTest fixture that builds it.
FIXTURE = "test_programs"
# Long doctest programs run as so many tests, so that all cores can work on them.
PARTS = {"sim_tests": 8}


@dataclasses.dataclass
class Test:
    name: str
    group: str
    command: Sequence[str] = ()
    seconds: float = 0
    kind: str = "command"  # a key of selection.KINDS
    needs: Sequence[str] = ()  # files in the build directory
    schedule: str = "shared"  # or "alone", or "background"
    part: int = 1
    parts: int = 1
    obstacle: str = ""  # why it cannot run, which counts as a failure


class Build:
    def __init__(self, directory, doctest_programs=()):
        self.path = Path(os.path.abspath(directory))
        self.test_programs = [*doctest_programs, "fuzz_replay", "make_queue_files"]
        try:
            cache = (self.path / "CMakeCache.txt").read_text(encoding="utf-8")
        except OSError:
            cache = ""
        match = re.search(r"^RINGTAIL_SANITIZE:\w+=(\w*)$", cache, re.MULTILINE)
        self.sanitizer = match[1] if match else ""
        self.slow = 5 if self.sanitizer else 1  # the factor for all deadlines

    def programs(self, prefix):
        return sorted(name for name in self.test_programs if name.startswith(prefix))


def kind_of(path, source):
    """The kind of a script, or None if the file is not a test."""
    folder = path.parent.name
    if path.name.startswith("test_"):
        return "pytest"
    if folder in OTHER_FOLDERS or not re.search(r"^if __name__ == .__main__.:", source, re.M):
        return None
    if folder == "conformance" and path.name[0].isdigit():
        return None  # tests/conformance/run.py runs it
    if folder in UNITTEST_FOLDERS:
        return "unittest" if path.name.endswith("_test.py") else None
    return "rounds" if folder == "crash" else "script"


def settings_of(path, source, kind):
    folder = path.parent.name
    settings = {"group": folder if folder in GROUPS else "cluster", "rounds": "1",
                "seconds": "300", "arguments": UNITTEST_FOLDERS.get(folder, BROKER_ARGUMENTS),
                "needs": NEEDED_BY_FOLDER.get(folder, "ringtail"), "sanitizers": "yes",
                "schedule": "shared", "parts": "1"}
    if kind == "pytest":
        settings["arguments"] = "-q --build={build} --slow={twice_slow}"
    allowed = {"group": "|".join(GROUPS + OTHER_GROUPS), "rounds": "[0-9]+", "seconds": "[0-9]+",
               "arguments": ".*", "needs": ".*", "sanitizers": "yes|no",
               "schedule": "shared|alone|background", "parts": "[1-9]"}
    for word in shlex.split(" ".join(re.findall(r"^# run_all:(.*)", source, re.M))):
        key, equals, value = word.partition("=")
        if not equals or key not in allowed:
            raise ValueError(f"{path}: '{word}' is not KEY=VALUE with a key of {list(allowed)}")
        if not re.fullmatch(allowed[key], value):
            raise ValueError(f"{path}: {key} is '{value}', but must match {allowed[key]}")
        settings[key] = value
    return settings


def scripts(build, root=ROOT):
    for path in sorted(root.glob("tests/*/*.py")):
        source = path.read_text(encoding="utf-8")
        kind = kind_of(path, source)
        if not kind:
            continue
        settings = settings_of(path, source, kind)
        if build.sanitizer and settings["sanitizers"] == "no":
            continue
        arguments = [word.format(build=build.path, broker=build.path / "ringtail", slow=build.slow,
                                 twice_slow=2 * build.slow, rounds=settings["rounds"])
                     for word in settings["arguments"].split()]
        module = ["-m", "pytest"] if kind == "pytest" else []
        yield Test(f"{path.parent.name}/{path.stem}", settings["group"],
                   [sys.executable, *module, str(path.relative_to(root)), *arguments],
                   int(settings["seconds"]) * build.slow, kind, settings["needs"].split(),
                   settings["schedule"], parts=int(settings["parts"]))


def fixture(build):
    command = ["cmake", "--build", str(build.path), "--target", FIXTURE, "--parallel",
               os.environ.get("JOBS") or str(CORES)]
    # It stays in the list either way, because --rerun-failed remembers tests by their numbers.
    return Test(FIXTURE, "build", ["true"] if os.environ.get("RINGTAIL_TEST_NO_BUILD") else command,
                3600 * build.slow, "build", schedule="background")


def linters(build):
    """Debian 13's clang-tidy takes more than three times as long as Debian 12's."""
    for tool, seconds in (("lint_layers", 1800), ("lint_style", 1800), ("lint_new_code", 3600)):
        yield Test(tool, "lint", [sys.executable, f"tools/{tool}.py"], seconds * build.slow,
                   schedule="background")
    yield Test("gen_amqp10", "lint", [sys.executable, "tools/gen_amqp10.py", "--check"],
               60 * build.slow)


def unit_programs(build):
    """They compute rather than wait, so a sanitizer can slow them by a factor of 20 or more."""
    for name in build.programs("unit_"):
        yield Test(name, "unit", [str(build.path / name), "--no-colors=true"],
                   (1200 if build.sanitizer else 240) * build.slow, "doctest", [name])


def simulations(build):
    # The simulator has one thread, so further seeds show ThreadSanitizer nothing new.
    one_seed = ["env", "RINGTAIL_SIM_FACTOR=0"] if build.sanitizer == "thread" else []
    for name in build.programs("sim_"):
        yield Test(name, "sim", [*one_seed, str(build.path / name), "--no-colors=true"],
                   1800 * build.slow, "doctest", [name], "background", parts=PARTS.get(name, 1))


def fuzz_replays(build):
    """Each target over its corpus: one test a target."""
    for source in sorted(ROOT.glob("tests/fuzz/*_fuzz.cc")):
        corpus = f"tests/fuzz/corpus/{source.stem}"
        inputs = sorted(f"{corpus}/{path.name}" for path in (ROOT / corpus).glob("[!.]*"))
        yield Test(f"fuzz/{source.stem}", "fuzz",
                   [str(build.path / "fuzz_replay"), source.stem, *inputs], 120 * build.slow,
                   needs=["fuzz_replay"], obstacle="" if inputs else f"no inputs in {corpus}")


def parts_of(test):
    if test.parts == 1:
        return [test]
    return [dataclasses.replace(test, name=f"{test.name}/{part}", part=part)
            for part in range(1, test.parts + 1)]


def all_tests(build):
    """A group without tests is a failure: they are no longer found."""
    found = [part for find in (linters, unit_programs, simulations, fuzz_replays, scripts)
             for test in find(build) for part in parts_of(test)]
    tests = [fixture(build)]
    for group in GROUPS:
        tests += ([test for test in found if test.group == group]
                  or [Test(group, group, obstacle=f"no {group} tests were found")])
    return tests
