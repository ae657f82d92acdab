#!/usr/bin/python3
"""What clients of RabbitMQ 4 expect: versions, priorities, delivery counts and interceptors."""
import sys
import time

import pika
from proton import Described, symbol, timestamp, ubyte, uint, ulong
from proton.utils import BlockingConnection
from support.amqp10_wire import (ACCEPTED, ATTACH, CLOSE, DETACH, FLOW, MODIFIED, OPEN, RELEASED,
                                 SOURCE, TARGET, Amqp10, annotations_of, condition_of, data_section,
                                 decode, described, encode)
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.protocols import Nodes

QUORUM = {'x-queue-type': 'quorum'}
DURABLE = encode(described(0x70, True))
INTERCEPTORS = ('message_interceptors.incoming.set_header_timestamp.overwrite = {0}\n'
                'message_interceptors.incoming.set_header_routing_node.overwrite = {0}\n')


def proton_to(node, **options):
    return BlockingConnection('amqp://%s:%d' % node.at('amqp'), timeout=20, **options)


def answer_to_missing_vhost(node):
    """The performatives that follow `open`."""
    client = Amqp10(node.at('amqp'), opens=False)
    with client:
        client.put(OPEN, 'test', 'vhost:missing')
        kinds = []
        try:
            while True:
                kinds.append(client.next().kind)
        except ConnectionResetError:
            return kinds


