"""A cluster with one backlog over many mirrored queues, driven by ringtail-perf."""

import json
import os
import subprocess

from support.checks import Wrong, expect
from support.replicated import Replicated


class Backlogs(Replicated):
    def __init__(self, arguments, queues, each, size=3):
        super().__init__(arguments, size)
        self.queues, self.total = queues, queues * each

    def perf(self, number, flags, count=None):
        done = subprocess.run(
            [os.path.join(os.path.dirname(self.binary), 'ringtail-perf'), '--json', '--uri',
             '%s:%d' % (self.addresses[number], self.port), '--queues', str(self.queues),
             '--count', str(count or self.total), *flags.split()],
            capture_output=True, text=True, timeout=100 * self.slow, check=False)
        if done.returncode != 0:
            raise Wrong('ringtail-perf has failed: ' + done.stdout + done.stderr[-1000:])
        return json.loads(done.stdout)

    def fill(self, size, producers, window, persistent=True):
        return self.perf(1, '--durable --queue-arg x-ha-policy=all --keep --drain 0 --consumers 0 '
                         '--size %d --producers %d --confirm %d %s'
                         % (size, producers, window, '--persistent' if persistent else ''))

    def await_mirrors(self, number, count, growing=False):
        """Every queue has so many mirrors in sync, and no message is missing."""
        def in_sync():
            rows = self.rows(number, 'name', 'messages', 'synchronised_slave_nodes').values()
            rows = [row for row in rows if row[0].isdigit() and row[1].count('@') == count]
            found = sum(int(row[0]) for row in rows)
            return len(rows) == self.queues and (found == self.total
                                                 or growing and found > self.total)
        self.await_that('all queues have %d mirrors in sync' % count, in_sync, 60)

    def consume(self, number, consumers, prefetch):
        report = self.perf(number, '--existing --producers 0 --consumers %d --prefetch %d'
                           % (consumers, prefetch))
        expect(report['consumed'], self.total, 'messages consumed')
        return report
