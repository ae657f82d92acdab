"""A node whose descriptors run out: connections wait, messages are kept."""
import resource
import subprocess

from support.raw import *
from lasting import *

HAVE = 'ringtail' if BINARY else 'no program'
SIZE = 100000
UBSAN = BINARY and b'libubsan' in subprocess.check_output(['ldd', BINARY])


def taken(node):
    return len(os.listdir('/proc/%d/fd' % node.pid))


def limit(node, descriptors):
    assert node.management_url(), 'not ready'  # its other listeners open behind that of AMQP
    most = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)[1]
    resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (min(descriptors, most), most))


def silent(port, count):
    """Connections that never log in; those that are not accepted wait in the kernel."""
    clients = []
    for _ in range(count):
        clients.append(socket.socket())
        clients[-1].setblocking(False)
        clients[-1].connect_ex(('127.0.0.1', port))
    return clients


@case(only=HAVE)
def connections_leave_a_part_for_files():
    with Lasting() as kept:
        conn = kept.connect()
        durable(conn, 1, 'work')
        most = taken(kept.node) + 100
        limit(kept.node, most)
        http = int(kept.node.management_url().rsplit(':', 1)[1])
        clients = silent(kept.node.port, 300) + silent(http, 300)
        wait_for('no warning', lambda: 'accepts no connections until' in kept.log())
        # Journals, segments and indexes need new ones for that.
        publish(conn, 1, 'work', [b'x' * SIZE] * 300)
        equal(conn.passive(1, 'work'), (300, 0), 'counts')
        assert taken(kept.node) < most, 'no descriptor is left'
        assert 'too many open files' not in ''.join(
            line for line in kept.log().splitlines()
            if 'accepts no connections' not in line), kept.log()
        for client in clients:
            client.close()
        equal(kept.connect().passive(1, 'work'), (300, 0), 'counts for who comes then')


@case(only=HAVE, lacks='UBSan needs a descriptor to check a type' if UBSAN else '')
def a_queue_waits_for_a_descriptor_and_goes_on():
    with Lasting() as kept:
        conn = kept.connect()
        durable(conn, 1, 'work')
        publish(conn, 1, 'work', ['first'])
        limit(kept.node, 3)  # what is open stays open
        # Few enough for the journals that are there, and more than stay in memory.
        size, count = 30000, 650
        for _ in range(count):
            conn.publish(1, '', 'work', b'x' * size, PERSISTENT)
        wait_for('nothing waits', lambda: 'trying again until there is disk space' in kept.log())
        limit(kept.node, 65536)
        confirmed(conn, 1, count)
        equal(conn.passive(1, 'work'), (count + 1, 0), 'counts')
        equal([len(m.body) for m in take_all(conn, 1, 'work')], [5] + [size] * count, 'sizes')


run_cases()
