#!/usr/bin/python3
"""MQTT's sessions, subscriptions, retained messages and wills, on a cluster."""
import itertools
import re
import sys
import time

from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import PUBCOMP, PUBREC, PUBREL, SUBACK, Mqtt, number_property, packet, sized
from support.protocols import Nodes


def client(nodes, number, *arguments, **more):
    return Mqtt(nodes.at('mqtt', number), *arguments, **more)


def received_before_end(subscriber, publisher, end):
    """The subscriber has subscribed to `end`."""
    publisher.publish(end)
    return list(iter(lambda: (found := subscriber.receive()).topic != end and found, False))


def filters_match_as_the_standard_says(nodes):
    long = 'f/' + 'x' * 300
    topics = ['f/a', 'f/b.c', 'f/b/c', 'f/*', 'f', 'f/', '$f/a', long, long + 'y']
    for topic_filter, wanted in (('f/+', ['f/a', 'f/b.c', 'f/*', 'f/', long, long + 'y']),
                                 ('f/b.c', ['f/b.c']), ('f/*', ['f/*']), (long, [long]),
                                 ('#', topics[:6] + topics[7:]), ('$f/#', ['$f/a'])):
        with client(nodes, 1, version=4) as subscriber, client(nodes, 2, 'v3', 3) as sender:
            subscriber.subscribe(topic_filter)
            subscriber.subscribe('end')
            for topic in topics:
                sender.publish(topic)
            expect([one.topic for one in received_before_end(subscriber, sender, 'end')], wanted,
                   topic_filter)


def many_filters_match_like_few(nodes):
    def matches(topic_filter, topic):
        pattern = re.escape(topic_filter).replace(r'\+', '[^/]*').replace(r'/\#', '(/.*)?')
        return (re.fullmatch(pattern.replace(r'\#', '.*'), topic)
                and not (topic[0] == '$' and topic_filter[0] in '+#'))

    def paths(levels, depths):
        return ['/'.join(one) for depth in depths
                for one in itertools.product(levels, repeat=depth)]

    def expect_identifiers(topic, filters):
        found = one.receive()
        expect((found.topic, sorted(found.properties[1::2])),
               (topic, [n for n, each in enumerate(filters, 1) if matches(each, topic)]), 'matches')
    deep, levels = 'd/' * 40, ('a', '+', 'b.c')
    filters = (paths(levels, (1, 2, 3)) + [path + '/#' for path in paths(levels, (1, 2))]
               + ['#', '$s/#', deep + '+', deep + '#', deep + 'x'])
    with client(nodes, 1) as one, nodes.connect(1) as amqp:
        for number, each in enumerate(filters, 1):
            one.subscribe(each, 0, bytes([0x0b, number]))
        for topic in paths(('a', 'b.c', 'x'), (1, 2, 3)) + ['/', 'a/', '$s/a', deep + 'y']:
            one.publish(topic, qos=0)
            expect_identifiers(topic, filters)
        one.unsubscribe('b.c/+')
        amqp.channel().basic_publish('amq.topic', 'b.c.a', b'')
        expect_identifiers('b/c/a', ['gone' if each == 'b.c/+' else each.replace('.', '/')
                                     for each in filters])


def overlapping_subscriptions_get_one_message(nodes):
    with client(nodes, 1) as one:
        one.subscribe('o/+', 0, b'\x0b\1')
        one.subscribe('o/#', 2, b'\x0b\2')
        one.subscribe('own', 1 | 4)
        one.subscribe('end')
        one.publish('own')
        one.publish('o/a', bytes(3_000_000), 2)
        found, = received_before_end(one, one, 'end')
        expect((found.qos, len(found.payload), sorted(found.properties[1::2])),
               (2, 3_000_000, [1, 2]), 'the message')
        expect((one.unsubscribe('o/#'), one.unsubscribe('o/#')), (0, 0x11), 'UNSUBACK')
        expect(one.publish('nobody'), 0x10, 'PUBACK without a subscriber')


def a_publish_waits_briefly_for_a_subscription_that_cannot_be_written(nodes):
    """Without a majority the subscription stays pending, so a matching publish is held for the
    whole 100 ms and then goes on. A publish to another topic shows that the node is not just slow;
    if that one is slow too, the attempt proves nothing and is repeated."""
    def is_held():
        with client(nodes, 1) as early, client(nodes, 1) as late, client(nodes, 1) as sender:
            early.subscribe('race')
            for number in (2, 3):
                nodes.freeze(number)
            try:
                begin = time.monotonic()
                late.send(late.filters_packet(['race']))
                expect(sender.publish('elsewhere'), 0x10, 'PUBACK without a subscriber')
                unrelated = time.monotonic() - begin
                expect(sender.publish('race'), 0, 'PUBACK')
                matching = time.monotonic() - begin
                expect(early.receive().topic, 'race', 'the message')
            finally:
                for number in (2, 3):
                    nodes.thaw(number)
            late.reply(SUBACK)
        return unrelated < 0.03 and matching > 0.095
    nodes.await_that('only the matching publish is held', is_held)


