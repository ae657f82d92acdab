#!/usr/bin/python3
"""Data directories of every feature level open whole, and those of a later one are refused.
With --write NAME, the given broker writes the fixture of that name in LEVELS or WRITERS."""
# run_all: group=outages

import json
import struct
import sys
import tarfile
import time
import zlib

import pika
from damage import make_snapshots

from support import shared_bodies, stream_wire
from support.amqp10_wire import (DETACH, MODIFIED, Amqp10, annotations_of, data_section, described,
                                 encode)
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.fixtures import FIXTURES, Single, unpack
from support.mqtt_wire import PUBCOMP, PUBREC, Mqtt, number_property, packet
from support.protocols import Nodes
from support.replicated import MIRRORED, QUORUM, body_of
from support.shared_bodies import fan_out, large
from support.stream_replicas import STREAM, append, deliveries, number_of, read_stream

NEWEST = 10  # feature level
LEVELS = {**{'level-%d' % level: level for level in range(NEWEST + 1)}, 'release-0.2.0': 5}
WITH_FORWARDING = ('release-0.2.0', 'level-6', 'level-7', 'level-8', 'level-9', 'level-10')
QUEUES = {'plain': None, 'priority': {'x-max-priority': 3}, 'mirrored': MIRRORED, 'quorum': QUORUM}
SIZED = range(0, 97 * 6, 97)  # large messages, enough for a placement report
RETRY_S = 300 * 24 * 3600

BARE_MESSAGE = encode(described(0x73, 'id')) + data_section(b'one') * 2


def annotate(client):
    client.attach(1, '/queues/amqp10', receives=True)
    client.flow(1, 1)
    client.settle(client.receive()[0], MODIFIED, False, False, {'x-tries': 1})


def write_other_protocols(node):
    node.declare(1, 'amqp10')
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, '/queues/amqp10')
        client.publish(0, encode(described(0x70, True)) + BARE_MESSAGE)
        annotate(client)
        client.flow(1, 1)
        client.receive()
    with Mqtt(node.at('mqtt'), 'device', expiry=2**32 - 1) as client:
        client.publish('kept', b'retained', retain=True)
        client.subscribe('a.b/+', 2)
        for identifier in (b'id', b'up'):
            client.send(client.publish_packet('a.b/c', identifier, 2, identifier))
            client.reply(PUBREC)
        client.send(packet(0x62, b'up'))
        client.reply(PUBCOMP)
        client.disconnect()


def check_other_protocols(node, level, enabled):
    with Amqp10(node.at('amqp')) as client:
        if enabled < 5:
            annotate(client)
            expect('flag modified_annotations' in client.reply(DETACH)[2].value[1], True, 'refusal')
        client.attach(0, '/queues/amqp10', receives=True)
        client.flow(0, 1)
        message = client.receive()[1]
        expect(message.endswith(BARE_MESSAGE), True, 'the AMQP 1.0 message')
        expect(annotations_of(message).get('x-tries'), 1 if level >= 5 else None, 'the annotation')
    with Mqtt(node.at('mqtt'), 'device', expiry=60) as client:
        expect(client.receive()[:3], ('a.b/c', b'up', 2), 'the released message')
        client.send(packet(0x62, b'id'))
        client.reply(PUBCOMP)
        expect(client.receive()[:3], ('a.b/c', b'id', 2), 'the held message')
        client.subscribe('kept')
        expect(client.receive().payload, b'retained', 'the retained message')


def reject_all(node, name):
    with node.connect(1) as connection:
        channel = connection.channel()
        while method := channel.basic_get(name)[0]:
            channel.basic_reject(method.delivery_tag, requeue=False)


