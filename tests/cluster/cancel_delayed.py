#!/usr/bin/python3
"""Listing and cancelling delayed messages, and the delivery annotations, on three nodes."""

import json
import sys
import time
from collections.abc import Iterable
from datetime import datetime
from typing import Any

import pika
from proton import Described, symbol, timestamp, ulong

from support.amqp10_wire import (ACCEPTED, Amqp10, annotations_of, data_section, described,
                                 encode)
from support.checks import Wrong, expect
from support.cluster import arguments_of
from support.http_api import Refused
from support.moving import Json, Moving, expect_text, run_on_one_cluster

HOUR_MS = 3_600_000


class Delaying(Moving):
    def declare_delaying(self, name: str) -> None:
        """An exchange with a mirrored delay queue, bound to a queue of the same name."""
        self.ctl(1, 'set_policy', '--apply-to', 'queues', 'ha', '.*', '{"ha-mode":"all"}')
        with self.channel() as channel:
            channel.exchange_declare(name, 'x-delayed-message', durable=True,
                                     arguments={'x-delayed-type': 'fanout'})
            channel.queue_declare(name, durable=True)
            channel.queue_bind(name, name)
        self.await_replicas('amq.delayed.' + name)

    def delay(self, exchange: str, ids: Iterable[str | None], delay_ms: int = HOUR_MS,
              size: int = 0) -> None:
        """Messages whose bodies begin with their message ids."""
        with self.channel() as channel:
            channel.tx_select()
            for one in ids:
                channel.basic_publish(exchange, 'key', str(one).ljust(size), pika.BasicProperties(
                    delivery_mode=2, message_id=one, headers={'x-delay': delay_ms}))
            channel.tx_commit()

    def page(self, exchange: str, query: str = '', **how: Any) -> Json:
        return self.api('GET', f'exchanges/%2F/{exchange}/delayed?{query}', **how)

    def listed(self, exchange: str, query: str = 'count=1000', node: int = 1) -> list[Json]:
        page = self.page(exchange, query, node=node)
        messages = page['messages']
        while page['next'] is not None:
            page = self.page(exchange, f'{query}&after={page["next"]}', node=node)
            messages += page['messages']
        return messages

    def cancel(self, exchange: str, node: int = 1, user: str = 'guest', **body: Any) -> Json:
        return self.api('POST', f'exchanges/%2F/{exchange}/delayed/cancel', body, node, user)

    def master_of(self, exchange: str, node: int = 1) -> int:
        name = self.queue('amq.delayed.' + exchange, node).get('node')
        return next((one for one in self.addresses if self.name(one) == name), 0)


def ids_of(messages: list[Json], key: str = 'message_id') -> list[str]:
    return [one[key] for one in messages]


def expect_refusal(status: int, text: str, request: Any, *arguments: Any, **more: Any) -> None:
    try:
        request(*arguments, **more)
    except Refused as refusal:
        expect(refusal.status, status, str(refusal))
        return expect_text(str(refusal), text)
    raise Wrong(f'{arguments} {more} was accepted')


def paged_out_messages_stay_cancelled_when_nodes_die(cluster: Delaying) -> None:
    cluster.declare_delaying('many')
    wanted = [f'm{number}' for number in range(6000)]
    cluster.delay('many', wanted, size=2000)
    cluster.delay('many', ['bulk'] * 1500)
    cluster.await_that('paging',
                       lambda: cluster.queue('amq.delayed.many')['messages_paged_out'] > 5000)
    master = cluster.master_of('many')
    other = master % 3 + 1
    listed = cluster.listed('many', 'count=777', other)
    expect(ids_of(listed), wanted + ['bulk'] * 1500, 'all pages')
    expect(cluster.ctl(other, 'cancel_delayed_messages', 'many', '--message-id', 'bulk'),
           'Cancelled 1500 delayed messages.\n', 'more than one request holds')
    every_sixth = ids_of(listed[:6000:6], 'id')
    expect(cluster.cancel('many', other, ids=every_sixth),
           {'cancelled': every_sixth, 'not_waiting': [], 'next': None}, 'by listed ids')
    cluster.kill(master)
    del wanted[::6]
    cluster.await_that('a new master', lambda: cluster.master_of('many', other) not in (0, master))
    expect(cluster.cancel('many', other, message_id='m3001')['cancelled'], [listed[3001]['id']],
           'under the new master')
    for node in set(cluster.addresses) - {master}:
        cluster.kill(node)
    wanted.remove('m3001')
    cluster.start_stopped()
    cluster.await_replicas('amq.delayed.many')
    expect(cluster.cancel('many', ids=[listed[0]['id'], listed[1]['id']]),
           {'cancelled': [listed[1]['id']], 'not_waiting': [listed[0]['id']], 'next': None},
           'after a restart')
    expect(ids_of(cluster.listed('many')), wanted[1:], 'what is left')
    expect(cluster.page('many')['messages_delayed'], len(wanted) - 1, 'the count')


