"""TCP ports for the nodes that tests start.

A port is unbound between the choice and the node's start, and while a node is killed. So a look at
it is not enough: it is also claimed, against this process and every other that runs tests, until
this process ends.
"""
import random
import socket

# Below the range that the kernel gives to outgoing connections.
CANDIDATES = range(20000, 32000)

_claims = []


def _claim(port, addresses):
    # An abstract socket's name (unix(7)) belongs to a network namespace, as ports do, and leaves
    # nothing behind however its process ends.
    claim = socket.socket(socket.AF_UNIX)
    try:
        claim.bind('\0ringtail-tests-port-%d' % port)
        for address in addresses:
            with socket.socket(socket.AF_INET6 if ':' in address else socket.AF_INET) as probe:
                probe.bind((address, port))
    except OSError:
        claim.close()
        return False
    _claims.append(claim)
    return True


def free_ports(addresses, count, candidates=CANDIDATES):
    """So many ports that are free on every one of these addresses, and that no other test has."""
    found = []
    first = random.randrange(len(candidates))
    for port in (*candidates[first:], *candidates[:first]):
        if _claim(port, addresses):
            found.append(port)
        if len(found) == count:
            return found
    raise LookupError('only %d of %d ports are free on %s'
                      % (len(found), count, ', '.join(addresses)))


def free_network():
    """A prefix such as '127.80.9.' for loopback addresses that no other test has."""
    return '127.%d.%d.' % divmod(free_ports((), 1)[0], 256)
