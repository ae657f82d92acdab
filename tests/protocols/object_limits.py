#!/usr/bin/python3
"""The limits of docs/reference/limits.md on the memory of definitions and of connections. Each case
has a node of its own, with a low memory watermark and three shards."""
# run_all: group=access
import base64
import contextlib
import functools
import json
import os
import re
import resource
import socket
import struct
import sys
import urllib.error
import urllib.request

from proton import uint

from support import raw
from support.amqp10_wire import ATTACH, DETACH, END, Amqp10, condition_of
from support.checks import Wrong, expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.ports import free_ports
from support.protocols import TIMEOUT_S, Nodes, Wire
from support.stomp_wire import Stomp, frame

MIB = 1 << 20
WATERMARK = 32 * MIB
LIMIT = 64 * MIB  # the least
LARGE = {'note': bytes(100_000)}
NO_ROOM = 'would exceed the limit of %d: delete unused queues' % LIMIT
CROWDED = 'close unused ones, or raise vm_memory_high_watermark'
LIMIT_EXCEEDED = 'amqp:resource-limit-exceeded'
QUOTA_EXCEEDED = 0x97
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
CASES = []
raw.DEADLINE = TIMEOUT_S
# mimalloc 3 keeps freed memory for 2.5 s, which would make the peak depend on the test's speed.
os.environ['MIMALLOC_PURGE_DELAY'] = '0'


def peak_mib(node):
    with open('/proc/%d/status' % node.processes[1].pid, encoding='ascii') as file:
        return int(re.search(r'VmHWM:\s*(\d+)', file.read())[1]) >> 10


def row(growth_mib):
    """Marks a case, and says by how much the node may grow during it."""
    def add(exceed):
        @functools.wraps(exceed)
        def case(arguments):
            with Nodes(arguments, settings='vm_memory_high_watermark.absolute = %d\n'
                       'handshake_timeout = 60000\n' % WATERMARK) as node:
                node.metrics_port, = free_ports(node.addresses.values(), 1)
                node.configure('prometheus.tcp.port = %d\n' % node.metrics_port)
                node.start_stopped()
                with Stomp(node.at('stomp')) as other:
                    other.ask('SUBSCRIBE', id=1, destination='/topic/other')
                    before = peak_mib(node)
                    try:
                        exceed(node, other)
                    except (AssertionError, raw.Eof) as error:
                        raise Wrong(str(error)) from error
                    finally:
                        raw.close_all()
                    grown = peak_mib(node) - before
                if node.slow <= 2 and grown > growth_mib:  # sanitizers keep freed memory
                    raise Wrong('the node has grown by %d MiB' % grown)
        CASES.append(case)
        return case
    return add


def expect_served(other):
    other.ask('SEND', b'served', destination='/topic/other')
    expect(other.receive().body, b'served', 'the message of the other client')


def amqp091(node, **options):
    host, port = node.at('amqp')
    return raw.connect(host=host, port=port, **options)


def figure(node, name):
    return node.get(1, 'nodes')[0][name]


def request(node, method, path, body):
    """The status and the text of the answer."""
    message = urllib.request.Request(
        'http://%s:%d/api/%s' % (node.addresses[1], node.management, path), method=method,
        data=json.dumps(body).encode(),
        headers={'Authorization': 'Basic ' + base64.b64encode(b'guest:guest').decode(),
                 'Content-Type': 'application/json'})
    try:
        with DIRECT.open(message, timeout=TIMEOUT_S) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def until_refused(client, method, fields, most):
    """Sends `method` with fields(0), fields(1) and so on. Returns how many succeeded."""
    for number in range(most):
        client.method(1, method, **fields(number))
        answer = client.read()
        if answer.name == 'channel.close':
            expect(answer.reply_code, 406, 'the reply code')
            expect_part(NO_ROOM, answer.reply_text, 'the reply text')
            client.method(1, 'channel.close-ok')
            client.open_channel(1)
            return number
    raise Wrong('%s has succeeded %d times' % (method, most))


