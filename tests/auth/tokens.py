#!/usr/bin/python3
"""The OAuth 2 back end: forged tokens, keys, expiry, and bearer tokens on the HTTP API."""
import base64
import hashlib
import hmac
import json
import pathlib
import sys
import time

import jwt
import pika
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from support.auth import (await_log, basic, chain, connect, expect_hidden, explain, logs_in,
                          raw_server, reply_code, request)
from support.authority import Authority
from support.bridging import Ringtail
from support.checks import Wrong, expect, expect_in
from support.cluster import arguments_of, run_cases
from support.issuer import EVERYTHING, Issuer

CLAIMS = {'sub': 'app', 'aud': 'rabbitmq', 'scope': EVERYTHING}


def encoded(data):
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).decode().rstrip('=')


class KeyFiles:
    """A key of each kind, in each kind of file."""

    def __init__(self):
        self.authority = Authority()
        self.rsa = rsa.generate_private_key(65537, 2048)
        self.curve = ec.generate_private_key(ec.SECP521R1())
        self.secret = b'a secret of at least 64 bytes'.ljust(64)
        self.pem = self.rsa.public_key().public_bytes(
            serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
        point = self.curve.public_key().public_numbers()
        files = {'rsa': self.pem.decode(),
                 'secret': json.dumps({'kty': 'oct', 'k': encoded(self.secret)}),
                 'curve': json.dumps({'kty': 'EC', 'crv': 'P-521',
                                      'x': encoded(point.x.to_bytes(66, 'big')),
                                      'y': encoded(point.y.to_bytes(66, 'big'))})}
        for name, text in files.items():
            pathlib.Path(self.authority.path(name)).write_text(text, encoding='ascii')
        self.settings = chain('oauth2', 'internal') + ''.join(
            f'auth_oauth2.signing_keys.{name} = {self.authority.path(name)}\n'
            for name in (*files, 'server.pem'))
        self.settings += ('auth_oauth2.resource_server_id = rabbitmq\n'
                          'auth_oauth2.default_key = rsa\n')

    def token(self, headers=None, **claims):
        return jwt.encode({**CLAIMS, **claims}, self.rsa, 'RS256', headers)


def forged_tokens_are_refused(arguments):
    keys = KeyFiles()
    head, body, signature = keys.token().split('.')
    confused = f'{encoded({"alg": "HS256", "kid": "rsa"})}.{body}'
    certified = pathlib.Path(keys.authority.path('server.key')).read_text(encoding='ascii')
    good = [keys.token({'typ': 'at+jwt'}), jwt.encode(CLAIMS, keys.rsa, 'RS512'),
            jwt.encode(CLAIMS, keys.curve, 'ES512', {'kid': 'curve'}),
            jwt.encode(CLAIMS, keys.secret, 'HS384', {'kid': 'secret'}),
            jwt.encode(CLAIMS, certified, 'ES256', {'kid': 'server.pem'})]
    bad = [
        ('expired', keys.token(exp=time.time() - 1)), ('not a number', keys.token(exp='never')),
        ('not valid yet', keys.token(nbf=time.time() + 600)),
        ('audience', keys.token(aud='rabbitmq2')), ('audience', keys.token(aud=None)),
        ('not signed', f'{encoded({"alg": "none"})}.{body}.'),
        ('not signed', f'{encoded({"alg": "none"})}.{body}.{signature}'),
        ('not supported', f'{encoded({"alg": "nOne"})}.{body}.{signature}'),
        ('not signed', f'{head}.{body}.'),
        ('signature is invalid', f'{head}.{encoded({**CLAIMS, "sub": "root"})}.{signature}'),
        ('signature is invalid', jwt.encode(CLAIMS, b'x' * 64, 'HS256', {'kid': 'secret'})),
        ('signature is invalid',
         f'{encoded({"alg": "ES512", "kid": "curve"})}.{body}.{encoded(bytes(132))}'),
        ('does not fit the key',
         f'{confused}.{encoded(hmac.digest(keys.pem, confused.encode(), hashlib.sha256))}'),
        ('does not fit the key', keys.token({'kid': 'secret'})),
        ('no usable signing key', keys.token({'kid': '../rsa'})),
        ('extension', f'{encoded({"alg": "RS256", "crit": ["x"]})}.{body}.{signature}'),
        ('not a JSON Web Token', f'{head}.{encoded([])}.{signature}'),
    ]
    with Ringtail(arguments, settings=keys.settings) as node:
        expect([logs_in(node, '', token) for token in good], [True] * len(good), 'valid tokens')
        for reason, token in bad:
            expect_in(reason, explain(node, 'u', token, code=65))
            expect(request(node, 'Bearer ' + token, 'whoami')[0], 401, reason)
        expect(logs_in(node, '', bad[0][1]), False, 'an expired token')
        await_log(node, 'oauth2: the token expired')
        request(node, basic(keys.token(), ''), 'whoami')
        await_log(node, '(a token)')
        expect_in('no management tag', explain(node, 'u', good[0], '--http', code=65))
        expect_hidden(node, signature, body)
    strict = 'auth_oauth2.algorithms.1 = RS512\nauth_oauth2.require_exp = true\n'
    with Ringtail(arguments, settings=keys.settings + strict) as node:
        expect_in('auth_oauth2.algorithms', explain(node, 'u', good[0], code=65))
        expect_in('no exp claim', explain(node, 'u', good[1], code=65))


class UpdateSecret(pika.amqp_object.Method):
    """Debian 12's pika lacks this method and its reply."""

    INDEX, NAME, synchronous = 0x000A0046, 'Connection.UpdateSecret', True

    def __init__(self, secret):
        self.secret = secret.encode()

    def encode(self):
        return [len(self.secret).to_bytes(4, 'big'), self.secret, b'\0']


class UpdateSecretOk(pika.amqp_object.Method):
    INDEX, NAME, synchronous = 0x000A0047, 'Connection.UpdateSecretOk', False

    def decode(self, *_):
        return self


def update_secret(connection, secret):
    pika.spec.methods[UpdateSecretOk.INDEX] = UpdateSecretOk
    replies = []
    connection._impl.callbacks.add(0, UpdateSecretOk, replies.append)
    connection._impl._send_method(0, UpdateSecret(secret))
    connection._flush_output(lambda: bool(replies))


def closing_reason(node, connection, channel):
    """Waits until the broker closes a consuming channel."""
    def closed():
        connection.process_data_events(0.02)
        return channel.is_closed
    node.await_that('the channel is closed', closed)
    return channel._closing_reason.reply_text


def expiry_stops_open_channels_until_the_secret_is_updated(arguments):
    keys = KeyFiles()
    with Ringtail(arguments, settings=keys.settings) as node:
        lasting = connect(node, '', keys.token(exp=time.time() + 2 * arguments.slow))
        update_secret(lasting, keys.token(exp=time.time() + 600))
        connection = connect(node, '', keys.token(exp=time.time() + 2 * arguments.slow))
        consumer, publisher = connection.channel(), connection.channel()
        survivor = lasting.channel()
        consumer.queue_declare('q')
        for channel in consumer, survivor:
            channel.basic_consume('q', print)
        publisher.confirm_delivery()
        publisher.basic_publish('amq.direct', 'k', b'')
        expect_in('the token has expired', closing_reason(node, connection, consumer))
        try:
            publisher.basic_publish('amq.direct', 'k', b'')
            raise Wrong('an expired token may publish')
        except pika.exceptions.ChannelClosedByBroker as error:
            expect(error.reply_code, 403, 'the refusal')
        expect(survivor.queue_declare('q').method.consumer_count, 1, 'the remaining consumers')
        update_secret(connection, keys.token())
        expect(reply_code(connection, lambda on: on.basic_publish('amq.direct', 'k', b'')), 200,
               'a publish with the new token')
        update_secret(lasting, keys.token(scope=['rabbitmq.write:*/*']))
        expect_in('ACCESS_REFUSED', closing_reason(node, lasting, survivor))
        for client, token in (lasting, keys.token(sub='another')), (connection, 'junk'):
            try:
                update_secret(client, token)
                raise Wrong('a wrong secret is accepted')
            except pika.exceptions.ConnectionClosedByBroker as error:
                expect(error.reply_code, 530, 'the refusal')


def keys_are_discovered_and_rotated(arguments):
    with Issuer(arguments) as issuer, \
            Ringtail(arguments, settings=chain('oauth2') + issuer.settings()) as node:
        def status(token):
            return request(node, 'Bearer ' + token, 'whoami')[0]
        scopes = ['rabbitmq.tag:management']
        old = issuer.token(scopes)
        expect([status(old) for _ in range(20)], [200] * 20, 'the first key')
        expect(issuer.ask('seen')['key_fetches'], 1, 'the fetches')
        issuer.ask('add_key', 'second', 'ES384')
        issuer.ask('withdraw', 'first')
        new = issuer.token(scopes, 'second')
        node.await_that('the new key is used', lambda: status(new) == 200)
        began = time.monotonic()
        expect({status(old) for _ in range(50)}, {401}, 'the withdrawn key')
        expect(issuer.ask('seen')['key_fetches'] <= 3 + time.monotonic() - began, True,
               'few fetches')
        with Ringtail(arguments, settings=chain('oauth2') + issuer.settings(False)) as doubter:
            expect_in('certificate is refused', explain(doubter, 'u', new, code=65))
        issuer.process.kill()
        node.await_that('a fetch fails', lambda: status(old) == 503)
        expect(status(new), 200, 'a known key while the issuer is down')


def a_garbled_key_set_denies(arguments):
    keys = KeyFiles()
    secret = {'keys': [{'kty': 'oct', 'kid': 'k', 'k': encoded(keys.secret)}, 7, {'kty': 'RSA'}]}
    for body, reason in (('<html>', 'did not send JSON'), ('{"keys":1}', "no list 'keys'"),
                         (json.dumps(secret), 'no usable signing key')):
        answer = f'HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}'
        with raw_server(answer.encode()) as port, Ringtail(arguments, settings=(
                keys.settings + f'auth_oauth2.jwks_uri = http://127.0.0.1:{port}/keys\n')) as node:
            token = jwt.encode(CLAIMS, keys.secret, 'HS256', {'kid': 'k'})
            expect_in(reason, explain(node, 'u', token, code=65))


def bearer_tokens_work_across_a_cluster(arguments):
    keys = KeyFiles()
    scopes = ['rabbitmq.tag:management', 'rabbitmq.read:%2F/mine*', 'rabbitmq.write:%2F/*']
    with Ringtail(arguments, 2, keys.settings + 'management.disable_basic_auth = true\n') as nodes:
        # It shares only its name with the internal administrator.
        token = keys.token(sub='guest', scope=scopes)
        bearer = 'bearer ' + token
        expect(request(nodes, basic('guest', 'guest'), 'whoami')[0], 401, 'a password')
        expect(request(nodes, bearer, 'users')[0], 401, "the internal user's tags")
        with nodes.connect(2) as internal:
            for queue in 'mine', 'mine.too', 'theirs':
                internal.channel().queue_declare(queue)
        with connect(nodes, '', token, number=2) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish('', 'mine', bytes(300_000))
            expect([row['node'] for row in request(nodes, bearer, 'connections')[1]
                    if row['state'] == 'running'], [nodes.name(2)], 'the connections')
            expect(request(nodes, bearer, 'queues/%2F/theirs/messages')[0], 401, 'browsing')
            move = {'destination': 'mine.too'}
            expect(request(nodes, bearer, 'queues/%2F/theirs/move', 'POST', move)[0], 401, 'a move')
            expect(request(nodes, bearer, 'queues/%2F/mine/move', 'POST', move)[0], 202, 'a move')
            nodes.await_that('the other node lists the move', lambda: [1] == [
                row['moved']
                for row in request(nodes, bearer, 'queues/%2F/mine/moves', number=2)[1]])
            nodes.ctl(2, 'delete_user', 'guest', local=True)
            expect(channel.basic_get('mine.too')[2], bytes(300_000), 'the moved message')


CASES = [forged_tokens_are_refused, expiry_stops_open_channels_until_the_secret_is_updated,
         keys_are_discovered_and_rotated, a_garbled_key_set_denies,
         bearer_tokens_work_across_a_cluster]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
