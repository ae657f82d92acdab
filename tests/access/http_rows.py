"""The HTTP rows of the access table. The virtual host in a path is always /."""

import json
import re

import pika

from people import ANONYMOUS, GRANTS, TAGS, users_of
from scene import EVERYTHING, RESIDENT, VHOSTS, Outcome, Row, quoted
from support.checks import Wrong
from support.mqtt_wire import Mqtt
from support.paths import TESTS
from support.stream_wire import Stream

# What a response may give away. See Scene.populate().
MARKERS = [f'{word}-{kind}' for word in VHOSTS for kind in (
    'queue', 'exchange', 'key', 'consumer', 'client', 'policy', 'operator', 'shovel', 'upstream',
    'secret')] + ['"other"', '"resident"', RESIDENT[1], '1987654301', '1987654302', '1987654303',
                  'global-value', '"password_hash"', '"listeners"', '"configure"']
DURABLE = {'durable': True}
QUORUM = {'x-queue-type': 'quorum'}
DURABLE_MESSAGE = pika.BasicProperties(delivery_mode=2)
POLICY = {'pattern': '^none$', 'apply-to': 'queues', 'definition': {'max-length': 1}}
TOPICS = {'exchange': 'amq.topic', 'write': '', 'read': ''}
NEW_USER = {'password': 'x', 'tags': ''}


def registered_routes():
    """Each "METHOD /path/*" that the sources add to a router."""
    routes = set()
    for file in (TESTS.parent / 'broker').rglob('*.cc'):
        text = file.read_text(encoding='utf-8')
        for call in re.findall(r'\brouter\w*(?:\.|->)add(?:_scan|_listing)?\(\s*([^;]*);', text):
            found = re.match(r'\{"([A-Z]+)",\s*(\w*)[ +]*(?:"([^"]*)")?,', call)
            if not found:
                raise Wrong(f'{file.name}: cannot read the route in {call}')
            method, variable, rest = found.groups('')
            prefixes = ['']
            if variable:
                value = re.search(rf'\b{variable} [=:] ([^;\n]*("|metrics_path)[^;\n]*)', text)[1]
                prefixes = ['/metrics'] if 'metrics_path' in value else re.findall('"(.*?)"', value)
            if not prefixes:
                raise Wrong(f'{file.name}: cannot read the path in {call}')
            routes.update(f'{method} {prefix}{rest}' for prefix in prefixes)
    return {re.sub(r'\{\w+\}', '*', route) for route in routes}


def row(request, body=None, *, note='', undo=(), also=(), **more):
    """In `request`, <...> is an open part of the route and {...} a name from the scene.

    `undo` are an administrator's requests that restore the state. `also` are the error statuses
    that only a caller who passed the access checks gets.
    """
    method, _, target = request.partition(' ')
    path = re.sub('[<>]', '', target)

    def attempt(scene, user):
        names = scene.names | {'user': user.name}
        status, text = scene.request(None if user == ANONYMOUS else user.login, method,
                                     path.format(**names), body(scene) if callable(body) else body)
        if status >= 500 and status not in also:
            raise Wrong(f'{request} as {user.name}: {status} {text}')
        shown = [marker for marker in MARKERS if marker in text and marker not in path]
        if path == 'overview' and status == 200:
            everywhere = len(scene.admin('GET', 'exchanges'))
            shown += ['all-totals'] * (json.loads(text)['object_totals']['exchanges'] == everywhere)
        return Outcome(status < 300 or status in also, shown)

    def prepare(scene):
        for step in undo:
            step(scene) if callable(step) else scene.admin(*step)

    route = re.sub('<.*?>', '*', target if target[0] == '/' else '/api/' + target)
    return Row(f'{method} {path} {note}'.strip(), attempt, prepare, route=f'{method} {route}',
               **more)


def rows(requests, **more):
    return [row(line.strip(), **more) for line in requests.strip().splitlines()]


