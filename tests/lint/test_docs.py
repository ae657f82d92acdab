"""Each rule of tools/lint_docs.py fails just beyond its limit, and passes at it."""

import pathlib
import subprocess
import sys

import pytest

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))

import lint_style  # noqa: E402

TLS = {"docs/operate/tls.md": "# TLS\n## The `verify` key\n## Notes\n## Notes\n```\n# shell\n```\n"}


@pytest.fixture
def findings(tmp_path):
    """Adds files to a tree, and returns what the style lint finds in it."""
    def lint(files):
        for path, text in files.items():
            (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / path).write_text(text)
        return ["%s:%d: %s" % line for line in lint_style.check(str(tmp_path)).lines]
    return lint


@pytest.mark.parametrize("page", ["README.md", "docs/CHANGELOG.md", "docs/start/install.md"])
def test_words_of_a_page(findings, page):
    assert findings({page: "word " * 1500}) == []
    assert findings({page: "word " * 1501}) == [f"{page}:1: page has 1501 words, at most 1500"]


@pytest.mark.parametrize("page", ["docs/reference/a.md", "docs/FORMATS.md", "docs/internals/A.md",
                                  "docs/decisions/a.md", "queue/README.md"])
def test_other_pages_have_no_limits(findings, page):
    assert findings({page: "| " + "word " * 45_001}) == []


def test_words_of_a_cell(findings):
    half = "word " * 20
    assert findings({"docs/a.md": f"|{half * 2}|{half * 2}|\n```\n|{half * 3}|\n```\n"}) == []
    assert findings({"docs/a.md": f"```\n```\n| a | {half}\\| {half}|\n"}) == [
        "docs/a.md:3: table cell has 41 words, at most 40"]


def test_words_of_the_manual(findings, tmp_path):
    assert findings({f"docs/{number}.md": "word " * 1500 for number in range(30)}) == []
    assert findings({"README.md": "word"}) == [
        "docs:1: the written pages have 45001 words, at most 45000"]
    printed = subprocess.check_output(
        [sys.executable, TOOLS / "lint_docs.py", "--root", tmp_path, "--words"], text=True)
    assert printed.split()[-2:] == ["45001", "total"]


@pytest.mark.parametrize("path, text, good, bad", [
    ("README.md", "[a](docs/operate/%s.md)", "tls", "ssl"),
    ("README.md", '<img src="docs/%s">', "operate", "images"),
    ("docs/a.md", "[a\nb](operate/tls.md#%s)", "the-verify-key", "shell"),
    ("docs/a.md", "[a]: operate/tls.md#%s", "notes-1", "notes-2"),
    ("docs/a.md", "# Own\n[`a`](#%s)", "own", "notes"),
    ("docs/decisions/a.md", "[a](%soperate/tls.md)", "../", ""),
    ("broker/a.cc", 'log("see docs/operate/tls.md#%s");', "notes", "note"),
    ("broker/a.cc", '// docs/operate/tls.md, "The\n// %s key"', "verify", "depth"),
    ("broker/a.cc", 'help("[a](%soperate/tls.md)");', "../", ""),
    ("broker/http/page/a.jsx", "<p>See docs/operate/%s.md.</p>", "tls", "ssl"),
    ("docs/monitoring/alerts.yml", "summary: see %s.md", "operate/tls", "TLS"),
    ("tools/a.service", "Documentation=file:/usr/share/doc/ringtail/%s.md", "operate/tls", "tls"),
])
def test_links(findings, path, text, good, bad):
    assert findings(TLS | {path: text % good}) == []
    finding, = findings({path: text % bad})
    assert finding.startswith(path) and ("no such file" in finding or "no heading" in finding)


def test_code_and_other_sites_are_not_links(findings):
    assert findings({"docs/a.md": "`[a](b)` [a](https://example.com/b.md)\n```\n[a](b)\n```\n",
                     "tools/a.sh": "ls docs/*.md  # https://example.com/b.md\n"}) == []
