#!/usr/bin/python3
"""A quorum queue stores every message, whatever its delivery mode, protocol or route.
With --old-binary: also those that it holds during a rolling upgrade from that release."""
# run_all: group=outages

import json
import os
import sys

import pika

from support.amqp10_wire import Amqp10, data_section
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.protocols import Nodes
from support.replicated import QUORUM, body_of
from support.stomp_wire import Stomp


def publish_by_every_route(cluster):
    """Returns the delivery mode that a consumer must see, by body."""
    cluster.declare(1, 'kept', QUORUM)
    cluster.declare(1, 'classic')
    cluster.declare(1, 'source')
    cluster.declare(1, 'expiring', {'x-message-ttl': 0, 'x-dead-letter-exchange': '',
                                    'x-dead-letter-routing-key': 'kept'})
    cluster.ctl(1, 'set_parameter', 'shovel', 'in', json.dumps(
        {'src-uri': 'amqp://', 'src-queue': 'source', 'dest-uri': 'amqp://', 'dest-queue': 'kept'}))
    with cluster.connect(cluster.size) as connection:
        channel = connection.channel()
        channel.exchange_declare('later', 'x-delayed-message',
                                 arguments={'x-delayed-type': 'direct'})
        for queue, exchange in (('kept', 'later'), ('kept', 'amq.topic'), ('classic', 'amq.topic')):
            channel.queue_bind(queue, exchange, 'key')
        channel.confirm_delivery()
        channel.basic_publish('amq.topic', 'key', b'default')
        channel.basic_publish('', 'kept', b'large' * 9000, pika.BasicProperties(delivery_mode=1))
        channel.basic_publish('', 'expiring', b'dead')
        channel.basic_publish('', 'source', b'shovelled')
        channel.basic_publish('later', 'key', b'due', pika.BasicProperties(headers={'x-delay': 1}))
    with Amqp10(cluster.at('amqp')) as client:
        client.attach(0, '/queues/kept')
        client.publish(0, data_section(b'amqp10'))
    with Stomp(cluster.at('stomp')) as client:
        client.ask('SEND', b'stomp', destination='/amq/queue/kept')
    with Mqtt(cluster.at('mqtt')) as client:
        client.publish('key', b'mqtt', qos=0)
        cluster.await_messages('kept', 8)
    with cluster.connect(1) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish('', 'kept', b'last')  # its confirm covers the earlier messages
    return {b'large' * 9000: 1, b'mqtt': 1, **dict.fromkeys(
        (b'default', b'dead', b'shovelled', b'due', b'amqp10', b'stomp', b'last'))}


def transient_messages_survive_a_crash(arguments):
    for size in (1, 3):
        with Nodes(arguments, size) as cluster:
            cluster.start_stopped()
            wanted = publish_by_every_route(cluster)
            cluster.kill_all()
            cluster.start_stopped()
            cluster.await_messages('kept', len(wanted))
            with cluster.connect(1) as connection:
                channel = connection.channel()
                got = [channel.basic_get('kept') for _ in wanted]
            expect({body: properties.delivery_mode for _, properties, body in got}, wanted,
                   'the delivery modes')
            cluster.await_messages('classic', 0)


def an_mqtt_subscriber_gets_the_published_qos(arguments):
    with Nodes(arguments, settings='mqtt.durable_queue_type = quorum\n') as node:
        node.start_stopped()
        with Mqtt(node.at('mqtt'), 'device', expiry=60) as client, node.connect(1) as connection:
            client.subscribe('key')
            for mode, qos in ((None, 0), (2, 1)):
                connection.channel().basic_publish('amq.topic', 'key', b'',
                                                   pika.BasicProperties(delivery_mode=mode))
                expect(client.receive()[2], qos, f'the QoS for delivery mode {mode}')


class Upgraded(Nodes):
    release = None  # the program of nodes that start from here on

    def command(self, number):
        return [self.release]

    def shard_flags(self, number):
        return ['--shards', '1']  # all queues share one journal


def publish_mixed(cluster, numbers, is_transient):
    with cluster.connect(1) as connection:
        channel = connection.channel()
        channel.tx_select()
        for one in numbers:
            mode = None if is_transient(one) else 2
            channel.basic_publish('', 'held', body_of(one),
                                  pika.BasicProperties(delivery_mode=mode))
        channel.tx_commit()


def consume(cluster, numbers):
    with cluster.connect(1) as connection:
        channel = connection.channel()
        for one in numbers:
            method, _, body = channel.basic_get('held')
            expect(body, body_of(one), 'the next message')
            channel.basic_ack(method.delivery_tag)


def check_upgrade(arguments, is_transient, upgraded=(1, 2, 3)):
    """The backlog is paged out, and masters of both releases remove messages from it."""
    with Upgraded(arguments, 3, 'queue_memory_budget = 1MB\n') as cluster:
        cluster.release = old = os.path.abspath(arguments.old_binary)
        cluster.start_stopped()
        cluster.declare(1, 'held', QUORUM)
        first, end = 0, 6000
        publish_mixed(cluster, range(end), is_transient)
        for number in cluster.addresses:
            cluster.release = arguments.broker_binary if number in upgraded else old
            cluster.stop(number)
            cluster.start_stopped()
            for master in (3, 1):
                cluster.await_replicas('held')
                if cluster.queue('held')['node'] != cluster.name(master):
                    cluster.ctl(1, 'transfer_queue', 'held', cluster.name(master))
                cluster.await_messages('held', end - first)
                consume(cluster, range(first, first := first + 500))
                # Enough to retire the journal files with those removals.
                cluster.declare(1, 'filler', QUORUM)
                cluster.backlog(1, 'filler', 200, 1_000_000, '--persistent')
                cluster.ctl(1, 'purge_queue', 'filler')
                publish_mixed(cluster, range(end, end := end + 100), is_transient)
        cluster.kill_all()
        cluster.release = arguments.broker_binary
        cluster.start_stopped()
        for master in cluster.addresses:
            cluster.await_replicas('held')
            if cluster.queue('held')['node'] != cluster.name(master):
                cluster.ctl(1, 'transfer_queue', 'held', cluster.name(master))
            cluster.await_messages('held', end - first)
        expect(cluster.drain(1, 'held'), list(range(first, end)), 'the messages')
        cluster.ctl(1, 'check_queues')


def held_messages_survive_an_upgrade(arguments):
    check_upgrade(arguments, lambda number: number % 3 != 0)


def a_miscounted_backlog_is_recounted(arguments):
    """The last node keeps its files, because all transient messages have left by then."""
    check_upgrade(arguments, lambda number: number < 2000)


def an_older_node_that_restarts_is_rebuilt(arguments):
    check_upgrade(arguments, lambda number: number < 2000, upgraded=(1, 2))


if __name__ == '__main__':
    ARGUMENTS = arguments_of(__doc__, lambda parser: parser.add_argument('--old-binary'))
    UPGRADES = [held_messages_survive_an_upgrade, a_miscounted_backlog_is_recounted,
                an_older_node_that_restarts_is_rebuilt]
    sys.exit(run_cases(UPGRADES if ARGUMENTS.old_binary else [
        transient_messages_survive_a_crash, an_mqtt_subscriber_gets_the_published_qos], ARGUMENTS))
