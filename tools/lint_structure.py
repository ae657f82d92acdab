#!/usr/bin/env python3
"""Limits the size of classes and folders. tools/lint_style.py runs these checks.

Run by itself, it prints the classes that exceed the limits, in the format of the exception list:

  tools/lint_structure.py [--root DIR] > tools/lint_large_classes.txt
"""

import os
import re
import sys

from cpp_classes import Class, classes
from lint_common import (CPP_SUFFIXES, SKIPPED_DIRECTORIES, Report, is_generated, read, repo_files,
                         repo_root)

METHODS_MAX = 60
SOURCES_MAX = 1
FOLDER_FILES_MAX = 50
EXCEPTIONS = "tools/lint_large_classes.txt"
HEADING = """\
# Classes that exceed the limits of docs/internals/STYLE.md. They may only shrink.
# Columns: class, methods, .cc files that define them. tools/lint_structure.py prints this list.
"""


def oversized_classes(root: str, paths: list[str]) -> list[Class]:
    texts = {path: read(root, path) for path in paths
             if path.endswith(CPP_SUFFIXES) and not path.startswith("tests/")}
    found = classes({path: text for path, text in texts.items() if not is_generated(text)})
    return [one for one in found if one.methods > METHODS_MAX or len(one.sources) > SOURCES_MAX]


def entry_of(one: Class) -> str:
    return f"{one.name} {one.methods} {len(one.sources)}"


def exception_list(root: str) -> str:
    entries = sorted(entry_of(one) for one in oversized_classes(root, repo_files(root)))
    return HEADING + "".join(entry + "\n" for entry in entries)


def read_exceptions(text: str, report: Report) -> dict[str, tuple[int, int, int]]:
    """Maps each listed class to its line in the list, its methods and its source files."""
    entries = {}
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        match = re.fullmatch(r"([\w:]+) +(\d+) +(\d+)", line)
        if match is None:
            report.add(EXCEPTIONS, number, f'"{line}" is not of the form CLASS METHODS FILES')
        elif match[1] in entries:
            report.add(EXCEPTIONS, number, f"{match[1]} is listed twice")
        else:
            entries[match[1]] = (number, int(match[2]), int(match[3]))
    return entries


def check_classes(root: str, paths: list[str], report: Report) -> None:
    listed = read_exceptions(read(root, EXCEPTIONS), report) if EXCEPTIONS in paths else {}
    for one in oversized_classes(root, paths):
        line, methods, sources = listed.pop(one.name, (0, METHODS_MAX, SOURCES_MAX))
        if one.methods > methods:
            report.add(one.path, one.line,
                       f"{one.name} has {one.methods} methods, at most {methods}: extract a class")
        if len(one.sources) > max(sources, SOURCES_MAX):
            report.add(one.path, one.line,
                       f"{one.name} is defined in {len(one.sources)} .cc files, at most "
                       f"{max(sources, SOURCES_MAX)}: {', '.join(sorted(one.sources))}")
        if line and (one.methods < methods or len(one.sources) < sources):
            lowered = f"{min(one.methods, methods)} {min(len(one.sources), sources)}"
            report.add(EXCEPTIONS, line, f"{one.name} has shrunk: lower its entry to {lowered}")
    for name, (line, _, _) in listed.items():
        report.add(EXCEPTIONS, line, f"{name} needs no exception: remove its entry")


def check_folders(root: str, report: Report) -> None:
    for directory, names, files in os.walk(root):
        folder = os.path.relpath(directory, root)
        skipped = SKIPPED_DIRECTORIES | ({"tests", "docs"} if folder == "." else set())
        names[:] = [name for name in names
                    if name not in skipped and not re.match(r"build(-|\Z)|\..*_cache\Z", name)]
        if len(files) > FOLDER_FILES_MAX:
            report.add(folder, 1, f"folder has {len(files)} files, at most {FOLDER_FILES_MAX}")


if __name__ == "__main__":
    print(exception_list(repo_root(sys.argv)), end="")
