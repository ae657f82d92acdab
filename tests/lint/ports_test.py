"""No two nodes of the tests are told the same port."""

import os
import socket
import subprocess
import sys
import unittest

from support.ports import free_ports

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")

LOOPBACK = ["127.0.0.1"]


class Ports(unittest.TestCase):
    def test_one_call_gives_none_twice(self):
        self.assertEqual(len(set(free_ports(LOOPBACK, 500))), 500)

    def test_a_later_call_gives_none_again(self):
        with self.assertRaisesRegex(LookupError, "only 0 of 1"):
            free_ports(LOOPBACK, 1, free_ports(LOOPBACK, 3))

    def test_another_process_gets_none_of_ours(self):
        script = ("from support import ports; "
                  f"ports.free_ports({LOOPBACK}, 1, {free_ports(LOOPBACK, 3)})")
        other = subprocess.run([sys.executable, "-Bc", script], cwd=TESTS, capture_output=True,
                               text=True, check=False)
        self.assertIn("only 0 of 1", other.stderr)

    def test_one_that_is_bound_on_any_of_the_addresses_is_left_out(self):
        with socket.create_server(("127.0.0.2", 0)) as server:
            with self.assertRaisesRegex(LookupError, "only 0 of 1"):
                free_ports(LOOPBACK + ["127.0.0.2"], 1, [server.getsockname()[1]])


if __name__ == "__main__":
    unittest.main()
