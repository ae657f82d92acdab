"""The answers of the management interface, held against those that RabbitMQ 3.10.8 has given to the
same requests after the same preparations (recorded/management.json).

Every member that RabbitMQ has must be there, with the same type, and with the same value where it
depends on nothing but the preparations. What is different on purpose stands with its reason in
recorded/differences.json, as expressions for "REQUEST member"; another difference fails, and one
that is gone. Members that only Ringtail has are of no interest here.

Run against RabbitMQ with CONFORMANCE_RECORD=1 it writes the recording.
"""
import json
import os
import re

from http_client import ADMIN, Vhost, admin, connect_to, enc, run
from management import eventually
from support.raw import *
from support.recording import differences, kind, load, save, unexplained

RECORD = os.environ.get('CONFORMANCE_RECORD')
USER_NAME = 'conf-recorded-user'
# Text that depends on the time, the machine or the broker's insides: that it is one is enough.
CHANGES = re.compile(
    r'(^|\.)(pid|node|name|.*host|idle_since|consumer_tag|.*version|description|password_hash'
    r'|client_properties\..*|cluster_name|javascript|connection_name|properties_key|value|os_pid'
    r'|db_dir|.*_files|ip_address|ip|port|ports|protocols|backing_queue_status\..*)$')
# And numbers that are settled by the preparations.
SETTLED = re.compile(r'(arguments|definition|value)\.|(prefetch_count|priority|number|status|page'
                     r'|page_size|page_count|item_count|filtered_count)$'
                     r'|^(\[\]\.)?(message_bytes\w*|messages_\w*(ram|persistent|paged_out))$')


def first_of(items, path):
    unordered = path.endswith('auth_mechanisms')
    return min(items, key=lambda one: one['name']) if unordered else items[0]


def members(value, path=''):
    """{path: type, or value where it is determined}. Of a list the first element stands for all."""
    found = {path or '.': kind(value)}
    if isinstance(value, dict):
        for name, one in value.items():
            found.update(members(one, path + '.' + name if path else name))
    elif isinstance(value, list):
        if value:
            found.update(members(first_of(value, path), path + '[]'))
    elif isinstance(value, (int, float)) and not isinstance(value, bool):
        if SETTLED.search(path):
            found[path] = value
    elif not CHANGES.search(path.replace('[]', '')):
        found[path or '.'] = value
    return found


class Scene:
    """What is there when the requests are sent."""

    def __init__(self, v):
        self.v = v
        v_name = enc(v.name)
        admin.ok('PUT', '/users/' + USER_NAME, {'password': 'x', 'tags': 'monitoring'})
        admin.ok('PUT', '/permissions/%s/%s' % (v_name, USER_NAME),
                 {'configure': '^a', 'write': '.*', 'read': '.*'})
        admin.ok('PUT', v('exchanges', 'x'), {'type': 'topic', 'durable': True})
        admin.ok('PUT', v('policies', 'p'),
                 {'pattern': '^q$', 'definition': {'max-length': 100}, 'apply-to': 'queues'})
        admin.ok('PUT', v('queues', 'q'), {'durable': True, 'arguments': {'x-expires': 600000}})
        admin.ok('POST', '/bindings/%s/e/x/q/q' % v_name, {'routing_key': 'a.#', 'arguments': {}})
        admin.ok('PUT', '/vhost-limits/%s/max-queues' % v_name, {'value': 100})
        admin.ok('PUT', '/user-limits/%s/max-channels' % USER_NAME, {'value': 50})
        self.conn = connect_to(v.name)
        self.conn.rpc(1, 'basic.qos', prefetch_count=3)
        self.conn.consume(1, 'q')
        self.conn.publish(1, 'x', 'a.b', 'hello', properties(delivery_mode=2))
        self.conn.expect('basic.deliver', 1)
        eventually(lambda: len(admin.ok('GET', '/consumers/' + v_name)), 1, 'consumers')
        eventually(lambda: 'message_stats' in admin.ok('GET', v('queues', 'q')), True, 'counters')
        eventually(lambda: len(admin.ok('GET', v('vhosts', 'channels'))), 1, 'channels')
        eventually(lambda: admin.ok('GET', v('vhosts', 'connections'))[0]['channels'], 1,
                   'its channels')
        eventually(lambda: admin.ok('GET', v('queues', 'q')).get('message_bytes'), 5, 'its bytes')
        self.connection = enc(admin.ok('GET', v('vhosts', 'connections'))[0]['name'])
        self.channel = enc(admin.ok('GET', v('vhosts', 'channels'))[0]['name'])
        self.node = enc(admin.ok('GET', '/overview')['node'])

    def end(self):
        self.conn.close()
        admin('DELETE', '/users/' + USER_NAME)