def a_session_is_resumed_on_another_node(nodes):
    with client(nodes, 1, 'device', expiry=60) as first, client(nodes, 3) as sender:
        expect(first.present, False, 'session present')
        first.subscribe('d/#', 1, b'\x0b\7')
        nodes.await_replicas('mqtt-subscription-deviceqos1')
        sender.publish('d/1', b'one')
        sent = first.receive(acknowledge=False)
        with client(nodes, 2, 'device', expiry=60) as second:
            expect(first.disconnect_reason(), 0x8e, 'the reason for the first connection')
            expect((second.present, second.receive()), (True, sent._replace(dup=True)), 'resent')
            second.disconnect()
        sender.publish('d/2', b'expires', properties=number_property(2, 0))
        sender.publish('d/3', b'kept', properties=number_property(2, 500))
        with client(nodes, 3, 'device', expiry=60) as third:
            expect(third.receive().payload, b'kept', 'the stored message')
        with client(nodes, 1, 'device', expiry=60, clean=True) as clean:
            expect((clean.present, sender.publish('d/4')), (False, 0x10), 'a clean start')
            clean.disconnect(b'\0' + sized(number_property(17, 1)))
        nodes.await_that('it expires', lambda: not nodes.queue('mqtt-subscription-deviceqos1'))


def exactly_once_goes_on_after_reconnects(nodes):
    with client(nodes, 1, 'reader', expiry=60) as reader:
        reader.subscribe('q', 2)
        reader.subscribe('end')
        for number in (2, 3):
            with client(nodes, number, 'writer', expiry=60) as writer:
                writer.send(writer.publish_packet('q', b'once', 2, b'\0\7', 8 * (number - 2)))
                writer.reply(PUBREC)
        for number, reason in ((1, b''), (2, b'\x92')):
            with client(nodes, number, 'writer', expiry=60) as writer:
                writer.send(packet(0x62, b'\0\7'))
                expect(writer.reply(PUBCOMP), b'\0\7' + reason, 'PUBCOMP')
        sent = reader.receive(acknowledge=False)
        reader.send(packet(0x50, sent.id))
        reader.reply(PUBREL)
    with client(nodes, 2, 'reader', expiry=60) as reader, client(nodes, 3) as sender:
        expect(reader.reply(PUBREL), sent.id, 'the repeated PUBREL')
        reader.send(packet(0x70, sent.id))
        expect(received_before_end(reader, sender, 'end'), [], 'further messages')


def a_full_queue_loses_no_acknowledged_message(nodes):
    nodes.ctl(1, 'set_policy', 'full', '^mqtt-subscription-full',
              '{"max-length":1,"overflow":"reject-publish"}')
    with client(nodes, 1, 'full', expiry=60) as reader:
        reader.subscribe('full', 2)
        reader.disconnect()
    with client(nodes, 2, 'filler', expiry=60) as writer, client(nodes, 2, version=4) as old:
        expect([writer.publish('full', b'', qos) for qos in (1, 1, 2)], [0, 0x83, 0], 'the codes')
        old.send(old.publish_packet('full', b'', 1, b'id'))
        expect(old.rest(), b'', 'the answer in MQTT 3.1.1')
    nodes.await_messages('mqtt-subscription-fullqos1', 2)


def retained_messages_match_wildcards_on_every_node(nodes):
    with client(nodes, 1) as sender:
        for number in range(600):
            sender.publish('r/%03d/t' % number, b'old', 0, True)
        sender.publish('r/000/t', b'new', 2, True)
        sender.publish('r/001/t', b'', 1, True)
        sender.publish('r/002/t', b'expired', 1, True, number_property(2, 0))
    with client(nodes, 2) as subscriber:
        subscriber.subscribe('r/+/t')
        found = [subscriber.receive() for _ in range(598)]
        expect(found[0][:4], ('r/000/t', b'new', 1, True), 'the first')
        expect([one.topic for one in found[1:]], ['r/%03d/t' % n for n in range(3, 600)], 'topics')
        subscriber.subscribe('r/+/t', 1 | 0x10)
        subscriber.subscribe('r/#', 1 | 0x20)
        subscriber.subscribe('end')
        expect(received_before_end(subscriber, subscriber, 'end'), [], 'with retain handling')
    nodes.await_messages('amq.mqtt.retained', 599)


