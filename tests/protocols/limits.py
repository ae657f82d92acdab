#!/usr/bin/python3
"""The rows of docs/reference/limits.md for AMQP 0-9-1, AMQP 1.0 and STOMP. Each case exceeds a
limit on a node with a low memory watermark. Afterwards another client must still be able to
publish, and the node's resident memory must have stayed within a bound."""
# run_all: group=access
import contextlib
import functools
import re
import struct
import sys

from proton import Described, symbol, uint, ulong

from support import raw
from support.amqp10_wire import (ACCEPTED, ATTACH, BEGIN, CLOSE, DETACH, DISPOSITION, END, FLOW,
                                 SOURCE, Amqp10, condition_of, data_section, described, encode)
from support.checks import Wrong, expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt, text
from support.protocols import TIMEOUT_S, Nodes, Wire
from support.stomp_wire import Stomp, frame

MIB = 1 << 20
WATERMARK = 32 * MIB
MESSAGE_MAX = 8 * MIB
PART = bytes(120_000)
LIMIT_EXCEEDED = 'amqp:resource-limit-exceeded'
CASES = []
raw.DEADLINE = TIMEOUT_S


def peak_mib(node, reset=False):
    process = '/proc/%d/' % node.processes[1].pid
    if reset:
        with open(process + 'clear_refs', 'w', encoding='ascii') as file:
            file.write('5')
    with open(process + 'status', encoding='ascii') as file:
        return int(re.search(r'VmHWM:\s*(\d+)', file.read())[1]) >> 10


def row(growth_mib):
    """Marks a case, and says by how much the node may grow during it."""
    def add(exceed):
        @functools.wraps(exceed)
        def case(node):
            node.stop(1)  # memory that an earlier case has freed would hide growth
            node.start_stopped()
            with Stomp(node.at('stomp')) as other:
                other.ask('SUBSCRIBE', id=1, destination='/topic/other')
                before = peak_mib(node, reset=True)
                try:
                    exceed(node)
                except (AssertionError, raw.Eof) as error:
                    raise Wrong(str(error)) from error
                finally:
                    raw.close_all()
                grown = peak_mib(node) - before
                other.ask('SEND', b'served', destination='/topic/other')
                expect(other.receive().body, b'served', 'the message of the other client')
            if node.slow <= 2 and grown > growth_mib:  # sanitizers keep freed memory
                raise Wrong('the node has grown by %d MiB' % grown)
        CASES.append(case)
        return case
    return add


def amqp091(node, **options):
    host, port = node.at('amqp')
    return raw.connect(host=host, port=port, **options)


def has_alarm(node):
    return node.get(1, 'nodes')[0]['mem_alarm']


@contextlib.contextmanager
def memory_alarm(node):
    node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', '1')
    try:
        node.await_that('the alarm', lambda: has_alarm(node))
        yield
    finally:
        node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(WATERMARK))


@contextlib.contextmanager
def disk_alarm(node):
    node.ctl(1, 'set_disk_free_limit', '1000TB')
    try:
        node.await_that('the alarm', lambda: node.get(1, 'nodes')[0]['disk_free_alarm'])
        yield
    finally:
        node.ctl(1, 'set_disk_free_limit', '1MB')


def await_blocked(node, count):
    node.await_that('%d blocked connections' % count, lambda: count == [
        one['state'] for one in node.get(1, 'connections') or ()].count('blocked'))


def rejection(client):
    return condition_of(client.reply(DISPOSITION)[4].value[0])


def stomp_error(client, frames):
    """The broker may close the connection before it has all frames."""
    with contextlib.suppress(ConnectionError):
        for one in frames:
            client.send(one)
    found = client.reply()
    expect(found.command, 'ERROR', 'the answer')
    return found.body.decode()


# --- before login ---

@row(8)
def a_login_request_is_limited(node):
    for protocol, request, complaint in (
            ('amqp', raw.HEADER + struct.pack('>BHI', 1, 0, 73_721), 'initial_frame_max of 73728'),
            ('amqp', b'AMQP\3\1\0\0' + struct.pack('>IBBH', 73_729, 2, 1, 0), 'limit of 73728'),
            ('stomp', b'CONNECT\npasscode:' + b'x' * 73_728, 'limit of 73728 bytes')):
        with Wire(node.at(protocol)) as wire:
            wire.send(request)
            node.await_log(1, complaint)