REQUESTS = '''
GET /overview
GET /cluster-name
GET /nodes
GET /nodes/NODE
GET /nodes/NODE/memory
GET /whoami
GET /extensions
GET /auth
GET /users/USER
GET /users/USER/permissions
GET /users/USER/topic-permissions
GET /permissions/V/USER
GET /vhosts/V
GET /vhosts/V/permissions
GET /vhosts/V/connections
GET /vhosts/V/channels
GET /vhost-limits/V
GET /user-limits/USER
GET /queues/V
GET /queues/V?page=1&page_size=10
GET /queues/V?page=7
GET /queues/V?page=0
GET /queues/V?columns=name,message_stats.publish_details.rate
GET /queues/V/q
GET /queues/V/q/bindings
GET /queues/V/none
GET /queues/none/q
GET /exchanges/V/x
GET /exchanges/V/x/bindings/source
GET /exchanges/V/x/bindings/destination
GET /exchanges/V/none
GET /bindings/V
GET /bindings/V/e/x/q/q
GET /bindings/V/e/x/q/q/a.%23
GET /bindings/V/e/x/q/q/none
GET /policies/V/p
GET /policies/V/none
GET /operator-policies/V
GET /connections/CONNECTION
GET /connections/CONNECTION/channels
GET /connections/none
GET /channels/CHANNEL
GET /consumers/V
GET /parameters
GET /parameters/none
GET /global-parameters
GET /global-parameters/none
GET /definitions/V
GET /health/checks/alarms
GET /health/checks/local-alarms
GET /health/checks/virtual-hosts
GET /health/checks/port-listener/1
GET /health/checks/protocol-listener/amqp
GET /health/checks/protocol-listener/none
GET /health/checks/node-is-mirror-sync-critical
GET /health/checks/node-is-quorum-critical
GET /healthchecks/node
GET /aliveness-test/V
GET /none
PUT /queues/V/q {"durable": false}
PUT /exchanges/V/x {"type": "fanout"}
PUT /exchanges/V/y {"type": "none"}
PUT /users/none {}
PUT /permissions/V/USER {"configure": ""}
PUT /policies/V/bad {"pattern": "x", "definition": {}}
PUT /policies/V/bad {"pattern": "x"}
POST /queues/V/q/actions {"action": "none"}
DELETE /queues/V/q?if-unused=true
DELETE /queues/V/q?if-empty=true
DELETE /queues/V/none
POST /exchanges/V/x/publish {"routing_key": "a.b", "properties": {}, "payload": "1", \
"payload_encoding": "string"}
POST /queues/V/none/get {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
'''.strip().splitlines()


def of_own_vhost(value):
    """Other scripts run at the same time, and listings of all vhosts include their objects."""
    if not isinstance(value, list):
        return value
    return [row for row in value if not isinstance(row, dict) or row.get('vhost', 'V') == 'V']


def answers(scene):
    """{request: {member: type or value}}, 'status' among them."""
    names = {'NODE': scene.node, 'USER': USER_NAME, 'CONNECTION': scene.connection,
             'CHANNEL': scene.channel, 'V': enc(scene.v.name)}
    found = {}
    for request in REQUESTS:
        method, path, *body = request.split(' ', 2)
        filled = re.sub(r'(?<=/)(NODE|USER|CONNECTION|CHANNEL|V)(?=[/?]|$)',
                        lambda name: names[name[1]], path)
        answer = admin(method, filled, *(json.loads(text) for text in body))
        text = answer.body.decode().replace(scene.v.name, 'V').replace(ADMIN[0], 'ADMIN')
        found[request] = {'status': answer.status,
                          **(members(of_own_vhost(json.loads(text))) if text else {})}
    return found


@case
def answers_are_those_of_rabbitmq():
    with Vhost() as v:
        scene = Scene(v)
        try:
            ours = answers(scene)
        finally:
            scene.end()
    if RECORD:
        save('management.json', ours)
        return
    new, gone = unexplained(differences(load('management.json'), ours), load('differences.json'))
    assert not new, '%d new differences: %s' % (len(new), '; '.join(new))
    equal(gone, on([], gone), 'what is no longer different')


run(run_cases)
