#!/usr/bin/python3
"""Timeouts of single consumers, and the node's setting for those of queues."""
import sys
import time

import pika
import proton
import proton.reactor
import proton.utils

from support.amqp10_wire import DISPOSITION, FLOW, RELEASED, Amqp10
from support.checks import Wrong, expect, expect_part
from support.cluster import arguments_of, run_cases
from support.protocols import TIMEOUT_S, Nodes
from support.stomp_wire import Stomp, frame

OWN = {'x-consumer-timeout': 200}
COUNTED = {'x-delivery-limit': 100}
CLOSES, NOTIFIES = 1, 2  # the nodes, by their consumer_timeout_response


class Consumer:
    """One pika channel, and what the broker has sent on it."""

    def __init__(self, nodes, connection):
        self.nodes, self.connection = nodes, connection
        self.channel = connection.channel()
        self.deliveries, self.cancelled = [], []
        self.channel.add_on_cancel_callback(
            lambda got: self.cancelled.append(got.method.consumer_tag))

    def consume(self, queue, tag, arguments=None):
        self.channel.basic_consume(queue, lambda _, *delivery: self.deliveries.append(delivery),
                                   consumer_tag=tag, arguments=arguments)

    def await_that(self, what, condition):
        self.nodes.await_that(what, lambda: self.connection.process_data_events() or condition())

    def await_closed(self, part='timed out. Timeout value used: 200 ms'):
        self.await_that('the channel is closed', lambda: self.channel.is_closed)
        expect_part(part, self.channel._closing_reason.reply_text, 'the error')

    def ready(self, queue):
        return self.channel.queue_declare(queue, passive=True).method.message_count


def delivery_counts(nodes, queue, count):
    nodes.await_that('all are ready', lambda: nodes.queue(queue).get('messages_ready') == count)
    with nodes.connect(1) as connection:
        channel = connection.channel()
        return [channel.basic_get(queue, True)[1].headers['x-delivery-count'] for _ in range(count)]


def listed_timeouts(nodes, queue):
    listed = {one['consumer_tag']: one['consumer_timeout'] for one in nodes.get(1, 'consumers')
              if one['queue']['name'] == queue}
    details = nodes.queue(queue)['consumer_details']
    return listed if listed == {one['consumer_tag']: one['consumer_timeout']
                                for one in details} else None


def only_the_late_consumer_is_cancelled_and_late_acks_are_ignored(nodes):
    nodes.declare(2, 'late', COUNTED)
    nodes.declare(1, 'patient')
    nodes.publish(1, 'late', [1, 2, 3])
    nodes.publish(1, 'patient', [1])
    with nodes.connect(CLOSES) as connection:
        client = Consumer(nodes, connection)
        begin = time.monotonic()
        client.consume('late', 'late', OWN)
        client.await_that('three deliveries', lambda: len(client.deliveries) == 3)
        client.consume('patient', 'patient')
        client.await_that('basic.cancel', lambda: client.cancelled)
        expect(time.monotonic() - begin >= 0.2, True, 'the timeout has passed')
        expect((client.cancelled, client.ready('late')), (['late'], 3), 'cancelled and returned')
        client.channel.basic_ack(1)
        client.channel.basic_reject(2, requeue=False)
        client.channel.basic_ack(3, multiple=True)
        client.channel.basic_ack(4)
        expect(client.ready('late'), 3, 'ready messages after the late settlements')
        nodes.await_messages('patient', 0)
        client.channel.basic_ack(5)
        client.await_closed('unknown delivery tag 5')
    expect(delivery_counts(nodes, 'late', 3), [1, 1, 1], 'the delivery counts')


def the_next_single_active_consumer_gets_the_messages_in_order(nodes):
    nodes.declare(1, 'single', {'x-single-active-consumer': True})
    nodes.publish(1, 'single', [1, 2, 3])
    with nodes.connect(CLOSES) as connection:
        late, standby = Consumer(nodes, connection), Consumer(nodes, connection)
        late.channel.basic_qos(prefetch_count=2)
        late.consume('single', 'late', {'x-consumer-timeout': 500})
        standby.consume('single', 'standby')
        standby.await_that('three deliveries', lambda: len(standby.deliveries) == 3)
        expect([int(body[1:10]) for *_, body in standby.deliveries], [1, 2, 3], 'the order')


def a_delivery_times_out_after_its_consumer_was_cancelled(nodes):
    nodes.declare(1, 'left')
    nodes.declare(1, 'empty')
    nodes.publish(1, 'left', [1])
    with nodes.connect(CLOSES) as connection:
        client = Consumer(nodes, connection)
        client.consume('left', 'left', {'x-consumer-timeout': 500})
        client.await_that('a delivery', lambda: client.deliveries)
        client.channel.basic_cancel('left')
        for _ in range(40):  # the timeouts of consumers without deliveries are forgotten
            client.consume('empty', 'brief', OWN)
            client.channel.basic_cancel('brief')
        client.await_that('the message returns', lambda: client.ready('left') == 1)


