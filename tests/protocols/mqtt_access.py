#!/usr/bin/python3
"""MQTT sessions and wills need the same permissions as their queues and bindings do over AMQP."""
# run_all: group=access
import sys

import pika

from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt, number_property, sized
from support.protocols import Nodes
from support.web_backend import WebBackend

NOT_AUTHORISED, NO_SUBSCRIBER = 0x87, 0x10
OWN = r'^(amq\.topic|mqtt-subscription-.*)$'
USERS = {'public': ('^mqtt-subscription-', OWN, OWN), 'nobody': ('^$', '^$', '^$'),
         'writer': ('^$', r'^amq\.topic$', '^$'), 'reader': ('^$', '^$', '.*'),
         'sharer': ('shared$', '.*', '.*'), 'qos0': ('qos0$', '.*', '.*'),
         'testator': ('^mqtt-will-', r'^amq\.(topic|default)$', '^mqtt-will-')}


def client(node, name='', user=None, **more):
    return Mqtt(node.at('mqtt'), name, login=(user, 'secret') if user else (), **more)


def refused(node, name, user, **more):
    client(node, name, user, code=NOT_AUTHORISED, **more).socket.close()


def queues_of(node, name):
    return sorted(one['name'] for one in node.get(1, 'queues') if name in one['name'])


def keys_of(node, queue):
    return sorted(one['routing_key'] for one in node.get(1, 'queues/%2F/' + queue + '/bindings')
                  if one['source'])


def leave_session(node, name, user=None, topic_filter=None):
    with client(node, name, user, expiry=600) as owner:
        if topic_filter:
            expect(owner.subscribe(topic_filter), 1, 'SUBACK')
        owner.disconnect()
    return 'mqtt-subscription-%sqos1' % name


def amqp(node, user='guest'):
    return node.connect(1, credentials=pika.PlainCredentials(
        user, 'guest' if user == 'guest' else 'secret'))


def a_recorded_filter_counts_only_with_its_own_key(node):
    queue = leave_session(node, 'forger', 'public', 'public/a')
    with amqp(node, 'public') as connection:
        for number, forged in enumerate(('$share/g/#', '$share/g', '#')):
            connection.channel().queue_bind(queue, 'amq.topic', 'public.%d' % number,
                                            {'x-mqtt-filter': forged})
    with amqp(node) as connection:
        for key in ('$share.g.#', '$share.g'):
            connection.channel().queue_bind(queue, 'amq.topic', key)
    with client(node, 'forger', 'public', expiry=600) as forger, client(node) as sender:
        expect([sender.publish(topic) for topic in ('secret', 'public/1')], [NO_SUBSCRIBER, 0],
               'the codes')
        expect(forger.receive().topic, 'public/1', 'the first message')
        expect((forger.unsubscribe('public/1'), sender.publish('public/1')), (0, NO_SUBSCRIBER),
               'the codes after unsubscribing from the binding')
    expect(queues_of(node, '$share/g/'), [], 'shared queues')


def resuming_joins_only_permitted_shares(node):
    queue = leave_session(node, 'joiner', 'public', '$share/j/public/a')
    with client(node, 'joiner', 'public', expiry=600) as member, client(node) as sender:
        sender.publish('public/a')
        expect(member.receive().topic, 'public/a', 'the shared message')
        member.disconnect()
    with amqp(node) as connection:
        connection.channel().queue_bind(queue, 'amq.topic', '$share', {
            'x-mqtt-filter': '$share/j/secret', 'x-mqtt-qos': 1})
    refused(node, 'joiner', 'public', expiry=600)
    expect(queues_of(node, '$share/j/secret'), [], 'the forbidden share')
    client(node, 'joiner', 'public').disconnect()
    expect(keys_of(node, 'mqtt-subscription-$share%2Fj%2Fpublic%2Fa-shared'), [], 'its members')


def a_share_needs_both_queues_and_takes_no_exclusive_one(node):
    with client(node, 'half', 'sharer') as half:
        expect(half.subscribe('$share/h/a'), 0x80, "SUBACK without the session's queue")
    with amqp(node) as connection, client(node) as member:
        connection.channel().queue_declare('mqtt-subscription-$share/x/a-shared', exclusive=True)
        member.send(member.filters_packet(['$share/x/a']))
        expect(member.disconnect_reason(), 0x80, "the reason for another's exclusive queue")
        expect(keys_of(node, 'mqtt-subscription-$share%2Fx%2Fa-shared'), [], 'its bindings')


