"""Consumers, made with each protocol's client library, that have room for WINDOW deliveries.

receive() returns the next message's number and whether it is flagged as redelivered.
acknowledge() settles the oldest delivery.
"""

import collections
import queue

import paho.mqtt.client
import proton.utils
import stomp
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from support.protocols import TIMEOUT_S
from support.waiting import await_true

WINDOW = 3


def number_of(body):
    return int(bytes(body[1:10]))


class Amqp091:
    def __init__(self, nodes, node, name, **options):
        self.connection = nodes.connect(node)
        self.arrived, self.tags, self.cancels = collections.deque(), collections.deque(), []
        self.channel = self.connection.channel()
        self.channel.add_on_cancel_callback(self.cancels.append)
        self.channel.basic_qos(prefetch_count=WINDOW)
        self.tag = self.channel.basic_consume(
            name, lambda _, *message: self.arrived.append(message), **options)

    def await_any(self, events):
        await_true(lambda: events, TIMEOUT_S, 'nothing arrived',
                   lambda: self.connection.process_data_events(0.1))

    def receive(self):
        self.await_any(self.arrived)
        method, _, body = self.arrived.popleft()
        self.tags.append(method.delivery_tag)
        return number_of(body), method.redelivered

    def acknowledge(self):
        self.channel.basic_ack(self.tags.popleft())

    def close(self):
        self.connection.close()


class Amqp10:
    def __init__(self, nodes, node, name):
        self.connection = proton.utils.BlockingConnection(
            'amqp://guest:guest@%s:%d' % nodes.at('amqp', node), TIMEOUT_S)
        self.receiver = self.connection.create_receiver('/queues/' + name, credit=0)
        self.grant(WINDOW)

    def grant(self, credit):
        self.receiver.link.flow(credit)
        self.connection.wait(lambda: self.connection.conn.transport.pending() == 0)

    def receive(self):
        # The receiver's own receive() would grant more credit.
        self.connection.wait(lambda: self.receiver.fetcher.has_message)
        message = self.receiver.fetcher.pop()
        return number_of(message.body), not message.first_acquirer

    def acknowledge(self):
        self.receiver.accept()
        self.grant(1)

    def close(self):
        self.receiver.close()
        self.connection.close()


class Stomp(stomp.ConnectionListener):
    def __init__(self, nodes, node, name):
        self.arrived, self.tags = queue.Queue(), collections.deque()
        self.connection = stomp.Connection12([nodes.at('stomp', node)], vhost='/',
                                             auto_decode=False)
        self.connection.set_listener('', self)
        self.connection.connect('guest', 'guest', wait=True)
        self.connection.subscribe('/amq/queue/' + name, '1', 'client-individual',
                                  {'prefetch-count': WINDOW})

    def on_message(self, frame):
        self.arrived.put(frame)

    def receive(self):
        frame = self.arrived.get(timeout=TIMEOUT_S)
        self.tags.append(frame.headers['ack'])
        return number_of(frame.body), frame.headers['redelivered'] == 'true'

    def acknowledge(self):
        self.connection.ack(self.tags.popleft())

    def close(self):
        self.connection.disconnect()


class Mqtt:
    """Paho acknowledges what it reads, so this client holds deliveries by not reading them."""

    def __init__(self, nodes, node, name, qos):
        self.arrived, subscribed = collections.deque(), []
        self.client = paho.mqtt.client.Client(client_id=name, protocol=paho.mqtt.client.MQTTv5)
        self.client.on_message = lambda _client, _data, message: self.arrived.append(message)
        self.client.on_subscribe = lambda *_: subscribed.append(True)
        properties = Properties(PacketTypes.CONNECT)
        properties.SessionExpiryInterval, properties.ReceiveMaximum = 600, WINDOW
        self.client.connect(*nodes.at('mqtt', node), keepalive=600, clean_start=False,
                            properties=properties)
        self.client.subscribe(name, qos)
        self.await_any(subscribed)

    def await_any(self, events):
        await_true(lambda: events, TIMEOUT_S, 'nothing arrived', lambda: self.client.loop(0.1))

    def receive(self):
        self.await_any(self.arrived)
        message = self.arrived.popleft()
        return number_of(message.payload), bool(message.dup)

    def acknowledge(self):
        self.client.loop_write()

    def close(self):
        self.client.disconnect()
