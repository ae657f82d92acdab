"""Reads integer constants from the C++ sources, including those that are private to a file."""

import math
import re
from collections import defaultdict
from pathlib import Path

FOLDERS = ("broker", "cluster", "gm", "queue")
DEFINITION = re.compile(r"constexpr [\w: ]+ (k[A-Z]\w*) =\s+([^;]+);")


class Constants:
    def __init__(self, root: Path) -> None:
        # For each name, the file and the expression of every definition.
        self.definitions: dict[str, list[tuple[str, str]]] = defaultdict(list)
        for folder in FOLDERS:
            for file in sorted((root / folder).rglob("*")):
                if file.suffix in (".h", ".cc"):
                    for name, expression in DEFINITION.findall(file.read_text(encoding="utf-8")):
                        self.definitions[name].append((str(file.relative_to(root)), expression))

    def value(self, reference: str) -> int:
        """`reference` is a name, or `file:name` with enough of the path's end to be unique."""
        file, _, name = reference.rpartition(":")
        found = [one for one in self.definitions[name]
                 if not file or f"/{one[0]}".endswith(f"/{file}")]
        if len(found) != 1:
            raise ValueError(f"{reference} has {len(found)} definitions, and must have one: "
                             f"{[path for path, _ in found]}")
        return self.evaluate(*found[0])

    def evaluate(self, path: str, expression: str) -> int:
        """Understands products and left shifts of literals and of the same file's constants."""
        if "<<" in expression:
            left, _, right = expression.rpartition("<<")
            return self.evaluate(path, left) << self.evaluate(path, right)
        if "*" in expression:
            return math.prod(self.evaluate(path, factor) for factor in expression.split("*"))
        term = expression.strip()
        if literal := re.fullmatch(r"(?:[\w:]+\{)?([1-9][\d']*)[UL]*\}?", term):
            return int(literal[1].replace("'", ""))
        if re.fullmatch(r"k\w+", term):
            return self.value(f"{path}:{term}")
        raise ValueError(f"{path}: cannot evaluate '{term}'")


def with_unit(unit: str, value: int) -> str:
    """`unit` is that of the constant: count, bytes or ms."""
    if unit == "count":
        return f"{value:,}"
    larger = {"bytes": [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)], "ms": [("s", 1000)]}
    for name, size in larger[unit]:
        if value % size == 0:
            return f"{value // size:,} {name}"
    return f"{value:,} {unit}"
