#!/usr/bin/python3
"""Long tokens, consumer names and receipts work over every protocol and across nodes."""
# run_all: group=access
import base64
import json
import socket
import sys
import urllib.request

import jwt
from proton import Described, ulong

from transports import OverWebSocket
from support import raw
from support.amqp10_wire import Amqp10, decode, described, encode
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.protocols import TIMEOUT_S, Nodes, Wire
from support.stomp_wire import Stomp, frame

SECRET = b'a secret of thirty-two bytes ...'
raw.DEADLINE = TIMEOUT_S


def longest_token():
    """An MQTT password has at most 65,535 bytes."""
    tokens = (jwt.encode({'sub': 'app', 'aud': 'rabbitmq', 'groups': 'g' * size,
                          'scope': 'rabbitmq.read:*/* rabbitmq.tag:management'}, SECRET,
                         headers={'kid': 'k'}) for size in range(49_100, 0, -1))
    return next(token for token in tokens if len(token) <= 65_535)


def a_token_of_64_kib_logs_in_everywhere(arguments):
    token = longest_token()
    with Nodes(arguments) as node:
        with open(node.path('key'), 'w', encoding='ascii') as key:
            json.dump({'kty': 'oct', 'k': base64.urlsafe_b64encode(SECRET).decode()[:-1]}, key)
        node.configure('auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = rabbitmq\n'
                       'auth_oauth2.signing_keys.k = %s\n' % node.path('key'))
        node.start_stopped()
        host, port = node.at('amqp')
        client = raw.connect(host=host, port=port, user='app', password=token, frame_max=4096)
        client.rpc(0, 'connection.update-secret', new_secret=token)
        client.close()

        def ways(protocol, subprotocol):
            yield node.at(protocol)
            yield OverWebSocket(socket.create_connection(node.at('web_' + protocol), TIMEOUT_S),
                                subprotocol)
        for where in ways('amqp', 'amqp'):
            with Amqp10(where, ('app', token)) as client:
                client.attach(0, '/management', name='pair')
                client.attach(1, '/management', receives=True, name='pair')
                client.flow(1, 1)
                client.publish(0, encode(described(0x73, 1, None, '/auth/tokens', 'PUT', '$me'),
                                         Described(ulong(0x77), token.encode())))
                expect(decode(client.receive()[1])[0].value[3], '204', 'the status of the renewal')
        for where in ways('stomp', 'v12.stomp'):
            with Stomp(where, login='app', passcode=token) as client:
                expect(client.connected.command, 'CONNECTED', 'the answer')
        for where in ways('mqtt', 'mqtt'):
            with Mqtt(where, code=None, login=('app', token)) as client:
                expect(client.connack[1], 0, 'the code of CONNACK')
        for value in ('Bearer ' + token,
                      'Basic ' + base64.b64encode(b'app:' + token.encode()).decode()):
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                    urllib.request.Request('http://%s:%d/api/whoami' % (host, node.management),
                                           headers={'Authorization': value})) as reply:
                expect(json.load(reply)['name'], 'app', 'the user')


def initial_frame_max_limits_both_versions_of_amqp(arguments):
    with Nodes(arguments, settings='initial_frame_max = 8192\n') as node:
        node.start_stopped()
        for start, complaint in (
                (raw.HEADER + raw.frame(raw.METHOD, 0, bytes(8185)), 'initial_frame_max of 8192'),
                (b'AMQP\3\1\0\0' + b'\0\0\x20\1\2\1\0\0', '8193 bytes exceeds the limit of 8192')):
            with Wire(node.at('amqp')) as wire:
                wire.send(start)
                node.await_log(1, complaint)


def long_consumer_names_work_across_nodes(arguments):
    with Nodes(arguments, 2) as nodes:
        nodes.start_stopped()
        nodes.declare(2, 'far', {'x-single-active-consumer': True})
        with Stomp(nodes.at('stomp', 1)) as client:
            client.ask('SUBSCRIBE', id='é' * 5000, destination='/amq/queue/far', ack='client')
            client.ask('SEND', b'stomp', destination='/amq/queue/far')
            message = client.receive()
            expect(message.headers['subscription'], 'é' * 5000, 'the id')
            client.ask('ACK', id=message.headers['ack'])
            client.ask('SUBSCRIBE', id='é' * 5001, destination='/amq/queue/far')
            expect(sorted((len(one['consumer_tag']), one['active'])
                          for one in nodes.queue('far')['consumer_details']),
                   [(5002, True), (5003, False)], 'the listed consumers')
            client.ask('DISCONNECT')
        with Amqp10(nodes.at('amqp', 1)) as client:
            client.attach(0, '/queues/far', receives=True, name='n' * 1024)
            client.flow(0, 1)
            nodes.publish(2, 'far', [1])
            expect(b'<000000001>' in client.receive()[1], True, 'the message')


def stomp_receipts_behind_an_unconfirmed_message_pause_the_connection(arguments):
    receipts = ['%060000d' % number for number in range(71)]  # the 70th exceeds 4 MiB
    with Nodes(arguments, 3, 'node_down_ms = 60000\n') as nodes:
        nodes.start_stopped()
        nodes.declare(3, 'slow')
        nodes.declare(1, 'fast')
        with Stomp(nodes.at('stomp', 1)) as client:
            nodes.freeze(3)
            client.send(frame('SEND', destination='/amq/queue/slow', receipt='first'))
            for receipt in receipts:
                client.send(frame('SEND', destination='/amq/queue/fast', receipt=receipt))

            def handled():
                with nodes.connect(1) as connection:
                    return connection.channel().queue_declare('fast', True).method.message_count
            nodes.await_that('70 messages', lambda: handled() >= 70)
            expect(handled(), 70, 'messages during the pause')
            nodes.thaw(3)
            for receipt in ['first'] + receipts:
                expect(client.reply().headers['receipt-id'], receipt, 'the receipt')


def a_shovel_fits_converted_headers_into_the_frames_of_its_destination(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        for queue in ('from', 'to'):
            node.declare(1, queue)
        node.ctl(1, 'set_parameter', 'shovel', 's', json.dumps({
            'src-uri': 'amqp://', 'src-queue': 'from', 'dest-queue': 'to',
            'dest-uri': 'amqp://%s:%d?frame_max=4096' % node.at('amqp')}))
        with Amqp10(node.at('amqp')) as client:
            client.attach(0, '/queues/from')
            client.publish(0, encode(Described(ulong(0x74), {'h': 'v' * 5000}),
                                     Described(ulong(0x75), b'body')))
        node.await_messages('to', 1)
        with node.connect(1) as connection:
            _, properties, body = connection.channel().basic_get('to')
        expect((properties.headers, body), ({'x-headers-too-large': True}, b'body'), 'the message')


def a_stomp_error_names_no_answered_receipt(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        with Stomp(node.at('stomp')) as client:
            client.ask('SUBSCRIBE', id=1, destination='/topic/t')
            node.ctl(1, 'close_all_connections', 'test')
            error = client.reply()
            expect((error.command, error.headers.get('receipt-id')), ('ERROR', None), 'the error')


if __name__ == '__main__':
    sys.exit(run_cases([a_token_of_64_kib_logs_in_everywhere,
                        initial_frame_max_limits_both_versions_of_amqp,
                        long_consumer_names_work_across_nodes,
                        stomp_receipts_behind_an_unconfirmed_message_pause_the_connection,
                        a_shovel_fits_converted_headers_into_the_frames_of_its_destination,
                        a_stomp_error_names_no_answered_receipt], arguments_of(__doc__)))
