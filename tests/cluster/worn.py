#!/usr/bin/python3
"""Mirrored queues on machines that are in a poor state: links that carry little, disks that are
full.

  tests/cluster/worn.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]

What must hold: nobody is taken for dead who is only slow; who publishes is told when he has to
wait, and waits no longer than the shortage lasts; what was confirmed is there, once, in its order.
Where namespaces cannot be made the cases are skipped. The last line is `N passed, N failed`.
"""
# run_all: group=outages
import contextlib
import os
import subprocess
import sys

from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.mirrored_load import QUEUE, Consumer, Stream, check, declare, drained
from support.namespaces import INSIDE, CutCluster, in_a_namespace, run
from support.waiting import wait


class WornCluster(CutCluster):
    """Each node's data lies on a small disk of its own."""

    DISK = 80 << 20

    def __init__(self, arguments):
        super().__init__(arguments)
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as out:
            out.write('disk_free_limit.absolute = 10MB\n')
        for number in self.addresses:
            os.mkdir(self.path('data%d' % number))
            run('mount', '-t', 'tmpfs', '-o', 'size=%d' % self.DISK, 'disk',
                self.path('data%d' % number))

    def fill(self, number):
        """To the last octet."""
        with open(self.path('data%d/filler' % number), 'wb', buffering=0) as out, \
                contextlib.suppress(OSError):
            while out.write(bytes(1 << 16)):
                pass

    def make_room(self, number):
        os.unlink(self.path('data%d/filler' % number))

    def narrow(self, number, rate):
        """What the node sends leaves at that rate, with up to a fifth of a second of it in line."""
        self.run_in(number, 'tc', 'qdisc', 'replace', 'dev', 'eth0', 'root', 'tbf', 'rate', rate,
                    'burst', '16kb', 'latency', '200ms')

    def widen(self, number):
        self.run_in(number, 'tc', 'qdisc', 'del', 'dev', 'eth0', 'root')

    def __exit__(self, *reason):
        for process in self.processes.values():
            if process is not None and process.poll() is None:
                process.kill()
                process.wait()
        for number in self.addresses:
            if reason[0] is not None or self.keep:  # the small disk goes with its mount
                subprocess.run(['cp', '-a', self.path('data%d' % number),
                                self.path('disk%d' % number)], check=False)
            subprocess.run(['umount', self.path('data%d' % number)], check=False)
        super().__exit__(*reason)


def started(arguments):
    cluster = WornCluster(arguments)
    for number in cluster.addresses:
        cluster.start(number)
    return cluster


def full_disk(arguments, victim):
    """The master is on node 1, who publishes on node 3, who consumes on node 2."""
    with started(arguments) as cluster:
        cluster.await_ready()
        declare(cluster, 1)
        declare(cluster, 1, 'consumed')
        streams = [Stream(cluster, 3, QUEUE), Stream(cluster, 3, 'consumed')]
        consumer = Consumer(cluster, 2, 'consumed')
        for one in (*streams, consumer):
            one.start()
        cluster.await_that('confirms come', lambda: len(consumer.got) > 200 and all(
            len(one.confirmed) > 200 for one in streams))
        for _ in range(2):
            cluster.fill(victim)
            cluster.await_that('publishers are blocked',
                               lambda: 'publishers are blocked' in cluster.log(victim))
            wait(3)  # longer than a silent node counts as up
            cluster.make_room(victim)
            counts = [len(one.confirmed) for one in streams]
            took = cluster.await_that('confirms go on', lambda c=counts: all(
                len(one.confirmed) > count + 200 for one, count in zip(streams, c)), 30)
            print('  went on after %.1f s' % took)
        for one in streams:
            one.finish()
        wanted = set(streams[1].confirmed)
        cluster.await_that('all is delivered',
                           lambda: wanted <= {number for number, _ in list(consumer.got)})
        consumer.finish()
        check(drained(cluster, 2), streams[0])


def a_slave_with_a_full_disk_loses_nothing(arguments):
    full_disk(arguments, 2)


def a_master_with_a_full_disk_loses_nothing(arguments):
    full_disk(arguments, 1)


def a_master_behind_a_narrow_link_is_waited_for(arguments):
    """Nobody takes the nodes for dead, whose heartbeats share the link with what is mirrored."""
    with started(arguments) as cluster:
        cluster.await_ready()
        declare(cluster, 1)
        stream, consumer = Stream(cluster, 3, QUEUE, size=20000), Consumer(cluster, 2, QUEUE)
        stream.start()
        consumer.start()
        cluster.await_that('messages flow', lambda: len(consumer.got) > 100)
        cluster.narrow(1, '8mbit')
        wait(2)
        for _ in range(3):
            count = len(consumer.got)
            took = cluster.await_that('messages flow',
                                      lambda c=count: len(consumer.got) > c + 50, 30)
            print('  50 messages in %.1f s' % took)
        cluster.widen(1)
        count = len(stream.confirmed)
        cluster.await_that('confirms go on', lambda: len(stream.confirmed) > count + 200)
        stream.finish()
        wanted = set(stream.confirmed)
        cluster.await_that('all is delivered',
                           lambda: wanted <= {number for number, _ in list(consumer.got)})
        consumer.finish()
        for number in cluster.addresses:
            if 'declaring node' in cluster.log(number):
                raise Wrong('node %d has taken another one for dead' % number)


CASES = [a_slave_with_a_full_disk_loses_nothing, a_master_with_a_full_disk_loses_nothing,
         a_master_behind_a_narrow_link_is_waited_for]


if __name__ == '__main__':
    PARSED = arguments_of(__doc__)
    if not os.environ.get(INSIDE):
        in_a_namespace()
        print('skip: no network namespaces here\n0 passed, 0 failed, %d skipped' % len(CASES))
        sys.exit(0)
    sys.exit(run_cases(CASES, PARSED))
