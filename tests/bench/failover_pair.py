#!/usr/bin/python3
"""Compares two builds in alternating rounds: the time from kill -9 of a master's node until a new
message is confirmed, and until it is delivered. The consumer holds earlier deliveries."""

import collections
import os
import statistics
import time

import amqp

from support.cluster import arguments_of
from support.replicated import QUORUM, Replicated

KINDS = {'quorum': QUORUM, 'mirrored': {}}
HELD = 10


def time_kill(cluster, connection):
    """Returns {(queue, event): milliseconds}."""
    times, channels = {}, {queue: connection.channel() for queue in KINDS}

    def await_events(*events):
        while not all((queue, event) in times for queue in KINDS for event in events):
            connection.drain_events(30)

    def watch(queue, channel):
        def note(event):
            times.setdefault((queue, event), time.monotonic())
        channel.confirm_select()
        channel.events['basic_ack'].add(lambda *_: note('confirmed'))
        channel.basic_consume(
            queue, callback=lambda one: note('delivered' if one.body == 'new' else 'held'))

    for queue, channel in channels.items():
        watch(queue, channel)
    await_events('held')
    began = time.monotonic()
    cluster.processes[1].kill()
    for queue, channel in channels.items():
        channel.basic_publish(amqp.Message('new', delivery_mode=2), '', queue)
    await_events('confirmed', 'delivered')
    return {key: (moment - began) * 1000 for key, moment in times.items() if key[1] != 'held'}


def measure(arguments, client_node):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.ctl(1, 'set_policy', 'mirrored', '^mirrored$', '{"ha-mode":"all"}')
        for queue, queue_arguments in KINDS.items():
            cluster.declare(1, queue, queue_arguments)
            cluster.publish(1, queue, range(1, HELD + 1))
            cluster.await_replicas(queue)
        with amqp.Connection(f'{cluster.addresses[client_node]}:{cluster.port}') as connection:
            return time_kill(cluster, connection)


def main():
    arguments = arguments_of(
        __doc__, lambda parser: parser.add_argument('--old-binary', required=True))
    binaries = {'old': os.path.abspath(arguments.old_binary), 'new': arguments.broker_binary}
    results = collections.defaultdict(lambda: {build: [] for build in binaries})
    for turn in range(arguments.rounds):
        for build, arguments.broker_binary in binaries.items():
            for key, milliseconds in measure(arguments, 2 + turn % 2).items():
                results[key][build].append(milliseconds)
    for (queue, event), builds in sorted(results.items()):
        medians = {build: statistics.median(times) for build, times in builds.items()}
        print(f'{queue}, {event}:', *(
            f'{build} {medians[build]:.1f} ms ({min(times):.0f} to {max(times):.0f}),'
            for build, times in builds.items()), f'ratio {medians["new"] / medians["old"]:.2f}')


if __name__ == '__main__':
    main()
