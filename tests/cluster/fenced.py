#!/usr/bin/python3
"""The masters of mirrored queues freeze, or are cut off: others lead in their place, and they do
nothing that others do as well.

  tests/cluster/fenced.py --broker-binary build/ringtail [--rounds 3] [--only NAME] [--slow X]

What must hold: the longest gap in confirms stays within the time after which a silent node counts
as down and little more; what the former master confirmed is not lost; it confirms and delivers
nothing that the others know nothing of; whoever was connected to it is told. Where namespaces
cannot be made the cases that cut are skipped. The last line is `N passed, N failed`.
"""
# run_all: group=outages
import os
import sys

from cuts import others
from support.checks import Wrong
from support.cluster import ERRORS, Worker, arguments_of, run_cases
from support.mirrored_load import QUEUE, Stream, check, declare, drained
from support.namespaces import INSIDE, CutCluster, in_a_namespace
from support.waiting import wait

# A silent node counts as down after 2 s; where it also led Raft, another leader comes before that.
GAP_SECONDS = 5


class Watcher(Worker):
    """Consumes without acknowledging, on one connection: what it got, and how that ended."""

    def __init__(self, cluster, number, queue):
        super().__init__(cluster, number)
        self.queue = queue
        self.got, self.end = [], None

    def work(self, connection):
        channel = connection.channel()
        try:
            for method, _, body in channel.consume(self.queue, auto_ack=True,
                                                   inactivity_timeout=0.1):
                if self.ending.is_set():
                    return
                if method is not None:
                    self.got.append(int(body))
                elif not channel.consumer_tags:
                    self.end = 'cancelled'
                    break
        except ERRORS as error:
            self.end = str(error)
        while not self.ending.is_set():
            wait(0.05)


def started(arguments, size=3):
    cluster = CutCluster(arguments, size)
    for number in cluster.addresses:
        cluster.start(number)
    return cluster


def gap_within(stream, limit, arguments):
    print('  longest gap in confirms %.2f s' % stream.longest)
    if stream.longest > limit * arguments.slow:
        raise Wrong('confirms stood still for %.1f s' % stream.longest)


def a_frozen_master_is_replaced(arguments):
    for at in range(arguments.rounds):
        with started(arguments) as cluster:
            cluster.await_ready()
            master, through = 1 + at % 3, 1 + (at + 1) % 3
            declare(cluster, master)
            stream = Stream(cluster, through, QUEUE)
            stream.start()
            own = Stream(cluster, master, 'own')
            declare(cluster, master, 'own')
            own.start()
            cluster.await_that('confirms come', lambda both=(stream, own): min(
                len(one.confirmed) for one in both) > 100)
            cluster.freeze(master)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on',
                               lambda s=stream, c=count: len(s.confirmed) > c + 200)
            cluster.thaw(master)
            count = len(own.confirmed)
            cluster.await_that('who was connected to it goes on',
                               lambda o=own, c=count: len(o.confirmed) > c + 100, 30)
            stream.finish()
            own.finish()
            gap_within(stream, GAP_SECONDS, arguments)
            check(drained(cluster, through), stream)
            check(drained(cluster, through, 'own'), own)


def a_frozen_slave_is_left_out(arguments):
    with started(arguments) as cluster:
        cluster.await_ready()
        declare(cluster, 1)
        stream = Stream(cluster, 1, QUEUE)
        stream.start()
        cluster.await_that('confirms come', lambda: len(stream.confirmed) > 100)
        cluster.freeze(2)
        count = len(stream.confirmed)
        cluster.await_that('confirms go on', lambda: len(stream.confirmed) > count + 200)
        cluster.thaw(2)
        cluster.await_ready()
        stream.finish()
        gap_within(stream, GAP_SECONDS, arguments)
        check(drained(cluster, 2), stream)


def cut_off(arguments, cut):
    for at in range(arguments.rounds):
        with started(arguments) as cluster:
            cluster.await_ready()
            master, through = 1 + at % 3, 1 + (at + 1) % 3
            declare(cluster, master)
            stream = Stream(cluster, through, QUEUE)
            stream.start()
            own = Stream(cluster, master, 'own')
            declare(cluster, master, 'own')
            own.start()
            declare(cluster, master, 'watched')
            watcher = Watcher(cluster, master, 'watched')
            watcher.start()
            filler = Stream(cluster, master, 'watched')
            filler.start()
            cluster.await_that('confirms and deliveries come', lambda: min(
                len(stream.confirmed), len(own.confirmed), len(watcher.got)) > 100)
            cut(cluster, master)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on', lambda: len(stream.confirmed) > count + 200)
            cluster.await_that('who consumed from the former master is told',
                               lambda: watcher.end is not None, 20)
            print('  the consumer was told: %s' % watcher.end)
            cluster.heal()
            count = len(own.confirmed)
            cluster.await_that('who was connected to it goes on',
                               lambda: len(own.confirmed) > count + 100, 30)
            for one in stream, own, filler, watcher:
                one.finish()
            gap_within(stream, GAP_SECONDS, arguments)
            check(drained(cluster, through), stream)
            check(drained(cluster, through, 'own'), own)
            left = drained(cluster, through, 'watched')
            check(left, filler, gone=watcher.got)
            if len(watcher.got) != len(set(watcher.got)):
                raise Wrong('the former master has delivered twice')


def a_master_that_is_cut_off_is_replaced(arguments):
    cut_off(arguments, lambda cluster, number: [
        cluster.cut(*pair) for other in others(cluster, number)
        for pair in ((number, other), (other, number))])


def a_master_that_nobody_hears_is_replaced(arguments):
    cut_off(arguments, lambda cluster, number: [
        cluster.cut(number, other) for other in others(cluster, number)])


def a_master_that_hears_nobody_is_replaced(arguments):
    cut_off(arguments, lambda cluster, number: [
        cluster.cut(other, number) for other in others(cluster, number)])


CASES = [a_frozen_master_is_replaced, a_frozen_slave_is_left_out,
         a_master_that_is_cut_off_is_replaced, a_master_that_nobody_hears_is_replaced,
         a_master_that_hears_nobody_is_replaced]


if __name__ == '__main__':
    PARSED = arguments_of(__doc__)
    if not os.environ.get(INSIDE):
        in_a_namespace()
        print('skip: no network namespaces here\n0 passed, 0 failed, %d skipped' % len(CASES))
        sys.exit(0)
    sys.exit(run_cases(CASES, PARSED))
