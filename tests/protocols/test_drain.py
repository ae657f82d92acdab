"""A drain lets the clients of every protocol finish their work. Node 1 is the one drained."""

import argparse
import contextlib
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pika
import pytest

from support import amqp10_wire, mqtt_wire, stomp_wire, stream_wire
from support.protocols import TIMEOUT_S, Nodes
from support.replicated import QUORUM, body_of

IN_FLIGHT = 16


@pytest.fixture(scope='module')
def started(build, slow):
    arguments = argparse.Namespace(broker_binary=str(build / 'ringtail'), slow=slow, keep=False)
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        yield nodes


@pytest.fixture
def nodes(started):
    yield started
    started.ctl(1, 'revive')


@contextlib.contextmanager
def draining(nodes, code=0):
    """The body runs while the drain waits. Only its clients can end the drain in time."""
    with ThreadPoolExecutor() as pool:
        command = pool.submit(nodes.ctl, 1, 'drain', '--grace-period', '3600', code=code)
        nodes.await_that('deliveries stop', lambda: nodes.get(1, 'app/drain')['drained'])
        try:
            assert not command.done()
            yield
            command.result(TIMEOUT_S * nodes.slow)
        finally:
            if not command.done():
                nodes.ctl(1, 'revive')


def fill(nodes, name, numbers=(1, 2)):
    nodes.declare(1, name, QUORUM)
    nodes.publish(2, name, numbers)


def bind(nodes, name):
    with nodes.connect(2) as connection:
        connection.channel().queue_bind(name, 'amq.topic', name)


def consume(channel, name, **options):
    arrived = []
    channel.basic_consume(name, lambda _, *message: arrived.append(message), **options)
    return arrived


def await_count(nodes, channel, arrived, count):
    nodes.await_that(f'{count} deliveries',
                     lambda: channel.connection.process_data_events() or len(arrived) == count)


# Each worker takes the first message and yields the queue's name. Then it acknowledges the message,
# and expects to be closed without another delivery.

def amqp091_worker(nodes, name):
    fill(nodes, name)
    channel = nodes.connect(1).channel()
    channel.basic_qos(prefetch_count=1)
    arrived = consume(channel, name)
    await_count(nodes, channel, arrived, 1)
    yield name
    with pytest.raises(pika.exceptions.ConnectionClosedByBroker, match='320.*maintenance'):
        channel.basic_ack(1)
        await_count(nodes, channel, arrived, 2)


def transacted_worker(nodes, name):
    fill(nodes, name)
    channel = nodes.connect(1).channel()
    channel.tx_select()
    channel.basic_ack(channel.basic_get(name)[0].delivery_tag)
    yield name
    assert channel.connection.channel().basic_get(name)[0] is None
    channel.tx_commit()


def amqp10_worker(nodes, name):
    fill(nodes, name)
    with amqp10_wire.Amqp10(nodes.at('amqp')) as client:
        client.attach(0, '/queues/' + name, receives=True)
        client.flow(0, 1)
        delivery, _ = client.receive()
        yield name
        client.flow(0, 10)
        client.settle(delivery)
        client.reply(amqp10_wire.CLOSE)
        assert not client.early


def stomp_worker(nodes, name):
    fill(nodes, name)
    with stomp_wire.Stomp(nodes.at('stomp')) as client:
        client.ask('SUBSCRIBE', id='1', destination='/amq/queue/' + name, ack='client-individual',
                   prefetch_count=1)
        message = client.receive()
        yield name
        client.ask('ACK', id=message.headers['ack'])
        assert client.next().command == 'ERROR' and not client.early


def mqtt_worker(nodes, name):
    with mqtt_wire.Mqtt(nodes.at('mqtt'), name, expiry=600) as client:
        client.subscribe(name)
        nodes.publish(2, name, [1], 'amq.topic')
        message = client.receive(acknowledge=False)
        yield f'mqtt-subscription-{name}qos1'
        nodes.publish(2, name, [2], 'amq.topic')
        client.send(mqtt_wire.packet(0x40, message.id))
        assert client.disconnect_reason() == 0x98 and not client.early


@pytest.mark.parametrize(
    'worker', [amqp091_worker, transacted_worker, amqp10_worker, stomp_worker, mqtt_worker])
def test_a_worker_finishes_its_delivery_and_gets_no_other(nodes, worker):
    steps = worker(nodes, worker.__name__)
    queue = next(steps)
    with draining(nodes):
        next(steps, None)
    with nodes.connect(2) as connection:
        method, _, body = connection.channel().basic_get(queue, auto_ack=True)
    assert (body, method.redelivered, method.message_count) == (body_of(2), False, 0)


# Each publisher returns its socket, a function that sends a message, and one that returns how many
# more messages are confirmed, or None when the node closes the connection.

def stomp_publisher(nodes, name):
    nodes.declare(1, name, QUORUM)
    client = stomp_wire.Stomp(nodes.at('stomp'))
    message = stomp_wire.frame('SEND', b'm', destination='/amq/queue/' + name, receipt='r')
    return (client, lambda: client.send(message),
            lambda: 1 if client.next().command == 'RECEIPT' else None)


def mqtt_publisher(nodes, name):
    nodes.declare(1, name, QUORUM)
    bind(nodes, name)
    client = mqtt_wire.Mqtt(nodes.at('mqtt'))
    return (client, lambda: client.send(client.publish_packet(name, b'm', 1, client.new_id())),
            lambda: 1 if client.next()[0] == 0x40 else None)


