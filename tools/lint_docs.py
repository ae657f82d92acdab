#!/usr/bin/env python3
"""Keeps the manual short, and checks that every link to a page or a heading resolves.

tools/lint_style.py runs these checks too. Words are counted as `wc -w` counts them.
"""

import argparse
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from lint_common import SKIPPED_DIRECTORIES, Report, line_of

PAGE_WORDS_MAX = 1_500
CELL_WORDS_MAX = 40
MANUAL_WORDS_MAX = 45_000

REFERENCE = "docs/reference/"
UNLIMITED = (REFERENCE, "docs/FORMATS.md", "docs/internals/", "docs/decisions/")
# The tests of the lints name missing pages on purpose, and templates are checked as pages.
UNCHECKED = re.compile(r"tests/lint/.*\.py\Z|.*\.md\.in\Z")

FENCED = re.compile(r"^ *(```+).*?^ *\1", re.MULTILINE | re.DOTALL)
CODE_SPAN = re.compile(r"`[^`\n]*`")
LINK = re.compile(r'\]\(([^)\s]+)[^)]*\)|^\[[^]]+\]: +(\S+)|\b(?:src|href)="([^"]+)"',
                  re.MULTILINE)
# A page, optionally with `#anchor` or with `, "Heading"`, which may continue on a comment's next
# line.
MENTION = re.compile(r'(?<![\w./*{}:-])(?:file:)?/?(?!-)([\w./-]*\w\.md)(?!\.?\w)'
                     r'(?:#([\w-]+)|,[\s/#]+"([^"]+)")?')
INSTALLED = re.compile(r".*share/doc/ringtail/")


def blanked(pattern: re.Pattern[str], text: str) -> str:
    """Removes the matches, and keeps the line numbers."""
    return pattern.sub(lambda match: "\n" * match[0].count("\n"), text)


def anchor_of(heading: str) -> str:
    """The anchor that GitHub gives a heading."""
    text = re.sub(r"\]\([^)]*\)", "", heading).strip().lower()
    return re.sub(r"[^\w -]", "", text).replace(" ", "-")


def anchors_of(text: str) -> set[str]:
    anchors: set[str] = set()
    for heading in re.findall(r"^#+ (.*)", blanked(FENCED, text), re.MULTILINE):
        anchor = first = anchor_of(heading)
        repeats = 0
        while anchor in anchors:
            repeats += 1
            anchor = f"{first}-{repeats}"
        anchors.add(anchor)
    return anchors


class Links:
    """Checks the links of one tree, and reads the anchors of each page once."""

    def __init__(self, root: Path, report: Report) -> None:
        self.root = root
        self.report = report
        self.anchors: dict[Path, set[str]] = {}

    def check_page(self, path: str, text: str) -> None:
        prose = blanked(CODE_SPAN, blanked(FENCED, text))
        for match in LINK.finditer(prose):
            link = match[1] or match[2] or match[3]
            if re.match(r"[a-z]+:", link):
                continue
            name, _, anchor = link.partition("#")
            page = self.root / path
            if fault := self.fault(page.parent / name if name else page, anchor):
                self.report.add(path, line_of(prose, match.start()), f"link to {link}: {fault}")

    def check_source(self, path: str, text: str) -> None:
        for match in MENTION.finditer(text):
            name = INSTALLED.sub("docs/", match[1])
            # Markdown links in the code's tables end up on a reference page.
            in_table = text.endswith("](", 0, match.start())
            folders = [REFERENCE] if in_table else [os.path.dirname(path), "", "docs"]
            pages = [Path(os.path.normpath(self.root / folder / name)) for folder in folders]
            page = next((page for page in pages if page.exists()), pages[0])
            anchor = match[2] or anchor_of(re.sub(r"\n[\s/#]*", " ", match[3] or ""))
            if fault := self.fault(page, anchor):
                self.report.add(path, line_of(text, match.start()), f"names {name}: {fault}")

    def fault(self, page: Path, anchor: str) -> str | None:
        if not page.exists():
            return "no such file"
        if not anchor or page.suffix != ".md":
            return None
        if page not in self.anchors:
            self.anchors[page] = anchors_of(page.read_text(encoding="utf-8"))
        return None if anchor in self.anchors[page] else f"no heading #{anchor}"


def all_files(root: Path) -> Iterator[str]:
    """Unlike lint_common.repo_files, includes packaging files, which have all kinds of names."""
    for directory, folders, files in os.walk(root):
        folders[:] = sorted(name for name in folders if name not in SKIPPED_DIRECTORIES
                            and not re.fullmatch(r"build(-.*)?|\..*_cache", name))
        for name in sorted(files):
            if (file := Path(directory, name)).is_file():
                yield str(file.relative_to(root))


def written_pages(root: Path) -> dict[str, str]:
    """The text of each page that the limits apply to."""
    files = [*root.glob("README.md"), *sorted(root.glob("docs/**/*.md"))]
    return {path: file.read_text(encoding="utf-8") for file in files
            if not (path := str(file.relative_to(root))).startswith(UNLIMITED)}


def check_cells(path: str, text: str, report: Report) -> None:
    for number, line in enumerate(blanked(FENCED, text).splitlines(), 1):
        if not line.lstrip().startswith("|"):
            continue
        for cell in re.split(r"(?<!\\)\|", line):
            if (words := len(cell.split())) > CELL_WORDS_MAX:
                report.add(path, number, f"table cell has {words} words, at most {CELL_WORDS_MAX}")


def check_lengths(root: Path, report: Report) -> None:
    total = 0
    for path, text in written_pages(root).items():
        words = len(text.split())
        total += words
        if words > PAGE_WORDS_MAX:
            report.add(path, 1, f"page has {words} words, at most {PAGE_WORDS_MAX}")
        check_cells(path, text, report)
    if total > MANUAL_WORDS_MAX:
        report.add("docs", 1, f"the written pages have {total} words, at most {MANUAL_WORDS_MAX}")


def check_manual(root: Path, report: Report) -> None:
    check_lengths(root, report)
    links = Links(root, report)
    for path in all_files(root):
        content = (root / path).read_bytes()
        if path.endswith(".md"):
            links.check_page(path, content.decode())
        elif b".md" in content and b"\0" not in content and not UNCHECKED.match(path):
            links.check_source(path, content.decode(errors="replace"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[1])
    parser.add_argument("--words", action="store_true",
                        help="only print the words of each written page, and their total")
    arguments = parser.parse_args()
    if arguments.words:
        counts = {path: len(text.split()) for path, text in written_pages(arguments.root).items()}
        for path, words in [*counts.items(), ("total", sum(counts.values()))]:
            print(f"{words:6} {path}")
        return 0
    report = Report()
    check_manual(arguments.root, report)
    return int(report.finish("lint_docs"))


if __name__ == "__main__":
    sys.exit(main())
