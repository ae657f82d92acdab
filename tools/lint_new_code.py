#!/usr/bin/env python3
"""Runs the usual linters on every file that tools/lint_exempt.txt does not list.

  tools/lint_new_code.py [ROOT]
"""

import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lint_common
from gen_fuzz_unit import unit_text
from tidy_cache import TidyCache

PROJECT = Path(__file__).resolve().parent.parent
EXEMPT = "tools/lint_exempt.txt"


def unit_of(name: str) -> str:
    """Few units, because the shared headers are most of the cost."""
    folder = name.split("/")[0]
    return folder if folder in ("tests", "tools") else "node"


def generate_headers(protos: list[str], scratch: str) -> None:
    if protos:
        subprocess.run(["protoc", f"--cpp_out={scratch}", *protos], check=True)
    subprocess.run([sys.executable, PROJECT / "tools/gen_methods.py", scratch], check=True)


def tidy_settings() -> bytes:
    """A system header is taken to be unchanged while its package is."""
    versions = subprocess.run("clang-tidy --version; dpkg-query --show '*-dev'", shell=True,
                              capture_output=True, check=False).stdout
    return versions + (PROJECT / ".clang-tidy").read_bytes() + Path(__file__).read_bytes()


def tidy_exclusions() -> list[str]:
    """In clang-tidy 19 this check takes quadratic time: over 40 minutes for the node's unit."""
    version = subprocess.run("clang-tidy --version", shell=True, capture_output=True, check=False)
    if b"version 14." in version.stdout:
        return []
    return ["--checks=-performance-unnecessary-value-param"]


def tidy_findings(files: list[str], cache: TidyCache, scratch: str) -> str:
    """Checks those of the files together that have not passed in their present form."""
    def check(included: list[str]) -> str:
        unit = Path(scratch, f"{unit_of(files[0])}.cc")
        unit.write_text(unit_text(included), encoding="utf-8")
        return findings_of(["clang-tidy", "--quiet", f"--config-file={PROJECT}/.clang-tidy",
                            *tidy_exclusions(),
                            "--header-filter=(" + "|".join(map(re.escape, files)) + ")$", str(unit),
                            "--", "-std=c++20", "-w", "-I.", "-isystem", scratch,
                            '-DRINGTAIL_SOURCE_DIR="."'])

    changed = [name for name in files if not cache.has_passed(name)]
    findings = check(changed) if changed else ""
    # A file may need an include of one that was left out. The cache must not change the verdict.
    if "[clang-diagnostic-error]" in findings and changed != files:
        findings = check(files)
    if not findings:
        cache.record_pass(changed)
    return findings


def commands_for(new: list[str], scratch: str) -> list[list[str]]:
    def ending(*suffixes: str) -> list[str]:
        return [name for name in new if name.endswith(suffixes)]

    linters = [
        ([sys.executable, "-m", "flake8", f"--config={PROJECT}/.flake8"], ending(".py")),
        ([sys.executable, "-m", "mypy", "--strict", "--allow-untyped-calls",
          "--follow-imports=silent", f"--cache-dir={scratch}/mypy"],
         [name for name in ending(".py") if not name.startswith("tests/")]),
        (["shellcheck"], ending(".sh")),
        (["eslint", "--no-eslintrc", "--format=unix", f"--config={PROJECT}/.eslintrc.json"],
         ending(".js", ".jsx", ".mjs")),
    ]
    return [command + files for command, files in linters if files]


def findings_of(command: list[str]) -> str:
    # Debian's ESLint finds its modules there, whichever Node.js runs it.
    environment = dict(os.environ, NODE_PATH="/usr/share/nodejs:/usr/lib/nodejs")
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    except FileNotFoundError:
        return f"{command[0]} is not installed: run 'make deps'\n"
    return f"{done.stdout}{done.stderr}\n" if done.returncode != 0 else ""


def main() -> int:
    os.chdir(sys.argv[1] if len(sys.argv) > 1 else PROJECT)
    files = list(lint_common.repo_files(os.getcwd()))
    exempt = {line for line in Path(EXEMPT).read_text(encoding="utf-8").splitlines()
              if not line.startswith("#")}
    findings = [f"{EXEMPT}: {name} does not exist\n" for name in sorted(exempt - set(files))]
    new = [name for name in files if name not in exempt]
    units: dict[str, list[str]] = {}
    for name in new:
        if name.endswith(lint_common.CPP_SUFFIXES):
            units.setdefault(unit_of(name), []).append(name)
    jobs = int(os.environ.get("RINGTAIL_LINT_JOBS") or os.cpu_count() or 1)
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(jobs) as pool:
        generate_headers([name for name in files if name.endswith(".proto")], scratch)
        cache = TidyCache(tidy_settings(), [Path(), Path(scratch)])
        checks = [pool.submit(tidy_findings, unit, cache, scratch) for unit in units.values()]
        checks += [pool.submit(findings_of, command) for command in commands_for(new, scratch)]
        findings += [check.result() for check in checks]
    print("".join(findings) or "lint_new_code: ok")
    return 1 if any(findings) else 0


if __name__ == "__main__":
    sys.exit(main())
