#!/usr/bin/python3
"""Measures fan-out and large messages on three-node clusters, one broker at a time.

The options and the output are those of compare.py. Queues have a replica on every node, messages
are persistent and confirmed, and clients connect to node 1.
"""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import amqp

import compare
from comparison import system
from comparison.broker import Broker
from comparison.workloads import Figures, Run, Workload
from support.checks import Wrong
from support.waiting import poll

MIB = 1 << 20
EXCHANGE = 'amq.fanout'
# Logs of recent writes, whose size does not follow the data: Ringtail's and RabbitMQ's.
JOURNALS = ['journal', '*.wal']
# Twice as much is published for each second of --seconds, of which the first half is not measured.
BACKLOG_MIB_PER_SECOND = 100


def fan_out(run: Run, names: list[str], count: int, size: int, batch: int) -> float:
    """Publishes in transactions of `batch` messages. Returns the seconds that this took."""
    bodies = [os.urandom(size) for _ in range(count)]
    with run.broker.connect_amqp(1) as connection:
        channel = connection.channel()
        channel.tx_select()
        began = time.monotonic()
        for number, body in enumerate(bodies, 1):
            channel.basic_publish(amqp.Message(body, delivery_mode=2), EXCHANGE)
            if number % batch == 0:
                channel.tx_commit()
        seconds = time.monotonic() - began
        channel = connection.channel()
        for name in names:
            if (held := channel.queue_declare(name, passive=True).message_count) != count:
                raise Wrong(f'{name} holds {held} of {count} messages')
        if channel.basic_get(names[-1]).body != bodies[0]:
            raise Wrong(f'the first message of {names[-1]} has another body')
    return seconds


def bind(channel: amqp.Channel, name: str) -> None:
    channel.queue_bind(name, EXCHANGE)


def copies(run: Run) -> Iterator[Figures]:
    count, queues = 200, 200
    for _ in range(run.rounds):
        with run.queues(queues) as names:
            run.for_each(names, bind)
            run.broker.await_leader(names[-1])
            await_steady_disk(run.broker)
            before = system.cpu_seconds(run.broker.pids())
            seconds = fan_out(run, names, count, 10_000, batch=count)
            cpu = system.cpu_seconds(run.broker.pids()) - before
            yield {'copies_per_s': count * queues / seconds, 'cpu_us': cpu * 1e6 / (count * queues)}


def disk_limit(broker: Broker, size: int, count: int = 24) -> float:
    """Synced blocks a second that one plain writer for each node can overwrite, all at once."""
    block = os.urandom(size)

    def write(number: int) -> None:
        flags = os.O_WRONLY | os.O_CREAT | os.O_DSYNC
        with open(os.open(broker.path(f'plain{number}'), flags), 'wb') as file:
            for _ in range(count):
                file.write(block)
    with ThreadPoolExecutor(broker.size) as writers:
        list(writers.map(write, broker.addresses))  # allocates the files
        began = time.monotonic()
        list(writers.map(write, broker.addresses))
        return count / (time.monotonic() - began)


def very_large(run: Run) -> Iterator[Figures]:
    for _ in range(run.rounds):
        with run.queues():
            run.broker.await_leader(run.queue)
            await_steady_disk(run.broker)
            limit = disk_limit(run.broker, 8 * MIB)
            before = system.cpu_seconds(run.broker.pids())
            report = run.perf(f'--persistent --size {8 * MIB} --confirm 4 --prefetch 4 '
                              f'--duration {2 * run.seconds:f}')
            cpu = system.cpu_seconds(run.broker.pids()) - before
            yield {'messages_per_s': report['confirm_rate'], 'disk_limit_per_s': limit,
                   'cpu_us': cpu * 1e6 / report['confirmed']}


def disk_mib(broker: Broker, excluded: list[str]) -> list[int]:
    """For each node. A file with several names counts once."""
    def measure(number: int) -> int:
        command = ['du', '-sm', *(f'--exclude={name}' for name in excluded),
                   broker.path(f'data{number}')]
        # It fails, but still prints the sum, if a file is deleted meanwhile.
        return int(subprocess.run(command, capture_output=True, check=False).stdout.split()[0])
    return [measure(number) for number in broker.addresses]


def restart_all(broker: Broker) -> None:
    for number in broker.addresses:
        broker.kill(number)
    for number in broker.addresses:
        broker.start(number)
    broker.await_ready(seconds=180)


def await_steady_disk(broker: Broker) -> None:
    """No broker tells when it has emptied its journal, or removed the files of deleted queues."""
    sizes: list[list[int]] = []

    def is_steady() -> bool:
        sizes.append(disk_mib(broker, []))
        return sizes[-2:] == [sizes[-1]] * 2
    if not poll(is_steady, 120, pause=1):
        raise Wrong(f'the data directories still change after 120 s: {sizes[-2:]} MiB')


def disk(run: Run) -> Iterator[Figures]:
    """A restart empties the journals into the queues' files."""
    kinds: dict[str, list[str]] = {'disk_mib': JOURNALS, 'whole_disk_mib': []}
    for _ in range(run.rounds):
        with run.queues(50) as names:
            run.for_each(names, bind)
            run.broker.await_leader(names[-1])
            before = {kind: disk_mib(run.broker, excluded) for kind, excluded in kinds.items()}
            fan_out(run, names, 400, 50_000, batch=10)
            restart_all(run.broker)
            run.broker.await_leader(names[-1])
            await_steady_disk(run.broker)
            yield {kind: max(now - then for now, then in
                             zip(disk_mib(run.broker, excluded), before[kind]))
                   for kind, excluded in kinds.items()}


def backlog(run: Run) -> Iterator[Figures]:
    """The first half fills the journal, so that the second also pays for what leaves it."""
    count = max(1, round(run.seconds * BACKLOG_MIB_PER_SECOND))
    flags = f'--persistent --size {MIB} --consumers 0 --confirm 16 --count {count}'
    for _ in range(run.rounds):
        with run.queues():
            run.broker.await_leader(run.queue)
            run.perf(flags)
            await_steady_disk(run.broker)
            before = system.bytes_written()
            run.perf(flags)
            await_steady_disk(run.broker)
            written = system.bytes_written() - before
            yield {'written_per_byte': written / run.broker.size / (count * MIB)}


WORKLOADS = [
    Workload('disk', '20 MB fan out to 50 queues', disk),
    Workload('8m', 'Messages of 8 MiB', very_large),
    Workload('backlog', 'Backlog of 1 MiB messages', backlog),
    Workload('copies', '10 kB to 200 queues', copies),
]

if __name__ == '__main__':
    try:
        sys.exit(compare.main(WORKLOADS, __doc__))
    except KeyboardInterrupt:
        sys.exit(130)