def write_forwarding(node):
    """Each target stores the number of the last dead letter that it took from its source."""
    for name, declared in QUEUES.items():
        node.declare(1, name + '.dead', declared)
        node.declare(1, name + '.source', {**(declared or {}), 'x-dead-letter-exchange': '',
                                           'x-dead-letter-routing-key': name + '.dead'})
        node.publish(1, name + '.source', range(5))
        reject_all(node, name + '.source')
        node.await_messages(name + '.dead', 5)
        node.publish(1, name + '.source', range(5, 10))
    node.declare(1, 'due')
    with node.connect(1) as connection:
        connection.channel().queue_bind('due', 'later', 'due')
    node.declare(1, 'shovelled')
    node.ctl(1, 'set_parameter', 'shovel', 'stored', json.dumps(
        {'src-uri': 'amqp://', 'src-queue': 'due', 'dest-uri': 'amqp://',
         'dest-queue': 'shovelled'}))
    node.publish(1, 'due', [1], exchange='later', headers={'x-delay': 1})
    node.await_messages('shovelled', 1)
    node.await_messages('due', 0)


def check_forwarding(node):
    for name in QUEUES:
        reject_all(node, name + '.source')
    node.publish(1, 'due', [2], exchange='later', headers={'x-delay': 1})
    for name in QUEUES:
        node.await_messages(name + '.dead', 10)
        expect(node.drain(1, name + '.dead'), list(range(10)), 'the dead letters of ' + name)
    node.await_messages('shovelled', 2)
    expect(node.drain(1, 'shovelled'), [1, 2], 'the delayed and shovelled messages')


def write_waiting_messages(node):
    node.declare(1, 'patient', {**QUORUM, 'x-dead-letter-strategy': 'at-least-once',
                                'x-overflow': 'reject-publish', 'x-dead-letter-exchange': '',
                                'x-dead-letter-routing-key': 'declared.later'})
    node.publish(1, 'patient', range(3))
    reject_all(node, 'patient')
    will = 'last/words', b'gone', 1 << 3, number_property(24, 2**32 - 2)  # QoS 1, delayed
    Mqtt(node.at('mqtt'), 'mortal', expiry=2**32 - 1, will=will).disconnect(b'\4')


def check_waiting_messages(node):
    node.declare(1, 'declared.later')
    node.await_messages('declared.later', 3)
    expect(node.drain(1, 'declared.later'), [0, 1, 2], 'the waiting dead letters')
    with Mqtt(node.at('mqtt')) as watcher:
        watcher.subscribe('last/words')
        Mqtt(node.at('mqtt'), 'mortal').disconnect()  # a clean start ends the delay
        expect(watcher.receive().payload, b'gone', 'the stored will')


def write_rabbitmq4_objects(node):
    node.ctl(1, 'add_vhost', 'guarded')
    node.ctl(1, 'enable_vhost_deletion_protection', 'guarded')
    # The fixture's streams are subject to it, and must not expire.
    node.ctl(1, 'set_policy', '--apply-to', 'streams', 'old', '.', '{"max-age":"500Y"}')
    with node.connect(1) as connection:
        connection.channel().exchange_declare('near', 'x-local-random', durable=True)
    node.declare(1, 'urgent', QUORUM)
    node.publish(1, 'urgent', [0])
    node.publish(1, 'urgent', [1], priority=5)
    node.declare(1, 'counted', QUORUM)
    node.publish(1, 'counted', [0])
    with node.connect(1) as connection:
        channel = connection.channel()
        for _ in range(3):
            channel.basic_reject(channel.basic_get('counted')[0].delivery_tag)


def check_rabbitmq4_objects(node):
    expect(node.get(1, 'vhosts/guarded')['protected_from_deletion'], True, 'the protection')
    expect(node.get(1, 'policies/%2F/old')['apply-to'], 'streams', "the policy's target")
    expect(node.get(1, 'exchanges/%2F/near')['type'], 'x-local-random', 'the exchange type')
    expect(node.drain(1, 'urgent'), [1, 0], 'the order by priority')
    with node.connect(1) as connection:
        expect(connection.channel().basic_get('counted')[1].headers, {'x-delivery-count': 3},
               'the stored delivery count')


def publish_named(client, publishing_id, numbers):
    entries = [data_section(body_of(one)) for one in numbers]
    client.send(stream_wire.publish_frame(0, [(publishing_id, stream_wire.batch(entries))], 'eu'))
    expect(client.outcomes(1), [(publishing_id, stream_wire.OK)], 'the confirm')


