#!/usr/bin/python3
"""Retries, groups, deduplication and paused queues, over each protocol."""
import json
import sys
import time

import pika
import proton
import proton.utils
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

import clients
from support.amqp10_wire import (DETACH, FLOW, MODIFIED, REJECTED, RELEASED, Amqp10, data_section,
                                 encode)
from support.checks import Wrong, expect, expect_part
from support.mqtt_wire import Mqtt, packet, text
from support.protocols import TIMEOUT_S, run_on_one_node
from support.stomp_wire import Stomp, frame

HOUR_MS = 3_600_000
KEY = 'x-deduplication-header'
WINDOW = {'x-message-deduplication': True, 'x-cache-size': 100}


def retry(kind, delay_ms=HOUR_MS):
    return {'x-delayed-retry-type': kind, 'x-delayed-retry-min': delay_ms}


def user_property(name, value):
    return b'\x26' + text(name) + text(value)


def declare_bound(node, name, arguments):
    with node.connect(1) as connection:
        channel = connection.channel()
        channel.queue_declare(name, durable=True, arguments=arguments)
        channel.queue_bind(name, 'amq.topic', name)


def bodies_of(node, name):
    with node.connect(1) as connection:
        channel = connection.channel()
        return list(iter(lambda: channel.basic_get(name)[2], None))


def connect_proton(node):
    return proton.utils.BlockingConnection('amqp://guest:guest@%s:%d' % node.at('amqp'), TIMEOUT_S)


# Each publishes its name as the body of a persistent message, with a real client,
# and waits for the confirm.
def by_pika(node, topic, name, value):
    with node.connect(1) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish('amq.topic', topic, b'pika',
                              pika.BasicProperties(delivery_mode=2, headers={name: value}))


def by_proton(node, topic, name, value):
    connection = connect_proton(node)
    place = ({'annotations': {proton.symbol(name): proton.ulong(value)}} if name.startswith('x-')
             else {'properties': {name: value}})
    connection.create_sender('/exchanges/amq.topic/' + topic).send(
        proton.Message(b'proton', inferred=True, durable=True, **place))
    connection.close()


def by_stomp(node, topic, name, value):
    sender = clients.Stomp(node.at)
    client = sender.connect()
    client.send('/topic/' + topic, b'stomp',
                headers={name: value, 'persistent': 'true', 'receipt': 'r'})
    sender.finish(client, 1)


def by_paho(node, topic, name, value):
    sender = clients.Mqtt(node.at)
    properties = Properties(PacketTypes.PUBLISH)
    properties.UserProperty = [(name, str(value))]
    client = sender.connect('publisher')
    client.publish(topic, b'paho', 1, properties=properties)
    sender.finish(client, 1)


PUBLISHERS = by_pika, by_proton, by_stomp, by_paho
BODIES = [b'pika', b'proton', b'stomp', b'paho']


def a_key_of_one_protocol_is_a_duplicate_in_all_others(node):
    declare_bound(node, 'window', WINDOW)
    for key, first in enumerate(PUBLISHERS):
        for publish in first, *PUBLISHERS:
            publish(node, 'window', KEY, key)
    expect(bodies_of(node, 'window'), BODIES, 'the messages')


def the_message_id_can_be_the_key(node):
    node.declare(1, 'ids', WINDOW | {'x-deduplication-header': 'message-id'})
    node.publish(1, 'ids', [1, 2], message_id='7')
    connection = connect_proton(node)
    sender = connection.create_sender('/queues/ids')
    for identifier in 7, '7', 'new':
        sender.send(proton.Message(b'proton', inferred=True, id=identifier))
    connection.close()
    with Stomp(node.at('stomp')) as client:
        client.ask('SEND', b'stomp', destination='/amq/queue/ids', amqp_message_id='new')
    expect([body[:11] for body in bodies_of(node, 'ids')], [b'<000000001>', b'proton'], 'messages')