def fill_definitions(client):
    """Leaves no room for any object. Deleting the queue `ballast` frees nearly all of it."""
    client.rpc(1, 'queue.declare', queue='ballast', durable=True)
    for size, most in ((100_000, 200), (5000, 40), (0, 80)):
        until_refused(client, 'queue.bind', lambda number, size=size: dict(
            queue='ballast', exchange='amq.direct', routing_key='%d-%d' % (size, number),
            arguments={'note': bytes(size)} if size else {}), most)


# --- definitions ---

@row(128)
def each_kind_of_definition_is_limited_and_released(node, other):
    client = amqp091(node)
    empty = figure(node, 'mem_definitions')
    headers = {'%x' % number: True for number in range(10_000)}

    def bindings(exchange, fields, most):
        client.rpc(1, 'queue.declare', queue='q')
        until_refused(client, 'queue.bind',
                      lambda number: dict(queue='q', exchange=exchange, **fields(number)), most)
        expect_served(other)
        client.rpc(1, 'queue.delete', queue='q')
    for kind, more in (('queue', {}), ('exchange', {'type': 'direct'})):
        def declaration(number, kind=kind, more=more):
            return {kind: 'n%d' % number, 'arguments': LARGE, **more}
        count = until_refused(client, kind + '.declare', declaration, 200)
        client.rpc(1, kind + '.declare', **declaration(0))
        expect_served(other)
        for number in range(count):
            client.rpc(1, kind + '.delete', **{kind: 'n%d' % number})
    bindings('amq.headers', lambda number: {'arguments': {**headers, 'n': number}}, 30)
    bindings('amq.topic', lambda number: {'routing_key': str(number) + '.' * 250}, 1000)
    expect(figure(node, 'mem_definitions'), empty, 'the size of the definitions afterwards')


@row(96)
def hash_rings_are_counted(node, _):
    client = amqp091(node)
    empty = figure(node, 'mem_definitions')
    client.rpc(1, 'queue.declare', queue='q')
    for number in range(10):
        client.rpc(1, 'exchange.declare', exchange='e%d' % number, type='x-consistent-hash',
                   auto_delete=True)
    count = until_refused(client, 'queue.bind', lambda number: dict(
        queue='q', exchange='e%d' % number, routing_key='2048'), 10)
    expect(count, 5, 'rings of 4 MiB on each of three shards')
    client.rpc(1, 'queue.delete', queue='q')
    for number in range(count, 10):
        client.rpc(1, 'exchange.delete', exchange='e%d' % number)
    expect(figure(node, 'mem_definitions'), empty, 'the size of the definitions afterwards')


@row(160)
def simultaneous_declarations_share_the_limit(node, _):
    clients = [amqp091(node, channels=100) for _ in range(3)]
    for channel in range(1, 101):
        for number, client in enumerate(clients):
            client.method(channel, 'queue.declare', queue='%d-%d' % (number, channel),
                          arguments=LARGE)
    answers = {client.read().name for client in clients for _ in range(100)}
    expect(answers, {'queue.declare-ok', 'channel.close'}, 'the answers')
    used = figure(node, 'mem_definitions')
    if used > LIMIT + 2 * MIB:  # each shard may admit one at the same moment
        raise Wrong('the definitions take %d bytes' % used)