def write_streams(node):
    node.declare(1, 'log', STREAM)
    append(node, 1, 'log', range(100))
    with stream_wire.Stream(node.at('stream')) as client:
        client.declare(0, 'log', 'writer')
        client.store('reader', 'log', 41)
        publish_named(client, 7, [100, 101])
    node.declare(1, 'trimmed', {**STREAM, 'x-max-length-bytes': 30_000})
    append(node, 1, 'trimmed', range(1, 97))
    append(node, 1, 'trimmed', range(98, 194))
    node.await_that('retention', lambda: 0 < node.queue('trimmed')['messages'] < 150)


def check_streams(node):
    with stream_wire.Stream(node.at('stream')) as client:
        expect(client.query(stream_wire.QUERY_OFFSET, 'reader', 'log')[1], 41, 'the stored offset')
        client.declare(0, 'log', 'writer')
        publish_named(client, 7, [100, 101])  # a duplicate
        publish_named(client, 8, [102])
        client.subscribe(0, 'log', options={'filter.0': 'eu'})
        expect(client.chunk().offset, 100, 'the first chunk with the filter value')
    expect(read_stream(node, 1, 'log'), dict(enumerate(range(103))), 'the stream')
    with node.connect(1) as connection:
        offset, body = next(filter(None, deliveries(connection.channel(), 'trimmed', 'first')))
    expect(offset > 0 and number_of(body), offset + 1 + (offset >= 96), 'the oldest message')


def publish_key(node, name, number, key):
    node.publish(1, name, [number], headers={'x-deduplication-header': key})


def write_queue_features(node):
    node.ctl(1, 'set_policy', 'retry', '^retrying$', json.dumps(
        {'delayed-retry-type': 'all', 'delayed-retry-min': RETRY_S * 1000,
         'delayed-retry-max': RETRY_S * 1100, 'delayed-retry-multiplier': 1.5}))
    node.declare(1, 'retrying')
    node.publish(1, 'retrying', [0, 1], timestamp=int(time.time()))
    with node.connect(1) as connection:
        channel = connection.channel()
        channel.basic_reject(channel.basic_get('retrying')[0].delivery_tag)
    node.declare(1, 'unique', {'x-message-deduplication': True})
    node.declare(1, 'window', {**QUORUM, 'x-message-deduplication': True, 'x-cache-size': 2})
    publish_key(node, 'unique', 0, 'a')
    for number, key in enumerate('abc'):
        publish_key(node, 'window', number, key)
    node.drain(1, 'window')
    node.declare(1, 'paused')
    node.publish(1, 'paused', [0])
    node.ctl(1, 'pause_queue', 'paused')


def check_queue_features(node):
    with node.connect(1) as connection:
        channel = connection.channel()
        _, properties, body = channel.basic_get('retrying')
        waits = time.time() < properties.timestamp + RETRY_S
        expect(body, body_of(1 if waits else 0), 'the first message beside a stored retry')
    try:
        publish_key(node, 'unique', 1, 'a')
    except pika.exceptions.ChannelClosedByBroker:
        pass  # the transaction's publish was rejected
    expect(node.drain(1, 'unique'), [0], 'the messages with a key that is in the queue')
    for number, key in enumerate('cba'):
        publish_key(node, 'window', number, key)
    expect(node.drain(1, 'window'), [2], 'the messages with keys outside the window')
    expect(node.drain(1, 'paused'), [], 'what a paused queue delivers')
    node.ctl(1, 'resume_queue', 'paused')
    expect(node.drain(1, 'paused'), [0], 'what it delivers when it is resumed')


