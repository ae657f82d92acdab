#!/usr/bin/python3
"""Backs up a million messages in a thousand mirrored queues, under load and through a failover,
and restores them into a cluster with other node names. Prints the rates, the peak memory and the
confirm latency with and without a backup."""
# run_all: group=soak

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

from backup import Site
from support.checks import expect
from support.cluster import Worker, arguments_of, run_cases
from support.waiting import wait

MIB = 1 << 20
STAMP_SIZE = 8  # what identifies a message of ringtail-perf
POLICY = json.dumps({'ha-mode': 'all', 'ha-sync-mode': 'automatic'})


def peak_mib(pid):
    """0 once the process has ended."""
    with contextlib.suppress(OSError):
        found = re.search(r'VmHWM:\s*(\d+)', pathlib.Path('/proc/%d/status' % pid).read_text())
        return int(found[1]) // 1024 if found else 0
    return 0


class Churn(Worker):
    """Goes round the queues. It holds ten messages of each, acknowledges one, requeues the rest."""

    def __init__(self, site, queues):
        super().__init__(site, 1)
        self.queues, self.acknowledged = queues, set()

    def work(self, connection):
        channel = connection.channel()
        for name in self.queues:
            held = [got for got in (channel.basic_get(name) for _ in range(10)) if got[0]]
            if len(held) > 1:
                self.acknowledged.add(held[-1][2][:STAMP_SIZE])
                channel.basic_ack(held[-1][0].delivery_tag)
            channel.basic_recover(requeue=True)
            if self.ending.wait(0.02):
                return


class LargeSite(Site):
    def __init__(self, arguments):
        super().__init__(arguments, 3)
        self.arguments, self.peaks = arguments, {}
        self.queues = ['bulk-%d' % number for number in range(arguments.queues)]

    def perf(self, *words):
        return [os.path.join(os.path.dirname(self.binary), 'ringtail-perf'), '--persistent',
                '--durable', '--interval', '0', '--json', '--size', str(self.arguments.size),
                *words]

    def uri(self, number):
        return '%s:%d' % (self.addresses[number], self.port)

    def fill(self):
        self.ctl(1, 'set_policy', 'mirrored', '.', POLICY)
        for number in self.addresses:
            with self.connect(number) as connection:
                channel = connection.channel()
                for name in self.queues[number - 1::3]:
                    channel.queue_declare(name, durable=True)
        done = subprocess.run(self.perf(
            '--uri', self.uri(1), '--existing', '--queue', 'bulk', '--consumers', '0',
            '--queues', str(len(self.queues)), '--count', str(self.arguments.messages),
            '--confirm', '2000'), capture_output=True, check=True)
        expect(json.loads(done.stdout)['confirmed'], self.arguments.messages, 'confirmed messages')

    @contextlib.contextmanager
    def load(self, label):
        """Publishes and consumes on a mirrored queue, and prints the latency of its confirms."""
        with subprocess.Popen(self.perf(
                '--uri', self.uri(1), '--queue', 'load', '--confirm', '1000', '--duration', '3600',
                '--rate', str(self.arguments.rate), '--allow', 'duplicated,reordered'),
                stdout=subprocess.PIPE) as process:
            try:
                self.await_that('load', lambda: self.queue('load').get('consumers') == 1)
                yield
            finally:
                process.send_signal(signal.SIGINT)
            report = json.load(process.stdout)
        expect(report['failures'], [], 'the failures of the load')
        print('confirm latency in ms, %s: %s' % (label, report['confirm_latency_ms']))

    def measure(self, label, *words):
        """Runs ringtailctl, and returns its report."""
        begin = time.monotonic()
        with subprocess.Popen(self.ctl_command('--formatter', 'json', *words),
                              stdout=subprocess.PIPE) as process:
            while process.poll() is None:
                self.note_peak(label, process.pid)
                wait(0.01)  # the interval of the samples
            output = process.stdout.read()
        expect(process.returncode, 0, '%s: %s' % (label, output))
        seconds, report = time.monotonic() - begin, json.loads(output)
        count = report.get('messages', report.get('restored'))
        print('%s: %d messages in %.1f s, %.0f messages/s, %.0f MiB/s' % (
            label, count, seconds, count / seconds, os.path.getsize(words[1]) / MIB / seconds))
        return report

    def note_peak(self, label, pid):
        self.peaks[label] = max(self.peaks.get(label, 0), peak_mib(pid))

    def note_nodes(self):
        for number, process in self.processes.items():
            if process is not None:
                self.note_peak('node %d' % number, process.pid)

    def check_peaks(self, label):
        self.note_nodes()
        print('peak resident memory in MiB, %s: %s' % (label, self.peaks))
        expect(max(self.peaks.values()) < self.arguments.memory_mib, True, 'within the limit')

    def back_up_through_a_failover(self, path):
        kill_at = self.arguments.messages * self.arguments.size // 3
        with self.paused_backup() as process, open(path, 'wb') as file:
            while part := process.stdout.read(1 << 16):
                file.write(part)
                self.note_peak('backup', process.pid)
                if file.tell() > kill_at and self.processes[2] is not None:
                    self.note_nodes()
                    self.kill(2)
            errors = process.stderr.read()
        expect((process.returncode, self.processes[2]), (0, None), errors)

    def consume_stamps(self):
        stamps, deliveries = set(), 0
        with self.connect(1) as connection:
            channel = connection.channel()
            for name in self.queues:
                left = channel.queue_declare(name, passive=True).method.message_count
                deliveries += left
                consumer = channel.consume(name, auto_ack=True, inactivity_timeout=30 * self.slow)
                stamps.update(next(consumer)[2][:STAMP_SIZE] for _ in range(left))
                channel.cancel()
        expect(len(stamps), deliveries, 'distinct messages')
        return stamps


def a_large_backup_is_complete_and_bounded(arguments):
    with LargeSite(arguments) as old, LargeSite(arguments) as new:
        old.start_stopped()
        old.fill()
        churn = Churn(old, old.queues)
        churn.start()
        path = old.path('large.backup')
        with old.load('without a backup'):
            wait(arguments.baseline_s)  # the duration of the measurement
        with old.load('during a backup'):
            old.measure('backup', 'backup', path)
        with old.load('during a backup and a failover'):
            old.back_up_through_a_failover(path)
        churn.finish()
        old.measure('verify', 'verify_backup', path)
        old.check_peaks('of the source')
        for number in (1, 3):
            old.kill(number)
        new.start_stopped()
        new.measure('restore', 'restore_backup', path)
        new.check_peaks('of the destination')
        stamps = new.consume_stamps()
        expect(len(stamps | churn.acknowledged), arguments.messages, 'restored or acknowledged')
        expect(bool(churn.acknowledged), True, 'the consumer has worked')


def add_arguments(parser):
    parser.add_argument('--messages', type=int, default=1_000_000)
    parser.add_argument('--queues', type=int, default=1000)
    parser.add_argument('--size', type=int, default=512, help='of a body, in bytes')
    parser.add_argument('--rate', type=int, default=2000, help='of the load, in messages/s')
    parser.add_argument('--baseline-s', type=float, default=10)
    parser.add_argument('--memory-mib', type=int, default=256, help='the limit for each process')


if __name__ == '__main__':
    sys.exit(run_cases([a_large_backup_is_complete_and_bounded],
                       arguments_of(__doc__, add_arguments)))
