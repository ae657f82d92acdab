#!/usr/bin/python3
"""What an MQTT client can make a node hold: each limit is exceeded under a small memory watermark,
and another client goes on working."""
# run_all: group=access
import contextlib
import functools
import json
import sys

from support.checks import expect
from support.cluster import arguments_of
from support.mqtt_wire import PUBCOMP, PUBREC, PUBREL, SUBACK, Mqtt, connect_packet, packet, text
from support.protocols import Nodes, Wire, run_on_one_node

QUOTA_EXCEEDED = 0x97
MIB = 1024 * 1024
WATERMARK = 24 * MIB
SETTINGS = ('mqtt.disconnect_on_unauthorized = false\n'
            'vm_memory_high_watermark.absolute = %d\n' % WATERMARK)


def client(nodes, *arguments, number=1, **more):
    return Mqtt(nodes.at('mqtt', number), *arguments, **more)


def beside_a_witness(case):
    """The witness is connected throughout, and no alarm is raised."""
    @functools.wraps(case)
    def run(nodes):
        with client(nodes) as witness:
            witness.subscribe('witness')
            alarms = nodes.log(1).count('publishers are blocked')
            case(nodes)
            witness.publish('witness', b'unaffected')
            expect(witness.receive().payload, b'unaffected', "the witness's message")
            expect(nodes.log(1).count('publishers are blocked'), alarms, 'memory alarms')
    return run


def on_two_nodes(case):
    @functools.wraps(case)
    def run(_):
        with Nodes(arguments_of(__doc__), 2, SETTINGS) as nodes:
            nodes.start_stopped()
            case(nodes)
    return run


def codes_of(subscriber, filters):
    subscriber.send(subscriber.filters_packet(filters))
    return list(subscriber.reply(SUBACK)[3:])


def long_filters(count):
    return ['%05d' % number + 'f' * 65_000 for number in range(count)]


