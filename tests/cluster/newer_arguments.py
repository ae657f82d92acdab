#!/usr/bin/env python3
"""RabbitMQ 4's x-local-random and policy keys on three nodes: failover, restarts and the feature
flag. tests/arguments compares their plain behaviour with RabbitMQ's."""

import argparse
import json
import sys

import pika

from support.checks import Wrong, expect
from support.cluster import arguments_of
from support.fixtures import Single, unpack
from support.moving import Json, Moving, expect_text, run_on_one_cluster
from support.replicated import MIRRORED, QUORUM


def local_random(cluster: Moving, name: str, homes: dict[str, int], arguments: Json | None = None,
                 exchange_arguments: Json | None = None) -> None:
    """An exchange, and queues on these nodes that are bound to it."""
    with cluster.channel() as channel:
        channel.exchange_declare(name, 'x-local-random', durable=True, arguments=exchange_arguments)
        for queue, node in homes.items():
            cluster.declare(node, queue, arguments)
            channel.queue_bind(queue, name, '')


def returned(cluster: Moving, node: int, exchange: str, count: int = 40) -> int:
    """Publishes over several connections, and so shards; the number of unroutable messages."""
    unroutable = 0
    for _ in range(4):
        with cluster.channel(node) as channel:
            channel.confirm_delivery()
            for _ in range(count // 4):
                try:
                    channel.basic_publish(exchange, 'ignored', b'', mandatory=True)
                except pika.exceptions.UnroutableError:
                    unroutable += 1
    return unroutable


def purged(cluster: Moving, *queues: str, node: int = 1) -> list[int]:
    with cluster.channel(node) as channel:
        return [channel.queue_purge(queue).method.message_count for queue in queues]


def put_policy(cluster: Moving, kind: str, name: str, definition: Json, **more: object) -> None:
    cluster.api('PUT', f'{kind}/%2F/{name}',
                {'pattern': f'^{name}', 'definition': definition, **more})


def each_node_publishes_to_its_own_queues(cluster: Moving) -> None:
    local_random(cluster, 'rpc', {'one-a': 1, 'one-b': 1, 'two': 2})
    with cluster.channel() as channel:
        channel.exchange_declare('front', 'fanout')
        channel.exchange_bind('rpc', 'front', '')
    for exchange in ('rpc', 'front'):
        expect([returned(cluster, node, exchange) for node in (1, 2, 3)], [0, 0, 40], exchange)
        first, second, other = purged(cluster, 'one-a', 'one-b', 'two')
        expect((first + second, min(first, second) > 0, other), (40, True, 40), exchange)


def a_node_without_a_queue_uses_the_alternate_exchange(cluster: Moving) -> None:
    local_random(cluster, 'near', {'near': 2}, None, {'alternate-exchange': 'amq.fanout'})
    cluster.declare(2, 'far')
    with cluster.channel() as channel:
        channel.queue_bind('far', 'amq.fanout')
    expect((returned(cluster, 2, 'near', 8), returned(cluster, 3, 'near', 4)), (0, 0), 'returns')
    expect(purged(cluster, 'near', 'far'), [8, 4], 'the messages')


def dead_letters_stay_on_the_node_of_their_queue(cluster: Moving) -> None:
    local_random(cluster, 'dlx', {'dead-1': 1, 'dead-3': 3})
    cluster.declare(3, 'dying', {'x-message-ttl': 0, 'x-dead-letter-exchange': 'dlx'})
    cluster.send('dying', range(20))
    cluster.await_depth('dead-3', 20)
    expect(purged(cluster, 'dead-1'), [0], "the queue on the publisher's node")


def a_delaying_exchange_cannot_be_local(cluster: Moving) -> None:
    try:
        with cluster.channel() as channel:
            channel.exchange_declare('later', 'x-delayed-message',
                                     arguments={'x-delayed-type': 'x-local-random'})
    except pika.exceptions.ChannelClosedByBroker as error:
        expect_text(error.reply_text, "'x-local-random' can't be used for 'x-delayed-type'")
    else:
        raise Wrong('the exchange was declared')


def a_mirrored_queue_is_local_where_its_master_is(cluster: Moving) -> None:
    local_random(cluster, 'moving', {'moving': 3}, MIRRORED)
    cluster.await_replicas('moving')
    expect([returned(cluster, node, 'moving', 4) for node in (1, 2, 3)], [4, 4, 0], 'before')
    cluster.kill(3)
    cluster.await_that('another master', lambda: all(
        queue.get('state') == 'running' and queue['node'] != cluster.name(3)
        for queue in (cluster.queue('moving', 1), cluster.queue('moving', 2))))
    cluster.start_stopped()
    cluster.await_replicas('moving')
    master = cluster.queue('moving')['node']
    expect([returned(cluster, node, 'moving', 4) for node in (1, 2, 3)],
           [0 if cluster.name(node) == master else 4 for node in (1, 2, 3)], 'after')
    expect(purged(cluster, 'moving'), [8], 'the messages')


def a_target_group_size_only_grows_a_group(cluster: Moving) -> None:
    alone = {**QUORUM, 'x-quorum-initial-group-size': 1}
    cluster.declare(1, 'sized-old', alone)
    cluster.send('sized-old', range(50))
    cluster.declare(1, 'sized-full', QUORUM)
    put_policy(cluster, 'operator-policies', 'sized', {'target-group-size': 2})
    cluster.declare(1, 'sized-new', alone)
    for queue, replicas in (('sized-old', 2), ('sized-new', 2), ('sized-full', 3)):
        cluster.await_replicas(queue, replicas)
    removed = cluster.queue('sized-old')['slave_nodes']
    cluster.ctl(1, 'delete_member', 'sized-old', removed[0])
    cluster.await_that('the spare node has a replica', lambda: cluster.queue('sized-old').get(
        'synchronised_slave_nodes') not in (removed, [], None))
    cluster.await_replicas('sized-old', 2)
    cluster.api('DELETE', 'operator-policies/%2F/sized')
    cluster.await_replicas('sized-old', 2)
    expect(cluster.numbers('sized-old'), list(range(50)), 'the messages')


def everything_survives_a_restart(cluster: Moving) -> None:
    local_random(cluster, 'kept', {'kept': 2})
    put_policy(cluster, 'policies', 'kept', {'max-length-bytes': 0}, **{'apply-to': 'streams'})
    for node in cluster.addresses:
        cluster.stop(node)
    cluster.start_stopped()
    expect(cluster.api('GET', 'policies/%2F/kept', node=3)['apply-to'], 'streams', 'the target')
    exported = cluster.api('GET', 'definitions')
    cluster.api('DELETE', 'policies/%2F/kept')
    cluster.api('DELETE', 'exchanges/%2F/kept')
    cluster.api('POST', 'definitions', exported)
    expect(cluster.api('GET', 'policies/%2F/kept')['apply-to'], 'streams', 'the imported target')
    expect(cluster.queue('kept').get('policy') or None, None, "the queue's policy")
    expect([returned(cluster, node, 'kept', 4) for node in (1, 2, 3)], [4, 0, 4], 'returns')


def what_has_no_effect_is_logged_once(cluster: Moving) -> None:
    put_policy(cluster, 'policies', 'idle-classic', {'queue-master-locator': 'random'})
    cluster.declare(1, 'idle-classic', {'x-max-priority': 0,
                                        'x-queue-master-locator': 'client-local'})
    for number in range(2):
        cluster.declare(1, f'idle{number}', {**QUORUM, 'x-consumer-timeout': '1000',
                                             'x-quorum-target-group-size': 0,
                                             'x-overflow': 'reject-publish'})
        with cluster.channel() as channel:
            channel.basic_consume('idle0', print,
                                  arguments={'x-stream-filter': 'a', 'x-priority': 2**31})
        put_policy(cluster, 'policies', 'unused', {
            'shards-per-node': 2, 'consumer-timeout': 0, 'target-group-size': 0,
            'queue-leader-locator': 'balanced', 'federation-upstream': 'a',
            'federation-upstream-set': 'all'})
    put_policy(cluster, 'policies', 'idle', {'overflow': 'drop-head'})
    put_policy(cluster, 'policies', 'unused', {'max-age': '1D', 'max-length': 1})
    for text in ("policy 'unused' in vhost '/': the policy matches no queue",
                 "'idle0' in vhost '/': x-consumer-timeout has no effect", 'x-stream-filter and',
                 'x-quorum-target-group-size has no effect', 'x-overflow overrides', 'of 0 selects',
                 'shards-per-node and', 'target-group-size of 0', 'use only that key',
                 'x-max-priority of 0', 'x-priority is limited', 'master-locator overrides',
                 'only the first of federation-upstream'):
        cluster.await_log(1, text)
        expect(cluster.log(1).count(text), 1, text)


def a_policy_that_queues_skip_gets_a_warning(cluster: Moving) -> None:
    none = 'Warning: the policy matches no queue: '
    classic = 'classic queues skip it because of '
    quorum = 'quorum queues skip it because of '
    only_quorum = 'Warning: classic queues skip the whole policy because of '
    for_queues = 'Warning: apply-to is exchanges, so the keys for queues have no effect: '
    strategy: Json = {'dead-letter-strategy': 'at-least-once'}
    mirrors: Json = {'ha-mode': 'all'}
    limit: Json = {'delivery-limit': 2}
    both = f'{none}{classic}delivery-limit, and {quorum}ha-mode'
    cluster.declare(1, 'skip-classic')
    cluster.declare(1, 'skip-quorum', QUORUM)
    for kind, target, definition, warning, matched in (
            ('policy', 'all', mirrors | limit, both, []),
            ('operator_policy', 'queues', mirrors | limit, both, []),
            ('policy', 'classic_queues', limit, f'{none}{classic}delivery-limit', []),
            ('policy', 'quorum_queues', {'queue-mode': 'lazy'}, f'{none}{quorum}queue-mode', []),
            ('policy', 'queues', limit, only_quorum + 'delivery-limit', ['quorum']),
            ('policy', 'all', {'max-in-memory-bytes': 1}, only_quorum + 'max-in-memory-bytes',
             ['quorum']),
            ('operator_policy', 'queues', {'target-group-size': 3},
             only_quorum + 'target-group-size', ['quorum']),
            ('policy', 'queues', {'target-group-size': 3}, '', ['classic', 'quorum']),
            ('policy', 'classic_queues', {'queue-leader-locator': 'balanced'}, '', []),
            ('policy', 'exchanges', {'alternate-exchange': 'other'}, '', []),
            ('policy', 'exchanges', {'federation-upstream-set': 'all'}, '', []),
            ('policy', 'exchanges', mirrors, for_queues + 'ha-mode', []),
            ('policy', 'exchanges', strategy | {'alternate-exchange': 'other', 'max-length': 1},
             for_queues + 'dead-letter-strategy, max-length', []),
            ('policy', 'queues', {'alternate-exchange': 'other'},
             'Warning: alternate-exchange has no effect unless apply-to is exchanges or all',
             ['classic', 'quorum']),
            ('policy', 'all', {'alternate-exchange': 'other'}, '', ['classic', 'quorum']),
            ('policy', 'all', mirrors | strategy,
             f'{none}{classic}dead-letter-strategy, and {quorum}ha-mode', []),
            ('policy', 'classic_queues', strategy, f'{none}{classic}dead-letter-strategy', []),
            ('policy', 'quorum_queues', limit, '', ['quorum']),
            ('policy', 'all', mirrors, '', ['classic'])):
        what = f'{kind} for {target}: {definition}'
        expect(cluster.ctl(1, 'set_' + kind, '--apply-to', target, 'skip', '^skip-',
                           json.dumps(definition)).strip(), warning, what)
        expect([name for name in ('classic', 'quorum') if cluster.queue('skip-' + name).get(kind)],
               matched, what)
        cluster.ctl(1, 'clear_' + kind, 'skip')
    cluster.await_log(1, "policy 'skip' in vhost '/': " + both.removeprefix('Warning: '))


def an_upgraded_node_needs_the_feature_flag(cluster: Moving) -> None:
    def policy(command: str, definition: Json, *flags: str) -> list[str]:
        return [command, *flags, 'new', '^none', json.dumps(definition)]

    commands = [policy('set_operator_policy', {'target-group-size': 3}),
                policy('set_operator_policy', {'queue-master-locator': 'random'}),
                policy('set_policy', {'queue-master-locator': 'balanced'}),
                policy('set_policy', {'stream-filter-size-bytes': 32}),
                policy('set_policy', {'max-length-bytes': 1}, '--apply-to', 'streams')]

    def declare_exchange() -> str:
        try:
            with node.connect(1) as connection:
                connection.channel().exchange_declare('new', 'x-local-random')
        except pika.exceptions.ChannelClosedByBroker as error:
            return error.reply_text
        return 'declared'

    with Single(argparse.Namespace(broker_binary=cluster.binary, slow=cluster.slow,
                                   keep=cluster.keep)) as node:
        unpack(node, 'release-0.2.0')
        node.start_stopped()
        expect_text(declare_exchange(), 'needs the feature flag loss_protection')
        for words in commands:
            expect_text(node.ctl(1, *words, code=69), 'needs the feature flag loss_protection')
        node.ctl(1, 'enable_feature_flag', 'loss_protection')
        expect(declare_exchange(), 'declared', 'the exchange')
        for words in commands:
            node.ctl(1, *words)


CASES = [what_has_no_effect_is_logged_once, a_policy_that_queues_skip_gets_a_warning,
         each_node_publishes_to_its_own_queues,
         a_node_without_a_queue_uses_the_alternate_exchange,
         dead_letters_stay_on_the_node_of_their_queue, a_delaying_exchange_cannot_be_local,
         a_mirrored_queue_is_local_where_its_master_is, a_target_group_size_only_grows_a_group,
         everything_survives_a_restart, an_upgraded_node_needs_the_feature_flag]

if __name__ == '__main__':
    sys.exit(run_on_one_cluster(CASES, arguments_of(__doc__)))
