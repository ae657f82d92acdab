#!/usr/bin/python3
"""Streams on real nodes that are killed or whose files are damaged, and the offline commands.
--rounds is the number of master kills."""
# run_all: group=outages rounds=3

import json
import random
import re
import struct
import sys

from support import stream_wire as wire
from support.amqp10_wire import data_section
from support.checks import Wrong, expect, expect_in
from support.cluster import Worker, arguments_of, run_cases
from support.compression import GZIP, ZSTD, compress
from support.confirmed_load import NumberedPublisher
from support.protocols import Nodes
from support.replicated import body_of, flip
from support.stream_replicas import (STREAM, append, await_equal_logs, deliveries, directory,
                                     number_of, read_stream, segments)
from support.waiting import wait

NAME = 'events'


def entry_of(number):
    return wire.entry(data_section(body_of(number)))


class NamedPublisher(Worker):
    """A message's number is its publishing id. After an error it goes to the next node, and repeats
    what is unconfirmed and a few messages more."""

    def __init__(self, cluster):
        super().__init__(cluster, 1)
        self.confirmed = []

    def run(self):
        while not self.ending.is_set():
            try:
                with wire.Stream(self.cluster.at('stream', self.number)) as client:
                    self.work(client)
            except (Wrong, OSError):
                self.number = self.number % 3 + 1
                wait(0.05)

    def work(self, connection):
        expect(connection.declare(0, NAME, 'named'), wire.OK, 'DeclarePublisher')
        sent = max(0, len(self.confirmed) - 5)
        while not self.ending.is_set():
            numbers = range(sent, sent + 30)
            for at in range(0, 30, 10):
                connection.send(wire.publish_frame(
                    0, [(one, entry_of(one)) for one in numbers[at:at + 10]]))
            expect(connection.outcomes(30), [(one, wire.OK) for one in numbers], 'the confirms')
            sent += 30
            self.confirmed += range(len(self.confirmed), sent)
            wait(0.02)  # limits the rate


class Reader(Worker):
    """Follows the stream. After an error it reads its last messages again."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.seen = []

    def work(self, connection):
        wanted = max(0, len(self.seen) - 100)
        for delivery in deliveries(connection.channel(), NAME, wanted):
            if self.ending.is_set():
                return
            if delivery:
                expect(delivery[0], wanted, 'the offset on node %d' % self.number)
                if wanted == len(self.seen):
                    self.seen.append(number_of(delivery[1]))
                expect(number_of(delivery[1]), self.seen[wanted], 'the message at %d' % wanted)
                wanted += 1


class StreamLoad:
    def __init__(self, cluster):
        self.cluster = cluster
        self.named = NamedPublisher(cluster)
        self.publishers = [self.named] + [NumberedPublisher(cluster, number, NAME)
                                          for number in cluster.addresses]
        self.readers = [Reader(cluster, number) for number in cluster.addresses]
        for worker in self.publishers + self.readers:
            worker.start()

    def await_progress(self):
        lists = [one.confirmed for one in self.publishers] + [one.seen for one in self.readers]
        goals = [len(one) + random.randrange(5, 20) for one in lists]

        def has_progressed():
            for reader in self.readers:
                expect(reader.wrong, None, "a reader's finding")
            return all(len(one) > goal for one, goal in zip(lists, goals))
        self.cluster.await_that('all clients are served', has_progressed, 40)

    def check(self):
        for worker in self.publishers + self.readers:
            worker.finish()
        await_equal_logs(self.cluster, NAME)
        found = read_stream(self.cluster, 1, NAME)
        expect(list(found), list(range(len(found))), 'the offsets')
        stored = list(found.values())
        expect(len(set(stored)), len(stored), 'different messages')
        for reader in self.readers:
            expect(reader.seen, stored[:len(reader.seen)], 'what a reader has seen')
        for publisher in self.publishers:
            confirmed = set(publisher.confirmed)
            expect([one for one in stored if one in confirmed], publisher.confirmed, 'confirmed')
        expect(self.cluster.queue(NAME).get('lossy_epoch'), None, 'a reported loss')
        print('# %d messages, %d of the named publisher' % (len(stored), len(self.named.confirmed)))


def declared(arguments, size=3, settings='', stream=None):
    cluster = Nodes(arguments, size, settings)
    try:
        cluster.start_stopped()
        cluster.declare(1, NAME, stream or STREAM)
        cluster.await_replicas(NAME, size)
    except BaseException:
        cluster.__exit__(*sys.exc_info())
        raise
    return cluster


def master_of(cluster):
    return int(cluster.queue(NAME)['node'].rsplit('.', 1)[1])


def flip_message(cluster, node, number):
    """Returns the segment that has it."""
    segment, = [one for one in segments(cluster, node, NAME) if body_of(number) in one.read_bytes()]
    flip(segment, segment.read_bytes().index(body_of(number)))
    return segment


def transferred(cluster, node):
    """The bytes of the node's catch-ups since its start."""
    cluster.await_log(node, 'has caught up')
    return sum(map(int, re.findall(r'has caught up: (\d+) bytes', cluster.log(node))))


