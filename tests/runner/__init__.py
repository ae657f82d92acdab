"""The parts of tests/run_all.py."""
