"""Clients of MQTT, STOMP and AMQP 1.0. Each subscriber connects only to fetch a backlog."""

import re
import time

from amqp091_wire import Missing
from workload import BACKLOG, Feature, feature
from support.amqp10_wire import ACCEPTED, Amqp10, data_section, described, encode
from support.mqtt_wire import PUBCOMP, PUBLISH, PUBREC, PUBREL, Mqtt, packet
from support.stomp_wire import Stomp, frame

SESSION_EXPIRY_S = 3600
NO_SUBSCRIBERS, FIRST_ERROR = 0x10, 0x80  # reason codes of MQTT 5.0


class Batched(Feature):
    backlog = BACKLOG

    def send_one(self):
        raise NotImplementedError

    def step(self):
        self.send_one()
        if len(self.account.outstanding()) >= self.backlog:
            self.collect(self.account)


def connect_mqtt(where, client_id='', resumes=False, **options):
    client = Mqtt(where, client_id, code=None, **options)
    if client.connack[1]:
        raise ConnectionRefusedError('CONNACK has the reason 0x%x' % client.connack[1])
    if resumes and not client.present:
        raise Missing('the session of ' + client_id)
    return client


@feature('mqtt', ('session', 'session'))
class MqttSession(Batched):
    qos = 1

    def session(self, role, resumes=True):
        return connect_mqtt(self.cluster.dial(self.node, 'mqtt'), self.topic + role, resumes,
                            expiry=SESSION_EXPIRY_S)

    def prepare(self):
        self.topic = self.name.replace('.', '-')
        with self.session('-subscriber', resumes=False) as client:
            if client.subscribe(self.topic, self.qos) != self.qos:
                self.account.violation('the subscription was refused')
            client.disconnect()

    def send_one(self):
        body = self.account.send()
        code = self.connection('mqtt', connect_mqtt).publish(self.topic, body)
        if code == NO_SUBSCRIBERS:
            raise Missing('the subscription to ' + self.topic)
        if code < FIRST_ERROR:
            self.account.confirm(body)

    def collect(self, account):
        with self.session('-subscriber') as client:
            while account.outstanding():
                first, content = client.early.popleft() if client.early else client.next()
                if first >> 4 == PUBREL:
                    client.send(packet(0x70, content[:2]))
                elif first >> 4 == PUBLISH:
                    message = client.message_of(first, content)
                    account.receive(message.payload)
                    client.send(packet(0x40 if message.qos == 1 else 0x50, message.id))
            client.disconnect()


@feature('mqtt-qos2', ('session',))
class MqttQos2(MqttSession):
    """The publisher has a session too, and resumes its message as the standard says."""
    qos = 2

    def prepare(self):
        super().prepare()
        self.session('-publisher', resumes=False).disconnect()
        self.body, self.releasing = None, False

    def send_one(self):
        client = self.connection('mqtt', connect_mqtt, self.topic + '-publisher', True,
                                 expiry=SESSION_EXPIRY_S)
        self.body = self.body or self.account.send()
        identifier = (1 + len(self.account.sent) % 65535).to_bytes(2, 'big')
        if not self.releasing:
            client.send(client.publish_packet(self.topic, self.body, 2, identifier))
            if client.reply(PUBREC)[2:3] >= bytes([FIRST_ERROR]):
                return
            self.releasing = True
        client.send(packet(0x62, identifier))
        client.reply(PUBCOMP)
        self.account.confirm(self.body)
        self.body, self.releasing = None, False


@feature('mqtt-wills', ('session', 'session', 'session'))
class MqttWills(MqttSession):
    """A CONNACK confirms a will, unless the node warns that it could not store it. The connection
    then ends without DISCONNECT."""
    needs_flag = True

    def step(self):
        if 'mqtt' not in self.connections:
            body = self.account.send()
            self.connection('mqtt', connect_mqtt, '%s-%d' % (self.topic, len(self.account.sent)),
                            will=(self.topic, body, 1 << 3, b''))
            self.account.confirm(body)
            self.ends_at = time.monotonic() + self.chance.uniform(0.5, 3)
        elif time.monotonic() > self.ends_at:
            self.move_to(self.chance.choice(self.cluster.members))
            self.collect(self.account)

    def finish(self):
        self.disconnect()
        sent_at = list(self.account.sent.values())
        for number in re.findall(r"the will is not stored.*client id '%s-(\d+)'" % self.topic,
                                 self.cluster.all_logs()):
            when = sent_at[int(number) - 1]
            self.account.allow('the will was not stored', since=when, until=when)
        super().finish()


@feature('mqtt-retained', ('session',))
class MqttRetained(Batched):
    """Each message has its own topic, which is cleared once a new subscriber has received it."""

    def prepare(self):
        self.read_topics = []

    def send_one(self):
        client, body = self.connection('mqtt', connect_mqtt), self.account.send()
        if client.publish('kept/%d' % len(self.account.sent), body, retain=True) < FIRST_ERROR:
            self.account.confirm(body)
        for _ in self.read_topics[:2]:
            client.publish(self.read_topics.pop(), retain=True)

    def collect(self, account):
        with connect_mqtt(self.cluster.dial(self.node, 'mqtt')) as client:
            client.subscribe('kept/#')
            while account.outstanding():
                message = client.receive()
                if message.payload:
                    account.receive(message.payload)
                    self.read_topics.append(message.topic)


@feature('stomp', ('all',))
class StompSubscription(Batched):
    def subscribe(self):
        client = Stomp(self.cluster.dial(self.node, 'stomp'))
        client.ask('SUBSCRIBE', destination='/topic/' + self.name, id=1, ack='client-individual',
                   durable='true', auto_delete='false', x_queue_name=self.name)
        return client

    def prepare(self):
        with self.subscribe() as client:
            client.ask('DISCONNECT')

    def send_one(self):
        body = self.account.send()
        self.connection('stomp', Stomp).ask('SEND', body, destination='/topic/' + self.name,
                                            persistent='true')
        self.account.confirm(body)

    def collect(self, account):
        with self.subscribe() as client:
            while account.outstanding():
                message = client.receive()
                account.receive(message.body, message.headers['redelivered'] == 'true')
                client.send(frame('ACK', id=message.headers['ack']))
            client.ask('DISCONNECT')


@feature('amqp10')
class Amqp10Links(Batched):
    def prepare(self):
        self.address = '/queues/' + self.declare()
        self.disconnect()

    def link(self, where, receives=False):
        client = Amqp10(where)
        client.attach(0, self.address, receives)
        return client

    def send_one(self):
        client, body = self.connection('amqp', self.link), self.account.send()
        outcome = client.publish(0, encode(described(0x70, True)) + data_section(body))
        if outcome.descriptor == ACCEPTED:
            self.account.confirm(body)

    def collect(self, account):
        with self.link(self.cluster.dial(self.node, 'amqp'), receives=True) as client:
            while account.outstanding():
                client.flow(0, 1)
                identifier, message = client.receive()
                account.receive(message[message.rindex(b'<'):])
                client.settle(identifier)