@row(96)
def large_login_requests_share_a_budget(node):
    def refusals():
        return node.log(1).count('too many connections are sending a large login request')
    for protocol, start in (('amqp', raw.HEADER + struct.pack('>BHI', 1, 0, 73_000)),
                            ('stomp', b'CONNECT\npasscode:')):
        before = refusals()
        with contextlib.ExitStack() as stack:
            for _ in range(750):  # 233 fit on each of three shards
                stack.enter_context(Wire(node.at(protocol))).send(start + b'x' * 72_000)
            node.await_that('a refusal', lambda: refusals() > before)
            amqp091(node).close()


# --- several protocols ---

@row(8)
def names_of_queues_are_limited(node):
    with Stomp(node.at('stomp')) as client:
        client.ask('SUBSCRIBE', id=1, destination='/queue/' + 'q' * 255)
        expect_part('255', stomp_error(
            client, [frame('SUBSCRIBE', id=2, destination='/queue/' + 'q' * 256, receipt='r')]),
            'the error')
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, '/queue/' + 'q' * 256)
        expect(condition_of(client.reply(DETACH)[2]), 'amqp:invalid-field', 'the link')


@row(8)
def converted_headers_fit_into_the_consumers_frames(node):
    def sent(size):
        amqp10.publish(0, encode(described(0x73, 'id'), Described(ulong(0x74), {'h': 'v' * size}))
                       + data_section(b'body'))

    def headers_of(message):
        expect(message.body, b'body', 'the body')
        return message.properties['headers']
    replaced = {'x-headers-too-large': True}
    node.declare(1, 'converted', {'x-delivery-limit': 5})
    client = amqp091(node, frame_max=4096)
    client.bind(1, 'converted', 'amq.topic', 'converted')
    with Amqp10(node.at('amqp')) as amqp10, Mqtt(node.at('mqtt')) as mqtt:
        amqp10.attach(0, '/queues/converted')
        sent(0)
        got = client.rpc(1, 'basic.get', queue='converted', no_ack=True)
        room = 4096 - 8 - 12 - len(got.raw_properties)
        sent(room)
        got = client.rpc(1, 'basic.get', queue='converted')
        expect(headers_of(got), {'h': 'v' * room}, 'headers that just fit')
        client.method(1, 'basic.reject', delivery_tag=got.delivery_tag, requeue=True)
        client.consume(1, 'converted', no_ack=True)
        expect(headers_of(client.deliver()), {**replaced, 'x-delivery-count': 1}, 'with a count')
        for size in (room + 1, 110_000):
            sent(size)
            got = client.deliver()
            expect((headers_of(got), got.properties['message_id']),
                   (replaced, 'id'), 'headers of %d bytes' % size)
        mqtt.publish('converted', b'body', properties=b'\x26' + text('h') + text('v' * 5000))
        expect(headers_of(client.deliver()), replaced, 'user properties of MQTT')


@row(48)
def direct_replies_to_a_client_that_does_not_read_are_dropped(node):
    mute, server = amqp091(node), amqp091(node)
    mute.consume(1, 'amq.rabbitmq.reply-to', no_ack=True)
    queue = server.queue(1)
    server.consume(1, queue, no_ack=True)
    mute.publish(1, '', queue, props=raw.properties(reply_to='amq.rabbitmq.reply-to'))
    address = server.deliver().properties['reply_to']
    for _ in range(60):
        server.publish(1, '', address, bytes(MIB))
        server.passive(1, address)  # it is answered behind the reply
    mute.method(1, 'basic.qos')
    count = 0
    while mute.read().name == 'basic.deliver':
        count += 1
    expect(16 <= count < 40, True, '%d replies' % count)


