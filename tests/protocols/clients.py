"""Real clients of each protocol. Each sends one message with many properties to a topic,
subscribes to a topic durably, and reports what it receives as JSON values."""

import queue

import paho.mqtt.client
import pika
import proton
import proton.utils
import stomp
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from support.protocols import TIMEOUT_S

BODY = b'body \xff'


def plain(value):
    if isinstance(value, dict):
        return {str(key): plain(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    return value if isinstance(value, (str, int, float, type(None))) else repr(value)


class Amqp091:
    def __init__(self, at):
        self.at = at

    def connect(self):
        return pika.BlockingConnection(pika.ConnectionParameters(*self.at('amqp')))

    def subscribe(self, name):
        with self.connect() as connection:
            channel = connection.channel()
            channel.queue_declare(name, durable=True)
            channel.queue_bind(name, 'amq.topic', 'from.*')

    def publish(self, key):
        with self.connect() as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish('amq.topic', key, BODY, pika.BasicProperties(
                'text/plain', 'identity', {'text': 'ü', 'number': 7, 'x-own': 'x'}, 2, 3,
                'correlated', 'answers', None, 'first', 1700000000, 'order', 'guest', 'shop'))

    def receive(self, name, count):
        with self.connect() as connection:
            deliveries = connection.channel().consume(name, True, inactivity_timeout=TIMEOUT_S)
            return [{'key': method.routing_key, 'body': body, **vars(properties)}
                    for _, (method, properties, body) in zip(range(count), deliveries)]


class Amqp10(Amqp091):
    def link(self):
        return proton.utils.BlockingConnection('amqp://guest:guest@%s:%d' % self.at('amqp'),
                                               TIMEOUT_S)

    def publish(self, key):
        message = proton.Message(
            BODY, inferred=True, durable=True, priority=3, id='first', correlation_id='correlated',
            subject='order', reply_to='/exchanges/amq.topic/answers', content_type='text/plain',
            content_encoding='identity', creation_time=1700000000, group_id='shop',
            user_id=b'guest', properties={'text': 'ü', 'number': proton.int32(7)},
            annotations={proton.symbol('x-own'): 'x'})
        connection = self.link()
        connection.create_sender('/exchanges/amq.topic/' + key).send(message)
        connection.close()

    def receive(self, name, count):
        connection = self.link()
        receiver = connection.create_receiver('/queues/' + name)
        found = []
        for _ in range(count):
            message = receiver.receive(TIMEOUT_S)
            receiver.accept()
            found.append({field: getattr(message, field) for field in (
                'body', 'durable', 'priority', 'id', 'correlation_id', 'subject', 'reply_to',
                'content_type', 'content_encoding', 'creation_time', 'group_id', 'user_id',
                'properties', 'annotations')})
        connection.close()
        return found


class Mqtt:
    def __init__(self, at):
        self.at = at
        self.events = queue.Queue()

    def connect(self, name):
        client = paho.mqtt.client.Client(client_id=name, protocol=paho.mqtt.client.MQTTv5)
        client.on_subscribe = lambda *_: self.events.put('subscribed')
        client.on_message = lambda _client, _data, message: self.events.put(message)
        client.on_publish = lambda *_: self.events.put('published')
        properties = Properties(PacketTypes.CONNECT)
        properties.SessionExpiryInterval = 600
        client.connect(*self.at('mqtt'), clean_start=False, properties=properties)
        return client

    def finish(self, client, count):
        while self.events.qsize() < count:
            if client.loop(TIMEOUT_S):
                raise ConnectionError('the MQTT connection has ended')
        client.disconnect()
        return [self.events.get() for _ in range(count)]

    def subscribe(self, name):
        client = self.connect(name)
        client.subscribe('from/+', 1)
        self.finish(client, 1)

    def publish(self, key):
        properties = Properties(PacketTypes.PUBLISH)
        properties.ContentType = 'text/plain'
        properties.CorrelationData = b'correlated'
        properties.ResponseTopic = 'answers/here'
        properties.UserProperty = [('text', 'ü'), ('x-own', 'x')]
        client = self.connect('publisher')
        client.publish(key.replace('.', '/'), BODY, 1, properties=properties)
        self.finish(client, 1)

    def receive(self, name, count):
        return [{'topic': message.topic, 'body': message.payload, 'qos': message.qos,
                 **{field: getattr(message.properties, field, None)
                    for field in ('ContentType', 'CorrelationData', 'ResponseTopic')},
                 'user': dict(getattr(message.properties, 'UserProperty', ()))}
                for message in self.finish(self.connect(name), count)]


class Stomp(stomp.ConnectionListener):
    def __init__(self, at):
        self.at = at
        self.events = queue.Queue()
        self.on_message = self.on_receipt = self.events.put

    def connect(self):
        client = stomp.Connection12([self.at('stomp')], vhost='/', auto_decode=False)
        client.set_listener('', self)
        client.connect('guest', 'guest', wait=True)
        return client

    def finish(self, client, count):
        found = [self.events.get(timeout=TIMEOUT_S) for _ in range(count)]
        client.disconnect()
        self.events.get(timeout=TIMEOUT_S)
        return found

    def subscribed(self, name, **more):
        client = self.connect()
        client.subscribe('/topic/from.*', name, headers={'durable': 'true', 'auto-delete': 'false'},
                         **more)
        return client

    def subscribe(self, name):
        self.finish(self.subscribed(name, receipt='r'), 1)

    def publish(self, key):
        client = self.connect()
        client.send('/topic/' + key, BODY, 'text/plain', {
            'persistent': 'true', 'priority': 3, 'correlation-id': 'correlated', 'text': 'ü',
            'reply-to': '/queue/answers', 'amqp-message-id': 'first', 'type': 'order',
            'timestamp': 1700000000, 'x-own': 'x', 'receipt': 'r'})
        self.finish(client, 1)

    def receive(self, name, count):
        return [{**found.headers, 'body': found.body, 'message-id': None, 'redelivered': None,
                 'subscription': None} for found in self.finish(self.subscribed(name), count)]


CLIENTS = {'amqp091': Amqp091, 'amqp10': Amqp10, 'mqtt': Mqtt, 'stomp': Stomp}