def amqp10_publisher(nodes, name):
    nodes.declare(1, name, QUORUM)
    client = amqp10_wire.Amqp10(nodes.at('amqp'))
    client.attach(0, '/queues/' + name)

    def confirms():
        kind, fields, _ = client.next()
        if kind != amqp10_wire.DISPOSITION:
            return None if kind == amqp10_wire.CLOSE else 0
        assert fields[4].descriptor == amqp10_wire.ACCEPTED
        return 1 if fields[2] is None else (fields[2] - fields[1]) % 2**32 + 1
    return client, lambda: client.transfer(0, amqp10_wire.data_section(b'm')), confirms


def stream_publisher(nodes, name):
    nodes.declare(1, name, {'x-queue-type': 'stream'})
    client, ids = stream_wire.Stream(nodes.at('stream')), itertools.count(1)
    assert client.declare(0, name) == stream_wire.OK

    def send():
        client.send(stream_wire.publish_frame(0, [(next(ids), stream_wire.entry(b'm'))]))

    def confirms():
        with contextlib.suppress(ConnectionResetError):
            codes = [code for _, code in client.outcomes(1)]
            assert set(codes) == {stream_wire.OK}
            return len(codes)
        return None
    return client, send, confirms


@pytest.mark.parametrize(
    'publisher', [stomp_publisher, mqtt_publisher, amqp10_publisher, stream_publisher])
def test_a_busy_publisher_gets_a_confirm_for_each_enqueued_message(nodes, publisher):
    client, send, confirms = publisher(nodes, publisher.__name__)
    flowing = threading.Event()

    def publish():
        total, room = 0, IN_FLIGHT
        while room is not None:
            for _ in range(room):
                send()
            room = confirms()
            total += room or 0
            flowing.set()
        return total

    with ThreadPoolExecutor() as pool, client:
        confirmed = pool.submit(publish)
        assert flowing.wait(TIMEOUT_S)
        nodes.ctl(1, 'drain')
        nodes.await_messages(publisher.__name__, confirmed.result(TIMEOUT_S))


@pytest.mark.parametrize('kind', ['direct', 'exclusive', 'auto_delete'])
def test_a_worker_gets_a_reply_on_its_second_connection(nodes, kind):
    fill(nodes, kind)
    nodes.declare(2, 'requests')
    worker, caller = nodes.connect(1).channel(), nodes.connect(1).channel()
    assert worker.basic_get(kind)[0]
    reply_to = ('amq.rabbitmq.reply-to' if kind == 'direct'
                else caller.queue_declare('', **{kind: True}).method.queue)
    replies = consume(caller, reply_to, auto_ack=kind != 'exclusive')
    caller.confirm_delivery()
    with draining(nodes), nodes.connect(2) as connection:
        caller.basic_publish('', 'requests', b'?', pika.BasicProperties(reply_to=reply_to))
        server = connection.channel()
        server.basic_publish('', server.basic_get('requests', True)[1].reply_to, b'!')
        await_count(nodes, caller, replies, 1)
        worker.basic_ack(1)


def test_revive_resumes_consumers_and_fails_the_command(nodes):
    fill(nodes, 'held')
    nodes.declare(1, 'no-ack', QUORUM)
    nodes.declare(1, 'log', {'x-queue-type': 'stream'})
    with nodes.connect(1) as connection:
        channel = connection.channel()
        assert channel.basic_get('held')[0]
        channel.basic_qos(prefetch_count=10)
        consumers = [consume(channel, 'no-ack', auto_ack=True),
                     consume(channel, 'log', arguments={'x-stream-offset': 'first'})]
        channel.confirm_delivery()
        with draining(nodes, code=69):
            for name in ('no-ack', 'log'):
                channel.basic_publish('', name, b'm')
                assert channel.queue_declare(name, passive=True).method.message_count == 1
            connection.process_data_events()
            assert consumers == [[], []]
            nodes.ctl(1, 'revive')
        for arrived in consumers:
            await_count(nodes, channel, arrived, 1)


def test_the_timeout_of_a_stop_hook_shortens_the_grace_period(nodes):
    fill(nodes, 'stuck')
    channel = nodes.connect(1).channel()
    assert channel.basic_get('stuck')[0]
    nodes.ctl(1, 'drain', '--timeout', str(4 * nodes.slow))
    nodes.await_log(1, 'the drain closed 1 connections with acknowledgements')
    assert nodes.get(1, 'app/drain')['interrupted'] == 1
    assert nodes.drain(2, 'stuck') == [1, 2]


def test_a_shovel_moves_to_another_node_without_duplicates(nodes):
    count = 1000
    fill(nodes, 'source', range(count))
    nodes.declare(1, 'target', QUORUM)
    nodes.ctl(1, 'set_parameter', 'shovel', 'mover', json.dumps({
        'src-uri': 'amqp://', 'src-queue': 'source', 'src-prefetch-count': 2,
        'dest-uri': 'amqp://', 'dest-queue': 'target'}))
    nodes.await_that('the shovel runs', lambda: nodes.queue('target').get('messages'))
    owner = next(number for number in nodes.addresses
                 if nodes.name(number) == nodes.get(1, 'shovels')[0]['node'])
    nodes.ctl(owner, 'drain')
    nodes.ctl(owner, 'revive')
    nodes.await_messages('source', 0)
    nodes.await_messages('target', count)
    nodes.ctl(1, 'clear_parameter', 'shovel', 'mover')


def test_an_invalid_grace_period_changes_nothing(nodes):
    assert '0 to 604800 seconds, not 604801' in nodes.ctl(
        1, 'drain', '--grace-period', '604801', code=69)
    assert not nodes.get(1, 'app/drain')['drained']
