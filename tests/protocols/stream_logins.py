#!/usr/bin/python3
"""Listeners and logins of the stream protocol: TLS, PROXY, tokens, back ends and plug-in names."""
import base64
import json
import os
import socket
import struct
import sys
import time
import urllib.request
from unittest import mock

import jwt

from support import stream_wire as wire
from support.authority import Authority
from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.fixtures import Single, unpack
from support.ports import free_ports
from support.protocols import TIMEOUT_S, Nodes
from support.replicated import Replicated
from support.stream_wire import OK, REFUSED, Stream, entry, plain_login, publish_frame, string
from support.web_backend import WebBackend

SECRET = b'a secret of thirty-two bytes ...'


def outcome_of_publish(client):
    client.send(publish_frame(0, [(1, entry(b'1'))]))
    return client.outcomes(1)[0][1]


def tls_and_certificates_work_behind_a_proxy(arguments):
    authority = Authority()
    authority.issue('device', 'ca', 'DNS:d1')
    with Nodes(arguments, 1, authority.settings('ssl_options', 'verify = verify_peer')) as node:
        port, = free_ports(node.addresses.values(), 1)
        node.configure(f'stream.listeners.ssl.default = {port}\nstream.proxy_protocol = true\n'
                       'stream.advertised_tls_host = streams.example\n'
                       'stream.advertised_tls_port = 443\nssl_cert_login_from = common_name\n'
                       'auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = EXTERNAL\n')
        node.start_stopped()
        node.add_user('device')

        def proxied(to):
            plain = socket.create_connection((node.addresses[1], to), TIMEOUT_S)
            plain.sendall(b'PROXY TCP4 192.0.2.7 192.0.2.1 4000 7000\r\n')
            return plain
        external = string('EXTERNAL') + entry(b'')
        secure = authority.client('device').wrap_socket(proxied(port), server_hostname='localhost')
        with Stream(secure, external) as client:
            client.create('s')
            client.declare(0, 's')
            client.subscribe(0, 's')
            client.publish(0, range(20000))
            expect(client.numbers(20000), list(range(20000)), 'the messages')
            expect((client.mechanisms, client.metadata('s')['s'][1]),
                   (['PLAIN', 'EXTERNAL'], ('streams.example', 443)), 'what it is told')
            expect(node.ctl(1, 'list_stream_connections', 'user', 'peer_host', 'ssl'),
                   'device\t192.0.2.7\ttrue\n', 'the listing')
        with Stream(proxied(node.ports['stream']), ('device', 'secret')) as client:
            expect(client.metadata('s')['s'][1], ('192.0.2.1', 7000), "the proxy's address")
        for login, code in ((external, wire.NO_MECHANISM),
                            (plain_login(('guest', 'guest')), wire.LOOPBACK_ONLY)):
            with Stream(proxied(node.ports['stream']), None) as client:
                expect(client.code(wire.AUTHENTICATE, login), code, 'the refusal')


def logins_permissions_and_limits_apply(arguments):
    with Nodes(arguments, settings='stream.max_connections = 2\n') as node:
        node.start_stopped()
        node.add_user('app')
        login = ('app', 'secret')

        def opening(vhost):
            with Stream(node.at('stream'), None) as one:
                one.succeed(wire.AUTHENTICATE, plain_login(login))
                return one.code(wire.OPEN, string(vhost))
        expect(opening('absent'), wire.VHOST_REFUSED, 'a missing virtual host')
        with Stream(node.at('stream'), login) as client, Stream(node.at('stream'), login) as other:
            expect(opening('/'), wire.VHOST_REFUSED, 'a third connection')
            node.connect(1).close()
            client.create('s')
            client.declare(0, 's')
            for write, code in ('^$', REFUSED), ('.*', OK):
                node.ctl(1, 'set_permissions', 'app', '.*', write, '.*')
                expect(outcome_of_publish(client), code, f'a publish with {write}')
            expect([client.code(wire.AUTHENTICATE, plain_login(one))
                    for one in (login, ('guest', 'guest'))], [OK, wire.USER_CHANGED], 'renewals')
            expect(other.code(wire.AUTHENTICATE, plain_login(('app', 'wrong'))), wire.LOGIN_FAILED,
                   'a renewal with a wrong password')
            expect((client.rest(), other.rest()), (b'', b''), 'the ends')
        expect(opening('/'), OK, 'a connection after theirs')


