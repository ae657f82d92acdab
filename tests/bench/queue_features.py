#!/usr/bin/python3
"""Measures retries, message groups and deduplication on a queue that is mirrored on three nodes.

"rate" compares each feature's message rate with a plain queue's, in alternating rounds. "scale"
builds up waiting retries, groups or keys, and reports memory and processor time. --only selects
by the names that are printed.
"""

import argparse
import pathlib
import statistics

import amqp

from comparison import system
from support.backlogs import Backlogs
from support.cases import selected
from support.cluster import arguments_of

MIRRORED = '--durable --persistent --confirm 1000 --queue-arg x-ha-policy=all'
RETRY = '--queue-arg x-delayed-retry-type=all --queue-arg x-delayed-retry-min=3600000'
GROUPS = '--queue-arg x-message-group-header=key --key-header key --allow reordered'
IN_QUEUE = '--queue-arg x-message-deduplication=true --key-header x-deduplication-header'
WINDOW = IN_QUEUE + ' --queue-arg x-cache-ttl=3600000'
RATES = {
    'retry': RETRY,
    'groups, 1,000 keys': GROUPS + ' --keys 1000',
    'groups, 10 keys': GROUPS + ' --keys 10',
    'deduplication window': WINDOW,
    'deduplication in the queue': IN_QUEUE,
}


class Measured(Backlogs):
    def __init__(self, arguments: argparse.Namespace, messages: int) -> None:
        super().__init__(arguments, 1, messages)
        self.holder: amqp.Connection | None = None

    def shard_flags(self, number: int) -> list[str]:
        return []

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def cpu_seconds(self) -> float:
        return sum(int(path.read_text(encoding='ascii').split()[0]) for pid in self.pids()
                   for path in pathlib.Path(f'/proc/{pid}/task').glob('*/schedstat')) / 1e9

    def leave(self) -> None:
        pass

    def requeue(self) -> None:
        self.perf(1, '--existing --producers 0 --prefetch 1000 --requeue')

    def acknowledge(self) -> None:
        self.consume(1, 1, 1000)

    def hold(self) -> None:
        received: list[None] = []
        self.holder = amqp.Connection(f'{self.addresses[1]}:{self.port}')
        self.holder.connect()
        self.holder.channel().basic_consume('perf', callback=lambda _: received.append(None))
        while len(received) < self.total:
            self.holder.drain_events(30)


# Name: options of the publisher, what a consumer then does, the figure that must reach the total.
STATES = {
    'plain backlog': ('', Measured.leave, 'messages_ready'),
    'plain, unacknowledged': ('', Measured.hold, 'messages_unacknowledged'),
    'waiting retries': (RETRY, Measured.requeue, 'messages_delayed'),
    'groups with a waiting retry': (f'{GROUPS} {RETRY}', Measured.requeue, 'groups_active'),
    'groups with an unacknowledged message': (GROUPS, Measured.hold, 'groups_active'),
    'keys in a window': (WINDOW, Measured.acknowledge, 'deduplication_keys'),
    'keys in the queue': (IN_QUEUE, Measured.leave, 'deduplication_keys'),
}


def compare_rates(arguments: argparse.Namespace) -> None:
    chosen = {name: flags for name, flags in RATES.items() if arguments.only in f'rate, {name}'}
    if not chosen:
        return
    chosen = {'plain': '', **chosen}
    rates: dict[str, list[float]] = {name: [] for name in chosen}
    with Measured(arguments, arguments.messages) as cluster:
        cluster.start_stopped()
        for _ in range(arguments.rounds):
            for name, flags in chosen.items():
                report = cluster.perf(1, f'{MIRRORED} --size 1024 --prefetch 1000 {flags}')
                rates[name].append(report['consume_rate'])
    for name, rounds in rates.items():
        median = statistics.median(rounds)
        print(f'rate, {name}: {median:,.0f} messages/s ({min(rounds):,.0f} to {max(rounds):,.0f}), '
              f'ratio {median / statistics.median(rates["plain"]):.2f}', flush=True)


def measure_state(arguments: argparse.Namespace, name: str, size: int) -> None:
    flags, consume, figure = STATES[name]
    with Measured(arguments, size) as cluster:
        cluster.start_stopped()
        before = cluster.cpu_seconds()
        cluster.perf(1, f'{MIRRORED} --keep --drain 0 --consumers 0 --size 16 {flags}')
        consume(cluster)
        cluster.await_that(f'{figure} is {size}', lambda: cluster.queue('perf').get(figure) == size)
        microseconds = (cluster.cpu_seconds() - before) / size * 1e6
        peaks = ', '.join(f'{system.peak_rss_mib(pid):.0f}' for pid in cluster.pids())
        print(f'scale, {name}, {size:,}: {microseconds:.1f} µs per message, peaks of {peaks} MiB',
              flush=True)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--messages', type=int, default=300_000, help='in a round of "rate"')
    parser.add_argument('--sizes', type=int, nargs='+', default=[100_000, 1_000_000],
                        help='numbers of messages for "scale"')
    parser.set_defaults(slow=5.0)


def main() -> None:
    arguments = arguments_of(__doc__, add_options)
    rows = selected([*(f'rate, {name}' for name in RATES), *(f'scale, {name}' for name in STATES)],
                    arguments.only)
    compare_rates(arguments)
    for name in STATES:
        if f'scale, {name}' in rows:
            for size in arguments.sizes:
                measure_state(arguments, name, size)


if __name__ == '__main__':
    main()
