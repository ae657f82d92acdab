#!/usr/bin/python3
"""Kills a stream's master under a named publisher and a consumer group of the stream protocol.
Nothing confirmed is lost or stored twice, and the group has one active member."""
# run_all: rounds=2
import itertools
import sys
import threading

from support import stream_wire as wire
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.protocols import Nodes
from support.stream_wire import OK, UNAVAILABLE, Stream, entry, publish_frame

FRAME = 20
JAVA_CLIENT = {'product': 'RabbitMQ Stream', 'platform': 'Java'}


class Publisher(threading.Thread):
    """Keeps five frames in flight. On the next node, it repeats those without a confirm."""

    def __init__(self, nodes, first):
        super().__init__(daemon=True)
        self.nodes, self.first = nodes, first
        self.confirmed = self.connections = 0
        self.ending = False
        self.wrong = None

    def run(self):
        for turn in itertools.count(self.first - 1):
            try:
                with Stream(self.nodes.at('stream', turn % 3 + 1)) as client:
                    self.connections += 1
                    return self.publish(client)
            except ConnectionError:
                continue
            except (Wrong, OSError) as error:
                self.wrong = error
                return None

    def publish(self, client):
        expect(client.declare(0, 's', 'named'), OK, 'DeclarePublisher')
        sent = self.confirmed
        while not self.ending or self.confirmed < sent:
            while not self.ending and sent < self.confirmed + 5 * FRAME:
                client.send(publish_frame(
                    0, [(number, entry(b'%d' % number)) for number in range(sent, sent + FRAME)]))
                sent += FRAME
            for outcome in client.outcomes(1):
                expect(outcome, (self.confirmed, OK), 'the next confirm')
                self.confirmed += 1

    def await_progress(self):
        wanted = self.confirmed + 10 * FRAME
        self.nodes.await_that('more confirms', lambda: self.wrong or self.confirmed > wanted, 30)
        expect(self.wrong, None, "the publisher's fault")


def master_of(nodes):
    nodes.await_replicas('s')
    return int(nodes.queue('s')['node'].rsplit('.', 1)[1])


def read_on(member, first, end):
    """Reads chunks without a gap or a repetition, and returns the next offset."""
    while first < end:
        chunk = member.chunk()
        member.credit(0, 1)
        expect((chunk.offset, list(map(int, chunk.entries))),
               (first, list(range(first, first + chunk.records))), 'the next chunk')
        first += chunk.records
    return first


def kill_the_master(nodes, clients_on_master, offset):
    """The publisher and the active member are on the master's node, or on another one."""
    victim = master_of(nodes)
    near = victim if clients_on_master else victim % 3 + 1
    far = (victim + 1) % 3 + 1
    with Stream(nodes.at('stream', near)) as first, Stream(nodes.at('stream', far)) as second:
        expect(second.metadata('s')['s'], (OK, nodes.at('stream', far), [nodes.at('stream', far)]),
               'the metadata')
        publisher = Publisher(nodes, near)
        publisher.start()  # from 0, so all that is stored already is a duplicate
        first.join(0, 's', 'g')
        first.answer(first.update()[0], wire.at_offset(offset))
        second.join(0, 's', 'g')
        offset = read_on(first, offset, offset + 1)
        first.store('g', 's', offset - 1)
        expect(first.query(wire.QUERY_OFFSET, 'g', 's'), (OK, offset - 1), 'the stored offset')
        expect(len(nodes.get(far, 'stream/consumers')), 2, 'the consumers of the cluster')
        nodes.kill(victim)
        publisher.await_progress()
        publisher.ending = True
        publisher.join(30 * nodes.slow)
        expect((publisher.wrong, publisher.connections), (None, 1 + clients_on_master),
               "the publisher's fault and its connections")
        if not clients_on_master:
            offset = read_on(first, offset, publisher.confirmed)
            first.store('g', 's', offset - 1)
            expect((second.query(wire.QUERY_SEQUENCE, 'named', 's'), first.waiting, second.waiting),
                   ((OK, offset - 1), [], []), 'the sequence, and what the members were told')
            first.close()
        correlation, _, active = second.update()
        expect((active, second.query(wire.QUERY_OFFSET, 'g', 's')), (True, (OK, offset - 1)),
               'the next member')
        second.answer(correlation, wire.at_offset(offset))
        offset = read_on(second, offset, publisher.confirmed)
        expect(offset, publisher.confirmed, 'the end of the stream')
        second.close()
    nodes.start_stopped()
    return offset


def a_named_publisher_and_a_group_survive_kills(nodes):
    with Stream(nodes.at('stream')) as client:
        expect(client.create('s'), OK, 'Create')
    offset = 0
    for turn in range(nodes.rounds):
        offset = kill_the_master(nodes, turn % 2 == 1, offset)
    print(f'# {offset} messages')


def a_stream_that_is_down_ends_its_users(nodes):
    with Stream(nodes.at('stream', 2)) as client:
        client.create('alone', {'initial-cluster-size': 1, 'queue-leader-locator': 'client-local'})
    with Stream(nodes.at('stream', 1)) as client:
        client.declare(0, 'alone')
        client.publish(0, [1])
        nodes.kill(2)
        client.send(publish_frame(0, [(2, entry(b'2'))]))
        expect((client.outcomes(1), client.receive(wire.METADATA_UPDATE).number('H')),
               ([(2, UNAVAILABLE)], UNAVAILABLE), 'the publish')
        expect((client.metadata('alone')['alone'], client.declare(0, 'alone'),
                client.subscribe(0, 'alone'), client.query(wire.QUERY_OFFSET, 'c', 'alone'),
                client.code(wire.DELETE, wire.string('alone'))),
               ((UNAVAILABLE, None, []), UNAVAILABLE, UNAVAILABLE, (UNAVAILABLE, 0), UNAVAILABLE),
               'while it is down')
        with Stream(nodes.at('stream', 1), introduction=JAVA_CLIENT) as java:
            expect(java.subscribe(0, 'alone'), UNAVAILABLE, "the Java client's Subscribe")
            java.send(wire.frame(wire.DECLARE_PUBLISHER,
                                 bytes(5) + wire.string('') + wire.string('alone')))
            expect(java.rest(), b'', "the answer to the Java client's DeclarePublisher")
        nodes.start_stopped()
        nodes.await_that('it is back', lambda: client.subscribe(0, 'alone') == OK)
        expect(client.numbers(1), [1], 'its message')


def main():
    arguments = arguments_of(__doc__)
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.only, nodes.rounds = arguments.only, arguments.rounds
        return run_cases([a_named_publisher_and_a_group_survive_kills,
                          a_stream_that_is_down_ends_its_users], nodes)


if __name__ == '__main__':
    sys.exit(main())
