#!/usr/bin/python3
"""Counts the user-space instructions that two builds execute per message, with Valgrind. Unlike a
rate, this figure hardly depends on the load of the machine."""

import os
import re
import statistics

from support.backlogs import Backlogs
from support.cases import selected
from support.cluster import arguments_of

ACKNOWLEDGED = '--size 1024 --durable --persistent --confirm 1000 --prefetch 1000'
# Name: nodes, messages, options of ringtail-perf.
WORKLOADS = {
    'plain, 16 B, auto-ack': (1, 500_000, '--size 16 --auto-ack'),
    'plain, 1 KiB, confirmed and acknowledged': (1, 100_000, ACKNOWLEDGED),
    'mirrored, 1 KiB, confirmed and acknowledged':
        (3, 100_000, ACKNOWLEDGED + ' --queue-arg x-ha-policy=all'),
}


class Counted(Backlogs):
    """Node 1, which has the clients and the master, runs under Valgrind."""

    def command(self, number):
        valgrind = ['valgrind', '--tool=cachegrind', '--cache-sim=no', '--branch-sim=no',
                    '--cachegrind-out-file=' + self.path('counts')]
        return [*valgrind, self.binary] if number == 1 else [self.binary]

    def shard_flags(self, number):
        return ['--shards', '1']


def count(arguments, nodes, messages, options):
    with Counted(arguments, 1, messages, nodes) as cluster:
        cluster.start_stopped()
        cluster.perf(1, options)
        cluster.stop(1)
        with open(cluster.path('counts'), encoding='utf-8') as counts:
            return int(re.search(r'^summary: (\d+)', counts.read(), re.MULTILINE)[1])


def add_options(parser):
    parser.add_argument('--old-binary', required=True)
    parser.set_defaults(slow=10.0)


def main():
    arguments = arguments_of(__doc__, add_options)
    binaries = arguments.broker_binary, os.path.abspath(arguments.old_binary)
    for name in selected(WORKLOADS, arguments.only):
        nodes, messages, options = WORKLOADS[name]
        medians = []
        for arguments.broker_binary in binaries:
            start_and_stop = count(arguments, nodes, 1, options)
            rounds = [(count(arguments, nodes, messages, options) - start_and_stop) / messages
                      for _ in range(arguments.rounds)]
            medians.append(statistics.median(rounds))
            print(f'{name}: {medians[-1]:.0f} ({min(rounds):.0f} to {max(rounds):.0f}) '
                  f'in {arguments.broker_binary}', flush=True)
        print(f'{name}: ratio {medians[0] / medians[1]:.3f}', flush=True)


if __name__ == '__main__':
    main()
