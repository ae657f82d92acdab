#!/usr/bin/python3
"""The HTTP back end, the cache, and clients that wait for a back end."""
import contextlib
import sys
from concurrent.futures import ThreadPoolExecutor

import pika

from support.auth import (await_log, basic, chain, connect, expect_hidden, explain, logs_in,
                          raw_server, reply_code, request, start_login)
from support.authority import Authority
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.web_backend import WebBackend, allow

LOGIN = ('app&x=1', 'Secret 1&/?')


def requests_have_the_fields_of_rabbitmq(arguments):
    for method in 'get', 'post':
        with WebBackend(allow) as service, Ringtail(arguments, settings=(
                chain('http') + service.settings() +
                f'auth_http.http_method = {method}\n')) as node:
            with connect(node, *LOGIN) as connection:
                for _ in range(3):
                    code = reply_code(connection,
                                      lambda on: on.basic_publish('amq.topic', 'a b', b''))
                    expect(code, 200, 'a publish')
            who = {'username': LOGIN[0], 'vhost': '/', 'tags': 'management'}
            write = {**who, 'name': 'amq.topic', 'permission': 'write'}
            wanted = [('user', {'username': LOGIN[0], 'password': LOGIN[1]}),
                      ('vhost', {**who, 'ip': '127.0.0.1'}),
                      ('resource', {**write, 'resource': 'exchange'}),
                      ('topic', {**write, 'resource': 'topic', 'routing_key': 'a b',
                                 'variable_map.username': LOGIN[0], 'variable_map.vhost': '/'})]
            expect(service.requests, [(method.upper(), *one) for one in wanted], 'the requests')


def waiting_operations_keep_their_order(arguments):
    def decide(kind, fields):
        return 'deny' if fields.get('name') == 'q7' else allow(kind, fields)
    with WebBackend(decide) as service, \
            Ringtail(arguments, settings=chain('http') + service.settings()) as node, \
            connect(node, *LOGIN) as connection:
        channel = connection.channel()
        queue = channel.queue_declare('', exclusive=True).method.queue
        channel.queue_bind(queue, 'amq.topic', '#')
        # More routing keys than a connection remembers, on two channels.
        other = connection.channel()
        bodies = [(b'%d ' % n).ljust(300_000 if n % 50 == 0 else 8) for n in range(600)]
        for n, body in enumerate(bodies):
            channel.basic_publish('amq.topic', f'key.{n % 300}', body)
            other.basic_publish('amq.topic' if n % 2 else 'amq.direct', f'other.{n}', b'other')
        found = []
        for _, _, body in channel.consume(queue, auto_ack=True, inactivity_timeout=30):
            found.append(body)
            if len(found) == 900:
                break
        expect([body for body in found if body != b'other'] == bodies, True, 'the order')

        def declare_all(on):
            for n in range(10):
                on._impl.queue_declare(f'q{n}')  # without waiting for the replies
            on.queue_declare('last')
        expect(reply_code(connection, declare_all), 403, 'pipelined declarations')
        names = node.ctl(1, 'list_queues', 'name', local=True).split()
        expect(sorted(set(names) - {queue}), [f'q{n}' for n in range(7)], 'the queues')


def closing_the_connection_loses_no_waiting_publish(arguments):
    with WebBackend(allow) as service, \
            Ringtail(arguments, settings=chain('internal', 'http') + service.settings()) as node:
        node.api('PUT', 'queues/%2F/q', {})
        connection = connect(node, *LOGIN)
        channel = connection.channel()
        service.answering.clear()
        for number in range(50):
            channel.basic_publish('', 'q', b'%d' % number)
        # Unlike most clients, pika would close the channel first.
        replies = []
        connection._impl.callbacks.add(0, pika.spec.Connection.CloseOk, replies.append)
        connection._impl._send_method(0, pika.spec.Connection.Close(200, '', 0, 0))
        connection._flush_output()
        node.await_that('the service is asked', lambda: service.requests[-1][1] == 'resource')
        node.api('GET', 'overview')
        service.answering.set()
        connection._flush_output(lambda: bool(replies))
        expect(node.api('GET', 'queues/%2F/q')['messages'], 50, 'the messages')


def deleting_an_internal_user_ends_its_external_permissions(arguments):
    with WebBackend(allow) as service, Ringtail(arguments, settings=(
            'auth_backends.1.authn = internal\nauth_backends.1.authz = http\n' + service.settings()
    )) as node:
        connection = connect(node, 'guest', 'guest')
        node.ctl(1, 'delete_user', 'guest', local=True)
        await_log(node, "user 'guest' is deleted")
        with contextlib.suppress(pika.exceptions.AMQPError):
            connection.channel()
        expect(connection.is_open, False, 'the connection')


