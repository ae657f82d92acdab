#!/usr/bin/python3
"""Streams over AMQP 0-9-1, AMQP 1.0 and STOMP. Unless a case fails over, its stream has one
replica, on node 1, and its clients use node 2."""
import datetime
import itertools
import struct
import sys
import time

import pika
import proton
import proton.reactor
import proton.utils
from proton import Described, symbol, timestamp, uint, ulong

from support.amqp10_wire import (ACCEPTED, DETACH, FLOW, MODIFIED, RELEASED, SOURCE, TRANSFER,
                                 Amqp10, annotations_of, condition_of, data_section, described,
                                 encode)
from support.checks import Wrong, expect, expect_part
from support.cluster import arguments_of, run_cases
from support.compression import compress
from support.mqtt_wire import Mqtt, text
from support.protocols import TIMEOUT_S, Nodes
from support.stomp_wire import Stomp, frame
from support.stream_wire import OK, Stream, at_offset, entry, publish_frame

OFFSET, NAME, FILTER = 'x-stream-offset', 'x-stream-offset-name', 'x-stream-filter'
VALUE, UNFILTERED = 'x-stream-filter-value', 'x-stream-match-unfiltered'
FIRST = {'rabbitmq:stream-offset-spec': 'first'}


def declare(nodes, name, replicas=1):
    nodes.declare(1, name, {'x-queue-type': 'stream', 'x-initial-cluster-size': replicas,
                            'x-queue-leader-locator': 'client-local'})
    nodes.await_that('all nodes know ' + name, lambda: all(
        nodes.queue(name, number).get('node') == nodes.name(1) for number in nodes.addresses))


def publish(nodes, name, all_headers, number=2):
    """Each message is a chunk of its own."""
    with nodes.connect(number) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for headers in all_headers:
            channel.basic_publish('', name, b'body', pika.BasicProperties(headers=headers))


