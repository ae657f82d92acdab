#!/usr/bin/env python3
"""Moving and redriving messages through the HTTP API and ringtailctl, on three nodes."""

import os
import subprocess
import sys
import time
from typing import Any

from support.checks import expect
from support.cluster import arguments_of
from support.moving import (Json, Moving, dead_letters_to, expect_move, expect_text,
                            run_on_one_cluster)
from support.replicated import MIRRORED

BATCH = 1000


def reject_all(cluster: Moving, queue: str, count: int) -> None:
    with cluster.channel() as channel:
        for _ in range(count):
            channel.basic_reject(channel.basic_get(queue)[0].delivery_tag, requeue=False)


def died_in(queue: Any) -> Json:
    return {'x-death': [{'queue': queue, 'reason': 'rejected', 'count': 1}]}


def kept_of(move: Json) -> set[tuple[Any, ...]]:
    return {(one['reason'], one['queue'], one['messages']) for one in move['kept_details']}


def contents(cluster: Moving, queue: str) -> list[Json]:
    return [{key: value for key, value in one.items() if key not in ('position', 'expires_in_ms')}
            for one in cluster.browse(queue)]


def a_move_keeps_order_route_and_properties(cluster: Moving) -> None:
    cluster.declare(2, 'from', MIRRORED)
    cluster.declare(3, 'to', MIRRORED)
    with cluster.channel() as channel:
        channel.queue_bind('from', 'amq.topic', 'eu.#')
    cluster.send('eu.a', range(4000), 'amq.topic', 2000, user_id='guest', expiration='600000',
                 headers={'CC': ['to'], 'nested': {'a': [1, 'b']}}, message_id='m', priority=3)
    cluster.send('eu.b', range(4000, 4003), 'amq.topic', 6_000_000)
    before = contents(cluster, 'from')
    expect_text(cluster.ctl(1, 'move_messages', 'from', '--to', 'to', '--limit', '1500'),
                'Moved 1500 of 1500')
    expect(cluster.numbers('from'), list(range(1500, 4003)), 'the rest')
    expect_text(cluster.ctl(1, 'move_messages', 'from', '--to', 'to', local=True), '2503 of 2503')
    expect((contents(cluster, 'to'), cluster.depth('from')), (before, (0, 0)), 'the messages')
    expect_move(cluster.move('from', 'to'), 'finished', 0)
    expect([line.split('\t')[3:6] for line in cluster.ctl(2, 'list_moves', 'from').splitlines()],
           [['finished', count, count] for count in ('0', '2503', '1500')], 'on another node')
    cluster.await_log(1, "of up to 1500 messages to queue 'to'")
    cluster.await_log(1, "from queue 'from' in vhost '/' finished: 2503 moved")


def a_move_never_overflows_its_destination(cluster: Moving) -> None:
    cluster.declare(2, 'spill')
    for overflow, limit in (('drop-head', {'x-max-length': 30}),
                            ('reject-publish', {'x-max-length-bytes': 300}),
                            ('reject-publish-dlx', {'x-max-length': 30})):
        source = 'into-' + overflow
        cluster.declare(1, source, {'x-delivery-limit': 0})
        cluster.declare(2, overflow, {**limit, **dead_letters_to('spill'), 'x-overflow': overflow})
        cluster.send(overflow, range(10))
        cluster.send(source, range(10, 100))
        expect_text(cluster.ctl(1, 'move_messages', source, '--to', overflow, code=69),
                    f"queue '{overflow}' is full")
        expect(cluster.numbers(overflow), list(range(30)), overflow)
        expect([(int(one['payload']), one['redelivered']) for one in cluster.browse(source)],
               [(number, False) for number in range(30, 100)], 'the source')
    expect(cluster.depth('spill'), (0, 0), 'dead letters')
    with cluster.channel() as channel:
        deliveries = channel.consume('drop-head', auto_ack=True)
        next(deliveries)
        expect_move(cluster.move('into-drop-head', 'drop-head'), 'finished', 70)
        expect([int(next(deliveries)[2][:9]) for _ in range(99)], list(range(1, 100)), 'consumed')


def rejected_publishes_stay_in_the_source(cluster: Moving) -> None:
    cluster.declare(1, 'patient')
    cluster.declare(2, 'strict', {**MIRRORED, 'x-ha-min-in-sync': 4})
    cluster.send('patient', range(50))
    move = cluster.move('patient', 'strict')
    expect((move['state'], move['error']), ('failed', "queue 'strict' rejects publishes"), move)
    expect(cluster.numbers('patient'), list(range(50)), 'the source')


