#!/usr/bin/python3
"""A seeded mix of greedy clients of all protocols must keep the growth of a node's resident memory
within 1.5 times its watermark, and the node must serve a publisher afterwards."""

import collections
import random
import sys
import threading
import time

from greedy_clients import CLIENTS, KEYS, LARGE, MIB, QUEUES, Visit, prepare

from support import raw
from support.checks import Wrong
from support.cluster import arguments_of
from support.node import rss_kib
from support.protocols import Nodes
from support.waiting import wait

GROWTH_MAX = 1.5
VISIT_SECONDS = (2, 8)
# How the clients report that they were blocked, refused or disconnected.
STOPPED = (OSError, Wrong, AssertionError, raw.Eof)


def options(parser):
    parser.add_argument('--seconds', type=float, default=600, help='how long the clients run')
    parser.add_argument('--seed', type=int, default=1, help='selects the clients and their sizes')
    parser.add_argument('--watermark-mib', type=int, default=128)
    parser.add_argument('--at-once', type=int, default=12, help='how many clients run at a time')
    parser.add_argument('--clients', nargs='+', choices=CLIENTS, default=list(CLIENTS))


class Visitor(threading.Thread):
    """Runs one client after another. Each of them comes once before any comes again."""

    def __init__(self, nodes, names, seed, end):
        super().__init__(daemon=True)
        self.nodes, self.names, self.chance, self.end = nodes, names, random.Random(seed), end
        self.current = None
        self.steps = collections.Counter()
        self.has_finished = False

    def run(self):
        due = []
        while (left := self.end - time.monotonic()) > 0:
            due = due or self.chance.sample(self.names, len(self.names))
            self.current = due.pop()
            seconds = min(self.chance.uniform(*VISIT_SECONDS), left)
            with Visit(self.nodes, random.Random(self.chance.random()), seconds) as visit:
                try:
                    CLIENTS[self.current](visit)
                except STOPPED:
                    pass
                wait(visit.left())
                self.steps[self.current] += visit.steps
        self.has_finished = True


def resident_mib(nodes, field='VmRSS'):
    return rss_kib(nodes.processes[1].pid, field) / 1024


def watch(nodes, visitors, before):
    """Prints each rise of the peak with the clients that were running."""
    shown = before
    while any(one.is_alive() for one in visitors):
        wait(0.2)
        if (peak := resident_mib(nodes, 'VmHWM')) >= shown + 16:
            shown = peak
            running = collections.Counter(one.current for one in visitors)
            counted = (nodes.get(1, 'nodes') or [{}])[0].get('mem_counted', 0) / MIB
            print(f'+{peak - before:.0f} MiB, {counted:.0f} counted, with', ', '.join(
                f'{count} {name}' for name, count in sorted(running.items())), flush=True)


def check_recovery(nodes):
    for name in (*QUEUES, LARGE, KEYS):
        nodes.ctl(1, 'delete_queue', name)
    nodes.await_that('the memory alarm ends', lambda: not nodes.get(1, 'nodes')[0]['mem_alarm'])
    nodes.declare(1, 'afterwards')
    nodes.publish(1, 'afterwards', range(10))


def run(nodes, arguments):
    nodes.start_stopped()
    before = resident_mib(nodes)
    with Visit(nodes, None, 120 * arguments.slow) as visit:
        prepare(visit)
    end = time.monotonic() + arguments.seconds
    visitors = [Visitor(nodes, arguments.clients, f'{arguments.seed}/{number}', end)
                for number in range(arguments.at_once)]
    for one in visitors:
        one.start()
    watch(nodes, visitors, before)
    growth = resident_mib(nodes, 'VmHWM') - before
    steps = sum((one.steps for one in visitors), collections.Counter())
    print('steps:', ', '.join(f'{name} {steps[name]}' for name in arguments.clients))
    print(f'resident memory grew by {growth:.0f} MiB, '
          f'{growth / arguments.watermark_mib:.2f} times the watermark', flush=True)
    if not all(one.has_finished for one in visitors):
        raise Wrong('a client has failed')
    if idle := [name for name in arguments.clients if steps[name] == 0]:
        raise Wrong('these clients have done nothing: ' + ', '.join(idle))
    if growth > GROWTH_MAX * arguments.watermark_mib:
        raise Wrong(f'the limit is {GROWTH_MAX} times the watermark')
    check_recovery(nodes)


def main():
    arguments = arguments_of(__doc__, options)
    settings = f'vm_memory_high_watermark.absolute = {arguments.watermark_mib * MIB}\n'
    try:
        with Nodes(arguments, settings=settings) as nodes:
            run(nodes, arguments)
    except Wrong as error:
        print(f'FAILED with seed {arguments.seed}: {error}')
        return 1
    return 0


if __name__ == '__main__':
    sys.exit(main())
