#!/usr/bin/python3
"""A transaction's acknowledgements take effect only when its publishes are confirmed."""
import sys

import pika

from support.checks import Wrong, expect, expect_part
from support.cluster import arguments_of, run_cases
from support.protocols import Nodes
from support.stomp_wire import Stomp, frame

FULL = {'x-max-length': 0, 'x-overflow': 'reject-publish'}
WINDOW = {'x-message-deduplication': True, 'x-cache-ttl': 600_000}


def await_counts(nodes, queue, ready, unacknowledged):
    def counts():
        row = nodes.queue(queue)
        return row.get('messages_ready'), row.get('messages_unacknowledged')
    nodes.await_that(f'{queue} has {ready} ready and {unacknowledged} unacknowledged messages',
                     lambda: counts() == (ready, unacknowledged))


def transfer(channel, source, *targets):
    """Takes one message, and publishes it to each target with its body as the key."""
    channel.tx_select()
    method, _, body = channel.basic_get(source)
    channel.basic_ack(method.delivery_tag)
    for target in targets:
        channel.basic_publish('', target, body, pika.BasicProperties(
            headers={'x-deduplication-header': body[:11].decode()}))
    channel.tx_commit()


def a_failed_commit_returns_its_input_and_the_repeat_is_deduplicated(nodes):
    nodes.declare(1, 'in')
    nodes.declare(2, 'once', WINDOW)
    nodes.declare(3, 'full', FULL)
    nodes.publish(1, 'in', [1])
    with nodes.connect(1) as connection:
        try:
            transfer(connection.channel(), 'in', 'once', 'full')
            raise Wrong('the commit has succeeded')
        except pika.exceptions.ChannelClosedByBroker as error:
            expect_part('partial tx completion', error.reply_text, 'the error')
        await_counts(nodes, 'in', 1, 0)
        await_counts(nodes, 'once', 1, 0)
        transfer(connection.channel(), 'in', 'once')
        await_counts(nodes, 'in', 0, 0)
    expect(nodes.queue('once')['messages'], 1, 'outputs')


def a_failed_stomp_commit_returns_its_input(nodes):
    nodes.declare(1, 'stomp-in')
    nodes.declare(3, 'stomp-full', FULL)
    nodes.declare(2, 'stomp-out')
    nodes.publish(1, 'stomp-in', [1])
    for target, answer, left in ('stomp-full', 'ERROR', 1), ('stomp-out', 'RECEIPT', 0):
        with Stomp(nodes.at('stomp')) as client:
            client.ask('SUBSCRIBE', id=1, destination='/amq/queue/stomp-in', ack='client')
            client.send(frame('BEGIN', transaction='t')
                        + frame('ACK', id=client.receive().headers['ack'], transaction='t')
                        + frame('SEND', b'out', destination='/amq/queue/' + target, transaction='t')
                        + frame('COMMIT', transaction='t', receipt='r'))
            reply = client.reply()
            expect((reply.command, reply.headers.get('receipt-id')), (answer, 'r'),
                   'the answer to COMMIT')
        await_counts(nodes, 'stomp-in', left, 0)
    await_counts(nodes, 'stomp-out', 1, 0)


def the_error_of_a_stomp_commit_names_its_receipt(nodes):
    nodes.declare(3, 'stomp-refusing', FULL)
    for of_send, of_commit, named in (({}, {'receipt': 'commit'}, 'commit'), ({}, {}, None),
                                      ({'receipt': 'send'}, {'receipt': 'commit'}, 'send')):
        with Stomp(nodes.at('stomp')) as client:
            client.send(frame('BEGIN', transaction='t')
                        + frame('SEND', destination='/amq/queue/stomp-refusing', transaction='t',
                                **of_send)
                        + frame('COMMIT', transaction='t', **of_commit)
                        + frame('BEGIN', transaction='u', receipt='later'))
            reply = client.reply()
            expect((reply.command, reply.headers.get('receipt-id')), ('ERROR', named), 'the reply')


class WaitingCommit:
    """Acknowledges the first of two messages, and publishes to a queue on a frozen node."""

    def __init__(self, nodes, name):
        self.nodes, self.name = nodes, name
        self.delivered, self.committed = [], []
        nodes.declare(1, name)
        nodes.declare(3, name + '-out')
        nodes.publish(1, name, [1, 2])
        self.connection = nodes.connect(1)
        self.channel = self.connection.channel()
        self.channel.basic_qos(prefetch_count=1)
        self.channel.basic_consume(name, lambda _, method, *__: self.delivered.append(method))
        self.channel.tx_select()
        self.await_that('a delivery', lambda: self.delivered)

    def __enter__(self):
        self.nodes.freeze(3)
        self.channel.basic_ack(1)
        self.channel.basic_publish('', self.name + '-out', b'out')
        self.channel._impl.tx_commit(self.committed.append)  # pika's blocking call would wait
        self.other = self.connection.channel()  # the answer shows that the commit has begun
        return self

    def __exit__(self, *_):
        self.nodes.thaw(3)

    def await_that(self, what, condition):
        self.nodes.await_that(what, lambda: self.connection.process_data_events() or condition())


def the_prefetch_is_freed_when_the_commit_ends(nodes):
    with WaitingCommit(nodes, 'prefetched') as commit:
        ready = commit.other.queue_declare('prefetched', passive=True).method.message_count
        expect((ready, commit.committed), (1, []), 'ready messages and commit-ok')
    commit.await_that('the next delivery', lambda: commit.committed and len(commit.delivered) == 2)
    commit.connection.close()
    await_counts(nodes, 'prefetched', 1, 0)


def the_input_may_be_deleted_meanwhile(nodes):
    with WaitingCommit(nodes, 'deleted') as commit:
        commit.other.queue_delete('deleted')
    commit.await_that('commit-ok', lambda: commit.committed)
    commit.connection.close()
    await_counts(nodes, 'deleted-out', 1, 0)


def a_connection_that_is_lost_meanwhile_returns_the_input(nodes):
    with WaitingCommit(nodes, 'lost') as commit:
        commit.connection._impl._transport._sock.close()
        with nodes.connect(1) as connection:
            channel = connection.channel()
            nodes.await_that('the input is back', lambda: channel.queue_declare(
                'lost', passive=True).method.message_count == 2)


def main():
    arguments = arguments_of(__doc__)
    with Nodes(arguments, 3, 'node_down_ms = 20000\n') as nodes:
        nodes.start_stopped()
        nodes.only = arguments.only
        return run_cases([
            a_failed_commit_returns_its_input_and_the_repeat_is_deduplicated,
            a_failed_stomp_commit_returns_its_input, the_prefetch_is_freed_when_the_commit_ends,
            the_error_of_a_stomp_commit_names_its_receipt, the_input_may_be_deleted_meanwhile,
            a_connection_that_is_lost_meanwhile_returns_the_input], nodes)


if __name__ == '__main__':
    sys.exit(main())
