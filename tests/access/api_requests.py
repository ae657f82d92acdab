"""What api_comparison.py asks of both brokers, and the objects that it adds to the scene."""

import datetime
import decimal

import pika

from scene import EVERYTHING, RESIDENT, quoted
from support.amqp10_wire import Amqp10
from support.mqtt_wire import Mqtt
from support.stomp_wire import Stomp
from support.stream_wire import Stream

# Every kind of value that JSON can put into a binding's arguments, for their properties_key.
BINDING_ARGUMENTS = {
    'text': {'x-match': 'all', 'kind': 'a text of more than twelve bytes, with é', 'empty': ''},
    'numbers': {'a': 0, 'b': 7, 'c': -7, 'd': 2**27, 'e': -2**27 - 1, 'f': 2**40, 'g': -2**63},
    'fractions': {'a': 1.5, 'b': -0.25, 'c': 0.0},
    'flags': {'yes': True, 'no': False},
    'nested': {'list': [1, 'two', [], [3]], 'table': {'a': {}, 'b': 'c'}},
}
# And those that only AMQP has.
TYPED_ARGUMENTS = {'int': -5, 'void': None, 'bytes': b'\xff' * 23, 'twelve': 'x' * 12,
                   'decimal': decimal.Decimal('3.14'), 'time': datetime.datetime(2026, 1, 2)}
QUEUES = ('classic', 'quorum')


def add_queues(scene):
    channel = scene.open('worker', RESIDENT)
    channel.confirm_delivery()
    channel.basic_qos(prefetch_count=1)
    scene.admin('PUT', 'policies/%2F/limit', {
        'pattern': '^(classic|quorum)$', 'apply-to': 'queues', 'definition': {'max-length': 100}})
    scene.admin('PUT', 'operator-policies/%2F/ttl', {
        'pattern': '^(classic|quorum)$', 'apply-to': 'queues',
        'definition': {'message-ttl': 3600000}})
    for name in QUEUES:
        channel.queue_declare(name, durable=True, arguments={'x-queue-type': name})
        channel.queue_bind(name, 'app.x', name)
        for _ in range(4):
            channel.basic_publish('app.x', name, b'hello', pika.BasicProperties(
                delivery_mode=2, timestamp=1700000000, headers={'a': 1}, content_type='text/plain'))
        channel.basic_consume(name, print, consumer_tag=f'{name}-consumer')
    channel.queue_declare('exclusive', exclusive=True)
    channel.queue_declare('bound', durable=True)
    channel.exchange_declare('typed', durable=True)
    channel.queue_bind('bound', 'typed', '', TYPED_ARGUMENTS)
    for name, arguments in BINDING_ARGUMENTS.items():
        scene.admin('PUT', f'exchanges/%2F/{name}', {'type': 'direct', 'durable': True})
        scene.admin('POST', f'bindings/%2F/e/{name}/q/bound',
                    {'routing_key': 'a b', 'arguments': arguments})


def add_clients(scene):
    """One connection of each other protocol."""
    amqp10 = Amqp10(scene.at('amqp'), RESIDENT)
    amqp10.attach(1, '/queues/bound')
    amqp10.attach(2, '/queues/bound', receives=True)
    clients = {'amqp10': amqp10, 'mqtt': Mqtt(scene.at('mqtt'), 'device'),
               'stomp': Stomp(scene.at('stomp'), login='guest', passcode='guest')}
    for key, client in clients.items():
        peer = ':%d ->' % client.socket.getsockname()[1]
        scene.await_text('connections', peer)
        scene.names[key] = next(quoted(row['name']) for row in scene.admin('GET', 'connections')
                                if peer in row['name'])
    return clients


def add_broken_link(scene):
    """Its upstream is this broker, which refuses the login."""
    scene.admin('PUT', 'exchanges/other/broken', {'type': 'fanout', 'durable': True})
    scene.admin('PUT', 'policies/other/broken', {
        'pattern': '^broken$', 'definition': {'federation-upstream': 'other-unused'}})
    scene.await_text('federation-links/state/down', '"error"')


