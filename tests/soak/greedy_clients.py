"""Clients that try to make a node hold as much memory as their protocol allows.

Each is a function of a `Visit`. It may block or be disconnected at any point, and its connections
stay open until the visit ends.
"""

import contextlib
import itertools
import time

from proton import Described, symbol

from support import amqp10_wire, mqtt_wire, raw, stomp_wire, stream_wire
from support.checks import expect
from support.waiting import wait

QUEUES = [f'queue-{number}' for number in range(6)]
PARTITIONS = [f'partition-{number}' for number in range(100)]
LARGE, TINY, SPARSE, KEYS = 'large', 'tiny', 'sparse', 'keys'
TINY_MESSAGES = 65_000
KIB, MIB = 1 << 10, 1 << 20
CLIENTS = {}


def client(function):
    CLIENTS[function.__name__] = function
    return function


class Visit(contextlib.ExitStack):
    """One run of a client."""

    def __init__(self, nodes, chance, seconds):
        super().__init__()
        self.nodes, self.chance, self.end = nodes, chance, time.monotonic() + seconds
        self.steps = 0

    def left(self):
        return max(self.end - time.monotonic(), 0.01)

    def keep(self, connection):
        self.callback(connection.socket.close)
        connection.socket.settimeout(self.left())
        return connection

    def amqp091(self):
        host, port = self.nodes.at('amqp')
        return self.keep(raw.connect(host=host, port=port, user='guest', password='guest'))

    def amqp10(self):
        return self.keep(amqp10_wire.Amqp10(self.nodes.at('amqp')))

    def mqtt(self):
        return self.keep(mqtt_wire.Mqtt(self.nodes.at('mqtt')))

    def stomp(self):
        return self.keep(stomp_wire.Stomp(self.nodes.at('stomp')))

    def stream(self):
        return self.keep(stream_wire.Stream(self.nodes.at('stream')))

    def send(self, connection, data):
        rest = memoryview(data)
        while rest:
            connection.socket.settimeout(self.left())
            rest = rest[connection.socket.send(rest):]
            self.steps += 1

    def flood(self, connection, pieces, most=64 * MIB):
        """Sends without reading, until `most` bytes or the time are used up."""
        for data in pieces:
            self.send(connection, data)
            most -= len(data)
            if most <= 0 or time.monotonic() >= self.end:
                return

    def discard(self, connection):
        """Reads without answering."""
        while time.monotonic() < self.end:
            connection.socket.settimeout(self.left())
            if not connection.socket.recv(MIB):
                return

    def size(self):
        return self.chance.choice((10, KIB, 60 * KIB))

    def name(self):
        return '%0*x' % (self.chance.choice((16, 200)), self.chance.getrandbits(64))


def method(name, **values):
    return raw.frame(raw.METHOD, 1, raw.encode_method(name, **values))


def publishing(queue, body, **headers):
    return method('basic.publish', routing_key=queue) + raw.content(
        1, body, raw.properties(delivery_mode=2, headers=headers))


def entries(publisher, count, size, filter_value=None):
    return stream_wire.publish_frame(publisher, [(1, stream_wire.entry(bytes(size)))] * count,
                                     filter_value)


