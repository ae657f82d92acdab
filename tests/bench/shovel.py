#!/usr/bin/python3
"""Times a local shovel on one node of Ringtail and of RabbitMQ, in alternating rounds, and measures
Ringtail's memory while a shovel's destination is blocked."""

import argparse
import contextlib
import os
import statistics
import subprocess
import time

from support.bridging import Ringtail, await_shovel, channel_of, declare, depth, put_shovel
from support.cluster import arguments_of
from support.rabbitmq_cluster import RabbitCluster
from support.waiting import wait


def fill(arguments, broker, count, size):
    declare(broker, 'from')
    perf = os.path.join(os.path.dirname(arguments.broker_binary), 'ringtail-perf')
    subprocess.run([perf, '--uri', f'{broker.addresses[1]}:{broker.port}', '--existing',
                    '--queue', 'from', '--consumers', '0', '--confirm', '1000', '--persistent',
                    '--count', str(count), '--size', str(size)],
                   check=True, capture_output=True)


def shovel_rate(arguments, broker, size, protocol):
    """From the first message at the destination to the last."""
    count = arguments.messages * (10 if isinstance(broker, Ringtail) else 1)
    fill(arguments, broker, count, size)
    declare(broker, 'to')
    with channel_of(broker) as channel:
        def arrived():
            wait(0.005)
            return channel.queue_declare('to', passive=True).method.message_count
        put_shovel(broker, 's', src_queue='from', dest_queue='to', src_protocol=protocol,
                   dest_protocol=protocol)
        while (first := arrived()) == 0:
            pass
        began = time.monotonic()
        while arrived() < count:
            pass
        rate = (count - first) / (time.monotonic() - began)
        broker.api('DELETE', 'parameters/shovel/%2F/s')
        broker.await_that('the shovel is gone', lambda: channel.queue_declare(
            'from', passive=True).method.consumer_count == 0)
        channel.queue_delete('from')
        channel.queue_delete('to')
    return rate


def compare_rates(arguments):
    with contextlib.ExitStack() as stack:
        runs = {'Ringtail': (stack.enter_context(Ringtail(arguments)), 'amqp091')}
        for directory in arguments.rabbitmq:
            rabbit = stack.enter_context(RabbitCluster(directory, plugins=['rabbitmq_shovel']))
            rabbit.boot()
            version = rabbit.api('GET', 'overview')['rabbitmq_version']
            for protocol in ['amqp091'] + ['local'] * (not version.startswith('3.')):
                runs[f'RabbitMQ {version} ({protocol})'] = (rabbit, protocol)
        for size in arguments.size or (100, 1024):
            rounds = [[shovel_rate(arguments, broker, size, protocol)
                       for broker, protocol in runs.values()] for _ in range(arguments.rounds)]
            rates = [statistics.median(column) for column in zip(*rounds)]
            for name, rate in zip(runs, rates):
                print(f'{size} B, {name}: {rate:,.0f} messages/s; Ringtail {rates[0] / rate:.1f}x')


def measure_blocked(arguments):
    """The node between two others runs the shovel, without a prefetch limit."""
    with Ringtail(arguments) as source, Ringtail(arguments) as node, Ringtail(arguments) as target:
        fill(arguments, source, 10_000, 100_000)
        target.ctl(1, 'set_disk_free_limit', '900000GB')
        before = node.peak_mib()
        put_shovel(node, 's', src_uri=source.uri(), src_queue='from', dest_uri=target.uri(),
                   dest_queue='to', src_prefetch_count=0)
        await_shovel(node, 's', blocked_status='blocked')
        wait(10)
        print(f'blocked for 10 s with 1 GB waiting: peak RSS {before:.0f} MiB before, '
              f'{node.peak_mib():.0f} MiB after; {depth(source, "from")} messages still ready')


def add_options(parser: argparse.ArgumentParser):
    parser.add_argument('--rabbitmq', action='append', default=[], metavar='DIRECTORY')
    parser.add_argument('--size', action='append', type=int, help='default: 100 and 1024 bytes')
    parser.add_argument('--messages', type=int, default=50_000,
                        help='per round; Ringtail moves ten times as many')


if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__, add_options)
    compare_rates(ARGUMENTS)
    measure_blocked(ARGUMENTS)
