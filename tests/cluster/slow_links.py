#!/usr/bin/python3
"""Replication over links of limited bandwidth, in a network namespace. A catch-up sends at most 1.3
times what the replica missed, a message that takes long moves no master, and check_queues tells a
slow catch-up from one that has stopped."""
# run_all: group=soak

import contextlib
import os
import re
import sys

from support.checks import Wrong, expect, expect_in
from support.cluster import arguments_of, run_cases
from support.namespaces import INSIDE, CutCluster, in_a_namespace, run
from support.operated import Operated
from support.replicated import QUORUM, Replicated

ABSENT = 3
RATIO_MAX = 1.3
KEYS = ('--key-header', 'x-deduplication-header')


class Shaped(CutCluster, Operated):
    """The bridge limits what a node receives."""

    get, queue = Replicated.get, Replicated.queue
    declare, start_stopped = Replicated.declare, Replicated.start_stopped

    def make_ports(self):
        self.management = 15672
        return super().make_ports()

    def limit(self, number, mbit):
        run('tc', 'qdisc', 'replace', 'dev', f'port{number}', 'root', 'tbf', 'rate', f'{mbit}mbit',
            'burst', '256k', 'latency', '50ms')

    def received(self, number):
        """Bytes, with the headers of TCP, Raft's traffic and retransmissions."""
        with open('/proc/net/dev', encoding='ascii') as table:
            rows = {line.split(':')[0].strip(): line.split(':')[-1].split() for line in table}
        return int(rows[f'port{number}'][8])

    def await_in_sync(self, count):
        def in_sync():
            queues = self.get(1, 'queues?columns=synchronised_slave_nodes')
            return queues and all(
                len(one.get('synchronised_slave_nodes', ())) == count - 1 for one in queues)
        return self.await_that(f'{count} replicas of each queue are in sync', in_sync, 300)


@contextlib.contextmanager
def cluster_with(arguments, queues, declared):
    with Shaped(arguments) as cluster:
        cluster.start_stopped()
        for name in queues:
            cluster.declare(1, name, declared)
        cluster.await_in_sync(3)
        yield cluster


def check_catch_up(cluster, rates, miss):
    """`miss` publishes while a node is stopped, and returns the size of the bodies."""
    for mbit in rates:
        cluster.stop(ABSENT)
        missed = miss()
        cluster.limit(ABSENT, mbit)
        before = cluster.received(ABSENT)
        cluster.start(ABSENT)
        seconds = cluster.await_in_sync(3)
        ratio = (cluster.received(ABSENT) - before) / missed
        print(f'{mbit} Mbit/s: {missed / 1e6:.0f} MB missed, {ratio:.2f} times as much sent, '
              f'{seconds:.1f} s', flush=True)
        if ratio > RATIO_MAX:
            raise Wrong(f'the catch-up sent {ratio:.2f} times what was missed')


def check_backlogs(arguments, width, count, size, declared=QUORUM):
    queues = [f'q{one}' for one in range(width)]
    with cluster_with(arguments, queues, declared) as cluster:
        def miss():
            for name in queues:
                cluster.backlog(1, name, count, size)
            return width * count * size
        check_catch_up(cluster, arguments.rates, miss)


def large_messages(arguments):
    check_backlogs(arguments, 2, 1, 30_000_000)


def large_stream_messages(arguments):
    check_backlogs(arguments, 4, 1, 8_000_000, {'x-queue-type': 'stream'})


def many_queues(arguments):
    check_backlogs(arguments, 200, 15, 10_000)


def a_million_deduplication_keys(arguments):
    window = {**QUORUM, 'x-message-deduplication': True, 'x-cache-size': 2_000_000}
    with cluster_with(arguments, ['keys'], window) as cluster:
        cluster.backlog(1, 'keys', 1_000_000, 32, *KEYS)
        cluster.ctl(1, 'purge_queue', 'keys')
        cluster.await_in_sync(3)

        def miss():
            cluster.backlog(1, 'keys', 2000, 1000)
            return 2_000_000
        check_catch_up(cluster, arguments.rates, miss)
        cluster.ctl(1, 'transfer_queue', 'keys', cluster.name(ABSENT))
        cluster.await_that('the new master has the keys',
                           lambda: cluster.queue('keys').get('deduplication_keys') == 1_000_000)


def a_slow_message_moves_no_master(arguments):
    with cluster_with(arguments, ['q'], QUORUM) as cluster:
        epoch = cluster.queue('q')['epoch']
        for number in (2, 3):
            cluster.limit(number, 10)
        with cluster.connect(1) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish('', 'q', bytes(15_000_000))
        expect(cluster.queue('q')['epoch'], epoch, 'the epoch')


def a_stopped_catch_up_fails_the_check(arguments):
    with cluster_with(arguments, ['q0'], QUORUM) as cluster:
        cluster.stop(ABSENT)
        cluster.backlog(1, 'q0', 100, 1_000_000)
        cluster.limit(ABSENT, 10)
        cluster.start_stopped()
        cluster.ctl(2, 'check_queues')
        # Either node may lead Raft, and the absent node must keep its contact with that one.
        named = re.findall(r'node (\S+) leads in term', cluster.log(1))[-1]
        leader = 1 if named == cluster.name(1) else 2
        master = 3 - leader
        if cluster.queue('q0')['node'] != cluster.name(master):
            cluster.ctl(1, 'transfer_queue', 'q0', cluster.name(master))
        cluster.cut(master, ABSENT)
        cluster.await_that('the check fails',
                           lambda: cluster.get(leader, 'health/checks/queues') is None, 60)
        expect_in('sync_stalled', cluster.ctl(leader, 'check_queues', code=69))
        cluster.limit(ABSENT, 1000)
        cluster.heal()
        cluster.await_in_sync(3)
        cluster.ctl(leader, 'check_queues')


if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__, lambda parser: parser.add_argument(
        '--rates', type=int, nargs='+', default=[10, 100, 1000], metavar='MBIT'))
    if not os.environ.get(INSIDE):
        in_a_namespace()
        sys.exit('slow_links.py needs network namespaces')
    sys.exit(run_cases([large_messages, large_stream_messages, many_queues,
                        a_million_deduplication_keys, a_slow_message_moves_no_master,
                        a_stopped_catch_up_fails_the_check], ARGUMENTS))
