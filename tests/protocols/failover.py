#!/usr/bin/python3
"""Kills nodes under clients of MQTT, STOMP and AMQP 1.0. In turn, each node is the clients' node
and the queues' master. Nothing acknowledged is lost, and QoS 2 arrives exactly once."""
# run_all: rounds=2
import collections
import itertools
import sys
import threading

from support.amqp10_wire import ACCEPTED, Amqp10, data_section, described, encode
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import PUBCOMP, PUBLISH, PUBREC, PUBREL, Mqtt, packet
from support.protocols import Nodes
from support.stomp_wire import Stomp, frame
from support.waiting import wait


class Client(threading.Thread):
    """Connects to the next node whenever its connection ends."""

    def __init__(self, nodes, first):
        super().__init__(daemon=True)
        self.nodes, self.first = nodes, first
        self.numbers = []  # acknowledged to a publisher, or received by a consumer
        self.pause_s = 0  # between a publisher's messages
        self.ending = False
        self.wrong = None

    def run(self):
        for turn in itertools.count(self.first):
            try:
                self.work(turn % 3 + 1)
            except TimeoutError:
                self.wrong = 'it has stalled'
            except OSError:
                wait(0.05)
            except Wrong as error:
                self.wrong = error
            if self.ending or self.wrong:
                return

    def mqtt(self, node, name):
        client = Mqtt(self.nodes.at('mqtt', node), name, 4, expiry=1, code=None)
        if client.connack[1] == 3:
            raise ConnectionRefusedError('the session is not available yet')
        expect((client.connack[1], client.present), (0, True), 'CONNACK')
        return client

    def body(self):
        return b'%08d' % len(self.numbers)

    def acknowledged(self):
        self.numbers.append(len(self.numbers))
        if self.pause_s:
            wait(self.pause_s)


class Qos1Publisher(Client):
    def work(self, node):
        with self.mqtt(node, 'to 1') as client:
            while not self.ending:
                client.publish('qos/1', self.body())
                self.acknowledged()


class Qos2Publisher(Client):
    """Has up to eight messages in flight, and resumes them as the standard says."""
    in_flight = None

    def work(self, node):
        self.in_flight = self.in_flight or {}  # by packet id: number, and whether it is received
        with self.mqtt(node, 'to 2') as client:
            def send(identifier):
                number, received = self.in_flight[identifier]
                client.send(packet(0x62, identifier) if received else
                            client.publish_packet('qos/2', b'%08d' % number, 2, identifier))
            for identifier in self.in_flight:
                send(identifier)
            while self.in_flight or not self.ending:
                free = {bytes([0, n]) for n in range(1, 9)} - self.in_flight.keys()
                if free and not self.ending:
                    self.in_flight[min(free)] = len(self.numbers), False
                    self.acknowledged()  # it goes on until all are complete
                    send(min(free))
                    continue
                first, identifier = client.next()
                if first >> 4 == PUBREC:
                    self.in_flight[identifier] = self.in_flight[identifier][0], True
                    send(identifier)
                else:
                    expect(first >> 4, PUBCOMP, 'the type of packet')
                    del self.in_flight[identifier]


class MqttConsumer(Client):
    def __init__(self, nodes, first, qos):
        super().__init__(nodes, first)
        self.qos, self.held = qos, set()

    def work(self, node):
        with self.mqtt(node, 'from %d' % self.qos) as client:
            while True:
                first, body = client.early.popleft() if client.early else client.next()
                if first >> 4 == PUBREL:
                    self.held.discard(body)
                    client.send(packet(0x70, body))
                    continue
                expect(first >> 4, PUBLISH, 'the type of packet')
                message = client.message_of(first, body)
                if message.id not in self.held:
                    self.numbers.append(int(message.payload))
                if self.qos == 2:
                    self.held.add(message.id)
                client.send(packet(0x30 + 0x10 * self.qos, message.id))


class StompPublisher(Client):
    def work(self, node):
        with Stomp(self.nodes.at('stomp', node)) as client:
            while not self.ending:
                client.send(frame('SEND', self.body(), destination='/amq/queue/stomp',
                                  persistent='true', receipt='r'))
                if client.next().command == 'RECEIPT':
                    self.acknowledged()


class StompConsumer(Client):
    def work(self, node):
        with Stomp(self.nodes.at('stomp', node)) as client:
            client.send(frame('SUBSCRIBE', id=1, destination='/amq/queue/stomp', prefetch_count=20,
                              ack='client-individual'))
            while (found := client.next()).command == 'MESSAGE':
                self.numbers.append(int(found.body))
                client.send(frame('ACK', id=found.headers['ack']))