def write_placement_ledger(node):
    """A single node reports nothing, so a second one joins for a while."""
    node.declare(1, 'sized')
    node.publish(1, 'sized', SIZED)
    node.addresses[2] = '127.0.0.2'
    with open(node.path('second.conf'), 'w', encoding='ascii') as settings:
        settings.write(f'join = 127.0.0.1:{node.cluster_port}\ndisk_free_limit = 1000000GB\n')
    node.start(2, '--config', node.path('second.conf'), together=False)
    node.await_ready(2)
    node.await_that('the size is reported', lambda: 'has room for' in str(
        node.get(1, f'nodes/{node.name(1)}/decommission')))
    node.stop(2)
    node.ctl(1, 'forget_cluster_node', node.name(2))
    del node.addresses[2], node.processes[2]


def write_delivery_safety(node):
    node.ctl(1, 'set_policy', 'order', '^transient$',
             '{"requeue-order":"strict","delivery-limit-counts":"failures"}')
    node.declare(1, 'transient', QUORUM)
    with node.connect(1) as connection:
        channel = connection.channel()
        channel.basic_publish('', 'transient', body_of(0))
        channel.exchange_declare('selecting', 'x-jms-topic', durable=True)
        channel.queue_bind('transient', 'selecting', '',
                           {'rjms_erlang_selector': '{ident,<<"wanted">>}.'})


def check_delivery_safety(node):
    expect(node.drain(1, 'sized'), list(SIZED), 'the queue in the placement ledger')
    expect(node.queue('transient')['policy'], 'order', 'the policy with requeue-order')
    expect(node.drain(1, 'transient'), [0], 'the message without a delivery mode')
    expect(node.queue('transient')['effective_policy_definition']['delivery-limit-counts'],
           'failures', 'the rule of the delivery limit')
    for number in 1, 2:
        node.publish(1, '', [number], 'selecting', headers={'wanted': number == 2})
    expect(node.drain(1, 'transient'), [2], 'the messages that the JMS selector accepts')


def write_fixture(arguments):
    with Single(arguments) as node:
        with open(node.path('cluster.conf'), 'a', encoding='ascii') as settings:
            settings.write('node_tags.zone = east\n'
                           'mqtt.max_session_expiry_interval_seconds = infinity\n')
        node.start_stopped()
        has_ledger = LEVELS[arguments.write] >= 10
        if has_ledger:
            write_placement_ledger(node)
        node.ctl(1, 'rebalance', 'all', '--concurrency', '2')  # stores the limit on moves
        node.ctl(1, 'add_user', 'shop', 'secret')
        node.ctl(1, 'set_policy', 'limit', '^plain$', '{"max-length":1000}')
        with node.connect(1) as connection:
            connection.channel().exchange_declare('later', 'x-delayed-message', durable=True,
                                                  arguments={'x-delayed-type': 'direct'})
        for name, declared in QUEUES.items():
            node.declare(1, name, declared)
            node.publish(1, name, range(100), priority=2)
        make_snapshots(node)
        node.stop(1)
        node.start_stopped()  # moves the messages to segments
        node.await_that('indexes',
                        lambda: len(list(node.data(1).glob('queues/*/index'))) == 4 + has_ledger)
        with node.connect(1) as connection:
            for name in QUEUES:
                connection.channel().basic_get(name, auto_ack=True)
        for name in QUEUES:
            node.publish(1, name, range(100, 120))
        write_other_protocols(node)
        write_forwarding(node)
        if LEVELS[arguments.write] >= 6:
            write_waiting_messages(node)
            write_rabbitmq4_objects(node)
        if LEVELS[arguments.write] >= 8:
            write_streams(node)
        if LEVELS[arguments.write] >= 9:
            write_queue_features(node)
        if LEVELS[arguments.write] >= 10:
            write_delivery_safety(node)
        save_fixture(node, arguments.write)


def save_fixture(node, name):
    node.stop(1)
    with tarfile.open(FIXTURES / (name + '.tar.xz'), 'w:xz') as archive:
        archive.add(node.data(1), '.')