def a_web_service_decides_on_each_stream(arguments):
    def decide(_kind, fields):
        refused = ('secret', 'read'), ('secret', 'write'), ('inbox', 'read')
        return 'deny' if (fields.get('name'), fields.get('permission')) in refused else 'allow'
    with WebBackend(decide) as service, Nodes(
            arguments, settings='auth_backends.1 = http\n' + service.settings()) as node:
        node.start_stopped()
        with Stream(node.at('stream'), ('app', 'word')) as client:
            expect((client.create('inbox'), client.create('secret'), client.declare(0, 'secret'),
                    client.declare(0, 'inbox'), outcome_of_publish(client),
                    client.subscribe(0, 'inbox'), client.create_super('no', ['a', 'secret']),
                    client.create_super('yes', ['a', 'b']), client.subscribe(0, 'a')),
                   (OK, OK, REFUSED, OK, OK, REFUSED, REFUSED, OK, OK), 'the codes')
            # It needs more answers than a connection keeps.
            expect(client.create_super('wide', ['secret', *map(str, range(150))]), REFUSED,
                   'a super stream with many partitions')


def a_token_is_renewed_or_ends_the_connection(arguments):
    def login(seconds, *kinds, user='app'):
        return '', jwt.encode({'sub': user, 'aud': 'rabbitmq', 'exp': int(time.time() + seconds),
                               'scope': ' '.join(f'rabbitmq.{kind}:*/*' for kind in kinds)},
                              SECRET, headers={'kid': 'k'})
    with Nodes(arguments) as node:
        with open(node.path('key'), 'w', encoding='ascii') as key:
            json.dump({'kty': 'oct', 'k': base64.urlsafe_b64encode(SECRET).decode()[:-1]}, key)
        node.configure('auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = rabbitmq\n'
                       'auth_oauth2.signing_keys.k = %s\n' % node.path('key'))
        node.start_stopped()
        brief = login(1 + 1.5 * arguments.slow, 'configure')
        with Stream(node.at('stream'), brief) as client, Stream(node.at('stream'), brief) as other:
            client.succeed(wire.AUTHENTICATE, plain_login(login(600, 'configure', 'write', 'read')))
            expect(other.rest(), b'', 'the end of the other connection')
            expect((client.create('in'), client.create('out'), client.subscribe(0, 'in'),
                    client.declare(0, 'out'), outcome_of_publish(client)), (OK,) * 5, 'the codes')
            client.succeed(wire.AUTHENTICATE, plain_login(login(600, 'configure')))
            expect(client.receive(wire.METADATA_UPDATE).data,
                   struct.pack('>H', wire.UNAVAILABLE) + string('in'), 'the end of the consumer')
            expect(outcome_of_publish(client), REFUSED, 'a publish with the narrower token')
            expect(client.code(wire.AUTHENTICATE, plain_login(login(600, 'read', user='other'))),
                   wire.LOGIN_FAILED, "another user's token")


def create_needs_the_feature_flag_after_an_upgrade(arguments):
    with Single(arguments) as node:
        unpack(node, 'release-0.2.0')
        node.start_stopped()
        with Stream(node.at('stream')) as client:
            expect((client.create('s'), client.create_super('whole', ['part'])),
                   (wire.PRECONDITION,) * 2, 'before')
            node.await_log(1, 'needs the feature flag stream_queue: run enable_feature_flag all')
            node.ctl(1, 'enable_feature_flag', 'all')
            expect((client.create('s'), client.create_super('whole', ['part'])), (OK, OK), 'after')


def a_plugin_name_opens_the_listener(arguments):
    with Replicated(arguments, 1) as node:
        metrics, = free_ports(node.addresses.values(), 1)
        with open(node.path('cluster.conf'), 'a', encoding='ascii') as file:
            file.write(f'prometheus.tcp.port = {metrics}\n')
        with mock.patch.dict(os.environ, RABBITMQ_ENABLED_PLUGINS='rabbitmq_management'):
            node.start_stopped()
        expect('stream' in [one['protocol'] for one in node.get(1, 'overview')['listeners']], False,
               'a listener by default')
        node.stop(1)
        with mock.patch.dict(os.environ, RABBITMQ_ENABLED_PLUGINS='rabbitmq_stream_management'):
            node.start_stopped()
        with Stream((node.addresses[1], 5552)) as client:
            client.create('s')
            client.declare(0, 's')
            client.publish(0, [1, 2, 3])
            client.store('c', 's', 1)
            client.subscribe(0, 's')
            client.chunk()
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f'http://{node.addresses[1]}:{metrics}/metrics') as response:
            text = response.read().decode()
        for name in 'received', 'confirmed':
            expect_part(f'rabbitmq_global_messages_{name}_total{{protocol="stream"}} 3\n', text,
                        'the metrics')
        expect_part('rabbitmq_global_messages_delivered_total{protocol="stream",'
                    'queue_type="rabbit_stream_queue"} 3\n', text, 'the metrics')


if __name__ == '__main__':
    sys.exit(run_cases([tls_and_certificates_work_behind_a_proxy,
                        logins_permissions_and_limits_apply, a_web_service_decides_on_each_stream,
                        a_token_is_renewed_or_ends_the_connection,
                        create_needs_the_feature_flag_after_an_upgrade,
                        a_plugin_name_opens_the_listener], arguments_of(__doc__)))
