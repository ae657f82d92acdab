#!/usr/bin/env python3
"""Writes one translation unit that holds several fuzz targets, and a table of their entry points.

  tools/gen_fuzz_unit.py OUTPUT FILE...

Each NAME_fuzz.cc gets a namespace and an entry point of its own. Its headers are included first,
outside that namespace. Other files are included as they are, except that main() is renamed.
"""

import re
import sys
from pathlib import Path


def unit_text(files: list[str]) -> str:
    targets = [Path(name) for name in files if name.endswith("_fuzz.cc")]
    lines = [f'#define main main_{number}\n#include "{name}"\n#undef main'
             for number, name in enumerate(files) if Path(name) not in targets]
    if not targets:
        return "\n".join([*lines, ""])
    for target in targets:
        lines += re.findall(r"^#include .*", target.read_text(encoding="utf-8"), re.MULTILINE)
    for target in targets:
        lines += [f"#define LLVMFuzzerTestOneInput run_{target.stem}",
                  f"namespace in_{target.stem} {{", f'#include "{target}"', "}",
                  "#undef LLVMFuzzerTestOneInput"]
    return "\n".join([
        *lines, '#include "tests/fuzz/replay_targets.h"',
        "ringtail::fuzz::Targets ringtail::fuzz::replay_targets() { return {",
        *(f'{{"{each.stem}", in_{each.stem}::run_{each.stem}}},' for each in targets), "}; }", ""])


if __name__ == "__main__":
    Path(sys.argv[1]).write_text(unit_text(sys.argv[2:]), encoding="utf-8")
