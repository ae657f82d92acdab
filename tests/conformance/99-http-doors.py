"""The ways to the management interface: over TLS, below a path, from pages elsewhere, packed.

Starts nodes of its own, only where run.py was given a program.
"""
import base64
import gzip
import http.client
import json
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import time

from support.node import Node, free_port
from support.raw import *

HAVE = 'ringtail' if BINARY else 'no program'
LOGIN = {'Authorization': 'Basic ' + base64.b64encode(b'guest:guest').decode()}
_folder = tempfile.TemporaryDirectory(prefix='ringtail-doors-')


def path(name):
    return os.path.join(_folder.name, name)


def certificate(name):
    """Signed by itself; both files under the names that the node was told."""
    subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt',
                    'ec_paramgen_curve:P-256', '-nodes', '-keyout', path('key.pem'), '-out',
                    path('new.pem'), '-days', '30', '-subj', '/CN=' + name, '-addext',
                    'subjectAltName=DNS:' + name], check=True, stdin=subprocess.DEVNULL,
                   capture_output=True)
    os.rename(path('new.pem'), path('cert.pem'))


class Doors(Node):
    def __init__(self, config):
        certificate('first.example')
        self.tls_port = free_port()
        super().__init__(BINARY, slow=SLOW, config=(
            'management.ssl.port = %d\nmanagement.ssl.certfile = %s\n'
            'management.ssl.keyfile = %s\n%s' % (self.tls_port, path('cert.pem'), path('key.pem'),
                                                  config)))
        self.url = self.management_url()

    def over_tls(self, name, port=None):
        """A connection that takes the present certificate alone, for that name."""
        port = port or self.tls_port
        trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trust.load_verify_locations(path('cert.pem'))
        connection = http.client.HTTPSConnection('127.0.0.1', port, context=trust,
                                                 timeout=DEADLINE * 2)
        connection.sock = trust.wrap_socket(dial(port=port).socket, server_hostname=name)
        return connection

    def in_the_clear(self):
        return http.client.HTTPConnection('127.0.0.1', int(self.url.rsplit(':', 1)[1]),
                                          timeout=DEADLINE * 2)


def ask(connection, method, target, body=None, **headers):
    connection.request(method, target, body, {**LOGIN, **{
        name.replace('_', '-'): value for name, value in headers.items()}})
    answer = connection.getresponse()
    return answer.status, answer.headers, answer.read()


@case(only=HAVE)
def each_listener_keeps_to_the_address_that_it_was_told():
    config = ('management.ssl.ip = 127.0.0.2\nmanagement.tcp.ip = 127.0.0.1\n'
              'prometheus.tcp.ip = 127.0.0.3\n')
    with Doors(config) as node:
        listeners = json.loads(ask(node.in_the_clear(), 'GET', '/api/overview')[2])['listeners']
        listeners = [one for one in listeners if one['protocol'].startswith('http')]
        equal(sorted((one['protocol'], one['ip_address']) for one in listeners),
              [('http', '127.0.0.1'), ('http/prometheus', '127.0.0.3'), ('https', '127.0.0.2')],
              'listeners')
        for one in listeners:
            for address in (one['ip_address'], '127.0.0.4'):
                with socket.socket() as probe:
                    equal(probe.connect_ex((address, one['port'])) == 0,
                          address == one['ip_address'], '%s at %s' % (one['protocol'], address))


@case(only=HAVE)
def a_node_with_all_the_connections_it_may_have_is_not_ready():
    with Doors('connection_max = 1\n') as node:
        def checks():
            return [ask(node.in_the_clear(), 'GET', '/api/health/checks/' + name)[0] for name in (
                'below-node-connection-limit', 'ready-to-serve-clients', 'is-in-service')]
        equal(checks(), [200, 200, 200], 'without clients')
        conn = connect(port=node.port)
        equal(checks(), [503, 503, 200], 'with one')
        conn.close()


@case(only=HAVE)
def metrics_are_served_over_tls():
    port = free_port()
    with Doors('prometheus.ssl.port = %d\nprometheus.ssl.certfile = %s\n'
               'prometheus.ssl.keyfile = %s\n' % (port, path('cert.pem'), path('key.pem'))) as node:
        connection = node.over_tls('first.example', port)
        assert b'rabbitmq_identity_info{' in ask(connection, 'GET', '/metrics')[2]
        equal(ask(connection, 'GET', '/api/overview')[0], 404, 'the API on that port')
        check = ask(node.in_the_clear(), 'GET', '/api/health/checks/certificate-expiration/1/years')
        assert port in [one['port'] for one in json.loads(check[2])['expired']], check


