"""Folders of the checkout."""

import pathlib

TESTS = pathlib.Path(__file__).resolve().parents[1]