def an_unbound_queue_is_not_deleted_or_resumed_without_permission(node):
    queue = leave_session(node, 'unbound', topic_filter='u')
    with client(node) as sender, amqp(node) as connection:
        sender.publish('u', b'waiting')
        connection.channel().queue_unbind(queue, 'amq.topic', 'u')
    for expiry in (0, 5):
        refused(node, 'unbound', 'nobody', expiry=expiry)
        with client(node, 'unbound', 'writer', expiry=expiry) as writer:
            expect((writer.present, writer.publish('u', qos=2)), (False, NO_SUBSCRIBER), 'writer')
            writer.disconnect()
    node.await_messages(queue, 1)
    expect(node.queue(queue)['arguments'], {'x-expires': 600_000}, 'its arguments')


def a_session_has_no_queue_that_its_user_may_not_configure(node):
    for user in ('nobody', 'writer', 'qos0'):
        with client(node, 'idle-' + user, user, expiry=600) as idle:
            if user == 'writer':
                idle.publish('i', qos=2)
            idle.disconnect()
    expect(queues_of(node, 'idle-'), [], 'the queues')
    with client(node, 'idle-qos0', 'qos0', expiry=600) as subscriber:
        subscriber.subscribe('i', 0)
        subscriber.disconnect()
    with client(node, 'idle-qos0', 'qos0', expiry=600) as subscriber:
        expect((subscriber.present, queues_of(node, 'idle-')),
               (True, ['mqtt-subscription-idle-qos0qos0']), 'the session of a subscriber')


def reading_a_session_does_not_change_it(node):
    queue = leave_session(node, 'kept', topic_filter='k')
    with client(node, 'kept', 'reader', clean=False) as reader:
        expect_part(number_property(17, 600), reader.connack, 'the expiry in CONNACK')
        expect((reader.present, reader.unsubscribe('k')), (True, NOT_AUTHORISED), 'UNSUBACK')
        reader.disconnect(b'\0' + sized(number_property(17, 0)))
    with client(node, 'kept', 'reader', version=4, clean=False) as reader:
        reader.send(reader.filters_packet(['k'], None))
        expect(reader.rest(), b'', 'the answer in MQTT 3.1.1')
    refused(node, 'kept', 'reader')
    expect((node.queue(queue)['arguments'], keys_of(node, queue)), ({'x-expires': 600_000}, ['k']),
           'the queue')


def a_refused_client_takes_no_connection_over(node):
    with client(node, 'held', expiry=600) as owner, client(node) as sender:
        owner.subscribe('held')
        refused(node, 'held', 'writer', expiry=600)
        refused(node, 'held', 'reader')
        sender.publish('held')
        expect(owner.receive().topic, 'held', "the owner's message")


def leave_will(node, name, user, payload, delay_s=600):
    will = 'will', payload, 8, number_property(24, delay_s)
    client(node, name, user, expiry=600, will=will).disconnect(b'\4')


def only_a_permitted_user_ends_a_delayed_will(node):
    with client(node) as watcher:
        watcher.subscribe('will')
        leave_will(node, 'mortal', None, b'of a session')
        leave_will(node, 'publisher', 'testator', b'replaced')
        leave_will(node, 'publisher', 'testator', b'of a publisher')
        for name in ('mortal', 'publisher'):
            for user in ('nobody', 'reader', 'writer'):
                refused(node, name, user, expiry=600)
                refused(node, name, user)
            refused(node, name, 'writer', expiry=600, will=('will', b'forged', 8, b''))
        leave_will(node, 'marker', None, b'first', 0)
        expect(watcher.receive().payload, b'first', 'the first will')
        client(node, 'publisher', 'testator').disconnect()
        client(node, 'mortal').disconnect()
        expect([watcher.receive().payload for _ in range(2)], [b'of a publisher', b'of a session'],
               'the wills')


