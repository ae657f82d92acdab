#!/usr/bin/python3
"""AMQP 1.0 frame by frame: credit, windows, outcomes, errors and /management."""
import random
import struct
import sys
import uuid

import proton
from proton import Described, symbol, uint, ulong
from support.amqp10_wire import (ACCEPTED, ATTACH, BEGIN, CLOSE, DETACH, DISPOSITION, END, FLOW,
                                 MODIFIED, REJECTED, RELEASED, SOURCE, Amqp10, condition_of,
                                 data_section, decode, described, encode, serial)
from support.checks import expect, expect_part
from support.protocols import Wire, run_on_one_node


def linked(node, queue, arguments=None, **options):
    """Handle 0 sends to a new queue, and handle 1 receives from it."""
    node.declare(1, queue, arguments)
    client = Amqp10(node.at('amqp'), **options)
    client.attach(0, '/queues/' + queue)
    client.attach(1, '/queues/' + queue, receives=True)
    return client


def credit_drain_and_echo_survive_wrap_around(node):
    with linked(node, 'credit') as client:
        expect(client.counts[1], 0, 'the first delivery count')
        for credit in (2**31 - 1, 2**31 - 4):  # a drain advances the count, to 5 before the end
            client.flow(1, credit, drain=True)
            client.counts[1] = client.reply(FLOW)[5]
        for number in range(10):
            expect(client.publish(0, data_section(b'%d' % number)).descriptor, ACCEPTED, 'outcome')
        client.flow(1, 7)
        found = [client.receive() for _ in range(7)]
        client.settle(found[0][0], last=found[-1][0])
        client.flow(1, 0, echo=True)
        expect((client.reply(FLOW)[5:7], len(client.early)), ([2, 0], 0), 'the echo')
        node.await_messages('credit', 3)
        client.flow(1, 100, drain=True)
        expect(client.reply(FLOW)[5:9], [102, 0, None, True], 'the end of the drain')
        expect([client.receive()[1][-1:] for _ in range(3)], [b'7', b'8', b'9'], 'the rest')


def frames_obey_the_window_and_the_frame_size(node):
    body = data_section(bytes(range(256)) * 800)
    with linked(node, 'frames', frame_size=512, window=3) as client:
        client.transfer(0, b'aborted', more=True)
        client.transfer(0, b'', aborted=True)
        client.transfer(0, body[:100_000], more=True)
        client.transfer(0, body[100_000:200_000], more=True)
        expect(client.publish(0, body[200_000:]).descriptor, ACCEPTED, 'the outcome')
        client.flow(1, 5)
        parts = [client.next() for _ in range(3)]
        client.window = 0
        client.flow(1, 5, echo=True)
        client.reply(FLOW)
        expect(len(client.early), 0, 'frames beyond the window')
        expect(max(len(part.payload) for part in parts) < 512, True, 'the frame size')
        client.window = 1000
        client.flow()
        expect((b''.join(part.payload for part in parts) + client.receive()[1]).endswith(body),
               True, 'the message')


def outcomes_mean_what_they_do_in_rabbitmq(node):
    node.declare(1, 'dead')
    bare = encode(described(0x73, 'id'), Described(ulong(0x77), ['value', 1]),
                  Described(ulong(0x78), {symbol('x-sum'): 7}))
    with linked(node, 'outcomes', {'x-dead-letter-exchange': '', 'x-max-length': 1,
                                   'x-dead-letter-routing-key': 'dead',
                                   'x-overflow': 'reject-publish'}) as client:
        client.attach(2, '/exchanges/amq.direct/nowhere')
        expect([client.publish(handle, bare).descriptor for handle in (0, 0, 2)],
               [ACCEPTED, REJECTED, RELEASED], "a publisher's outcomes")
        client.flow(1, 10)
        for outcome in ((RELEASED,), (MODIFIED, True, False), (MODIFIED, True, True)):
            client.settle(client.receive()[0], *outcome)
        client.publish(0, bare)
        client.settle(client.receive()[0], REJECTED)
        client.attach(3, '/queues/dead', receives=True, settled=True)
        client.flow(3, 10)
        for _ in range(2):
            message = client.receive()[1]
            expect(message.endswith(bare), True, 'the bare message in %r' % message)
            expect_part(b'x-opt-deaths', message, 'the annotations')


