#!/usr/bin/python3
"""Identity providers: their algorithms, keys and names, and several of them on one node."""
import base64
import json
import pathlib
import sys

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed448, rsa

from scripted_server import EdwardsKey, ScriptedServer, answer, encoded, provider
from support.auth import chain, explain, logs_in, request
from support.authority import Authority
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases

CLAIMS = {'sub': 'app', 'aud': 'r', 'scope': 'r.tag:management'}
ROOT = chain('oauth2') + 'auth_oauth2.resource_server_id = r\n'


def whoami(node, token):
    """The name and tags, or the status of a refusal."""
    status, me = request(node, 'Bearer ' + token, 'whoami')
    return (me['name'], me['tags']) if status == 200 else status


def expect_accepted(node, tokens):
    expect({name: whoami(node, token) for name, token in tokens.items()},
           dict.fromkeys(tokens, ('app', ['management'])), 'valid tokens')


def expect_refused(node, reason, token):
    expect(whoami(node, token), 401, reason)
    expect_in(reason, explain(node, 'u', token, code=65))


def file_with(authority, name, content):
    pathlib.Path(authority.path(name)).write_text(content, encoding='ascii')
    return authority.path(name)


def rsa_jwk(key, **members):
    return {**json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(key.public_key())), **members}


def with_header(header, token, sign=None):
    """The token with another header, and with its old signature unless `sign` makes one."""
    _, body, signature = token.split('.')
    signed = f'{encoded(json.dumps(header).encode())}.{body}'
    return f'{signed}.{encoded(sign(signed.encode())) if sign else signature}'


def pss_and_eddsa_signatures_are_verified(arguments):
    key, files = rsa.generate_private_key(65537, 2048), Authority()
    small, large = EdwardsKey(), EdwardsKey(ed448.Ed448PrivateKey, 'Ed448')
    pem = small.private.public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()
    keys = [rsa_jwk(key, kid='any'), rsa_jwk(key, kid='two', alg='RS256'),
            rsa_jwk(key, kid='two', alg='PS256'), small.jwk, {**large.jwk, 'kid': 'large'}]

    def token(private, algorithm, key_id):
        return jwt.encode(CLAIMS, private, algorithm, {'kid': key_id})
    with ScriptedServer() as server, Ringtail(arguments, settings=(
            f'{ROOT}auth_oauth2.jwks_uri = {server.publish("", {"keys": keys})}/keys\n'
            f'auth_oauth2.signing_keys.file = {file_with(files, "ed", pem)}\n')) as node:
        good = {f'{algorithm} {key_id}': token(private, algorithm, key_id)
                for private, algorithm, key_id in (
                    (key, 'PS256', 'any'), (key, 'PS384', 'any'), (key, 'PS512', 'any'),
                    (key, 'RS256', 'two'), (key, 'PS256', 'two'), (small.private, 'EdDSA', 'k'),
                    (small.private, 'EdDSA', 'file'), (large.private, 'EdDSA', 'large'))}
        named = with_header({'alg': 'Ed25519', 'kid': 'k'}, good['EdDSA k'], small.private.sign)
        expect_accepted(node, {**good, 'Ed25519': named})
        changed = encoded(json.dumps({**CLAIMS, 'sub': 'root'}).encode())
        for name, valid in good.items():
            head, _, signature = valid.split('.')
            expect([whoami(node, f'{head}.{changed}.{signature}'), whoami(node, valid[:-4])],
                   [401, 401], name + ', changed or cut short')
        pkcs1 = jwt.algorithms.RSAAlgorithm(jwt.algorithms.RSAAlgorithm.SHA256)
        expect_refused(node, 'signature is invalid', with_header(
            {'alg': 'PS256', 'kid': 'any'}, named, lambda data: pkcs1.sign(data, key)))
        for misfit in (token(key, 'PS384', 'two'), token(small.private, 'EdDSA', 'any'),
                       with_header({'alg': 'Ed448', 'kid': 'k'}, named, small.private.sign)):
            expect_refused(node, 'does not fit the key', misfit)


