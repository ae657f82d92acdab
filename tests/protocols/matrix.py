#!/usr/bin/python3
"""Every publisher's protocol with every consumer's, by real clients. What they receive is compared
with recorded/matrix.json, which `matrix.py --record AMQP_PORT MQTT_PORT STOMP_PORT` writes from
RabbitMQ 4.2.5 on this machine."""
import json
import os
import subprocess
import sys

from clients import CLIENTS, Amqp091, plain
from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt, number_property
from support.npm_packages import installed_packages
from support.protocols import Nodes

HERE = os.path.dirname(os.path.abspath(__file__))
RECORDED = os.path.join(HERE, 'recorded', 'matrix.json')


def publish_all(at):
    for name, kind in CLIENTS.items():
        kind(at).subscribe('to-' + name)
    for name, kind in CLIENTS.items():
        kind(at).publish('from.' + name)


def receive_all(at):
    return {'%s to %s' % (publisher, name): plain(message) for name, kind in CLIENTS.items()
            for publisher, message in zip(CLIENTS, kind(at).receive('to-' + name, len(CLIENTS)))}


def compare(found):
    with open(RECORDED, encoding='utf-8') as file:
        recorded = json.load(file)
    expect(sorted(found), sorted(recorded), 'the pairs')
    for pair, wanted in recorded.items():
        for field in sorted({*wanted, *found[pair]}):
            expect(found[pair].get(field), wanted.get(field), '%s, %s' % (pair, field))


def every_pair_gets_what_rabbitmq_delivers(nodes):
    publish_all(nodes.at)
    compare(receive_all(lambda protocol: nodes.at(protocol, 2)))


def the_same_after_a_restart(nodes):
    publish_all(nodes.at)
    for number in nodes.addresses:
        nodes.stop(number)
    nodes.start_stopped()
    compare(receive_all(lambda protocol: nodes.at(protocol, 2)))


def broker_features_work_on_every_format(nodes):
    """A headers exchange leads to a queue whose messages expire, and a shovel takes them on."""
    nodes.declare(1, 'expiring', {'x-message-ttl': 1, 'x-dead-letter-exchange': '',
                                  'x-dead-letter-routing-key': 'expired', 'x-max-priority': 5})
    nodes.declare(1, 'expired')
    with nodes.connect(1) as connection:
        channel = connection.channel()
        channel.exchange_bind('amq.headers', 'amq.topic', 'features.*')
        channel.queue_bind('expiring', 'amq.headers', arguments={'text': 'ü'})
    for name, kind in CLIENTS.items():
        kind(nodes.at).publish('features.' + name)
    nodes.await_messages('expired', 4)
    expect(nodes.ctl(1, 'browse_queue', 'expired').count('expired'), 4, 'browsed messages')
    nodes.declare(1, 'shovelled')
    nodes.ctl(1, 'set_parameter', 'shovel', 'on', json.dumps({
        'src-uri': 'amqp://', 'src-queue': 'expired', 'dest-uri': 'amqp://',
        'dest-queue': 'shovelled'}))
    for found in Amqp091(nodes.at).receive('shovelled', 4):
        expect((found['headers']['x-death'][0]['reason'], found['headers']['text'],
                found['correlation_id']), ('expired', 'ü', 'correlated'), 'a dead letter')


def an_export_keeps_the_format(nodes):
    nodes.declare(1, 'mqtt-subscription-exportedqos1')
    with Mqtt(nodes.at('mqtt'), 'exported', expiry=60) as client:
        client.subscribe('a.b/c', 2)
        client.disconnect()
    with Mqtt(nodes.at('mqtt')) as client:
        client.publish('a.b/c', b'x', 2, properties=number_property(2, 999))
    nodes.stop(1)
    exported = subprocess.run(
        [os.path.join(os.path.dirname(nodes.binary), 'ringtailctl'), '-q', 'export_messages',
         nodes.path('data1'), 'mqtt-subscription-exportedqos1'],
        check=True, capture_output=True, text=True).stdout
    nodes.start_stopped()
    expect_part('"format":"mqtt"', exported, 'the export')
    with Mqtt(nodes.at('mqtt'), 'exported', expiry=60) as client:
        expect(client.receive()[:3], ('a.b/c', b'x', 2), 'the stored message')


def rhea_works_over_tcp(nodes):
    packages = installed_packages(
        HERE, os.path.join(os.path.dirname(nodes.binary), 'protocol-tests'))
    done = subprocess.run(['node', os.path.join(HERE, 'rhea_client.mjs'), packages,
                           *map(str, nodes.at('amqp', 2))],
                          capture_output=True, text=True, timeout=60, check=False)
    expect(done.stdout + done.stderr, '3000 accepted, 3000 received in order\n', 'its report')


if __name__ == '__main__':
    if sys.argv[1:2] == ['--record']:
        PORTS = dict(zip(('amqp', 'mqtt', 'stomp'), map(int, sys.argv[2:])))
        publish_all(lambda protocol: ('127.0.0.1', PORTS[protocol]))
        FOUND = receive_all(lambda protocol: ('127.0.0.1', PORTS[protocol]))
        with open(RECORDED, 'w', encoding='utf-8') as FILE:
            json.dump(FOUND, FILE, indent=1, sort_keys=True, ensure_ascii=False)
        sys.exit(0)
    ARGUMENTS = arguments_of(__doc__)
    with Nodes(ARGUMENTS, 2) as NODES:
        NODES.start_stopped()
        NODES.only = ARGUMENTS.only
        CODE = run_cases([every_pair_gets_what_rabbitmq_delivers, the_same_after_a_restart,
                          broker_features_work_on_every_format, an_export_keeps_the_format,
                          rhea_works_over_tcp], NODES)
    sys.exit(CODE)