def complete(scene):
    """Returns the clients, which must stay connected."""
    scene.admin('PUT', 'vhosts/typed', {'default_queue_type': 'quorum'})
    add_queues(scene)
    clients = add_clients(scene)
    add_broken_link(scene)
    scene.names['link'] = quoted(scene.admin('GET', 'federation-links/%2F')[0]['id'])
    for name in QUEUES:
        for text in f'{name}-consumer', '"message_stats"', '"messages_ready": 3':
            scene.await_text(f'queues/%2F/{name}', text)
    for path in ('exchanges/%2F/app.x', 'vhosts/%2F', 'overview',
                 'channels/{worker}%20(1)'.format(**scene.names)):
        scene.await_text(path, '"message_stats"')
    for key in 'worker', *clients:
        scene.await_text('connections/' + scene.names[key], '"recv_oct_details"')
    scene.await_text('nodes', '"mem_used_details"')
    return clients


def add_stream_client(scene):
    """It publishes to a stream, consumes it and stores an offset."""
    client = Stream(scene.at('stream'), name='streamer')
    client.create('log')
    client.declare(0, 'log', 'writer')
    client.publish(0, [1])
    client.subscribe(0, 'log', options={'name': 'reader'})
    client.store('reader', 'log', 0)
    for path, text in (('publishers', '"confirmed": 1'), ('consumers', '"consumed": 1'),
                       ('connections', '"recv_oct_details"'), ('%2F/log/tracking', 'reader')):
        scene.await_text('stream/' + path, text)
    scene.names['streamer'] = quoted(scene.admin('GET', 'stream/connections')[0]['name'])
    return client


def lines(text):
    return [(line.strip(), None) for line in text.strip().splitlines()]


def life_of(path, body):
    return [(f'PUT {path}', body), (f'PUT {path} again', body), (f'GET {path}', None),
            (f'DELETE {path}', None), (f'DELETE {path} again', None), (f'GET {path} gone', None)]


# A request is "METHOD path [note]" and its body. {...} is a name from the scene.
READS = lines('''
    GET overview
    GET version
    GET cluster-name
    GET whoami
    GET extensions
    GET auth
    GET auth/attempts/{node}
    GET auth/attempts/{node}/source
    GET auth/hash_password/word
    GET config/effective
    GET nodes
    GET nodes/{node}
    GET nodes/{node}?memory=true&columns=name,memory
    GET nodes/{node}?binary=true&columns=name,binary
    GET nodes/{node}/memory
    GET nodes/{node}/memory/relative
    GET nodes/{node}/memory/ets
    GET nodes/{node}/memory/ets/relative
    GET nodes/{node}/memory/ets/rabbit
    GET nodes/{node}/memory/ets/rabbit/relative
    GET nodes/none@none
    GET nodes/none@none/memory
    GET feature-flags
    GET deprecated-features
    GET deprecated-features/used
    GET definitions
    GET all-configuration?columns=vhosts
    GET definitions/%2F
    GET definitions/none
    GET parameters
    GET parameters/shovel
    GET parameters/federation-upstream/%2F
    GET parameters/shovel/%2F/home-shovel
    GET global-parameters
    GET policies
    GET policies/%2F
    GET operator-policies
    GET operator-policies/%2F
    GET vhost-limits
    GET vhost-limits/%2F
    GET user-limits
    GET user-limits/resident
    GET vhosts
    GET vhosts/%2F
    GET vhosts/%2F/permissions
    GET vhosts/%2F/topic-permissions
    GET vhosts/%2F/connections
    GET vhosts/%2F/channels
    GET users
    GET users/without-permissions
    GET users/resident
    GET users/resident/permissions
    GET users/resident/topic-permissions
    GET permissions
    GET topic-permissions
    GET topic-permissions/%2F/resident/amq.topic
    GET connections
    GET connections?page=1&columns=name
    GET connections/none
    GET connections/username/resident
    GET connections/{worker}
    GET connections/{worker}/channels
    GET connections/{worker}/sessions
    GET connections/{amqp10}
    GET connections/{amqp10}/sessions
    GET connections/{mqtt}
    GET connections/{stomp}
    GET channels
    GET channels/{worker}%20(1)
    GET channels/none
    GET consumers
    GET consumers/%2F
    GET exchanges
    GET exchanges/%2F
    GET exchanges/%2F/app.x
    GET exchanges/%2F/home-federated
    GET exchanges/%2F/home-exchange/bindings/source
    GET exchanges/%2F/home-target/bindings/destination
    GET queues
    GET queues?page=1&columns=name
    GET queues/detailed
    GET queues/%2F
    GET queues/%2F?disable_stats=true&enable_queue_totals=true
    GET queues/%2F/classic
    GET queues/%2F/quorum
    GET queues/%2F/exclusive
    GET queues/%2F/classic/bindings
    GET queues/quorum/%2F/quorum/status
    GET queues/quorum/%2F/classic/status
    GET queues/quorum/%2F/none/status
    GET bindings
    GET bindings/%2F
    GET bindings/%2F/e/home-exchange/e/home-target
    GET bindings/%2F/e/home-exchange/q/home-queue/home-key
    GET shovels
    GET shovels/%2F
    GET shovels/vhost/%2F/home-shovel
    GET shovels/vhost/%2F/none
    GET federation-links
    GET federation-links/%2F
    GET federation-links/state/down
    GET federation-links/other/state/down
''') + [(f'GET bindings/%2F/e/{name}/q/bound', None) for name in [*BINDING_ARGUMENTS, 'typed']]

