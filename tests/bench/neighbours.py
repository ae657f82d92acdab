#!/usr/bin/python3
"""Measures a small application's confirms while another uses the same three nodes heavily.

The bystander publishes 200 persistent messages of 1 KiB a second to a queue of its own, and
consumes them. No fault is injected. With --old-binary, both builds run each neighbour in turn.
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

import pika

from support.cases import selected
from support.cluster import arguments_of
from support.replicated import Replicated

QUEUE_TYPES = {'quorum': 'x-queue-type=quorum', 'mirrored': 'x-ha-policy=all'}
FAN_OUT = 200


class Shared(Replicated):
    def __init__(self, arguments: argparse.Namespace, binary: str) -> None:
        self.options = arguments
        super().__init__(arguments)
        self.binary = binary

    def shard_flags(self, number: int) -> list[str]:
        return ['--shards', str(self.options.shards)]

    def queue_flags(self, name: str, queues: int) -> str:
        return (f'--queue {name} --durable --queue-arg {QUEUE_TYPES[self.options.type]} '
                f'--queues {queues} --persistent --keep')

    @contextlib.contextmanager
    def perf(self, flags: str) -> Iterator[subprocess.Popen[str]]:
        """As root, clients have a raised priority, so that their own delays are not measured."""
        program = os.path.join(os.path.dirname(self.options.broker_binary), 'ringtail-perf')
        with subprocess.Popen(
                ['nice', '-n', '-10' if os.geteuid() == 0 else '0', program, '--json', '--uri',
                 f'{self.addresses[1]}:{self.port}', *flags.split()],
                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def report(self, flags: str) -> dict:
        with self.perf(f'--interval 0 {flags}') as process:
            return json.loads(process.communicate()[0])

    def create(self, name: str, queues: int) -> None:
        self.report(f'{self.queue_flags(name, queues)} --count {queues} --confirm 1')

    def master_of_each(self) -> dict[str, str]:
        return {queue['name']: queue['node'] for queue in self.get(1, 'queues?columns=name,node')}


def nobody(cluster: Shared) -> Callable[[], float]:
    return lambda: 0


def traffic(queues: int, flags: str) -> Callable[[Shared], Callable[[], float]]:
    def prepare(cluster: Shared) -> Callable[[], float]:
        cluster.create('busy', queues)

        def work() -> float:
            report = cluster.report(
                f'{cluster.queue_flags("busy", queues)} --existing --drain 0 --resubscribe '
                f'--duration {cluster.options.seconds - 2} {flags}')
            return report['confirm_rate'] or report['publish_rate']
        return work
    return prepare


def fan_out(cluster: Shared) -> Callable[[], float]:
    cluster.create('fan', FAN_OUT)
    channel = cluster.connect(1).channel()
    for number in range(FAN_OUT):
        channel.queue_bind(f'fan-{number}', 'amq.fanout')
    channel.tx_select()

    def work() -> float:
        began = time.monotonic()
        for _ in range(200):
            channel.basic_publish('amq.fanout', '', b'x' * 10_000,
                                  pika.BasicProperties(delivery_mode=2))
        channel.tx_commit()
        return 200 * FAN_OUT / (time.monotonic() - began)
    return work


# Each prepares a cluster, and returns a function that works and returns its messages per second.
NEIGHBOURS = {
    'nobody': nobody,
    'one fast queue': traffic(1, '--size 1024 --confirm 1000 --prefetch 1000'),
    '20 publishers without confirms': traffic(20, '--size 1024 --producers 20 --consumers 0'),
    '200 busy queues':
        traffic(200, '--size 1024 --producers 200 --consumers 200 --confirm 100 --prefetch 100'),
    'messages of 8 MiB': traffic(1, f'--size {8 << 20} --confirm 4 --prefetch 4'),
    '2 MB fan out to 200 queues': fan_out,
}


def measure(arguments: argparse.Namespace, binary: str, name: str) -> dict[str, float]:
    with Shared(arguments, binary) as cluster:
        cluster.start_stopped()
        work = NEIGHBOURS[name](cluster)
        cluster.create('small', 1)
        cluster.await_replicas('small')
        masters = cluster.master_of_each()
        with cluster.perf(f'{cluster.queue_flags("small", 1)} --existing --size 1024 --rate 200 '
                          f'--confirm 10000 --prefetch 100 --resubscribe --warmup 1 '
                          f'--duration {arguments.seconds}') as bystander:
            bystander.stderr.readline()  # the first progress line ends the warm-up
            rate = work()
            report = json.loads(bystander.communicate()[0])
        return {'p99 ms': report['confirm_latency_ms']['p99'], "neighbour's rate": rate,
                'cancels': report['cancels'],
                'masters moved': len(masters.items() - cluster.master_of_each().items())}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--old-binary', type=os.path.abspath, help='another build to compare with')
    parser.add_argument('--type', choices=QUEUE_TYPES, default='quorum')
    parser.add_argument('--shards', type=int, default=1)
    parser.add_argument('--seconds', type=int, default=8, help="of the bystander's run")
    parser.set_defaults(slow=5.0)


def main() -> None:
    arguments = arguments_of(__doc__, add_options)
    builds = {'this build': arguments.broker_binary}
    if arguments.old_binary:
        builds['old build'] = arguments.old_binary
    for name in selected(list(NEIGHBOURS), arguments.only):
        rounds = [{build: measure(arguments, binary, name) for build, binary in builds.items()}
                  for _ in range(arguments.rounds)]
        for build in builds:
            medians = ', '.join(
                f'{figure} {statistics.median(one[build][figure] for one in rounds):,.0f}'
                for figure in rounds[0][build])
            print(f'{name}, {build}: {medians}', flush=True)


if __name__ == '__main__':
    main()