def the_channel_closes_if_the_consumer_cannot_be_notified(nodes):
    nodes.declare(1, 'deaf', COUNTED)
    nodes.declare(1, 'log', {'x-queue-type': 'stream'})
    nodes.declare(1, 'got', OWN)
    for queue in 'deaf', 'log', 'got':
        nodes.publish(1, queue, [1])
    with nodes.connect(NOTIFIES, client_properties={'capabilities': {}}) as connection:
        client = Consumer(nodes, connection)
        client.consume('deaf', 'deaf', OWN)
        client.await_closed()
    expect(delivery_counts(nodes, 'deaf', 1), [1], 'the delivery count')
    with nodes.connect(NOTIFIES) as connection:
        reader, getter = Consumer(nodes, connection), Consumer(nodes, connection)
        reader.channel.basic_qos(prefetch_count=1)
        reader.consume('log', 'reader', OWN | {'x-stream-offset': 'first'})
        getter.channel.basic_get('got')
        reader.await_closed()
        getter.await_closed()


def a_queues_timeout_closes_the_channel_unless_the_node_notifies(nodes):
    nodes.declare(1, 'timed', OWN | COUNTED)
    nodes.publish(1, 'timed', [1])
    with nodes.connect(CLOSES) as connection:
        client = Consumer(nodes, connection)
        client.consume('timed', 'closed')
        client.await_closed()
    with nodes.connect(NOTIFIES) as connection:
        client = Consumer(nodes, connection)
        client.consume('timed', 'cancelled')
        client.await_that('basic.cancel', lambda: client.cancelled)
        expect(client.ready('timed'), 1, 'ready messages')
    expect(delivery_counts(nodes, 'timed', 1), [2], 'the delivery count')


def a_policy_reaches_running_consumers_without_a_timeout_of_their_own(nodes):
    nodes.declare(1, 'changed')
    nodes.publish(1, 'changed', [1, 2])
    with nodes.connect(NOTIFIES) as connection:
        client = Consumer(nodes, connection)
        client.channel.basic_qos(prefetch_count=1)
        client.consume('changed', 'own', {'x-consumer-timeout': 600_000})
        client.consume('changed', 'plain')
        expect(listed_timeouts(nodes, 'changed'), {'own': 600_000, 'plain': 0}, 'the timeouts')
        nodes.ctl(1, 'set_policy', 'timeout', '^changed$', '{"consumer-timeout":900000}')
        nodes.await_that('the new timeout is listed', lambda: listed_timeouts(nodes, 'changed')
                         == {'own': 600_000, 'plain': 900_000})
        nodes.ctl(1, 'set_policy', 'timeout', '^changed$', '{"consumer-timeout":100}')
        client.await_that('basic.cancel', lambda: client.cancelled)
        expect((client.cancelled, client.ready('changed')), (['plain'], 1), 'the outcome')


class Timeout(proton.reactor.ReceiverOption):
    def __init__(self, value):
        self.value = value

    def apply(self, receiver):
        receiver.properties = {proton.symbol('rabbitmq:consumer-timeout'): self.value}


def proton_gets_released_and_goes_on_when_it_settles(nodes):
    nodes.declare(2, 'proton')
    nodes.publish(1, 'proton', [1])
    connection = proton.utils.BlockingConnection(
        'amqp://guest:guest@%s:%d' % nodes.at('amqp', CLOSES), TIMEOUT_S)
    receiver = connection.create_receiver('/queues/proton', 10, options=Timeout(proton.ulong(500)))
    expect(receiver.receive().first_acquirer, True, 'first-acquirer')
    delivery = receiver.fetcher.unsettled[0]
    connection.wait(lambda: delivery.remote_state == proton.Delivery.RELEASED)
    nodes.await_that('the message returns', lambda: nodes.queue('proton')['messages_ready'] == 1)
    receiver.accept()
    expect(receiver.receive().first_acquirer, False, 'first-acquirer of the redelivery')
    receiver.accept()
    connection.close()
    nodes.await_messages('proton', 0)


def a_link_gets_nothing_until_it_has_settled_all_released_deliveries(nodes):
    nodes.declare(1, 'link', {'x-consumer-timeout': 500})
    nodes.publish(1, 'link', [1, 2])
    with Amqp10(nodes.at('amqp', NOTIFIES)) as client:
        client.attach(0, '/queues/link', receives=True)
        client.flow(0, 10)
        first, second = client.receive()[0], client.receive()[0]
        for delivery in first, second:
            fields = client.reply(DISPOSITION)
            expect((fields[0], fields[1], fields[3], fields[4].descriptor),
                   (False, delivery, False, RELEASED), 'the disposition')
        client.settle(first)
        client.flow(0, 10, drain=True)
        drained = client.next()
        expect(drained.kind, FLOW, 'the answer to a drain')
        client.counts[0] = drained.fields[5]
        client.settle(second)
        client.flow(0, 10)
        client.settle(client.receive()[0], last=client.receive()[0])
        nodes.await_messages('link', 0)