CHECKS = lines('''
    GET aliveness-test/%2F
    GET healthchecks/node
    GET healthchecks/node/{node}
    GET health/checks/alarms
    GET health/checks/local-alarms
    GET health/checks/metadata-store/initialized
    GET health/checks/metadata-store/initialized/with-data
    GET health/checks/certificate-expiration/1/days
    GET health/checks/certificate-expiration/1/eons
    GET health/checks/port-listener/{port}
    GET health/checks/port-listener/1
    GET health/checks/port-listener/none
    GET health/checks/protocol-listener/amqp
    GET health/checks/protocol-listener/AMQP1_0,mqtt3.1.1,stomp12,ui,cli
    GET health/checks/protocol-listener/amqp,none
    GET health/checks/protocol-listener/none
    GET health/checks/virtual-hosts
    GET health/checks/quorum-queues-without-elected-leaders/all-vhosts/
    GET health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/q
    GET health/checks/quorum-queues-without-elected-leaders/vhost/%2F/
    GET health/checks/quorum-queues-without-elected-leaders/vhost/%2F/pattern/q
    GET health/checks/quorum-queues-without-elected-leaders/vhost/none
    GET health/checks/node-is-quorum-critical
    GET health/checks/is-in-service
    GET health/checks/below-node-connection-limit
    GET health/checks/ready-to-serve-clients
    GET health/checks/reached-target-cluster-size
''')