def prepare(visit):
    """Declares the queues, and fills the streams that the readers use."""
    connection = visit.amqp091()
    for number, name in enumerate([*QUEUES, LARGE]):
        connection.rpc(1, 'queue.declare', queue=name, durable=True, arguments={
            'x-queue-type': ('classic', 'quorum')[number % 2], 'x-max-length-bytes': 128 * MIB})
    connection.rpc(1, 'queue.declare', queue=KEYS, durable=True, arguments={
        'x-message-deduplication': True, 'x-cache-ttl': 86_400_000, 'x-max-length': 100})
    writer = visit.stream()
    plan = [(TINY, [(TINY_MESSAGES // 13, 1, None)] * 13),
            (SPARSE, [(1, 5 * KIB, 'rare'), (1, 500 * KIB, 'common')] * 150),
            *((name, [(200, KIB, None)] * 5) for name in PARTITIONS)]
    for number, (name, chunks) in enumerate(plan):
        expect((writer.create(name, {'max-length-bytes': 100 * MIB}), writer.declare(number, name)),
               (stream_wire.OK, stream_wire.OK), f'making {name}')
        for count, size, filter_value in chunks:
            writer.send(entries(number, count, size, filter_value))
            writer.outcomes(count)


# --- publishers ---

@client
def amqp091_backlog(visit):
    one = publishing(visit.chance.choice(QUEUES), bytes(visit.size()))
    visit.flood(visit.amqp091(), itertools.repeat(one * (64 * KIB // len(one) + 1)))


@client
def amqp091_large_messages(visit):
    one = publishing(LARGE, bytes(visit.chance.randint(1, 15) * MIB))
    visit.flood(visit.amqp091(), itertools.repeat(one))


@client
def amqp091_unfinished_messages(visit):
    one = publishing(LARGE, bytes(8 * MIB))
    for _ in range(4):
        visit.send(visit.amqp091(), one[:-100])


@client
def amqp091_deduplication_keys(visit):
    head, tail = publishing(KEYS, b'', **{'x-deduplication-header': '#' * 16}).split(b'#' * 16)
    visit.flood(visit.amqp091(), (
        b''.join(b'%s%016x%s' % (head, visit.chance.getrandbits(64), tail) for _ in range(1000))
        for _ in itertools.count()))


@client
def amqp10_backlog(visit):
    connection = visit.amqp10()
    connection.attach(0, '/queues/' + visit.chance.choice(QUEUES))
    payload = amqp10_wire.data_section(bytes(60 * KIB))
    while time.monotonic() < visit.end and visit.steps < 1000:
        connection.publish(0, payload)
        visit.steps += 1


@client
def mqtt_retained_topics(visit):
    connection, payload = visit.mqtt(), bytes(visit.size())
    visit.flood(connection, (connection.publish_packet('soak/' + visit.name(), payload, 0, flags=1)
                             for _ in range(20_000)), 16 * MIB)


@client
def stomp_open_transaction(visit):
    one = stomp_wire.frame('SEND', b'x' * visit.size(), transaction='t',
                           destination='/amq/queue/' + visit.chance.choice(QUEUES))
    visit.flood(visit.stomp(), itertools.chain(
        [stomp_wire.frame('BEGIN', transaction='t')], itertools.repeat(one * 10)), 16 * MIB)


@client
def stream_publisher_names(visit):
    connection = visit.stream()
    while time.monotonic() < visit.end:
        stream = visit.chance.choice(PARTITIONS)
        visit.send(connection, b''.join(
            stream_wire.frame(stream_wire.DECLARE_PUBLISHER, bytes(5) + stream_wire.string(
                visit.name()) + stream_wire.string(stream)) + entries(0, 1, 1)
            + stream_wire.frame(stream_wire.DELETE_PUBLISHER, bytes(5)) for _ in range(200)))
        connection.metadata(stream)
        connection.waiting.clear()


# --- readers ---

@client
def amqp091_unacknowledged(visit):
    connection = visit.amqp091()
    visit.send(connection, b''.join(method('basic.consume', queue=name)
                                    for name in visit.chance.sample([*QUEUES, LARGE], 3)))
    if visit.chance.random() < 0.5:
        visit.discard(connection)


@client
def amqp091_unacknowledged_stream(visit):
    connection = visit.amqp091()
    visit.send(connection, method('basic.qos', prefetch_count=65535) + b''.join(
        method('basic.consume', queue=TINY, arguments={
            'x-stream-offset': 'first', 'x-stream-offset-name': f'reader-{number}'})
        for number in range(30)))
    visit.discard(connection)


@client
def amqp10_stalled_links(visit):
    connection = visit.amqp10()
    first = Described(symbol('rabbitmq:stream-offset-spec'), 'first')
    names = visit.chance.sample(PARTITIONS, 30) + visit.chance.sample(QUEUES, 2)
    for handle, name in enumerate(names):
        connection.attach(handle, None, True, terminus=amqp10_wire.described(
            amqp10_wire.SOURCE, '/queues/' + name, *[None] * 6,
            {symbol('start'): first} if name in PARTITIONS else None))
    for handle in range(len(names)):
        connection.flow(handle, 100_000)
        visit.steps += 1


@client
def mqtt_stalled_subscribers(visit):
    for _ in range(3):
        connection = visit.mqtt()
        visit.send(connection, connection.filters_packet(['soak/#'], visit.chance.randrange(2)))


@client
def stomp_stalled_subscriber(visit):
    visit.send(visit.stomp(), b''.join(
        stomp_wire.frame('SUBSCRIBE', id=name, ack='client', destination='/amq/queue/' + name)
        for name in visit.chance.sample([*QUEUES, LARGE], 3)))


@client
def stream_stalled_partitions(visit):
    connection = visit.stream()
    for number, name in enumerate(PARTITIONS):
        connection.subscribe(number, name, credit=0)
    visit.send(connection, b''.join(stream_wire.frame(stream_wire.CREDIT, bytes([number, 0, 10]))
                                    for number in range(len(PARTITIONS))))


@client
def stream_stalled_filter(visit):
    """The filtered subscription starts when the other has filled the socket."""
    connection = visit.stream()
    connection.subscribe(0, SPARSE, options={
        'filter.0': 'rare', 'single-active-consumer': 'true', 'name': visit.name()})
    activation = connection.update()[0]
    connection.subscribe(1, SPARSE)
    wait(visit.left() / 4)
    connection.answer(activation)
    visit.steps += 1


@client
def stream_offset_names(visit):
    def stores(stream):
        tail = stream_wire.string(stream) + bytes(8)
        return b''.join(stream_wire.frame(stream_wire.STORE_OFFSET,
                                          stream_wire.string(visit.name()) + tail)
                        for _ in range(4000))
    visit.flood(visit.stream(), map(stores, visit.chance.sample(PARTITIONS, 40)))
