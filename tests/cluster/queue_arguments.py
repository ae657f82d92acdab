#!/usr/bin/env python3
"""Changing the arguments of queues that exist, on three nodes."""

import argparse
import concurrent.futures
import json
import sys

import pika

from support.checks import expect
from support.cluster import arguments_of
from support.fixtures import Single, unpack
from support.moving import Json, Moving, dead_letters_to, expect_text, run_on_one_cluster
from support.replicated import MIRRORED, QUORUM


def change(cluster: Moving, queue: str, arguments: Json, *flags: str) -> str:
    return cluster.ctl(1, 'set_queue_arguments', queue, json.dumps(arguments), *flags)


def declares(cluster: Moving, queue: str, arguments: Json) -> bool:
    try:
        cluster.declare(3, queue, arguments)
    except pika.exceptions.ChannelClosedByBroker as error:
        expect(error.reply_code, 406, 'the refusal')
        return False
    return True


def accepts_publish(cluster: Moving, queue: str) -> bool:
    with cluster.channel() as channel:
        channel.confirm_delivery()
        try:
            channel.basic_publish('', queue, b'999999999')
        except pika.exceptions.NackError:
            return False
    return True


def a_running_queue_follows_its_arguments(cluster: Moving) -> None:
    cluster.declare(1, 'dropped')
    cluster.declare(2, 'live', {'x-custom': 'kept'})
    cluster.send('live', range(10))
    change(cluster, 'live', {**dead_letters_to('dropped'), 'x-max-length': 6})
    cluster.await_depth('dropped', 4)
    change(cluster, 'live', {'x-overflow': 'reject-publish'})
    expect(accepts_publish(cluster, 'live'), False, 'a publish to the full queue')
    change(cluster, 'live', {'x-message-ttl': 50_000}, '--unset', 'x-max-length,x-overflow')
    expect(accepts_publish(cluster, 'live'), True, 'a publish without the limit')
    expect([one['expires_in_ms'] is not None for one in cluster.browse('live')],
           [False] * 6 + [True], 'only the new message expires')
    for node in cluster.addresses:
        expect(cluster.queue('live', node)['arguments'],
               {**dead_letters_to('dropped'), 'x-custom': 'kept', 'x-message-ttl': 50_000}, node)
    cluster.await_log(1, 'arguments changed from {"x-custom":"kept"} to {')
    change(cluster, 'live', {'x-expires': 100})
    cluster.await_that('it expires', lambda: not cluster.queue('live'))


def former_arguments_may_be_declared_until_forgotten(cluster: Moving) -> None:
    def limit(length: int) -> Json:
        return {'x-max-length': length}
    cluster.declare(2, 'old', limit(100))
    exported = cluster.api('GET', 'definitions/%2F')
    for length in [*range(101, 112), 111, 110, 111]:
        cluster.on('old', 'POST', 'arguments', {'set': limit(length)})
    accepted = [length for length in range(99, 113) if declares(cluster, 'old', limit(length))]
    expect(accepted, [100, *range(105, 112)], 'the first set and the latest ones')
    expect(declares(cluster, 'old', {}), False, 'a set that it never had')
    cluster.api('PUT', 'queues/%2F/old', {'durable': True, 'arguments': limit(100)})
    cluster.api('POST', 'definitions/%2F', exported)
    expect(cluster.queue('old')['arguments'], limit(111), 'after declarations and an import')
    expect(cluster.queue('old')['former_arguments'][0], limit(100), 'the listing')
    cluster.ctl(2, 'set_queue_arguments', 'old', '--forget-former', local=True)
    expect([declares(cluster, 'old', limit(length)) for length in (100, 110, 111)],
           [False, False, True], 'after forgetting')
    expect('former_arguments' in cluster.queue('old'), False, 'the listing')


def mirrors_follow_and_restarts_keep_the_change(cluster: Moving) -> None:
    cluster.declare(2, 'grown')
    cluster.send('grown', range(100))
    change(cluster, 'grown', MIRRORED)
    cluster.await_replicas('grown', 3)
    change(cluster, 'grown', {'x-ha-min-in-sync': 4})
    expect(accepts_publish(cluster, 'grown'), False, 'a publish below the minimum')
    change(cluster, 'grown', {'x-max-length': 100}, '--unset', 'x-ha-min-in-sync')
    cluster.kill(2)
    cluster.send('grown', [100])
    expect(cluster.numbers('grown'), list(range(1, 101)), 'under the new master')
    change(cluster, 'grown', {'x-ha-policy': 'nodes',
                              'x-ha-policy-params': [cluster.name(2), cluster.name(3)]})
    cluster.start_stopped()
    cluster.await_replicas('grown', 2)
    cluster.ctl(1, 'set_queue_arguments', 'grown', '--unset', 'x-ha-policy,x-ha-policy-params')
    cluster.await_replicas('grown', 1)
    for node in cluster.addresses:
        cluster.stop(node)
    cluster.start_stopped()
    cluster.await_depth('grown', 100)
    cluster.send('grown', [101])
    expect(cluster.numbers('grown'), list(range(2, 102)), 'after a restart')
    expect(declares(cluster, 'grown', {}), True, 'the first declaration')


