"""Reads and writes tables of the time that each test takes."""

from pathlib import Path
from typing import NamedTuple

RECORDED = Path(__file__).with_name("timings.txt")


class Timing(NamedTuple):
    seconds: float
    cpu_seconds: float


def read(path):
    rows = [line.split() for line in path.read_text(encoding="utf-8").splitlines()
            if not line.startswith("#")]
    return {name: Timing(float(seconds), float(cpu)) for name, seconds, cpu in rows}


def write(path, timings):
    rows = [f"{name:40} {seconds:7.1f} {cpu:7.1f}\n"
            for name, (seconds, cpu) in sorted(timings.items())]
    path.write_text("# test, elapsed seconds, CPU seconds\n" + "".join(rows), encoding="utf-8")
