#!/usr/bin/env python3
"""Browsing queues through the HTTP API and ringtailctl, on three nodes."""

import base64
import concurrent.futures
import json
import sys

import pika

from support.checks import expect
from support.cluster import arguments_of
from support.moving import Moving, expect_text, run_on_one_cluster
from support.replicated import MIRRORED, flip


def a_paged_priority_queue_is_listed_in_delivery_order(cluster: Moving) -> None:
    cluster.declare(2, 'long', {**MIRRORED, 'x-max-priority': 5})
    for start in range(0, 9000, 1000):
        cluster.send('long', range(start, start + 1000), size=2000, priority=start // 1000 % 3)
    wanted = sorted(range(9000), key=lambda number: -(number // 1000 % 3))
    cluster.await_that('paging', lambda: cluster.queue('long')['messages_paged_out'] > 5000)
    expect(cluster.numbers('long', count=777), wanted, 'through another node')
    for skip in (0, 2999, 3000, 8999):
        page = cluster.on('long', 'GET', f'messages?skip={skip}&count=1&truncate=9', node=2)
        expect((int(page['messages'][0]['payload']), page['skipped'], page['next'] is None),
               (wanted[skip], skip, skip == 8999), 'a skip')
    page = cluster.on('long', 'GET', 'messages?skip=20000')
    expect((page['messages'], page['skipped'], page['next']), ([], 9000, None), 'past the end')
    with cluster.channel(3) as channel:
        deliveries = channel.consume('long', auto_ack=True)
        got = [next(deliveries) for _ in wanted]
    expect([(int(body[:9]), method.redelivered) for method, _, body in got],
           [(number, False) for number in wanted], 'the deliveries')


def a_cursor_outlives_failovers_and_restarts(cluster: Moving) -> None:
    cluster.declare(2, 'kept', MIRRORED)
    cluster.await_replicas('kept')
    cluster.send('kept', range(4000), size=3000)
    cursor = cluster.on('kept', 'GET', 'messages?skip=2990&count=10')['next']

    def check() -> None:
        page = cluster.on('kept', 'GET', f'messages?after={cursor}&count=2&truncate=9')
        expect([int(one['payload']) for one in page['messages']], [3000, 3001], 'the next page')
        expect(cluster.numbers('kept'), list(range(4000)), 'all pages')
    cluster.kill(2)
    cluster.await_that('a new master', lambda: cluster.queue('kept')['node'] != cluster.name(2))
    check()
    for node in (1, 3):
        cluster.kill(node)
    cluster.start_stopped()
    cluster.await_replicas('kept')
    check()


def flags_counts_and_expiry_are_shown_and_left_alone(cluster: Moving) -> None:
    cluster.declare(3, 'flags', {'x-delivery-limit': 1, 'x-message-ttl': 600_000})
    cluster.send('flags', range(300), size=50_000)
    with cluster.channel() as channel:
        tags = [channel.basic_get('flags')[0].delivery_tag for _ in range(200)]
        for tag in reversed(tags[1:]):
            channel.basic_nack(tag)
        cluster.await_that('they are requeued', lambda: cluster.depth('flags') == (299, 1))
        wanted = [(number, number < 200, int(number < 200)) for number in range(1, 300)]
        for count in (7, 1000):
            listed = cluster.browse('flags', count)
            expect([(int(one['payload']), one['redelivered'], one['delivery_count'])
                    for one in listed], wanted, 'the flags')
            expect(all(300_000 < one['expires_in_ms'] < 600_100 for one in listed), True, 'TTLs')
        method, properties, _ = channel.basic_get('flags')
        expect((method.redelivered, properties.headers), (True, {'x-delivery-count': 1}), 'a get')


def browsing_does_not_keep_an_unused_queue(cluster: Moving) -> None:
    cluster.declare(1, 'unused', {'x-expires': 700})
    path = 'queues/%2F/unused/messages'
    expect(cluster.get(1, path)['messages'], [], 'an empty queue')
    cluster.await_that('it expires', lambda: cluster.get(1, path) is None)


def pages_have_no_gaps_while_the_queue_is_used(cluster: Moving) -> None:
    cluster.declare(2, 'busy')
    cluster.send('busy', range(6000), size=2000)

    def use() -> None:
        with cluster.channel() as channel:
            for start in range(6000, 9000, 500):
                cluster.send('busy', range(start, start + 500), size=2000)
                for _ in range(300):
                    channel.basic_get('busy', auto_ack=True)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        user = pool.submit(use)
        while True:
            seen = cluster.numbers('busy', count=300)
            expect(seen, sorted(set(seen)), 'the order')
            stable = [number for number in seen if number >= 1800]
            expect(stable, list(range(1800, max(6000, seen[-1] + 1))), 'unconsumed messages')
            if user.done():
                return user.result()


def bodies_are_truncated_and_encoded(cluster: Moving) -> None:
    cluster.declare(2, 'bodies')
    bodies = ['é'.encode() * 10, b'\xff\x00binary', b'x' * 12_000_000, b'', b'\x1b[2J\ta\nb']
    with cluster.channel() as channel:
        channel.confirm_delivery()
        for body in bodies:
            channel.basic_publish('', 'bodies', body, pika.BasicProperties(headers={'k': 1}))
    listed = cluster.on('bodies', 'GET', 'messages?truncate=5&count=4')['messages']
    expect([(one['payload'], one['payload_bytes'], one['truncated']) for one in listed],
           [('éé', 20, True), ('/wBiaW4=', 8, True), ('xxxxx', 12_000_000, True), ('', 0, False)],
           'the payloads')
    expect(listed[0]['properties'], {'headers': {'k': 1}}, 'the properties')
    page = cluster.on('bodies', 'GET', 'messages?truncate=99999999&encoding=base64')
    expect([base64.b64decode(one['payload']) for one in page['messages']] == bodies[:3]
           and page['next'] is not None, True, 'a large body ends its page')
    line = cluster.ctl(1, 'browse_queue', 'bodies', '--skip', '4', 'payload', local=True)
    expect((line.count('\n'), '\x1b' in line), (1, False), 'control characters')
    output = cluster.ctl(1, '--formatter', 'json', 'browse_queue', 'bodies')
    warning, rows = output.split('\n', 1)
    expect('truncated to 50000 bytes' in warning, True, 'the warning')
    expect(len(json.loads(rows)[2]['payload']), 50_000, 'JSON')


def the_command_pages(cluster: Moving) -> None:
    cluster.declare(3, 'odd/name ?')
    cluster.send('odd/name ?', range(25_000))
    lines = cluster.ctl(1, 'browse_queue', 'odd/name ?', '--skip', '21000', '--limit', '2500',
                        'payload').split()
    expect(lines, [f'{number:09}.' for number in range(21_000, 23_500)], 'the lines')
    expect(len(cluster.ctl(1, 'browse_queue', 'odd/name ?').splitlines()), 20, 'the default')
    expect_text(cluster.ctl(1, 'browse_queue', 'none', code=69), "no queue 'none'")
    expect_text(cluster.ctl(1, 'browse_queue', 'q', '-p', 'none', code=65), 'does not exist')
    expect_text(cluster.ctl(1, 'browse_queue', 'q', 'colour', code=65), "no column 'colour'")
    expect_text(cluster.ctl(1, 'browse_queue', 'q', '--limit', '0', code=64), 'at least 1')


def bad_requests_are_refused(cluster: Moving) -> None:
    cluster.declare(3, 'guarded')
    for query, text in (('count=0', 'from 1 to 1000'), ('count=1001', '1001'), ('skip=-1', "'-1'"),
                        ('after=x', "'x'"), ('truncate=', 'truncate'), ('encoding=hex', "'hex'"),
                        (f'after={2 ** 63}', 'position'), (f'skip={2 ** 64}', 'skip')):
        cluster.refuses(400, text, 'guarded', 'GET', f'messages?{query}')
    expect(cluster.on('guarded', 'GET', f'messages?after={2 ** 63 - 1}')['messages'], [], 'a page')
    cluster.add_user('reader', read='^guarded$')
    cluster.add_user('writer', configure='.*', write='.*')
    expect(cluster.on('guarded', 'GET', 'messages', user='reader')['messages'], [], 'with read')
    for queue in ('guarded', 'none'):
        cluster.refuses(401, 'refused', queue, 'GET', 'messages', user='writer')
    with cluster.channel() as channel:
        channel.queue_declare('mine', exclusive=True)
        cluster.refuses(400, 'exclusive', 'mine', 'GET', 'messages')
        channel.exchange_declare('later', 'x-delayed-message',
                                 arguments={'x-delayed-type': 'direct'})
    cluster.refuses(400, 'later', 'amq.delayed.later', 'GET', 'messages')
    cluster.kill(3)
    cluster.refuses(503, 'down', 'guarded', 'GET', 'messages')


def a_damaged_segment_fails_only_the_page(cluster: Moving) -> None:
    cluster.declare(1, 'damaged')
    cluster.send('damaged', range(100_000, 106_000), size=2000)

    def damage() -> bool:
        for path in cluster.data(1).glob('queues/*/*.seg'):
            if (at := path.read_bytes().find(b'000103000.')) >= 0:
                flip(path, at)
                return True
        return False
    cluster.await_that('the message is in a segment', damage)
    cluster.refuses(503, 'cannot be read', 'damaged', 'GET', 'messages?skip=3000')
    with cluster.channel() as channel:
        expect(channel.basic_get('damaged')[2][:9], b'000100000', 'the head')


CASES = [a_paged_priority_queue_is_listed_in_delivery_order,
         flags_counts_and_expiry_are_shown_and_left_alone, browsing_does_not_keep_an_unused_queue,
         pages_have_no_gaps_while_the_queue_is_used, bodies_are_truncated_and_encoded,
         the_command_pages, a_cursor_outlives_failovers_and_restarts, bad_requests_are_refused,
         a_damaged_segment_fails_only_the_page]

if __name__ == '__main__':
    sys.exit(run_on_one_cluster(CASES, arguments_of(__doc__)))