def a_listing_asks_about_each_vhost(arguments):
    def decide(kind, fields):
        return 'deny' if fields.get('vhost', '0')[-1] != '0' else allow(kind, fields)
    with WebBackend(decide) as service, \
            Ringtail(arguments, settings=chain('internal', 'http') + service.settings()) as node:
        node.api('POST', 'definitions', {'vhosts': [{'name': str(n)} for n in range(40)]})
        expect([row['name'] for row in request(node, basic(*LOGIN), 'vhosts')[1]],
               ['0', '10', '20', '30'], 'the vhosts')
        expect_in('does not exist', explain(node, *LOGIN, '--vhost', '50', code=69))
        expect('Secret' in node.ctl(1, 'explain_access', 'u', 'Secret', 'x', code=64), False,
               'the password in a usage error')


def an_external_policymaker_reads_only_its_own_stored_password(arguments):
    def decide(kind, _):
        return 'allow policymaker' if kind == 'user' else 'allow'
    with WebBackend(decide) as service, Ringtail(
            arguments, settings=chain('internal', 'http') + service.settings()) as node:
        far = f'{node.addresses[1]}:{node.port}/%2F'
        # The service also admits a `guest`, with another password than the internal one.
        for reader, owner, shown in (
                ('maker', 'maker', 'maker:pw'), ('maker', 'other', '[hidden]'),
                ('maker', 'guest', '[hidden]'), ('guest', 'guest', '[hidden]')):
            path = 'parameters/federation-upstream/%2F/up'
            node.api('PUT', path, {'value': {'uri': f'amqp://{owner}:pw@{far}'}})
            read = request(node, basic(reader, 'external'), path)[1]
            expect(read['value']['uri'], f'amqp://{shown}@{far}', f'what {reader} sees of {owner}')
            expect(request(node, basic(reader, 'external'), 'parameters')[1], [read], 'the listing')


def malformed_answers_deny(arguments):
    answers = {'empty': '', 'prefix': 'allowed', 'echo': 'what is ' + LOGIN[1],
               'long': 'allow ' * 999,
               'error': (500, 'allow'), 'moved': (302, 'allow'), 'refusal': 'deny ' + LOGIN[1]}
    with WebBackend(lambda _, fields: answers[fields['username']]) as service, \
            Ringtail(arguments, settings=chain('http') + service.settings()) as node:
        for user in answers:
            expect_in('denied' if user == 'refusal' else 'failed',
                      explain(node, user, LOGIN[1], code=65))
            expect(request(node, basic(user, LOGIN[1]), 'whoami')[0],
                   401 if user == 'refusal' else 503, user)
        await_log(node, 'status 500')
        expect_hidden(node, 'Secret')
    with raw_server(b'\0\1\2 nonsense\r\n\r\n') as port, Ringtail(arguments, settings=(
            chain('http') + f'auth_http.user_path = http://u:Secret@127.0.0.1:{port}/\n')) as node:
        expect(logs_in(node, *LOGIN), False, 'a login')
        await_log(node, 'reading the answer failed')
        expect_hidden(node, 'Secret')


def tls_verifies_the_service_by_default(arguments):
    authority = Authority()
    authority.issue('right', 'ca', 'IP:127.0.0.1')
    trusted = f'auth_http.ssl_options.cacertfile = {authority.path("ca.pem")}\n'
    for certificate, options, code in (
            ('right', trusted, 0), ('right', '', 65), ('server', trusted, 65),
            ('server', 'auth_http.ssl_options.verify = verify_none\n', 0)):
        with WebBackend(allow, authority, certificate) as service, \
                Ringtail(arguments, settings=chain('http') + service.settings() + options) as node:
            expect_in('certificate is refused' if code else 'allowed',
                      explain(node, *LOGIN, code=code))


def the_cache_hits_on_reconnects_and_expires(arguments):
    def decide(kind, fields):
        return allow(kind, fields) if fields.get('password', LOGIN[1]) == LOGIN[1] else 'deny'
    with WebBackend(decide) as service:
        settings = chain('cache') + service.settings() + 'auth_cache.cached_backend = http\n'
        with Ringtail(arguments, settings=settings + 'auth_cache.cache_ttl = 600000\n') as node:
            for _ in range(6):
                with connect(node, *LOGIN) as connection:
                    connection.channel().queue_declare('q')
            expect(len(service.requests), 3, 'the requests')
            expect_in('(cached)', explain(node, *LOGIN))
            for _ in range(2):
                explain(node, LOGIN[0], 'wrong', code=65)
            expect(len(service.requests), 5, 'the requests after two refusals')
        with Ringtail(arguments, settings=settings + 'auth_cache.cache_ttl = 200\n') as node:
            explain(node, *LOGIN)
            service.decide = lambda *_: 'deny'
            node.await_that('the login expires',
                            lambda: request(node, basic(*LOGIN), 'whoami')[0] == 401)


