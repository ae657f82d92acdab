"""The parts of tools/gen_reference.py."""
