#!/usr/bin/python3
"""The limits of docs/reference/limits.md on external back ends. Each case exceeds one, and then
another user must still be able to log in."""
# run_all: group=access
import contextlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import jwt

from ldap_directories import ADMIN, NESTING, nested, tag_queries, tags_of
from tokens import CLAIMS, KeyFiles
from support.auth import await_log, basic, chain, explain, logs_in, request, start_login
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.directory import PEOPLE, USERS, Directory, group_entry, password_of
from support.ldap_relay import BIND, Relay
from support.web_backend import WebBackend, allow

LOW_WATERMARK = 'vm_memory_high_watermark.absolute = 32MiB\n'
BY_POST = 'auth_http.http_method = post\nauth_http.request_timeout = 60000\n'


def status_of(node, user, password='p'):
    return request(node, basic(user, password), 'whoami')[0]


def names_and_passwords_are_limited(arguments):
    with WebBackend(allow) as service, Ringtail(arguments, settings=(
            chain('http') + service.settings() + BY_POST + LOW_WATERMARK)) as node:
        expect([status_of(node, 'u' * 1025), status_of(node, 'u', 'p' * 65_537)], [401, 401],
               'above the limits')
        expect(service.requests, [], 'what the service was asked')
        expect(status_of(node, 'u' * 1024, 'p' * 65_536), 200, 'at the limits')


def scopes_are_limited(arguments):
    keys = KeyFiles()

    def token(count):
        scopes = [f'rabbitmq.read:*/{number}' for number in range(count)]
        return jwt.encode({**CLAIMS, 'scope': ' '.join(scopes)}, keys.secret, 'HS256',
                          {'kid': 'secret'})
    with Ringtail(arguments, settings=keys.settings + LOW_WATERMARK) as node:
        expect_in('more than 2048 scopes', explain(node, 'app', token(2049), code=65))
        expect(logs_in(node, 'app', token(2048)), True, 'a login at the limit')


def requests_that_wait_for_a_back_end_are_limited_in_bytes(arguments):
    fitting = (16 << 20) // (65_536 + 2048)
    with WebBackend(lambda *_: 'deny') as service, Ringtail(arguments, settings=(
            chain('internal', 'http') + service.settings() + BY_POST + LOW_WATERMARK +
            'handshake_timeout = 60000\n')) as node, contextlib.ExitStack() as stack:
        service.answering.clear()
        for number in range(fitting + 1):
            stack.enter_context(start_login(node, f'u{number}', 'p' * 65_536))
        await_log(node, 'too many requests wait for it')
        node.await_that('all threads ask', lambda: len(service.requests) >= 16)
        expect(logs_in(node, 'guest', 'guest'), True, 'an internal user')
        expect(len(service.requests), 16, 'the requests in progress')


def the_cache_is_limited_in_bytes(arguments):
    """An answer with 800 tags counts about 38 KB, so about 440 fit."""
    tags = ' '.join(f't{number}' for number in range(800))

    def logins_of(user):
        expect(status_of(node, user), 200, 'a login')
        return sum(kind == 'user' and fields['username'] == user
                   for _, kind, fields in service.requests)
    with WebBackend(lambda *_: 'allow management ' + tags) as service, Ringtail(
            arguments, settings=(chain('cache') + service.settings() + LOW_WATERMARK +
                                 'auth_cache.cached_backend = http\n'
                                 'auth_cache.cache_ttl = 600000\n')) as node:
        for number in range(500):
            logins_of(f'u{number}')
        expect([logins_of('u499'), logins_of('u150'), logins_of('u0')], [1, 1, 2],
               'how often the service was asked')


def ldap_answers_are_limited(arguments):
    extra = [*(group_entry(f'g{number}', 'uid=admin') for number in range(10_000)),
             f'dn: uid=large,{PEOPLE}\nobjectClass: inetOrgPerson\nuid: large\ncn: large\n'
             f'sn: large\nuserPassword: {password_of("large")}\ndescription: ' + 'x' * (4 << 20)]
    queries = tag_queries(management='{constant, true}', outside=f"{{'not', {nested('team')}}}",
                          described='{equals, "y", {attribute, "${user_dn}", "description"}}')
    with Directory(more='sizelimit unlimited', database='maxsize 200000000\n'
                   'index member,objectClass eq', extra=extra) as directory, Ringtail(
            arguments, settings=(chain('ldap') + directory.settings() + NESTING + queries +
                                 LOW_WATERMARK + 'auth_ldap.timeout = 25000\n')) as node:
        expect_in('Size limit exceeded) is undefined', explain(node, *ADMIN))
        expect_in('a search', explain(node, 'large', password_of('large'), code=65))
        expect(tags_of(node, 'outsider'), ['management', 'outside'], 'another user')


def ldap_requests_wait_for_a_connection(arguments):
    with Directory() as directory, Relay(directory) as relay, Ringtail(arguments, settings=(
            chain('internal', 'ldap') + relay.settings() + LOW_WATERMARK +
            tag_queries(management='{constant, true}') +
            'auth_ldap.connection_pool_size = 2\nauth_ldap.timeout = 60000\n')) as node, \
            ThreadPoolExecutor(len(USERS)) as pool:
        released = threading.Event()
        relay.passes = lambda _: released.wait(60)

        def binds():
            return sum(one.kind == BIND for one in list(relay.requests))
        try:
            statuses = pool.map(lambda user: status_of(node, user, password_of(user)), USERS)
            node.await_that('two binds', lambda: binds() >= 2)
            for _ in range(10):
                expect(logs_in(node, 'guest', 'guest'), True, 'an internal user')
            expect(binds(), 2, 'the binds in progress')
        finally:
            released.set()
        expect(set(statuses), {200}, 'the logins that waited')


CASES = [names_and_passwords_are_limited, scopes_are_limited,
         requests_that_wait_for_a_back_end_are_limited_in_bytes, the_cache_is_limited_in_bytes,
         ldap_answers_are_limited, ldap_requests_wait_for_a_connection]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
