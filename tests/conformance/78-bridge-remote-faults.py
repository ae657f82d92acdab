"""A shovel against a broker that breaks the protocol: it disconnects, and says why."""
import contextlib
import select
import socket
import struct

from configured import HAVE, Configured, until
from support import raw
from support.raw import case, equal
from support.remote_broker import delivery, handshake, method, returned


def read(remote, size):
    data = b''
    while len(data) < size:
        part = remote.recv(size - len(data))
        assert part, 'the shovel closed its connection'
        data += part
    return data


def answer(remote, request, **reply):
    """Reads up to the method `request`, and sends its reply."""
    while True:
        kind, channel, size = struct.unpack('>BHI', read(remote, 7))
        payload = read(remote, size + 1)[:-1]
        if kind == raw.METHOD and raw.Method(channel, payload).name == request:
            return remote.sendall(method(request + '-ok', **reply))


@contextlib.contextmanager
def connected(remote_side, cluster_name):
    """Yields the node and the remote end of a shovel between the queues `local` and `remote`."""
    local_side = 'dest' if remote_side == 'src' else 'src'
    with Configured() as node, socket.create_server(('127.0.0.1', 0)) as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        listener.settimeout(4 * raw.DEADLINE)
        value = {remote_side + '-uri': 'amqp://127.0.0.1:%d' % listener.getsockname()[1],
                 remote_side + '-queue': 'remote', local_side + '-uri': 'amqp://',
                 local_side + '-queue': 'local', 'reconnect-delay': 0}
        equal(node.api('PUT', '/parameters/shovel/%2F/s', {'value': value})[0], 201, 'the shovel')
        with listener.accept()[0] as remote:
            remote.settimeout(4 * raw.DEADLINE)
            equal(read(remote, 8), raw.HEADER, 'the protocol header')
            remote.sendall(handshake(cluster_name))
            yield node, remote


@contextlib.contextmanager
def running(remote_side, cluster_name='remote'):
    with connected(remote_side, cluster_name) as (node, remote):
        answer(remote, 'queue.declare', queue='remote')
        if remote_side == 'dest':
            answer(remote, 'confirm.select')
        until('the shovel runs', lambda: status(node).get('state') == 'running')
        yield node, remote


def status(node):
    rows = node.get('/shovels')
    return rows[0] if rows else {}


def await_failure(node, reason):
    until('the shovel terminates', lambda: status(node).get('state') == 'terminated')
    assert reason in status(node)['reason'], status(node)


@case(only=HAVE)
def a_message_that_is_too_large_is_refused_by_its_header():
    with running('src') as (node, remote):
        header = struct.pack('>HHQH', 60, 0, 1 << 62, 0)
        remote.sendall(method('basic.deliver', consumer_tag='c', delivery_tag=1)
                       + raw.frame(raw.CONTENT_HEADER, 1, header))
        await_failure(node, 'max_message_size')


@case(only=HAVE)
def a_destination_cannot_deliver():
    with running('dest') as (node, remote):
        remote.sendall(delivery(1))
        await_failure(node, 'there is no consumer')


@case(only=HAVE)
def a_source_cannot_answer_for_the_destination():
    for frames, reason in ((method('basic.ack', delivery_tag=1), 'confirms are not enabled'),
                           (method('basic.nack', delivery_tag=1), 'confirms are not enabled'),
                           (returned(), 'was not mandatory')):
        with running('src', 'n' * 1024) as (node, remote):
            remote.sendall(frames)
            await_failure(node, reason)


@case(only=HAVE)
def an_unrequested_close_ok_is_a_lost_connection():
    with running('dest') as (node, remote):
        remote.sendall(method('connection.close-ok'))
        await_failure(node, 'unexpected connection.close-ok')


