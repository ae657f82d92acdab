"""Consumers on surviving nodes keep their deliveries and roles when a queue gets a new master.

Each scenario is a generator. It prepares a queue with its master on node 1 and yields. The master
changes once for all scenarios, and the rest of each runs as a test. Nodes have two or three shards.
"""

import argparse
import functools

import pika
import pytest

from holders import WINDOW, Amqp091, Amqp10, Mqtt, Stomp
from support.protocols import TIMEOUT_S, Nodes
from support.replicated import QUORUM, body_of
from support.stream_wire import OK, Stream
from support.waiting import await_equal

HELD = range(1, WINDOW + 1)
WAITING = range(WINDOW + 1, 2 * WINDOW + 1)


class Queue:
    def __init__(self, nodes, name, change):
        self.nodes, self.name, self.change = nodes, name, change

    def declare(self, arguments=()):
        typed = QUORUM if self.name.startswith('quorum') else {}
        self.nodes.declare(1, self.name, {**typed, **dict(arguments)})

    def publish(self, numbers, **properties):
        self.nodes.publish(2, self.name, numbers, **properties)

    def fill(self, arguments=()):
        self.declare(arguments)
        self.publish([*HELD, *WAITING])

    def consumer(self, node, client=Amqp091, **options):
        return client(self.nodes, node, self.name, **options)

    def holder(self, node, **options):
        consumer = self.consumer(node, **options)
        assert receive(consumer, HELD) == [False] * WINDOW
        return consumer

    def await_fields(self, **wanted):
        def fields():
            found = self.nodes.queue(self.name, 2)
            return {key: found.get(key) for key in wanted}
        await_equal(fields, wanted, TIMEOUT_S * self.nodes.slow, self.name)

    def finish(self, consumer):
        """Each acknowledgement must count, and make room for exactly one waiting message."""
        for done, number in enumerate(WAITING):
            self.await_fields(messages_ready=len(WAITING) - done, messages_unacknowledged=WINDOW)
            consumer.acknowledge()
            assert receive(consumer, [number]) == [False] or self.change == 'kill'
        for _ in WAITING:
            consumer.acknowledge()
        self.await_fields(messages=0)
        consumer.close()


def receive(consumer, numbers):
    """Returns their redelivered flags."""
    found = [consumer.receive() for _ in numbers]
    assert [number for number, _ in found] == list(numbers)
    return [flag for _, flag in found]


def deliveries_stay(queue, client, node):
    queue.fill()
    consumer = queue.holder(node, client=client)
    yield
    queue.finish(consumer)


def the_active_consumer_stays(queue, node):
    queue.fill({'x-single-active-consumer': True})
    active, second, third = queue.holder(node), queue.consumer(5 - node), queue.consumer(node)
    yield
    queue.finish(active)
    for number, standby in enumerate((second, third), 10):
        queue.publish([number])
        receive(standby, [number])
        standby.acknowledge()
        standby.close()


def the_exclusive_consumer_stays(queue):
    queue.fill()
    consumer = queue.holder(3, exclusive=True)
    yield
    with pytest.raises(pika.exceptions.ChannelClosedByBroker, match='403'):
        queue.consumer(2)
    queue.finish(consumer)


def a_group_stays_with_its_holder(queue):
    queue.declare({'x-message-group-header': 'key'})
    queue.publish([1, 2], headers={'key': 'held'})
    holder = queue.consumer(3)
    receive(holder, [1])
    holder.channel.basic_cancel(holder.tag)
    other = queue.consumer(2)
    yield
    queue.publish([3], headers={'key': 'free'})
    receive(other, [3])
    holder.acknowledge()
    receive(other, [2])


def a_get_and_a_cancelled_consumer_keep_theirs(queue):
    queue.fill()
    holder = queue.holder(3)
    holder.channel.basic_cancel(holder.tag)
    got, _, _ = holder.channel.basic_get(queue.name)
    yield
    other = queue.consumer(2)
    receive(other, WAITING[1:])
    holder.acknowledge()
    holder.channel.basic_reject(holder.tags.popleft(), requeue=False)
    holder.channel.basic_nack(got.delivery_tag)
    assert receive(other, WAITING[:1]) == [True]
    holder.close()
    other.acknowledge()
    assert receive(other, HELD[2:]) == [True]
    queue.await_fields(messages=WINDOW)


def an_open_transaction_acknowledges(queue):
    queue.fill()
    consumer = queue.holder(3)
    consumer.channel.tx_select()
    consumer.channel.basic_ack(consumer.tags[-1], multiple=True)
    yield
    consumer.channel.tx_commit()
    receive(consumer, WAITING)
    queue.await_fields(messages=len(WAITING))


def only_a_lost_node_returns_its_deliveries(queue):
    queue.fill()
    local, remote = queue.holder(1), queue.consumer(3)
    receive(remote, WAITING)
    yield
    if queue.change == 'transfer':
        queue.await_fields(messages_unacknowledged=2 * WINDOW)
        local.close()
    remote.channel.basic_ack(remote.tags[-1], multiple=True)
    assert receive(remote, HELD) == [True] * WINDOW
    queue.await_fields(messages=WINDOW)


