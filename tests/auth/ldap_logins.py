#!/usr/bin/python3
"""The LDAP back end against slapd: escaping, TLS, and servers that fail."""
import ssl
import sys

import pika

from support.auth import (await_log, basic, chain, connect, expect_hidden, explain, logs_in,
                          raw_server, reply_code, request)
from support.authority import Authority
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.directory import GROUPS, PEOPLE, Directory, account, password_of, query_settings
from support.ports import free_ports

ADMIN = ('admin', password_of('admin'))
LOOKUP = ('auth_ldap.user_dn_pattern = ${username}\nauth_ldap.dn_lookup_attribute = uid\n'
          f'auth_ldap.dn_lookup_base = {PEOPLE}\n')


def names_stay_text_and_empty_passwords_are_refused(arguments):
    queries = query_settings(
        vhost_access=f'{{in_group, "cn=readers,{GROUPS}"}}',
        resource_access=f'''{{'or', [{{match, "${{name}}", "^${{username}}$"}},
                                     {{exists, "cn=${{name}},{GROUPS}"}}]}}''')
    odd = 'o,dd+(n*me)'
    with Directory() as directory:
        settings = chain('ldap') + directory.settings() + queries
        for way in ('', LOOKUP + account('dn_lookup_bind'),
                    LOOKUP + 'auth_ldap.dn_lookup_bind = anon\n'):
            with Ringtail(arguments, settings=settings + way) as node:
                with connect(node, odd, password_of(odd)) as connection:
                    for name, code in ((odd, 200), ('o,dddnme', 403), ('team', 200),
                                       ('te\\61m', 403)):
                        expect(reply_code(connection, lambda on, name=name: on.queue_declare(name)),
                               code, name)
                expect_in('uid=jürgen', explain(node, 'jürgen', password_of('jürgen')))
                for name in 'adm*', 'admin)(uid=*', '\\61dmin', '', 'guest':
                    expect_in('denied', explain(node, name, ADMIN[1], code=65))
                expect(request(node, basic('admin\0x', ADMIN[1]), 'whoami')[0], 401, 'a zero byte')
                expect_in('empty password', explain(node, 'admin', '', code=65))
                expect(request(node, basic('guest', 'guest'), 'whoami')[0], 401, 'an internal user')
                expect_hidden(node, 'Pw-', 'Service-Pw')


def a_lookup_may_follow_the_bind_and_must_be_unique(arguments):
    with Directory() as directory:
        settings = chain('ldap') + directory.settings() + LOOKUP
        bind = f'auth_ldap.user_bind_pattern = uid=${{ad_user}},{PEOPLE}\n'
        own = 'auth_ldap.user_dn_pattern = ${ad_user}\n' + query_settings(
            vhost_access=f'{{in_group, "cn=admins,{GROUPS}"}}')
        with Ringtail(arguments, settings=settings + bind + own) as node:
            expect_in('in_group', explain(node, 'CORP\\admin', ADMIN[1], '-p', '/'))
            expect_in('DOMAIN', explain(node, *ADMIN, code=65))
        by_surname = 'auth_ldap.dn_lookup_attribute = sn\n' + account('dn_lookup_bind')
        with Ringtail(arguments, settings=settings + by_surname) as node:
            expect_in('7 entries match', explain(node, 'same', ADMIN[1], code=65))
            await_log(node, 'every LDAP user has all permissions')


def tls_verifies_the_server_by_default(arguments):
    authority = Authority()
    authority.issue('right', 'ca', 'IP:127.0.0.1')
    authority.issue('wrong', 'ca', 'DNS:elsewhere.example')
    trusted = f'auth_ldap.ssl_options.cacertfile = {authority.path("ca.pem")}\n'
    unchecked = 'auth_ldap.ssl_options.verify = verify_none\n'
    for certificate, cases in (('right', [(trusted, 0), ('', 65)]),
                               ('wrong', [(trusted, 65), (unchecked, 0)])):
        with Directory(authority, certificate, 'security tls=1') as directory:
            for way in (directory.settings() + 'auth_ldap.use_starttls = true\n',
                        directory.settings(directory.tls_port) + 'auth_ldap.use_ssl = true\n'):
                for options, code in cases:
                    with Ringtail(arguments, settings=chain('ldap') + way + options) as node:
                        expect_in('TLS' if code else 'allowed', explain(node, *ADMIN, code=code))
    with Directory() as plain, Ringtail(arguments, settings=chain('ldap') + plain.settings() +
                                        'auth_ldap.use_starttls = true\n' + unchecked) as node:
        expect_in('TLS', explain(node, *ADMIN, code=65))