@row(128)
def every_protocol_refuses_new_definitions(node, other):
    client = amqp091(node)
    Mqtt(node.at('mqtt'), 'offline', expiry=600).subscribe('kept')
    fill_definitions(client)
    client.rpc(1, 'queue.bind', queue='ballast', exchange='amq.direct', routing_key='100000-0',
               arguments=LARGE)
    with Mqtt(node.at('mqtt'), 'offline', expiry=600) as mqtt:
        expect((mqtt.present, mqtt.subscribe('kept')), (True, 1), 'the stored session')
        expect(mqtt.subscribe('new'), QUOTA_EXCEEDED, 'a new subscription')
    with Stomp(node.at('stomp')) as stomp:
        stomp.send(frame('SUBSCRIBE', id=1, destination='/queue/new'))
        expect_part(NO_ROOM, stomp.reply().body.decode(), 'the error of STOMP')
    with Amqp10(node.at('amqp')) as amqp10:
        amqp10.attach(0, '/queue/new', receives=True)
        expect(condition_of(amqp10.reply(DETACH)[2]), LIMIT_EXCEEDED, 'the error of AMQP 1.0')
    text = 'x' * 1_000_000
    for method, path, body in (
            ('PUT', 'queues/%2F/new', {}),
            ('PUT', 'exchanges/%2F/new', {'type': 'topic'}),
            ('POST', 'bindings/%2F/e/amq.direct/q/ballast', {'routing_key': 'a-longer-key'}),
            ('POST', 'definitions', {'queues': [{'vhost': '/', 'name': 'new', 'durable': True}]}),
            ('PUT', 'global-parameters/new', {'value': text}),
            ('PUT', 'policies/%2F/new',
             {'pattern': 'new', 'definition': {'ha-mode': 'nodes', 'ha-params': [text]}})):
        status, answer = request(node, method, path, body)
        expect(status, 400, 'the status of %s: %.200s' % (path, answer))
        expect_part('raise vm_memory_high_watermark', answer, path)
    node.ctl(1, 'set_policy', 'idle', '^idle', '{"expires": 1000}')
    expect_served(other)
    node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(4 * LIMIT))
    client.rpc(1, 'queue.declare', queue='new', durable=True, arguments=LARGE)


@row(256)
def definitions_above_the_limit_are_loaded(node, _):
    fill_definitions(amqp091(node))
    node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', str(4 * LIMIT))
    amqp091(node).rpc(1, 'queue.declare', queue='beyond', durable=True, arguments=LARGE)
    with open(node.path('definitions.json'), 'w', encoding='utf-8') as file:
        json.dump({'queues': [{'vhost': '/', 'name': 'configured', 'durable': True}]}, file)
    node.configure('load_definitions = %s\n' % node.path('definitions.json'))
    node.kill_all()
    node.start_stopped()
    client = amqp091(node)
    for queue in ('beyond', 'configured'):
        client.passive(1, queue)
    expect(until_refused(client, 'queue.declare', lambda _: {'queue': 'new'}, 1), 0, 'new queues')
    client.rpc(1, 'queue.delete', queue='ballast')
    client.rpc(1, 'queue.declare', queue='new')


# --- connections ---

def open_channels(client, count):
    """Returns connection.close if a channel is refused."""
    client.send(b''.join(raw.frame(raw.METHOD, number, raw.encode_method('channel.open'))
                         for number in range(1, count + 1)))
    for _ in range(count):
        if (answer := client.read()).name == 'connection.close':
            client.close_socket()
            return answer
    return None