def keys_of_uaa_are_read_and_unusable_keys_are_explained(arguments):
    key, weak, files = (rsa.generate_private_key(65537, 2048),
                        rsa.generate_private_key(65537, 1024), Authority())
    secret = 'a secret of at least 32 bytes, as text'
    mac = {'kty': 'MAC', 'alg': 'HMACSHA256', 'value': secret, 'kid': 'published'}
    padded = base64.b64encode(key.public_key().public_numbers().n.to_bytes(257, 'big')).decode()
    keys = [rsa_jwk(key, kid='uaa', alg='SHA256withRSA', n=padded), rsa_jwk(weak, kid='weak'),
            rsa_jwk(key, kid='encrypts', use='enc'), rsa_jwk(key, kid='odd', alg='ES256'), mac]
    with ScriptedServer() as server, Ringtail(arguments, settings=(
            f'{ROOT}auth_oauth2.jwks_uri = {server.publish("", {"keys": keys})}/keys\n'
            f'auth_oauth2.signing_keys.mac = {file_with(files, "m", json.dumps(mac))}\n')) as node:
        expect_accepted(node, {'RSA': jwt.encode(CLAIMS, key, 'RS256', {'kid': 'uaa'}),
                               'MAC': jwt.encode(CLAIMS, secret, 'HS256', {'kid': 'mac'})})
        for reason, private, algorithm, key_id in (
                ('which is for RS256', key, 'RS512', 'uaa'),
                ('at least 2048 bits', weak, 'RS256', 'weak'),
                ('not for signatures', key, 'RS256', 'encrypts'),
                ("its alg 'ES256'", key, 'RS256', 'odd'),
                ('it is a secret', secret, 'HS256', 'published')):
            expect_refused(node, reason, jwt.encode(CLAIMS, private, algorithm, {'kid': key_id}))


def a_token_must_name_its_issuer(arguments):
    key, files = EdwardsKey(), Authority()
    entra, entra_1 = 'https://login.microsoftonline.com/{}/v2.0', 'https://sts.windows.net/{}/'
    with ScriptedServer() as server:
        url = server.publish('/r', key.set, issuer='https://public.example/r',
                             access_token_issuer='urn:trust')
        settings = (
            f'{ROOT}auth_oauth2.issuer = {url}\nauth_oauth2.accepted_issuers.1 = listed\n' +
            provider('entra', issuer=server.publish('/e', key.set, issuer=entra.format('mine'))) +
            provider('file', issuer=server.publish('/f', {'keys': []}, issuer='discovered'),
                     signing_keys__k=file_with(files, 'k', json.dumps(key.jwk))) +
            provider('unchecked', issuer=url, verify_issuer='false') +
            provider('keys-only', jwks_uri=url + '/keys') +
            provider('list-only', jwks_uri=url + '/keys', accepted_issuers__1='listed'))
        with Ringtail(arguments, settings=settings) as node:
            expect_accepted(node, {f'{audience} {name}': key.token(audience, iss=name)
                                   for audience, name in (
                ('r', url), ('r', url + '/'), ('r', 'https://public.example/r'), ('r', 'urn:trust'),
                ('r', 'listed'), ('entra', entra.format('mine')), ('entra', entra_1.format('mine')),
                ('file', 'discovered'), ('unchecked', 'any'), ('keys-only', 'any'),
                ('list-only', 'listed'))})
            for audience, name in (('r', url + '2'), ('r', server.url), ('r', 'discovered'),
                                   ('entra', entra.format('theirs')), ('list-only', url),
                                   ('entra', entra_1.format('theirs')), ('file', 'listed')):
                expect_refused(node, f"issuer '{name}' is neither", key.token(audience, iss=name))
            expect_refused(node, 'no iss claim', key.token('r'))


