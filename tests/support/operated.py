"""A cluster with management ports, operated with ringtailctl."""

import contextlib
import os
import subprocess

from support.checks import Wrong
from support.cluster import Cluster
from support.ports import free_ports

SIZE = 3


class Operated(Cluster):
    """With management ports; ringtailctl lies beside the broker."""

    def make_ports(self):
        amqp, cluster, self.management = free_ports(self.addresses.values(), 3)
        return amqp, cluster

    def start(self, number, *flags, together=True):
        super().start(number, '--management-port', str(self.management), *flags, together=together)

    def ctl(self, number, *words, code=0, local=False):
        """What it prints, without banners; asked of that node, `local`: on its socket."""
        way = ('--data-dir', self.path('data%d' % number)) if local else (
            '--url', 'http://guest:guest@%s:%d' % (self.addresses[number], self.management))
        done = subprocess.run(
            [os.path.join(os.path.dirname(self.binary), 'ringtailctl'), '-s', *way, *words],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=60 * self.slow, check=False)
        text = done.stdout.decode()
        if done.returncode != code:
            raise Wrong('%s has ended with %d: %s' % (' '.join(words), done.returncode, text))
        return text

    def backlog(self, number, queue, count, size, *words):
        """So many more messages of that size, confirmed; `words` are for ringtail-perf."""
        done = subprocess.run(
            [os.path.join(os.path.dirname(self.binary), 'ringtail-perf'), '--uri',
             '%s:%d' % (self.addresses[number], self.port), '--existing', '--queue', queue,
             '--consumers', '0', '--confirm', '1000', '--count', str(count), '--size', str(size),
             *words], capture_output=True, text=True, timeout=60 * self.slow, check=False)
        if done.returncode != 0:
            raise Wrong('ringtail-perf has failed: ' + done.stdout + done.stderr)

    def rows(self, number, *columns):
        """By the first column; as node `number` lists them."""
        lines = self.ctl(number, 'list_queues', *columns).splitlines()
        return {line.split('\t')[0]: line.split('\t')[1:] for line in lines}

    def names(self, *numbers):
        return '[' + ', '.join(self.name(number) for number in numbers) + ']'

    def masters(self, number=1):
        found = {self.name(one): 0 for one in self.addresses}
        for master, in self.rows(number, 'name', 'master').values():
            found[master] += 1
        return [found[self.name(one)] for one in sorted(self.addresses)]

    def await_rows(self, number, columns, wanted, seconds=20):
        """Whatever the order in which a value lists nodes."""
        seen = {}

        def sorted_nodes(rows):
            return {name: [sorted(value.strip('[]').split(', ')) for value in row]
                    for name, row in rows.items()}

        def met():
            seen['rows'] = self.rows(number, *columns)
            return sorted_nodes(seen['rows']) == sorted_nodes(wanted)
        try:
            self.await_that('the list', met, seconds)
        except Wrong as late:
            raise Wrong('%s: %r in the place of %r' % (late, seen['rows'], wanted)) from None


@contextlib.contextmanager
def started(arguments):
    with Operated(arguments.broker_binary, SIZE, arguments.slow, arguments.keep) as cluster:
        for number in range(1, SIZE + 1):
            cluster.start(number)
        cluster.await_ready()
        yield cluster
