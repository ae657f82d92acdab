#!/usr/bin/python3
"""The limits of docs/reference/limits.md on what waits for another node. That node is frozen, so
nothing that waits is released. Another client must be served meanwhile, and nothing may be lost
afterwards."""
# run_all: group=access
import contextlib
import sys
from concurrent.futures import ThreadPoolExecutor

from limits import MIB, amqp091, peak_mib
from support import raw
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import PUBACK, Mqtt, packet
from support.protocols import Nodes

SETTINGS = 'node_down_ms = 60000\nvm_memory_high_watermark.absolute = %d\n' % (64 * MIB)
GROWTH_MIB = 64


def publish_frames(channel, exchange, key, body=b''):
    return (raw.frame(raw.METHOD, channel, raw.encode_method(
        'basic.publish', exchange=exchange, routing_key=key)) + raw.content(channel, body))


@contextlib.contextmanager
def queues(nodes):
    """Yields a client of node 1. The key `both` of amq.topic leads to `near` on that node and to
    `far` on node 3. The key `near` leads only to that queue."""
    nodes.declare(1, 'near')
    nodes.declare(3, 'far')
    other = amqp091(nodes)
    for queue, key in (('near', 'near'), ('near', 'both'), ('far', 'both')):
        other.bind(1, queue, 'amq.topic', key)
    try:
        yield other
    except (AssertionError, raw.Eof) as error:
        raise Wrong(str(error)) from error
    finally:
        raw.close_all()
        with nodes.connect(1) as connection:
            for queue in ('near', 'far'):
                connection.channel().queue_delete(queue)


def expect_pause(nodes, other, send, handled, total):
    """`send` publishes `total` messages to `near`. While node 3 is frozen, the number that arrive
    must stay in the range `handled`: the node completes the read that reaches a limit."""
    before = peak_mib(nodes, reset=True)
    nodes.freeze(3)
    with ThreadPoolExecutor(1) as pool:
        try:
            sending = pool.submit(send)
            nodes.await_that('%d messages' % handled.start,
                             lambda: other.passive(1, 'near')[0] >= handled.start)
            for _ in range(200):  # each is a turn in which the node could read on
                count = other.passive(1, 'near')[0]
            expect(count in handled, True, '%d messages during the pause' % count)
            grown = peak_mib(nodes) - before
            if nodes.slow <= 2 and grown > GROWTH_MIB:
                raise Wrong('the node has grown by %d MiB' % grown)
        finally:
            nodes.thaw(3)
        sending.result()
    nodes.await_that('all messages', lambda: other.passive(1, 'near')[0] == total)


def outstanding_publishes_pause_the_connection(nodes):
    for body, handled, total in ((bytes(100_000), range(41, 48), 100),
                                 (b'', range(16_384, 24_000), 40_000)):
        with queues(nodes) as other:
            data = publish_frames(1, 'amq.topic', 'both', body) * total
            client = amqp091(nodes)
            expect_pause(nodes, other, lambda: client.send(data), handled, total)
            nodes.await_messages('far', total)


def frames_behind_an_unanswered_request_pause_the_connection(nodes):
    with queues(nodes) as other:
        client = amqp091(nodes, channels=2)

        def send():
            client.method(1, 'basic.get', queue='far')
            client.send((publish_frames(1, '', 'far', bytes(100_000))
                         + publish_frames(2, '', 'near')) * 40)
        expect_pause(nodes, other, send, range(10, 16), 40)
        client.expect('basic.get-empty', 1)
        nodes.await_messages('far', 40)


def mqtt_replies_behind_an_unconfirmed_message_pause_the_connection(nodes):
    total = 70_000
    with queues(nodes) as other, Mqtt(nodes.at('mqtt'), version=4) as client:
        data = (client.publish_packet('both', b'', 1, b'id')
                + client.publish_packet('near', b'', 1, b'id') * (total - 1))
        expect_pause(nodes, other, lambda: client.send(data), range(65_536, 65_537), total)
        expect(client.take(4 * total) == packet(PUBACK << 4, b'id') * total, True, 'the PUBACKs')


def first_verdict_without_a_lease(nodes):
    """Publishes 17 MiB behind an unroutable message whose confirm is held back. Returns the first
    confirm after that message, with its distance from it."""
    client = amqp091(nodes)
    client.rpc(1, 'confirm.select')
    sent = []

    def is_held():
        client.publish(1, '', 'none')
        sent.append(None)
        answers = []
        for _ in range(2):  # a confirm may follow the first reply
            client.method(1, 'basic.qos')
            while (name := client.read().name) != 'basic.qos-ok':
                answers.append(name)
        return answers != ['basic.ack']
    for number in (2, 3):
        nodes.freeze(number)
    try:
        nodes.await_that('the lease ends', is_held)
        client.send(publish_frames(1, '', 'none', bytes(MIB)) * 17)
        verdict = client.read()
        return verdict.name, verdict.delivery_tag - len(sent)
    finally:
        for number in (2, 3):
            nodes.thaw(number)
        client.close_socket()


def unroutable_publishes_that_wait_for_a_majority_are_limited(nodes):
    """Two seconds after the end of its lease the node rejects all that wait, the oldest first. An
    attempt that took longer than that shows nothing, and is repeated."""
    def is_confirmed():
        other.publish(1, '', 'none')
        return other.read().name == 'basic.ack'
    other = amqp091(nodes)
    other.rpc(1, 'confirm.select')
    for _ in range(5):
        verdict = first_verdict_without_a_lease(nodes)
        nodes.await_that('the lease returns', is_confirmed)
        if verdict[1] > 1:
            break
    expect(verdict, ('basic.nack', 17), 'the first confirm')


def main():
    arguments = arguments_of(__doc__)
    with Nodes(arguments, 3, SETTINGS) as nodes:
        nodes.start_stopped()
        nodes.only = arguments.only
        return run_cases([outstanding_publishes_pause_the_connection,
                          frames_behind_an_unanswered_request_pause_the_connection,
                          mqtt_replies_behind_an_unconfirmed_message_pause_the_connection,
                          unroutable_publishes_that_wait_for_a_majority_are_limited], nodes)


if __name__ == '__main__':
    sys.exit(main())
