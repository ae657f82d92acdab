"""The workloads. Each takes a running cluster, measures all its rounds and deletes its queues.

Queues are durable and replicated on all three nodes. Messages are confirmed, and persistent unless
the title says otherwise. Clients connect to node 1, except in the failover.
"""

import contextlib
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

import amqp

from . import system
from .broker import QUEUE_PREFIX, Broker
from support.checks import Wrong

BACKLOG_BODY_BYTES = 1024
BACKLOG_UNCONFIRMED = 2000

Figures = dict[str, float]


@dataclass(frozen=True)
class Run:
    broker: Broker
    perf_binary: str
    queue: str  # the name, or the prefix of the names, of the workload's queues
    rounds: int
    seconds: float

    def perf(self, flags: str) -> dict[str, Any]:
        """The report of ringtail-perf. A lost, duplicated or refused message fails the run."""
        command = [self.perf_binary, '--uri', self.broker.endpoint(1), '--queue', self.queue,
                   '--existing', '--json', '--interval', '0', '--drain', '60', *flags.split()]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False)
        if not done.stdout.startswith('{'):
            raise Wrong(f'ringtail-perf exited with {done.returncode}: {done.stderr}')
        report: dict[str, Any] = json.loads(done.stdout)
        if not report['passed']:
            raise Wrong('; '.join(report['failures'][:3]))
        if report['nacked']:
            raise Wrong(f'{report["nacked"]} messages were refused')
        return report

    def declare(self, channel: amqp.Channel, name: str) -> None:
        channel.queue_declare(name, durable=True, auto_delete=False,
                              arguments=self.broker.queue_arguments)

    def for_each(self, names: list[str], action: Callable[[amqp.Channel, str], object]) -> None:
        with self.broker.connect_amqp(1) as connection:
            channel = connection.channel()
            for name in names:
                action(channel, name)

    @contextlib.contextmanager
    def queues(self, count: int = 1) -> Iterator[list[str]]:
        """Named as ringtail-perf expects. After a failure the cluster is discarded with them."""
        names = [self.queue] if count == 1 else [f'{self.queue}-{i}' for i in range(count)]
        self.for_each(names, self.declare)
        yield names
        self.for_each(names, amqp.Channel.queue_delete)


def streaming_reports(flags: str, run: Run) -> Iterator[dict[str, Any]]:
    """One publisher and one consumer; `run.seconds` are measured after a warm-up."""
    warmup = run.seconds / 5
    for _ in range(run.rounds):
        with run.queues():
            yield run.perf(f'{flags} --warmup {warmup:f} --duration {warmup + run.seconds:f}')


def throughput(flags: str, run: Run) -> Iterator[Figures]:
    for report in streaming_reports(flags, run):
        yield {'messages_per_s': report['consume_rate']}


def large_messages(run: Run) -> Iterator[Figures]:
    size = 65536
    before = system.bytes_written()
    flags = f'--persistent --size {size} --confirm 100 --prefetch 100'
    for report in streaming_reports(flags, run):
        written = system.bytes_written() - before
        before += written
        yield {'messages_per_s': report['consume_rate'],
               'written_per_byte': written / run.broker.size / (report['confirmed'] * size)}


def latency(flags: str, run: Run) -> Iterator[Figures]:
    for report in streaming_reports(flags, run):
        confirms = report['confirm_latency_ms']
        if confirms['samples'] == 0:
            raise Wrong('no confirm arrived after the warm-up')
        yield {'p50_ms': confirms['p50'], 'p99_ms': confirms['p99']}


def backlog_round(count: int, run: Run) -> Figures:
    pids = run.broker.pids()
    for pid in pids:
        system.reset_peak_rss(pid)
    before = system.bytes_written()
    report = run.perf(f'--persistent --size {BACKLOG_BODY_BYTES} --consumers 0 --queues {count} '
                      f'--producers {count} --confirm {BACKLOG_UNCONFIRMED // count} '
                      f'--duration {2 * run.seconds:f}')
    written = system.bytes_written() - before
    return {
        'messages_per_s': report['confirm_rate'],
        'gap_ms': report['longest_confirm_gap_ms'],
        'peak_rss_mib': max(map(system.peak_rss_mib, pids)),
        'written_per_byte': written / len(pids) / (report['confirmed'] * BACKLOG_BODY_BYTES),
    }


