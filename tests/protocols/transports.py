#!/usr/bin/python3
"""Listeners of MQTT, STOMP and AMQP 1.0: WebSocket, TLS, the PROXY protocol and plug-in names."""
import importlib.util
import os
import socket
import subprocess
import sys
import urllib.request

import websocket

from support.amqp10_wire import Amqp10, data_section
from support.authority import Authority
from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.npm_packages import installed_packages
from support.paths import TESTS
from support.ports import free_ports
from support.protocols import TIMEOUT_S, Nodes, Wire
from support.stomp_wire import Stomp

HERE = os.path.dirname(os.path.abspath(__file__))
LARGE = bytes(range(1, 256)) * 400


class OverWebSocket:
    """Acts like a socket. It sends each write in two fragments, with a ping between them."""

    def __init__(self, connected, subprotocol):
        self.inner = websocket.create_connection('ws://localhost/ws', socket=connected,
                                                 subprotocols=[subprotocol])
        self.close = self.inner.shutdown

    def sendall(self, data):
        self.inner.send_frame(websocket.ABNF.create_frame(data[:3], 2, fin=0))
        self.inner.ping()
        self.inner.send_frame(websocket.ABNF.create_frame(data[3:], 0))

    def recv(self, _size):
        return self.inner.recv_data()[1]


def use_mqtt(where):
    client = Mqtt(where)
    client.subscribe('t')
    client.publish('t', LARGE)
    expect(client.receive().payload, LARGE, 'the message')
    return client


def use_stomp(where):
    client = Stomp(where)
    client.ask('SUBSCRIBE', id=1, destination='/topic/s')
    client.ask('SEND', LARGE, destination='/topic/s')
    expect(client.receive().body, LARGE, 'the message')
    return client


def use_amqp10(where):
    client = Amqp10(where)
    client.attach(0, '/topic/a')
    client.attach(1, '/topic/a', receives=True)
    client.flow(1, 1)
    client.publish(0, data_section(LARGE))
    expect(client.receive()[1].endswith(LARGE), True, 'the message')
    return client


# By key of its TLS listener: the client, the subprotocol, and the name in listings.
TLS_LISTENERS = {
    'listeners.ssl.default': (use_amqp10, None, 'AMQP 1-0'),
    'mqtt.listeners.ssl.default': (use_mqtt, None, 'MQTT 5-0'),
    'stomp.listeners.ssl.default': (use_stomp, None, 'STOMP 1.2'),
    'web_mqtt.ssl.port': (use_mqtt, 'mqtt', 'Web MQTT 5-0'),
    'web_stomp.ssl.port': (use_stomp, 'v12.stomp', 'Web STOMP 1.2'),
    'web_amqp.ssl.port': (use_amqp10, 'amqp', 'Web AMQP 1-0'),
}


def every_listener_speaks_tls_behind_a_proxy(arguments):
    authority = Authority()
    with Nodes(arguments, settings=authority.settings('ssl_options')) as node:
        ports = dict(zip(TLS_LISTENERS, free_ports(node.addresses.values(), 6)))
        node.configure('loopback_users = none\nproxy_protocol = true\n' + ''.join(
            '%s = %s%d\n' % (key, '' if 'web' in key else node.addresses[1] + ':', port)
            for key, port in ports.items()) + ''.join(
            name + '.proxy_protocol = true\n' for name in node.ports if name != 'amqp'))
        node.start_stopped()
        for key, (use, subprotocol, name) in TLS_LISTENERS.items():
            plain = socket.create_connection((node.addresses[1], ports[key]), TIMEOUT_S)
            plain.sendall(b'PROXY TCP4 192.0.2.7 192.0.2.1 4000 1883\r\n')
            secure = authority.client().wrap_socket(plain, server_hostname='localhost')
            with use(OverWebSocket(secure, subprotocol) if subprotocol else secure):
                expect_part('\n%s\t192.0.2.7\ttrue' % name,
                            '\n' + node.ctl(1, 'list_connections', 'protocol', 'peer_host', 'ssl'),
                            'the listing')