class Amqp10Publisher(Client):
    def work(self, node):
        with Amqp10(self.nodes.at('amqp', node)) as client:
            client.attach(0, '/queues/amqp10')
            while not self.ending:
                message = encode(described(0x70, True)) + data_section(self.body())
                if client.publish(0, message).descriptor == ACCEPTED:
                    self.acknowledged()


class Amqp10Consumer(Client):
    """Grants credit only when it is used up, so credit that a failover loses stalls it."""

    def work(self, node):
        with Amqp10(self.nodes.at('amqp', node)) as client:
            client.attach(0, '/queues/amqp10', receives=True)
            while True:
                client.flow(0, 50)
                for _ in range(50):
                    identifier, message = client.receive()
                    self.numbers.append(int(message[-8:]))
                    client.settle(identifier)


def prepare(nodes):
    for qos in (1, 2):
        Mqtt(nodes.at('mqtt', 1), 'to %d' % qos, 4, expiry=1).disconnect()
        with Mqtt(nodes.at('mqtt', 1), 'from %d' % qos, 4, expiry=1) as client:
            client.subscribe('qos/%d' % qos, qos)
            client.disconnect()
    for queue in ('stomp', 'amqp10'):
        nodes.declare(1, queue, {'x-ha-policy': 'all'})


def await_progress(nodes, clients):
    before = [len(client.numbers) for client in clients]

    def all_go_on():
        for client in clients:
            expect(client.wrong, None, 'the fault of a ' + type(client).__name__)
        return all(len(client.numbers) > count + 20 for client, count in zip(clients, before))
    nodes.await_that('all clients go on', all_go_on, 30)


def await_replicas(nodes, clients):
    """With little load, because a mirror that lags stays out of the in-sync set."""
    for client in clients:
        client.pause_s = 0.2
    for queue in nodes.get(1, 'queues'):
        if queue['durable']:
            nodes.await_replicas(queue['name'].replace(' ', '%20'))
    for client in clients:
        client.pause_s = 0


def acknowledged_messages_survive_kills(arguments):
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        prepare(nodes)
        pairs = {'QoS 1': (Qos1Publisher(nodes, 0), MqttConsumer(nodes, 1, 1)),
                 'QoS 2': (Qos2Publisher(nodes, 1), MqttConsumer(nodes, 2, 2)),
                 'STOMP': (StompPublisher(nodes, 2), StompConsumer(nodes, 0)),
                 'AMQP 1.0': (Amqp10Publisher(nodes, 1), Amqp10Consumer(nodes, 2))}
        clients = [client for pair in pairs.values() for client in pair]
        for client in clients:
            client.start()
        for turn in range(arguments.rounds):
            with Mqtt(nodes.at('mqtt', turn % 3 + 1)) as client:
                client.publish('kept/%03d' % turn, b'retained', retain=True)
            await_progress(nodes, clients)
            await_replicas(nodes, clients)
            await_progress(nodes, clients)
            victim = int(nodes.queue('amqp10')['node'].rsplit('.', 1)[1])
            nodes.kill(victim)
            await_progress(nodes, clients)
            nodes.start_stopped()
        for name, (publisher, consumer) in pairs.items():
            publisher.ending = True
            publisher.join(30 * arguments.slow)
            nodes.await_that('all of %s arrives' % name, lambda p=publisher, c=consumer:
                             c.wrong or set(p.numbers) <= set(c.numbers))
            consumer.ending = True
            expect((publisher.wrong, consumer.wrong), (None, None), 'the faults of ' + name)
            repeated = [n for n, times in collections.Counter(consumer.numbers).items()
                        if times > 1]
            print('# %s: %d acknowledged, %d repeated' % (
                name, len(publisher.numbers), len(repeated)))
            expect(repeated if name == 'QoS 2' else [], [], 'repeated QoS 2 messages')
        with Mqtt(nodes.at('mqtt', 1)) as client:
            client.subscribe('kept/#')
            expect([client.receive().topic for _ in range(arguments.rounds)],
                   ['kept/%03d' % turn for turn in range(arguments.rounds)], 'retained topics')


if __name__ == '__main__':
    sys.exit(run_cases([acknowledged_messages_survive_kills], arguments_of(__doc__)))
