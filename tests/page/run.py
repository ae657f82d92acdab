#!/usr/bin/env python3
"""The page for browsers in a real one, on three real nodes:
  run.py --broker-binary build/ringtail [--screens DIR] [--script NAME]...

The browser is Chromium (PATH, or $CHROMIUM); Playwright comes from npm. The scripts in TESTS do
the rest, and ask here for what happens to nodes. With --screens nothing is tested: pictures of all
pages go to DIR. With --script too, that script saves the pictures."""
# run_all: seconds=600 parts=3
# run_all: needs="ringtail share/page/index.html"
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import threading

import pika

from support.cases import selected
from support.cluster import DURABLE, Publisher, arguments_of
from support.evidence import note_failure
from support.mqtt_wire import Mqtt
from support.npm_packages import installed_packages
from support.operated import Operated
from support.ports import free_ports

HERE = os.path.dirname(os.path.abspath(__file__))
SIZE = 3
# The last two kill nodes.
TESTS = ['forms_test.mjs', 'views_test.mjs', 'messages_test.mjs', 'links_test.mjs',
         'deleted_test.mjs', 'charts_test.mjs', 'stuck_test.mjs', 'stream_test.mjs',
         'delayed_test.mjs', 'usage_test.mjs', 'standby_test.mjs', 'page_test.mjs',
         'losses_test.mjs']
QUEUES = ['orders', 'invoices', 'emails', 'payments', 'payments.retry', 'search.index',
          'thumbnails']
MANY = 120  # more than the list shows at once


def fill(cluster):
    """Queues of all kinds, with messages, led by different nodes."""
    cluster.ctl(1, 'set_policy', '--apply-to', 'queues', 'mirrored',
                '^(orders|invoices|pay|emails|search)',
                '{"ha-mode":"all","ha-min-in-sync":2}')
    for number in cluster.addresses:
        with cluster.connect(number) as connection:
            channel = connection.channel()
            for name in QUEUES[number - 1::SIZE]:
                channel.queue_declare(name, durable=True)
                channel.queue_bind(name, 'amq.topic', name + '.#')
                for i in range(7 * len(name)):
                    channel.basic_publish('', name, b'{"number": %d}' % i, DURABLE)
            if number == 1:
                for i in range(MANY):
                    channel.queue_declare('worker.%03d' % i, auto_delete=False)


class Consumer(threading.Thread):
    """Takes what comes to a queue, so that there is something to see."""

    def __init__(self, cluster, number, queue):
        super().__init__(daemon=True)
        self.connection = cluster.connect(
            number, client_properties={'connection_name': 'billing'})
        self.queue = queue

    def run(self):
        channel = self.connection.channel()
        channel.basic_qos(prefetch_count=50)
        try:
            for method, _, _ in channel.consume(self.queue):
                channel.basic_ack(method.delivery_tag)
        except Exception:  # pylint: disable=broad-except
            pass  # its node was killed, or the test is over


class Holder(threading.Thread):
    """Takes five messages of the queue `held`, and acknowledges none."""

    def __init__(self, cluster, number, vhost):
        super().__init__(daemon=True)
        self.connection = cluster.connect(
            number, virtual_host=vhost, client_properties={'connection_name': 'invoice-worker-7'})

    def run(self):
        channel = self.connection.channel()
        channel.basic_qos(prefetch_count=5)
        channel.basic_consume('held', lambda *_: None)
        with contextlib.suppress(pika.exceptions.AMQPError):  # the virtual host is deleted
            channel.start_consuming()


def read_stream(cluster, number):
    """Acknowledges the first message of the stream of stream_test.mjs, and holds two more."""
    def take(channel, method, *_):
        if method.delivery_tag == 1:
            channel.basic_ack(1)

    with contextlib.suppress(pika.exceptions.AMQPError):  # the virtual host is deleted
        channel = cluster.connect(number, virtual_host='logs').channel()
        channel.basic_qos(prefetch_count=2)
        channel.basic_consume('events', take, arguments={
            'x-stream-offset': 'first', 'x-stream-offset-name': '<img src=x>'})
        channel.start_consuming()


def retain(cluster, number):
    """Makes the broker create the queue of retained messages for usage_test.mjs."""
    client = Mqtt((cluster.addresses[number], cluster.mqtt), 'c', login=('tenant:guest', 'guest'))
    client.publish('topic', b'x', qos=1, retain=True)
    client.socket.close()


def answer(cluster, order):
    """'@kill 2': something happens to a node, or on it."""
    what, number, *more = order.split()
    {'kill': cluster.kill, 'start': cluster.start,
     'read': lambda node: threading.Thread(target=read_stream, args=(cluster, node),
                                           daemon=True).start(),
     'retain': lambda node: retain(cluster, node),
     'hold': lambda node, vhost: Holder(cluster, node, vhost).start()}[what](int(number), *more)


def run_browser(cluster, arguments, script, totals):
    build = os.path.dirname(arguments.broker_binary)
    chromium = (os.environ.get('CHROMIUM') or shutil.which('chromium-headless-shell')
                or shutil.which('chromium') or '')
    packages = installed_packages(HERE, os.path.join(build, 'page-tests'))
    environment = dict(os.environ, PAGE_PACKAGES=packages, PAGE_CHROMIUM=chromium,
                       PAGE_SLOW=str(arguments.slow), PAGE_SCREENS=arguments.screens or '',
                       PAGE_NODES=json.dumps([
                           {'name': cluster.name(number), 'number': number,
                            'url': 'http://%s:%d/' % (address, cluster.management)}
                           for number, address in cluster.addresses.items()]))
    with subprocess.Popen(['node', os.path.join(HERE, script)], env=environment, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as browser:
        for line in browser.stdout:
            if line.startswith('@'):
                answer(cluster, line[1:])
                browser.stdin.write('done\n')
                browser.stdin.flush()
            elif tally := re.fullmatch(r'(\d+) passed, (\d+) failed\n', line):
                totals.append((int(tally[1]), int(tally[2])))
            else:
                print(line, end='', flush=True)
    if browser.returncode != 0:
        note_failure()
    return browser.returncode


def add_options(parser):
    parser.add_argument('--screens')
    parser.add_argument('--script', action='append', choices=TESTS, help='run only these')
    parser.add_argument('--part', type=int, nargs=2, default=(1, 1), metavar=('K', 'N'),
                        help='run the Kth of N shares of the scripts')


def main():
    arguments = arguments_of(__doc__, add_options)
    scripts = arguments.script or (['screens.mjs'] if arguments.screens else TESTS)
    part, parts = arguments.part
    share = scripts[len(scripts) * (part - 1) // parts:len(scripts) * part // parts]
    scripts = selected(share, arguments.only)
    with Operated(arguments.broker_binary, SIZE, arguments.slow, arguments.keep) as cluster:
        cluster.mqtt, = free_ports(cluster.addresses.values(), 1)
        with open(cluster.path('cluster.conf'), 'a', encoding='utf-8') as config:
            config.write('mqtt.listeners.tcp.default = %d\n' % cluster.mqtt)
        for number in cluster.addresses:
            cluster.start(number)
        cluster.await_ready()
        cluster.await_one()
        fill(cluster)
        publisher = Publisher(cluster, 2, 'emails', pause=0.05)
        publisher.start()
        Consumer(cluster, 2, 'emails').start()
        totals = [(0, 0)]
        codes = [run_browser(cluster, arguments, script, totals) for script in scripts]
        publisher.finish()
    print('%d passed, %d failed' % tuple(map(sum, zip(*totals))))
    return 1 if any(codes) else 0


if __name__ == '__main__':
    sys.exit(main())