@row(64)
def channels_leave_room_for_new_connections(node, other):
    empty = figure(node, 'mem_connections')
    refusal = next(filter(None, (open_channels(amqp091(node, channels=0), 2000)
                                 for _ in range(20))), None)
    if refusal is None:
        raise Wrong('40,000 channels are open')
    expect(refusal.reply_code, 530, 'the reply code')
    expect_part('is %d: %s' % (LIMIT * 3 // 4, CROWDED), refusal.reply_text, 'the reply text')
    while figure(node, 'mem_connections') < LIMIT * 3 // 4 + MIB:
        for _ in range(20):
            amqp091(node, channels=8)
    with Amqp10(node.at('amqp')) as amqp10:
        for handle in range(8):
            amqp10.attach(handle, '/exchanges/amq.direct')
        amqp10.put(ATTACH, 'ninth', uint(8), False)
        expect(condition_of(amqp10.reply(END)[0]), LIMIT_EXCEEDED, 'the error of AMQP 1.0')
    expect_served(other)
    raw.close_all()
    node.await_that('the release', lambda: figure(node, 'mem_connections') == empty)


def log_in_with_large_properties(node):
    """The connection, and the answer to connection.open."""
    host, port = node.at('amqp')
    client = raw.greet(capabilities={'note': bytes(70_000)}, host=host, port=port)
    client.method(0, 'connection.tune-ok', channel_max=1, frame_max=client.tune.frame_max)
    client.method(0, 'connection.open', virtual_host='/')
    return client, client.read()


def fill_connections(node):
    """The admitted connections, and the connection.close that refused the next one."""
    for _ in range(10):  # so that the usual limit on descriptors is enough
        open_channels(amqp091(node, channels=0), 2000)
    admitted = []
    while (last := log_in_with_large_properties(node))[1].name == 'connection.open-ok':
        admitted.append(last[0])
        if len(admitted) == 500:
            raise Wrong('500 connections are admitted')
    return admitted, last[1]


@row(96)
def connections_are_limited(node, other):
    admitted, refusal = fill_connections(node)
    expect(refusal.reply_code, 530, 'the reply code')
    expect_part('is %d: %s' % (LIMIT, CROWDED), refusal.reply_text, 'the reply text')
    with contextlib.ExitStack() as stack:
        for _ in range(2):  # the refused connection no longer counts
            stack.enter_context(Wire(node.at('amqp'))).send(raw.HEADER)
        node.await_that('the limit', lambda: figure(node, 'mem_connections') > LIMIT - 4096)
        stack.enter_context(Mqtt(node.at('mqtt'), 'late', code=QUOTA_EXCEEDED))
        expect_part(CROWDED, stack.enter_context(Stomp(node.at('stomp'))).connected.body.decode(),
                    'the error of STOMP')
    admitted[0].open_channel(1)
    expect_served(other)
    with DIRECT.open('http://%s:%d/metrics' % (node.addresses[1], node.metrics_port)) as answer:
        metrics = dict(re.findall(r'^ringtail_(\w+) (\S+)$', answer.read().decode(), re.M))
    for name in ('connections_memory_limit_bytes', 'definitions_memory_limit_bytes'):
        expect(float(metrics[name]), LIMIT, name)
    expect(round(float(metrics['connections_memory_bytes']) / MIB), 64, 'the metric, in MiB')
    for client in admitted:
        client.close_socket()
    node.await_that('the release', lambda: figure(node, 'mem_connections') < LIMIT * 3 // 4)
    amqp091(node)


@row(112)
def sockets_without_a_login_are_limited(node, other):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    fill_connections(node)
    with contextlib.ExitStack() as stack:
        def is_greeted():
            client = stack.enter_context(socket.create_connection(node.at('amqp'), TIMEOUT_S))
            with contextlib.suppress(ConnectionError):
                client.sendall(raw.HEADER)
                return client.recv(1) != b''
            return False
        expect(all(is_greeted() for _ in range(2500)), False, 'every socket is served')
        expect(round(figure(node, 'mem_connections') / MIB), 72, 'their memory, in MiB')
        node.await_log(1, 'raise vm_memory_high_watermark')
        expect_served(other)
    raw.close_all()
    node.await_that('the release', lambda: figure(node, 'mem_connections') < MIB)
    amqp091(node)


# --- input of AMQP 0-9-1 ---

@row(80)
def partly_received_frames_count_towards_the_alarm(node, other):
    clients = [amqp091(node) for _ in range(300)]
    for client in clients:
        client.send(struct.pack('>BHI', raw.METHOD, 1, 130_000) + bytes(120_000))
    node.await_that('the alarm', lambda: figure(node, 'mem_alarm'))
    node.await_that('the counted memory', lambda: figure(node, 'mem_counted') >= 300 * 120_000)
    raw.close_all()
    node.await_that('the end of the alarm', lambda: not figure(node, 'mem_alarm'))
    expect_served(other)


@row(40)
def routing_keys_count_in_transactions(node, other):
    client = amqp091(node)
    client.rpc(1, 'tx.select')
    properties = raw.properties(headers={'CC': ['k'] * 20_000})
    for _ in range(20):  # 2.4 MB on the wire, and 1 MiB each once they are decoded
        client.publish(1, 'amq.direct', 'k', props=properties)
    client.expect_close(1, 406, 'PRECONDITION_FAILED - the open transactions of a connection may '
                                'hold 16777216 bytes')
    expect_served(other)


@row(40)
def channels_do_not_keep_the_routing_keys_of_their_last_message(node, other):
    client = amqp091(node)
    properties = raw.properties(headers={'CC': ['k'] * 20_000})
    for channel in range(2, 102):  # 100 MiB of decoded keys
        client.rpc(channel, 'channel.open')
        client.publish(channel, 'amq.direct', 'k', props=properties)
        client.rpc(channel, 'basic.qos')
    expect_served(other)


if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
