#!/usr/bin/python3
"""The example of each back end in the manual, with only its addresses replaced."""
import sys

from manual.pages import examples_of
from support.auth import basic, explain, request
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.directory import Directory, password_of
from support.issuer import Issuer
from support.web_backend import WebBackend

PAGES = {'LDAP': 'operate/authentication', 'HTTP': 'operate/authentication',
         'One provider': 'operate/oauth2'}
WRITE = ('--permission', 'write', '--exchange', 'orders')


def example(heading, authority, *replacements):
    text = examples_of(PAGES[heading], heading)[0].code
    for old, new in ('/etc/ringtail/ca.pem', authority.path('ca.pem')), *replacements:
        expect_in(old, text)
        text = text.replace(old, new)
    return text


def each_example_admits_a_writer_and_refuses_a_reader(arguments):
    def decide(kind, fields):
        if kind == 'user':
            return 'allow management'
        return 'allow' if kind == 'vhost' or fields['username'] == 'writer' else 'deny'

    def token(user):
        scope = 'rabbitmq.write:%2F/orders' if user == 'writer' else 'rabbitmq.read:%2F/orders-*'
        return issuer.token([scope, 'rabbitmq.tag:management'], preferred_username=user)

    with Issuer(arguments) as issuer, Directory(issuer.authority, 'issuer') as directory, \
            WebBackend(decide, issuer.authority, 'issuer') as service:
        for heading, secret_of, *replacements in (
                ('LDAP', password_of, ('ldap.example.org', '127.0.0.1'),
                 ('389\n', f'{directory.port}\n')),
                ('One provider', token, ('https://login.example.org', issuer.url)),
                ('HTTP', password_of, ('auth.example.org', f'127.0.0.1:{service.server_port}'))):
            settings = example(heading, issuer.authority, *replacements)
            with Ringtail(arguments, settings=settings) as node:
                explain(node, 'writer', secret_of('writer'), *WRITE)
                expect_in("'orders' in vhost '/'\tdenied",
                          explain(node, 'reader', secret_of('reader'), *WRITE, code=65))
                me = request(node, basic('reader', secret_of('reader')), 'whoami')[1]
                expect((me['name'], me['tags']), ('reader', ['management']), heading)


if __name__ == '__main__':
    sys.exit(run_cases([each_example_admits_a_writer_and_refuses_a_reader], arguments_of(__doc__)))
