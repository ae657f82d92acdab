"""A web server with fixed answers, and the keys and tokens of the providers that it plays."""

import base64
import collections
import http.server
import json
import ssl
import threading

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519

from support.auth import LOOPBACK

Request = collections.namedtuple('Request', 'method target authorization body')
DISCOVERY = '/.well-known/openid-configuration'


def encoded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip('=')


def answer(body, status=200, headers=''):
    body = body if isinstance(body, str) else json.dumps(body)
    return (f'HTTP/1.1 {status} X\r\n{headers}Connection: close\r\n'
            f'Content-Length: {len(body)}\r\n\r\n{body}')


def redirect(status, location):
    return answer('moved', status, f'Location: {location}\r\n')


class EdwardsKey:
    """It has the id `k`."""

    def __init__(self, kind=ed25519.Ed25519PrivateKey, curve='Ed25519'):
        self.private = kind.generate()
        point = self.private.public_key().public_bytes(serialization.Encoding.Raw,
                                                       serialization.PublicFormat.Raw)
        self.jwk = {'kty': 'OKP', 'crv': curve, 'kid': 'k', 'x': encoded(point)}
        self.set = {'keys': [self.jwk]}

    def token(self, audience, **claims):
        return jwt.encode({'sub': 'app', 'aud': audience, 'scope': f'{audience}.tag:management',
                           **claims}, self.private, 'EdDSA', {'kid': 'k'})


class ScriptedServer(http.server.ThreadingHTTPServer):
    """`answers` has the whole answer for each path. With an authority it uses TLS, and closes
    each connection without close_notify."""

    daemon_threads = True

    def __init__(self, authority=None):
        super().__init__((LOOPBACK, 0), Handler)
        self.answers = {}
        self.requests = []
        self.url = f'{"https" if authority else "http"}://{LOOPBACK}:{self.server_port}'
        if authority:
            name = f'scripted-{self.server_port}'
            authority.issue(name, 'ca', 'IP:' + LOOPBACK)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.path(name + '.pem'), authority.path(name + '.key'))
            self.socket = context.wrap_socket(self.socket, server_side=True)

    def publish(self, path, keys, **document):
        """Plays the provider at this path. Returns its URL."""
        self.answers[path + '/keys'] = answer(keys)
        self.answers[path + DISCOVERY] = answer(
            {'issuer': self.url + path, 'jwks_uri': f'{self.url}{path}/keys', **document})
        return self.url + path

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.socket.close()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get('Content-Length', 0))).decode()
        self.server.requests.append(
            Request(self.command, self.path, self.headers.get('Authorization'), body))
        path = self.path.partition('?')[0]
        self.wfile.write(self.server.answers.get(path, answer('', 404)).encode())

    do_POST = do_GET


def provider(name, **settings):
    """A resource server and its provider, both with this name. In keys, `__` stands for a dot."""
    return f'auth_oauth2.resource_servers.{name}.oauth_provider_id = {name}\n' + ''.join(
        f'auth_oauth2.oauth_providers.{name}.{key.replace("__", ".")} = {value}\n'
        for key, value in settings.items())