def user_properties(size):
    return (b'\x26' + text('k') + text('v' * 1018)) * (size // 1024)


@beside_a_witness
def subscriptions_are_limited_in_number(nodes):
    queue = 'mqtt-subscription-manyqos1'
    client(nodes, 'many', expiry=3600).disconnect()
    with open(nodes.path('bindings.json'), 'w', encoding='ascii') as file:
        json.dump({'bindings': [
            {'vhost': '/', 'source': 'amq.topic', 'destination': queue, 'destination_type': 'queue',
             'routing_key': 'many.%d' % number, 'arguments': {}} for number in range(9_999)]}, file)
    nodes.ctl(1, 'import_definitions', file.name)
    with client(nodes, 'many', expiry=3600) as many:
        expect(codes_of(many, ['last', 'more', 'many/0']), [1, QUOTA_EXCEEDED, 1], 'SUBACK')
        expect((many.unsubscribe('many/1'), many.subscribe('more')), (0, 1), 'after making room')


@beside_a_witness
def filters_are_limited_in_bytes(nodes):
    filters = long_filters(66)
    with client(nodes) as greedy:
        expect(codes_of(greedy, filters + ['short']), [1] * 64 + [QUOTA_EXCEEDED] * 2 + [1],
               'SUBACK')
        expect((greedy.unsubscribe(filters[0]), greedy.subscribe(filters[65])), (0, 1), 'with room')


@on_two_nodes
@beside_a_witness
def properties_are_limited_in_bytes(nodes):
    with client(nodes, number=2) as subscriber, client(nodes) as sender:
        subscriber.subscribe('properties')
        largest = user_properties(MIB)
        expect(sender.publish('properties', b'end', properties=largest), 0, 'PUBACK')
        expect(subscriber.next()[1].endswith(largest + b'end'), True, 'the delivered properties')
        sender.send(sender.publish_packet('properties', b'', 0, properties=largest + b'\1\1'))
        expect(sender.disconnect_reason(), QUOTA_EXCEEDED, 'the reason')


@beside_a_witness
def topic_aliases_are_limited(nodes):
    with client(nodes) as sender:
        for alias, topic in enumerate(long_filters(16), 1):
            expect(sender.publish(topic, properties=b'\x23\0' + bytes([alias])), 0x10, 'PUBACK')
        sender.send(sender.publish_packet('one more', b'', 0, properties=b'\x23\0\x11'))
        expect(sender.disconnect_reason(), 0x94, 'the reason')


@beside_a_witness
def unreleased_messages_are_limited_in_bytes(nodes):
    def publish(sender, number):
        sender.send(sender.publish_packet('held', bytes(WATERMARK // 4 // 5 - 4096), 2,
                                          bytes([0, number])))
    with client(nodes, 'holder', expiry=60) as holder:
        for number in (1, 2, 3, 4, 5, 5):
            publish(holder, number)
            holder.reply(PUBREC)
        publish(holder, 6)
        expect(holder.disconnect_reason(), QUOTA_EXCEEDED, 'the reason')
    with client(nodes, 'holder', expiry=60) as holder:
        publish(holder, 6)
        expect(holder.disconnect_reason(), QUOTA_EXCEEDED, 'the reason after resuming')
    with client(nodes, 'holder', expiry=60) as holder:
        holder.send(packet(PUBREL << 4 | 2, b'\0\1'))
        expect(holder.reply(PUBCOMP), b'\0\1', 'PUBCOMP')
        publish(holder, 6)
        expect(holder.reply(PUBREC), b'\0\6', 'PUBREC after making room')
    client(nodes, 'holder').disconnect()


@beside_a_witness
def a_flood_of_releases_is_answered(nodes):
    count = 70_000
    with client(nodes, 'releaser', version=4, clean=False) as releaser:
        releaser.send(packet(PUBREL << 4 | 2, b'\0\1') * count)
        expect(releaser.take(4 * count) == packet(PUBCOMP << 4, b'\0\1') * count, True, 'PUBCOMPs')


@beside_a_witness
def wills_are_limited_in_bytes(nodes):
    with Wire(nodes.at('mqtt')) as wire:
        request = connect_packet('large', will=('w', bytes(65_000), 0, user_properties(32_768)))
        wire.send(request[:9])
        expect(wire.rest(), b'', 'the answer to a CONNECT that is too large')
    with contextlib.ExitStack() as stack:
        mortals = [stack.enter_context(client(nodes, will=('w', bytes(60_000), 0, b'')))
                   for _ in range(WATERMARK // 4 // 60_000 + 1)]
        nodes.await_log(1, "the vhost's wills have reached their limit")
        for mortal in mortals:
            mortal.disconnect()


@beside_a_witness
def sessions_are_limited_like_queues(nodes):
    nodes.ctl(1, 'set_vhost_limits', '{"max-queues":1}')
    try:
        client(nodes, 'stored', expiry=60, code=QUOTA_EXCEEDED).socket.close()
        with client(nodes) as clean:
            clean.send(clean.filters_packet(['a']))
            expect(clean.disconnect_reason(), QUOTA_EXCEEDED, 'the reason')
    finally:
        nodes.ctl(1, 'clear_vhost_limits')


@beside_a_witness
def warnings_are_limited(nodes):
    nodes.add_user('nobody', '^$', '^$', '^$')
    with client(nodes, 'noisy', login=('nobody', 'secret')) as noisy:
        expect(codes_of(noisy, ['a'] * 1000), [0x80] * 1000, 'SUBACK')
        for _ in range(20):
            expect((noisy.subscribe('a'), noisy.publish('a')), (0x80, 0x87), 'the codes')
        noisy.send(packet(0))
        nodes.await_log(1, "packet type 0 is reserved (user 'nobody'")
    lines = [line for line in nodes.log(1).splitlines() if "'noisy')" in line and 'warning' in line]
    expect((len(lines), '999 more filters' in lines[0]), (12, True), 'the warnings')


@on_two_nodes
def a_long_shared_subscription_works_on_another_node(nodes):
    topic = 't' * 300
    with client(nodes, number=2) as first, client(nodes) as second:
        expect([one.subscribe('$share/g/' + topic) for one in (first, second)], [1, 1], 'SUBACK')
        first.unsubscribe('$share/g/' + topic)
        first.publish(topic, b'shared')
        expect(second.receive().payload, b'shared', 'the message')


def filters_count_towards_the_alarm_until_they_are_removed(nodes):
    nodes.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(3 * MIB))
    with client(nodes) as holder:
        codes_of(holder, long_filters(50))
        nodes.await_that('an alarm', lambda: nodes.get(1, 'nodes/' + nodes.name(1))['mem_alarm'])
    with client(nodes) as sender:
        expect(sender.publish('after the alarm'), 0x10, 'PUBACK')


if __name__ == '__main__':
    sys.exit(run_on_one_node([
        subscriptions_are_limited_in_number, filters_are_limited_in_bytes,
        properties_are_limited_in_bytes, topic_aliases_are_limited,
        unreleased_messages_are_limited_in_bytes, a_flood_of_releases_is_answered,
        wills_are_limited_in_bytes, sessions_are_limited_like_queues, warnings_are_limited,
        a_long_shared_subscription_works_on_another_node,
        filters_count_towards_the_alarm_until_they_are_removed], __doc__, SETTINGS))
