"""clang-tidy runs again for a file only if it failed, or if something that it reads has changed."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

LINT = Path(__file__).resolve().parents[2] / "tools/lint_new_code.py"


def test_a_pass_is_cached_until_an_included_header_changes(tmp_path):
    for name, text in {
        "tools/lint_exempt.txt": "gm/a.h\ngm/b.h\n",
        "gm/a.cc": '#include "gm/a.h"\nValue nothing() { return 0; }\n',
        "gm/a.h": '#include "gm/b.h"\n',
        "gm/b.h": "using Value = int;\n",
        "bin/clang-tidy": f'#!/bin/sh\necho $1 >>calls\nexec {shutil.which("clang-tidy")} "$@"\n',
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "bin/clang-tidy").chmod(0o755)

    def lint():
        """The exit code, and how often clang-tidy has checked a unit so far."""
        status = subprocess.call([sys.executable, LINT, tmp_path], env=dict(
            os.environ, XDG_CACHE_HOME=str(tmp_path), PATH=f"{tmp_path}/bin:{os.environ['PATH']}"))
        return status, (tmp_path / "calls").read_text().count("--quiet")

    assert [lint(), lint()] == [(0, 1), (0, 1)]
    (tmp_path / "gm/b.h").write_text("using Value = int*;\n")
    assert [lint(), lint()] == [(1, 2), (1, 3)]


def test_the_verdict_is_the_same_when_only_some_files_are_cached(tmp_path):
    for name, text in {
        "tools/lint_exempt.txt": "",
        "gm/a.cc": "namespace one { class Step {}; }\nusing Value = int;\n",
        "gm/b.cc": "namespace one { class Step; }\nnamespace two { class Step {}; }\n",
        "gm/c.cc": "Value nothing() { return 0; }\n",
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    environment = dict(os.environ, XDG_CACHE_HOME=str(tmp_path))
    for changed in ("gm/a.cc", "gm/b.cc", "gm/c.cc"):
        with open(tmp_path / changed, "a") as source:
            source.write("// changed\n")
        assert subprocess.call([sys.executable, LINT, tmp_path], env=environment) == 0, changed
