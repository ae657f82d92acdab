#!/usr/bin/env python3
"""Compares two builds in alternating rounds: throughput of a queue mirrored on three nodes, and the
pause in confirms after kill -9 of its master."""

import os
import statistics
import time

import pika

from support.cluster import arguments_of
from support.replicated import MIRRORED, Replicated

MESSAGES = 400_000


def measure(arguments):
    with Replicated(arguments) as cluster:
        for number in cluster.addresses:
            cluster.start(number, '--shards', '1')
        cluster.await_ready()
        cluster.declare(1, 'q', MIRRORED)
        began = time.monotonic()
        cluster.backlog(1, 'q', MESSAGES, 1024, '--persistent', '--consumers', '1')
        rate = MESSAGES / (time.monotonic() - began)
        with cluster.connect(3) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            persistent = pika.BasicProperties(delivery_mode=2)
            channel.basic_publish('', 'q', b'before', persistent)
            began = time.monotonic()
            cluster.kill(1)
            channel.basic_publish('', 'q', b'after', persistent)
            return rate, (time.monotonic() - began) * 1000


def main():
    arguments = arguments_of(
        __doc__, lambda parser: parser.add_argument('--old-binary', required=True))
    results = {os.path.abspath(arguments.old_binary): [], arguments.broker_binary: []}
    for _ in range(arguments.rounds):
        for arguments.broker_binary, rounds in results.items():
            rounds.append(measure(arguments))
    for binary, rounds in results.items():
        rates, pauses = zip(*rounds)
        print('%s: %.0f messages/s (%.0f to %.0f), failover %.0f ms (%.0f to %.0f)' % (
            binary, statistics.median(rates), min(rates), max(rates),
            statistics.median(pauses), min(pauses), max(pauses)))


if __name__ == '__main__':
    main()