def a_certificate_login_is_authorised_by_the_directory(arguments):
    authority = Authority()
    for user in 'reader', 'outsider':
        authority.issue(user, 'ca', 'DNS:client')
    port, = free_ports(['127.0.0.1'], 1)
    with Directory() as directory, Ringtail(arguments, settings=(
            chain('ldap') + directory.settings() + account('other_bind') +
            query_settings(vhost_access=f'{{in_group, "cn=readers,{GROUPS}"}}') +
            authority.settings('ssl_options', 'verify = verify_peer') +
            f'listeners.ssl.1 = 127.0.0.1:{port}\nauth_mechanisms.1 = EXTERNAL\n'
            'ssl_cert_login_from = common_name\n')) as node:
        def opens(user):
            try:
                pika.BlockingConnection(pika.ConnectionParameters(
                    '127.0.0.1', port, credentials=pika.credentials.ExternalCredentials(),
                    ssl_options=pika.SSLOptions(authority.client(user), 'localhost'))).close()
            except (pika.exceptions.ProbableAccessDeniedError, ssl.SSLError):
                return False
            return True
        expect([opens('reader'), opens('outsider')], [True, False], 'the logins')
        expect_in('is false', node.ctl(1, 'explain_access', 'outsider', '--no-password', '-p', '/',
                                       code=65, local=True))


def a_hung_or_restarted_server_denies_and_recovers(arguments):
    with Directory() as directory, Ringtail(arguments, settings=(
            chain('ldap', 'internal') + directory.settings() + 'auth_ldap.timeout = 1000\n' +
            query_settings(resource_access=f'{{in_group, "cn=admins,{GROUPS}"}}'))) as node:
        with connect(node, *ADMIN) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish('amq.direct', 'k', b'')
            directory.freeze()
            expect(logs_in(node, *ADMIN), False, 'a login')
            await_log(node, "the back end 'ldap' failed")
            expect(logs_in(node, 'guest', 'guest'), True, 'the next back end')
            expect(request(node, basic(*ADMIN), 'whoami')[0], 503, 'the API')
            channel.basic_publish('amq.direct', 'k', b'')
            expect(reply_code(connection, lambda on: on.queue_declare('q')), 403, 'a new request')
            directory.thaw()
            expect(reply_code(connection, lambda on: on.queue_declare('q')), 200, 'after the pause')
        directory.stop()
        directory.start()
        expect(logs_in(node, *ADMIN), True, 'the first login after a restart')
        expect_hidden(node, 'Pw-')


def dead_silent_and_garbled_servers_are_passed_over(arguments):
    garbage = [b'', b'HTTP/1.1 400 Bad Request\r\n\r\n', b'\x30\x84\x7f\xff\xff\xff\x02',
               b'\x30\x20\x02']
    with Directory() as directory:
        settings = (chain('ldap') + directory.settings() + 'auth_ldap.timeout = 3000\n'
                    'auth_ldap.servers.1 = 127.0.0.2\nauth_ldap.servers.2 = 127.0.0.3\n'
                    'auth_ldap.servers.3 = 127.0.0.1\n')
        for answer in garbage:
            with raw_server(answer, '127.0.0.3', directory.port), \
                    Ringtail(arguments, settings=settings) as node:
                expect_in('allowed', explain(node, *ADMIN))
        # One thread: if the first handshake never ended, the second would not be tried.
        with raw_server(b'\x16\x03\x03\x10\x00') as port, Ringtail(arguments, settings=(
                chain('ldap') + directory.settings(port) + 'auth_ldap.use_ssl = true\n'
                f'auth_ldap.timeout = {round(400 * arguments.slow)}\n'
                'auth_ldap.connection_pool_size = 1\n')) as node:
            for _ in range(2):
                node.await_that('the handshake times out',
                                lambda: 'TLS' in explain(node, *ADMIN, code=65))


CASES = [names_stay_text_and_empty_passwords_are_refused,
         a_lookup_may_follow_the_bind_and_must_be_unique, tls_verifies_the_server_by_default,
         a_certificate_login_is_authorised_by_the_directory,
         a_hung_or_restarted_server_denies_and_recovers,
         dead_silent_and_garbled_servers_are_passed_over]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