def only_the_others_are_delivered(cluster: Delaying) -> None:
    cluster.declare_delaying('soon')
    cluster.delay('soon', ['a', 'b', 'c'], delay_ms=int(1500 * cluster.slow))
    first = cluster.listed('soon')[0]['id']
    expect(len(cluster.cancel('soon', message_id='b')['cancelled']), 1, 'the cancellation')
    cluster.await_depth('soon', 2)
    with cluster.channel() as channel:
        expect([channel.basic_get('soon', auto_ack=True)[2] for _ in range(3)], [b'a', b'c', None],
               'the deliveries')
    expect(cluster.cancel('soon', ids=[first])['not_waiting'], [first], 'too late')


def a_listing_describes_and_filters(cluster: Delaying) -> None:
    cluster.declare_delaying('shown')
    before_ms = time.time() * 1000
    cluster.delay('shown', ['a b&c', None, 'é', 'a b&c'], size=70)
    page = cluster.page('shown', 'count=3')
    expect(ids_of(page['messages']), ['a b&c', None, 'é'], 'the first page')
    one = page['messages'][0]
    expect((one['routing_key'], one['payload_bytes']), ('key', 70), one)
    expect(page['messages_delayed'], 4, 'the count')
    expect(before_ms - 10 < one['due_at'] - HOUR_MS < time.time() * 1000 + 10, True, one)
    expect(HOUR_MS - 60_000 < one['due_in_ms'] <= HOUR_MS + 2, True, one)
    cluster.delay('shown', ['later'])
    rest = cluster.page('shown', f'after={page["next"]}')
    expect((ids_of(rest['messages']), rest['next']), (['a b&c'], None), 'a listing ends')

    rows = cluster.ctl_json('list_delayed_messages', 'shown', '--message-id', 'a b&c')
    expect(ids_of(rows, 'id'), [one['id'], rest['messages'][0]['id']], 'a filter')
    due_s = datetime.fromisoformat(rows[0]['due_at'].replace('Z', '+00:00')).timestamp()
    expect(abs(due_s - one['due_at'] / 1000) < 2, True, rows[0])
    expect(ids_of(cluster.ctl_json('list_delayed_messages', 'shown', '--limit', '2')),
           ['a b&c', None], 'a limit')
    expect(cluster.ctl_json('cancel_delayed_messages', 'shown', one['id']),
           {'cancelled': [one['id']], 'not_waiting': []}, 'by id')
    expect_text(cluster.ctl(1, 'cancel_delayed_messages', 'shown', one['id'], code=69),
                'already due or cancelled: ' + one['id'])
    expect_text(cluster.ctl(1, 'cancel_delayed_messages', 'shown', '--message-id', 'x', code=69),
                "No delayed message has the message id 'x'")
    expect_text(cluster.log(1), 'message_id "x"; 0 cancelled')


def an_id_does_not_outlive_its_exchange(cluster: Delaying) -> None:
    cluster.declare_delaying('again')
    cluster.delay('again', ['old'])
    old = ids_of(cluster.listed('again'), 'id')
    cluster.api('DELETE', 'exchanges/%2F/again')
    cluster.declare_delaying('again')
    cluster.delay('again', ['new'])
    expect(cluster.cancel('again', ids=old)['not_waiting'], old, 'the old id')
    expect(ids_of(cluster.listed('again')), ['new'], 'the new message')


