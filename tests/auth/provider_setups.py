#!/usr/bin/python3
"""Set-ups with the keys that RabbitMQ's guides for Entra ID, Okta and several Keycloaks use."""
import pathlib
import sys

from support.auth import chain, connect, reply_code, request
from support.bridging import Ringtail, await_row
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.issuer import Issuer

BROWSER = 'management.oauth_enabled = true\n'
OAUTH = chain('rabbit_auth_backend_oauth2', 'internal') + BROWSER
OPERATIONS = {'configure': lambda channel: channel.queue_declare('new'),
              'write': lambda channel: channel.basic_publish('amq.fanout', '', b''),
              'read': lambda channel: channel.basic_get('old')}
EVERYTHING = sorted(OPERATIONS)


def rights_of(node, token):
    """The user's name, tags and permissions, or the status of a refusal."""
    status, me = request(node, 'Bearer ' + token, 'whoami')
    if status != 200:
        return status
    node.api('PUT', 'queues/%2F/old', {})
    await_row(node, 'queues', name='old')
    with connect(node, 'ignored', token) as connection:
        return me['name'], me['tags'], sorted(name for name, operation in OPERATIONS.items()
                                              if reply_code(connection, operation) == 200)


def trusting(issuer, prefix='auth_oauth2'):
    return (f'{prefix}.https.cacertfile = {issuer.authority.path("ca.pem")}\n'
            f'{prefix}.https.hostname_verification = wildcard\n')


def entra_has_roles_and_a_key_set_but_no_issuer(arguments):
    client = '4c9d1f2e-0b7a-4e55-9d10-6a2f8c3b7e01'
    with Issuer(arguments) as issuer, Ringtail(arguments, settings=(
            f'{OAUTH}management.oauth_client_id = {client}\n'
            f'management.oauth_scopes = openid profile api://{client}/rabbitmq\n'
            f'auth_oauth2.resource_server_id = {client}\n'
            f'auth_oauth2.jwks_url = {issuer.url}/jwks\n{trusting(issuer)}'
            'auth_oauth2.additional_scopes_key = roles\n'
            'auth_oauth2.preferred_username_claims.1 = name\n')) as node:
        def token(*roles, aud=client):
            return issuer.token('', aud=aud, name='app', roles=[f'{client}.{one}' for one in roles])
        expect(rights_of(node, token('tag:administrator', 'configure:*/*', 'write:*/*',
                                     'read:*/*')), ('app', ['administrator'], EVERYTHING), 'all')
        expect(rights_of(node, token('tag:monitoring', 'read:*/*')),
               ('app', ['monitoring'], ['read']), 'a reader')
        expect(rights_of(node, token('tag:monitoring', aud='other')), 401, 'another audience')
        expect_in('management.oauth_enabled has no effect', node.log(1))


def okta_has_scope_aliases_in_advanced_config(arguments):
    with Issuer(arguments) as issuer:
        node = Ringtail(arguments, settings=(
            f'{OAUTH}management.oauth_client_id = app\nmanagement.oauth_scopes = admin monitoring\n'
            f'management.oauth_provider_url = {issuer.url}\n'
            f'management.oauth_metadata_url = {issuer.url}/.well-known/openid-configuration\n'
            'auth_oauth2.resource_server_id = app\nauth_oauth2.verify_aud = false\n'
            f'auth_oauth2.jwks_url = {issuer.url}/jwks\n{trusting(issuer)}'
            'auth_oauth2.additional_scopes_key = role\nauth_oauth2.scope_prefix = okta.\n'))
        pathlib.Path(node.path('advanced.config')).write_text('''
            [{rabbitmq_auth_backend_oauth2, [{scope_aliases, #{
               <<"monitoring">> => [<<"okta.tag:management">>, <<"okta.read:*/*">>],
               <<"admin">> => [<<"okta.tag:administrator">>, <<"okta.configure:*/*">>,
                               <<"okta.write:*/*">>, <<"okta.read:*/*">>]}}]}].''', 'ascii')
        with node:
            expect({role: rights_of(node, issuer.token('', aud='api://default', role=role))
                    for role in ('admin', 'monitoring', 'other')},
                   {'admin': ('app', ['administrator'], EVERYTHING),
                    'monitoring': ('app', ['management'], ['read']), 'other': 401}, 'roles')


def keycloaks_each_serve_their_own_resource_server(arguments):
    with Issuer(arguments) as production, Issuer(arguments) as development:
        issuers = {'prod': production, 'dev': development}
        settings = (f'{OAUTH}auth_oauth2.scope_prefix = rabbitmq.\n'
                    'auth_oauth2.preferred_username_claims.1 = preferred_username\n')
        for number, (name, issuer) in enumerate(issuers.items(), 1):
            provider = f'auth_oauth2.oauth_providers.{name}'
            settings += (
                f'{provider}.issuer = {issuer.url}\n{trusting(issuer, provider)}'
                f'{provider}.https.verify = verify_peer\n'
                f'auth_oauth2.resource_servers.{number}.id = rabbit_{name}\n'
                f'auth_oauth2.resource_servers.{number}.oauth_provider_id = {name}\n'
                f'management.oauth_resource_servers.{number}.id = rabbit_{name}\n'
                f'management.oauth_resource_servers.{number}.oauth_client_id = {name}_ui\n')
        scopes = ['rabbitmq.tag:management', 'rabbitmq.write:*/*']
        with Ringtail(arguments, settings=settings) as node:
            for name, issuer in issuers.items():
                for audience in issuers:
                    token = issuer.token(scopes, aud=f'rabbit_{audience}', preferred_username=name)
                    expect(rights_of(node, token),
                           (name, ['management'], ['write']) if audience == name else 401,
                           f'a token of {name} for {audience}')


if __name__ == '__main__':
    sys.exit(run_cases([entra_has_roles_and_a_key_set_but_no_issuer,
                        okta_has_scope_aliases_in_advanced_config,
                        keycloaks_each_serve_their_own_resource_server], arguments_of(__doc__)))
