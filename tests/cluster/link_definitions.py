#!/usr/bin/python3
"""Shovels and upstreams as RabbitMQ's tools define them, and links whose source changes."""

import json
import sys

from federation import await_copied, await_link, federate

from support.authority import Authority
from support.bridging import (Ringtail, add_vhost, await_row, await_shovel, channel_of, declare,
                              put_parameter, put_policy, put_shovel, receive_exactly, refusal, send)
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.fixtures import Single, unpack
from support.http_api import path_of
from support.mqtt_wire import Mqtt
from support.ports import free_ports

# All but the URIs and the names of queues.
UPSTREAMS = {
    'operator': {'reconnect-delay': 0, 'trust-user-id': False},
    'terraform': {'max-hops': 1, 'prefetch-count': 1000, 'reconnect-delay': 5,
                  'ack-mode': 'on-confirm', 'trust-user-id': False},
    'zeros': {'expires': 0, 'max-hops': 0, 'prefetch-count': 0, 'exchange': '', 'queue': ''},
    'floats': {'expires': 3.6e6, 'max-hops': 2.0, 'prefetch-count': 10.0},
    'large': {'prefetch-count': 100000, 'max-hops': 100000, 'reconnect-delay': 100000},
}
SHOVELS = {
    'operator': {'dest-queue-args': {'x-queue-type': 'quorum'}, 'src-prefetch-count': 100000},
    'terraform': {'ack-mode': 'on-confirm', 'src-protocol': 'amqp091', 'dest-protocol': 'amqp091',
                  'reconnect-delay': 1},
    'floats': {'src-prefetch-count': 10.0, 'dest-publish-properties': {'priority': 1.0}},
    'never': {'reconnect-delay': -1, 'internal': False},
    'local': {'src-protocol': 'local', 'dest-protocol': 'local'},
}


def definitions_of_operators_carry_messages(arguments):
    with Ringtail(arguments) as node:
        add_vhost(node, 'up')
        for name, keys in UPSTREAMS.items():
            with channel_of(node) as channel:
                channel.exchange_declare(name, 'direct', durable=True)
            declare(node, name, bind=(name, 'key'))
            put_parameter(node, 'federation-upstream', name, {'uri': [node.uri(1, 'up')], **keys})
            put_policy(node, name, f'^{name}$', {'federation-upstream': name})
            await_link(node, exchange=name)
            send(node, 'key', range(20), name, 'up')
            receive_exactly(node, name, range(20))
        for name, keys in SHOVELS.items():
            put_parameter(node, 'shovel', name, {
                'src-uri': [node.uri()], 'src-queue': 'from-' + name,
                'dest-uri': [node.uri()], 'dest-queue': 'to-' + name, **keys})
            await_shovel(node, name, state='running')
            send(node, 'from-' + name, range(20))
            receive_exactly(node, 'to-' + name, range(20))
        expect(await_shovel(node, 'local')['src_uri'], 'amqp:///%2F', 'the local source')
        put_shovel(node, 'typed', src_exchange='amq.fanout', dest_queue='typed',
                   src_queue_args={'x-queue-type': 'quorum'})
        await_shovel(node, 'typed', state='running')
        expect_in('AMQP 1.0 are not supported', refusal(lambda: put_shovel(
            node, 'ten', src_protocol='amqp10', src_address='/queues/q', dest_queue='q')))


