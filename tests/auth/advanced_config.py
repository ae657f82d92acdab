#!/usr/bin/python3
"""Nodes with an advanced.config: LDAP queries, TLS options and static shovels."""
import pathlib
import ssl
import sys

import pika

from support.auth import LOOPBACK, chain, expect_hidden, explain, logs_in
from support.authority import Authority
from support.bridging import Ringtail, await_row, await_shovel, declare, receive, refusal, send
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.directory import GROUPS, Directory, password_of
from support.ports import free_ports


def with_terms(arguments, terms, size=1, settings=''):
    nodes = Ringtail(arguments, size, settings)
    pathlib.Path(nodes.path('advanced.config')).write_text(terms, encoding='utf-8')
    return nodes


def ldap_queries_restrict_users(arguments):
    terms = f'''[{{rabbitmq_auth_backend_ldap, [
        {{vhost_access_query, {{in_group, "cn=readers,{GROUPS}"}}}},  % a comment
        {{resource_access_query, {{for, [{{permission, read, {{constant, true}}}},
            {{permission, write, {{in_group, "cn=writers,{GROUPS}"}}}},
            {{permission, configure, {{constant, false}}}}]}}}}]}}].'''
    write = ('--permission', 'write', '--exchange', 'orders')
    with Directory() as directory, \
            with_terms(arguments, terms, settings=chain('ldap') + directory.settings()) as node:
        expect({user: logs_in(node, user, password_of(user)) for user in ('reader', 'outsider')},
               {'reader': True, 'outsider': False}, 'logins')
        explain(node, 'writer', password_of('writer'), *write)
        expect_in('denied', explain(node, 'reader', password_of('reader'), *write, code=65))
        expect('every LDAP user has all permissions' in node.log(1), False, 'the warning')


def tls_options_require_a_client_certificate(arguments):
    authority = Authority()
    authority.issue('node', 'ca', 'IP:' + LOOPBACK)
    authority.issue('client', 'ca', 'DNS:client')
    port, = free_ports([LOOPBACK], 1)
    terms = f'''[{{rabbit, [{{ssl_listeners, [{{"{LOOPBACK}", {port}}}]}}, {{ssl_options, [
        {{cacertfile, "{authority.path('ca.pem')}"}}, {{certfile, "{authority.path('node.pem')}"}},
        {{keyfile, "{authority.path('node.key')}"}},
        {{verify, verify_peer}}, {{fail_if_no_peer_cert, true}}]}}]}}].'''

    def connects(name):
        options = pika.SSLOptions(authority.client(name), LOOPBACK)
        try:
            pika.BlockingConnection(
                pika.ConnectionParameters(LOOPBACK, port, ssl_options=options)).close()
        except (ssl.SSLError, pika.exceptions.AMQPError):
            return False
        return True
    with with_terms(arguments, terms):
        expect([connects('client'), connects(None)], [True, False], 'with and without one')


def shovel_terms(uri):
    return f'''[{{rabbitmq_shovel, [{{shovels, [
      {{orders, [
        {{source, [{{uris, ["amqp://"]}}, {{queue, <<"out">>}},
                   {{declarations, [{{'queue.declare', [{{queue, <<"out">>}}, durable]}}]}}]}},
        {{destination, [{{uris, ["{uri}"]}},
          {{declarations, [
            {{'exchange.declare', [{{exchange, <<"x">>}}, {{type, <<"fanout">>}}, durable]}},
            {{'queue.declare', [{{queue, <<"in">>}}, durable]}},
            {{'queue.bind', [{{exchange, <<"x">>}}, {{queue, <<"in">>}}]}}]}},
          {{publish_fields, [{{exchange, <<"x">>}}]}}]}},
        {{ack_mode, on_confirm}}, {{reconnect_delay, 0.2}}]}},
      {{broken, [{{source, [{{protocol, amqp10}}]}}]}}]}}]}}].'''


def a_static_shovel_declares_its_ends_and_survives_their_failure(arguments):
    with Ringtail(arguments) as far:
        far.api('PUT', 'users/mover', {'password': 'Mover-Pw', 'tags': ''})
        far.api('PUT', 'permissions/%2F/mover', {'configure': '.*', 'write': '.*', 'read': '.*'})
        with with_terms(arguments, shovel_terms(far.uri(login='mover:Mover-Pw'))) as near:
            expect_in("the static shovel 'broken' does not run", near.log(1))
            await_shovel(near, 'orders', type='static', state='running')
            send(near, 'out', range(50))
            receive(far, 'in', range(50))
            far.kill(1)
            send(near, 'out', range(50, 100))
            near.kill(1)
            near.restart(1)
            far.restart(1)
            receive(far, 'in', range(50, 100))
            expect_hidden(near, 'Mover-Pw')
            expect('Mover-Pw' in str(near.api('GET', 'shovels')), False, 'the password is listed')
            expect('Mover-Pw' in near.ctl(1, 'environment'), False, 'the password is shown')


def every_node_runs_and_lists_its_static_shovels(arguments):
    with Ringtail(arguments) as far, with_terms(arguments, shovel_terms(far.uri()), 2) as near:
        for number in near.addresses:
            await_row(near, 'shovels', name='orders', node=near.name(number), state='running')
        expect_in('static', near.ctl(1, 'shovel_status'))
        for command in ('restart_shovel', 'pause_shovel', 'start_shovel', 'delete_shovel'):
            expect_in("'orders' is static", near.ctl(1, command, 'orders', code=69))
            expect_in('There is no shovel', near.ctl(1, command, 'other', code=69))
        for method, action in (('GET', ''), ('DELETE', ''), ('DELETE', '/restart'),
                               ('POST', '/pause'), ('POST', '/start')):
            path = 'shovels/vhost/%2F/orders' + action
            expect_in("'orders' is static", refusal(lambda: near.api(method, path)))
        declare(near, 'out')
        send(near, 'out', range(200))
        receive(far, 'in', range(200))


def a_vhost_takes_its_deletion_protection_from_a_put_or_an_import(arguments):
    key = 'protected_from_deletion'
    with Ringtail(arguments) as node:
        def after(method, path, body):
            node.api(method, path, body)
            return node.api('GET', 'vhosts/shop')[key]
        expect(after('PUT', 'vhosts/shop', {key: True}), True, 'a new vhost')
        expect_in('protected from deletion', refusal(lambda: node.api('DELETE', 'vhosts/shop')))
        read = node.api('GET', 'vhosts/shop')
        expect(after('PUT', 'vhosts/shop', read), True, 'sending back what was read')
        expect(after('PUT', 'vhosts/shop', {'description': 'd'}), True, 'without the field')
        expect_in('differs', refusal(lambda: node.api('PUT', 'vhosts/shop', read | {key: False})))
        expect(after('PUT', 'vhosts/shop', {'metadata': {key: False}}), False, 'in metadata')
        for wanted in (True, False):
            vhost = {'name': 'shop', 'metadata': {}, key: wanted}
            expect(after('POST', 'definitions', {'vhosts': [vhost]}), wanted, 'an import')


if __name__ == '__main__':
    sys.exit(run_cases([ldap_queries_restrict_users, tls_options_require_a_client_certificate,
                        a_static_shovel_declares_its_ends_and_survives_their_failure,
                        every_node_runs_and_lists_its_static_shovels,
                        a_vhost_takes_its_deletion_protection_from_a_put_or_an_import],
                       arguments_of(__doc__)))
