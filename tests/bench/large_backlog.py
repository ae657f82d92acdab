#!/usr/bin/python3
"""Fills mirrored queues with a backlog, kills their master, resynchronises it and drains the
queues: the time of each step, and the peak resident memory of the largest node during it."""

import argparse
import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import amqp

from comparison import system
from support.backlogs import Backlogs
from support.cluster import arguments_of

CLIENTS_MAX = 1000
PUBLISH_RATE = 5000
UNCONFIRMED_BYTES = 2000 * 1024


class Measured(Backlogs):
    def shard_flags(self, number: int) -> list[str]:
        return []

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values() if process is not None]

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        for pid in self.pids():
            system.reset_peak_rss(pid)
        began = time.monotonic()
        yield
        peak = max(map(system.peak_rss_mib, self.pids()))
        print(f'{name}: {time.monotonic() - began:.1f} s, {peak:.0f} MiB', flush=True)

    @contextlib.contextmanager
    def publishing(self, count: int, size: int) -> Iterator[None]:
        """Publishes so many more messages through node 2 meanwhile."""
        flags = (f'--existing --persistent --drain 0 --consumers 0 --confirm 1000 --size {size} '
                 f'--rate {PUBLISH_RATE}')
        with ThreadPoolExecutor(1) as pool:
            publisher = pool.submit(self.perf, 2, flags, count) if count else None
            yield
            if publisher is not None:
                publisher.result()
        self.total += count

    def receive_and_requeue(self) -> None:
        received: list[None] = []
        with amqp.Connection(f'{self.addresses[1]}:{self.port}') as connection:
            channel = connection.channel()
            for name in self.rows(1, 'name'):
                channel.basic_consume(name, callback=lambda _: received.append(None))
            while len(received) < self.total:
                connection.drain_events(30)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--queues', type=int, default=100)
    parser.add_argument('--messages', type=int, default=1_000_000)
    parser.add_argument('--size', type=int, default=1024, help='bytes of a body')
    parser.add_argument('--nodes', type=int, choices=(1, 3), default=3)
    parser.add_argument('--requeue', action='store_true',
                        help='first receive everything without acknowledging, and requeue it')
    parser.add_argument('--meanwhile', type=int, default=0, metavar='COUNT',
                        help=f'messages to publish, {PUBLISH_RATE} a second, from the failover on')
    parser.set_defaults(slow=10.0)


def main() -> None:
    arguments = arguments_of(__doc__, add_options)
    clients = min(arguments.queues, CLIENTS_MAX)
    window = max(1, UNCONFIRMED_BYTES // arguments.size // clients)
    each = arguments.messages // arguments.queues
    with Measured(arguments, arguments.queues, each, arguments.nodes) as cluster:
        cluster.start_stopped()
        with cluster.step('declare and fill'):
            rate = cluster.fill(arguments.size, clients, window)['confirm_rate']
        print(f'published {rate:,.0f} messages/s', flush=True)
        if arguments.requeue:
            with cluster.step('receive and requeue'):
                cluster.receive_and_requeue()
        if arguments.nodes > 1:
            with cluster.publishing(arguments.meanwhile, arguments.size):
                with cluster.step('failover'):
                    cluster.kill(1)
                    cluster.await_mirrors(2, 1, growing=arguments.meanwhile > 0)
                with cluster.step('restart and resync'):
                    cluster.start_stopped()
                    cluster.await_mirrors(2, 2, growing=arguments.meanwhile > 0)
        with cluster.step('drain'):
            cluster.consume(min(2, arguments.nodes), clients, window)


if __name__ == '__main__':
    main()