def a_consumer_is_cancelled_on_request(queue, queue_arguments=(), arguments=None):
    queue.fill(queue_arguments)
    consumer = queue.holder(3, arguments=arguments)
    yield
    consumer.await_any(consumer.cancels)
    consumer.acknowledge()
    assert receive(queue.consumer(2), HELD) == [True] * WINDOW


def mqtt_deliveries_stay(queue, qos):
    topic = queue.name
    queue.consumer(1, Mqtt, qos=qos).close()
    consumer = queue.consumer(1 + qos, Mqtt, qos=qos)
    publisher = Mqtt(queue.nodes, 2, 'publisher', 0)
    confirmed = []
    publisher.client.on_publish = lambda *_: confirmed.append(True)
    for number in (*HELD, *WAITING):
        publisher.client.publish(topic, body_of(number), qos)
        publisher.await_any(confirmed)
        confirmed.clear()
    publisher.close()
    queue.name = f'mqtt-subscription-{topic}qos1'
    queue.await_fields(messages_unacknowledged=WINDOW)
    yield
    queue.await_fields(messages_ready=len(WAITING), messages_unacknowledged=WINDOW)
    assert not any(receive(consumer, [*HELD, *WAITING])) or queue.change == 'kill'
    consumer.acknowledge()
    queue.await_fields(messages=0)


def the_active_stream_consumer_stays(queue, node):
    queue.declare({'x-queue-type': 'stream', 'x-queue-leader-locator': 'client-local'})
    active, standby, publisher = (Stream(queue.nodes.at('stream', one))
                                  for one in (node, 5 - node, 2))

    def activate(client):
        correlation, _, is_active = client.update()
        assert is_active
        client.answer(correlation)

    assert active.join(0, queue.name, 'group') == OK
    activate(active)
    assert standby.join(0, queue.name, 'group') == publisher.declare(0, queue.name) == OK
    publisher.publish(0, [1])
    assert active.numbers(1) == [1]
    yield
    publisher.publish(0, [2])
    assert active.numbers(1) == [2]
    for client in (active, standby):
        client.metadata(queue.name)
        assert not client.waiting, 'a consumer was told of a change'
    active.close()
    activate(standby)


def scenarios():
    def variant(kind, function, suffix='', **parameters):
        return f'{kind}-{function.__name__}{suffix}', functools.partial(function, **parameters)

    for kind in ('quorum', 'mirrored'):
        for node in (2, 3):
            for client in (Amqp091, Amqp10, Stomp):
                yield variant(kind, deliveries_stay, f'-{client.__name__}-{node}',
                              client=client, node=node)
            yield variant(kind, the_active_consumer_stays, f'-{node}', node=node)
        for function in (the_exclusive_consumer_stays, a_group_stays_with_its_holder,
                         a_get_and_a_cancelled_consumer_keep_theirs,
                         an_open_transaction_acknowledges, only_a_lost_node_returns_its_deliveries):
            yield variant(kind, function)
    yield variant('mirrored', a_consumer_is_cancelled_on_request,
                  arguments={'x-cancel-on-ha-failover': True})
    yield variant('argument', a_consumer_is_cancelled_on_request,
                  queue_arguments={'x-ha-policy': 'all'})
    for qos in (1, 2):
        yield variant('session', mqtt_deliveries_stay, f'-{qos}', qos=qos)
    for node in (2, 3):
        yield variant('stream', the_active_stream_consumer_stays, f'-{node}', node=node)


SCENARIOS = dict(scenarios())


@pytest.fixture(scope='module', params=['kill', 'stop', 'transfer'])
def changed(request, build, slow):
    """{name: its scenario, suspended}, after every queue has got a new master."""
    arguments = argparse.Namespace(broker_binary=str(build / 'ringtail'), slow=slow, keep=False)
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.ctl(1, 'set_policy', 'mirrored', '^mirrored', '{"ha-mode":"all"}')
        queues = [Queue(nodes, name, request.param) for name in SCENARIOS]
        running = {queue.name: SCENARIOS[queue.name](queue) for queue in queues}
        for scenario in running.values():
            next(scenario)

        def column(title):
            rows = nodes.rows(2, 'name', title)
            return {rows[queue.name][0] for queue in queues}

        nodes.await_that('nodes 2 and 3 have mirrors in sync', lambda: column(
            'synchronised_slave_nodes') <= {nodes.names(2, 3), nodes.names(3, 2)})
        if request.param == 'transfer':
            for queue in queues:
                nodes.ctl(2, 'transfer_queue', queue.name, nodes.name(2))
        else:
            getattr(nodes, request.param)(1)
        nodes.await_that('every queue has a new master',
                         lambda: column('master') <= {nodes.name(2), nodes.name(3)})
        yield running


@pytest.mark.parametrize('name', SCENARIOS)
def test_after_a_change_of_master(changed, name):
    with pytest.raises(StopIteration):
        next(changed[name])