def put_and_delete(target, body, *needed):
    path = re.sub('[<>]', '', target)
    return [row('PUT ' + target, body, undo=[*needed, ('DELETE', path)]),
            row('DELETE ' + target, undo=[*needed, ('PUT', path, body)])]


READS = rows('''
    GET overview
    GET version
    GET whoami
    GET extensions
    GET auth
    GET cluster-name
    GET nodes
    GET nodes/<{node}>
    GET nodes/<{node}>/memory
    GET nodes/<{node}>/memory/relative
    GET auth/attempts/<{node}>
    GET auth/attempts/<{node}>/source
    GET auth/hash_password/<word>
    GET feature-flags
    GET deprecated-features
    GET deprecated-features/used
    GET health/checks/alarms
    GET health/checks/local-alarms
    GET health/checks/virtual-hosts
    GET health/checks/certificate-expiration/<1>/<days>
    GET health/checks/port-listener/<{port}>
    GET health/checks/protocol-listener/<amqp>
    GET health/checks/node-is-quorum-critical
    GET health/checks/quorum-queues-without-elected-leaders/all-vhosts
    GET health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/<q>
    GET health/checks/quorum-queues-without-elected-leaders/vhost/<%2F>
    GET health/checks/quorum-queues-without-elected-leaders/vhost/<%2F>/pattern/<q>
    GET health/checks/is-in-service
    GET health/checks/below-node-connection-limit
    GET health/checks/ready-to-serve-clients
    GET health/checks/reached-target-cluster-size
    GET health/checks/metadata-store/initialized
    GET health/checks/metadata-store/initialized/with-data
    GET healthchecks/node
    GET healthchecks/node/<{node}>
    GET users
    GET users/without-permissions
    GET users/<resident>
    GET users/<{user}>
    GET users/<resident>/permissions
    GET users/<resident>/topic-permissions
    GET user-limits
    GET user-limits/<resident>
    GET permissions
    GET permissions/<%2F>/<resident>
    GET topic-permissions
    GET topic-permissions/<%2F>/<resident>
    GET topic-permissions/<%2F>/<resident>/<amq.topic>
    GET vhosts
    GET vhosts/<%2F>
    GET vhosts/<%2F>/permissions
    GET vhosts/<%2F>/topic-permissions
    GET vhosts/<%2F>/connections
    GET vhosts/<%2F>/channels
    GET vhost-limits
    GET vhost-limits/<%2F>
    GET policies
    GET policies/<%2F>
    GET policies/<%2F>/<home-policy>
    GET operator-policies
    GET operator-policies/<%2F>
    GET operator-policies/<%2F>/<home-operator>
    GET parameters
    GET parameters/<shovel>
    GET parameters/<federation-upstream>/<%2F>
    GET parameters/<shovel>/<%2F>/<home-shovel>
    GET parameters/<vhost-limits>/<%2F>/<limits>
    GET global-parameters
    GET global-parameters/<setting>
    GET definitions
    GET all-configuration
    GET definitions/<%2F>
    GET shovels
    GET shovels/<%2F>
    GET shovels/vhost/<%2F>/<home-shovel>
    GET federation-links
    GET federation-links/state/down
    GET federation-links/<%2F>
    GET federation-links/<%2F>/state/down
    GET connections
    GET connections/<{home}>
    GET connections/<{home}>/channels
    GET connections/username/<resident>
    GET connections/username/<{user}>
    GET channels
    GET channels/<{home}%20(1)>
    GET consumers
    GET consumers/<%2F>
    GET queues
    GET queues/detailed
    GET queues/<%2F>
    GET exchanges
    GET exchanges/<%2F>
    GET exchanges/<%2F>/<home-exchange>/bindings/source
    GET exchanges/<%2F>/<home-target>/bindings/destination
    GET bindings
    GET bindings/<%2F>
    GET bindings/<%2F>/e/<home-exchange>/q/<home-queue>
    GET bindings/<%2F>/e/<home-exchange>/e/<home-target>
    GET bindings/<%2F>/e/<home-exchange>/q/<home-queue>/<home-key>
    GET bindings/<%2F>/e/<home-exchange>/e/<home-target>/<home-key>
    GET /
''')