@row(8)
def transactions_continue_when_a_disk_alarm_turns_into_a_memory_alarm(node):
    node.declare(1, 'turned')
    client = amqp091(node, capabilities={})
    client.rpc(1, 'tx.select')
    client.publish(1, '', 'turned', b'before')
    client.passive(1, 'turned')
    with Stomp(node.at('stomp')) as stomp:
        send = frame('SEND', destination='/amq/queue/turned', transaction='t')
        stomp.ask('BEGIN', transaction='t')
        stomp.send(send)
        stomp.ask('BEGIN', transaction='unused')
        with contextlib.ExitStack() as disk:
            disk.enter_context(disk_alarm(node))
            client.publish(1, '', 'turned', b'during')
            client.method(1, 'tx.commit')
            stomp.send(send + frame('COMMIT', transaction='t'))
            await_blocked(node, 2)
            expect(node.queue('turned')['messages'], 0, 'messages during the disk alarm')
            with memory_alarm(node):
                disk.close()
                client.expect('tx.commit-ok', 1)
                node.await_messages('turned', 4)


# --- AMQP 0-9-1 ---

@row(8)
def amqp091_frames_messages_and_channels(node):
    client = amqp091(node, channel_max=1)
    client.method(1, 'basic.publish')
    client.send(raw.content_header(1, MESSAGE_MAX + 1))
    expect_part('max size 8388608', client.expect_close(1, 406, '', starts=True).reply_text, 'text')
    client.open_channel(1)
    client.method(2, 'channel.open')
    client.expect_close(0, 530, 'NOT_ALLOWED', starts=True)
    client = amqp091(node)
    client.send(struct.pack('>BHI', raw.METHOD, 1, 131_073))
    client.expect_close(0, 501, 'FRAME_ERROR', starts=True, answer=False)


@row(8)
def amqp091_nested_tables(node):
    def declare(depth):
        client = amqp091(node)
        client.method(1, 'queue.declare', exclusive=True, arguments=functools.reduce(
            lambda inner, _: {'a': inner}, range(depth - 1), {}))
        return client.read()
    expect(declare(64).name, 'queue.declare-ok', 'at the limit')
    refusal = declare(66)
    expect((refusal.name, refusal.reply_code), ('connection.close', 501), 'above it')


@row(96)
def amqp091_consumers_and_their_arguments(node):
    client = amqp091(node, channels=2)
    queue = client.queue(2)
    for _ in range(600):
        client.method(1, 'basic.consume', queue=queue, nowait=True, arguments={'note': PART})
    client.expect_close(1, 406, 'PRECONDITION_FAILED - the consumers of a connection, with their '
                                'tags and arguments, may take 67108864 bytes')
    client.consume(2, queue, arguments={'note': PART})


@row(32)
def amqp091_transactions(node):
    client = amqp091(node, channels=2)
    queue = client.queue(1)
    for channel in (1, 2):
        client.rpc(channel, 'tx.select')
        for _ in range(8):
            client.publish(channel, '', queue, bytes(MIB))
    client.expect_close(2, 406, 'PRECONDITION_FAILED - the open transactions of a connection may '
                                'hold 16777216 bytes')
    for _ in range(7):  # the closed channel's part is free again
        client.publish(1, '', queue, bytes(MIB))
    client.rpc(1, 'tx.commit')
    client.counts(1, queue, 15)


@row(8)
def amqp091_transactions_end_during_an_alarm(node):
    node.declare(1, 'amqp091')
    clients = [amqp091(node, channels=2, capabilities={}) for _ in range(3)]
    for client in clients:
        client.rpc(1, 'tx.select')
        client.publish(1, '', 'amqp091', b'before')
        client.passive(1, 'amqp091')
    with memory_alarm(node):
        for client, end in zip(clients, ('tx.commit', 'tx.rollback')):
            client.publish(1, '', 'amqp091', PART * 3)
            client.rpc(1, end)
        clients[0].publish(1, '', 'amqp091', b'in a new transaction')
        clients[2].publish(2, '', 'amqp091', b'outside the transaction')
        await_blocked(node, 2)
        clients[2].close_socket()
        await_blocked(node, 1)
        node.await_messages('amqp091', 2)


@row(56)
def amqp091_unfinished_messages(node):
    client = amqp091(node, channels=5, capabilities={})
    for channel in range(1, 6):
        client.method(channel, 'basic.publish', routing_key='none')
        client.send(raw.content_header(channel, MESSAGE_MAX))
    for _ in range(60):
        client.send(b''.join(raw.frame(raw.BODY, channel, PART) for channel in range(1, 6)))
    expect_part('unfinished messages of a connection may hold 33554432 bytes',
                client.expect('channel.close').reply_text, 'the error')


