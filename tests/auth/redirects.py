#!/usr/bin/python3
"""Redirects and unusual answers from identity providers and from the HTTP back end's service."""
import json
import sys

from scripted_server import (DISCOVERY, EdwardsKey, Request, ScriptedServer, answer, provider,
                             redirect)
from support.auth import basic, chain, expect_hidden, explain, request
from support.authority import Authority
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases

KEY = EdwardsKey()


def providers_at(server_url, authority, names):
    return chain('oauth2') + ''.join(
        provider(name, jwks_uri=f'{server_url}/a/{name}',
                 https__cacertfile=authority.path('ca.pem'))
        for name in names)


def status(node, audience, **claims):
    return request(node, 'Bearer ' + KEY.token(audience, **claims), 'whoami')[0]


def keys_are_fetched_through_redirects_and_from_unusual_answers(arguments):
    authority = Authority()
    keys = json.dumps(KEY.set)
    with ScriptedServer(authority) as server, ScriptedServer() as plain:
        good = {'absolute': redirect(301, server.url + '/keys'),
                'path': redirect(302, '/keys?x=1#part'),
                'relative': redirect(303, './../keys'),
                'same-scheme': redirect(307, server.url[len('https:'):] + '/keys'),
                'hops5': redirect(308, 'hops4'),
                'no-reason': answer(keys).replace(' 200 X', ' 200'),
                'no-length': 'HTTP/1.0 200 OK\r\n\r\n' + keys}
        bad = {'hops6': (redirect(302, 'hops5'), 'more than 5 redirects'),
               'plain': (redirect(302, plain.url + '/keys'), 'it is not encrypted'),
               'nowhere': (answer('', 302), 'has no Location'),
               'scheme': (redirect(302, 'other:keys'), 'http:// or https://'),
               'login': (redirect(302, server.url.replace('//', '//u:p@')), 'has credentials'),
               'short': (answer(keys + ' ')[:-1], 'partial message')}
        server.answers = {
            '/keys': answer(keys), '/a/hops0': answer(keys),
            **{f'/a/hops{n}': redirect(302, f'hops{n - 1}') for n in range(1, 5)},
            **{'/a/' + name: text for name, text in good.items()},
            **{'/a/' + name: text for name, (text, _) in bad.items()}}
        plain.answers['/keys'] = answer(keys)
        with Ringtail(arguments, settings=providers_at(server.url, authority,
                                                       [*good, *bad])) as node:
            expect({name: status(node, name) for name in good}, dict.fromkeys(good, 200), 'logins')
            for name, (_, reason) in bad.items():
                expect_in(reason, explain(node, 'u', KEY.token(name), code=65))
        expect(plain.requests, [], 'the requests without TLS')


def another_origin_is_verified_and_gets_no_credentials(arguments):
    authority = Authority()
    with ScriptedServer(authority) as home, ScriptedServer(authority) as other, \
            ScriptedServer(Authority()) as untrusted:
        home.answers = {'/a/moved': redirect(302, '/next'),
                        '/next': redirect(302, other.url + '/keys'),
                        '/a/untrusted': redirect(302, untrusted.url + '/keys'),
                        '/old' + DISCOVERY: redirect(301, other.url + '/new' + DISCOVERY)}
        other.answers['/keys'] = untrusted.answers['/keys'] = answer(KEY.set)
        issuer = other.publish('/new', KEY.set)
        settings = providers_at(home.url.replace('//', '//me:secret@'), authority,
                                ['moved', 'untrusted'])
        settings += provider('old', issuer=home.url + '/old',
                             https__cacertfile=authority.path('ca.pem'))
        with Ringtail(arguments, settings=settings) as node:
            expect(status(node, 'moved'), 200, 'a login')
            expect([one.authorization for one in home.requests], [basic('me', 'secret')] * 2,
                   'the credentials at their origin')
            expect(other.requests, [Request('GET', '/keys', None, '')], 'the other origin')
            expect(status(node, 'old', iss=issuer), 200, 'a login after redirected discovery')
            expect_in('certificate is refused', explain(node, 'u', KEY.token('untrusted'), code=65))


def a_password_follows_redirects_only_within_its_origin(arguments):
    form = 'username=app&password=Hidden'
    with ScriptedServer() as home, ScriptedServer() as other:
        home.answers['/moved'] = other.answers['/moved'] = answer('allow management')
        settings = chain('http') + ''.join(f'auth_http.{kind}_path = {home.url}/{kind}\n'
                                           for kind in ('user', 'vhost', 'resource', 'topic'))
        for method, followed in (
                ('get', {301: Request('GET', '/moved?' + form, None, '')}),
                ('post', {307: Request('POST', '/moved?' + form, None, form),
                          303: Request('GET', '/moved?' + form, None, ''), 302: None})):
            with Ringtail(arguments,
                          settings=f'{settings}auth_http.http_method = {method}\n') as node:
                for code, wanted in followed.items():
                    home.answers['/user'] = redirect(code, '/moved?' + form)
                    home.requests.clear()
                    said = explain(node, 'app', 'Hidden', '--http', code=0 if wanted else 65)
                    expect(home.requests[1:], [wanted] if wanted else [], f'{code}: {said}')
                home.answers['/user'] = redirect(307, f'{other.url}/moved?{form}')
                expect_in('credentials go to no other origin',
                          explain(node, 'app', 'Hidden', code=65))
                expect(request(node, basic('app', 'Hidden'), 'whoami')[0], 503, 'a login')
                expect_hidden(node, 'Hidden')
        expect(other.requests, [], 'the requests to the other origin')


CASES = [keys_are_fetched_through_redirects_and_from_unusual_answers,
         another_origin_is_verified_and_gets_no_credentials,
         a_password_follows_redirects_only_within_its_origin]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