class Reader:
    """A consumer with pika, which has started when this is made."""

    def __init__(self, nodes, name, arguments, prefetch=100, number=2, **parameters):
        self.connection = nodes.connect(number, **parameters)
        self.channel = self.connection.channel()
        self.channel.basic_qos(prefetch_count=prefetch)
        self.received = []
        self.channel.basic_consume(name, lambda _, *delivery: self.received.append(delivery),
                                   arguments=arguments)

    def take(self, count, acknowledge=True):
        deadline = time.monotonic() + 2 * TIMEOUT_S
        taken = []
        while len(taken) < count:
            if not self.received:
                if time.monotonic() > deadline:
                    raise Wrong('%d of %d messages have arrived' % (len(taken), count))
                self.connection.process_data_events(1)
                continue
            taken.append(self.received.pop(0))
            if acknowledge:
                self.channel.basic_ack(taken[-1][0].delivery_tag)
        return taken

    def offsets(self, count, acknowledge=True):
        return [properties.headers[OFFSET] for _, properties, _ in self.take(count, acknowledge)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.connection.is_open:
            self.connection.close()


def source(name, filters, mode=None):
    """A filter that is not described gets its name as the descriptor."""
    return described(SOURCE, '/queues/' + name, *[None] * 5, mode and symbol(mode), {
        symbol(key): value if isinstance(value, Described) else Described(symbol(key), value)
        for key, value in filters.items()})


def drain(client, credit=1000):
    """The deliveries until the broker returns the credit, by offset."""
    client.flow(0, credit, drain=True)
    found = {}
    while (next_frame := client.next()).kind == TRANSFER:
        found[annotations_of(next_frame.payload)[OFFSET]] = next_frame
    expect((next_frame.kind, next_frame.fields[6]), (FLOW, 0), 'the end of the drain')
    return found


def drained(nodes, name, filters, settled=True):
    with Amqp10(nodes.at('amqp', 2)) as client:
        client.attach(0, None, True, settled, source(name, filters))
        return list(drain(client))


def await_stored(nodes, name, offsets):
    def stored():
        return (nodes.get(2, 'stream/%%2F/%s/tracking' % name) or {}).get('offsets')
    nodes.await_that('%s has stored %r' % (name, offsets), lambda: stored() == offsets)


def consumers_start_where_they_ask(nodes):
    declare(nodes, 'starts')
    publish(nodes, 'starts', [None] * 3)
    second = int(time.time()) + 1
    nodes.await_that('the next second', lambda: time.time() > second)
    publish(nodes, 'starts', [{OFFSET: 'own'}] * 2)
    starts = [('first', 0), ('last', 4), ('next', 5), (None, 5), (2, 2), (-1, 0), (99, 5),
              ('1h', 0), (datetime.datetime.fromtimestamp(second, datetime.timezone.utc), 3)]
    for start, first in (('first', 0), ('last', 4), ('next', 5), (symbol('1h'), 0), (ulong(2), 2),
                         (2, 2), (timestamp(second * 1000), 3)):
        expect(drained(nodes, 'starts', {'rabbitmq:stream-offset-spec': start}),
               list(range(first, 5)), 'AMQP 1.0 from %r' % start)
    readers = [Reader(nodes, 'starts', {} if start is None else {OFFSET: start})
               for start, _ in starts]
    with Stomp(nodes.at('stomp', 2)) as client:
        texts = {'first': 0, 'last': 4, 'next': 5, 'offset=2': 2, 'timestamp=%d' % second: 3}
        for start in texts:
            client.ask('SUBSCRIBE', id=start, destination='/amq/queue/starts', ack='client',
                       prefetch_count=1, x_stream_offset=start)
        publish(nodes, 'starts', [None])
        received = [client.receive().headers for _ in texts]
        expect({one['subscription']: int(one[OFFSET]) for one in received}, texts, 'STOMP')
    for reader, (start, first) in zip(readers, starts):
        with reader:
            expect(reader.offsets(6 - first), list(range(first, 6)), 'AMQP 0-9-1 from %r' % start)


def amqp091_consumers_need_a_prefetch_and_acknowledge(nodes):
    declare(nodes, 'rules')
    for own, shared, options, code, reason in (
            (0, 0, {}, 406, 'prefetch count is not set'),
            (1, 0, {'auto_ack': True}, 540, 'automatic acknowledgement'),
            (1, 1, {}, 540, 'global qos'), (1, 0, {'exclusive': True}, 406, 'exclusive'),
            (1, 0, {'arguments': {'x-priority': 1}}, 406, "'x-priority'"),
            (1, 0, {'arguments': {OFFSET: 'soon'}}, 406, "'soon' is not")):
        connection = nodes.connect(2)
        channel = connection.channel()
        channel.basic_qos(prefetch_count=own)
        channel.basic_qos(prefetch_count=shared, global_qos=True)
        try:
            channel.basic_consume('rules', print, **options)
            raise Wrong('the consumer is accepted despite: ' + reason)
        except (pika.exceptions.ChannelClosed, pika.exceptions.ConnectionClosed) as error:
            expect(error.reply_code, code, reason)
            expect_part(reason, error.reply_text, 'the error')
        if connection.is_open:
            connection.close()
    publish(nodes, 'rules', [None] * 5)
    with Reader(nodes, 'rules', {OFFSET: 'first'}, prefetch=2) as reader:
        expect(reader.offsets(2, acknowledge=False), [0, 1], 'the prefetch')
        reader.channel.queue_declare('rules', passive=True)  # a round trip to the master
        reader.connection.process_data_events(0)
        expect(reader.received, [], 'deliveries beyond the prefetch')
        reader.channel.basic_nack(1, requeue=True)
        reader.channel.basic_reject(2, requeue=False)
        expect(reader.offsets(3), [2, 3, 4], 'what follows a nack')


def every_protocol_publishes_with_a_filter_value(nodes):
    declare(nodes, 'bloom')
    with nodes.connect(2) as connection:
        connection.channel().queue_bind('bloom', 'amq.topic', 'bloom.*')
    publish(nodes, 'bloom', [{VALUE: 'basic'}, None])
    bare = encode(Described(ulong(0x74), {'n': uint(1)})) + data_section(b'amqp')
    with Amqp10(nodes.at('amqp', 2)) as client:
        client.attach(0, '/queues/bloom')
        annotated = encode(Described(ulong(0x72), {symbol(VALUE): 'amqp'})) + bare
        expect(client.publish(0, annotated).descriptor, ACCEPTED, 'the outcome')
    with Stomp(nodes.at('stomp', 2)) as client:
        client.ask('SEND', b'stomp', destination='/topic/bloom.s', x_stream_filter_value='stomp')
    with Mqtt(nodes.at('mqtt', 2)) as client:
        client.publish('bloom/m', b'mqtt', properties=b'\x26' + text(VALUE) + text('mqtt'))
    publish(nodes, 'bloom', [{VALUE: 'end'}])
    for offset, value in ((0, 'basic'), (2, 'amqp'), (3, 'stomp'), (4, 'mqtt')):
        expect(drained(nodes, 'bloom', {**FIRST, 'rabbitmq:stream-filter': value}), [offset], value)
    expect(drained(nodes, 'bloom', {**FIRST, 'rabbitmq:stream-filter': ['mqtt', 'end'],
                                    'rabbitmq:stream-match-unfiltered': True}), [1, 4, 5], 'a list')
    with Reader(nodes, 'bloom', {OFFSET: 0, FILTER: ['amqp', 'mqtt'], UNFILTERED: True}) as reader:
        expect([(method.exchange, method.routing_key, properties.headers[OFFSET], body)
                for method, properties, body in reader.take(3)],
               [('', 'bloom', 1, b'body'), ('', 'bloom', 2, b'amqp'),
                ('amq.topic', 'bloom.m', 4, b'mqtt')], 'AMQP 0-9-1')
    with Stomp(nodes.at('stomp', 2)) as client:
        client.ask('SUBSCRIBE', id=1, destination='/amq/queue/bloom', ack='client',
                   prefetch_count=9, x_stream_offset='first', x_stream_filter='stomp,end')
        expect([client.receive().headers[OFFSET] for _ in range(2)], ['3', '5'], 'STOMP')
    with Amqp10(nodes.at('amqp', 2)) as client:
        client.attach(0, None, True, terminus=source('bloom', FIRST))
        expect(drain(client)[2].payload.endswith(bare), True, 'the bare message')


def expressions_select_single_messages(nodes):
    declare(nodes, 'orders')
    publish(nodes, 'orders', [{'region': 'eu-west', 'total': 5}, {'region': 'us', 'total': 50}])
    connection = proton.utils.BlockingConnection('amqp://guest:guest@%s:%d' % nodes.at('amqp', 2))
    sender = connection.create_sender('/queues/orders')
    for subject, total in (('new', 500.5), ('old', 7)):
        sender.send(proton.Message('order', subject=subject,
                                   properties={'region': 'eu-north', 'total': total}))
    wanted = source('orders', {**FIRST, 'sql-filter': Described(
        ulong(0x120), "region LIKE 'eu-%' AND total > 6")}).value[7]
    receiver = connection.create_receiver('/queues/orders', options=proton.reactor.Filter(wanted))
    expect([receiver.receive(TIMEOUT_S).subject for _ in range(2)], ['new', 'old'], 'Proton')
    connection.close()
    subject = {'amqp:properties-filter': {symbol('subject'): 'old'}}
    europe = {'any name': Described(ulong(0x174), {'region': '&p:eu-'})}
    for filters, offsets in ((subject, [3]), (europe, [0, 2, 3]), ({**subject, **europe}, [3]),
                             ({'amqp:sql-filter': "total % 5 = 0 OR p.subject = 'new'"}, [0, 1, 2]),
                             ({'amqp:sql-filter': 'FALSE'}, [])):
        expect(drained(nodes, 'orders', {**FIRST, **filters}), offsets, repr(filters))


def the_attach_reports_the_filters_or_the_fault(nodes):
    declare(nodes, 'attach')
    nodes.declare(2, 'classic')
    publish(nodes, 'attach', [None] * 3)
    invalid, missing = 'amqp:invalid-field', 'amqp:not-implemented'
    with Amqp10(nodes.at('amqp', 2), frame_size=4096) as client:
        for terminus, condition, reason in (
                (source('attach', {'amqp:sql-filter': 'a = '}), invalid, 'expected a value'),
                (source('attach', {'amqp:properties-filter': {'to': 1}}), invalid, "'to' must be"),
                (source('attach', {'rabbitmq:stream-offset-spec': 'x'}), invalid, "'x' is not"),
                (source('attach', {'rabbitmq:stream-filter': [1]}), invalid, 'list of strings'),
                (source('attach', {'rabbitmq:stream-offset-name': 'n' * 256}), invalid, '255'),
                (source('attach', {'jms-selector': 'a = 1'}), missing, "'jms-selector'"),
                (source('attach', {'amqp:sql-filter': ' ' * 4000}), 'amqp:frame-size-too-small',
                 'repeats the filters'),
                (source('classic', FIRST), missing, 'a filter needs'),
                (source('classic', {}, 'copy'), missing, "'copy' needs")):
            client.attach(1, None, True, terminus=terminus)
            error = client.reply(DETACH)[2]
            expect(condition_of(error), condition, 'the error for %.200r' % terminus)
            expect_part(reason, error.value[1], 'its description')
            client.put(DETACH, uint(1), True)
        terminus = source('attach', {'amqp:sql-filter': 'TRUE'}, 'copy')
        terminus.value[7][symbol('rabbitmq:stream-offset-spec')] = 'first'  # without a descriptor
        answer = client.attach(0, None, True, terminus=terminus)
        expect(answer[5].value[6:8], terminus.value[6:8], 'the mode and the filters')
        expect_part('AMQP_FILTEX_SQL_V1_0', answer[11].elements, 'the capabilities')
        first = drain(client, 2)
        expect(list(first), [0, 1], 'the first credit')
        client.settle(first[0].fields[1], RELEASED)
        client.settle(first[1].fields[1], MODIFIED, True, False, {symbol('x-opt-a'): 1})
        expect(list(drain(client)), [2], 'what follows a release')


def stomp_declares_streams_and_names_bad_headers(nodes):
    good = {'id': 1, 'destination': '/queue/declared', 'x_queue_type': 'stream', 'x_max_age': '1h',
            'ack': 'client', 'prefetch_count': 1}
    with Stomp(nodes.at('stomp', 2)) as client:
        client.ask('SUBSCRIBE', **good)
        expect(nodes.queue('declared', 2)['type'], 'stream', 'the type')
        for number in range(2):
            client.ask('SEND', b'%d' % number, destination='/amq/queue/declared')
        client.ask('ACK', id=client.receive().headers['ack'])
        expect(client.receive().body, b'1', 'what follows an ACK')
    nodes.declare(2, 'plain')
    for headers, reason in (({'ack': 'auto'}, 'automatic'), ({'prefetch_count': 0}, 'prefetch'),
                            ({'x_stream_offset': 'offset=x'}, "'offset=x' is not"),
                            ({'x_stream_match_unfiltered': 'yes'}, "'yes' is not"),
                            ({'x_stream_filter': ',' * 1024}, '1 to 1024 values'),
                            ({'destination': '/amq/queue/plain', 'x_stream_filter': 'a'},
                             'needs a stream')):
        with Stomp(nodes.at('stomp', 2)) as client:
            client.send(frame('SUBSCRIBE', **{**good, **headers}))
            expect_part(reason, client.next().body.decode(), 'the error')


def a_name_stores_the_offset_for_every_protocol(nodes):
    declare(nodes, 'named')
    publish(nodes, 'named', [None] * 9)
    with Reader(nodes, 'named', {OFFSET: 1, NAME: 'job'}) as reader:
        expect(reader.offsets(4, acknowledge=False), [1, 2, 3, 4], 'without a stored offset')
        for tag in (1, 2, 4):
            reader.channel.basic_ack(tag)
    await_stored(nodes, 'named', {'job': 2})
    with Stomp(nodes.at('stomp', 3)) as client:
        client.ask('SUBSCRIBE', id=1, destination='/amq/queue/named', ack='client',
                   prefetch_count=2, x_stream_offset='first', x_stream_offset_name='job')
        received = [client.receive().headers for _ in range(2)]
        expect([one[OFFSET] for one in received], ['3', '4'], 'behind the gap')
        client.ask('ACK', id=received[1]['ack'])
        await_stored(nodes, 'named', {'job': 4})
    named = {'rabbitmq:stream-offset-name': 'job'}
    expect(drained(nodes, 'named', named, settled=False), [5, 6, 7, 8], 'unsettled')
    expect(drained(nodes, 'named', named), [5, 6, 7, 8], 'settled by the broker')
    await_stored(nodes, 'named', {'job': 8})
    expect(drained(nodes, 'named', named), [], 'at the end')


def batches_of_every_compression_are_read(nodes):
    declare(nodes, 'batches')
    messages = [encode(Described(ulong(0x74), {'n': n})) + data_section(b'%d' % n * 200)
                for n in range(15)]
    entries = []
    for kind in range(5):
        raw = b''.join(map(entry, messages[3 * kind:][:3]))
        data = compress(kind, raw)
        entries.append(struct.pack('>BHII', 0x80 | kind << 4, 3, len(raw), len(data)) + data)
    entries.append(entry(b'not AMQP'))
    with Stream(nodes.at('stream', 2)) as client:
        client.declare(0, 'batches')
        client.send(publish_frame(0, list(enumerate(entries))))
        expect(client.outcomes(6), [(n, OK) for n in range(6)], 'the confirms')
    with Reader(nodes, 'batches', {OFFSET: 1}, prefetch=2) as reader:
        expect([(method.routing_key, properties.headers, body)
                for method, properties, body in reader.take(15)],
               [('batches', {'n': n, OFFSET: n}, b'%d' % n * 200) for n in range(1, 15)]
               + [('batches', {OFFSET: 15}, b'not AMQP')], 'the messages')
    expect(drained(nodes, 'batches', {**FIRST, 'amqp:sql-filter': 'n % 3 = 2'}), [2, 5, 8, 11, 14],
           'a filter within batches')


def the_stream_protocol_reads_amqp091_messages_as_amqp10(nodes):
    declare(nodes, 'converted')
    publish(nodes, 'converted', [None, {'n': 1}])
    with Stream(nodes.at('stream', 2)) as client:
        client.subscribe(0, 'converted', at_offset(1))
        message = proton.Message()
        message.decode(client.chunk().entries[0])
    expect((message.body, message.properties, message.annotations['x-routing-key']),
           (b'body', {'n': 1}, 'converted'), 'the message')


def the_offset_does_not_overfill_a_frame(nodes):
    declare(nodes, 'full')
    room = 4096 - 8 - 12 - 2 - 4 - 7  # less the frame, the fixed part, flags, the table and entry
    publish(nodes, 'full', [{'a': 'x' * (room - 25)}, {'a': 'x' * (room - 24)}])
    with Reader(nodes, 'full', {OFFSET: 0}, frame_max=4096) as reader:
        expect([properties.headers for _, properties, _ in reader.take(2)],
               [{'a': 'x' * (room - 25), OFFSET: 0}, {'x-headers-too-large': True, OFFSET: 1}],
               'the headers')


def consumers_continue_across_a_failover(nodes):
    declare(nodes, 'failover', 3)
    nodes.await_replicas('failover')
    numbers = ({'n': n} for n in itertools.count())
    publish(nodes, 'failover', itertools.islice(numbers, 20))
    with Reader(nodes, 'failover', {OFFSET: 'first'}, prefetch=5) as behind, \
            Reader(nodes, 'failover', {OFFSET: 'next'}, number=3) as waiting, \
            Amqp10(nodes.at('amqp', 3)) as amqp10, Stomp(nodes.at('stomp', 2)) as stomp:
        amqp10.attach(0, None, True, terminus=source('failover', {
            **FIRST, 'amqp:sql-filter': 'n % 2 = 0'}))
        amqp10.flow(0, 20)
        stomp.ask('SUBSCRIBE', id=1, destination='/amq/queue/failover', ack='client',
                  prefetch_count=99, x_stream_offset='offset=15')
        expect(behind.offsets(7), list(range(7)), 'before the failover')
        nodes.kill(1)
        publish(nodes, 'failover', itertools.islice(numbers, 20), number=3)
        expect([(properties.headers['n'], properties.headers[OFFSET])
                for _, properties, _ in behind.take(33)], [(n, n) for n in range(7, 40)], 'behind')
        expect(waiting.offsets(20), list(range(20, 40)), 'from the end')
        expect([annotations_of(amqp10.receive()[1])[OFFSET] for _ in range(20)],
               list(range(0, 40, 2)), 'AMQP 1.0 with a filter')
        expect([int(stomp.receive().headers[OFFSET]) for _ in range(25)], list(range(15, 40)),
               'STOMP')


CASES = [consumers_start_where_they_ask, amqp091_consumers_need_a_prefetch_and_acknowledge,
         every_protocol_publishes_with_a_filter_value, expressions_select_single_messages,
         the_attach_reports_the_filters_or_the_fault, stomp_declares_streams_and_names_bad_headers,
         a_name_stores_the_offset_for_every_protocol, batches_of_every_compression_are_read,
         the_stream_protocol_reads_amqp091_messages_as_amqp10,
         the_offset_does_not_overfill_a_frame, consumers_continue_across_a_failover]


def main():
    arguments = arguments_of(__doc__)
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.only = arguments.only
        return run_cases(CASES, nodes)


if __name__ == '__main__':
    sys.exit(main())
