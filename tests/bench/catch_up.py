#!/usr/bin/python3
"""Measures what it costs a replica of a large queue to catch up on a few messages.

Three nodes on loopback hold one queue with a persistent backlog. One node is stopped, misses 1,000
publishes and 500 acknowledgements, and returns. The table gives the time from its being ready until
its replica is in sync, and its I/O from its start until then. A frozen node starts and is ready
when it is thawed. Finally the replica becomes the master, and its message count is checked.

Nodes keep their data under $TMPDIR, which needs room for four times the backlog.
"""

import argparse
import contextlib
import math
import os
import sys
import time
from pathlib import Path

from comparison import system
from comparison.ringtail import Ringtail
from comparison.runner import progress, unwind_on_signals
from support.checks import Wrong, expect
from support.replicated import MIRRORED, QUORUM

QUEUE = 'backlog'
MISSED_PUBLISHES = 1000
MISSED_ACKS = 500
VICTIMS = {'master': 1, 'mirror': 2}
OBSERVER = 3
# Scales every deadline, for backlogs that take minutes to fill or to copy.
SLOW = 30.0
# The fields of /proc/PID/io. Reads from the page cache count only in rchar.
COUNTERS = {
    'write_bytes': 'Written to storage',
    'read_bytes': 'Read from storage',
    'wchar': 'Written by system calls, including sockets',
    'rchar': 'Read by system calls, including sockets',
}


class CatchUp(Ringtail):
    def __init__(self, arguments: argparse.Namespace) -> None:
        super().__init__(arguments.broker_binary)
        self.slow = SLOW
        self.victim, self.how = VICTIMS[arguments.victim], arguments.how
        self.body_size = arguments.size
        self.messages = 0

    def add_messages(self, number: int, count: int) -> None:
        self.backlog(number, QUEUE, count, self.body_size, '--persistent')
        self.messages += count

    def fill(self, count: int, queue_arguments: dict[str, str]) -> None:
        self.declare(VICTIMS['master'], QUEUE, queue_arguments)
        self.await_replicas(QUEUE)
        self.add_messages(VICTIMS['master'], count)
        expect(self.await_leader(QUEUE), VICTIMS['master'], "the master's node after the fill")

    def replicas_in_sync(self) -> list[str]:
        queue = self.queue(QUEUE, OBSERVER)
        if queue.get('state') not in ('running', 'syncing'):
            return []
        return [queue['node'], *queue['synchronised_slave_nodes']]

    def take_victim_down(self) -> None:
        {'kill': self.kill, 'term': self.stop, 'freeze': self.freeze}[self.how](self.victim)
        survivors = {self.name(number) for number in self.addresses if number != self.victim}

        def noticed() -> bool:
            nodes = self.get(OBSERVER, 'nodes') or []
            running = {node['name'] for node in nodes if node['running']}
            return running == survivors == set(self.replicas_in_sync())
        self.await_that('the queue continues on the other two nodes', noticed)

    def change_queue(self) -> None:
        self.add_messages(OBSERVER, MISSED_PUBLISHES)
        with self.connect(OBSERVER) as connection:
            channel = connection.channel()
            for _ in range(MISSED_ACKS):
                delivery, _, _ = channel.basic_get(QUEUE)
                if delivery is None:
                    raise Wrong('the queue is empty')
                channel.basic_ack(delivery.delivery_tag)
        self.messages -= MISSED_ACKS

    def victim_io(self) -> dict[str, int]:
        path = f'/proc/{self.processes[self.victim].pid}/io'
        return {name: int(system.proc_field(path, name)) for name in COUNTERS}

    def bring_victim_back(self) -> dict[str, float]:
        """The rows of the table."""
        before = self.victim_io() if self.how == 'freeze' else dict.fromkeys(COUNTERS, 0)
        started = time.monotonic()
        if self.how == 'freeze':
            self.thaw(self.victim)
        else:
            self.start(self.victim)
            self.await_ready(self.victim)
        ready_s = time.monotonic() - started
        in_sync_s = self.await_that('the replica is in sync',
                                    lambda: self.name(self.victim) in self.replicas_in_sync())
        after = self.victim_io()
        return {'Start to ready, s': ready_s, 'Ready to in sync, s': in_sync_s,
                **{f'{title}, MB': (after[name] - before[name]) / 1e6
                   for name, title in COUNTERS.items()}}

    def verify_as_master(self) -> None:
        self.await_replicas(QUEUE)
        self.ctl(OBSERVER, 'transfer_queue', QUEUE, self.name(self.victim))
        self.await_that('the replica is the master',
                        lambda: self.await_leader(QUEUE) == self.victim)
        with self.connect(self.victim) as connection:
            found = connection.channel().queue_declare(QUEUE, passive=True).method.message_count
        expect(found, self.messages, 'the message count of the new master')


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add('--broker-binary', type=os.path.abspath, required=True, metavar='FILE',
        help='Ringtail, with ringtailctl and ringtail-perf beside it')
    add('--gigabytes', type=float, default=5, metavar='GB',
        help='total size of the bodies in the backlog (default: 5)')
    add('--size', type=int, default=1024, metavar='BYTES', help='of a body (default: 1024)')
    add('--type', choices=('classic', 'quorum'), default='classic', help='(default: classic)')
    add('--how', choices=('kill', 'term', 'freeze'), default='kill',
        help='SIGKILL, SIGTERM, or SIGSTOP until the node is declared down (default: kill)')
    add('--victim', choices=VICTIMS, default='mirror', help='the node to stop (default: mirror)')
    arguments = parser.parse_args()
    if not 0 < arguments.gigabytes < math.inf:
        parser.error(f'--gigabytes must be a positive number, not {arguments.gigabytes}')
    if arguments.size < 16:
        parser.error(f'--size must be at least 16, not {arguments.size}')
    broker = Path(arguments.broker_binary)
    for binary in (broker, broker.parent / 'ringtailctl', broker.parent / 'ringtail-perf'):
        if not (binary.is_file() and os.access(binary, os.X_OK)):
            parser.error(f'{binary} is not an executable file')
    return arguments


def main() -> None:
    arguments = parse_arguments()
    unwind_on_signals()
    count = math.ceil(arguments.gigabytes * 1e9 / arguments.size)
    with contextlib.redirect_stdout(sys.stderr), CatchUp(arguments) as cluster:
        cluster.boot()
        progress(f'publishing {count:,} messages')
        cluster.fill(count, QUORUM if arguments.type == 'quorum' else MIRRORED)
        progress(f'stopping the {arguments.victim}')
        cluster.take_victim_down()
        cluster.change_queue()
        progress('bringing it back')
        figures = cluster.bring_victim_back()
        cluster.verify_as_master()
    print(f'| {arguments.gigabytes:g} GB, {arguments.type}, {arguments.victim}, {arguments.how} '
          '| Result |\n| --- | ---: |')
    for title, value in figures.items():
        print(f'| {title} | {value:,.2f} |')
    print(f'| Messages after it became the master, as expected | {cluster.messages:,} |')


if __name__ == '__main__':
    try:
        main()
    except Wrong as error:
        sys.exit(f'catch_up.py: {error}')
    except KeyboardInterrupt:
        sys.exit(130)