def bad_upgrades_and_frames_are_refused(arguments):
    def request(path='/ws', version=13, more='Sec-WebSocket-Protocol: mqtt\r\n'):
        return ('GET %s HTTP/1.1\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n'
                'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: %d\r\n%s\r\n'
                % (path, version, more)).encode()
    with Nodes(arguments, settings='web_mqtt.allow_origins.1 = https://shop.example\n') as node:
        node.start_stopped()
        for sent, wanted in ((request('/other'), b' 404 '), (request(version=8), b' 426 '),
                             (request(more=''), b' 400 '), (b'\x10\x0cMQTT', b' 400 '),
                             (request(more='Origin: https://other.example\r\n'), b' 403 '),
                             (b'GET /' + b'x' * (16384 - 5), b' 400 '),
                             (request() + b'\x82\x01x', b's3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n'),
                             (request() + b'\x83\x80mask', b'\r\n\r\n\x88\x02\x03\xea')):
            with Wire(node.at('web_mqtt')) as wire:
                wire.send(sent)
                expect_part(wanted, wire.rest(), 'the answer to %.60r' % sent)


def a_plugin_name_opens_the_default_listener(arguments):
    def listeners():
        return {(one['protocol'], one['port']) for one in node.get(1, 'overview')['listeners']}

    def plugins(*words):
        subprocess.run(['rabbitmq-plugins', '-q', '--data-dir', node.path('data1'), *words],
                       executable=os.path.join(os.path.dirname(node.binary), 'ringtailctl'),
                       check=True)
    with Nodes(arguments) as node:
        os.truncate(node.path('cluster.conf'), 0)
        metrics, = free_ports(node.addresses.values(), 1)
        node.configure('prometheus.tcp.port = %d\n' % metrics)
        os.environ['RABBITMQ_ENABLED_PLUGINS_FILE'] = node.path('enabled_plugins')
        node.start_stopped()
        before = listeners()
        expect([name for name, _ in before if 'mqtt' in name or 'stomp' in name], [], 'at first')
        plugins('enable', 'rabbitmq_mqtt', 'rabbitmq_web_stomp')
        expect(listeners() - before, {('mqtt', 1883), ('http/web-stomp', 15674)}, 'enabled')
        plugins('disable', 'rabbitmq_web_stomp')
        expect(listeners() - before, {('mqtt', 1883)}, 'disabled')
        node.stop(1)
        node.start_stopped()
        del os.environ['RABBITMQ_ENABLED_PLUGINS_FILE']
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with use_mqtt((node.addresses[1], 1883)), direct.open(
                'http://%s:%d/metrics' % (node.addresses[1], metrics)) as answer:
            text = answer.read().decode()
        for line in ('ringtail_protocol_connections{protocol="mqtt"} 1',
                     'rabbitmq_global_messages_received_total{protocol="mqtt"} 1'):
            expect_part(line, text, 'the metrics')


def a_browser_uses_websocket(arguments):
    spec = importlib.util.spec_from_file_location('page_run', os.path.join(TESTS, 'page/run.py'))
    page = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(page)
    arguments.screens = None
    with Nodes(arguments, 2) as node:
        node.start_stopped()
        os.environ.update(STOMP_URL='ws://%s:%d/ws' % node.at('web_stomp'),
                          PROTOCOL_PACKAGES=installed_packages(HERE, os.path.join(
                              os.path.dirname(node.binary), 'protocol-tests')))
        with Amqp10(node.at('amqp')) as client:
            client.attach(0, '/exchanges/amq.topic', name='<b>')
            totals = []
            code = page.run_browser(node, arguments, os.path.join(HERE, 'browser_test.mjs'), totals)
        expect((code, totals), (0, [(2, 0)]), "the browser's result")


if __name__ == '__main__':
    sys.exit(run_cases([every_listener_speaks_tls_behind_a_proxy,
                        bad_upgrades_and_frames_are_refused,
                        a_plugin_name_opens_the_default_listener, a_browser_uses_websocket],
                       arguments_of(__doc__)))
