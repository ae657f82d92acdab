#!/usr/bin/python3
"""Delayed messages in real clusters: whoever dies, each comes once, and none before its time.

  tests/cluster/delayed.py --broker-binary build/ringtail [--rounds 3] [--only NAME] [--slow X]

The last line is `N passed, N failed`.
"""
import random
import sys
import time

import pika
from applications import started
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.mirrored_load import ALL, Consumer, Stream
from support.waiting import wait

EXCHANGE, QUEUE = 'late', 'due'
WAITING = 'amq.delayed.' + EXCHANGE


class Delaying(Stream):
    """Delays each message by chance; knows when it is due."""
    exchange = EXCHANGE
    longest_ms = 3000

    def __init__(self, cluster, number):
        super().__init__(cluster, number, QUEUE)
        self.due = {}

    def properties(self):
        delay = random.randrange(1, self.longest_ms)
        self.due[self.sent] = time.monotonic() + delay / 1000
        return pika.BasicProperties(delivery_mode=2, headers={'x-delay': delay})


class Watch(Consumer):
    """Notes when each message comes."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number, QUEUE)
        self.at = {}

    def work(self, connection):
        channel = connection.channel()
        for method, _, body in channel.consume(self.queue, inactivity_timeout=0.1):
            if self.ending.is_set():
                return
            if method is None:
                if not channel.consumer_tags:
                    return
                continue
            self.got.append((int(body), method.redelivered))
            self.at.setdefault(int(body), time.monotonic())
            channel.basic_ack(method.delivery_tag)


def declare(cluster, number):
    with cluster.connect(number) as connection:
        channel = connection.channel()
        channel.exchange_declare(EXCHANGE, 'x-delayed-message', durable=True,
                                 arguments={'x-delayed-type': 'direct'})
        channel.queue_declare(QUEUE, durable=True, arguments=ALL)
        channel.queue_bind(QUEUE, EXCHANGE, QUEUE)


def check(stream, watch):
    missing = set(stream.confirmed) - set(watch.at)
    if missing:
        raise Wrong('of %d confirmed messages %d are lost, one is %d' % (
            len(stream.confirmed), len(missing), min(missing)))
    # What comes marked was delivered before its consumer's connection was lost.
    fresh = [number for number, redelivered in watch.got if not redelivered]
    if len(fresh) != len(set(fresh)):
        raise Wrong('%d messages came twice' % (len(fresh) - len(set(fresh))))
    early = [number for number, came in watch.at.items() if came < stream.due[number] - 0.001]
    if early:
        raise Wrong('%d messages came too early, one is %d' % (len(early), early[0]))


def a_killed_master_delays_nothing_for_long(arguments):
    for _ in range(arguments.rounds):
        with started(arguments) as cluster:
            declare(cluster, 1)
            stream, watch = Delaying(cluster, 3), Watch(cluster, 3)
            stream.start()
            watch.start()
            for _ in range(2):
                cluster.await_that('messages come', lambda w=watch, n=len(watch.got) + 100:
                                   len(w.got) > n)
                master, = cluster.rows(3, 'name', 'master')[WAITING]
                victim = next(one for one in cluster.addresses if cluster.name(one) == master)
                if victim == 3:
                    break  # where the clients are
                cluster.kill(victim)
                cluster.start(victim)
                cluster.await_ready(victim)
            stream.finish()
            cluster.await_that('all have come', lambda s=stream, w=watch:
                               set(s.confirmed) <= set(w.at))
            wait(0.1)
            watch.finish()
            check(stream, watch)


def all_stop_while_messages_wait(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1)
        stream = Delaying(cluster, 3)
        stream.longest_ms = 6000
        stream.start()
        cluster.await_that('confirms come', lambda: len(stream.confirmed) > 2000)
        stream.finish()
        for number in (1, 2, 3):
            cluster.kill(number)
        for number in (2, 3, 1):
            cluster.start(number)
        cluster.await_ready()
        watch = Watch(cluster, 2)
        watch.start()
        cluster.await_that('all have come', lambda: set(stream.confirmed) <= set(watch.at))
        watch.finish()
        check(stream, watch)


CASES = [a_killed_master_delays_nothing_for_long, all_stop_while_messages_wait]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
