"""docs/reference/ is what the code generates, and the generator refuses what it cannot read."""
# run_all: needs="ringtail ringtail-reference"

import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))

from gen_reference import PAGES, fill, generate_pages  # noqa: E402
from reference.constants import Constants  # noqa: E402


def test_pages_are_current(build):
    pages = generate_pages(build)
    assert set(PAGES.iterdir()) == set(pages), "docs/reference/ holds only generated pages"
    for page, text in pages.items():
        assert page.read_text(encoding="utf-8").splitlines() == text.splitlines(), \
            f"{page.name} is stale: run `make reference`"


@pytest.fixture
def constants(tmp_path):
    (tmp_path / "queue").mkdir()
    (tmp_path / "queue/a.h").write_text("""
        inline constexpr std::size_t kSize = std::size_t{16} * 1024 * 1024;
        constexpr unsigned kCount = 1'500;
        constexpr std::uint64_t kProduct =
            kCount * 2ULL;
        constexpr int kShifted = 3U << 10;
        constexpr int kSum = 2 * 3 + 1;""")
    (tmp_path / "queue/data.h").write_text("constexpr int kCount = 7;")
    return Constants(tmp_path)


@pytest.mark.parametrize("placeholder, expected", [
    ("bytes kSize", "16 MiB"), ("bytes kShifted", "3 KiB"), ("bytes kProduct", "3,000 bytes"),
    ("ms kProduct", "3 s"), ("ms a.h:kCount", "1,500 ms"), ("count data.h:kCount", "7")])
def test_values_come_from_the_source(constants, placeholder, expected):
    assert fill("{{" + placeholder + "}}", {}, constants) == expected


@pytest.mark.parametrize("placeholder, error", [
    ("count kCount", "2 definitions"), ("count kGone", "0 definitions"),
    ("count kSum", "cannot evaluate"), ("size kSize", "unknown placeholder")])
def test_doubtful_placeholders_are_refused(constants, placeholder, error):
    with pytest.raises(ValueError, match=error):
        fill("{{" + placeholder + "}}", {}, constants)
