#!/usr/bin/python3
"""Exchange and queue federation between Ringtail clusters and between vhosts."""

import sys

from support.bridging import (Feeder, Ringtail, add_vhost, await_depth, await_row, channel_of,
                              declare, depth, put_parameter, put_policy, receive, receive_exactly,
                              refusal, send)
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.http_api import path_of


def federate(broker, pattern, uri, vhost='/', **keys):
    value = {'uri': uri, 'reconnect-delay': 1}
    value.update({key.replace('_', '-'): one for key, one in keys.items()})
    put_parameter(broker, 'federation-upstream', 'up', value, vhost)
    put_policy(broker, 'federate', pattern, {'federation-upstream': 'up'}, vhost)


def await_link(broker, status='running', **wanted):
    return await_row(broker, 'federation-links', status=status, **wanted)


def await_copied(upstream, exchange, keys, vhost='/'):
    """Waits until the upstream's exchange has exactly these bindings for federation links."""
    def copied():
        rows = upstream.api('GET', path_of('exchanges', vhost, exchange) + '/bindings/source')
        return sorted(row['routing_key'] for row in rows
                      if row['destination'].startswith('federation: ')) == sorted(keys)
    upstream.await_that(f'{exchange} in {vhost} has the bindings {keys}', copied, 40)


def bindings_follow_the_downstream(arguments):
    with Ringtail(arguments) as down, Ringtail(arguments) as up:
        declare(down, 'q', bind=('amq.topic', 'a.*'))
        declare(down, 'twin', bind=('amq.topic', 'a.*'))
        federate(down, '^amq.topic$', up.uri(), expires=60000, message_ttl=50000)
        await_copied(up, 'amq.topic', ['a.*'])
        queue, = up.api('GET', 'queues')
        expect(queue['name'], 'federation: amq.topic -> ' + down.name(1), 'the upstream queue')
        expect((queue['arguments']['x-expires'], queue['arguments']['x-message-ttl']),
               (60000, 50000), 'its arguments')
        down.ctl(1, 'delete_queue', 'twin')
        declare(down, 'q', bind=('amq.topic', 'b'))
        await_copied(up, 'amq.topic', ['a.*', 'b'])
        send(up, 'unbound', [999], 'amq.topic')
        send(up, 'a.1', range(300), 'amq.topic', user_id='guest')
        _, method, properties = receive_exactly(down, 'q', range(300))[0]
        expect((method.exchange, method.routing_key, properties.user_id),
               ('amq.topic', 'a.1', None), 'the route and the user')
        expect(properties.headers['x-received-from'],
               [{'uri': up.uri().replace('guest:guest@', ''), 'exchange': 'amq.topic',
                 'redelivered': False, 'cluster-name': up.name(1), 'vhost': '/'}], 'the header')
        link = await_link(down, exchange='amq.topic', forwarded=300)
        down.ctl(1, 'restart_federation_link', link['id'])
        await_link(down, forwarded=0)

        down.ctl(1, 'pause_federation_upstream', 'up')
        await_link(down, 'paused')
        up.await_that('the link has closed', lambda: not up.api('GET', 'connections'))
        with channel_of(down) as channel:
            channel.queue_unbind('q', 'amq.topic', 'a.*')
        send(up, 'b', range(10), 'amq.topic')
        down.ctl(1, 'start_federation_upstream', 'up')
        receive_exactly(down, 'q', range(10))
        await_copied(up, 'amq.topic', ['b'])
        down.ctl(1, 'clear_policy', 'federate')
        await_copied(up, 'amq.topic', [])
        expect((up.api('GET', 'queues'), down.api('GET', 'federation-links')), ([], []), 'the rest')


def hop_limits_end_a_ring(arguments):
    ring = ['a', 'b', 'c', 'd']
    with Ringtail(arguments) as node:
        for vhost in ring:
            add_vhost(node, vhost)
            declare(node, 'q', bind=('amq.fanout', vhost), vhost=vhost)
        for hops, reached in (1, 'ab'), (2, 'abc'), (9, 'abcd'):
            for at, vhost in enumerate(ring):
                federate(node, '^amq.fanout$', 'amqp:///' + ring[at - 1], vhost, max_hops=hops)
            for at, vhost in enumerate(ring):
                keys = (ring * 2)[at + 1:at + len(reached)]
                await_copied(node, 'amq.fanout', keys, vhost)
            send(node, '', range(20), 'amq.fanout', 'a')
            for vhost in reached:
                receive_exactly(node, 'q', range(20), vhost)
            # This one follows whatever the last vhost has passed on.
            after = ring[len(reached) % len(ring)]
            send(node, '', [50], 'amq.fanout', reached[-1])
            receive_exactly(node, 'q', [50], after)
            for vhost in (ring * 2)[len(reached) - 1:2 * len(reached) - 1]:
                if vhost != after:
                    receive_exactly(node, 'q', [50], vhost)