def retained_messages_pass_the_limits_of_the_subscribers_queue(nodes):
    topics = ['p/%03d' % number for number in range(300)]
    with client(nodes, 1) as sender:
        for topic in topics:
            sender.publish(topic, bytes(100), 0, True)
        sender.publish(topics[-1], bytes(100), 1, True)
    for name, limits, qos, expiry in (
            ('length', '"max-length":40', 1, 60), ('qos0', '"max-length":40', 0, 0),
            ('bytes', '"max-length-bytes":4000,"overflow":"reject-publish"', 1, 0),
            ('ttl', '"message-ttl":20', 1, 0)):
        nodes.ctl(1, 'set_policy', 'limits', '^mqtt-subscription-limited', '{%s}' % limits)
        with client(nodes, 2, 'limited-' + name, expiry=expiry) as subscriber:
            subscriber.subscribe('p/#', qos)
            expect([subscriber.receive().topic for _ in topics], topics, 'the topics under ' + name)


def retained_messages_are_sent_again_when_others_have_displaced_them(nodes):
    nodes.ctl(1, 'set_policy', 'small', '^mqtt-subscription-displaced', '{"max-length":8}')
    topics = ['k/%02d' % number for number in range(12)]
    with client(nodes, 1) as sender, client(nodes, 2, 'displaced', properties=b'\x21\0\1') as slow:
        for topic in topics:
            sender.publish(topic, b'retained', 1, True)
        slow.subscribe('k/#')
        found = [slow.receive(acknowledge=False)]
        for _ in range(10):
            sender.publish('k/live')
        slow.send(packet(0x40, found[0].id))
        while found[-1].topic != topics[-1]:
            found.append(slow.receive())
        expect([one.topic for one in found if one.retain], topics, 'the retained topics')


def members_share_a_subscription(nodes):
    with client(nodes, 1) as first, client(nodes, 2) as second, client(nodes, 3) as sender:
        expect([one.subscribe('$share/g/s/+', 2) for one in (first, second)], [1, 1], 'granted')
        for number in range(4):
            sender.publish('s/%d' % number)
        topics = [second.receive().topic for _ in range(2)]
        first.receive(acknowledge=False)
        first.disconnect()
        topics += [second.receive().topic for _ in range(2)]
        expect(sorted(topics), ['s/0', 's/1', 's/2', 's/3'], 'the messages')
        second.unsubscribe('$share/g/s/+')
        expect(sender.publish('s/4'), 0x10, 'PUBACK without members')


def a_shared_subscription_ends_with_its_last_session(nodes):
    share = '$share/ends/e'

    def first_for_a_new_member():
        with client(nodes, 2) as member:
            member.subscribe(share)
            sender.publish('e', b'new')
            payload = member.receive().payload
            member.disconnect()
        return payload
    with client(nodes, 3) as sender:
        for leave in (Mqtt.disconnect, lambda one: (one.unsubscribe(share), one.publish('x'))):
            with client(nodes, 1) as member:
                member.subscribe(share)
                sender.publish('e', b'old')
                member.receive(acknowledge=False)
                leave(member)
                expect(first_for_a_new_member(), b'new', 'after the last member has left')
        absent = client(nodes, 1, 'absent', expiry=60)
        absent.subscribe(share)
        absent.disconnect()
        sender.publish('e', b'kept')
        expect(first_for_a_new_member(), b'kept', 'while a member is offline')
        sender.publish('e', b'stale')
        nodes.ctl(1, 'delete_queue', 'mqtt-subscription-absentqos1')
        expect(first_for_a_new_member(), b'new', 'after its session is gone')
        expect(sender.publish('e'), 0x10, 'PUBACK without members')


def acknowledgements_and_replies_follow_the_standard(nodes):
    with client(nodes, 1) as one:
        one.send(packet(0x50, b'\0\7'))
        expect(one.reply(PUBREL)[:3], b'\0\7\x92', 'PUBREL for an unknown packet id')
        one.subscribe('kind')
        one.publish('kind')
        one.send(packet(0x70, one.receive(acknowledge=False).id))
        expect(one.disconnect_reason(), 0x82, 'the reason after PUBCOMP for QoS 1')
    with client(nodes, 1, 'small', properties=number_property(39, 10), code=0x95) as one:
        expect(len(one.connack), 3, 'the length of a refusing CONNACK')
    with client(nodes, 1, 'small', properties=number_property(39, 30)) as one:
        one.send(one.filters_packet(['f%d' % number for number in range(26)]))
        expect(one.disconnect_reason(), 0x95, 'the reason for a SUBACK of 31 bytes')