def each_resource_server_has_its_own_provider_and_claims(arguments):
    first, second = EdwardsKey(), EdwardsKey()
    with ScriptedServer() as server:
        one, two = server.publish('/one', first.set), server.publish('/two', second.set)
        server.answers['/down'] = answer('', 500)
        settings = ROOT + f'''
            auth_oauth2.default_oauth_provider = one
            auth_oauth2.oauth_providers.one.issuer = {one}
            auth_oauth2.oauth_providers.two.issuer = {two}
            auth_oauth2.oauth_providers.two.discovery_endpoint_params.appid = 7
            auth_oauth2.oauth_providers.two.algorithms.1 = EdDSA
            auth_oauth2.preferred_username_claims.1 = name
            auth_oauth2.scope_prefix = mq.
            auth_oauth2.scope_aliases.staff = mq.tag:management mq.read:*/*
            auth_oauth2.resource_servers.1.id = inherits
            auth_oauth2.resource_servers.2.id = own
            auth_oauth2.resource_servers.2.oauth_provider_id = two
            auth_oauth2.resource_servers.2.scope_prefix = own/
            auth_oauth2.resource_servers.2.additional_scopes_key = roles
            auth_oauth2.resource_servers.2.preferred_username_claims.1 = email
            auth_oauth2.resource_servers.2.scope_aliases.1.alias = api://ops
            auth_oauth2.resource_servers.2.scope_aliases.1.scope = own/tag:monitoring own/read:*/*
        ''' + provider('down', jwks_uri=server.url + '/down')
        claims = {'name': 'by name', 'email': 'by email', 'scope': 'staff', 'roles': ['api://ops']}
        with Ringtail(arguments, settings=settings) as node:
            expect(whoami(node, first.token('down')), 503, 'a provider that is down')
            tokens = [first.token('r', iss=one, **claims),
                      first.token('inherits', iss=one, **claims),
                      second.token('own', iss=two, **claims)]
            expect([whoami(node, token) for token in tokens],
                   [('by name', ['management'])] * 2 + [('by email', ['monitoring'])], 'the users')
            expect([logs_in(node, '', token) for token in tokens], [True] * 3, 'logins over AMQP')
            expect_refused(node, 'signature is invalid', first.token('own', iss=two, **claims))
            expect_refused(node, 'signature is invalid', second.token('r', iss=one, **claims))
            expect_refused(node, 'several resource servers', first.token(['r', 'own'], iss=one))
            expect_refused(node, 'auth_oauth2.oauth_providers.two.algorithms',
                           jwt.encode({'aud': 'own'}, 's' * 32, 'HS256'))
        expect({one.target.split('/')[1] for one in server.requests if '?appid=7' in one.target},
               {'two'}, 'the providers that got the parameter')


def the_ui_offers_a_login_for_each_resource_server(arguments):
    key = EdwardsKey()
    with ScriptedServer() as server, ScriptedServer() as public:
        one, two = server.publish('/one', key.set), server.publish('/two', key.set)
        settings = ROOT + provider('own', issuer=two) + f'''
            auth_oauth2.issuer = {one}
            auth_oauth2.resource_servers.same.id = same
            auth_oauth2.resource_servers.hidden.id = hidden
            management.oauth_enabled = true
            management.oauth_client_id = console
            management.oauth_resource_servers.hidden.disabled = true
            management.oauth_resource_servers.hidden.label = Hidden
            management.oauth_resource_servers.1.id = own
            management.oauth_resource_servers.1.label = Partners
            management.oauth_resource_servers.1.oauth_scopes = openid own.tag:management
            management.oauth_resource_servers.1.oauth_provider_url = {public.url}
            management.oauth_resource_servers.1.oauth_authorization_endpoint_params.audience = own
        '''
        with Ringtail(arguments, settings=settings) as node:
            offered = request(node, '', 'auth/login-settings')[1]
            members = ('resource_server_id', 'label', 'authority', 'client_id', 'scopes',
                       'authorization_parameters')
            expect([[login[name] for name in members] for login in offered['oauth_logins']],
                   [['r', '', one, 'console', 'openid profile', {}],
                    ['own', 'Partners', public.url, 'console', 'openid own.tag:management',
                     {'audience': 'own'}]], 'the logins')
            expect(offered['oauth'], offered['oauth_logins'][0], 'the member of older releases')
            expect_accepted(node, {"the browser's name": key.token('own', iss=public.url)})
            expect_refused(node, 'is neither', key.token('r', iss=public.url))


CASES = [pss_and_eddsa_signatures_are_verified,
         keys_of_uaa_are_read_and_unusable_keys_are_explained,
         a_token_must_name_its_issuer, each_resource_server_has_its_own_provider_and_claims,
         the_ui_offers_a_login_for_each_resource_server]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
