"""Port 0 with several addresses means a port that is free on all of them."""
import os
import re
import socket
import subprocess
import sys

INSIDE = 'RINGTAIL_ANY_PORT_NAMESPACE'
PORTS = range(40000, 40200)
# A network namespace with few ephemeral ports, so that most of them can be occupied.
SET_UP = ('ip link set lo up && echo %d %d > /proc/sys/net/ipv4/ip_local_port_range'
          % (PORTS[0], PORTS[-1]))

if not os.environ.get(INSIDE):
    for flags in '-n', '-rn':
        if subprocess.run(['unshare', flags, 'sh', '-c', SET_UP], check=False,
                          stderr=subprocess.DEVNULL).returncode == 0:
            os.execvpe('unshare', ['unshare', flags, 'sh', '-c', SET_UP + ' && exec "$@"', 'sh',
                                   sys.executable, *sys.argv], dict(os.environ, **{INSIDE: '1'}))

from support.node import Node  # noqa: E402
from support.raw import BINARY, SLOW, case, equal, run_cases  # noqa: E402

LACKS = '' if BINARY and os.environ.get(INSIDE) else 'needs a binary and a network namespace'


@case(only='ringtail', lacks=LACKS)
def ports_in_use_on_the_second_address_are_avoided():
    taken = [socket.create_server(('127.0.0.2', port)) for port in PORTS if port % 4 < 2]
    for _ in range(5):
        node = Node(BINARY, '--bind', '127.0.0.1,127.0.0.2', '--amqp-port', '0', slow=SLOW)
        try:
            assert node.management_url(), node.log()
            found = re.findall(r'(AMQP|HTTP|metrics|other nodes) on 127\.0\.0\.(\d):(\d+)',
                               node.log())
        finally:
            node.__exit__()
        first, second = ({name: port for name, address, port in found if address == one}
                         for one in '12')
        equal(first, second, 'the ports of both addresses')
        equal(len(found), 8, 'listeners in %r' % found)
    for one in taken:
        one.close()


run_cases()
