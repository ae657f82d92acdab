#!/usr/bin/python3
"""MQTT's retained messages are paged and limited, and its clients can free resources during an
alarm."""
# run_all: group=access
import sys

from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import PINGRESP, PUBACK, Mqtt, packet
from support.protocols import Nodes

RETAINED = 'amq.mqtt.retained'
WATERMARK = 32 << 20
SMALL = 'vm_memory_high_watermark.absolute = %d\n' % WATERMARK
QUOTA_EXCEEDED, NO_SUBSCRIBERS = 0x97, 0x10
ALARMS = {
    'disk': (('set_disk_free_limit', '1000000GB'), ('set_disk_free_limit', '1MB')),
    'memory': (('set_vm_memory_high_watermark', 'absolute', '1'),
               ('set_vm_memory_high_watermark', '0.9'))}


def client(nodes, number=1, *arguments, **more):
    made = Mqtt(nodes.at('mqtt', number), *arguments, **more)
    made.socket.settimeout(20 * nodes.slow)
    return made


def picture(number, size=100_000):
    return b'%09d;' % number * (size // 10)


def long_topic(number):
    return '%05d/' % number + 'x' * 60_000


def expect_retained(subscriber, topic_filter, qos, wanted):
    subscriber.subscribe(topic_filter, qos)
    for topic in sorted(wanted):
        found = subscriber.receive()
        expect((found.topic, found.retain, found.payload == wanted[topic]), (topic, True, True),
               'the topic, the retain flag, and whether the payload is intact')


def expect_no_alarm(nodes):
    for number in nodes.addresses:
        expect('publishers are blocked' in nodes.log(number), False, 'an alarm on node %d' % number)


def await_blocked(node):
    node.await_that('a connection is blocked',
                    lambda: 'blocked' in node.ctl(1, 'list_connections', 'state').split())


def raise_alarm(node, kind):
    """Returns when a connection's state shows the alarm."""
    node.ctl(1, *ALARMS[kind][0])
    node.await_that('the alarm is on', lambda: 'blocking' in node.ctl(
        1, 'list_connections', 'state').split())


def bodies_leave_memory_and_survive_failover_and_restart(arguments):
    wanted = {'p/%03d' % number: picture(number) for number in range(450)}
    wanted.update({'p/%03d/small' % number: b'%d' % number for number in range(0, 450, 7)})
    wanted['p/100/large'] = picture(1, 5_000_000)
    with Nodes(arguments, 3, SMALL) as nodes:
        nodes.start_stopped()
        with client(nodes) as camera:
            camera.publish('p/000', b'first', retain=True)
            nodes.await_replicas(RETAINED)
            for topic, payload in wanted.items():
                expect(camera.publish(topic, payload, retain=True), NO_SUBSCRIBERS, topic)
            wanted['p/005'] = picture(999)
            camera.publish('p/005', wanted['p/005'], retain=True)
            camera.publish('p/006', retain=True)
            del wanted['p/006']
        with client(nodes, 2) as reader:
            expect_retained(reader, 'p/#', 1, wanted)
        expect_no_alarm(nodes)
        master = next(number for number in nodes.addresses
                      if nodes.name(number) == nodes.queue(RETAINED)['node'])
        other = master % 3 + 1
        nodes.kill(master)
        nodes.await_that('a new master', lambda: nodes.queue(RETAINED, other).get('node')
                         not in (None, nodes.name(master)))
        with client(nodes, other) as reader:
            expect_retained(reader, 'p/#', 0, wanted)
        nodes.start_stopped()
        nodes.await_replicas(RETAINED)
        nodes.kill_all()
        nodes.start_stopped()
        with client(nodes, master, 'stored', expiry=60) as reader:
            expect_retained(reader, 'p/+', 1, {topic: payload for topic, payload in wanted.items()
                                               if topic.count('/') == 1})


def idle_subscribers_hold_little_and_miss_no_replacement(arguments):
    wanted = {'p/%03d' % number: picture(number) for number in range(400)}
    with Nodes(arguments, settings=SMALL) as node:
        node.start_stopped()
        with client(node) as camera:
            for topic, payload in wanted.items():
                camera.publish(topic, payload, retain=True)
            idle = [client(node, 1, 'idle%d' % number) for number in range(4)]
            for one in idle:
                one.subscribe('p/#')
            with client(node) as reader:
                expect_retained(reader, 'p/#', 1, wanted)
            held = node.queue('mqtt-subscription-idle0qos1')['messages']
            expect(held <= 20, True, '%d copies wait for an idle subscriber' % held)
            wanted['p/399'] = b'replaced'
            camera.publish('p/399', wanted['p/399'], retain=True)
        found = {}
        while len(found) < len(wanted):
            message = idle[0].receive()
            found[message.topic] = message.payload
        expect(found == wanted, True, 'a slow subscriber has the latest message of every topic')
        expect_no_alarm(node)
        for one in idle:
            one.socket.close()


def fill_topics(nodes, sender):
    count = WATERMARK // 2 // (640 + len(long_topic(0)))
    codes = [sender.publish(long_topic(number), b'first', retain=True)
             for number in range(count + 1)]
    expect(codes, [NO_SUBSCRIBERS] * count + [QUOTA_EXCEEDED], 'the reason codes')
    nodes.await_messages(RETAINED, count)
    return count


def new_topics_are_refused_at_the_limit(arguments):
    with Nodes(arguments, settings=SMALL) as node:
        node.start_stopped()
        with client(node) as sender, client(node, version=4) as old:
            count = fill_topics(node, sender)
            expect_part("retained topics of vhost '/' have reached", node.log(1), 'the log')
            expect([sender.publish(long_topic(count), b'new', 1, True),
                    sender.publish(long_topic(0), b'replaced', 1, True),
                    sender.publish(long_topic(count), b'not retained'),
                    sender.publish(long_topic(1), b'', 1, True)],
                   [QUOTA_EXCEEDED] + [NO_SUBSCRIBERS] * 3, 'at the limit')
            expect(sender.publish(long_topic(count), b'new', 1, True), NO_SUBSCRIBERS,
                   'after a topic was cleared')
            old.send(old.publish_packet(long_topic(count + 1), b'new', 1, b'id', 1))
            expect(old.rest(), b'', 'the answer in MQTT 3.1.1')
        with client(node, 1, 'stored', expiry=60) as stored:
            stored.subscribe('%05d/#' % (count + 1))
            stored.publish(long_topic(count + 1), b'exactly once', 2, True)
            expect(stored.receive().payload, b'exactly once', 'a message that is not retained')
            stored.publish(long_topic(2), b'', 2, True)
            node.await_messages(RETAINED, count - 1)
        expect_no_alarm(node)
        node.stop(1)
        node.configure('vm_memory_high_watermark.absolute = %d\n' % (WATERMARK * 7 // 8))
        node.start_stopped()
        with client(node) as reader:
            wanted = {long_topic(number): b'first' for number in range(3, count)}
            expect_retained(reader, '#', 1,
                            {**wanted, long_topic(0): b'replaced', long_topic(count): b'new'})


def a_lowered_watermark_lowers_the_limit_but_not_during_an_alarm(arguments):
    def set_watermark(size):
        node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(size))
    count = WATERMARK * 3 // 4 // 2 // (640 + len(long_topic(0)))
    with Nodes(arguments, settings=SMALL) as node:
        node.start_stopped()
        set_watermark(WATERMARK * 3 // 4)
        with client(node) as sender:
            expect([sender.publish(long_topic(number), b'first', retain=True)
                    for number in range(count + 1)],
                   [NO_SUBSCRIBERS] * count + [QUOTA_EXCEEDED], 'the reason codes')
            with client(node, 1, 'leaving') as leaving:
                leaving.subscribe('in')
                raise_alarm(node, 'memory')
                leaving.send(leaving.publish_packet('last', b'words', 0, flags=1) + packet(0xe0))
                leaving.rest()
            node.await_messages(RETAINED, count + 1)
            set_watermark(WATERMARK)
            expect(sender.publish(long_topic(count), b'new', retain=True), NO_SUBSCRIBERS,
                   'with the configured watermark')
            expect_retained(sender, 'last', 1, {'last': b'words'})


def the_limit_holds_for_a_publisher_on_another_node(arguments):
    with Nodes(arguments, 3, SMALL) as nodes:
        nodes.start_stopped()
        with client(nodes) as first, client(nodes, 2) as sender:
            first.publish('none', retain=True)
            nodes.await_replicas(RETAINED)
            fill_topics(nodes, sender)


def clearing_passes_an_alarm(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        for kind, version in (('disk', 5), ('memory', 4)):
            with client(node, version=version) as cleaner, client(node) as watcher:
                topics = ['a', 'b', 'c', long_topic(0), long_topic(1), long_topic(2)]
                for topic in topics:
                    cleaner.publish(topic, b'state', retain=True)
                watcher.subscribe('a', 1 | 0x20)
                raise_alarm(node, kind)
                for qos in range(3):
                    cleaner.publish(topics[qos], b'', qos, True, b'\x03\0\1t')
                # These arrive in several reads, which end inside the packets.
                cleaner.send(b''.join(cleaner.publish_packet(topic, b'', 0, flags=1)
                                      for topic in topics[3:]))
                expect(watcher.receive()[:2], ('a', b''), 'what a subscriber gets')
                node.await_messages(RETAINED, 0)
                cleaner.send(cleaner.publish_packet('a', b'x', 1, b'id', 1))
                await_blocked(node)
                node.ctl(1, *ALARMS[kind][1])
                expect(cleaner.reply(PUBACK), b'id', 'PUBACK after the alarm')


def what_passes_one_alarm_is_limited(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        with client(node) as cleaner:
            cleaner.publish('first', retain=True)  # it creates the queue
            clear = cleaner.publish_packet(long_topic(0), b'', 1, b'id', 1)
            raise_alarm(node, 'disk')
            for _ in range((20 << 20) // (len(clear) + 64)):
                cleaner.send(clear)
                cleaner.reply(PUBACK)
            cleaner.send(clear)
            await_blocked(node)
            node.ctl(1, *ALARMS['disk'][1])
            cleaner.reply(PUBACK)
            raise_alarm(node, 'disk')
            expect(cleaner.publish(long_topic(0), retain=True), NO_SUBSCRIBERS, 'in the next alarm')


def a_blocked_subscriber_drains_its_queue(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        for kind, qos in (('disk', 2), ('memory', 1)):
            with client(node, 1, kind) as both, client(node) as sender, client(node) as watcher:
                both.subscribe('in', qos)
                watcher.subscribe('out')
                for number in range(50):
                    sender.publish('in', b'%d' % number, qos)
                raise_alarm(node, kind)
                for number in range(50):
                    both.send(both.publish_packet('out', b'%d' % number, 1, both.new_id()))
                    expect(both.receive().payload, b'%d' % number, 'a delivery during the alarm')
                both.send(packet(0xc0))
                both.reply(PINGRESP)
                node.await_messages('mqtt-subscription-%sqos1' % kind, 0)
                await_blocked(node)
                node.ctl(1, *ALARMS[kind][1])
                expect([watcher.receive().payload for _ in range(50)],
                       [b'%d' % number for number in range(50)], 'the blocked publishes')


def a_blocked_subscriber_can_leave(arguments):
    def leave(name, payload, last_packet):
        with client(node, 1, name, will=('will', name, 8, b'')) as one:
            one.subscribe('in')
            one.send(one.publish_packet('last', payload, 0) + last_packet)
            if last_packet:
                expect(one.rest(), b'', 'the answer to DISCONNECT')
        node.await_that('the queue of %s is deleted' % name,
                        lambda: not node.queue('mqtt-subscription-%sqos1' % name))

    with Nodes(arguments) as node:
        node.start_stopped()
        with client(node) as watcher, client(node) as heir:
            watcher.subscribe('last', 0)
            heir.subscribe('will')
            raise_alarm(node, 'disk')
            for name, last_packet in (('polite', packet(0xe0)), ('silent', b'')):
                leave(name, name.encode(), last_packet)
                expect(watcher.receive().payload, name.encode(), 'the last publish')
            expect(heir.receive().payload, b'silent', 'the first will')
            watcher.unsubscribe('last')
            for number in range(100):  # three shards let 4 MiB pass each
                if 'its blocked publishes are dropped' in node.log(1):
                    break
                leave('large%d' % number, bytes(250_000), packet(0xe0))
            expect_part('its blocked publishes are dropped', node.log(1), 'the log')
            leave('final', b'', b'')
            expect(heir.receive().payload, b'final', 'the next will')


if __name__ == '__main__':
    sys.exit(run_cases([
        bodies_leave_memory_and_survive_failover_and_restart,
        idle_subscribers_hold_little_and_miss_no_replacement, new_topics_are_refused_at_the_limit,
        a_lowered_watermark_lowers_the_limit_but_not_during_an_alarm,
        the_limit_holds_for_a_publisher_on_another_node, clearing_passes_an_alarm,
        what_passes_one_alarm_is_limited, a_blocked_subscriber_drains_its_queue,
        a_blocked_subscriber_can_leave], arguments_of(__doc__)))
