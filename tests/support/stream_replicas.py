"""Streams of numbered messages on real nodes: their contents over AMQP 0-9-1, and their files."""

import json
import pathlib
import subprocess

from support.checks import expect
from support.cluster import ERRORS
from support.queue_files import directory_name
from support.replicated import body_of

STREAM = {'x-queue-type': 'stream', 'x-stream-max-segment-size-bytes': 20_000}


def append(cluster, number, name, numbers):
    """In small chunks, because a segment ends only between chunks."""
    numbers = list(numbers)
    for at in range(0, len(numbers), 20):
        cluster.publish(number, name, numbers[at:at + 20])


def deliveries(channel, name, start):
    """Yields offsets and bodies, and None whenever nothing comes for a while."""
    channel.basic_qos(prefetch_count=500)
    for method, properties, body in channel.consume(name, arguments={'x-stream-offset': start},
                                                    inactivity_timeout=0.2):
        if method:
            channel.basic_ack(method.delivery_tag)
        yield method and (properties.headers['x-stream-offset'], body)


def number_of(body):
    number = int(body[1:10])
    expect(body, body_of(number), 'a body')
    return number


def read_stream(cluster, number, name):
    """The number of the message at each offset."""
    found = {}

    def is_read():
        try:
            with cluster.connect(number) as connection:
                channel = connection.channel()
                length = channel.queue_declare(name, passive=True).method.message_count
                start = max(found, default=-1) + 1
                for offset, body in iter(deliveries(channel, name, start).__next__, None):
                    found[offset] = number_of(body)
                    if offset + 1 >= next(iter(found)) + length:
                        return True
                return length == 0
        except ERRORS:
            return False
    cluster.await_that(name + ' is read to its end', is_read, 40)
    return found


def directory(cluster, number, name):
    return cluster.data(number) / 'queues' / directory_name(name)


def segments(cluster, number, name):
    return sorted(directory(cluster, number, name).glob('*.chunks'))


def dump(cluster, paths):
    """The exit code and the lines of ringtail-dump."""
    done = subprocess.run([pathlib.Path(cluster.binary).with_name('ringtail-dump'), '--json',
                           *paths], capture_output=True, check=False)
    return done.returncode, list(map(json.loads, done.stdout.splitlines()))


def await_mark(cluster, number, name):
    """The mark follows the log, and tells a start that its end had been synced."""
    def is_marked():
        last = segments(cluster, number, name)[-1]
        lines = dump(cluster, [last.with_name('mark')])[1]
        end = int(last.name.split('-')[0]) + last.stat().st_size
        return lines and lines[0].get('synced') == end
    cluster.await_that('the mark of %s on node %d' % (name, number), is_marked)


def await_equal_logs(cluster, name):
    """Every node has the same valid records. `lead` is the only field that may differ."""
    def records(number):
        code, lines = dump(cluster, segments(cluster, number, name))
        return code == 0 and [{**line, 'lead': 0} for line in lines if 'record' in line]

    def are_equal():
        first, *others = map(records, cluster.addresses)
        return first and all(other == first for other in others)
    cluster.await_that('the replicas of %s are equal' % name, are_equal)