@row(8)
def errors_that_leave_a_connection_open_are_logged_100_times(node):
    client = amqp091(node)
    for _ in range(110):
        raw.refuse(client, 404, "NOT_FOUND - no queue 'lost091' in vhost '/'", 'basic.get',
                   queue='lost091')
    with Amqp10(node.at('amqp')) as client:
        for handle in range(110):
            client.attach(handle, '/queues/lost10')
            client.reply(DETACH)
        client.put(BEGIN, None, uint(0), uint(1), uint(1), channel=65)
        node.await_log(1, 'channel 65 is above the maximum')
    expect([node.log(1).count(text) for text in ("'lost091'", "'lost10'", 'are not logged')],
           [100, 100, 2], 'lines')


# --- AMQP 1.0 ---

@row(32)
def amqp10_frames_messages_links_and_sessions(node):
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, '/exchanges/amq.direct')
        for _ in range(MESSAGE_MAX // len(PART) + 1):
            client.transfer(0, PART, more=True)
        expect(condition_of(client.reply(DETACH)[2]), 'amqp:link:message-size-exceeded', 'size')
        client.put(ATTACH, 'n' * 1025, uint(1), False)
        expect_part('1024 bytes', client.reply(END)[0].value[1], 'the error for a name')
    for exceed, wanted in (
            (lambda one: one.put(ATTACH, 'link', uint(256), False), 'maximum of 255'),
            (lambda one: one.put(BEGIN, None, uint(0), uint(1), uint(1), channel=64), 'of 63'),
            (lambda one: one.send(struct.pack('>IBBH', 131_073, 2, 0, 0)), 'limit of 131072')):
        with Amqp10(node.at('amqp')) as client:
            exceed(client)
            expect_part(wanted, client.reply(CLOSE)[0].value[1], 'the error')


def management_request(identifier, body=None):
    return encode(described(0x73, identifier, None, '/none', 'GET', '$me'),
                  Described(ulong(0x77), body))


@row(8)
def amqp10_management_requests(node):
    with Amqp10(node.at('amqp'), ('none', 'secret')) as client:
        client.attach(0, '/management', name='pair')
        client.attach(1, '/management', receives=True, name='pair')
        for _ in range(2):
            client.transfer(0, PART, more=True)
        expect(rejection(client), 'amqp:link:message-size-exceeded', 'before the last frame')
        for more in [True] * 200 + [False]:
            client.transfer(0, PART, more=more)
        expect(client.publish(0, management_request(1)).descriptor, ACCEPTED, 'the next request')
        for handle in range(2, 11):
            client.attach(handle, '/management')
            client.transfer(handle, PART, more=True)
        expect(rejection(client), LIMIT_EXCEEDED, 'the ninth unfinished request')


@row(16)
def amqp10_links_keep_no_request_or_terminus(node):
    with Amqp10(node.at('amqp'), ('none', 'secret')) as client:
        client.attach(0, '/management', receives=True, name='pair')
        for handle in range(1, 256):
            client.attach(handle, '/management', name='pair')
            client.publish(handle, management_request(1, PART))
    with Amqp10(node.at('amqp'), ('none', 'secret')) as client:
        for handle in range(256):
            client.attach(handle, '/no/' + 'x' * len(PART))
            client.reply(DETACH)


@row(8)
def amqp10_gathers_nothing_without_permission(node):
    message = encode(described(0x73, None, None, '/exchanges/amq.direct')) + data_section(PART * 2)
    with Amqp10(node.at('amqp'), ('none', 'secret')) as client:
        client.attach(0, None)
        client.transfer(0, message[:10], more=True)
        client.transfer(0, message[10:100], more=True)
        expect(rejection(client), 'amqp:unauthorized-access', 'the anonymous relay')
    node.add_user('revoked')
    with Amqp10(node.at('amqp'), ('revoked', 'secret')) as client:
        client.attach(0, None)
        client.attach(1, '/exchanges/amq.direct')
        for part in (message[:10], message[10:len(PART)], message[len(PART):2 * len(PART)]):
            client.transfer(0, part, more=True)
        expect(client.publish(0, message[2 * len(PART):]).descriptor, 0x26, 'released: no queue')
        node.ctl(1, 'set_permissions', 'revoked', '^$', '^$', '^$')
        client.transfer(1, message[:100], more=True)
        expect(condition_of(client.reply(DETACH)[2]), 'amqp:unauthorized-access', 'the link')


@row(80)
def amqp10_unfinished_messages(node):
    with Amqp10(node.at('amqp')) as client:
        for handle in range(8):
            client.attach(handle, '/exchanges/amq.direct')
        for number in range(8 * 40):
            client.transfer(number % 8, PART, more=True)
        expect_part('may hold 33554432 bytes', client.reply(DISPOSITION)[4].value[0].value[1],
                    'the error')


@row(16)
def amqp10_transfers_after_an_alarm_has_closed_the_window(node):
    node.declare(1, 'amqp10')
    with Amqp10(node.at('amqp')) as client, Amqp10(node.at('amqp')) as leaving:
        for one in (client, leaving):
            one.attach(0, '/queues/amqp10')
        leaving.attach(1, '/queues/amqp10')
        leaving.transfer(1, PART, more=True)
        leaving.attach(2, '/queues/amqp10')
        with memory_alarm(node):
            for one in (client, leaving):
                while (window := one.reply(FLOW)[1]) > 1:  # sent before the alarm
                    pass
                expect(window, int(one is leaving), 'the window')
                for _ in range(36):
                    last = one.transfer(0, data_section(PART))
            await_blocked(node, 2)
            node.await_messages('amqp10', 2 * 35)
            leaving.socket.close()
            await_blocked(node, 1)
        while last not in client.reply(DISPOSITION)[1:3]:
            pass
        node.await_messages('amqp10', 2 * 35 + 1)
    node.ctl(1, 'delete_queue', 'amqp10')


@row(24)
def amqp10_transfers_after_an_alarm_may_take_an_eighth_of_the_watermark(node):
    node.declare(1, 'eighth')
    node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(48 * MIB))
    try:
        with Amqp10(node.at('amqp')) as client:
            client.attach(0, '/queues/eighth')
            with disk_alarm(node):
                expect(client.reply(FLOW)[1], 0, 'the window')
                for _ in range(54):
                    client.transfer(0, data_section(PART))
                await_blocked(node, 1)
                node.await_messages('eighth', 53)  # the last of these exceeds 6 MiB
            node.await_messages('eighth', 54)
    finally:
        node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(WATERMARK))
        node.ctl(1, 'delete_queue', 'eighth')


