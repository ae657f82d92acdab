#!/usr/bin/python3
"""MQTT wills and the publishers of MQTT and STOMP when a real node is killed or frozen."""
import sys

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.fixtures import Single, unpack
from support.mqtt_wire import PUBACK, Mqtt
from support.protocols import Nodes
from support.stomp_wire import Stomp


def retained_will(payload):
    return 'state', payload, 0x28, b''


def wills_are_stored_once_the_feature_flag_is_enabled(arguments):
    with Single(arguments) as node:
        unpack(node, 'release-0.2.0')
        node.start_stopped()
        with Mqtt(node.at('mqtt')) as watcher:
            watcher.subscribe('state')
            Mqtt(node.at('mqtt'), 'sensor', will=retained_will('closed')).socket.close()
            expect(watcher.receive().payload, b'closed', 'the will before the flag')
        expect(node.queue('amq.mqtt.wills'), {}, 'the queue of wills before the flag')
        node.ctl(1, 'enable_feature_flag', 'all')
        with Mqtt(node.at('mqtt'), 'sensor', will=retained_will('killed')):
            node.kill(1)
        node.start_stopped()
        node.await_messages('amq.mqtt.wills', 0)
        node.await_that('the will has reached its targets',
                        lambda: node.queue('amq.mqtt.wills')['messages_dlx'] == 0)
        with Mqtt(node.at('mqtt')) as reader:
            reader.subscribe('state')
            expect(reader.receive().payload, b'killed', 'the will after the restart')


def publishers_outlast_a_frozen_subscriber(arguments):
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        with Mqtt(nodes.at('mqtt', 3)) as clean, Stomp(nodes.at('stomp', 3)) as transient, \
                Mqtt(nodes.at('mqtt', 1), version=4) as mqtt, Stomp(nodes.at('stomp', 2)) as stomp:
            clean.subscribe('readings')
            transient.ask('SUBSCRIBE', id=1, destination='/topic/readings')
            nodes.freeze(3)
            mqtt.send(mqtt.publish_packet('readings', b'', 1, b'id'))
            stomp.ask('SEND', destination='/topic/readings')
            expect(mqtt.reply(PUBACK), b'id', 'PUBACK')


if __name__ == '__main__':
    sys.exit(run_cases([wills_are_stored_once_the_feature_flag_is_enabled,
                        publishers_outlast_a_frozen_subscriber], arguments_of(__doc__)))