def each_protocol_reports_a_rejected_duplicate(node):
    declare_bound(node, 'unique', {'x-message-deduplication': True})
    by_pika(node, 'unique', KEY, 'a')
    try:
        by_pika(node, 'unique', KEY, 'a')
        raise Wrong('the duplicate is confirmed')
    except pika.exceptions.NackError:
        pass
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, '/queues/unique')
        message = encode(proton.Described(proton.ulong(0x74), {KEY: 'a'})) + data_section(b'')
        expect(client.publish(0, message).descriptor, REJECTED, 'the outcome')
    with Stomp(node.at('stomp')) as client:
        client.send(frame('SEND', destination='/topic/unique', receipt='r',
                          x_deduplication_header='a'))
        headers = client.reply().headers
        expect((headers['message'], headers['receipt-id']), ('Message refused', 'r'), 'the ERROR')
    with Mqtt(node.at('mqtt')) as client:
        expect([client.publish('unique', b'mqtt', properties=user_property(KEY, key))
                for key in 'ab'], [0x83, 0], 'the reason codes')
    expect(bodies_of(node, 'unique'), [b'pika', b'mqtt'], 'the messages')


def a_group_is_one_sequence_across_protocols(node):
    declare_bound(node, 'grouped', {'x-message-group-header': 'order'})
    for publish in PUBLISHERS:
        publish(node, 'grouped', 'order', 7)
    by_pika(node, 'grouped', 'order', 8)
    expect(bodies_of(node, 'grouped'), [b'pika', b'pika'], 'the first message of each group')
    with Stomp(node.at('stomp')) as client:
        client.ask('SUBSCRIBE', id=1, destination='/amq/queue/grouped', ack='client-individual')
        message, _ = client.receive(), client.receive()
        for body in BODIES[1:]:
            client.ask('BEGIN', transaction=body.decode())
            expect(list(client.early), [], 'messages before the acknowledgement')
            client.send(frame('ACK', id=message.headers['ack']))
            message = client.receive()
            expect(message.body, body, 'the next message')


def group_id_groups_only_amqp10_messages(node):
    node.declare(1, 'sessions', {'x-message-group-header': 'group-id'})
    node.publish(1, 'sessions', [1, 2], app_id='a')
    connection = connect_proton(node)
    sender = connection.create_sender('/queues/sessions')
    for body in b'a1', b'a2', b'b1':
        sender.send(proton.Message(body, inferred=True, group_id=body[:1].decode()))
    receiver = connection.create_receiver('/queues/sessions', 10)
    expect([bytes(receiver.receive().body)[:2] for _ in range(4)], [b'<0', b'<0', b'a1', b'b1'],
           'the messages')
    for _ in range(3):
        receiver.accept()
    expect(bytes(receiver.receive().body), b'a2', 'the second of its group')
    connection.close()


def amqp091(act):
    def requeue(node, name):
        with node.connect(1) as connection:
            channel = connection.channel()
            act(channel, channel.basic_get(name)[0].delivery_tag)
    return requeue


def amqp10(*outcome):
    def requeue(node, name):
        with Amqp10(node.at('amqp')) as client:
            client.attach(0, '/queues/' + name, receives=True)
            client.flow(0, 1)
            client.settle(client.receive()[0], *outcome)
            client.flow(0, 0, echo=True)
            client.reply(FLOW)
    return requeue


def stomp_nack(node, name):
    with Stomp(node.at('stomp')) as client:
        client.ask('SUBSCRIBE', id=1, destination='/amq/queue/' + name, ack='client')
        client.send(frame('NACK', id=client.receive().headers['ack']))
        client.ask('BEGIN', transaction='t')


def timeout(node, name):
    with node.connect(1) as connection:
        for _ in connection.channel().consume(name, arguments={'x-consumer-timeout': 20}):
            pass


FAILURES = {'reject': amqp091(lambda channel, tag: channel.basic_reject(tag)),
            'recover': amqp091(lambda channel, _: channel.basic_recover(True)),
            'close': amqp091(lambda channel, _: channel.close()),
            'delivery-failed': amqp10(MODIFIED, True)}
RETURNS = {'nack': amqp091(lambda channel, tag: channel.basic_nack(tag)),
           'released': amqp10(RELEASED), 'modified': amqp10(MODIFIED, False), 'timeout': timeout}