POLICY = {'pattern': '^none$', 'apply-to': 'queues', 'definition': {'max-length': 1}}
PUBLISH = {'routing_key': 'k', 'properties': {}, 'payload': '1', 'payload_encoding': 'string'}
GET = {'count': 1, 'ackmode': 'ack_requeue_true', 'encoding': 'auto'}
PROTECTED = {'name': 'spare', 'metadata': {'protected_from_deletion': True}}
CHANGES = [
    *life_of('users/spare', {'password': 'x', 'tags': 'management'}),
    ('PUT users/spare anew', {'password': 'x', 'tags': ''}),
    *life_of('permissions/%2F/spare', EVERYTHING),
    *life_of('topic-permissions/%2F/spare', {'exchange': 'amq.topic', 'write': '', 'read': ''}),
    ('PUT topic-permissions/%2F/resident/amq.topic',
     {'exchange': 'amq.topic', 'write': 'a', 'read': ''}),
    ('DELETE topic-permissions/%2F/resident/amq.topic', None),
    ('PUT user-limits/spare/max-channels', {'value': 9}),
    ('DELETE user-limits/spare/max-channels', None),
    ('POST users/bulk-delete', {'users': ['spare']}),
    *life_of('vhosts/spare', {'description': 'd', 'tags': 'a,b', 'default_queue_type': 'quorum'}),
    ('POST vhosts/spare/deletion/protection gone', None),
    ('DELETE vhosts/spare/deletion/protection gone', None),
    ('POST definitions of a protected vhost', {'vhosts': [PROTECTED]}),
    ('DELETE vhosts/spare protected by an import', None),
    ('DELETE vhosts/spare/deletion/protection', None),
    ('POST vhosts/spare/deletion/protection', None),
    ('PUT vhosts/spare protected', {'description': 'still protected'}),
    ('POST definitions that do not mention it', {'vhosts': [{'name': 'spare'}]}),
    ('GET vhosts/spare?columns=protected_from_deletion,metadata', None),
    ('GET definitions?columns=vhosts with a protected vhost', None),
    ('DELETE vhosts/spare protected', None),
    ('POST definitions that remove it',
     {'vhosts': [PROTECTED | {'metadata': {'protected_from_deletion': False}}]}),
    ('DELETE vhosts/spare unprotected', None),
    ('POST vhosts/%2F/start/{node}', None),
    ('PUT vhost-limits/%2F/max-connections', {'value': 9999}),
    ('DELETE vhost-limits/%2F/max-connections', None),
    *life_of('policies/%2F/spare', POLICY),
    ('PUT policies/%2F/spare with priority 1.0', POLICY | {'priority': 1.0}),
    ('PUT policies/%2F/spare with priority 1.5', POLICY | {'priority': 1.5}),
    ('POST definitions with priority 0.0',
     {'policies': [POLICY | {'vhost': '/', 'name': 'imported', 'priority': 0.0}]}),
    ('GET policies/%2F/imported', None),
    *life_of('operator-policies/%2F/spare', POLICY),
    *life_of('global-parameters/spare', {'value': 1}),
    *life_of('parameters/federation-upstream/%2F/spare', {'value': {'uri': 'amqp:///%2F'}}),
    *life_of('exchanges/%2F/spare', {'type': 'topic', 'durable': True}),
    ('PUT exchanges/%2F/spare of an unknown type', {'type': 'none'}),
    ('PUT queues/%2F/spare', {'durable': True}),
    ('PUT queues/%2F/spare again', {'durable': True}),
    ('PUT queues/%2F/spare differently', {'durable': False}),
    ('POST bindings/%2F/e/app.x/q/spare', {'routing_key': 'k'}),
    ('POST exchanges/%2F/app.x/publish', PUBLISH),
    ('POST exchanges/%2F/none/publish', PUBLISH),
    ('POST queues/%2F/classic/get', GET),
    ('POST queues/%2F/quorum/get', GET),
    ('POST queues/%2F/none/get', GET),
    ('DELETE bindings/%2F/e/app.x/q/spare/k', None),
    ('DELETE queues/%2F/spare/contents', None),
    ('POST queues/%2F/spare/actions', {'action': 'none'}),
    ('DELETE queues/%2F/spare', None),
    ('DELETE queues/%2F/spare again', None),
    ('DELETE queues/%2F/classic?if-unused=true', None),
    ('POST queues/quorum/%2F/quorum/replicas/add', {'node': 'none@none'}),
    ('DELETE queues/quorum/%2F/quorum/replicas/delete', {'node': 'none@none'}),
    ('POST queues/quorum/replicas/on/{node}/grow',
     {'strategy': 'all', 'vhost_pattern': '^none$', 'queue_pattern': '^none$'}),
    ('DELETE queues/quorum/replicas/on/{node}/shrink', None),
    ('POST rebalance/queues', {}),
    ('POST all-configuration', {}),
    ('POST definitions/%2F', {}),
    ('PUT cluster-name', {'name': 'compared'}),
    ('PUT feature-flags/quorum_queue/enable', {}),
    ('PUT feature-flags/none/enable', {}),
    ('POST login', None),
    ('DELETE shovels/vhost/other/other-shovel', None),
    ('DELETE shovels/vhost/%2F/home-shovel/restart', None),
    ('DELETE federation-links/vhost/%2F/{link}/{node}/restart', None),
    ('DELETE auth/attempts/{node}', None),
    ('DELETE auth/attempts/{node}/source', None),
    ('DELETE connections/{worker}', None),
    ('DELETE connections/username/none', None),
    ('DELETE reset/{node}', None),
    ('DELETE reset', None),
]

# Asked last, after add_stream_client().
STREAMS = [*lines('''
    GET stream/connections
    GET stream/connections/%2F
    GET stream/connections/%2F/{streamer}
    GET stream/connections/%2F/none
    GET stream/connections/%2F/{streamer}/publishers
    GET stream/connections/%2F/{streamer}/consumers
    GET stream/publishers
    GET stream/publishers/%2F
    GET stream/publishers/%2F/log
    GET stream/consumers
    GET stream/consumers/%2F
    GET stream/%2F/log/tracking
    DELETE stream/connections/%2F/{streamer}'''),
           ('PUT stream/super-streams/%2F/parts', {'partitions': 1})]