def await_trouble(cluster, trouble):
    cluster.await_that('the check fails', lambda: not cluster.get(1, 'health/checks/queues'))
    cluster.await_that(trouble, lambda: cluster.ctl(1, 'check_queues', code=69).split() == [
        '/', NAME, trouble])


def exported(cluster, code=0):
    text = cluster.ctl(1, 'export_messages', str(cluster.data(1)), NAME, code=code)
    return [json.loads(line) for line in text.splitlines() if not line.startswith('damage: ')]


def kills_lose_and_repeat_nothing(arguments):
    large_segments = {**STREAM, 'x-stream-max-segment-size-bytes': 1_000_000}
    with declared(arguments, stream=large_segments) as cluster:
        load = StreamLoad(cluster)
        for kills_all in [False] * arguments.rounds + [True]:
            load.await_progress()
            if kills_all:
                cluster.kill_all()
            else:
                cluster.kill(master_of(cluster))
                before = len(load.named.confirmed)
                cluster.await_that('confirms without the master',
                                   lambda: len(load.named.confirmed) > before + 30)
            cluster.start_stopped()
            cluster.await_replicas(NAME)
        load.await_progress()
        load.check()


def a_returning_replica_copies_only_what_it_lacks(arguments):
    def size_on(node):
        return sum(one.stat().st_size for one in segments(cluster, node, NAME))

    with declared(arguments) as cluster:
        append(cluster, 1, NAME, range(1000))
        # A mirror that is stopped, and a master that is killed.
        for victim, end, numbers in ((3, cluster.stop, range(1000, 1060)),
                                     (1, cluster.kill, range(1100, 1160))):
            await_equal_logs(cluster, NAME)
            oldest = segments(cluster, victim, NAME)[0].stat()
            end(victim)
            had = size_on(victim)
            append(cluster, 2, NAME, numbers)
            cluster.start_stopped()
            cluster.await_replicas(NAME)
            await_equal_logs(cluster, NAME)
            copied, lacked = transferred(cluster, victim), size_on(victim) - had
            if not 60 * 500 < copied <= lacked < had / 20:
                raise Wrong('it had %d bytes, lacked %d and copied %d' % (had, lacked, copied))
            expect(segments(cluster, victim, NAME)[0].stat().st_mtime_ns, oldest.st_mtime_ns,
                   'when the oldest segment was written')


def the_scrub_has_a_damaged_segment_replaced(arguments):
    with declared(arguments, settings='scrub.interval = 1\n') as cluster:
        append(cluster, 1, NAME, range(1000))
        for victim, number in ((3, 50), (1, 250)):  # a mirror, and the master
            await_equal_logs(cluster, NAME)
            segment = flip_message(cluster, victim, number)
            cluster.await_log(victim, '%s is damaged at offset' % segment.name)
            expect(transferred(cluster, victim), segment.stat().st_size, 'the bytes copied')
            cluster.await_replicas(NAME)
            await_equal_logs(cluster, NAME)
        expect(read_stream(cluster, 2, NAME), dict(enumerate(range(1000))), 'the stream')
        cluster.ctl(1, 'check_queues')


def check_data_leaves_a_replica_to_its_peers(arguments):
    with declared(arguments) as cluster:
        append(cluster, 1, NAME, range(100))
        await_equal_logs(cluster, NAME)
        cluster.stop(3)
        data = str(cluster.data(3))
        expect(cluster.ctl(3, 'check_data', data).split(', ')[-1], '100 messages: no damage\n',
               'the totals')
        segment = flip_message(cluster, 3, 10)
        report = cluster.ctl(3, 'check_data', data, code=1)
        expect_in('%s is damaged at offset' % segment, report)
        expect_in('repairs it from another replica', report)
        expect_in('has other replicas', cluster.ctl(3, 'salvage_queue', data, NAME, code=65))


def an_export_has_every_kind_of_entry(arguments):
    def compressed(kind, numbers):
        raw = b''.join(map(entry_of, numbers))
        data = compress(kind, raw)
        return struct.pack('>BHII', 0x80 | kind << 4, len(numbers), len(raw), len(data)) + data

    with declared(arguments, 1) as node:
        node.publish(1, NAME, [0, 1], headers={'kept': 1})
        with wire.Stream(node.at('stream')) as client:
            client.declare(0, NAME)
            client.send(wire.publish_frame(0, list(enumerate([
                entry_of(2), wire.batch([data_section(body_of(one)) for one in (3, 4)]),
                compressed(GZIP, [5, 6]), compressed(ZSTD, [7, 8]), wire.entry(body_of(9))]))))
            client.outcomes(5)
        node.stop(1)
        last = segments(node, 1, NAME)[-1]
        last.write_bytes(last.read_bytes() + b'an interrupted write')
        expect_in('the last write was cut off: 20 bytes',
                  node.ctl(1, 'check_data', str(node.data(1))))
        messages = exported(node)
        expect([(one['offset'], number_of(one['payload'].encode())) for one in messages],
               list(enumerate(range(10))), 'the export')
        expect(messages[0]['properties']['headers'], {'kept': 1}, 'the headers')
        with open(node.path('export'), 'w', encoding='utf-8') as file:
            file.writelines(json.dumps(one) + '\n' for one in messages)
        node.start_stopped()
        node.ctl(1, 'import_messages', NAME, node.path('export'))
        expect(list(read_stream(node, 1, NAME).values()), 2 * list(range(10)), 'after the import')