def a_message_that_waits_for_the_sessions_window_returns_unsent(nodes):
    nodes.declare(1, 'held', {'x-consumer-timeout': 100, 'x-delivery-limit': 0})
    nodes.publish(1, 'held', [1])
    with Amqp10(nodes.at('amqp', NOTIFIES), window=0) as client:
        client.attach(0, '/queues/held', receives=True)
        client.flow(0, 10)
        nodes.await_messages('held', 0)
        client.window = 100
        client.flow(0, 10)
        nodes.publish(1, 'held', [2])
        expect_part(b'<000000002>', client.receive()[1], 'the first transfer')


def stomp_gets_an_error(nodes):
    nodes.declare(1, 'stomp', COUNTED)
    nodes.publish(1, 'stomp', [1])
    with Stomp(nodes.at('stomp', NOTIFIES)) as client:
        client.ask('SUBSCRIBE', id=1, destination='/amq/queue/stomp', ack='client',
                   x_consumer_timeout=200)
        expect_part(b'Timeout value used: 200 ms', client.reply().body, 'the error')
    expect(delivery_counts(nodes, 'stomp', 1), [1], 'the delivery count')


def an_alarm_stops_the_timeouts_of_consumers_that_publish(nodes):
    for queue, timeout_ms in ('by-stomp', 500), ('by-link', 500), ('by-reader', 800):
        nodes.declare(1, queue, {'x-consumer-timeout': timeout_ms, 'x-delivery-limit': 0})
        nodes.publish(1, queue, [1])
    with Stomp(nodes.at('stomp', 1)) as stomp, Amqp10(nodes.at('amqp', 1)) as link, \
            nodes.connect(1) as connection:
        link.attach(1, '/exchanges/amq.fanout')
        link.attach(0, '/queues/by-link', receives=True)
        nodes.ctl(1, 'set_vm_memory_high_watermark', '0')
        try:
            link.flow(0, 10)
            stomp.send(frame('SUBSCRIBE', id=1, destination='/amq/queue/by-stomp', ack='client') +
                       frame('SEND', destination='/exchange/amq.fanout'))
            reader = Consumer(nodes, connection)
            reader.consume('by-reader', 'reader')
            reader.await_closed('timed out')
            for queue in 'by-stomp', 'by-link':
                expect(nodes.queue(queue)['messages_unacknowledged'], 1, queue)
        finally:
            nodes.ctl(1, 'set_vm_memory_high_watermark', '0.4')
        for queue in 'by-stomp', 'by-link':
            nodes.await_messages(queue, 0)


def an_invalid_timeout_is_refused(nodes):
    nodes.declare(1, 'invalid')
    with nodes.connect(1) as connection:
        try:
            Consumer(nodes, connection).consume('invalid', 'c', {'x-consumer-timeout': -1})
            raise Wrong('basic.consume has succeeded')
        except pika.exceptions.ChannelClosedByBroker as error:
            expect_part('a timeout is at least 1 ms, not -1', error.reply_text, 'the error')
    with Stomp(nodes.at('stomp')) as client:
        client.send(frame('SUBSCRIBE', id=1, destination='/amq/queue/invalid',
                          x_consumer_timeout='1s'))
        expect_part(b"'x-consumer-timeout' must be a whole number", client.reply().body, 'ERROR')
    connection = proton.utils.BlockingConnection(
        'amqp://guest:guest@%s:%d' % nodes.at('amqp'), TIMEOUT_S)
    try:
        connection.create_receiver('/queues/invalid', options=Timeout('1s')).receive()
    except proton.utils.LinkDetached as error:
        expect_part("invalid arg 'x-consumer-timeout'", str(error), 'the error')
    connection.close()


def main():
    arguments = arguments_of(__doc__)
    with Nodes(arguments, 2) as nodes:
        nodes.start(CLOSES)
        nodes.await_log(CLOSES, '[node]')
        nodes.configure('consumer_timeout_response = notify_consumer\n')
        nodes.start_stopped()
        nodes.only = arguments.only
        return run_cases([
            only_the_late_consumer_is_cancelled_and_late_acks_are_ignored,
            the_next_single_active_consumer_gets_the_messages_in_order,
            a_delivery_times_out_after_its_consumer_was_cancelled,
            the_channel_closes_if_the_consumer_cannot_be_notified,
            a_queues_timeout_closes_the_channel_unless_the_node_notifies,
            a_policy_reaches_running_consumers_without_a_timeout_of_their_own,
            proton_gets_released_and_goes_on_when_it_settles,
            a_link_gets_nothing_until_it_has_settled_all_released_deliveries,
            a_message_that_waits_for_the_sessions_window_returns_unsent, stomp_gets_an_error,
            an_alarm_stops_the_timeouts_of_consumers_that_publish,
            an_invalid_timeout_is_refused], nodes)


if __name__ == '__main__':
    sys.exit(main())
