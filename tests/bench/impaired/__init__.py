"""The parts of tests/bench/degraded.py."""