def a_redrive_returns_each_message_to_its_queue_alone(cluster: Moving) -> None:
    cluster.declare(3, 'dead', {**MIRRORED, 'x-delivery-limit': 0})
    with cluster.channel() as channel:
        for name in ('work', 'bystander', 'gone'):
            cluster.declare(2, name, dead_letters_to('dead'))
            channel.queue_bind(name, 'amq.direct', 'gone' if name == 'gone' else 'job')
        cluster.declare(1, 'small', {**dead_letters_to('dead'), 'x-max-length': 2})
        cluster.send('dead', [100])
        cluster.send('gone', [101, 102], 'amq.direct')
        reject_all(cluster, 'gone', 2)
        cluster.await_depth('dead', 3)
        channel.queue_delete('gone')
    cluster.send('job', range(20), 'amq.direct')
    reject_all(cluster, 'work', 20)
    cluster.await_depth('dead', 23)
    cluster.send('small', range(103, 108))
    cluster.await_depth('dead', 26)
    cluster.send('dead', [108], headers=died_in('dead'))
    for headers in (died_in(7), died_in('x' * 300), {'x-death': 'text'}, {'x-death': [1]}):
        cluster.send('dead', [109], headers=headers)
    move = cluster.redrive('dead')
    expect_move(move, 'finished', 20, 11)
    expect(kept_of(move), {('no_x_death', None, 5), ('queue_missing', 'gone', 2),
                           ('queue_full', 'small', 3), ('same_queue', None, 1)}, 'the report')
    expect([(int(one['payload']), one['exchange'], one['routing_key'])
            for one in cluster.browse('work')],
           [(number, 'amq.direct', 'job') for number in range(20)], 'the redriven messages')
    expect((cluster.depth('bystander'), cluster.numbers('small')), ((20, 0), [106, 107]), 'others')
    expect_text(cluster.ctl(1, 'redrive_messages', 'dead', code=69),
                "Kept 2 in the source queue: queue 'gone' does not exist")
    expect([(int(one['payload']), one['redelivered']) for one in cluster.browse('dead')],
           [(number, False) for number in [*range(100, 106), 108] + [109] * 4], 'what stays')


def a_redrive_loop_ends(cluster: Moving) -> None:
    for name, more in (('loop', {}), ('priority-loop', {'x-max-priority': 2})):
        cluster.declare(1, name + '.dead', more)
        cluster.declare(2, name, {**dead_letters_to(name + '.dead'), 'x-message-ttl': 0})
        for priority in range(3):
            cluster.send(name, range(1500 * priority, 1500 * priority + 1500), priority=priority)
        cluster.await_depth(name + '.dead', 4500)
        expect_move(cluster.redrive(name + '.dead'), 'finished', 4500)
        cluster.await_depth(name + '.dead', 4500)
        expect(sorted((int(one['payload']), one['properties']['headers']['x-death'][0]['count'])
                      for one in cluster.browse(name + '.dead')),
               [(number, 2) for number in range(4500)], 'each has died twice')


def deaths_before_a_move_are_no_cycle(cluster: Moving) -> None:
    cluster.declare(1, 'first', {**dead_letters_to('second'), 'x-message-ttl': 0})
    cluster.declare(2, 'second', {**dead_letters_to('last'), 'x-message-ttl': 0})
    cluster.declare(3, 'last')
    cluster.send('first', range(5))
    for _ in range(2):
        cluster.await_depth('last', 5)
        expect_move(cluster.move('last', 'first'), 'finished', 5)
    cluster.await_depth('last', 5)
    deaths = cluster.browse('last')[0]['properties']['headers']['x-death']
    expect([death['count'] for death in deaths], [3, 3], 'the deaths')
    cluster.on('second', 'POST', 'arguments', {'set': dead_letters_to('first')})
    expect_move(cluster.move('last', 'first'), 'finished', 5)
    cluster.await_that('a real cycle is still found', lambda: 'forms a cycle' in cluster.log(2))


def a_redriven_message_has_its_full_delivery_limit(cluster: Moving) -> None:
    cluster.declare(1, 'poison.dead')
    cluster.declare(2, 'poison', {**dead_letters_to('poison.dead'), 'x-delivery-limit': 2})
    cluster.send('poison', [1])
    with cluster.channel() as channel:
        for _ in range(2):
            for _ in range(3):
                channel.basic_nack(channel.basic_get('poison')[0].delivery_tag)
            cluster.await_depth('poison.dead', 1)
            expect_text(cluster.ctl(1, 'redrive_messages', 'poison.dead'), 'Moved 1 of 1')


