"""Every row of the tables of limits in docs/LIMITS.md names test cases that exist."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def rows_of(text):
    """Each row of a table with a column "Limit", as its cells by heading."""
    for table in re.findall(r"(?:^\|.*\n)+", text, re.MULTILINE):
        headings, _, *rows = ([cell.strip() for cell in line[1:-1].split("|")]
                              for line in table.splitlines())
        if "Limit" in headings:
            yield from (dict(zip(headings, row)) for row in rows)


def has_case(path, case):
    """A Python case runs only if it is decorated, or named a second time in a list of cases."""
    source, name = path.read_text(encoding="utf-8"), re.escape(case)
    if path.suffix == ".cc":
        return bool(re.search(rf'TEST_CASE\w*\((\w+,\s*)?"{name}"', source))
    if re.search(rf"^@(case|row)\b.*\ndef {name}\(", source, re.MULTILINE):
        return True
    return f"\ndef {case}(" in source and len(re.findall(rf"\b{name}\b", source)) > 1


def faults_of(row):
    """The cell reads "`FILE`: `CASE`, `CASE`; `FILE`: `CASE`"."""
    for part in row.get("Test", "").split("; "):
        file, *cases = re.findall(r"`([^`]+)`", part) or [""]
        if not file.startswith("tests/") or not (ROOT / file).is_file():
            yield f"there is no test file '{file}'"
        elif not cases:
            yield f"no case of {file} is named"
        else:
            yield from (f"{file} runs no case '{case}'" for case in cases
                        if not has_case(ROOT / file, case))


class Limits(unittest.TestCase):
    def test_every_row_names_its_tests(self):
        rows = list(rows_of((ROOT / "docs/LIMITS.md").read_text(encoding="utf-8")))
        self.assertGreater(len(rows), 50)
        self.assertEqual([f"{row['Item']}: {fault}" for row in rows for fault in faults_of(row)],
                         [])

    def test_a_row_without_a_test_is_a_fault(self):
        file = "`tests/protocols/limits.py`"
        for cell, fault in (("", "no test file"), ("`tests/none.py`: `a`", "no test file"),
                            (file, "is named"), (f"{file}: `none`", "runs no case")):
            row, = rows_of(f"| Item | Limit | Test |\n|---|---|---|\n| a | 1 | {cell} |\n")
            self.assertIn(fault, "".join(faults_of(row)))

    def test_a_table_without_the_column_is_a_fault(self):
        row, = rows_of("| Item | Limit |\n|---|---|\n| a | 1 |\n")
        self.assertTrue(list(faults_of(row)))


if __name__ == "__main__":
    unittest.main()