def sets_and_patterns_choose_upstreams(arguments):
    with Ringtail(arguments) as node:
        for name in 'east', 'west':
            add_vhost(node, name)
            put_parameter(node, 'federation-upstream', name, {'uri': 'amqp:///' + name})
        put_parameter(node, 'federation-upstream-set', 'set',
                      [{'upstream': 'east', 'exchange': 'other'}, {'upstream': 'absent'}])
        with channel_of(node) as channel:
            channel.exchange_declare('x', 'headers', durable=True)
        for definition, wanted in (({'federation-upstream-set': 'all'}, ['east x', 'west x']),
                                   ({'federation-upstream-pattern': '^w'}, ['west x']),
                                   ({'federation-upstream-set': 'set'}, ['east other'])):
            put_policy(node, 'federate', '^x$', definition)
            expect([f'{row["upstream"]} {row["upstream_exchange"]}'
                    for row in node.api('GET', 'federation-links/%2F')], wanted, 'the links')
        await_link(node, upstream_exchange='other')
        expect(node.api('GET', 'exchanges/east/other')['type'], 'headers', 'the declared exchange')
        expect_in('federation-upstream-pattern', refusal(
            lambda: put_policy(node, 'bad', 'x', {'federation-upstream-pattern': '('})))
        expect_in("'eats' does not exist",
                  node.ctl(1, 'set_policy', 'typo', '^y$', '{"federation-upstream":"eats"}'))
        expect(node.ctl(1, 'set_policy', 'typo', '^y$', '{"federation-upstream":"east"}'), '',
               'the warning')
        expect_in('max-hops is -1', refusal(lambda: federate(node, 'x', 'amqp://', max_hops=-1)))
        expect(node.ctl(1, 'federation_status', '--only-down'), '', 'the links that are down')
        node.ctl(1, 'delete_vhost', 'east')
        await_link(node, 'error', error='east')
        expect_in('east', node.ctl(1, 'federation_status', '--only-down'))


def a_queue_pulls_only_for_waiting_consumers(arguments):
    with Ringtail(arguments) as one, Ringtail(arguments) as two:
        for here, there in (one, two), (two, one):
            declare(here, 'work', bind=('amq.direct', 'key'))
            federate(here, '^work$', there.uri(), prefetch_count=10)
        await_link(one, queue='work')
        await_link(two, queue='work')
        send(one, 'key', range(500), 'amq.direct')
        with channel_of(two) as channel:
            channel.basic_qos(prefetch_count=1)
            next(channel.consume('work'))
            one.await_that('the link stops for a busy consumer',
                           lambda: not one.api('GET', 'consumers'))
            expect(depth(one, 'work') > 400, True, 'most messages stay upstream')
        received = receive(one, 'work', range(500))
        expect(len(received), 500, 'the deliveries')
        headers = next(properties.headers for number, _, properties in received if number == 0)
        expect((headers['x-original-exchange'], headers['x-original-routing-key']),
               ('amq.direct', 'key'), 'the original route')
        expect([hop['visit-count'] for hop in headers['x-received-from']], [1, 1], 'the visits')
        await_depth(two, 'work', 0)


def links_fail_over(arguments):
    with Ringtail(arguments, 3) as down, Ringtail(arguments) as up:
        mirrored = {'x-ha-policy': 'all'}
        declare(down, 'bound', mirrored, ('amq.direct', 'key'))
        declare(down, 'work', mirrored)
        federate(down, '^(amq.direct|work)$', up.uri())
        await_copied(up, 'amq.direct', ['key'])
        feeder = Feeder(up, 1, 'amq.direct', 'key')
        feeder.start()
        for kind in 'exchange', 'queue':
            owner = down.number_of(await_link(down, type=kind)['node'])
            down.await_replicas('bound')
            down.await_replicas('work')
            feeder.await_progress()
            down.kill(owner)
            expect(await_link(down, type=kind)['node'] == down.name(owner), False, 'the same owner')
            down.restart(owner)
        up.kill(1)
        up.restart(1)
        feeder.await_progress()
        feeder.finish()
        receive(down, 'bound', feeder.confirmed)
        send(up, 'work', range(200))
        receive_exactly(down, 'work', range(200))
        await_copied(up, 'amq.direct', ['key'])


CASES = [bindings_follow_the_downstream, hop_limits_end_a_ring, sets_and_patterns_choose_upstreams,
         a_queue_pulls_only_for_waiting_consumers, links_fail_over]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
