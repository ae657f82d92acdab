"""Greedy consumers share node-wide budgets, and other consumers continue beside them."""

import argparse
import contextlib
import socket

import pytest

from support import raw
from support.protocols import TIMEOUT_S, Nodes

KIB, MIB = 1 << 10, 1 << 20
RATION = 256


@pytest.fixture(scope='module')
def nodes(build, slow):
    arguments = argparse.Namespace(broker_binary=str(build / 'ringtail'), slow=slow, keep=False)
    with Nodes(arguments, settings='vm_memory_high_watermark.absolute = 128MiB\n') as started:
        started.start_stopped()
        yield started


@pytest.fixture
def connect(nodes):
    """Opens connections whose sockets buffer little. They end with the test."""
    with contextlib.ExitStack() as stack:
        def one():
            host, port = nodes.at('amqp')
            connection = raw.connect(host=host, port=port, user='guest', password='guest')
            connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 * KIB)
            stack.callback(connection.socket.close)
            return connection
        yield one


def fill(nodes, connection, queue, count, size, kind='classic'):
    connection.queue(1, queue, durable=True, arguments={'x-queue-type': kind})
    one = (raw.frame(raw.METHOD, 1, raw.encode_method('basic.publish', routing_key=queue))
           + raw.content(1, bytes(size), raw.properties(delivery_mode=2)))
    connection.socket.settimeout(TIMEOUT_S * nodes.slow)
    batch = max(MIB // len(one), 1)
    for sent in range(0, count, batch):
        connection.socket.sendall(one * min(batch, count - sent))
    nodes.await_messages(queue, count)


def await_steady(nodes, measure):
    seen = [-1] * 4

    def is_steady():
        seen.append(measure())
        return seen[-1] > 0 and len(set(seen[-4:])) == 1
    nodes.await_that('the deliveries stop', is_steady)
    return seen[-1]


def discard_input(connection):
    connection.socket.settimeout(0.05)
    with contextlib.suppress(socket.timeout):
        while connection.socket.recv(MIB):
            pass


def unacknowledged(nodes, queue):
    return nodes.queue(queue)['messages_unacknowledged']


def test_a_consumer_that_never_acknowledges_is_rationed_until_there_is_room(nodes, connect):
    count, greedy = 120_000, connect()
    fill(nodes, connect(), 'tiny', count, 1)
    nodes.ctl(1, 'set_vm_memory_high_watermark', '0')
    greedy.consume(1, 'tiny')

    def taken():
        discard_input(greedy)
        return unacknowledged(nodes, 'tiny')
    held = await_steady(nodes, taken)
    # A 32nd of the watermark at 320 bytes each, and one window more.
    assert 13_000 < held < 30_000

    batch = 3 * RATION
    for batching, prefetch in ((connect(), 0), (connect(), 2 * batch)):
        batching.rpc(1, 'basic.qos', prefetch_count=prefetch)
        batching.consume(1, 'tiny')
        wanted = prefetch or batch
        assert [batching.deliver().delivery_tag for _ in range(wanted)][-1] == wanted
        assert taken() < 2 * held
        batching.socket.close()

    # That is more than the queue's share, but memory is not short.
    nodes.ctl(1, 'set_vm_memory_high_watermark', 'absolute', '128MiB')
    nodes.await_that('it gets the rest', lambda: taken() == count)
    nodes.ctl(1, 'delete_queue', 'tiny')


def test_stalled_connections_share_a_budget_for_their_output(nodes, connect):
    count, stalled, healthy = 400, 60, connect()
    fill(nodes, healthy, 'log', count, 32 * KIB, 'stream')

    def subscribe(connection):
        connection.rpc(1, 'basic.qos', prefetch_count=count)
        connection.consume(1, 'log', arguments={'x-stream-offset': 'first'})
    for _ in range(stalled):
        subscribe(connect())
    unwritten = await_steady(
        nodes, lambda: sum(one['send_pend'] for one in nodes.get(1, 'connections')))
    # Without the budget, each has between 1 and 2 MiB.
    assert unwritten < stalled * MIB * 3 // 4
    subscribe(healthy)
    assert [len(healthy.deliver().body) for _ in range(count)] == [32 * KIB] * count


def test_large_messages_wait_for_room_but_are_delivered(nodes, connect):
    size, stalled, healthy = 15 * MIB, 12, connect()
    fill(nodes, connect(), 'large', stalled + 1, size)  # its connection may be blocked briefly
    for _ in range(stalled):
        connect().consume(1, 'large')
    assert await_steady(nodes, lambda: unacknowledged(nodes, 'large')) < stalled - 1
    healthy.consume(1, 'large', arguments={'x-priority': 1})
    assert len(healthy.expect('basic.deliver', seconds=60 * nodes.slow).body) == size
