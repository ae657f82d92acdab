#!/usr/bin/python3
"""A node must not lock an account by repeating a password that the directory refuses."""
import concurrent.futures
import contextlib
import sys

from support.auth import basic, chain, connect, expect_hidden, explain, logs_in, reply_code, request
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.directory import (BASE, GROUPS, PEOPLE, SERVICE, Directory, account, password_of,
                               query_settings)
from support.issuer import Issuer
from support.ldap_relay import Relay

ADMIN_DN = f'uid=admin,{PEOPLE}'
OLD, NEW = password_of('admin'), 'Pw-new'
IS_ADMIN = f'{{in_group, "cn=admins,{GROUPS}"}}'
QUERIES = query_settings(resource_access=IS_ADMIN, tags=f'[{{administrator, {IS_ADMIN}}}]')
LONG_DELAY = 'auth_ldap.refusal_delay = 600000\n'


def locking_directory():
    """Three failed binds in a row lock an account."""
    policy = f'cn=policy,{BASE}'
    return Directory(
        more='moduleload /usr/lib/ldap/ppolicy.so',
        database=f'overlay ppolicy\nppolicy_default {policy}\nppolicy_use_lockout',
        extra=[f'dn: {policy}\nobjectClass: person\nobjectClass: pwdPolicy\ncn: policy\n'
               'sn: policy\npwdAttribute: userPassword\npwdLockout: TRUE\npwdMaxFailure: 3'])


def api_status(node, user, password):
    return request(node, basic(user, password), 'whoami')[0]


def together(work, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))


def declare(connection, name):
    return reply_code(connection, lambda on: on.queue_declare(name))


def rechecks_of_many_connections_send_an_old_password_once(arguments):
    with locking_directory() as directory, Relay(directory, 3) as relay, Ringtail(
            arguments, settings=(chain('ldap') + relay.settings() + QUERIES +
                                 'auth_recheck_interval = 500\nauth_ldap.refusal_delay = 0\n')
    ) as node, contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(node, 'admin', OLD)) for _ in range(6)]

        def codes(connection):
            return {declare(connection, f'q{number}') for number in range(4)}
        expect(together(codes, connections), [{200}] * 6, 'the replies before the change')
        directory.set_password(ADMIN_DN, NEW)
        node.await_that('every permission is revoked',
                        lambda: together(codes, connections) == [{403}] * 6)
        expect(len(relay.refusals), 1, 'the failed binds')
        with connect(node, 'admin', NEW) as renewed:
            expect(declare(renewed, 'q0'), 200, 'the reply with the new password')
        expect_hidden(node, 'Pw-')


def simultaneous_and_repeated_logins_send_an_old_password_once(arguments):
    with locking_directory() as directory, Relay(directory, 3) as relay, Ringtail(
            arguments, settings=chain('ldap', 'ldap') + relay.settings() + QUERIES + LONG_DELAY
    ) as node:
        def log_in(number):
            if number % 2:
                return logs_in(node, 'admin', OLD)
            return api_status(node, 'admin', OLD) == 200
        expect(together(log_in, range(24)), [True] * 24, 'the logins before the change')
        directory.set_password(ADMIN_DN, NEW)
        expect(together(log_in, range(24)), [False] * 24, 'the logins after the change')
        expect(api_status(node, 'admin', OLD), 401, 'a later login')
        expect(len(relay.refusals), 1, 'the failed binds')
        expect(logs_in(node, 'admin', NEW), True, 'the new password')


def a_refused_password_is_tried_again_after_the_delay_or_by_an_operator(arguments):
    with Directory() as directory, Relay(directory) as relay:
        settings = chain('ldap') + relay.settings() + QUERIES
        with Ringtail(arguments, settings=settings + LONG_DELAY) as node, \
                connect(node, 'admin', OLD) as connection:
            directory.set_password(ADMIN_DN, NEW)
            expect(declare(connection, 'q'), 403, 'the reply after the change')
            directory.set_password(ADMIN_DN, OLD)
            expect((declare(connection, 'q'), api_status(node, 'admin', OLD)), (403, 401),
                   'the replies during the delay')
            node.await_log(1, 'auth_ldap.refusal_delay')
            expect_in('allowed', explain(node, 'admin', OLD))
            expect((declare(connection, 'q'), api_status(node, 'admin', OLD)), (200, 200),
                   'the replies after explain_access')
        with Ringtail(arguments, settings=settings + 'auth_ldap.refusal_delay = 200\n') as node:
            expect(api_status(node, 'admin', NEW), 401, 'a password that is not set yet')
            directory.set_password(ADMIN_DN, NEW)
            node.await_that('the delay ends', lambda: api_status(node, 'admin', NEW) == 200)


