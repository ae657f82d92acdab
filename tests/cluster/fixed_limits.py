#!/usr/bin/env python3
"""The limits of docs/reference/limits.md on metadata changes, moves and redrives, on a node with a
low memory watermark."""
# run_all: group=access

import sys

from support.bridging import refusal
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.moving import Moving, expect_move, expect_text


def a_metadata_change_is_limited(node):
    def put(size):
        node.api('PUT', 'global-parameters/large', {'value': 'x' * size})
    expect_text(refusal(lambda: put(4 << 20)), '4194304')
    expect(node.get(1, 'global-parameters/large'), None, 'the refused parameter')
    put(4_000_000)
    node.api('DELETE', 'global-parameters/large')


def running_moves_are_limited(node):
    """A disk alarm keeps them running."""
    to_sink = {'destination': 'sink'}
    sources = [f'source{number}' for number in range(17)]
    node.declare(1, 'sink')
    for name in sources:
        node.declare(1, name)
        node.send(name, [1])
    node.ctl(1, 'set_disk_free_limit', '1000TB')
    try:
        node.await_that('an alarm', lambda: not node.get(1, 'health/checks/alarms'))
        moves = [node.on(name, 'POST', 'move', to_sink) for name in sources[:16]]
        node.refuses(409, moves[0]['id'], sources[0], 'POST', 'redrive')
        node.refuses(503, 'already runs 16 moves', sources[16], 'POST', 'move', to_sink)
    finally:
        node.ctl(1, 'set_disk_free_limit', '1MB')
    for move in moves:
        expect_move(node.await_move(move), 'finished', 1)
    expect_move(node.move(sources[16], 'sink'), 'finished', 1)


def a_redrive_passes_over_a_limited_number_of_messages(node):
    node.declare(1, 'alive')
    node.backlog(1, 'alive', 101_000, 20)
    stopped = node.redrive('alive')
    expect_move(stopped, 'failed', 0, 100_000)
    expect_text(stopped['error'], 'passing over 100000 messages')
    node.await_depth('alive', 101_000)
    node.send('alive', [1])
    node.await_depth('alive', 101_001)


def main():
    arguments = arguments_of(__doc__)
    with Moving(arguments, 1) as node:
        with open(node.path('cluster.conf'), 'a', encoding='ascii') as config:
            config.write('vm_memory_high_watermark.absolute = 64MiB\n')
        node.start_stopped()
        node.only = arguments.only
        return run_cases([a_metadata_change_is_limited, running_moves_are_limited,
                          a_redrive_passes_over_a_limited_number_of_messages], node)


if __name__ == '__main__':
    sys.exit(main())
