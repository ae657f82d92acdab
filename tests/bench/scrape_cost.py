#!/usr/bin/python3
"""What scrapes of 10,000 queues do to a publisher: on one node, and on three that mirror all.

  tests/bench/scrape_cost.py --broker-binary build/ringtail [--only one|three] [--rounds N]
                             [--every S]

ringtail-perf, which lies beside the broker, publishes with confirms at a fixed rate. Runs without a
scraper alternate with runs in which the publisher's node is asked once a second, fifteen times as
often as is usual. Printed are the medians, over the runs, of the time until a confirm in
milliseconds. It wants a quiet machine, and under three minutes.
"""
import base64
import contextlib
import http.client
import json
import os
import statistics
import subprocess
import time

from support.cases import selected
from support.checks import Wrong
from support.cluster import Cluster, arguments_of
from support.ports import free_ports

TARGETS = ('/api/queues', '/api/queues?page=3&page_size=100', '/api/overview', '/api/vhosts',
           '/metrics', '/metrics/per-object')
HEADERS = {'Authorization': 'Basic ' + base64.b64encode(b'guest:guest').decode(),
           'Accept-Encoding': 'gzip'}
PERCENTS = ('p50', 'p99', 'p99.9')


class Scraped(Cluster):
    """The first node is the one that is asked, and published to."""

    def make_ports(self):
        amqp, cluster, self.management, self.metrics = free_ports(self.addresses.values(), 4)
        return amqp, cluster

    def fill(self, queues):
        for number in self.addresses:
            self.start(number, '--management-port', str(self.management), '--metrics-port',
                       str(self.metrics), '--shards', '1')
        self.await_ready()
        if self.size > 1:
            self.ask('/api/policies/%2F/all', 'PUT',
                     json.dumps({'pattern': '', 'definition': {'ha-mode': 'all'}}))
        for number in self.addresses:
            report_of(self.perf(number, 'queues', '--queue', 'idle%d' % number, '--pipeline', 64,
                                '--count', -(-queues // self.size)))

    def perf(self, number, *words):
        return subprocess.Popen(
            [os.path.join(os.path.dirname(self.binary), 'ringtail-perf'), *map(str, words),
             '--uri', '%s:%d' % (self.addresses[number], self.port), '--json', '--interval', '0'],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def ask(self, target, method='GET', body=None):
        """Seconds until the answer is here. It is not unpacked: the cores are the nodes'."""
        port = self.metrics if target.startswith('/metrics') else self.management
        begin = time.monotonic()
        with contextlib.closing(http.client.HTTPConnection(self.addresses[1], port, 60)) as line:
            line.request(method, target, body, HEADERS)
            answer = line.getresponse()
            answer.read()
        if answer.status >= 300:
            raise Wrong('%s is answered with %d' % (target, answer.status))
        return time.monotonic() - begin


def report_of(perf):
    out, errors = perf.communicate()
    if perf.returncode != 0:
        raise Wrong('ringtail-perf has failed: ' + errors.decode())
    return json.loads(out)


def measure(cluster, arguments, target):
    """The percentiles of one run, and what a scrape took. No target: nobody scrapes."""
    scrapes = 2 if arguments.every == 1 else 1
    perf = cluster.perf(1, 'latency', '--rate', arguments.rate, '--confirm', 1000, '--duration',
                        scrapes * arguments.every, '--warmup', 0.1)
    took, pause_s = [], 0.2
    while target and len(took) < scrapes:
        with contextlib.suppress(subprocess.TimeoutExpired):
            perf.wait(pause_s)
        took.append(cluster.ask(target))
        pause_s = max(0, 1 - took[-1])
    latency = report_of(perf)['confirm_latency_ms']
    return [latency[name] for name in PERCENTS] + [1000 * statistics.mean(took or [0])]


def compare(cluster, arguments):
    runs = {target: [] for target in (None, *TARGETS)}
    for _ in range(arguments.rounds):
        for first, second in zip(TARGETS[::2], TARGETS[1::2]):
            for target in (first, None, second):
                runs[target].append(measure(cluster, arguments, target))
    print('%-36s%9s%9s%9s%9s   p99 of the runs' % (
        '%d queues, nodes: %d' % (arguments.queues, cluster.size), *PERCENTS, 'scrape'))
    for target, rows in runs.items():
        columns = list(zip(*rows))
        print('%-36s%9.3f%9.3f%9.3f%9.0f   %.3f to %.3f' % (
            target or 'no scraper', *map(statistics.median, columns), min(columns[1]),
            max(columns[1])), flush=True)


def main():
    def more(parser):
        parser.add_argument('--queues', type=int, default=10000)
        parser.add_argument('--every', type=int, default=1, help='seconds for each scrape')
        parser.add_argument('--rate', type=int, default=2000, help='messages a second')
    arguments = arguments_of(__doc__, more)
    for _, size in selected((('one', 1), ('three', 3)), arguments.only, lambda row: row[0]):
        with Scraped(arguments.broker_binary, size, arguments.slow, arguments.keep) as cluster:
            cluster.fill(arguments.queues)
            compare(cluster, arguments)


if __name__ == '__main__':
    main()