def bad_requests_are_refused(cluster: Moving) -> None:
    cluster.declare(1, 'a')
    cluster.declare(1, 'b')
    cluster.send('a', range(3), user_id='guest')
    to_b = {'destination': 'b'}
    for status, text, body in (
            (400, 'destination', {}), (400, 'destination', {'destination': 5}),
            (400, 'destination', {'destination': 'x' * 256}), (400, 'differ', {'destination': 'a'}),
            (404, "no queue 'c'", {'destination': 'c'}), (400, 'not 0', {**to_b, 'limit': 0}),
            (400, 'many', {**to_b, 'limit': 'many'}), (400, '1.5', {**to_b, 'limit': 1.5}),
            (400, "'count'", {**to_b, 'count': 1})):
        cluster.refuses(status, text, 'a', 'POST', 'move', body)
    cluster.refuses(400, "'destination'", 'a', 'POST', 'redrive', to_b)
    cluster.refuses(404, 'no running node has move', 'a', 'DELETE', 'moves/1')
    cluster.add_user('no-read', write='.*', read='^b$')
    cluster.add_user('no-write', write='^b$', read='.*')
    cluster.add_user('mover', write='^amq.default$', read='^a$')
    for user, text in (('no-read', "queue 'a'"), ('no-write', 'amq.default')):
        cluster.refuses(401, text, 'a', 'POST', 'move', to_b, user=user)
        cluster.refuses(401, text, 'a', 'POST', 'redrive', user=user)
    expect_text(cluster.ctl(1, 'move_messages', 'a', code=64), '--to')
    expect_text(cluster.ctl(1, 'cancel_move', 'a', code=69), 'No move')
    expect(cluster.depth('a'), (3, 0), 'the source')
    move = cluster.await_move(cluster.on('a', 'POST', 'move', to_b, user='mover'))
    expect_move(move, 'finished', 3)
    for method, rest in (('GET', 'moves'), ('GET', 'moves/' + move['id']),
                         ('DELETE', 'moves/' + move['id'])):
        cluster.refuses(401, 'refused', 'a', method, rest, user='no-read')


def an_alarm_holds_a_move_until_it_is_stopped(cluster: Moving) -> None:
    cluster.add_user('temporary', write='.*', read='.*')
    for name in ('held', 'revoked', 'orphaned', 'resumed', 'sink', 'doomed'):
        cluster.declare(2, name)
        cluster.send(name, range(10))
    cluster.ctl(1, 'set_disk_free_limit', '1000TB')
    try:
        cluster.await_that('an alarm', lambda: not cluster.get(1, 'health/checks/alarms'))
        to_sink = {'destination': 'sink'}
        held = cluster.on('held', 'POST', 'move', to_sink)
        revoked = cluster.on('revoked', 'POST', 'move', to_sink, user='temporary')
        orphaned = cluster.on('orphaned', 'POST', 'move', {'destination': 'doomed'})
        with subprocess.Popen([os.path.join(os.path.dirname(cluster.binary), 'ringtailctl'),
                               '--url', cluster.url(1), 'move_messages', 'resumed', '--to', 'sink'],
                              stdout=subprocess.DEVNULL) as command:
            cluster.await_that('it is blocked', lambda: 'blocked' in cluster.ctl(
                3, 'list_moves', 'resumed'))
            command.kill()
        cluster.refuses(409, held['id'], 'held', 'POST', 'redrive', node=3)
        cluster.ctl(3, 'cancel_move', 'held')
        expect_move(cluster.await_move(held), 'cancelled', 0)
        cluster.api('DELETE', 'users/temporary')
        expect_text(cluster.await_move(revoked)['error'], 'refused')
        cluster.api('DELETE', 'queues/%2F/doomed')
    finally:
        cluster.ctl(1, 'set_disk_free_limit', '50MB')
    expect(cluster.await_move(orphaned)['error'], "queue 'doomed' does not exist", 'the error')
    expect_move(cluster.await_move(cluster.on('resumed', 'GET', 'moves')[0]), 'finished', 10)
    for name in ('held', 'revoked', 'orphaned'):
        expect(cluster.depth(name), (10, 0), name)