def a_quorum_queue_keeps_its_replicas(cluster: Moving) -> None:
    cluster.declare(1, 'quorum', QUORUM)
    cluster.await_replicas('quorum', 3)
    change(cluster, 'quorum', {'x-delivery-limit': 5})
    state = cluster.queue('quorum')
    expect((state['type'], len(state['members']), state['delivery_limit']), ('quorum', 3, 5), state)
    expect(declares(cluster, 'quorum', QUORUM), True, 'the first declaration')
    cluster.refuses(400, 'add_member', 'quorum', 'POST', 'arguments', {'set': MIRRORED})


def concurrent_changes_are_all_applied(cluster: Moving) -> None:
    cluster.declare(1, 'raced')
    wanted = {'x-max-length': 1, 'x-message-ttl': 2, 'x-delivery-limit': 3}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for request in [pool.submit(cluster.on, 'raced', 'POST', 'arguments', {'set': {key: node}},
                                    node=node) for key, node in wanted.items()]:
            request.result()
    expect(cluster.queue('raced')['arguments'], wanted, 'the arguments')


def bad_changes_are_refused(cluster: Moving) -> None:
    cluster.declare(1, 'fixed', {'x-max-length': 5})
    for text, body in (
            ('nothing to change', {}), ("'arguments'", {'arguments': {}}),
            ("'x-max-priority' cannot", {'set': {'x-max-priority': 3}}),
            ("'x-queue-type' cannot", {'unset': ['x-queue-type']}),
            ('value_negative', {'set': {'x-message-ttl': -1}}),
            ('expected integer', {'set': {'x-max-length': 'ten'}}),
            ('invalid_overflow', {'set': {'x-overflow': 'spill'}}),
            ('no_dlx', {'set': {'x-dead-letter-routing-key': 'k'}}),
            ('both set and unset', {'set': {'x-expires': 1}, 'unset': ['x-expires']}),
            ("needs x-ha-policy 'nodes'", {'set': {'x-ha-policy-params': [cluster.name(1)]}}),
            ("'n@typo'", {'set': {'x-ha-policy': 'nodes', 'x-ha-policy-params': ['n@typo']}})):
        cluster.refuses(400, text, 'fixed', 'POST', 'arguments', body)
    expect_text(cluster.ctl(1, 'set_queue_arguments', 'fixed', '[1]', code=65), 'JSON object')
    expect_text(cluster.ctl(1, 'set_queue_arguments', 'none', '--forget-former', code=69), 'none')
    cluster.add_user('user', write='.*', read='.*')
    cluster.add_user('owner', configure='^fixed$', read='^fixed$', write='^allowed$')
    cluster.refuses(401, "queue 'fixed'", 'fixed', 'POST', 'arguments',
                    {'unset': ['x-max-length']}, user='user')
    cluster.refuses(401, "exchange 'other'", 'fixed', 'POST', 'arguments',
                    {'set': {'x-dead-letter-exchange': 'other'}}, user='owner')
    expect(cluster.queue('fixed')['arguments'], {'x-max-length': 5}, 'the arguments')
    cluster.on('fixed', 'POST', 'arguments', {'set': {'x-dead-letter-exchange': 'allowed'}},
               user='owner')
    cluster.ctl(1, 'set_policy', 'low', '^fixed$', '{"max-length": 3}')
    expect_text(change(cluster, 'fixed', {'x-max-length': 9}), 'a policy sets max-length to 3')


def an_upgraded_node_needs_the_feature_flag(cluster: Moving) -> None:
    commands = (('browse_queue', 'plain'), ('redrive_messages', 'quorum', '--no-wait'),
                ('move_messages', 'plain', '--to', 'mirrored'),
                ('set_queue_arguments', 'plain', '{"x-max-length": 5}'))
    with Single(argparse.Namespace(broker_binary=cluster.binary, slow=cluster.slow,
                                   keep=cluster.keep)) as node:
        unpack(node, 'level-2')
        node.start_stopped()
        for words in commands:
            expect_text(node.ctl(1, *words, code=65), 'enable_feature_flag relocation')
        node.ctl(1, 'enable_feature_flag', 'relocation')
        for words in commands:
            node.ctl(1, *words)
        expect(node.queue('mirrored')['messages'], 2 * 119, 'the moved messages')


CASES = [a_running_queue_follows_its_arguments, former_arguments_may_be_declared_until_forgotten,
         a_quorum_queue_keeps_its_replicas, concurrent_changes_are_all_applied,
         bad_changes_are_refused, mirrors_follow_and_restarts_keep_the_change,
         an_upgraded_node_needs_the_feature_flag]

if __name__ == '__main__':
    sys.exit(run_on_one_cluster(CASES, arguments_of(__doc__)))
