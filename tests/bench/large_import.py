#!/usr/bin/env python3
"""Imports many bindings, exports them, and imports that export into an empty node: the time of
each step, and the node's memory at its peak and afterwards."""

import json
import os
import subprocess
import time

from support.checks import expect
from support.cluster import arguments_of
from support.replicated import Replicated

QUEUES = 100


def write_definitions(path, count):
    bindings = [{'vhost': '/', 'source': 'amq.direct', 'destination': 'q%d' % (one % QUEUES),
                 'destination_type': 'queue', 'routing_key': 'customer.%032d' % one}
                for one in range(count)]
    queues = [{'vhost': '/', 'name': 'q%d' % one, 'durable': True} for one in range(QUEUES)]
    with open(path, 'w', encoding='ascii') as out:
        out.write(json.dumps({'queues': queues, 'bindings': bindings}))


def step(node, command, path):
    began = time.monotonic()
    subprocess.run([os.path.join(os.path.dirname(node.binary), 'ringtailctl'), '--data-dir',
                    str(node.data(1)), '-q', command, path], check=True)
    with open('/proc/%d/status' % node.processes[1].pid, encoding='ascii') as status:
        kib = {line.split(':')[0]: int(line.split()[1]) for line in status if line[:2] == 'Vm'}
    print('%s: %.1f s, %d MB of JSON, peak so far %d MiB, resident %d MiB' % (
        command, time.monotonic() - began, os.path.getsize(path) // 10**6, kib['VmHWM'] // 1024,
        kib['VmRSS'] // 1024), flush=True)


def main():
    arguments = arguments_of(
        __doc__, lambda parser: parser.add_argument('--bindings', type=int, default=1_000_000))
    with Replicated(arguments, 1) as first, Replicated(arguments, 1) as second:
        written, exported, again = (first.path(name) for name in ('written', 'exported', 'again'))
        write_definitions(written, arguments.bindings)
        for node, source, target in ((first, written, exported), (second, exported, again)):
            node.start(1, '--shards', '1')
            node.await_ready()
            step(node, 'import_definitions', source)
            step(node, 'export_definitions', target)
            node.kill(1)
        with open(again, 'rb') as result:
            expect(result.read().count(b'"routing_key"'), arguments.bindings, 'the bindings')


if __name__ == '__main__':
    main()
