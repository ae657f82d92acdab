#!/usr/bin/python3
"""The LDAP back end with slow servers, referrals, many groups, TLS versions and MQTT clients."""
import contextlib
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import warnings

import paho.mqtt.client

from support.auth import LOOPBACK, basic, chain, explain, request
from support.authority import Authority
from support.bridging import Ringtail
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.directory import GROUPS, Directory, group_entry, password_of, query_settings
from support.ldap_relay import BIND, SEARCH, Relay
from support.ports import free_ports

ADMIN = ('admin', password_of('admin'))
NESTING = f'auth_ldap.group_lookup_base = {GROUPS}\n'


def tag_queries(**tags):
    return query_settings(tags='[' + ', '.join(f'{{{tag}, {query}}}'
                                               for tag, query in tags.items()) + ']')


def tags_of(node, user):
    status, me = request(node, basic(user, password_of(user)), 'whoami')
    return sorted(me['tags']) if me else status


def nested(group):
    return f'{{in_group_nested, "cn={group},{GROUPS}"}}'


def a_slow_server_has_the_whole_timeout(arguments):
    """The bind is held until the node has probed twice, which is more than a server's share."""
    for held in (BIND,), (BIND, SEARCH):
        with Directory() as directory, Relay(directory, 5) as relay, Ringtail(
                arguments, settings=chain('ldap') + relay.settings()) as node:
            released = threading.Event()

            def passes(asked, held=held, relay=relay, released=released):
                if relay.searches() >= 2:
                    released.set()
                return (asked.kind not in held or released.wait(30)) and asked.host == LOOPBACK
            relay.passes = passes
            expect_in('allowed', explain(node, *ADMIN))
            expect(relay.binds(ADMIN[1]), 1, 'the binds')


def a_referral_leaves_one_test_undecided(arguments):
    away = 'cn=admins,dc=other,dc=org'
    here = f'{{in_group, "cn=admins,{GROUPS}"}}'
    tests = [f'{{in_group, "{away}"}}', f'{{exists, "{away}"}}', f'{{in_group_nested, "{away}"}}',
             f'{{equals, {{attribute, "{away}", "cn"}}, "admins"}}']
    tags = {'management': here}
    for at, test in enumerate(tests):
        tags.update({f'plain{at}': test, f'not{at}': f"{{'not', {test}}}",
                     f'or{at}': f"{{'or', [{test}, {here}]}}"})
    unused, = free_ports([LOOPBACK], 1)
    with Directory(more=f'referral ldap://{LOOPBACK}:{unused}') as directory, Ringtail(
            arguments, settings=(chain('ldap') + directory.settings() + tag_queries(**tags) +
                                 'auth_ldap.group_lookup_base = dc=other,dc=org\n')) as node:
        expect(tags_of(node, 'admin'), ['management', 'or0', 'or1', 'or2', 'or3'], 'the tags')
        expect_in('referrals are not followed', explain(node, *ADMIN))


def nested_groups_are_searched_once_and_by_level(arguments):
    """400 direct groups, each in one of its own; the last of those leads to `top`."""
    extra = [group_entry('top', 'cn=b399'), group_entry('other', 'uid=reader')]
    for number in range(400):
        extra += [group_entry(f'a{number}', 'uid=admin'),
                  group_entry(f'b{number}', f'cn=a{number}')]
    queries = tag_queries(monitoring=nested('other'), policymaker=nested('writers'),
                          management=nested('top'), outside=f"{{'not', {nested('other')}}}")
    with Directory(database='index member,objectClass eq', extra=extra) as directory, \
            Relay(directory) as relay, Ringtail(
                arguments, settings=chain('ldap') + relay.settings() + NESTING + queries) as node:
        expect(tags_of(node, 'admin'), ['management', 'outside'], 'the tags')
        # One for the user, five for 801 groups, and one for `top`.
        expect(relay.searches(), 7, 'the searches')


def the_size_limit_of_a_server_splits_a_level_and_never_grants(arguments):
    extra = [group_entry(f'c{number}', 'uid=outsider') for number in range(6)]
    for number in range(4):
        extra += [group_entry(f'a{number}', 'uid=admin'),
                  *(group_entry(f'b{number}-{more}', f'cn=a{number}') for more in range(3))]
    queries = tag_queries(management='{constant, true}', deep=nested('b3-2'),
                          outside=f"{{'not', {nested('c5')}}}")
    with Directory(more='sizelimit 5', extra=extra) as directory, Ringtail(
            arguments, settings=chain('ldap') + directory.settings() + NESTING + queries) as node:
        expect(tags_of(node, 'admin'), ['deep', 'management', 'outside'], 'within the limit')
        expect(tags_of(node, 'outsider'), ['management'], 'above the limit')