def write_shared_bodies(arguments):
    """Body files that are journal files too, others that are not, and some of a deleted queue.
    The last messages are only in the journal."""
    queues = {**QUEUES, 'deleted': None}
    with Single(arguments) as node:
        node.start_stopped()
        shared_bodies.declare_fan_out(node, queues)
        for files, numbers in enumerate((large(0, 16), large(16, 20)), 1):
            fan_out(node, numbers)
            shared_bodies.restart_to_link(node, queues, files)
        with node.connect(1) as connection:
            connection.channel().basic_get('plain', auto_ack=True)
        for number in large(20, 22):
            fan_out(node, [number, number + 1])
        node.ctl(1, 'delete_queue', 'deleted')
        node.await_that('kept body files', lambda: any(node.data(1).glob('deleted/*/*.bodies')))
        save_fixture(node, arguments.write)


def shared_bodies_open_whole(arguments):
    published = large(0, 20) + [one + small for one in large(20, 22) for small in (0, 1)]
    for keeps_links in True, False:
        with Single(arguments) as node:
            unpack(node, 'shared-bodies')
            paths = list(node.data(1).rglob('*.bodies'))
            expect(len(shared_bodies.distinct(paths)) < len(paths), True, 'hard links')
            for path in [] if keeps_links else paths:
                content = path.read_bytes()
                path.unlink()
                path.write_bytes(content)
            node.ctl(1, 'check_data', str(node.data(1)))
            node.start_stopped()
            for queue in QUEUES:
                expect(node.drain(1, queue), published[queue == 'plain':], queue)
            node.ctl(1, 'restore_deleted_queue', 'deleted')
            expect(node.drain(1, 'deleted'), published, 'the deleted queue')


class Three(Nodes):
    def __init__(self, arguments):
        super().__init__(arguments, 3)

    def make_addresses(self):
        return {number: f'127.0.0.{number}' for number in (1, 2, 3)}


def write_failover(arguments):
    """The Raft logs have the commands of a failover and of an election."""
    with Three(arguments) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'q', QUORUM)
        nodes.await_replicas('q')
        nodes.publish(1, 'q', range(1, 10))
        nodes.kill_all()
        nodes.start_stopped()
        nodes.await_replicas('q')
        nodes.ctl(1, 'transfer_queue', 'q', nodes.name(1))
        nodes.await_replicas('q')
        nodes.kill(1)
        nodes.publish(2, 'q', range(10, 20))
        for number in 2, 3:
            nodes.kill(number)
        with tarfile.open(FIXTURES / 'failover.tar.xz', 'w:xz') as archive:
            for number in nodes.addresses:
                archive.add(nodes.data(number), nodes.data(number).name)


def a_cluster_opens_whole_after_a_failover(arguments):
    with Three(arguments) as nodes:
        with tarfile.open(FIXTURES / 'failover.tar.xz') as archive:
            archive.extractall(nodes.data(1).parent)
        nodes.start_stopped()
        nodes.await_replicas('q')
        expect(nodes.drain(1, 'q'), list(range(1, 20)), 'the queue')


def follow(standby, primary):
    """Returns when the standby has all that the primary has now."""
    now_ms = time.time() * 1000
    standby.ctl(1, 'start_standby', 'amqp://guest:guest@%s:%d' % primary.at('amqp'))
    standby.await_that('a complete copy', lambda: (
        standby.get(1, 'standby/%2F')['complete_up_to_ms'] or 0) > now_ms)


def take(node, queue, count):
    with node.connect(1) as connection:
        channel = connection.channel()
        for _ in range(count):
            channel.basic_ack(channel.basic_get(queue)[0].delivery_tag)


def write_standby(arguments):
    """Both sites of a pair. The copies lack the first numbers, which had left before they began."""
    with Single(arguments) as primary, Single(arguments) as standby:
        for site in primary, standby:
            site.start_stopped()
        for queue, options in {**QUEUES, 'stream': STREAM}.items():
            primary.declare(1, queue, options)
            primary.publish(1, queue, range(1, 20))
        for queue in QUEUES:
            take(primary, queue, 4)
        follow(standby, primary)
        primary.stop(1)
        # The port that it has stored may be another test's when it next starts.
        standby.ctl(1, 'start_standby', 'amqp://127.0.0.1:1', code=69)
        standby.stop(1)
        with tarfile.open(FIXTURES / 'standby.tar.xz', 'w:xz') as archive:
            archive.add(primary.data(1), 'primary')
            archive.add(standby.data(1), 'standby')