def open_victim(scene):
    scene.open('victim', ('victim', 'x'))


def open_stream_client(scene):
    """The resident's connection of the stream protocol, with a publisher and a consumer."""
    client = scene.streamer = Stream(scene.at('stream'), RESIDENT, name='home-client-stream')
    client.create('home-queue-log')
    client.declare(0, 'home-queue-log')
    client.join(0, 'home-queue-log', 'home-consumer')
    client.answer(client.update()[0])
    scene.names['streamer'] = quoted('%s:%d -> %s:%d' % (*client.socket.getsockname(),
                                                         *client.socket.getpeername()))


def find_link(scene):
    """Ringtail's `instance` tells the restarted link from the one that is still ending."""
    def runs_again():
        for link in scene.admin('GET', 'federation-links/%2F'):
            if link['status'] == 'running' and link.get('instance') != scene.names.get('run', ''):
                scene.names.update(link=quoted(link['id']), run=link.get('instance', ''))
                return True
        return False
    scene.broker.await_that('the federation link runs', runs_again, 60)


def put_spare_shovel(scene):
    scene.put_shovel('/', 'spare')


def shovel_to(vhost):
    return {'value': {'src-uri': 'amqp:///%2F', 'src-queue': 'shovelled',
                      'dest-uri': 'amqp:///' + vhost, 'dest-queue': 'nowhere'}}


VICTIM = [('PUT', 'users/victim', NEW_USER), ('PUT', 'permissions/%2F/victim', EVERYTHING)]
NO_SPARE_SHOVEL = ('DELETE', 'parameters/shovel/%2F/spare')
CHANGES = [
    *put_and_delete('users/<spare>', NEW_USER),
    row('POST users/bulk-delete', {'users': ['spare']}, undo=[('PUT', 'users/spare', NEW_USER)]),
    *put_and_delete('permissions/<%2F>/<spare>', EVERYTHING, ('PUT', 'users/spare', NEW_USER)),
    *put_and_delete('topic-permissions/<%2F>/<spare>', TOPICS),
    row('PUT topic-permissions/<%2F>/<spare>/<amq.topic>', TOPICS),
    row('DELETE topic-permissions/<%2F>/<spare>/<amq.topic>',
        undo=[('PUT', 'topic-permissions/%2F/spare', TOPICS)]),
    *put_and_delete('user-limits/<spare>/<max-channels>', {'value': 9}),
    *put_and_delete('vhosts/<spare>', {}),
    row('POST vhosts/<%2F>/start/<{node}>'),
    row('POST vhosts/<other>/deletion/protection', {}),
    row('DELETE vhosts/<other>/deletion/protection',
        undo=[('POST', 'vhosts/other/deletion/protection', {})]),
    row('GET queues/quorum/<%2F>/<replicated>/status',
        undo=[('PUT', 'queues/%2F/replicated', DURABLE | {'arguments': QUORUM})]),
    *put_and_delete('vhost-limits/<%2F>/<max-connections>', {'value': 9999}),
    row('PUT parameters/<vhost-limits>/<%2F>/<limits>', {'value': {'max-queues': 9999}}),
    *put_and_delete('policies/<%2F>/<spare>', POLICY),
    *put_and_delete('operator-policies/<%2F>/<spare>', POLICY),
    row('PUT parameters/<operator_policy>/<%2F>/<spare>', {'value': POLICY | {'priority': 0}}),
    *put_and_delete('global-parameters/<spare>', {'value': 1}),
    *put_and_delete('parameters/<federation-upstream>/<%2F>/<spare>',
                    {'value': {'uri': 'amqp:///%2F'}}),
    row('PUT parameters/<federation-upstream>/<%2F>/<spare>', {'value': {'uri': 'amqp:///other'}},
        note='from another vhost', undo=[('DELETE', 'parameters/federation-upstream/%2F/spare')]),
    row('PUT parameters/<shovel>/<%2F>/<spare>', shovel_to('%2F'), undo=[NO_SPARE_SHOVEL]),
    row('PUT parameters/<shovel>/<%2F>/<spare>', shovel_to('other'), note='to another vhost',
        undo=[NO_SPARE_SHOVEL], nobody=True),
    row('DELETE shovels/vhost/<%2F>/<spare>/restart', undo=[put_spare_shovel]),
    row('DELETE shovels/vhost/<%2F>/<spare>', undo=[put_spare_shovel]),
    row('DELETE federation-links/vhost/<%2F>/<{link}>/<{node}>/restart', undo=[find_link]),
    row('PUT cluster-name', {'name': 'table'}),
    row('POST definitions', {}),
    row('POST all-configuration', {}),
    row('POST definitions/<%2F>', {}),
    row('PUT feature-flags/<quorum_queue>/enable', {}),
    row('DELETE auth/attempts/<{node}>'),
    row('DELETE auth/attempts/<{node}>/source'),
    row('DELETE connections/<{victim}>', undo=[*VICTIM, open_victim]),
    row('DELETE connections/username/<victim>', undo=[open_victim]),
    row('DELETE connections/username/<{user}>'),
    row('POST queues/<%2F>/<app.q>/actions', {'action': 'unknown'}, also=[400]),
    row('POST queues/quorum/<%2F>/<app.q>/replicas/add', {}, also=[400]),
    row('DELETE queues/quorum/<%2F>/<app.q>/replicas/delete', {}, also=[400]),
    row('POST queues/quorum/replicas/on/<{node}>/grow',
        {'strategy': 'all', 'vhost_pattern': '^none$', 'queue_pattern': '^none$'}),
    row('DELETE queues/quorum/replicas/on/<{node}>/shrink'),
    row('POST rebalance/queues', {}),
    row('DELETE reset/<{node}>'),
    row('DELETE reset'),
]