@row(32)
def amqp10_responses_without_credit(node):
    with Amqp10(node.at('amqp'), ('none', 'secret')) as client:
        client.attach(0, '/management', name='pair')
        client.attach(1, '/management', receives=True, name='pair')
        for _ in range(141):
            client.publish(0, management_request(PART))
        expect(condition_of(client.reply(DETACH)[2]), LIMIT_EXCEEDED, 'the link of responses')


@row(32)
def amqp10_replies_without_credit(node):
    with Amqp10(node.at('amqp')) as client:
        client.attach(0, client.attach(1, None, True, True, described(
            SOURCE, *[None] * 4, True, *[None] * 5, symbol('rabbitmq:volatile-queue')))[5].value[0])
        for _ in range(200):
            client.publish(0, data_section(PART))
        client.flow(1, 200, drain=True)
        while client.reply(FLOW)[4] != 1:
            pass
        expect(len(client.early) in (140, 141), True, '%d replies' % len(client.early))


# --- STOMP ---

@row(16)
def stomp_frames_and_open_transactions(node):
    for frames, wanted in (
            ([b'SEND\n\n' + b'x' * 4 * MIB], '4194304 bytes'),
            ([b'SEND\n' + b'x' * 65_536], '65536 bytes'),
            ([frame('SEND', **{'h%d' % number: 1 for number in range(1001)})], '1000 headers'),
            ([frame('BEGIN', transaction=number) for number in range(1001)], 'more than 1000')):
        with Stomp(node.at('stomp')) as client:
            expect_part(wanted, stomp_error(client, frames), 'the error')


