"""tools/release_check.py in a repository whose make targets only record that they ran."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
MAKEFILE = """\
.DEFAULT:
\t@echo $@ >>build-ran; echo output of $@; echo $@ >$$RINGTAIL_TEST_EVIDENCE/data
\t@test ! -e build-kill-$@ || kill -KILL $$(cut -d' ' -f4 /proc/$$PPID/stat)
\t@test ! -e build-fail-$@
"""


def commit():
    subprocess.run("git add -A && git -c user.name=test -c user.email=test@example.org "
                   "commit --quiet --allow-empty -m change", shell=True, check=True)


def check(*arguments):
    """The exit code, the output and the targets that ran."""
    Path("build-ran").write_text("")
    done = subprocess.run([sys.executable, ROOT / "tools/release_check.py", *arguments],
                          capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr, Path("build-ran").read_text().split()


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("MAKEFLAGS", raising=False)
    Path("Makefile").write_text(MAKEFILE)
    Path(".gitignore").write_text("build-*\n")
    subprocess.run(["git", "init", "--quiet"], check=True)
    commit()


def test_every_step_is_a_target_of_the_real_makefile():
    status, _, targets = check()
    assert status == 0 and {"soak-mix", "asan", "tsan", "mutants", "fuzz"} <= set(targets)
    for target in targets:
        assert f"\n{target}:" in (ROOT / "Makefile").read_text()


def test_only_the_failed_step_is_repeated_and_its_evidence_stays():
    Path("build-fail-asan").touch()
    status, output, targets = check()
    assert status == 1 and "FAILED" in output and targets[-1] == "fuzz"
    Path("build-fail-asan").unlink()
    commit()
    assert check("--since", "HEAD~")[::2] == (0, ["asan"])
    (data,) = Path().glob("build-release-check/*/evidence/data")
    assert "output of asan" in (data.parents[1] / "log").read_text()


def test_a_killed_run_resumes_at_the_unfinished_step():
    Path("build-kill-mutants").touch()
    assert check()[0] < 0
    Path("build-kill-mutants").unlink()
    assert check()[::2] == (0, ["mutants", "fuzz"])


def test_results_of_an_earlier_commit_count_only_on_request():
    check()
    commit()
    assert check("--status")[::2] == (1, [])
    assert check("--status", "--since", "HEAD~")[::2] == (0, [])


def test_an_unknown_step_and_uncommitted_changes_are_refused():
    assert "'asna' is not one of the steps" in check("asna")[1]
    Path("edited").touch()
    status, output, targets = check()
    assert (status, targets) == (1, []) and "edited" in output