def the_service_account_is_not_locked(arguments):
    with locking_directory() as directory, Relay(directory, 3) as relay, Ringtail(
            arguments, settings=(chain('ldap') + relay.settings() + QUERIES + LONG_DELAY +
                                 account('other_bind'))) as node:
        directory.set_password(SERVICE, NEW)
        users = ['admin', 'writer', 'reader', 'nested'] * 3
        expect(together(lambda user: api_status(node, user, password_of(user)), users), [503] * 12,
               'the logins')
        expect(len(relay.refusals), 1, 'the failed binds')


def refused_tokens_are_not_sent_to_the_directory(arguments):
    with locking_directory() as directory, Relay(directory) as relay, Issuer(arguments) as issuer:
        tokens = [issuer.token(exp=second) for second in range(1, 5)]
        for order in ('oauth2', 'ldap'), ('ldap', 'oauth2'):
            with Ringtail(arguments, settings=(chain(*order) + relay.settings() + QUERIES +
                                               issuer.settings())) as node:
                expect([api_status(node, 'admin', token) for token in tokens], [401] * 4,
                       'the logins with expired tokens')
                expect(logs_in(node, 'admin', issuer.token()), True, 'a valid token')
                expect(len(relay.refusals), 0, 'the failed binds')
                expect(logs_in(node, 'admin', OLD), True, 'the password')


def a_locked_account_is_told_apart_from_a_wrong_password(arguments):
    with locking_directory() as directory, Ringtail(
            arguments, settings=chain('ldap') + directory.settings() + QUERIES) as node:
        for number in range(3):
            expect(api_status(node, 'admin', f'Pw-{number}'), 401, 'a wrong password')
        expect_in('Account locked', explain(node, 'admin', OLD, code=65))
        expect('Account locked' in explain(node, 'reader', 'Pw-wrong', code=65), False,
               'another account')


def binds_without_an_answer_are_not_repeated_on_every_server(arguments):
    with Directory() as directory, Relay(directory, 4) as relay, Ringtail(
            arguments, settings=chain('ldap') + relay.settings() + QUERIES + LONG_DELAY) as node:
        relay.passes = lambda asked: asked.password != 'Pw-wrong'
        for _ in range(3):
            expect(api_status(node, 'admin', 'Pw-wrong'), 503, 'a login')
        expect(relay.binds('Pw-wrong'), 2, 'the binds')
        expect(api_status(node, 'admin', OLD), 200, 'the right password')


def a_cached_refusal_of_the_old_password_spares_the_new_one(arguments):
    with Directory() as directory, Ringtail(arguments, settings=(
            chain('cache') + directory.settings() + QUERIES + 'auth_cache.cached_backend = ldap\n'
            'auth_cache.cache_refusals = true\nauth_cache.cache_ttl = 600000\n')) as node:
        with connect(node, 'admin', OLD) as connection:
            directory.set_password(ADMIN_DN, NEW)
            expect(declare(connection, 'q'), 403, 'the reply with the old password')
        with connect(node, 'admin', NEW) as connection:
            expect(declare(connection, 'q'), 200, 'the reply with the new password')


def queries_never_run_with_the_identity_of_an_earlier_request(arguments):
    only_admin = (f'access to dn.subtree="{GROUPS}" by dn.exact="{ADMIN_DN}" read by * none\n'
                  'access to * by * read')
    visible = query_settings(tags=f'[{{management, {{exists, "cn=team,{GROUPS}"}}}}]')
    with Directory(database=only_admin) as directory, Ringtail(
            arguments, settings=chain('ldap') + directory.settings() + visible) as node:
        users = ['admin', 'reader'] * 12
        for _ in range(4):
            expect(together(lambda user: api_status(node, user, password_of(user)), users),
                   [200, 401] * 12, 'the logins')


CASES = [rechecks_of_many_connections_send_an_old_password_once,
         simultaneous_and_repeated_logins_send_an_old_password_once,
         a_refused_password_is_tried_again_after_the_delay_or_by_an_operator,
         the_service_account_is_not_locked,
         refused_tokens_are_not_sent_to_the_directory,
         a_locked_account_is_told_apart_from_a_wrong_password,
         binds_without_an_answer_are_not_repeated_on_every_server,
         a_cached_refusal_of_the_old_password_spares_the_new_one,
         queries_never_run_with_the_identity_of_an_earlier_request]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