def uris_of_rabbitmq_carry_messages(arguments):
    settings = 'auth_mechanisms.1 = AMQPLAIN\nauth_mechanisms.2 = PLAIN\n'
    with Ringtail(arguments, 1, settings) as node:
        add_vhost(node, 'a@b')
        base = f'://guest:guest@{node.addresses[1]}:{node.port}/a@b'
        for number, uri in enumerate((
                'AMQP' + base, f'amqp{base}?verify=verify_peer&cacertfile=/absent&retry_delay=2',
                f'amqp{base}?auth_mechanism=external&auth_mechanism=amqplain')):
            put_shovel(node, f's{number}', src_queue=f'q{number}', dest_uri=uri, dest_queue='to')
            await_shovel(node, f's{number}', state='running')
            send(node, f'q{number}', range(20))
            receive_exactly(node, 'to', range(20), 'a@b')
        await_row(node, 'connections', vhost='a@b', auth_mechanism='AMQPLAIN')
        expect_in('have no effect: retry_delay, verify', node.ctl(
            1, 'set_parameter', 'federation-upstream', 'unused',
            json.dumps({'uri': f'amqp{base}?verify=verify_none&retry_delay=2'})))
        node.api('PUT', 'users/maker', {'password': 'pw', 'tags': 'policymaker'})
        node.ctl(1, 'set_permissions', 'maker', '.*', '.*', '.*')
        listed = json.dumps(node.api('GET', 'parameters', None, 1, 'maker:pw'))
        expect((listed.count('[hidden]'), 'guest:guest' in listed), (4, False), 'the passwords')


def depth_limits_the_certificate_chain(arguments):
    authority = Authority()
    authority.issue('middle', 'ca')
    authority.issue('leaf', 'middle', 'DNS:localhost')
    port = free_ports(['127.0.0.1'], 1)[0]
    settings = (f'listeners.ssl.1 = 127.0.0.1:{port}\n'
                f'ssl_options.certfile = {authority.path("leaf.chain")}\n'
                f'ssl_options.keyfile = {authority.path("leaf.key")}\n')
    with Ringtail(arguments, 1, settings) as node:
        for depth, wanted in (0, {'reason': 'certificate'}), (1, {'state': 'running'}):
            put_shovel(node, f's{depth}', src_queue='q', dest_queue='to', dest_uri=(
                f'amqps://localhost:{port}?cacertfile={authority.path("ca.pem")}&depth={depth}'))
            await_shovel(node, f's{depth}', **wanted)


def only_a_shovel_stays_down_with_delay_zero(arguments):
    with Ringtail(arguments) as node:
        add_vhost(node, 'up')
        declare(node, 'q', bind=('amq.direct', 'key'))
        federate(node, '^amq.direct$', node.uri(1, 'up'), reconnect_delay=0)
        put_shovel(node, 's', src_uri=node.uri(1, 'up'), src_queue='q', reconnect_delay=0)
        await_link(node)
        await_shovel(node, 's', state='running')
        node.ctl(1, 'close_all_connections', '-p', 'up', 'test')
        await_shovel(node, 's', state='terminated')
        send(node, 'key', range(20), 'amq.direct', 'up')
        receive_exactly(node, 'q', range(20))
        expect(await_shovel(node, 's')['state'], 'terminated', 'the shovel')


def links_follow_an_exchange_that_is_declared_again(arguments):
    keys = [f'k{number}' for number in range(150)]
    with Ringtail(arguments) as node:
        add_vhost(node, 'up')
        declare(node, 'q')
        with channel_of(node) as channel:
            channel.exchange_declare('x', 'direct', durable=True)
            for key in keys:
                channel.queue_bind('q', 'x', key)
        uri = node.uri(1, 'up') + '?heartbeat=1'
        federate(node, '^x$', uri)
        await_link(node)
        put_shovel(node, 's', src_uri=uri, src_exchange='x', src_exchange_key='k7', dest_queue='to')
        await_shovel(node, 's', state='running')
        # The second time, the link declares the exchange, and the shovel waits for that.
        for declared in True, False:
            with channel_of(node, 'up') as channel:
                channel.exchange_delete('x')
                if declared:
                    channel.exchange_declare('x', 'direct', durable=True)
            await_row(node, 'exchanges/up/x/bindings/source', destination_type='queue')
            await_copied(node, 'x', keys, 'up')
            send(node, 'k7', range(20), 'x', 'up')
            receive_exactly(node, 'q', range(20))
            receive_exactly(node, 'to', range(20))