def salvage_keeps_offsets_and_names(arguments):
    with declared(arguments, 1, 'scrub.interval = 1\n') as node:
        with wire.Stream(node.at('stream')) as client:
            client.declare(0, NAME, 'named')
            client.store('reader', NAME, 7)
            for first in range(0, 200, 10):
                client.send(wire.publish_frame(
                    0, [(one, entry_of(one)) for one in range(first, first + 10)]))
                client.outcomes(10)
        flip_message(node, 1, 55)
        await_trouble(node, 'damaged')
        node.stop(1)
        kept = {one: one for one in range(200) if one // 10 != 5}
        expect([one['offset'] for one in exported(node, 1)], list(kept), 'the export')
        expect_in('Kept 190 messages', node.ctl(1, 'salvage_queue', str(node.data(1)), NAME))
        node.start_stopped()
        node.ctl(1, 'check_queues')
        expect(read_stream(node, 1, NAME), kept, 'the stream')
        with wire.Stream(node.at('stream')) as client:
            expect(client.query(wire.QUERY_SEQUENCE, 'named', NAME), (wire.OK, 199), 'the sequence')
            expect(client.query(wire.QUERY_OFFSET, 'reader', NAME), (wire.OK, 7), 'the offset')
        node.declare(1, 'imported')
        node.ctl(1, 'import_messages', 'imported', str(*node.data(1).glob('set_aside/*')))
        expect(node.drain(1, 'imported'), list(kept), 'what was set aside')


def a_sole_replica_without_its_end_waits_for_the_operator(arguments):
    for salvages in (False, True):
        with declared(arguments, 1) as node:
            append(node, 1, NAME, range(1, 61))
            node.stop(1)
            flip_message(node, 1, 50)
            node.start_stopped()
            await_trouble(node, 'needs_promotion')
            if salvages:
                node.stop(1)
                node.ctl(1, 'salvage_queue', str(node.data(1)), NAME)
                node.start_stopped()
                node.await_that('it is readable', lambda: 'outdated' in node.ctl(
                    1, 'list_queues', 'former_replicas'))
            node.ctl(1, 'promote_replica', NAME)
            await_trouble(node, 'possible_loss')
            append(node, 1, NAME, [61])
            found = read_stream(node, 1, NAME)
            expect(found.pop(max(found)), 61, 'the new message')
            expect(found, dict(enumerate(range(1, 41))), 'the stream')


def a_promotion_sets_the_longer_logs_aside(arguments):
    with declared(arguments) as cluster:
        append(cluster, 1, NAME, range(1, 41))
        await_equal_logs(cluster, NAME)
        cluster.stop(3)
        append(cluster, 1, NAME, range(41, 91))
        cluster.stop(2)
        cluster.stop(1)
        for victim in (1, 2):
            flip_message(cluster, victim, 50)
        cluster.start_stopped()
        await_trouble(cluster, 'needs_promotion')
        cluster.await_that('the readable replica is known', lambda: 'outdated' in cluster.ctl(
            1, 'list_queues', 'former_replicas'))
        cluster.ctl(1, 'promote_replica', NAME, cluster.name(3))
        cluster.await_replicas(NAME)
        await_equal_logs(cluster, NAME)
        expect(list(read_stream(cluster, 1, NAME).values()), list(range(1, 41)), 'the stream')
        cluster.declare(1, 'imported')
        aside, = cluster.data(1).glob('set_aside/*')
        cluster.ctl(1, 'import_messages', 'imported', str(aside))
        expect([one for one in sorted(cluster.drain(1, 'imported')) if one > 40],
               list(range(61, 91)), 'what was set aside')


def a_deleted_stream_leaves_no_files(arguments):
    with declared(arguments) as cluster:
        append(cluster, 1, NAME, range(100))
        await_equal_logs(cluster, NAME)
        cluster.kill(3)
        flip(directory(cluster, 2, NAME) / 'stream', 14)
        cluster.ctl(1, 'delete_queue', NAME)
        cluster.start_stopped()
        cluster.await_that('the directories are gone', lambda: not any(
            any(cluster.data(number).glob('queues/*')) for number in cluster.addresses))


if __name__ == '__main__':
    sys.exit(run_cases([kills_lose_and_repeat_nothing,
                        a_returning_replica_copies_only_what_it_lacks,
                        the_scrub_has_a_damaged_segment_replaced,
                        check_data_leaves_a_replica_to_its_peers, an_export_has_every_kind_of_entry,
                        salvage_keeps_offsets_and_names,
                        a_sole_replica_without_its_end_waits_for_the_operator,
                        a_promotion_sets_the_longer_logs_aside, a_deleted_stream_leaves_no_files],
                       arguments_of(__doc__)))