@case(only=HAVE)
def metrics_are_where_their_path_says():
    port = free_port()
    with Doors('prometheus.path = /of/broker/\nprometheus.ssl.port = %d\n'
               'prometheus.ssl.certfile = %s\nprometheus.ssl.keyfile = %s\n'
               % (port, path('cert.pem'), path('key.pem'))) as node:
        connection = node.over_tls('first.example', port)
        targets = ('/of/broker', '/of/broker/per-object', '/of/broker/detailed', '/metrics')
        equal([ask(connection, 'GET', one)[0] for one in targets], [200, 200, 200, 404], 'statuses')


@case(only=HAVE)
def tls_serves_what_the_clear_does():
    with Doors('') as node:
        connection = node.over_tls('first.example')
        for _ in range(3):  # on one connection
            status, _, text = ask(connection, 'GET', '/api/overview')
            equal(status, 200, 'status')
        listeners = json.loads(text)['listeners']
        assert {'https', 'http'} <= {one['protocol'] for one in listeners}, listeners
        body = json.dumps({'value': 'x' * 3_000_000})
        equal(ask(connection, 'PUT', '/api/global-parameters/long', body)[0], 201, 'a long body')
        equal(len(json.loads(ask(connection, 'GET', '/api/global-parameters/long')[2])['value']),
              3_000_000, 'a long answer')
        connection.close()
        # Who speaks no TLS there gets no answer, and harms nobody.
        plain = dial(port=node.tls_port)
        plain.send(b'GET /api/overview HTTP/1.1\r\n\r\n')
        plain.expect_eof()
        equal(ask(node.over_tls('first.example'), 'GET', '/api/whoami')[0], 200, 'the next one')


@case(only=HAVE)
def who_comes_after_a_renewal_gets_the_new_certificate():
    with Doors('') as node:
        equal(ask(node.over_tls('first.example'), 'GET', '/api/whoami')[0], 200, 'the first')
        certificate('second.example')
        os.kill(node.pid, signal.SIGHUP)
        until = time.monotonic() + DEADLINE
        while True:
            try:
                equal(ask(node.over_tls('second.example'), 'GET', '/api/whoami')[0], 200, 'later')
                break
            except ssl.SSLError:
                assert time.monotonic() < until, 'the old certificate is still in use'


@case(only=HAVE)
def everything_lies_below_the_prefix():
    with Doors('management.path_prefix = /broker\n') as node:
        connection = node.in_the_clear()
        equal(ask(connection, 'GET', '/broker/api/whoami')[0], 200, 'below it')
        equal(ask(connection, 'GET', '/api/whoami')[0], 404, 'beside it')
        equal(ask(connection, 'GET', '/brokers/api/whoami')[0], 404, 'another word')


@case(only=HAVE)
def pages_of_named_origins_may_read():
    with Doors('management.cors.allow_origins.1 = http://console.example\n') as node:
        connection = node.in_the_clear()
        origin = 'Access-Control-Allow-Origin'
        status, headers, _ = ask(connection, 'OPTIONS', '/api/queues/%2F/q',
                                 Origin='http://console.example',
                                 Access_Control_Request_Headers='authorization')
        equal((status, headers[origin], headers['Access-Control-Allow-Headers'],
               headers['Access-Control-Allow-Methods']),
              (200, 'http://console.example', 'authorization', headers['Allow']), 'asked first')
        headers = ask(connection, 'GET', '/api/whoami', Origin='http://console.example')[1]
        equal(headers[origin], 'http://console.example', 'a page that is named')
        equal(ask(connection, 'GET', '/api/whoami', Origin='http://other.example')[1][origin], None,
              'another one')


@case(only=HAVE)
def long_answers_are_packed_for_who_takes_it():
    with Doors('') as node:
        connection = node.in_the_clear()
        plain = ask(connection, 'GET', '/api/nodes')[2]
        _, headers, packed = ask(connection, 'GET', '/api/nodes',
                                 Accept_Encoding='gzip, deflate, br')
        equal(headers['Content-Encoding'], 'gzip', 'encoding')
        equal(json.loads(gzip.decompress(packed))[0].keys(), json.loads(plain)[0].keys(), 'inside')
        assert len(packed) * 2 < len(plain), (len(packed), len(plain))
        equal(ask(connection, 'GET', '/api/whoami', Accept_Encoding='gzip')[1]['Content-Encoding'],
              None, 'a short one')


run_cases()