def random_value(chance, depth=0):
    def some(make):
        return [make() for _ in range(chance.choice((0, 1, 3, 60 if depth else 300)))]
    size = chance.choice((0, 1, 255, 256, 700))
    scalars = [None, chance.random() < 0.5, proton.ubyte(chance.getrandbits(8)), 'ä' * size,
               proton.ushort(chance.getrandbits(16)),
               uint(chance.getrandbits(chance.randint(1, 32))),
               ulong(chance.getrandbits(chance.randint(1, 64))), proton.byte(-size % 100 - 50),
               proton.short(-size), proton.int32(-size), chance.getrandbits(63) - 2**62, size,
               proton.float32(size / 4), chance.random(), proton.timestamp(size), proton.char('é'),
               uuid.UUID(int=chance.getrandbits(128)), chance.randbytes(size), symbol('s' * size),
               proton.decimal64(size), Described(symbol('own'), size)]
    if depth > 1 or chance.random() < 0.5 + depth * 0.45:
        return chance.choice(scalars)
    return chance.choice((
        lambda: some(lambda: random_value(chance, depth + 1)),
        lambda: {str(n): v for n, v in enumerate(some(lambda: random_value(chance, depth + 1)))},
        lambda: proton.Array(proton.UNDESCRIBED, proton.Data.STRING, 'a', 'b' * size),
        lambda: proton.Array(symbol('d'), proton.Data.INT, *some(lambda: size))))()


def the_decoder_agrees_with_proton(node):
    """Each value is accepted and unchanged, and refused when it is cut. As an application property
    it is decoded for an AMQP 0-9-1 consumer."""
    chance = random.Random(1)
    with linked(node, 'values') as client, node.connect(1) as connection:
        client.flow(1, 1000)
        for _ in range(200):
            body = encode(Described(ulong(0x77), random_value(chance)))
            expect(client.publish(0, body).descriptor, ACCEPTED, 'the outcome of %r' % body[:80])
            identifier, message = client.receive()
            expect(message.endswith(body), True, 'the value %r' % body[:80])
            client.settle(identifier)
            cut = body[:chance.randrange(1, len(body))]
            expect(client.publish(0, cut).descriptor, REJECTED, 'the outcome of %r' % cut[:80])
        client.flow(1, 0)
        values = {str(n): value for n in range(400)
                  if type(value := random_value(chance, 2)) in (
                      bool, str, uint, proton.ushort, proton.short, proton.int32)}
        client.publish(0, encode(Described(ulong(0x74), values)) + data_section(b''))
        expect(connection.channel().basic_get('values', True)[1].headers, values, 'the headers')


def errors_end_the_smallest_scope(node):
    node.add_user('limited', '', '', '')
    with linked(node, 'errors') as client:
        for address, receives, terminus, condition in (
                ('/queues/none', True, None, 'amqp:not-found'),
                ('/queues/none', False, None, 'amqp:not-found'),
                ('/exchanges/none', False, None, 'amqp:not-found'),
                ('/exchanges/amq.topic/a', True, None, 'amqp:invalid-field'),
                ('/nonsense/a', False, None, 'amqp:invalid-field'),
                (None, False, described(0x30), 'amqp:not-implemented'),
                (None, True, described(SOURCE, '/queues/errors', *[None] * 6, {
                    symbol('rabbitmq:stream-offset-spec'): 'first'}), 'amqp:not-implemented')):
            client.attach(2, address, receives, terminus=terminus)
            expect(condition_of(client.reply(DETACH)[2]), condition, 'the error for %s' % address)
            client.put(DETACH, uint(2), True)
        nested = b'\0\x53\x77' + b'\0\x53\1' * 5000 + b'\x40'
        expect(condition_of(client.publish(0, nested).value[0]), 'amqp:decode-error', 'nesting')
        node.ctl(1, 'delete_queue', 'errors')
        expect(condition_of(client.reply(DETACH)[2]), 'amqp:resource-deleted', 'a deleted queue')
        for _ in range(9):
            client.transfer(0, bytes(120_000), more=True)
        expect(condition_of(client.reply(DETACH)[2]), 'amqp:link:message-size-exceeded', 'size')
        client.transfer(9, b'')
        expect(condition_of(client.reply(END)[0]), 'amqp:session:unattached-handle', 'a handle')
        client.put(BEGIN, None, uint(0), uint(1), uint(1), channel=1)
        client.reply(BEGIN)
        client.put(BEGIN, None, uint(0), uint(1), uint(1), channel=64)
        expect(condition_of(client.reply(CLOSE)[0]), 'amqp:connection:framing-error', 'a channel')
    for bad in (struct.pack('>IBBH', 1 << 30, 2, 0, 0), struct.pack('>IBBH', 9, 2, 0, 0) + b'\xff'):
        with Amqp10(node.at('amqp')) as client:
            client.send(bad)
            expect_part('-error', condition_of(client.reply(CLOSE)[0]), 'the error for %r' % bad)
    with Amqp10(node.at('amqp'), ('limited', 'secret')) as client:
        client.attach(0, '/exchanges/amq.topic')
        expect(condition_of(client.reply(DETACH)[2]), 'amqp:unauthorized-access', 'a permission')
    with Wire(node.at('amqp')) as wire:
        wire.send(b'AMQP\0\1\0\0')
        expect(wire.rest(), b'AMQP\3\1\0\0', 'the answer without SASL')


