#!/usr/bin/python3
"""Nodes with an advanced.config: LDAP queries, TLS options and static shovels."""
import pathlib
import ssl
import sys

import pika

sys.dont_write_bytecode = True
from support import (LOOPBACK, Authority, Ringtail, arguments_of, chain, expect,  # noqa: E402
                     expect_hidden, expect_in, explain, free_ports, logs_in, run_cases)
from bridging import await_row, await_shovel, declare, receive, send  # noqa: E402
from directory import GROUPS, Directory, password_of  # noqa: E402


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
        declare(near, 'out')
        send(near, 'out', range(200))
        receive(far, 'in', range(200))


if __name__ == '__main__':
    sys.exit(run_cases([ldap_queries_restrict_users, tls_options_require_a_client_certificate,
                        a_static_shovel_declares_its_ends_and_survives_their_failure,
                        every_node_runs_and_lists_its_static_shovels], arguments_of(__doc__)))
