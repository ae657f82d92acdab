"""A private OpenID Connect issuer: npm's oauth2-mock-server, driven by issuer.mjs."""

import json
import os
import subprocess

from support.auth import LOOPBACK
from support.authority import Authority
from support.npm_packages import installed_packages
from support.paths import TESTS
from support.ports import free_ports

AUTH_TESTS = str(TESTS / 'auth')  # has the script and its package.json
EVERYTHING = ['rabbitmq.configure:*/*', 'rabbitmq.write:*/*/*', 'rabbitmq.read:*/*/*']


class Issuer:
    """It has the key `first`."""

    def __init__(self, arguments):
        self.authority = Authority()
        self.authority.issue('issuer', 'ca', 'IP:' + LOOPBACK)
        port, = free_ports([LOOPBACK], 1)
        self.url = f'https://{LOOPBACK}:{port}'
        folder = os.path.join(os.path.dirname(arguments.broker_binary), 'auth-tests')
        self.process = subprocess.Popen(
            ['node', os.path.join(AUTH_TESTS, 'issuer.mjs'),
             installed_packages(AUTH_TESTS, folder),
             self.authority.path('issuer.key'), self.authority.path('issuer.pem'), str(port)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.ask('add_key', 'first', 'RS256')

    def ask(self, *command):
        print(json.dumps(command), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def token(self, scopes=tuple(EVERYTHING), key='first', **claims):
        return self.ask('token', key, {'sub': 'app', 'aud': 'rabbitmq', 'scope': scopes, **claims})

    def settings(self, trusted=True):
        lines = f'auth_oauth2.resource_server_id = rabbitmq\nauth_oauth2.issuer = {self.url}\n'
        return lines + f'auth_oauth2.https.cacertfile = {self.authority.path("ca.pem")}\n' * trusted

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()