def a_link_runs_only_with_its_bindings(arguments):
    with Ringtail(arguments) as node:
        add_vhost(node, 'up')
        declare(node, 'q')
        with channel_of(node) as channel:
            for number in range(300):
                channel.queue_bind('q', 'amq.direct', str(number))
        node.api('PUT', 'users/link', {'password': 'pw', 'tags': ''})
        node.ctl(1, 'set_permissions', '-p', 'up', 'link', '.*', '.*', '^federation')
        federate(node, '^amq.direct$', node.uri(1, 'up', 'link:pw'))
        await_link(node, 'error', error='ACCESS_REFUSED')
        expect('running from' in node.log(1), False, 'whether it has said that it runs')
        node.ctl(1, 'set_permissions', '-p', 'up', 'link', '.*', '.*', '.*')
        await_link(node)
        copied = node.api('GET', path_of('exchanges', 'up', 'amq.direct') + '/bindings/source')
        expect(len(copied), 300, 'the bindings of a running link')


def mqtt_topics_cross_a_link_unchanged(arguments):
    port = free_ports(['127.0.0.1'], 1)[0]
    settings = f'mqtt.listeners.tcp.default = {port}\n'
    long_topic = 'long/' + 'x' * 300 + '/end'
    with Ringtail(arguments, 1, settings) as down, Ringtail(arguments, 1, settings) as up, \
            Mqtt((up.addresses[1], port), 'publisher') as publisher, \
            Mqtt((down.addresses[1], port), 'subscriber') as subscriber:
        for topic_filter in 'v1.0/x', '+/y', 'long/+/end':
            subscriber.subscribe(topic_filter)

        def check():
            # The first has the routing key of the second, but matches no filter.
            for topic in 'v1/0.x', 'v1.0/x', 'v1.0/y', long_topic:
                publisher.publish(topic, b'payload')
            for topic in 'v1.0/x', 'v1.0/y', long_topic:
                message = subscriber.receive()
                expect((message.topic, message.payload), (topic, b'payload'), 'a message')
        put_shovel(down, 's', src_uri=up.uri(), src_exchange='amq.topic', src_exchange_key='#')
        await_shovel(down, 's', state='running')
        check()
        down.ctl(1, 'delete_shovel', 's')
        up.await_that('the shovel has closed', lambda: not up.api('GET', 'consumers'))
        federate(down, '^amq.topic$', up.uri())
        await_link(down)
        check()


def a_cluster_of_the_former_release_keeps_its_rules(arguments):
    with Single(arguments) as node:
        unpack(node, 'release-0.2.0')
        node.start_stopped()

        def put(value, code=0):
            return node.ctl(1, 'set_parameter', '-p', 'down', 'federation-upstream', 'up',
                            json.dumps(value), code=code)

        def await_queue_in(vhost):
            node.await_that(f'the upstream queue is in {vhost}', lambda: any(
                row['name'].startswith('federation: ')
                for row in node.get(1, path_of('queues', vhost))))
        node.ctl(1, 'add_vhost', 'down')
        node.ctl(1, 'set_permissions', '-p', 'down', 'guest', '.*', '.*', '.*')
        uri = f'amqp://guest:guest@127.0.0.1:{node.port}'
        expect_in('loss_protection', put({'uri': uri, 'expires': 0}, 69))
        put({'uri': uri})
        node.ctl(1, 'set_policy', '-p', 'down', 'federate', '^amq.direct$',
                 '{"federation-upstream":"up"}')
        await_queue_in('/')
        # From here on, a URI without a path means the vhost of the upstream's definition.
        node.ctl(1, 'enable_feature_flag', 'all')
        await_queue_in('down')
        put({'uri': uri, 'expires': 0})


CASES = [definitions_of_operators_carry_messages, uris_of_rabbitmq_carry_messages,
         depth_limits_the_certificate_chain, only_a_shovel_stays_down_with_delay_zero,
         links_follow_an_exchange_that_is_declared_again, a_link_runs_only_with_its_bindings,
         mqtt_topics_cross_a_link_unchanged, a_cluster_of_the_former_release_keeps_its_rules]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