def a_will_that_is_not_stored_has_the_same_protection(node):
    with client(node) as watcher:
        watcher.subscribe('will')
        owner = client(node, 'loose', expiry=600, will=('will', b'x', 8, number_property(24, 600)))
        node.ctl(1, 'delete_queue', 'amq.mqtt.wills')
        owner.disconnect(b'\4')
        node.await_that('the will has a queue', lambda: queues_of(node, 'amq.mqtt.will.loose'))
        refused(node, 'loose', 'reader', expiry=600)
        client(node, 'loose').disconnect()
        expect(watcher.receive().payload, b'x', 'the will')


def a_delayed_will_needs_its_own_permissions(node):
    with client(node) as watcher:
        watcher.subscribe('will')
        leave_will(node, 'hasty', 'writer', b'delayed')
        node.await_log(1, "the will is dropped: access to queue 'mqtt-will-hasty'")
        leave_will(node, 'hasty', 'writer', b'at once', 0)
        expect(watcher.receive().payload, b'at once', 'the will')


def members_without_a_session_are_removed(node):
    shared = 'mqtt-subscription-$share%2Fs%2Fstale-shared'
    with amqp(node) as connection:
        connection.channel().queue_delete(leave_session(node, 'gone', None, '$share/s/stale'))
    with client(node) as member:
        member.subscribe('$share/s/stale')
        expect(keys_of(node, shared), ['stale'], 'the members')


def a_back_end_is_asked_for_each_queue(node):
    denied = set()

    def decide(_kind, fields):
        if fields.get('username') in ('unlucky', 'unknown'):
            return (503, '') if fields['username'] == 'unlucky' else 'deny'
        secret = 'secret' in fields.get('routing_key', '')
        return 'deny' if secret or fields.get('permission') in denied else 'allow'
    with WebBackend(decide) as service, Nodes(node.arguments, settings=(
            'auth_backends.1 = internal\nauth_backends.2 = http\n' + service.settings())) as other:
        other.start_stopped()
        for user, code in ('unlucky', 0x88), ('unknown', 0x86):
            client(other, '', user, code=code).socket.close()
        with client(other, 'asked', 'app', expiry=600) as owner:
            expect([owner.subscribe(*one) for one in (('a', 0), ('b', 1), ('$share/g/c', 1))],
                   [0, 1, 1], 'SUBACK')
            owner.disconnect()
        denied.add('configure')
        with client(other, 'asked', 'app', expiry=600) as owner, client(other) as sender:
            for topic in 'abc':
                sender.publish(topic)
                expect(owner.receive().topic, topic, 'the message')
            expect((owner.unsubscribe('$share/g/c'), sender.publish('c')), (0, NO_SUBSCRIBER), 'c')
        refused(other, 'asked', 'app')
        client(other, 'unstored', 'app', expiry=600).disconnect()
        expect(queues_of(other, 'unstored'), [], 'the queues')
        denied.clear()
        with client(other, 'noisy', 'app') as noisy:
            noisy.send(noisy.filters_packet(['secret/%d' % number for number in range(120)]))
            other.await_log(1, '119 more filters were refused')
        lines = [line for line in other.log(1).splitlines() if '[access]' in line]
        expect(sum('secret' in line for line in lines), 100, "the back end's logged refusals")


if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__)
    with Nodes(ARGUMENTS, settings='mqtt.disconnect_on_unauthorized = false\n') as NODE:
        NODE.start_stopped()
        NODE.only, NODE.arguments = ARGUMENTS.only, ARGUMENTS
        for NAME, PATTERNS in USERS.items():
            NODE.add_user(NAME, *PATTERNS)
        NODE.ctl(1, 'set_topic_permissions', 'public', 'amq.topic', r'^public\.', r'^public\.')
        CODE = run_cases([
            a_recorded_filter_counts_only_with_its_own_key, resuming_joins_only_permitted_shares,
            a_share_needs_both_queues_and_takes_no_exclusive_one,
            an_unbound_queue_is_not_deleted_or_resumed_without_permission,
            a_session_has_no_queue_that_its_user_may_not_configure,
            reading_a_session_does_not_change_it, only_a_permitted_user_ends_a_delayed_will,
            a_will_that_is_not_stored_has_the_same_protection,
            a_delayed_will_needs_its_own_permissions,
            a_refused_client_takes_no_connection_over,
            members_without_a_session_are_removed, a_back_end_is_asked_for_each_queue], NODE)
    sys.exit(CODE)
