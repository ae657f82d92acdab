"""For every limit in docs/reference/limits.md, limit_cases.md names test cases that exist."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def rows_of(text, column):
    """Each row of a table with that column, as its cells by heading and its "Section"."""
    for section in re.split(r"^#+ ", text, flags=re.MULTILINE):
        for table in re.findall(r"(?:^\|.*\n)+", section, re.MULTILINE):
            headings, _, *rows = ([cell.strip() for cell in line[1:-1].split("|")]
                                  for line in table.splitlines())
            if column in headings:
                title = section.partition("\n")[0]
                yield from (dict(zip(headings, row), Section=title) for row in rows)


def has_case(path, case):
    """Outside pytest's suites, a Python case runs only if it is decorated, or named a second time
    in a list of cases."""
    source, name = path.read_text(encoding="utf-8"), re.escape(case)
    if path.suffix == ".cc":
        return bool(re.search(rf'TEST_CASE\w*\(\s*(\w+,\s*)*"{name}"', source))
    if path.name.startswith("test_"):
        return case.startswith("test_") and f"\ndef {case}(" in source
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


def mapping_faults(limits, cases):
    def key(row):
        return row["Section"] + ": " + re.sub(r"\[(.*?)\]\(.*?\)", r"\1", row["Item"])

    tests = {key(row): row for row in rows_of(cases, "Test")}
    faults = [f"{key(row)}: {fault}" for row in rows_of(limits, "Limit")
              for fault in faults_of(tests.pop(key(row), {}))]
    return faults + [f"{name}: there is no such limit" for name in tests]


class Limits(unittest.TestCase):
    LIMIT = "# A\n| Item | Limit |\n|---|---|\n| a | 1 |\n"
    CASES = "# A\n| Item | Test |\n|---|---|\n| a | %s |\n"

    def test_every_row_names_its_tests(self):
        limits = (ROOT / "docs/reference/limits.md").read_text(encoding="utf-8")
        cases = (ROOT / "tests/lint/limit_cases.md").read_text(encoding="utf-8")
        self.assertGreater(len(list(rows_of(limits, "Limit"))), 50)
        self.assertEqual(mapping_faults(limits, cases), [])

    def test_a_row_without_a_test_is_a_fault(self):
        file = "`tests/protocols/limits.py`"
        for cell, fault in (("", "no test file"), ("`tests/none.py`: `a`", "no test file"),
                            (file, "is named"), (f"{file}: `none`", "runs no case")):
            self.assertIn(fault, "".join(mapping_faults(self.LIMIT, self.CASES % cell)))

    def test_a_row_on_only_one_side_is_a_fault(self):
        self.assertEqual(mapping_faults(self.LIMIT, ""), ["A: a: there is no test file ''"])
        self.assertEqual(mapping_faults("", self.CASES % ""), ["A: a: there is no such limit"])


if __name__ == "__main__":
    unittest.main()