# --- routes that RabbitMQ 4.2.5 does not have; docs/reference/http-api.md states these rules ---

def everybody(_user, _rabbitmq):
    return True


def managers(user, _rabbitmq):
    return user.manager


def monitors(user, _rabbitmq):
    return user.monitor


def administrators(user, _rabbitmq):
    return user.administrator


def like(*names):
    return lambda _user, rabbitmq: all(map(rabbitmq, names))


def keep_deleted_queue(scene):
    scene.channel.queue_declare('home-queue.deleted', durable=True)
    scene.channel.basic_publish('', 'home-queue.deleted', b'x', DURABLE_MESSAGE)
    scene.admin('DELETE', 'queues/%2F/home-queue.deleted')
    scene.await_text('deleted-queues', 'home-queue.deleted')
    scene.names['deleted'] = next(one['id'] for one in scene.admin('GET', 'deleted-queues')
                                  if one['name'] == 'home-queue.deleted')


def retain_a_message(scene):
    with Mqtt(scene.at('mqtt'), login=('guest', 'guest')) as client:
        client.publish('kept', b'x', retain=True)
    scene.await_text('queues/%2F/amq.mqtt.retained', 'amq.mqtt.retained')


DELETED = 'deleted-queues/<%2F>/<home-queue.deleted>/<{deleted}>'
OWN = [
    row('GET auth/login-settings', rule=everybody),
    row('GET /page/<absent>', rule=everybody, also=[404]),
    *rows('''GET app
             GET health/checks/node-is-mirror-sync-critical''', rule=managers),
    *rows('''GET health/checks/queues
             GET health/checks/node-may-stop
             GET overview/samples
             GET nodes/<{node}>/decommission
             GET nodes/<{node}>/vm-memory-high-watermark
             GET rebalance/queues
             GET standby
             GET /metrics/
             GET /metrics/per-object
             GET /metrics/detailed''', rule=monitors),
    *rows('''GET nodes/<absent>/removal
             GET standby/<%2F>''', rule=monitors, also=[404]),
    *rows('''GET app/certificates
             GET app/cipher-suites
             GET app/log
             GET app/process
             GET cookies
             GET app/resolver
             GET app/resolver/<ipv4>/<127.0.0.1>
             GET app/shards
             GET nodes/<{node}>/environment
             POST app/log/reopen
             POST app/listeners/resume
             GET app/drain
             POST app/revive
             PUT app/login-sources
             DELETE app/login-sources
             DELETE rebalance/queues
             POST queues/acknowledge-losses''', rule=administrators),
    # These requests are incomplete, or not possible now, so that they change nothing.
    *rows('''PUT app/plugins
             POST app/reset
             POST app/force-reset
             POST app/force-boot
             POST app/join
             POST auth/explain
             DELETE nodes/<absent>
             PUT nodes/<absent>/decommission
             DELETE nodes/<absent>/decommission
             PUT nodes/<{node}>/log-level
             PUT nodes/<{node}>/disk-free-limit
             PUT nodes/<{node}>/vm-memory-high-watermark
             PUT standby/<%2F>
             DELETE standby/<%2F>
             POST standby/<%2F>/promote
             POST standby/<%2F>/resume
             POST queues/<%2F>/<absent>/promote
             POST queues/<%2F>/<absent>/acknowledge-loss
             POST queues/<%2F>/<absent>/import''', rule=administrators, also=[400, 404]),
    # No administrator tries these: they would end the run.
    *rows('''POST app/stop
             POST app/start
             POST app/quit
             POST app/drain
             POST app/listeners/suspend''', rule=administrators, nobody=True,
          only=lambda user: not user.administrator),
    *rows('''POST shovels/vhost/<%2F>/<home-shovel>/pause
             POST shovels/vhost/<%2F>/<home-shovel>/start
             POST federation-upstreams/<%2F>/<home-unused>/pause
             POST federation-upstreams/<%2F>/<home-unused>/start''',
          rule=like('DELETE parameters/federation-upstream/%2F/spare')),
    row('GET queue-settings', rule=managers),
    row('GET flow-problems', rule=managers),
    *rows('''GET usage
             GET unacknowledged''', rule=managers),
    *rows('''GET flow-problems/<%2F>
             GET usage/<%2F>
             GET unacknowledged/<%2F>
             GET queues/<%2F>/<home-queue>/explanation''', rule=like('GET queues/%2F')),
    row('GET backup/queues', rule=administrators),
    row('GET backup/queues/<%2F>/<home-queue>', rule=administrators, also=[400]),
    row('GET backup/queues/<%2F>/<home-queue>/messages', rule=administrators),
    *rows('''PUT backup/queues/<%2F>/<absent>
             POST backup/queues/<%2F>/<absent>/messages
             GET backup/queues/<%2F>/<home-queue>/history
             GET backup/queues/<%2F>/<home-queue>/history/end
             GET backup/queues/<%2F>/<home-queue>/import
             POST backup/queues/<%2F>/<absent>/import
             GET backup/queues/<%2F>/<home-queue>/stream
             PUT backup/queues/<%2F>/<absent>/stream''', rule=administrators, also=[400]),
    row('GET stream/<%2F>/<home-queue>/tracking', rule=like('GET queues/%2F'), also=[400]),
    row('GET stream/connections', rule=managers, undo=[open_stream_client]),
    *rows('''GET stream/publishers
             GET stream/consumers''', rule=managers),
    *rows('''GET stream/connections/<%2F>
             GET stream/publishers/<%2F>
             GET stream/publishers/<%2F>/<home-queue-log>
             GET stream/consumers/<%2F>''',
          rule=lambda user, _: user.monitor or user.manager and user.member),
    *rows('''GET stream/connections/<%2F>/<{streamer}>
             GET stream/connections/<%2F>/<{streamer}>/publishers
             GET stream/connections/<%2F>/<{streamer}>/consumers''',
          rule=like('GET connections/{home}')),
    row('GET connections/<{home}>/sessions', rule=like('GET connections/{home}'), also=[400]),
    row('POST stream/<%2F>/<home-queue-log>/groups/<home-consumer>/activate',
        rule=lambda user, _: user.manager and user.may('configure', 'home-queue-log')),
    row('DELETE stream/connections/<%2F>/<{streamer}>', rule=administrators,
        undo=[open_stream_client]),
    row('GET deleted-queues', rule=managers, undo=[keep_deleted_queue]),
    row('GET deleted-queues/<%2F>', rule=managers),
    row('GET ' + DELETED, rule=like('GET queues/%2F')),
    row(f'POST {DELETED}/restore', {'destination': 1}, rule=administrators, also=[400]),
    row('DELETE ' + DELETED, rule=administrators, undo=[keep_deleted_queue]),
    row('DELETE queues/<%2F>/<amq.mqtt.retained>', undo=[retain_a_message],
        rule=lambda user, _: user.administrator and user.may('configure', 'amq.mqtt.retained')),
]