def bad_requests_are_refused(cluster: Delaying) -> None:
    cluster.declare_delaying('strict')
    cluster.delay('strict', ['a'])
    for query, text in (('count=0', 'from 1 to 1000'), ('count=1001', 'from 1 to 1000'),
                        ('after=7', 'the `next` of'), ('message_id=', '1 to 255 bytes')):
        expect_refusal(400, text, cluster.page, 'strict', query)
    for body, text in (({}, 'give either'), ({'ids': ['1-1'], 'message_id': 'a'}, 'give either'),
                       ({'ids': []}, '1 to 1000'), ({'ids': ['1-1'] * 1001}, '1 to 1000'),
                       ({'ids': [1]}, 'not the id'), ({'ids': ['1-']}, 'not the id'),
                       ({'message_id': 'x' * 256}, '1 to 255'), ({'id': 'a'}, 'unknown key')):
        expect_refusal(400, text, cluster.cancel, 'strict', **body)
    expect_refusal(400, 'not x-delayed-message', cluster.page, 'amq.direct')
    expect_refusal(404, 'no exchange', cluster.cancel, 'absent', message_id='a')
    cluster.ctl(1, 'cancel_delayed_messages', 'strict', code=64)
    cluster.add_user('reader', write='.*', read='^strict$')
    cluster.add_user('owner', configure='^strict$')
    expect_refusal(401, 'strict', cluster.cancel, 'strict', user='reader', message_id='a')
    expect_refusal(401, 'strict', cluster.page, 'strict', user='owner')
    expect(ids_of(cluster.page('strict', user='reader')['messages']), ['a'], 'a reader')
    expect(len(cluster.cancel('strict', user='owner', message_id='a')['cancelled']), 1, 'an owner')


def too_few_replicas_cancel_nothing(cluster: Delaying) -> None:
    cluster.declare_delaying('few')
    cluster.ctl(1, 'set_policy', '--priority', '1', 'few', '^few$',
                json.dumps({'ha-mode': 'all', 'ha-min-in-sync': 3}))
    cluster.delay('few', ['a'])
    master = cluster.master_of('few')
    cluster.stop(master % 3 + 1)
    cluster.await_that('the mirror is gone', lambda: len(
        cluster.queue('amq.delayed.few', master)['synchronised_slave_nodes']) == 1)
    expect_refusal(503, 'too few in-sync', cluster.cancel, 'few', master, message_id='a')
    expect(cluster.page('few', node=master)['messages_delayed'], 1, 'the message')


def amqp10_annotations_delay_a_message(cluster: Delaying) -> None:
    cluster.declare_delaying('noted')
    client = Amqp10((cluster.addresses[2], cluster.port))
    client.attach(0, '/exchanges/noted/key')
    client.attach(1, '/queues/noted', receives=True)

    def publish(message_id: str, name: str, value: Any) -> Any:
        sections = encode(described(0x70, True), Described(ulong(0x72), {symbol(name): value}),
                          described(0x73, message_id))
        return client.publish(0, sections + data_section(b'x'))
    at_ms = (int(time.time()) + 3600) * 1000 + 500
    for name, value in (('time', at_ms), ('time', timestamp(at_ms)), ('delay', 200)):
        expect(publish(name, 'x-opt-delivery-' + name, value).descriptor, ACCEPTED, 'the outcome')
    client.flow(1, 3)
    expect(annotations_of(client.receive()[1])['x-opt-delivery-delay'], -200, 'the short delay')
    due = ids_of(cluster.listed('noted', 'message_id=time'), 'due_at')
    expect([-5 < one - at_ms < 400 for one in due], [True, True], f'{due} near {at_ms}')
    expect(len(cluster.cancel('noted', message_id='time')['cancelled']), 2, 'the cancellation')


CASES = [paged_out_messages_stay_cancelled_when_nodes_die, only_the_others_are_delivered,
         a_listing_describes_and_filters, an_id_does_not_outlive_its_exchange,
         bad_requests_are_refused, amqp10_annotations_delay_a_message,
         too_few_replicas_cancel_nothing]

if __name__ == '__main__':
    sys.exit(run_on_one_cluster(CASES, arguments_of(__doc__), Delaying))
