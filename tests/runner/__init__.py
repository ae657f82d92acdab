"""Finds the tests, registers them with CTest and supervises each one."""
