"""The parts of tests/bench/compare.py. Other benchmarks use some of them."""