def addresses_of_both_versions_and_replies(node):
    def dynamic(*capabilities):
        return described(SOURCE, None, None, None, None, True, *[None] * 5, *capabilities)
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, None)
        temporary = client.attach(1, None, True, True, dynamic())[5].value[0]
        direct = client.attach(2, None, True, True, dynamic(symbol('rabbitmq:volatile-queue')))
        client.attach(3, '/topic/a.*', True, True)
        client.attach(4, '/queue/declared', True, True)
        for handle, to in enumerate((temporary, direct[5].value[0], '/exchanges/amq.topic/a.b',
                                     '/amq/queue/declared'), 1):
            client.flow(handle, 1)
            message = encode(described(0x73, None, None, to)) + data_section(b'x')
            expect(client.publish(0, message).descriptor, ACCEPTED, 'the outcome for ' + to)
            expect(client.receive()[1].endswith(message), True, 'the message to ' + to)
        expect(client.publish(0, data_section(b'')).descriptor, REJECTED, 'without an address')
        expect_part("link 'link 3', receiving from /topic/a.*",
                    node.ctl(1, 'list_channels', 'link'), 'the listing')
        client.put(DETACH, uint(1), True)
        node.await_that('the queue is deleted', lambda: not node.queue(temporary[8:]))


def the_management_node_declares_mirrored_queues(node):
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, '/management', name='pair')
        client.attach(1, '/management', receives=True, name='pair')
        client.flow(1, 100)

        def request(method, path, body=None):
            client.publish(0, encode(described(0x73, 7, None, path, method, '$me'),
                                     Described(ulong(0x77), body)))
            properties, rest = decode(client.receive()[1])
            expect(properties.value[5], 7, 'the correlation id')
            return int(properties.value[3]), decode(decode(rest)[1])[0].value
        mirrored = {'arguments': {'x-ha-policy': 'all'}}
        binding = {'source': 'x', 'destination_queue': 'a b', 'binding_key': 'k;',
                   'arguments': {'n': 1}}
        for method, path, body, status in (
                ('PUT', '/queues/a%20b', mirrored, 201), ('PUT', '/queues/a%20b', mirrored, 200),
                ('PUT', '/queues/a%20b', {'durable': False}, 409), ('GET', '/queues/no', None, 404),
                ('PUT', '/queues/q', {'durable': 'yes'}, 400), ('PUT', '/queues/amq.q', {}, 403),
                ('PUT', '/queues/s', {'arguments': {'x-queue-type': 'stream'}}, 201),
                ('PUT', '/exchanges/x', {'type': 'topic'}, 204),
                ('POST', '/bindings', binding, 204),
                ('DELETE', '/queues/a%20b/messages', None, 200), ('GET', '/users', None, 400)):
            expect(request(method, path, body)[0], status, '%s %s' % (method, path))
        expect(node.queue('a%20b')['slave_nodes'], [], 'the mirrors')
        query = '/bindings?src=x&dstq=a+b&key=k%3B'
        request('DELETE', request('GET', query)[1][0]['location'])
        expect(request('GET', query), (200, []), 'the bindings')
        expect(request('DELETE', '/queues/a%20b'), (200, {'message_count': 0}), 'the deletion')


def an_alarm_closes_the_window_but_not_the_consumers(node):
    with linked(node, 'alarm', idle_ms=200) as client:
        client.publish(0, data_section(b'before'))
        expect(client.take(8), struct.pack('>IBBH', 8, 2, 0, 0), 'an empty frame')
        node.ctl(1, 'set_disk_free_limit', '1000000GB')
        expect(client.reply(FLOW)[:2], [serial(client.next_outgoing), 0], 'the window')
        client.flow(1, 1)
        client.put(DISPOSITION, True, client.receive()[0], None, False, described(ACCEPTED))
        expect(client.reply(DISPOSITION)[3], True, 'settled second')
        node.await_messages('alarm', 0)
        node.ctl(1, 'set_disk_free_limit', '1MB')
        expect(client.reply(FLOW)[1] > 0, True, 'the window after the alarm')
        client.put(ATTACH, 'again', uint(0), False)
        expect(condition_of(client.reply(END)[0]), 'amqp:session:handle-in-use', 'a handle')


if __name__ == '__main__':
    sys.exit(run_on_one_node([
        credit_drain_and_echo_survive_wrap_around, frames_obey_the_window_and_the_frame_size,
        outcomes_mean_what_they_do_in_rabbitmq, the_decoder_agrees_with_proton,
        errors_end_the_smallest_scope, addresses_of_both_versions_and_replies,
        the_management_node_declares_mirrored_queues,
        an_alarm_closes_the_window_but_not_the_consumers], __doc__, 'max_message_size = 1000000\n'))