def backlog(count: int, run: Run) -> Iterator[Figures]:
    """Rounds share their queues, because declaring 1,000 can take longer than all rounds."""
    with run.queues(count) as names:
        run.broker.await_leader(names[-1])
        for _ in range(run.rounds):
            yield backlog_round(count, run)
            run.for_each(names, amqp.Channel.queue_purge)


def repetition_rate(run: Run, step: Callable[[amqp.Channel], None]) -> Figures:
    with run.broker.connect_amqp(1) as connection:
        channel = connection.channel()
        began, count = time.monotonic(), 0
        while (elapsed := time.monotonic() - began) < run.seconds / 2 or count == 0:
            step(channel)
            count += 1
    return {'per_s': count / elapsed}


def exclusive_queues(run: Run) -> Iterator[Figures]:
    def cycle(channel: amqp.Channel) -> None:
        name = channel.queue_declare(exclusive=True).queue
        channel.queue_bind(name, 'amq.topic', name)
        channel.queue_delete(name)

    for _ in range(run.rounds):
        yield repetition_rate(run, cycle)


def replicated_declares(run: Run) -> Iterator[Figures]:
    names: list[str] = []

    def declare_next(channel: amqp.Channel) -> None:
        names.append(f'{run.queue}-{len(names)}')
        run.declare(channel, names[-1])

    for _ in range(run.rounds):
        yield repetition_rate(run, declare_next)
        run.for_each(names, amqp.Channel.queue_delete)
        names.clear()


def publish_until_confirmed(channel: amqp.Channel, queue: str) -> None:
    while True:
        with contextlib.suppress(amqp.exceptions.MessageNacked):
            channel.basic_publish(amqp.Message(b'probe', delivery_mode=2), routing_key=queue)
            return


def failover_round(run: Run) -> Figures:
    broker = run.broker
    leader = broker.await_leader(run.queue)
    with broker.connect_amqp(leader % broker.size + 1, confirm=True) as connection:
        channel = connection.channel()
        publish_until_confirmed(channel, run.queue)
        began = time.monotonic()
        broker.kill(leader)
        publish_until_confirmed(channel, run.queue)
        pause = time.monotonic() - began
        # An unroutable message is confirmed too, so check that the queue has both.
        held = channel.queue_declare(run.queue, passive=True).message_count
        if held < 2:
            raise Wrong(f'the queue holds {held} of 2 confirmed messages')
    broker.start(leader)
    broker.await_ready(leader, seconds=120)
    broker.await_leader(run.queue)
    return {'ms': pause * 1000}


def failover(run: Run) -> Iterator[Figures]:
    for _ in range(run.rounds):
        with run.queues():
            yield failover_round(run)


@dataclass(frozen=True)
class Workload:
    name: str
    title: str
    measure: Callable[[Run], Iterator[Figures]]

    @property
    def queue(self) -> str:
        return QUEUE_PREFIX + self.name


WORKLOADS = [
    Workload('small', '16 B, auto-ack',
             partial(throughput, '--persistent --size 16 --auto-ack --confirm 5000')),
    Workload('1k', '1 KiB, window 1,000',
             partial(throughput, '--persistent --size 1024 --confirm 1000 --prefetch 1000')),
    Workload('64k', '64 KiB, window 100', large_messages),
    Workload('awaited', '1 KiB, each confirm awaited',
             partial(throughput, '--persistent --size 1024 --confirm 1 --prefetch 1000')),
    Workload('latency', '1 KiB at 1,000/s',
             partial(latency,
                     '--persistent --size 1024 --confirm 1000 --prefetch 1000 --rate 1000')),
    Workload('exclusive', 'Exclusive queue: declare, bind, delete', exclusive_queues),
    Workload('declare', 'Replicated declares, one at a time', replicated_declares),
    Workload('backlog-1', '1 KiB backlog, 1 queue', partial(backlog, 1)),
    Workload('backlog-100', '1 KiB backlog, 100 queues', partial(backlog, 100)),
    Workload('backlog-1000', '1 KiB backlog, 1,000 queues', partial(backlog, 1000)),
    Workload('failover', 'Failover: kill -9 to the next confirm', failover),
]