# --- routes that depend on resource and topic permissions ---

def publish(exchange, key, note='', nobody=False, **properties):
    return row(f'POST exchanges/<%2F>/<{exchange}>/publish',
               {'properties': properties, 'routing_key': key, 'payload': 'x',
                'payload_encoding': 'string'}, note=f'{key} {note}', nobody=nobody)


def binding(source, kind, destination, key):
    target = f'bindings/<%2F>/e/<{source}>/{kind}/<{destination}>'
    path, body = re.sub('[<>]', '', target), {'routing_key': key}
    return [row('POST ' + target, body, note=key),
            row(f'DELETE {target}/<{key}>', undo=[('POST', path, body)])]


def moving(request, body=None, **more):
    def await_end(scene):
        scene.broker.await_that('the moves end', lambda: all(
            move['ended_at'] for move in scene.admin('GET', 'queues/%2F/private.q/moves')))
    return row(request, body, undo=[await_end], **more)


GET = {'count': 1, 'ackmode': 'ack_requeue_true', 'encoding': 'auto'}
DEAD_LETTERS = {'x-dead-letter-exchange': 'private.x'}
PARTITIONS = {'partitions': 1}
READER = like('POST queues/%2F/private.q/get')
MOVER = like('POST queues/%2F/private.q/get', 'POST exchanges/%2F/amq.default/publish nowhere')
RESOURCES = [
    row('GET queues/<%2F>/<home-queue>'),
    row('GET queues/<%2F>/<home-queue>/bindings'),
    row('GET exchanges/<%2F>/<home-exchange>'),
    row('GET aliveness-test/<%2F>'),
    # The queue is no stream, which only a user who may read it is told.
    row('PUT stream/<%2F>/<private.q>/tracking/offsets/<name>', {'offset': 0}, rule=READER,
        also=[400]),
    row('DELETE stream/<%2F>/<private.q>/tracking/offsets/<name>', rule=READER, also=[400]),
    row('PUT stream/super-streams/<%2F>/<private.super>', PARTITIONS,
        undo=[('DELETE', 'stream/super-streams/%2F/private.super')],
        rule=lambda user, _: user.manager and all(
            user.may(kind, 'private.super') for kind in ('configure', 'write', 'read'))),
    row('DELETE stream/super-streams/<%2F>/<private.doomed>',
        undo=[('DELETE', 'stream/super-streams/%2F/private.doomed'),
              ('PUT', 'stream/super-streams/%2F/private.doomed', PARTITIONS)],
        rule=like('DELETE queues/%2F/private.new')),
    *put_and_delete('queues/<%2F>/<private.new>', DURABLE),
    row('PUT queues/<%2F>/<app.q>', DURABLE),
    row('PUT queues/<%2F>/<app.new>', DURABLE | {'arguments': DEAD_LETTERS},
        note='with dead letters', undo=[('DELETE', 'queues/%2F/app.new')]),
    *put_and_delete('exchanges/<%2F>/<private.new>', DURABLE | {'type': 'direct'}),
    row('PUT exchanges/<%2F>/<app.new>',
        {'type': 'direct', 'arguments': {'alternate-exchange': 'private.x'}},
        note='with an alternate', undo=[('DELETE', 'exchanges/%2F/app.new')]),
    row('DELETE queues/<%2F>/<private.q>/contents'),
    row('POST queues/<%2F>/<private.q>/get', GET),
    row('POST queues/<%2F>/<app.q>/get', GET),
    publish('private.x', 'nowhere'),
    publish('amq.default', 'nowhere'),
    publish('amq.topic', 'public.b'),
    publish('amq.topic', 'secret.b'),
    publish('amq.topic', 'public.b', 'with CC', headers={'CC': ['secret.b']}),
    publish('amq.topic', 'public.b', 'with BCC', headers={'BCC': ['secret.b']}),
    publish('app.x', 'nowhere', 'as another', nobody=True, user_id='resident'),
    *binding('private.x', 'q', 'app.q', 'b'),
    *binding('app.x', 'e', 'private.x', 'b'),
    *binding('amq.topic', 'q', 'app.q', 'secret.c'),
    row('POST bindings/<%2F>/e/<amq.topic>/e/<app.x>', {'routing_key': 'secret.c'}),
    row('GET queues/<%2F>/<private.q>/messages', rule=READER),
    # The exchange delays nothing, which only a user with the permission is told.
    row('GET exchanges/<%2F>/<private.x>/delayed', also=[400],
        rule=lambda user, _: user.manager and user.may('read', 'private.x')),
    row('POST exchanges/<%2F>/<private.x>/delayed/cancel', {'message_id': 'a'}, also=[400],
        rule=like('PUT exchanges/%2F/private.new')),
    row('GET queues/<%2F>/<private.q>/moves', rule=READER),
    moving('POST queues/<%2F>/<private.q>/move', {'destination': 'app.q'}, rule=MOVER),
    moving('POST queues/<%2F>/<private.q>/redrive', {}, rule=MOVER),
    *rows('''GET queues/<%2F>/<private.q>/moves/<absent>
             DELETE queues/<%2F>/<private.q>/moves/<absent>''', rule=READER, also=[404]),
    row('POST queues/<%2F>/<private.new>/arguments', {'set': {'x-max-length': 9}},
        rule=like('PUT queues/%2F/private.new'), undo=[('DELETE', 'queues/%2F/private.new'),
                                                       ('PUT', 'queues/%2F/private.new', DURABLE)]),
    *rows('''PUT queues/<%2F>/<private.q>/pause
             PUT queues/<%2F>/<private.q>/resume''', rule=like('PUT queues/%2F/private.new'),
          undo=[('PUT', 'queues/%2F/private.q/resume')]),
    row('POST queues/<%2F>/<app.new>/arguments', {'set': DEAD_LETTERS},
        rule=like('PUT queues/%2F/app.new with dead letters'),
        undo=[('DELETE', 'queues/%2F/app.new'), ('PUT', 'queues/%2F/app.new', DURABLE)]),
]

# The last rows of `http` reset the statistics, which the listings need.
SECTIONS = {
    'http_resources': (users_of(TAGS[1:], GRANTS), RESOURCES),
    'http': (users_of(TAGS, ['outsider', 'nothing', 'cwr'], ANONYMOUS), READS + CHANGES + OWN),
}