def a_reconnect_cancels_a_delayed_will(nodes):
    def will(payload, delay_s):
        return 'w', payload, 8, number_property(24, delay_s)
    with client(nodes, 3) as watcher:
        watcher.subscribe('w')
        client(nodes, 1, 'mortal', expiry=60, will=will('discarded', 0)).disconnect()
        client(nodes, 1, 'mortal', expiry=60, will=will('cancelled', 30)).disconnect(b'\4')
        client(nodes, 2, 'mortal', expiry=60, will=will('at session end', 30)).socket.close()
        last = client(nodes, 1, 'mortal', expiry=60, clean=True, will=will('delayed', 1))
        expect(watcher.receive().payload, b'at session end', 'the first will')
        began = time.monotonic()
        last.socket.close()
        expect((watcher.receive().payload, time.monotonic() - began > 0.9), (b'delayed', True),
               'the second will')


def the_clients_limits_are_kept(nodes):
    limits = b'\x21\0\2' + b'\x22\0\1' + number_property(39, 100)
    with client(nodes, 1, properties=limits) as slow, client(nodes, 1) as sender:
        slow.subscribe('l/#')
        sender.publish('l/large', bytes(200))
        sender.publish('l/a', b'1', properties=b'\x23\0\3')
        for payload in (b'2', b'3'):
            sender.publish('', payload, properties=b'\x23\0\3')
        first, second = slow.receive(False), slow.receive(False)
        expect([(one.topic, one.properties) for one in (first, second)],
               [('l/a', b'\x23\0\1'), ('', b'\x23\0\1')], 'the aliases')
        slow.send(packet(0xc0))
        expect(slow.next()[0], 0xd0, 'what follows two unacknowledged messages')
        slow.send(packet(0x40, second.id))
        expect(slow.receive().payload, b'3', 'the third message')
    with client(nodes, 1, keep_alive=1) as silent:
        expect(silent.disconnect_reason(), 0x8d, 'the reason for a silent client')


def permissions_name_queues_and_topics(nodes):
    nodes.add_user('sensor', '^mqtt-subscription-s', '^(mqtt-subscription-s|amq.topic)', '.*')
    nodes.ctl(1, 'set_topic_permissions', 'sensor', 'amq.topic', '^{client_id}[.]', '^{client_id}')
    login = ('sensor', 'secret')
    with client(nodes, 1, 's1', login=login) as allowed:
        expect((allowed.subscribe('s1/#'), allowed.publish('s1/x')), (1, 0), 'its own topics')
        allowed.send(allowed.publish_packet('s2/x', b'', 0))
        expect(allowed.disconnect_reason(), 0x87, 'the reason after a foreign topic')
    for name, topic in (('s1', 's2/#'), ('t1', 't1/#')):
        with client(nodes, 1, name, login=login) as refused:
            expect((refused.subscribe(topic), refused.disconnect_reason()), (0x80, 0x87),
                   'the answers to %s of %s' % (topic, name))
    with client(nodes, 1, 'other', expiry=60) as other:
        other.subscribe('secrets')
        other.disconnect()
    client(nodes, 1, 'other', login=login, code=0x87).socket.close()
    expect(nodes.queue('mqtt-subscription-otherqos1')['durable'], True, "another's session")


def operators_see_and_close_connections(nodes):
    with client(nodes, 2, 'listed', version=4) as old, client(nodes, 2, 'new') as new:
        expect_part('listed\tMQTT 3-1-1', nodes.ctl(1, 'list_mqtt_connections', 'client_id',
                                                    'protocol'), 'the listing')
        nodes.ctl(2, 'drain')
        expect((new.disconnect_reason(), old.rest()), (0x98, b''), 'the ends at a drain')
    nodes.ctl(2, 'revive')
    client(nodes, 2).disconnect()


if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__)
    with Nodes(ARGUMENTS, 3) as NODES:
        NODES.start_stopped()
        NODES.only = ARGUMENTS.only
        CODE = run_cases([
            filters_match_as_the_standard_says, overlapping_subscriptions_get_one_message,
            many_filters_match_like_few,
            a_session_is_resumed_on_another_node, exactly_once_goes_on_after_reconnects,
            a_full_queue_loses_no_acknowledged_message,
            retained_messages_match_wildcards_on_every_node, members_share_a_subscription,
            a_shared_subscription_ends_with_its_last_session,
            acknowledgements_and_replies_follow_the_standard,
            retained_messages_pass_the_limits_of_the_subscribers_queue,
            retained_messages_are_sent_again_when_others_have_displaced_them,
            a_reconnect_cancels_a_delayed_will, the_clients_limits_are_kept,
            permissions_name_queues_and_topics, operators_see_and_close_connections,
            a_publish_waits_briefly_for_a_subscription_that_cannot_be_written], NODES)
    sys.exit(CODE)