def move_and_kill(cluster: Moving, victim: int, mirrored: bool, count: int) -> bool:
    """The move runs on node 1, from a master on node 2 to a master on node 3. Returns whether the
    kill came before its end."""
    source, destination = (f'{end}-{victim}-{mirrored}-{count}' for end in ('from', 'to'))
    for node, name in ((2, source), (3, destination)):
        cluster.declare(node, name, {**(MIRRORED if mirrored else {}), 'x-delivery-limit': 0})
        cluster.await_replicas(name, 3 if mirrored else 1)
    cluster.send(source, range(count))
    move = cluster.on(source, 'POST', 'move', {'destination': destination})
    while (move := cluster.on(source, 'GET', 'moves/' + move['id']))['moved'] == 0:
        expect(move['state'], 'running', move)
    cluster.kill(victim)
    killed_at = time.time() * 1000
    if victim != 1:
        cluster.await_move(move)
    cluster.start_stopped()
    for name in (source, destination):
        cluster.await_replicas(name, 3 if mirrored else 1)
    cluster.await_that('nothing is held', lambda: cluster.depth(source)[1] == 0)
    rest = cluster.move(source, destination)
    arrived = cluster.numbers(destination)
    expect(list(dict.fromkeys(arrived)), list(range(count)), 'the first copy of each message')
    if victim != 2:  # the source's own node also forgets removals that it had not written
        expect(len(arrived) - count <= BATCH, True, f'{len(arrived) - count} duplicates')
    if victim == 1 or not mirrored:
        return bool(rest['moved'] > 0 and move['state'] != 'finished')
    expect(move['state'], 'finished', move)
    return bool(move['ended_at'] > killed_at and rest['moved'] == 0)


def kill_during_a_move(cluster: Moving, victim: int, mirrored: bool) -> None:
    expect(any(move_and_kill(cluster, victim, mirrored, batches * BATCH)
               for batches in (12, 50, 200)), True, 'a kill in the middle of the move')


def killing_the_moving_node_loses_nothing(cluster: Moving) -> None:
    for mirrored in (False, True):
        kill_during_a_move(cluster, 1, mirrored)


def a_move_follows_new_masters(cluster: Moving) -> None:
    for victim in (2, 3):
        kill_during_a_move(cluster, victim, True)


def killing_an_unmirrored_queue_loses_nothing(cluster: Moving) -> None:
    for victim in (2, 3):
        kill_during_a_move(cluster, victim, False)


def a_million_messages(cluster: Moving) -> None:
    cluster.declare(2, 'million', MIRRORED)
    cluster.declare(3, 'million.dead', MIRRORED)
    cluster.declare(1, 'million.parked')
    cluster.backlog(2, 'million', 1_000_000, 200, '--persistent')
    cluster.on('million', 'POST', 'arguments',
               {'set': {**dead_letters_to('million.dead'), 'x-max-length': 0}})
    cluster.await_that('all have died', lambda: cluster.depth('million.dead')[0] == 1_000_000, 120)
    cluster.on('million', 'POST', 'arguments', {'unset': ['x-max-length']})
    expect(len(cluster.ctl_json('browse_queue', 'million.dead', '--skip', '999995')), 5, 'the end')
    for command, source, *flags in (('redrive_messages', 'million.dead'),
                                    ('move_messages', 'million', '--to', 'million.parked')):
        started = cluster.ctl(1, command, source, *flags, '--no-wait').strip()
        move = cluster.await_move({'source': source, 'id': started}, seconds=600)
        expect_move(move, 'finished', 1_000_000)
    cluster.api('DELETE', 'queues/%2F/million')
    stopped = cluster.redrive('million.parked')
    expect_move(stopped, 'failed', 0, 100_000)
    expect(cluster.depth('million.parked'), (1_000_000, 0), 'after a redrive that gave up')


CASES = [a_move_keeps_order_route_and_properties, a_move_never_overflows_its_destination,
         rejected_publishes_stay_in_the_source, a_redrive_returns_each_message_to_its_queue_alone,
         a_redrive_loop_ends, deaths_before_a_move_are_no_cycle,
         a_redriven_message_has_its_full_delivery_limit, bad_requests_are_refused,
         an_alarm_holds_a_move_until_it_is_stopped, killing_the_moving_node_loses_nothing,
         a_move_follows_new_masters, killing_an_unmirrored_queue_loses_nothing]

if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__, lambda parser: parser.add_argument(
        '--million', action='store_true', help='run only the case with a million messages'))
    sys.exit(run_on_one_cluster([a_million_messages] if ARGUMENTS.million else CASES, ARGUMENTS))