def a_recheck_revokes_but_an_outage_does_not(arguments):
    with WebBackend(allow) as service, Ringtail(arguments, settings=(
            chain('http') + service.settings() + 'auth_recheck_interval = 1000\n')) as node, \
            connect(node, *LOGIN) as connection:
        channel = connection.channel()
        channel.confirm_delivery()

        def publishes():
            with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):
                channel.basic_publish('amq.direct', 'k', b'')
            return channel.is_open
        publishes()
        service.decide = lambda *_: (503, '')
        asked = len(service.requests)
        node.await_that('two rechecks',
                        lambda: not publishes() or len(service.requests) > asked + 1)
        expect(publishes(), True, 'publishing during the outage')
        service.decide = lambda *_: 'deny'
        node.await_that('the permission is revoked', lambda: not publishes())


def an_allowed_routing_key_allows_no_other_and_can_be_revoked(arguments):
    keys = {'good', 'fine'}

    def decide(kind, fields):
        return allow(kind, fields) if kind != 'topic' or fields['routing_key'] in keys else 'deny'
    with WebBackend(decide) as service, Ringtail(arguments, settings=(
            chain('http') + service.settings() + 'auth_recheck_interval = 1000\n')) as node, \
            connect(node, *LOGIN) as connection:
        def publishes(channel, key):
            with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):
                channel.basic_publish('amq.topic', key, b'')
            return channel.is_open
        first, second, third = channels = [connection.channel() for _ in range(3)]
        for channel in channels:
            channel.confirm_delivery()
            expect([publishes(channel, 'good') for _ in range(3)], [True] * 3, 'the allowed key')
        expect(publishes(first, 'bad'), False, 'another key')
        expect([publishes(second, key) for key in ('fine', 'good', 'fine', '')],
               [True, True, True, False], 'several keys')
        keys.clear()
        node.await_that('the key is revoked', lambda: not publishes(third, 'good'))


def a_hung_service_holds_up_nobody_else(arguments):
    with WebBackend(allow) as service, Ringtail(arguments, settings=(
            chain('internal', 'http') + service.settings() + 'auth_http.request_timeout = 9000\n'
    )) as node, connect(node, *LOGIN) as connection, ThreadPoolExecutor(50) as pool:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish('amq.direct', 'k', b'')
        service.answering.clear()
        waiting = [start_login(node, f'u{n}', 'p') for n in range(200)]
        asked = [pool.submit(request, node, basic(f'u{n}', 'p'), 'whoami') for n in range(50)]
        node.await_that('the excess is refused', lambda: sum(one.done() for one in asked) >= 18)
        channel.basic_publish('amq.direct', 'k', b'')
        expect(logs_in(node, 'guest', 'guest'), True, 'an internal user')
        expect(node.api('GET', 'whoami')['name'], 'guest', 'the API')
        for client in waiting[::2]:
            client.close()
        service.answering.set()
        expect({one.result()[0] for one in asked}, {200, 503}, 'the waiting requests')
        for client in waiting[1::2]:
            with client:
                received = b''
                while b'\x00\x0a\x00\x1e' not in received:  # connection.tune
                    more = client.recv(4096)
                    expect(bool(more), True, 'a waiting login goes on')
                    received += more
        service.answering.clear()
        count = len(service.requests)
        with start_login(node, 'late', 'p'):
            node.await_that('the service is asked', lambda: len(service.requests) > count)
            connection.close()
            node.stop(1, 8)


def a_stopped_app_admits_only_users_of_the_chain(arguments):
    with WebBackend(lambda *_: 'deny') as service, Ringtail(arguments, settings=(
            'http_dispatch.auth_backends.1 = http\n' + service.settings())) as node:
        expect(logs_in(node, 'guest', 'guest'), True, 'AMQP')
        expect(request(node, basic('guest', 'guest'), 'whoami')[0], 401, 'the API')
        node.ctl(1, 'stop_app', local=True)
        expect(request(node, basic('guest', 'guest'), 'app')[0], 401, 'the API without the app')
        node.ctl(1, 'start_app', local=True)
        expect_in('http\tauthentication\tdenied',
                  explain(node, 'guest', 'guest', '--http', code=65))
        expect_in("the pattern '.*' matches",
                  explain(node, 'guest', 'guest', '--permission', 'read', '--queue', 'q'))
        expect_in('needs either', explain(node, 'guest', 'guest', '--permission', 'read', code=69))


CASES = [requests_have_the_fields_of_rabbitmq, waiting_operations_keep_their_order,
         closing_the_connection_loses_no_waiting_publish,
         deleting_an_internal_user_ends_its_external_permissions, a_listing_asks_about_each_vhost,
         an_external_policymaker_reads_only_its_own_stored_password,
         malformed_answers_deny, tls_verifies_the_service_by_default,
         the_cache_hits_on_reconnects_and_expires, a_recheck_revokes_but_an_outage_does_not,
         an_allowed_routing_key_allows_no_other_and_can_be_revoked,
         a_hung_service_holds_up_nobody_else, a_stopped_app_admits_only_users_of_the_chain]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