@case(only=HAVE)
def a_broker_that_sends_but_does_not_read_is_left():
    requests = method('channel.flow', active=True) * 80_000  # 1 MB, and as much in replies
    with running('dest') as (node, remote):
        with contextlib.suppress(ConnectionError):
            for _ in range(64):
                remote.sendall(requests)
        await_failure(node, 'has not read the last 8388608 bytes')
        node.connect().queue(1, durable=False)


@case(only=HAVE, slow=4)
def publishes_behind_an_unconfirmed_one_are_limited():
    limit, more = 262_144, 100

    def publish(queue):
        return method('basic.publish', routing_key=queue) + raw.content(1, b'')

    def confirm_until(last):
        """All but the second. Each publish is counted by the start of its method."""
        nonlocal rest, count
        while count < last:
            data = remote.recv(1 << 20)
            assert data, 'the shovel closed its connection'
            *publishes, rest = (rest + data).split(b'\0\x3c\0\x28\0\0\0\6remote')
            remote.sendall(b''.join(ack[:11] + struct.pack('>Q', tag) + ack[19:]
                                    for tag in range(count + 1, count + len(publishes) + 1)
                                    if tag != 2))
            count += len(publishes)
    ack, rest, count = method('basic.ack', delivery_tag=0), b'', 0
    with running('dest') as (node, remote):
        remote.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        conn = node.connect()
        raw.send_whole(conn, publish('local') * (1 + limit + more))
        confirm_until(1 + limit)
        until('the confirmed ones leave the source',
              lambda: node.get('/queues/%2F/local')['messages'] == 1 + more)
        equal((count, select.select([remote], [], [], 0)[0]), (1 + limit, []), 'the publishes')
        remote.sendall(method('basic.ack', delivery_tag=2))
        confirm_until(1 + limit + more)
        until('the source is empty', lambda: node.get('/queues/%2F/local')['messages'] == 0)


@case(only=HAVE, slow=4)
def forwarding_leaves_a_channel_that_never_confirms():
    def accept():
        remote = stack.enter_context(listener.accept()[0])
        remote.settimeout(20 * raw.DEADLINE)
        equal(read(remote, 8), raw.HEADER, 'the protocol header')
        remote.sendall(handshake('remote'))
        answer(remote, 'confirm.select')
        return remote

    with contextlib.ExitStack() as stack:
        node = stack.enter_context(Configured())
        listener = stack.enter_context(socket.create_server(('127.0.0.1', 0)))
        listener.settimeout(4 * raw.DEADLINE)
        node.api('PUT', '/parameters/shovel/%2F/s', {'value': {
            'src-uri': 'amqp://', 'src-queue': 'local', 'dest-subscribers': {'queues': []},
            'dest-uri': 'amqp://127.0.0.1:%d?heartbeat=0' % listener.getsockname()[1],
            'reconnect-delay': 1}})
        first = accept()
        until('the shovel runs', lambda: status(node).get('state') == 'running')
        conn = node.connect()
        for body in ('routed', 'waiting'):
            conn.publish(1, '', 'local', body)
        answer(first, 'basic.qos')
        answer(first, 'channel.close')
        second, received = accept(), b''
        while b'routed' not in received and b'waiting' not in received:
            received += read(second, 1)
        equal((b'routed' in received, status(node)['unconfirmed']), (False, 1), 'the repetition')


@case(only=HAVE, slow=4)
def a_shovel_without_confirms_says_that_it_is_blocked():
    with running('dest') as (node, remote):
        node.connect().publish(1, '', 'local', 'first')

        def is_reported():
            remote.sendall(raw.frame(raw.HEARTBEAT, 0, b''))
            return 'has not confirmed' in (status(node).get('reason') or '')
        until('the missing confirm is reported', is_reported)
        equal(status(node)['blocked_status'], 'blocked', 'the status')


@case(only=HAVE)
def a_cluster_name_has_a_limit():
    with connected('src', 'n' * 1025) as (node, _):
        await_failure(node, 'cluster name has 1025 bytes; the maximum is 1024')


raw.run_cases()
