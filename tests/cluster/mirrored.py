#!/usr/bin/python3
"""Mirrored queues on real clusters: masters and slaves die, stop, freeze and come back under load.

  tests/cluster/mirrored.py --broker-binary build/ringtail [--rounds 3] [--only NAME] [--slow X]

What must hold: what was confirmed is there, once, in its order; consumers hear of the end of the
master; no node needs help. The last line is `N passed, N failed`.
"""
# run_all: rounds=3
import contextlib
import random
import sys
import time

from support.checks import Wrong
from support.cluster import ERRORS, Cluster, arguments_of, run_cases
from support.mirrored_load import ALL, QUEUE, Consumer, Stream, check, declare, drained

SIZE = 3


@contextlib.contextmanager
def started(arguments):
    with Cluster(arguments.broker_binary, SIZE, arguments.slow, arguments.keep) as cluster:
        for number in range(1, SIZE + 1):
            cluster.start(number)
        cluster.await_ready()
        yield cluster


def serves(cluster, number, queue=QUEUE):
    try:
        with cluster.connect(number) as connection:
            connection.channel().queue_declare(queue, passive=True)
        return True
    except ERRORS:
        return False


def a_killed_master_loses_nothing(arguments):
    for at in range(arguments.rounds):
        with started(arguments) as cluster:
            master = 1 + at % SIZE
            through = 1 + (at + 1) % SIZE
            declare(cluster, master)
            stream = Stream(cluster, through, QUEUE)
            stream.start()
            cluster.await_that('confirms come', lambda s=stream: len(s.confirmed) > 200)
            before = stream.closed
            cluster.kill(master)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on',
                               lambda s=stream, c=count: len(s.confirmed) > c + 300)
            stream.finish()
            if stream.closed != before:
                raise Wrong('the connection to a node that lives was closed')
            check(drained(cluster, through), stream)
            print('longest gap in confirms %.0f ms' % (stream.longest * 1000))


def consumers_hear_of_it_and_go_on(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1)
        consumer = Consumer(cluster, 2, QUEUE)
        consumer.start()
        stream = Stream(cluster, 3, QUEUE)
        stream.start()
        cluster.await_that('deliveries come', lambda: len(consumer.got) > 200)
        cluster.kill(1)
        cluster.await_that('the consumer is cancelled', lambda: consumer.cancelled > 0)
        count = len(consumer.got)
        cluster.await_that('deliveries go on', lambda: len(consumer.got) > count + 200)
        stream.finish()
        wanted = set(stream.confirmed)
        cluster.await_that('all is delivered',
                           lambda: wanted <= {number for number, _ in list(consumer.got)})
        consumer.finish()
        first = [number for number, again in consumer.got if not again]
        if first != sorted(first) or len(first) != len(set(first)):
            raise Wrong('first deliveries came twice or out of order')


def a_slave_dies_and_comes_back(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1)
        stream = Stream(cluster, 1, QUEUE)
        stream.start()
        for _ in range(arguments.rounds):
            slave = random.choice((2, 3))
            cluster.await_that('confirms come', lambda: len(stream.confirmed) > 100)
            cluster.kill(slave)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on', lambda c=count: len(stream.confirmed) > c + 200)
            cluster.start(slave)
            cluster.await_ready(slave)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on', lambda c=count: len(stream.confirmed) > c + 200)
        stream.finish()
        check(drained(cluster, 2), stream)


def masters_die_one_after_the_other(arguments):
    """Who has come back has everything when it is its turn to lead."""
    with started(arguments) as cluster:
        declare(cluster, 1)
        stream = Stream(cluster, 3, QUEUE)
        stream.start()
        for victim in (1, 2) * arguments.rounds:
            count = len(stream.confirmed)
            cluster.await_that('confirms come', lambda c=count: len(stream.confirmed) > c + 200)
            cluster.kill(victim)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on', lambda c=count: len(stream.confirmed) > c + 200)
            cluster.start(victim)
            cluster.await_ready(victim)
        stream.finish()
        check(drained(cluster, 3), stream)


def masters_stop_in_order(arguments):
    """Each hands over first, so that clients of other nodes hardly notice."""
    with started(arguments) as cluster:
        declare(cluster, 1)
        consumer, stream = Consumer(cluster, 3, QUEUE), Stream(cluster, 3, QUEUE)
        consumer.start()
        stream.start()
        cluster.await_that('deliveries come', lambda: len(consumer.got) > 200)
        stream.longest = 0
        for master in (1, 2) * arguments.rounds:
            count = len(stream.confirmed)
            cluster.await_that('confirms come', lambda c=count: len(stream.confirmed) > c + 200)
            begin = time.monotonic()
            cluster.stop(master)
            if time.monotonic() - begin > 2 * arguments.slow:
                raise Wrong('node %d took %.1f s to stop' % (master, time.monotonic() - begin))
            cluster.start(master)
            cluster.await_ready(master)
        stream.finish()
        wanted = set(stream.confirmed)
        cluster.await_that('all is delivered',
                           lambda: wanted <= {number for number, _ in list(consumer.got)})
        consumer.finish()
        first = [number for number, again in consumer.got if not again]
        if first != sorted(first) or len(first) != len(set(first)):
            raise Wrong('first deliveries came twice or out of order')
        if drained(cluster, 3):
            raise Wrong('what was acknowledged is there again')
        if stream.closed != 1:
            raise Wrong('the connection to a node that lives was closed')
        if stream.longest > 0.5 * arguments.slow:
            raise Wrong('confirms stood still for %.0f ms' % (stream.longest * 1000))
        print('longest gap in confirms %.0f ms' % (stream.longest * 1000))


def all_die_at_once_and_two_come_back(arguments):
    for at in range(arguments.rounds):
        with started(arguments) as cluster:
            declare(cluster, 1)
            stream = Stream(cluster, 2, QUEUE)
            stream.start()
            cluster.await_that('confirms come', lambda s=stream: len(s.confirmed) > 300)
            for number in (1, 2, 3):
                cluster.kill(number)
            stream.finish()
            back = [number for number in (1, 2, 3) if number != 1 + at % SIZE]
            random.shuffle(back)
            for number in back:
                cluster.start(number)
            cluster.await_ready(*back)
            cluster.await_that('the queue serves', lambda c=cluster, n=back[0]: serves(c, n), 30)
            check(drained(cluster, back[1]), stream)


def dead_letters_are_there_once(arguments):
    """The master of the queue where they die is killed, or that of the one they go to."""
    for victim in (1, 2) * arguments.rounds:
        with started(arguments) as cluster:
            declare(cluster, 2, 'dead')
            declare(cluster, 1, 'dying', dict(ALL, **{
                'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead',
                'x-message-ttl': 1}))
            stream = Stream(cluster, 3, 'dying')
            stream.start()
            cluster.await_that('confirms come', lambda s=stream: len(s.confirmed) > 300)
            cluster.kill(victim)
            count = len(stream.confirmed)
            cluster.await_that('confirms go on',
                               lambda s=stream, c=count: len(s.confirmed) > c + 300)
            stream.finish()
            found = []

            def all_have_come(found=found, wanted=frozenset(stream.confirmed), on=cluster):
                found += drained(on, 3, 'dead')
                return wanted <= set(found)
            cluster.await_that('all are dead letters', all_have_come)
            check(found + drained(cluster, 3, 'dead'), stream)


CASES = [a_killed_master_loses_nothing, consumers_hear_of_it_and_go_on, a_slave_dies_and_comes_back,
         masters_die_one_after_the_other, masters_stop_in_order, all_die_at_once_and_two_come_back,
         dead_letters_are_there_once]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
