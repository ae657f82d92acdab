#!/usr/bin/python3
"""Backlogs over many mirrored queues are filled, failed over, synchronised and drained on nodes
whose high watermark and descriptor limit are far too low to keep them in memory, or open."""

import glob
import os
import sys

from support.backlogs import Backlogs
from support.checks import expect
from support.cluster import arguments_of, run_cases


class SmallNodes(Backlogs):
    def start(self, number, *flags, together=True):
        # Under a sanitizer, a shard that serves 900 queues can stall for seconds.
        super().start(number, '--memory-high-watermark', '64MiB',
                      '--node-down-ms', str(round(2000 * self.slow)),
                      '--lease-ms', str(round(1500 * self.slow)), *flags, together=together)

    def command(self, number):
        return ['prlimit', '--nofile=800', *super().command(number)]

    def consume(self, number, consumers, prefetch):
        """A slow master may hand over, which cancels its consumers and redelivers messages."""
        report = self.perf(number, '--existing --resubscribe --producers 0 --consumers %d '
                           '--prefetch %d --allow duplicated' % (consumers, prefetch))
        repeats, cancels = report['duplicated'], report['cancels']
        expect(report['consumed'] - repeats, self.total, 'distinct messages consumed')
        expect(repeats <= cancels * self.total // self.queues, True,
               '%d duplicates fit in the queues of %d cancelled consumers' % (repeats, cancels))
        return report


def restart(cluster, number):
    """Returns the log up to the end of the recovery. A start reads the journals into memory,
    outside the budget, and pages them out while it already serves. That may raise an alarm, which
    must clear."""
    journals = glob.glob(cluster.path('data%d/journal/0*' % number))
    expect(bool(journals), True, 'journals to recover')
    cluster.start_stopped()
    cluster.await_that('the old journals are removed',
                       lambda: not any(map(os.path.exists, journals)), 60)
    recovery = cluster.log(number)
    if 'publishers are blocked' in recovery:
        cluster.await_log(number, 'publishers resume')
    return recovery


def many_backlogs_stay_within_the_budget(arguments):
    with SmallNodes(arguments, queues=900, each=30) as cluster:
        cluster.start_stopped()
        cluster.fill(size=4000, producers=1, window=300)
        logs = [cluster.log(1)]
        cluster.kill(1)
        cluster.await_mirrors(2, 1)
        recovery = restart(cluster, 1)
        cluster.await_mirrors(2, 2)
        cluster.consume(3, consumers=1, prefetch=1)
        logs += map(cluster.log, cluster.addresses)
        lines = [line for log in logs for line in log.removeprefix(recovery).splitlines()]
        expect([line for line in lines if 'publishers are blocked' in line], [], 'memory alarms')
        expect(['too many open files' in log for log in logs], [False] * 4, 'lack of descriptors')


def mirrors_without_clients_page_transient_messages_out(arguments):
    with SmallNodes(arguments, queues=10, each=200) as cluster:
        cluster.start_stopped()
        cluster.fill(size=50_000, producers=1, window=20, persistent=False)
        cluster.kill(1)
        cluster.await_mirrors(2, 1)
        cluster.consume(3, consumers=1, prefetch=1)


CASES = [many_backlogs_stay_within_the_budget, mirrors_without_clients_page_transient_messages_out]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
