#!/usr/bin/env python3
"""What operators do with retries, groups, deduplication and paused queues, on three nodes:
declarations, policies, figures, moves and the feature flag."""

import argparse
import functools
import sys
import urllib.request
from collections.abc import Callable
from typing import Any

import pika

from support.checks import Wrong, expect, expect_in
from support.cluster import arguments_of
from support.fixtures import Single, unpack
from support.http_api import Refused, call_api
from support.migrating import BulkClient, Message, encode
from support.moving import Json, Moving, dead_letters_to, expect_move, run_on_one_cluster
from support.ports import free_ports
from support.replicated import MIRRORED, QUORUM, body_of

RETRY = {'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 600_000}
GROUPS = {'x-message-group-header': 'key'}
WINDOW = {'x-message-deduplication': True, 'x-cache-size': 2, 'x-deduplication-header': 'key'}
NEEDS_FLAG = 'needs the feature flag queue_features'


class Featured(Moving):
    def __init__(self, arguments: argparse.Namespace, size: int = 3) -> None:
        super().__init__(arguments, size)
        self.arguments = arguments
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as config:
            config.write(f'prometheus.tcp.port = {self.metrics_port}\n'
                         'event_exchange.enabled = true\n')

    def make_ports(self) -> tuple[int, int]:
        amqp, cluster, self.management, self.metrics_port = free_ports(self.addresses.values(), 4)
        return amqp, cluster

    def await_figures(self, queue: str, **wanted: Any) -> None:
        """Of a queue on node 2: in the API and the command of other nodes, and in its metrics."""
        self.await_that(f'{queue} has {wanted}',
                        lambda: wanted.items() <= self.queue(queue).items())
        expect(self.rows(3, 'name', *wanted)[queue],
               [str(value).lower() for value in wanted.values()], 'the columns')
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f'http://{self.addresses[2]}:{self.metrics_port}/metrics/per-object'
        with direct.open(url) as response:
            metrics = response.read().decode().splitlines()
        for name, value in wanted.items():
            line = f'ringtail_queue_{name}{{vhost="/",queue="{queue}"}} {int(value)}'
            expect(line in metrics, True, line)

    def findings(self, queue: str) -> dict[str, bool]:
        """By cause: whether it is a problem."""
        found = self.on(queue, 'GET', 'explanation')['findings']
        return {one['cause']: one['problem'] for one in found}

    def send_keys(self, queue: str, keys: str) -> None:
        for number, key in enumerate(keys):
            self.send(queue, [number], headers={'key': key})


def refusal(action: Callable[..., Any], *arguments: Any) -> str:
    try:
        action(*arguments)
    except (Refused, pika.exceptions.ChannelClosedByBroker) as error:
        return str(error) if isinstance(error, Refused) else error.reply_text
    raise Wrong(f'{arguments} was accepted')


def arguments_that_would_do_nothing_are_refused(cluster: Featured) -> None:
    cluster.declare(1, 'changed')
    for arguments, text in [
        ({'x-delayed-retry-type': 'often'},
         "must be disabled, all, failed or returned, got the text 'often'"),
        ({'x-delayed-retry-type': 'all'}, 'has no effect without x-delayed-retry-min'),
        ({'x-delayed-retry-min': 5}, 'has no effect without x-delayed-retry-type'),
        ({**RETRY, 'x-delayed-retry-max': 5}, '(5) must be at least x-delayed-retry-min (600000)'),
        ({**GROUPS, 'x-message-group-look-ahead': 0}, 'an integer from 1 to 1000000, got 0'),
        ({'x-cache-ttl': 5}, 'has no effect without x-message-deduplication'),
        ({**WINDOW, 'x-cache-persistence': 'disk'}, 'x-cache-persistence is not supported'),
    ]:
        expect_in(text, refusal(cluster.declare, 1, 'new', arguments))
        expect_in(text, refusal(cluster.api, 'PUT', 'queues/%2F/new', {'arguments': arguments}))
        cluster.refuses(400, text, 'changed', 'POST', 'arguments', {'set': arguments})
    expect_in("invalid arg 'x-message-group-header'",
              refusal(cluster.declare, 1, 'new', {'x-queue-type': 'stream', **GROUPS}))


def a_redeclaration_changes_nothing_and_says_so(cluster: Featured) -> None:
    cluster.declare(1, 'again', GROUPS)
    expect_in("inequivalent arg 'x-message-group-header'", refusal(cluster.declare, 1, 'again'))
    cluster.declare(1, 'again', {**GROUPS, **RETRY})
    cluster.await_log(1, 'use set_queue_arguments or a policy for x-delayed-retry-type')
    expect(cluster.queue('again')['arguments'], GROUPS, 'the arguments')


def an_import_keeps_a_queue_with_an_invalid_argument(cluster: Featured) -> None:
    queue = {'vhost': '/', 'name': 'imported', 'durable': True, 'arguments': {'x-cache-ttl': 5}}
    cluster.api('POST', 'definitions', {'queues': [queue]})
    cluster.await_log(1, 'created, but x-cache-ttl has no effect without x-message-deduplication')
    expect(cluster.findings('imported'), {'ok': False, 'arguments': False}, 'the findings')


def a_policy_reaches_a_running_consumer_and_skips_streams(cluster: Featured) -> None:
    cluster.declare(2, 'late', QUORUM)
    cluster.declare(2, 'late-stream', {'x-queue-type': 'stream'})
    cluster.send('late', range(2))
    with cluster.channel() as channel:
        deliveries = channel.consume('late')
        tag = next(deliveries)[0].delivery_tag
        cluster.api('PUT', 'operator-policies/%2F/late', {
            'pattern': '^late', 'definition': {key[2:]: value for key, value in RETRY.items()}})
        channel.basic_ack(next(deliveries)[0].delivery_tag)
        channel.basic_nack(tag)
        cluster.await_figures('late', messages_delayed=1)
        expect(cluster.queue('late')['consumer_capacity'], 1, 'the capacity')
        expect(cluster.findings('late'), {'retrying': False, 'ok': False}, 'the findings')
    expect(cluster.queue('late-stream')['operator_policy'], None, "the stream's policy")


def groups_and_an_exhausted_look_ahead_are_shown(cluster: Featured) -> None:
    cluster.declare(2, 'grouped', {**GROUPS, 'x-message-group-look-ahead': 2})
    cluster.send_keys('grouped', 'aaaab')
    with cluster.channel() as channel:
        deliveries = channel.consume('grouped')
        next(deliveries)
        cluster.await_figures('grouped', groups_active=1, groups_blocked=1, messages_blocked=2,
                              look_ahead_exhausted=True)
        expect(cluster.findings('grouped'), {'look_ahead': False, 'ok': False}, 'the findings')
        cluster.on('grouped', 'POST', 'arguments', {'set': {'x-message-group-look-ahead': 9}})
        cluster.await_figures('grouped', groups_active=2, messages_blocked=3,
                              look_ahead_exhausted=False)
        expect(next(deliveries)[1].headers['key'], 'b', 'the key behind the blocked group')
        channel.basic_consume('grouped', lambda *_: None, auto_ack=True)
        expect(cluster.findings('grouped'),
               {'groups_blocked': False, 'ok': False, 'auto_ack': False}, 'the findings')


def the_limit_of_waiting_retries_holds_only_new_messages(cluster: Featured) -> None:
    """Three queues on the shards of a node that is always above its paging ratio."""
    total, prefetch, limit = 10_600, 200, 10_000
    names = ['full-plain', 'full-quorum', 'full-mirrored']
    with Featured(cluster.arguments) as short:
        with open(short.path('cluster.conf'), 'a', encoding='ascii') as config:
            config.write('vm_memory_high_watermark_paging_ratio = 0.000001\n')
        short.start_stopped()
        for name, kind in zip(names, [{}, QUORUM, MIRRORED]):
            short.declare(2, name, {**kind, **RETRY})
            with BulkClient(short, 1) as client:
                client.publish(Message('', name, encode(), body_of(n)) for n in range(total))
            with short.channel() as channel:
                channel.basic_qos(prefetch_count=prefetch)
                channel.basic_consume(name, lambda on, one, *_: on.basic_nack(one.delivery_tag))
                short.await_that(f'{name} is held back', functools.partial(
                    is_held_back, short, name, channel))
                waiting = short.queue(name)['messages_delayed']
                expect(limit <= waiting <= limit + prefetch, True, f'{waiting} retries')
                short.await_figures(name, retry_limit_reached=True)
                expect(short.findings(name)['retry_limit'], True, 'the finding')
                listed = {one['name']: one['cause']
                          for one in short.api('GET', 'flow-problems')['queues']}
                expect(listed.get(name), 'retry_limit', 'the cause in the list of problems')
        for name in names:
            short.on(name, 'POST', 'arguments', {'unset': list(RETRY)})
            with BulkClient(short, 3) as client:
                bodies = [message.body for message in client.take_all(name)]
            expect(bodies == [body_of(n) for n in range(total)], True, f'the messages of {name}')


def is_held_back(cluster: Featured, queue: str, channel: Any) -> bool:
    channel.connection.process_data_events(0.2)
    state = cluster.queue(queue)
    return bool(state.get('retry_limit_reached')) and state['messages_unacknowledged'] == 0


def duplicates_and_evicted_keys_are_shown(cluster: Featured) -> None:
    cluster.declare(2, 'window', {**WINDOW, 'x-cache-ttl': 600_000})
    cluster.send_keys('window', 'aabca')
    expect(cluster.numbers('window'), [0, 2, 3, 4], 'the messages')
    cluster.await_figures('window', deduplication_keys=2, duplicates_dropped=1,
                          deduplication_keys_evicted=2, deduplication_keys_refused=0)
    expect(cluster.findings('window'), {'no_consumer': False, 'duplicates': False}, 'the findings')


def a_window_takes_what_an_operator_moves_redrives_and_restores(cluster: Featured) -> None:
    cluster.declare(1, 'dead')
    cluster.declare(2, 'kept', {**WINDOW, **dead_letters_to('dead')})
    cluster.send_keys('kept', 'a')
    with cluster.channel() as channel:
        channel.basic_reject(channel.basic_get('kept')[0].delivery_tag, requeue=False)
    cluster.await_depth('dead', 1)
    expect_move(cluster.redrive('dead'), 'finished', 1)
    cluster.send_keys('dead', 'a')
    expect_move(cluster.move('dead', 'kept'), 'finished', 1)
    cluster.send_keys('dead', 'a')
    cluster.api('DELETE', 'queues/%2F/dead')
    cluster.await_that('the queue is kept', lambda: cluster.api('GET', 'deleted-queues'))
    entry, = cluster.api('GET', 'deleted-queues')
    cluster.api('POST', f'deleted-queues/%2F/dead/{entry["id"]}/restore', {'destination': 'kept'})
    cluster.await_depth('kept', 3)
    cluster.send_keys('kept', 'a')
    expect(len(cluster.numbers('kept')), 3, "the messages after a publisher's duplicate")


def only_ordinary_queues_are_paused(cluster: Featured) -> None:
    cluster.declare(1, 'log', {'x-queue-type': 'stream'})
    cluster.refuses(400, 'is a stream', 'log', 'PUT', 'pause')
    with cluster.channel() as channel:
        channel.exchange_declare('later', 'x-delayed-message',
                                 arguments={'x-delayed-type': 'direct'})
    cluster.refuses(400, 'later', 'amq.delayed.later', 'PUT', 'pause')
    cluster.refuses(404, '', 'absent', 'PUT', 'resume')
    cluster.ctl(1, 'pause_queue', 'absent', code=69)


def a_paused_queue_keeps_its_consumers_and_reports_events(cluster: Featured) -> None:
    cluster.declare(1, 'events')
    cluster.declare(2, 'held')
    with cluster.channel() as channel:
        for key in 'queue.paused', 'queue.resumed':
            channel.queue_bind('events', 'amq.rabbitmq.event', key)
        received: list[bytes] = []
        channel.basic_consume('held', lambda *delivery: received.append(delivery[3]))
        for _ in range(2):
            cluster.ctl(3, 'pause_queue', 'held')
        cluster.send('held', range(3))
        cluster.await_figures('held', paused=True)
        expect(cluster.depth('held'), (3, 0), 'the messages')
        expect(cluster.findings('held'), {'paused': False}, 'the findings')
        cluster.ctl(3, 'resume_queue', 'held')
        cluster.await_that('the deliveries', lambda: (
            channel.connection.process_data_events(0.02) or len(received) == 3))
    cluster.await_depth('events', 2)
    expect([(one['routing_key'], one['properties']['headers']['name'])
            for one in cluster.browse('events')],
           [('queue.paused', 'held'), ('queue.resumed', 'held')], 'the events')


def a_pause_outlasts_a_failover_and_a_restart(cluster: Featured) -> None:
    def expect_paused(node: int) -> None:
        cluster.await_that('the queue is served', lambda: (
            cluster.queue('still', node).get('state') == 'paused'
            and cluster.depth('still', node) == (2, 0)))
        with cluster.channel(node) as channel:
            expect(channel.basic_get('still')[0], None, 'a get')

    cluster.declare(3, 'still', MIRRORED)
    cluster.await_replicas('still')
    cluster.send('still', range(2))
    cluster.on('still', 'PUT', 'pause')
    cluster.on('still', 'POST', 'arguments', {'set': {'x-max-length': 9}})
    cluster.kill(3)
    expect_paused(1)
    cluster.kill(1)
    cluster.kill(2)
    cluster.start_stopped()
    expect_paused(3)
    cluster.on('still', 'PUT', 'resume')
    with cluster.channel(3) as channel:
        expect(int(channel.basic_get('still')[2][:9]), 0, 'the first message')


def an_upgraded_node_needs_the_feature_flag(cluster: Featured) -> None:
    def api(method: str, path: str, body: Any = None) -> Any:
        return call_api(f'http://guest:guest@127.0.0.1:{node.management}', method, path, body)

    def depth_after_duplicates() -> int:
        with node.connect(1) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_purge('early')
            for _ in range(2):
                channel.basic_publish('', 'early', b'', pika.BasicProperties(headers={'key': 'a'}))
            return int(channel.queue_declare('early', passive=True).method.message_count)

    with Single(cluster.arguments) as node:
        unpack(node, 'release-0.2.0')
        node.start_stopped()
        node.ctl(1, 'enable_feature_flag', 'stream_queue')
        declared: Json = {**WINDOW, 'x-delayed-retry-min': 'soon'}
        node.declare(1, 'early', declared)
        node.await_log(1, 'no effect until the feature flag queue_features is enabled')
        node.await_log(1, 'x-delayed-retry-min must be an integer from 1 to 31536000000')
        expect(depth_after_duplicates(), 2, 'the messages before the flag')
        requests = [('PUT', 'queues/%2F/early/pause'),
                    ('PUT', 'policies/%2F/p',
                     {'pattern': '^p', 'definition': {'message-group-header': 'key'}}),
                    ('POST', 'queues/%2F/early/arguments', {'unset': ['x-delayed-retry-min']})]
        for request in requests:
            expect_in(NEEDS_FLAG, refusal(api, *request))
        node.ctl(1, 'enable_feature_flag', 'queue_features')
        node.declare(1, 'early', declared)
        expect(depth_after_duplicates(), 1, 'the messages after the flag')
        for request in requests:
            api(*request)


CASES = [arguments_that_would_do_nothing_are_refused, a_redeclaration_changes_nothing_and_says_so,
         an_import_keeps_a_queue_with_an_invalid_argument,
         a_policy_reaches_a_running_consumer_and_skips_streams,
         groups_and_an_exhausted_look_ahead_are_shown,
         the_limit_of_waiting_retries_holds_only_new_messages,
         duplicates_and_evicted_keys_are_shown,
         a_window_takes_what_an_operator_moves_redrives_and_restores,
         only_ordinary_queues_are_paused, a_paused_queue_keeps_its_consumers_and_reports_events,
         a_pause_outlasts_a_failover_and_a_restart, an_upgraded_node_needs_the_feature_flag]

if __name__ == '__main__':
    sys.exit(run_on_one_cluster(CASES, arguments_of(__doc__), Featured))
