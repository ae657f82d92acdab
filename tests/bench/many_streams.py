#!/usr/bin/python3
"""Measures the memory and the restart of nodes that have many large streams.

It fills the streams in turns, kills all nodes, and starts them again. Then one consumer for each
stream reads all of it. Nodes keep their data under $TMPDIR, and each has a replica of every stream.
"""

import argparse
import os
import sys
import time

from comparison import system
from comparison.runner import progress, unwind_on_signals
from support import stream_wire as wire
from support.checks import Wrong, expect
from support.protocols import Nodes

# A connection has at most 256 publishers and subscriptions.
PER_CONNECTION = 250
FRAME_MESSAGES = 100
MESSAGE = wire.entry(bytes(1000))


def groups_of(arguments):
    names = [f'stream-{number}' for number in range(arguments.streams)]
    return [names[at:at + PER_CONNECTION] for at in range(0, len(names), PER_CONNECTION)]


def fill(nodes, groups, frames):
    clients = [wire.Stream(nodes.at('stream')) for _ in groups]
    for client, names in zip(clients, groups):
        for publisher, name in enumerate(names):
            expect((client.create(name), client.declare(publisher, name)), (wire.OK, wire.OK), name)
    entries = [(number, MESSAGE) for number in range(FRAME_MESSAGES)]
    encoded = [wire.publish_frame(publisher, entries) for publisher in range(PER_CONNECTION)]
    for _ in range(frames):
        for client, names in zip(clients, groups):
            client.send(b''.join(encoded[:len(names)]))
            codes = {code for _, code in client.outcomes(len(names) * FRAME_MESSAGES)}
            expect(codes, {wire.OK}, 'the confirms')
    for client in clients:
        client.close()


def take_chunk(client):
    """Its subscription, and how many messages it has."""
    return client.receive(wire.DELIVER).numbers('B4xI')


def subscribe(nodes, names):
    """Returns the client when each stream has delivered one chunk, and how many messages came."""
    client = wire.Stream(nodes.at('stream'))
    messages = 0
    for subscription, name in enumerate(names):
        nodes.await_that(name + ' has a master', lambda s=subscription, n=name:
                         client.subscribe(s, n, credit=1) == wire.OK)
        messages += take_chunk(client)[1]
    return client, messages


def read_rest(client, streams, messages):
    for subscription in range(streams):
        client.credit(subscription, 1)
    while messages:
        subscription, count = take_chunk(client)
        messages -= count
        client.credit(subscription, 1)


def peak_mib(nodes):
    return max(int(system.proc_field(f'/proc/{process.pid}/status', 'VmHWM').split()[0])
               for process in nodes.processes.values()) / 1024


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add('--broker-binary', type=os.path.abspath, required=True, metavar='FILE')
    add('--streams', type=int, default=1000)
    add('--gigabytes', type=float, default=10, help='on each node (default: 10)')
    add('--nodes', type=int, choices=(1, 3), default=1)
    add('--shards', default='2', help='of each node (default: 2)')
    arguments = parser.parse_args(namespace=argparse.Namespace(slow=10, keep=False))
    unwind_on_signals()
    groups = groups_of(arguments)
    frames = max(1, round(arguments.gigabytes * 1e6 / arguments.streams / FRAME_MESSAGES))
    figures = {}
    with Nodes(arguments, arguments.nodes) as nodes:
        nodes.shard_flags = lambda number: ['--shards', arguments.shards]
        nodes.start_stopped()
        progress('filling the streams')
        fill(nodes, groups, frames)
        figures['Peak memory while filling, MiB'] = peak_mib(nodes)
        for number in nodes.addresses:
            nodes.kill(number)
        started = time.monotonic()
        nodes.start_stopped()
        figures['Start to ready, s'] = time.monotonic() - started
        readers = [subscribe(nodes, names) for names in groups]
        figures['Start until every stream has delivered, s'] = time.monotonic() - started
        progress('reading them')
        for (client, taken), names in zip(readers, groups):
            read_rest(client, len(names), len(names) * frames * FRAME_MESSAGES - taken)
        figures['Peak memory from the start until all is read, MiB'] = peak_mib(nodes)
    print(f'| {arguments.gigabytes:g} GB in {arguments.streams:,} streams, {arguments.nodes} nodes '
          '| Result |\n| --- | ---: |')
    for title, value in figures.items():
        print(f'| {title} | {value:,.2f} |')


if __name__ == '__main__':
    try:
        main()
    except Wrong as error:
        sys.exit(f'many_streams.py: {error}')