def the_retry_type_tells_failures_from_returns(node):
    for kind, delayed in ('failed', FAILURES), ('returned', RETURNS | {'stomp': stomp_nack}):
        for way, requeue in (FAILURES | RETURNS | delayed).items():
            name = f'{kind}-{way}'
            node.declare(1, name, retry(kind))
            node.publish(1, name, [1])
            requeue(node, name)
            node.await_that(name + ' has it back', lambda: node.queue(name)['messages_ready'] == 1)
            expect(len(bodies_of(node, name)), int(way not in delayed), 'deliverable in ' + name)


def a_release_counts_towards_the_limit_but_does_not_lengthen_the_delay(node):
    node.declare(1, 'given-up')
    node.declare(1, 'released', retry('all', 20) | {
        'x-delayed-retry-max': HOUR_MS, 'x-delayed-retry-multiplier': 100, 'x-delivery-limit': 7,
        'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'given-up'})
    node.publish(1, 'released', [1])
    for way in ('released', 'modified') * 4:  # a growing delay would reach an hour
        RETURNS[way](node, 'released')
    node.await_messages('given-up', 1)
    expect(bodies_of(node, 'released'), [], 'what is left')


def a_refused_change_lists_only_arguments_that_can_be_set(node):
    node.declare(1, 'unchanged')
    error = node.ctl(1, 'set_queue_arguments', 'unchanged', '{"x-max-priority": 1}', code=65)
    expect(('x-cache-ttl' in error, 'x-cache-persistence' in error), (True, False), error)


def stomp_declares_a_queue_that_retries(node):
    headers = retry('all', 100) | {'x-delayed-retry-max': 1000, 'x-delayed-retry-multiplier': 2.5,
                                   'x-message-deduplication': 'true', 'x-cache-ttl': 60_000}
    listener = clients.Stomp(node.at)
    client = listener.connect()
    client.subscribe('/queue/declared', 1, 'client-individual', headers)
    for _ in range(2):
        client.send('/queue/declared', b'once', headers=headers | {KEY: 'a'})
    message = listener.events.get(timeout=TIMEOUT_S)
    for count, delay_s in ('1', 0.1), ('2', 0.25):
        begin = time.monotonic()
        client.nack(message.headers['ack'])
        message = listener.events.get(timeout=TIMEOUT_S)
        expect((message.headers.get('x-delivery-count'), time.monotonic() - begin > 0.9 * delay_s),
               (count, True), 'the count, and whether the delay has passed')
    listener.finish(client, 0)
    expect(node.queue('declared')['arguments'], headers | {'x-message-deduplication': True},
           'the arguments')
    for name, rule in (('x-delayed-retry-jitter', b'must be a number'),
                       ('x-message-deduplication', b'must be true or false')):
        with Stomp(node.at('stomp')) as refused:
            refused.send(frame('SEND', destination='/queue/refused', **{name: 'some'}))
            expect_part(rule, refused.reply().body, 'the error')


def modified_sets_the_time_of_the_next_delivery(node):
    node.declare(1, 'scheduled')
    node.publish(1, 'scheduled', [1, 2])
    name = proton.symbol('x-opt-delivery-time')
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, '/queues/scheduled', receives=True)
        client.flow(0, 1)
        due_ms = int(time.time() * 1000) + 500
        client.settle(client.receive()[0], MODIFIED, False, False, {name: proton.timestamp(due_ms)})
        client.flow(0, 2)
        expect_part(b'<000000002>', client.receive()[1], 'the message that passes')
        delivery, message = client.receive()
        expect((b'<000000001>' in message, time.time() * 1000 > due_ms - 20), (True, True),
               'the message, and whether it was due')
        client.settle(delivery, MODIFIED, False, False, {name: 'tomorrow'})
        expect_part('must be a timestamp or an integer', client.reply(DETACH)[2].value[1], 'error')


def a_drain_does_not_wait_for_messages_that_cannot_be_delivered(node):
    node.declare(1, 'waiting', retry('all') | {'x-message-group-header': 'order'})
    node.publish(1, 'waiting', [1, 2, 3], headers={'order': 1})
    FAILURES['reject'](node, 'waiting')
    node.declare(1, 'paused')
    node.publish(1, 'paused', [1])
    node.ctl(1, 'pause_queue', 'paused')
    with Amqp10(node.at('amqp')) as client:
        for handle, name in enumerate(('waiting', 'paused')):
            client.attach(handle, '/queues/' + name, receives=True)
            begin = time.monotonic()
            for _ in range(10):  # each would take a second if it waited for the ready messages
                client.flow(handle, 10, drain=True)
                found = client.next()
                expect((found.kind, found.fields[6]), (FLOW, 0), 'the answer to a drain')
                client.counts[handle] = found.fields[5]
            expect(time.monotonic() - begin < 8, True, 'the drains of %s are prompt' % name)
        node.ctl(1, 'resume_queue', 'paused')
        client.flow(1, 10, drain=True)
        client.receive()


def policies_leave_mqtt_sessions_alone_and_act_on_shared_subscriptions(node):
    node.ctl(1, 'set_policy', 'mqtt', '^mqtt-subscription-', json.dumps({
        'delayed-retry-type': 'all', 'delayed-retry-min': HOUR_MS, 'message-group-header': 'key',
        'message-deduplication': True, 'deduplication-header': 'id'}))
    keyed = user_property('key', 'a') + user_property('id', 'a')
    with Mqtt(node.at('mqtt')) as sender:
        with Mqtt(node.at('mqtt'), 'device', expiry=600) as device:
            device.subscribe('own', 2)
            for body, qos in (b'1', 1), (b'2', 1), (b'3', 2):
                expect(sender.publish('own', body, qos, properties=keyed), 0, 'the reason code')
            sent = [device.receive(False) for _ in range(3)]
            device.disconnect()
        with Mqtt(node.at('mqtt'), 'device', expiry=600) as device:
            expect([device.receive() for _ in sent], [one._replace(dup=True) for one in sent],
                   'the resent messages')
        with Mqtt(node.at('mqtt'), 'worker') as worker:
            worker.subscribe('$share/workers/jobs')
            for body, key in (b'a1', 'a'), (b'a2', 'a'), (b'b1', 'b'):
                sender.publish('jobs', body, properties=user_property('key', key))
            first = worker.receive(False)
            expect((first.payload, worker.receive().payload), (b'a1', b'b1'), 'one of each group')
            worker.send(packet(0x40, first.id))
            expect(worker.receive().payload, b'a2', 'the second of its group')
    node.ctl(1, 'clear_policy', 'mqtt')


def a_paused_mqtt_session_stays_usable_and_catches_up(node):
    node.ctl(1, 'set_policy', 'limited', '^mqtt-subscription-slow', '{"max-length":10}')
    with Mqtt(node.at('mqtt')) as sender, Mqtt(node.at('mqtt'), 'slow', expiry=600) as device:
        sender.publish('state', b'retained', retain=True)
        device.subscribe('live')
        node.ctl(1, 'pause_queue', 'mqtt-subscription-slowqos1')
        expect((device.subscribe('state'), device.publish('live', b'own')), (1, 0), 'the answers')
        node.await_messages('mqtt-subscription-slowqos1', 2)
        expect(list(device.early), [], 'messages during the pause')
        node.ctl(1, 'resume_queue', 'mqtt-subscription-slowqos1')
        expect({device.receive().payload for _ in range(2)}, {b'retained', b'own'}, 'the messages')
        sender.publish('live', b'last')
        expect(device.receive().payload, b'last', 'the next message')


if __name__ == '__main__':
    sys.exit(run_on_one_node([
        a_key_of_one_protocol_is_a_duplicate_in_all_others, the_message_id_can_be_the_key,
        each_protocol_reports_a_rejected_duplicate, a_group_is_one_sequence_across_protocols,
        group_id_groups_only_amqp10_messages, the_retry_type_tells_failures_from_returns,
        a_release_counts_towards_the_limit_but_does_not_lengthen_the_delay,
        a_refused_change_lists_only_arguments_that_can_be_set,
        stomp_declares_a_queue_that_retries, modified_sets_the_time_of_the_next_delivery,
        a_drain_does_not_wait_for_messages_that_cannot_be_delivered,
        policies_leave_mqtt_sessions_alone_and_act_on_shared_subscriptions,
        a_paused_mqtt_session_stays_usable_and_catches_up], __doc__))