@row(48)
def stomp_counts_of_subscriptions_and_frames_in_transactions(node):
    with Stomp(node.at('stomp')) as client:
        for number in range(1, 10_001):
            if number % 500:
                client.send(frame('SUBSCRIBE', id=number, destination='/queue/many'))
            else:
                client.ask('SUBSCRIBE', id=number, destination='/queue/many')
        expect_part('at most 10000 subscriptions', stomp_error(
            client, [frame('SUBSCRIBE', id=0, destination='/queue/many')]), 'the error')
    with Stomp(node.at('stomp')) as client:
        client.ask('BEGIN', transaction='t')
        client.ask('SUBSCRIBE', id=1, destination='/queue/acknowledged', ack='client')
        client.ask('SEND', destination='/queue/acknowledged')
        headers = {'id': client.receive().headers['ack'], 'transaction': 't'}
        for _ in range(20):
            client.send(frame('ACK', **headers) * 4999)
            client.ask('ACK', **headers)
        expect_part('at most 100000 frames', stomp_error(client, [frame('ACK', **headers)]),
                    'the error')


def exceed_stomp_consumers(node, command, destination, header, prefix=''):
    """Allocators add little to names of this length, so the bounds detect an uncounted copy."""
    def headers(number):
        return {'destination': destination, header: '%s%08000d' % (prefix, number)}
    with Stomp(node.at('stomp')) as client:
        for number in range(1, 4001):
            if number % 100:
                client.send(frame(command, **headers(number)))
            else:
                client.ask(command, **headers(number))
        expect_part('may take 67108864 bytes', stomp_error(client, (
            frame(command, **headers(number)) for number in range(4001, 4100))), 'the error')


@row(80)
def stomp_subscription_ids(node):
    exceed_stomp_consumers(node, 'SUBSCRIBE', '/queue/ids', 'id')


@row(48)
def stomp_deliveries_that_repeat_a_long_id(node):
    with Stomp(node.at('stomp')) as client:
        client.send(frame('SEND', destination='/queue/repeated') * 2000)
        client.ask('SUBSCRIBE', id='i' * 60_000, destination='/queue/repeated', ack='client')
        client.receive()
        expect(node.queue('repeated')['messages_ready'] > 1500, True, 'most stay in the queue')


@row(40)
def stomp_transactions(node):
    for one, count in ((frame('SEND', b'x' * MIB, destination='/topic/t', transaction='t'), 16),
                       (frame('SEND', destination='/topic/t', transaction='t',
                              receipt='r' * 60_000), 140)):
        with Stomp(node.at('stomp')) as client:
            client.ask('BEGIN', transaction='t')
            expect_part('may hold 16777216 bytes', stomp_error(client, [one] * count), 'the error')


@row(8)
def stomp_transactions_end_during_an_alarm(node):
    def send(client, **headers):
        client.send(frame('SEND', b'x' * 300_000 if headers else b'', destination='/queue/stomp',
                          **headers))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Stomp(node.at('stomp'))) for _ in range(3)]
        for client in clients:
            client.ask('BEGIN', transaction='t')
            send(client, transaction='t')
            client.ask('BEGIN', transaction='new')
        with memory_alarm(node):
            for client, end in zip(clients, ('COMMIT', 'ABORT')):
                send(client, transaction='t')
                client.ask(end, transaction='t')
            clients[0].send(frame('SEND', destination='/queue/stomp', transaction='new'))
            send(clients[2])
            await_blocked(node, 2)
            clients[2].socket.close()
            await_blocked(node, 1)
            node.await_messages('stomp', 2)


@row(112)
def stomp_temporary_queue_names(node):
    node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', '1GB')  # an alarm would block SEND
    exceed_stomp_consumers(node, 'SEND', '/topic/t', 'reply_to', '/temp-queue/')


def main():
    arguments = arguments_of(__doc__)
    with Nodes(arguments, settings=(
            'vm_memory_high_watermark.absolute = %d\nmax_message_size = %d\n'
            'handshake_timeout = 60000\nstomp.login_timeout = 60000\n'
            % (WATERMARK, MESSAGE_MAX))) as node:
        node.start_stopped()
        node.add_user('none', '^$', '^$', '^$')
        node.only = arguments.only
        return run_cases(CASES, node)


if __name__ == '__main__':
    sys.exit(main())