def each_protocol_reports_its_rabbitmq_version(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        own = node.get(1, 'overview')['product_version']
        with node.connect(1) as connection:
            said = connection._impl.server_properties
        expect((said['product'], said['version'], said['ringtail_version']),
               ('Ringtail', node.get(1, 'overview')['rabbitmq_version'], own), 'AMQP 0-9-1')
        connection = proton_to(node, allowed_mechs='ANONYMOUS')
        said = connection.conn.remote_properties
        expect((said['product'], said['version'], said['ringtail_version']),
               ('Ringtail', '4.2.5', own), 'AMQP 1.0')
        node.await_that('ANONYMOUS is guest', lambda: [
            one['user'] for one in node.get(1, 'connections')] == ['guest'])
        connection.close()
        expect(answer_to_missing_vhost(node), [OPEN, CLOSE], "the standard's refusal")
        node.stop(1)
        node.configure('product.name = RabbitMQ\n')
        node.start_stopped()
        expect(answer_to_missing_vhost(node), [], "RabbitMQ's refusal")


def management_takes_the_body_before_the_properties(arguments):
    paired = {symbol('paired'): True}
    with Nodes(arguments) as node:
        node.start_stopped()
        node.declare(1, 'q')
        with Amqp10(node.at('amqp')) as client:
            for handle in (0, 1):
                client.put(ATTACH, 'pair', uint(handle), bool(handle), ubyte(1), ubyte(0),
                           described(SOURCE, '/management'), described(TARGET, '/management'),
                           None, False, uint(0), None, None, None, paired)
                client.reply(ATTACH)
                if handle == 0:
                    client.reply(FLOW)
            client.counts[1] = 0
            client.flow(1, 10)
            for method, status in (('GET', '200'), ('DELETE', '200'), ('GET', '404')):
                client.transfer(0, encode(Described(ulong(0x77), None),
                                          described(0x73, 'id', None, '/queues/q', method, '$me')))
                expect(decode(client.receive()[1])[0].value[3], status, method)


def a_sender_is_detached_when_its_queue_is_deleted(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        node.declare(1, 'gone')
        node.declare(1, 'stays')
        with Amqp10(node.at('amqp')) as client:
            client.attach(0, '/queues/gone')
            client.attach(1, '/queues/stays')
            expect(client.publish(0, data_section(b'1')).descriptor, ACCEPTED, 'the first outcome')
            node.ctl(1, 'delete_queue', 'gone')
            expect(client.publish(0, data_section(b'2')).descriptor, RELEASED, 'the second')
            expect(condition_of(client.reply(DETACH)[2]), 'amqp:resource-deleted', 'the error')
            expect(client.publish(1, data_section(b'3')).descriptor, ACCEPTED, 'the other link')


def counts_after(client, *outcomes):
    """The header's delivery-count and x-delivery-count of each delivery, which gets an outcome."""
    counts = []
    for outcome in outcomes:
        client.flow(0, 1)
        identifier, message = client.receive()
        counts.append(((decode(message)[0].value + [0] * 5)[4],
                       annotations_of(message).get('x-delivery-count', 0)))
        client.settle(identifier, *outcome)
    return counts


def only_failures_raise_the_delivery_count(arguments):
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'q', QUORUM | {'x-delivery-limit': 5})
        nodes.await_replicas('q')
        nodes.publish(1, 'q', [1])
        with Amqp10(nodes.at('amqp', 2)) as client:
            client.attach(0, '/queues/q', receives=True)
            client.attach(1, '/queues/q')
            expect(counts_after(client, (RELEASED,), (MODIFIED, False), (MODIFIED, True),
                                (RELEASED,)), [(0, 0), (0, 1), (0, 2), (1, 3)], 'the counts')
            # The second confirm shows that all replicas have the last outcome.
            for _ in range(2):
                client.publish(1, DURABLE + data_section(b'later'))
        nodes.kill(1)
        nodes.await_that('a mirror is promoted', lambda: nodes.queue('q', 3).get('node') in (
            nodes.name(2), nodes.name(3)))
        with Amqp10(nodes.at('amqp', 3)) as client:
            client.attach(0, '/queues/q', receives=True)
            expect(counts_after(client, (RELEASED,), (RELEASED,), (ACCEPTED,)),
                   [(1, 4), (1, 5), (0, 0)], 'the counts up to the limit, and the next message')


def interleaved(high, normal):
    """Two of a high priority for each normal one."""
    high, normal, order = list(high), list(normal), []
    while high or normal:
        order += high[:2] + normal[:1]
        del high[:2], normal[:1]
    return order


def quorum_queues_have_two_priorities(arguments):
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        for name in ('live', 'failover', 'restart'):
            nodes.declare(1, name, QUORUM)
            nodes.await_replicas(name)
            nodes.publish(2, name, range(0, 10))
            nodes.publish(2, name, range(10, 20), priority=4)
            nodes.publish(2, name, range(20, 25), priority=5)
            nodes.publish(2, name, range(25, 30), priority=255)
            nodes.ctl(1, 'set_queue_arguments', name, '{"x-max-length": 1000}')
        order = interleaved(range(20, 30), range(20))
        expect(nodes.drain(3, 'live'), order, 'the order')
        nodes.kill(1)
        expect(nodes.drain(3, 'failover'), order, 'the order after a failover')
        nodes.start_stopped()
        nodes.await_replicas('restart')
        nodes.kill_all()
        nodes.start_stopped()
        expect(nodes.drain(3, 'restart'), order, 'the order after a restart')


def stamps_of_each_protocol(node):
    """What a consumer of AMQP 0-9-1 sees after a dead-lettering, and one of AMQP 1.0 at once."""
    node.declare(1, 'dead')
    node.declare(1, 'for10')
    node.declare(1, 'dying', {'x-message-ttl': 0, 'x-dead-letter-exchange': '',
                              'x-dead-letter-routing-key': 'dead'})
    bare = encode(described(0x73, *[None] * 9, timestamp(5000))) + data_section(b'amqp10')
    with node.connect(1) as connection, Amqp10(node.at('amqp')) as client:
        channel = connection.channel()
        channel.confirm_delivery()
        for name in ('dying', 'for10'):
            channel.queue_bind(name, 'amq.topic', 'k')
        channel.basic_publish('amq.topic', 'k', b'plain')
        channel.basic_publish('amq.topic', 'k', b'given', pika.BasicProperties(
            timestamp=5, headers={'timestamp_in_ms': 5000, 'x-routed-by': 'publisher'}))
        client.attach(0, '/exchanges/amq.topic/k')
        client.publish(0, bare)
        with Mqtt(node.at('mqtt')) as device:
            device.publish('k', b'mqtt')
        node.await_messages('dead', 4)
        seen = {body.decode(): properties for _, properties, body in (
            channel.basic_get('dead', True) for _ in range(4))}
        client.attach(1, '/queues/for10', receives=True)
        client.flow(1, 4)
        messages = [client.receive()[1] for _ in range(4)]
    expect(messages[2].endswith(bare), True, 'the bare message is unchanged')
    expect([annotations_of(one)['x-opt-rabbitmq-received-time'] for one in messages],
           [seen[name].headers['timestamp_in_ms'] for name in ('plain', 'given', 'amqp10', 'mqtt')],
           'the times in AMQP 1.0')
    expect({one.headers['x-last-death-queue'] for one in seen.values()}, {'dying'}, 'last deaths')
    return seen


def interceptors_stamp_every_protocol(arguments):
    for overwrite, kept in (('true', ()), ('false', ('given', 'amqp10'))):
        with Nodes(arguments, settings=INTERCEPTORS.format(overwrite)) as node:
            node.start_stopped()
            start = int(time.time())
            for name, one in stamps_of_each_protocol(node).items():
                own = name == 'given' and name in kept
                expect((one.timestamp >= start, one.headers['timestamp_in_ms'] >= start * 1000,
                        one.headers['x-routed-by']),
                       (name not in kept, not own, 'publisher' if own else node.name(1)),
                       '%s with overwrite = %s' % (name, overwrite))


if __name__ == '__main__':
    sys.exit(run_cases([
        each_protocol_reports_its_rabbitmq_version, management_takes_the_body_before_the_properties,
        a_sender_is_detached_when_its_queue_is_deleted, only_failures_raise_the_delivery_count,
        quorum_queues_have_two_priorities, interceptors_stamp_every_protocol],
        arguments_of(__doc__)))
