"""The check that is too slow in later versions of clang-tidy still runs with version 14."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

LINT = Path(__file__).resolve().parents[2] / "tools/lint_new_code.py"


@pytest.mark.parametrize("version, reported", [("14.0.6", True), ("19.1.7", False)])
def test_copied_parameters_are_reported_by_version_14_only(tmp_path, version, reported):
    for name, text in {
        "tools/lint_exempt.txt": "",
        "gm/a.cc": "struct Big { Big(const Big&); int size; };\n"
                   "int size_of(Big big) { return big.size; }\n"
                   "int* nothing() { return 0; }\n",
        "bin/clang-tidy": f'#!/bin/sh\n[ "$1" = --version ] && exec echo LLVM version {version}\n'
                          f'exec {shutil.which("clang-tidy")} "$@"\n',
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "bin/clang-tidy").chmod(0o755)
    environment = dict(os.environ, XDG_CACHE_HOME=str(tmp_path),
                       PATH=f"{tmp_path}/bin:{os.environ['PATH']}")
    output = subprocess.run([sys.executable, LINT, tmp_path], capture_output=True, text=True,
                            env=environment).stdout
    assert "modernize-use-nullptr" in output
    assert ("performance-unnecessary-value-param" in output) == reported