def more_than_10000_groups_leave_other_memberships_undecided(arguments):
    extra = [group_entry('a0', 'uid=admin'), group_entry('a1', 'uid=admin'),
             *(group_entry(f'b{number}', f'cn=a{number % 2}') for number in range(9999))]
    queries = tag_queries(management=nested('a1'), outside=f"{{'not', {nested('readers')}}}")
    with Directory(more='sizelimit unlimited', database='maxsize 100000000\n'
                   'index member,objectClass eq', extra=extra) as directory, Ringtail(
            arguments, settings=(chain('ldap') + directory.settings() + NESTING + queries +
                                 'auth_ldap.timeout = 25000\n')) as node:
        reasons = explain(node, *ADMIN)
        expect_in(f"cn=a1,{GROUPS}' is true", reasons)
        expect_in('10000 groups, or their DNs exceed 4194304 bytes) is undefined', reasons)


@contextlib.contextmanager
def tls_server(authority):
    """Yields its port, its context, and the versions over which it has received anything."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_ciphers('DEFAULT:@SECLEVEL=0')
    context.load_cert_chain(authority.path('directory.pem'), authority.path('directory.key'))
    seen = []

    def serve():
        with contextlib.suppress(OSError):
            while True:
                client = listener.accept()[0]
                with contextlib.suppress(OSError), \
                        context.wrap_socket(client, server_side=True) as secured:
                    if secured.recv(1000):
                        seen.append(secured.version())
    with socket.create_server((LOOPBACK, 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1], context, seen
        listener.shutdown(socket.SHUT_RDWR)


def only_the_configured_tls_versions_are_used(arguments):
    warnings.simplefilter('ignore', DeprecationWarning)
    authority = Authority()
    authority.issue('directory', 'ca', 'IP:' + LOOPBACK)
    for versions, wanted in (([], ['TLSv1.2', 'TLSv1.3']), (['tlsv1.3'], ['TLSv1.3']),
                             (['tlsv1.1', 'tlsv1.2'], ['TLSv1.2', 'TLSv1.2'])):
        with tls_server(authority) as (port, context, seen), Ringtail(arguments, settings=(
                chain('ldap') + f'auth_ldap.servers.1 = {LOOPBACK}\nauth_ldap.port = {port}\n'
                'auth_ldap.use_ssl = true\n'
                f'auth_ldap.ssl_options.cacertfile = {authority.path("ca.pem")}\n' +
                ''.join(f'auth_ldap.ssl_options.versions.{at} = {version}\n'
                        for at, version in enumerate(versions, 1)))) as node:
            context.minimum_version = ssl.TLSVersion.TLSv1
            for newest in 'TLSv1', 'TLSv1_1', 'TLSv1_2', 'TLSv1_3':
                context.maximum_version = ssl.TLSVersion[newest]
                request(node, basic(*ADMIN), 'whoami')
            expect(seen, wanted, f'the versions with {versions}')


def unusable_tls_versions_stop_the_start(arguments):
    for version, error in ('tlsv1.1', 'needs tlsv1.2 or tlsv1.3'), ('1.3', 'is not a TLS version'):
        with tempfile.NamedTemporaryFile('w') as file:
            file.write(chain('ldap') + f'auth_ldap.servers.1 = {LOOPBACK}\n'
                       f'auth_ldap.use_ssl = true\nauth_ldap.ssl_options.versions.1 = {version}\n')
            file.flush()
            done = subprocess.run(
                [arguments.broker_binary, '--check-config', '--config', file.name],
                capture_output=True, text=True, check=False)
        expect(done.returncode, 78, 'the exit code')
        expect_in(error, done.stdout + done.stderr)


def subscribes(node, port, client_id, topic):
    """None if the connection is refused."""
    results = []
    client = paho.mqtt.client.Client(client_id=client_id, protocol=paho.mqtt.client.MQTTv5)
    client.username_pw_set(*ADMIN)
    client.on_connect = lambda _, __, ___, code, ____: (
        client.subscribe(topic) if code == 0 else results.append(None))
    client.on_subscribe = lambda _, __, ___, codes, ____: results.append(codes[0].value < 0x80)
    client.connect(node.addresses[1], port)

    def answered():
        client.loop(0.01)
        return results
    node.await_that('the subscription is answered', answered)
    client.disconnect()
    return results[0]


def queries_know_the_client_id(arguments):
    port, = free_ports([LOOPBACK], 1)
    queries = query_settings(
        vhost_access='{match, "${client_id}", "^device"}',
        resource_access='{for, [{client_id, "device.1", {constant, true}}]}',
        topic_access='{equals, "${routing_key}", "${variable_map.client_id}"}')
    with Directory() as directory, Ringtail(arguments, settings=(
            chain('ldap') + directory.settings() + queries +
            f'mqtt.listeners.tcp.default = {port}\n')) as node:
        expect([subscribes(node, port, *attempt) for attempt in (
            ('device.1', 'device/1'), ('device.1', 'device/2'), ('other', 'other'))],
            [True, False, None], 'the subscriptions')
        expect(bool(subscribes(node, port, 'device.2', 'device/2')), False, 'another device')


CASES = [a_slow_server_has_the_whole_timeout, a_referral_leaves_one_test_undecided,
         nested_groups_are_searched_once_and_by_level,
         the_size_limit_of_a_server_splits_a_level_and_never_grants,
         more_than_10000_groups_leave_other_memberships_undecided,
         only_the_configured_tls_versions_are_used, unusable_tls_versions_stop_the_start,
         queries_know_the_client_id]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