def a_pair_of_sites_opens_whole_and_goes_on(arguments):
    with Single(arguments) as primary, Single(arguments) as standby:
        for name, site in {'primary': primary, 'standby': standby}.items():
            with tarfile.open(FIXTURES / 'standby.tar.xz') as archive:
                archive.extractall(site.path('fixture'))
            (site.data(1).parent / 'fixture' / name).rename(site.data(1))
            site.start_stopped()
            expect(site.get(1, 'standby/%2F')['state'], name, 'the role')
        for queue in *QUEUES, 'stream':
            primary.publish(1, queue, [20])
        for queue in QUEUES:
            take(primary, queue, 1)
        follow(standby, primary)
        standby.ctl(1, 'promote_standby')
        for queue in QUEUES:
            expect(standby.drain(1, queue), list(range(6, 21)), queue)
        standby.await_messages('stream', 20)
        expect(standby.get(1, 'deleted-queues'), [], 'the copies that were replaced')


def every_fixture_opens_whole(arguments):
    for name, level, enables in [(name, level, enables) for name, level in LEVELS.items()
                                 for enables in (False, True) if level < NEWEST or not enables]:
        with Single(arguments) as node:
            unpack(node, name)
            node.start_stopped()
            expect('enable_feature_flag all' in node.log(1), level < NEWEST, 'the reminder')
            expect('disk faults is off' in node.log(1), name == 'level-0', 'the warning')
            if name == 'level-0':
                node.ctl(1, 'grow', node.name(1), 'all', code=69)
            if enables:
                node.ctl(1, 'enable_feature_flag', 'all')
                node.kill(1)
                node.start_stopped()
            expect('disabled' in node.ctl(1, 'list_feature_flags'),
                   level < NEWEST and not enables, 'a disabled flag')
            node.ctl(1, 'authenticate_user', 'shop', 'secret')
            expect(node.queue('plain')['policy'], 'limit', 'the policy')
            expect(node.get(1, 'exchanges/%2F/later')['type'], 'x-delayed-message', 'the exchange')
            for queue in QUEUES:
                expect(node.drain(1, queue), list(range(1, 120)), queue)
            if level >= 4:
                check_other_protocols(node, level, NEWEST if enables else level)
            if name in WITH_FORWARDING:
                check_forwarding(node)
            if level >= 6:
                check_waiting_messages(node)
                check_rabbitmq4_objects(node)
            if level >= 8:
                check_streams(node)
            if level >= 9:
                check_queue_features(node)
            if level >= 10:
                check_delivery_safety(node)


def later_versions_are_refused_and_left_alone(arguments):
    for level, pattern, header_size in ((1, 'journal/00001-*', 32), (1, 'queues/*/index', 28),
                                        (1, 'raft/ballot', 24), (8, 'queues/*/stream', 22)):
        with Single(arguments) as node:
            unpack(node, 'level-%d' % level)
            path = min(node.data(1).glob(pattern))
            content = path.read_bytes()
            header = content[:8] + struct.pack('>I', 99) + content[12:header_size]
            path.write_bytes(header + struct.pack('>I', zlib.crc32(header))
                             + content[header_size + 4:])
            node.start(1)
            node.await_end(1, 'has format version 99', 1)
            path.write_bytes(content)
            node.start_stopped()
            for queue in QUEUES:
                expect(node.drain(1, queue), list(range(1, 120)), queue)


if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__, lambda parser: parser.add_argument('--write'))
    WRITERS = {'shared-bodies': write_shared_bodies, 'failover': write_failover,
               'standby': write_standby}
    sys.exit(run_cases([WRITERS.get(ARGUMENTS.write, write_fixture)] if ARGUMENTS.write else [
        every_fixture_opens_whole, shared_bodies_open_whole, a_cluster_opens_whole_after_a_failover,
        a_pair_of_sites_opens_whole_and_goes_on, later_versions_are_refused_and_left_alone],
        ARGUMENTS))
