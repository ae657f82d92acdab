"""Configured defaults, and imports that validate and apply them as declarations do."""
import json
import os
import tempfile

from configured import HAVE, Configured
from support import raw
from support.raw import case, equal

DEFAULTS = '''default_queue_type = quorum
default_policies.operator.cap.vhost_pattern = ^shop
default_policies.operator.cap.max_length_bytes = 1KiB
default_policies.operator.cap.expires = 1h30m
default_limits.vhosts.a.pattern = ^shop
default_limits.vhosts.a.max_queues = 1
default_users.watcher.vhost_pattern = ^shop
default_users.watcher.password = secret
default_users.watcher.tags = monitoring,management
default_users.watcher.configure = ^$
'''


def queue(name, vhost='/', **more):
    return {'name': name, 'vhost': vhost, 'durable': True, **more}


def policy(name, definition, pattern='.*'):
    return {'vhost': '/', 'name': name, 'pattern': pattern, 'definition': definition}


@case(only=HAVE)
def new_virtual_hosts_get_their_defaults_on_every_path():
    with Configured(DEFAULTS + 'default_vhost = shop1\n') as node:
        node.api('PUT', '/vhosts/shop2', {})
        node.api('POST', '/definitions', {'vhosts': [{'name': 'shop3'}, {'name': 'other'}]})
        shops = ['shop1', 'shop2', 'shop3']
        equal([(one['vhost'], one['definition']) for one in node.get('/operator-policies')],
              [(shop, {'expires': 5400000, 'max-length-bytes': 1024}) for shop in shops],
              'policies')
        equal([(one['vhost'], one['value']) for one in node.get('/vhost-limits')],
              [(shop, {'max-queues': 1}) for shop in shops], 'limits')
        equal([(one['vhost'], one['configure']) for one in node.get('/users/watcher/permissions')],
              [(shop, '^$') for shop in shops], 'permissions')
        equal(node.api('GET', '/whoami', user=('watcher', 'secret'))[1]['tags'],
              ['monitoring', 'management'], 'tags')
        node.api('DELETE', '/operator-policies/shop3/cap')
        node.api('POST', '/definitions', {'vhosts': [{'name': 'shop3'}]})
        equal(node.get('/operator-policies/shop3'), [], 'policies of an existing virtual host')


@case(only=HAVE)
def the_default_type_applies_on_every_path_and_survives_an_export():
    def types(node):
        return {one['name']: one['type'] for one in node.get('/queues')}
    with Configured(DEFAULTS) as node, Configured(DEFAULTS) as second:
        conn = node.connect()
        conn.queue(1, 'amqp', durable=True)
        conn.queue(1, 'transient', durable=False)
        node.api('PUT', '/queues/%2F/http', {'durable': True})
        equal(node.api('POST', '/definitions', {
            'queues': [queue('sized', arguments={'x-quorum-initial-group-size': 1}),
                       queue('untyped', arguments={'x-queue-type': 'undefined'}),
                       queue('typed', type='classic'), queue('in-classic', 'v')],
            'vhosts': [{'name': 'v', 'metadata': {'default_queue_type': 'classic'}}]})[0],
            204, 'the import')
        wanted = {**dict.fromkeys(('amqp', 'http', 'sized', 'untyped'), 'quorum'),
                  **dict.fromkeys(('transient', 'typed', 'in-classic'), 'classic')}
        equal(types(node), wanted, 'the types')
        equal(second.api('POST', '/definitions', node.get('/definitions'))[0], 204, 'the import')
        equal(types(second), wanted, 'the types after an export and import')


@case(only=HAVE)
def invalid_items_fail_the_import_and_are_named():
    with Configured('vhost_max = 1\ncluster_queue_limit = 2\n') as node:
        status, body, _ = node.api('POST', '/definitions', {
            'vhosts': [{'name': 'second'}],
            'policies': [policy('ha', {'ha-mode': 'exactly', 'ha-params': '2'})],
            'exchanges': [{'vhost': '/', 'name': 'amq.mine', 'type': 'direct', 'durable': True}],
            'queues': [queue('amq.mine'), queue('a'), queue('b'), queue('third')],
            'bindings': [{'vhost': '/', 'source': 'amq.headers', 'destination': 'a',
                          'destination_type': 'queue', 'routing_key': '',
                          'arguments': {'x-match': 'some'}}]})
        equal(status, 400, 'the status')
        for item in ("vhost 'second'", "policy 'ha'", "exchange 'amq.mine'", "queue 'amq.mine'",
                     "queue 'third'", "binding of queue 'a'"):
            assert item in body['reason'], '%s is not named: %s' % (item, body['reason'])
        equal([one['name'] for one in node.get('/queues')], ['a', 'b'], 'the queues')


@case(only=HAVE)
def ringtailctl_reads_utf_16_and_shows_warnings_and_errors():
    with Configured() as node, tempfile.NamedTemporaryFile() as file:
        for definition, code, text in (({'ha-mode': 'nodes', 'ha-params': ['rabbit@old']}, 0,
                                        'rabbit@old'), ({'ha-mode': 'some'}, 1, "policy 'p'")):
            with open(file.name, 'w', encoding='utf-16') as out:
                json.dump({'policies': [policy('p', definition)]}, out)
            done = node.ctl('import_definitions', file.name)
            assert min(done.returncode, 1) == code and text in done.stderr, done


@case(only=HAVE)
def policies_take_what_rabbitmq_takes():
    with Configured() as node:
        equal(node.api('POST', '/definitions', {
            'queues': [queue('a-b.c', arguments={'x-queue-type': 'quorum'})],
            'policies': [policy('p', {'delivery-limit': -1}, r'^[\w-.]+$')]})[0], 204, 'the import')
        node.api('PUT', '/operator-policies/%2F/o', {'pattern': '.*',
                                                     'definition': {'delivery-limit': 3}})
        found = node.get('/queues/%2F/a-b.c')
        equal((found['policy'], found['effective_policy_definition']), ('p', {'delivery-limit': 3}),
              'the policy')


@case(only=HAVE)
def a_directory_is_loaded_in_order_and_a_file_may_be_large():
    admin = {'name': 'guest', 'password': 'guest', 'tags': 'administrator'}
    padding = 'x' * 21_000_000
    with tempfile.TemporaryDirectory() as folder:
        for name, content in (('1.json', {'users': [admin], 'vhosts': [{'name': '/'}]}),
                              ('2.json', {'queues': [queue('q')], 'explanation': padding}),
                              ('README', 'no definitions')):
            with open(os.path.join(folder, name), 'w', encoding='utf-8') as out:
                json.dump(content, out)
        with Configured('load_definitions = ' + folder) as node:
            equal(node.api('POST', '/definitions',
                           {'queues': [queue('r')], 'explanation': padding})[0], 204, 'the import')
            equal([one['name'] for one in node.get('/queues')], ['q', 'r'], 'the queues')


raw.run_cases()
