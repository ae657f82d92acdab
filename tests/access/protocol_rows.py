"""The rows of the access table for AMQP 0-9-1, AMQP 1.0, MQTT, STOMP and the stream protocol."""

import contextlib
import functools

import pika
from proton import Described, symbol, ubyte, uint, ulong

from people import GRANTS, IMPERSONATOR, ROOT, User, users_of
from scene import Outcome, Row
from support import auth
from support import stream_wire
from support.amqp10_wire import (ATTACH, FLOW, SOURCE, TARGET, TRANSFER, Amqp10, data_section,
                                 decode, described, encode, serial)
from support.checks import Wrong
from support.mqtt_wire import PINGRESP, Mqtt, number_property, packet
from support.stomp_wire import Stomp, frame
from support.stream_wire import OK, Stream, string

# How the wire clients report an error or the end of the connection. A timeout is neither.
REFUSED = (Wrong, ConnectionError)
ARRIVAL = Outcome(None)
KEYS = ('public.a', 'secret.a')
DEAD_LETTERS = {'x-dead-letter-exchange': 'private.x'}


def unless_refused(attempt):
    @functools.wraps(attempt)
    def guarded(*arguments):
        try:
            return attempt(*arguments) is not False
        except REFUSED:
            return False
    return guarded


def by_arrival(attempt):
    """What counts is whether the message reaches a queue, whatever the sender is told."""
    def sent(scene, user):
        with contextlib.suppress(*REFUSED):
            attempt(scene, user)
        return ARRIVAL
    return sent


def step(method, *arguments, **options):
    """Calls a method of the administrator's channel."""
    return lambda scene: getattr(scene.channel, method)(*arguments, **options)


def new_queue(name):
    return step('queue_declare', name, durable=True)


def new_exchange(name):
    return step('exchange_declare', name, durable=True)


def like(*names):
    return lambda _user, rabbitmq: all(map(rabbitmq, names))


# --- AMQP 0-9-1 ---

def on_channel(scene, user, operation):
    try:
        return auth.reply_code(scene.connection_of(user), operation) == 200
    except auth.REFUSALS:
        return False


def method(name, *arguments, prepare=None, **options):
    words = [name, *(one for one in arguments if isinstance(one, str)), *options]
    return Row(' '.join(filter(None, words)), lambda scene, user: on_channel(
        scene, user, lambda on: getattr(on, name)(*arguments, **options)), prepare)


def publish(exchange, key, note='', nobody=False, **properties):
    def attempt(scene, user):
        on_channel(scene, user, lambda on: on.basic_publish(
            exchange, key, scene.message(user), pika.BasicProperties(**properties)))
    return Row(f'publish {exchange or "default"} {key} {note}'.strip(), by_arrival(attempt),
               nobody=nobody)


def commit_with_cc(scene, user):
    with contextlib.suppress(*auth.REFUSALS, pika.exceptions.AMQPChannelError), \
            auth.connect(scene.broker, *user.login) as connection:
        channel = connection.channel()
        channel.tx_select()
        # The first message is allowed, so a cached verdict on its key must not cover the second.
        channel.basic_publish('amq.topic', 'public.b', b'')
        channel.basic_publish('amq.topic', 'public.b', scene.message(user),
                              pika.BasicProperties(headers={'CC': ['secret.a']}))
        channel.tx_commit()


def bind_own_key(scene, user):
    return on_channel(scene, user, lambda on: on.queue_bind('app.q', 'amq.topic', user.name + '.a'))


def open_standby_link(scene, user):
    try:
        scene.broker.connect(1, credentials=pika.PlainCredentials(*user.login), stack_timeout=30,
                             client_properties={'capabilities': {'ringtail_standby': True}}).close()
    except auth.REFUSALS:
        return False
    return True


AMQP091 = [
    *(publish('amq.topic', key) for key in KEYS),
    *(publish('amq.topic', 'public.b', f'with {header} {key}', headers={header: ['public.c', key]})
      for header in ('CC', 'BCC') for key in KEYS),
    Row('commit with CC secret.a', by_arrival(commit_with_cc)),
    publish('app.x', 'k'), publish('private.x', 'k'), publish('', 'private.inbox'),
    publish('', 'nowhere', 'with CC', headers={'CC': ['private.inbox']}),
    publish('app.x', 'k', 'as another', nobody=True, user_id='resident'),
    *(Row(f'connect to {vhost}', lambda scene, user, vhost=vhost: auth.logs_in(
        scene.broker, *user.login, vhost), nobody=vhost != '/') for vhost in ('/', 'other')),
    Row('connect as a standby link', open_standby_link, rule=lambda user, _: user.administrator),
    method('queue_declare', 'app.q', durable=True),
    method('queue_declare', 'private.new', durable=True,
           prepare=step('queue_delete', 'private.new')),
    method('queue_declare', 'private.q', passive=True),
    method('queue_declare', '', exclusive=True),
    method('queue_declare', 'app.new', durable=True, arguments=DEAD_LETTERS,
           prepare=step('queue_delete', 'app.new')),
    method('queue_delete', 'private.new', prepare=new_queue('private.new')),
    method('queue_delete', 'private.absent'),
    method('queue_purge', 'private.q'),
    method('exchange_declare', 'private.x', durable=True),
    method('exchange_declare', 'private.x', passive=True),
    method('exchange_declare', 'app.new', arguments={'alternate-exchange': 'private.x'},
           prepare=step('exchange_delete', 'app.new')),
    method('exchange_delete', 'private.new', prepare=new_exchange('private.new')),
    *(method(name, *ends) for name in ('queue_bind', 'queue_unbind') for ends in (
        ('app.q', 'app.x', 'b'), ('private.q', 'app.x', 'b'), ('app.q', 'private.x', 'b'),
        ('app.q', 'amq.topic', 'public.d'), ('app.q', 'amq.topic', 'secret.d'))),
    Row("queue_bind to the user's key", bind_own_key),
    *(method(name, *ends) for name in ('exchange_bind', 'exchange_unbind') for ends in (
        ('private.x', 'app.x', 'b'), ('app.x', 'private.x', 'b'),
        ('app.x', 'amq.topic', 'secret.d'))),
    method('basic_get', 'private.q'),
    *(method('basic_consume', queue, print) for queue in ('app.q', 'private.q')),
]


# --- AMQP 1.0 ---

def send(address, note='', to=None, user_id=None, cc=None, subject=None, nobody=False):
    def attempt(scene, user):
        annotations = [Described(ulong(0x72), {symbol('x-cc'): ['public.c', cc]})] if cc else []
        with Amqp10(scene.at('amqp'), user.login) as client:
            client.attach(0, address)
            client.publish(0, encode(*annotations, described(0x73, None, user_id, to, subject))
                           + data_section(scene.message(user)))
    return Row(f'send {address or "to " + to} {note}'.strip(), by_arrival(attempt), nobody=nobody)


def link(address, receives):
    @unless_refused
    def attempt(scene, user):
        with Amqp10(scene.at('amqp'), user.login) as client:
            return client.attach(0, address, receives)[5 if receives else 6] is not None
    return Row(f'{"receive from" if receives else "attach to"} {address}', attempt)


def manage(verb, path, body=None, note='', prepare=None):
    @unless_refused
    def attempt(scene, user):
        with Amqp10(scene.at('amqp'), user.login) as client:
            for handle, receives in enumerate((False, True)):
                client.put(ATTACH, 'pair', uint(handle), receives, ubyte(1), ubyte(0),
                           described(SOURCE, '/management'), described(TARGET, '/management'),
                           None, None, uint(0), None, None, None, {symbol('paired'): True})
                client.counts[handle] = client.reply(ATTACH)[9]
                if not receives:
                    client.reply(FLOW)
            client.flow(1, 1)
            client.put(TRANSFER, uint(0), serial(client.next_delivery), b't', uint(0), True,
                       payload=encode(described(0x73, ulong(1), None, path, verb, '$me'),
                                      Described(ulong(0x77), body)))
            return int(decode(client.receive()[1])[0].value[3]) < 300
    return Row(f'{verb} {path} {note}'.strip(), attempt, prepare)


def manage_binding(source, queue, key):
    body = {'source': source, 'destination_queue': queue, 'binding_key': key, 'arguments': {}}
    return [manage('POST', '/bindings', body, f'{source} {queue} {key}'),
            manage('DELETE', f'/bindings/src={source};dstq={queue};key={key};args=',
                   prepare=step('queue_bind', queue, source, key))]


AMQP10 = [
    *(send('/exchanges/amq.topic/' + key) for key in KEYS),
    *(send(None, to='/exchanges/amq.topic/' + key) for key in KEYS),
    *(send('/exchanges/amq.topic/public.b', f'with x-cc {key}', cc=key) for key in KEYS),
    send(None, 'with x-cc secret.a', to='/exchanges/amq.topic/public.b', cc='secret.a'),
    send('/exchange/amq.topic', 'with the subject secret.a', subject='secret.a'),
    send('/topic/secret.a'), send('/exchanges/private.x/k'), send('/queues/private.inbox'),
    send(None, to='/exchanges/private.x/k'), send(None, to='/queues/private.inbox'),
    send('/exchanges/app.x/k', 'as another', user_id=b'resident', nobody=True),
    Row('connect', unless_refused(
        lambda scene, user: Amqp10(scene.at('amqp'), user.login).socket.close())),
    link('/exchanges/private.x', False), link('/queue/private.inbox', False),
    *(link(address, True) for address in (
        '/queues/app.q', '/queues/private.q', '/amq/queue/private.q', '/queue/private.q',
        '/topic/public.d', '/topic/secret.d', '/exchange/private.x/b')),
    manage('GET', '/queues/private.q'),
    manage('GET', '/bindings?src=private.x&dstq=app.inbox&key=k'),
    manage('PUT', '/queues/private.new', {}, prepare=step('queue_delete', 'private.new')),
    manage('PUT', '/queues/private.q', {}),
    manage('PUT', '/queues/app.new', {'arguments': DEAD_LETTERS}, 'with dead letters',
           step('queue_delete', 'app.new')),
    manage('DELETE', '/queues/private.new', prepare=new_queue('private.new')),
    manage('DELETE', '/queues/private.q/messages'),
    manage('PUT', '/exchanges/private.x', {'type': 'direct'}),
    manage('PUT', '/exchanges/app.new',
           {'type': 'direct', 'arguments': {'alternate-exchange': 'private.x'}},
           'with an alternate', step('exchange_delete', 'app.new')),
    manage('DELETE', '/exchanges/private.new', prepare=new_exchange('private.new')),
    *manage_binding('private.x', 'app.q', 'b'), *manage_binding('app.x', 'private.q', 'b'),
    *manage_binding('amq.topic', 'app.q', 'secret.d'),
]


# --- MQTT ---

def mqtt(scene, user, client_id=None, **options):
    return Mqtt(scene.at('mqtt'), client_id or scene.unique(), login=user.login, **options)


def ping(client):
    client.send(packet(0xc0))
    client.reply(PINGRESP)


def mqtt_publish(topic, qos=1, version=5, retain=False):
    def attempt(scene, user):
        with mqtt(scene, user, version=version) as client:
            client.publish(topic, scene.message(user), qos, retain)
            ping(client)
    return Row(f'publish {topic} QoS {qos} version {version}' + ' retained' * retain,
               by_arrival(attempt))


def will(topic, delay_s=0):
    def attempt(scene, user):
        with mqtt(scene, user, expiry=9 * delay_s, will=(
                topic, scene.message(user), 8, number_property(24, delay_s))) as client:
            client.disconnect(b'\4')
    return Row(f'will {topic}' + ' delayed' * bool(delay_s), by_arrival(attempt))


def subscribe(topic_filter, qos=1, expiry=0, rule=None):
    @unless_refused
    def attempt(scene, user):
        with mqtt(scene, user, expiry=expiry) as client:
            return client.subscribe(topic_filter.format(user=user.name), qos) < 0x80
    return Row(f'subscribe {topic_filter} QoS {qos}' + ' persistent' * bool(expiry), attempt,
               rule=rule)


def left_session(scene, user, topic_filter=None, **options):
    """The client id of a persistent session whose client has gone."""
    client_id = scene.unique()
    with mqtt(scene, user, client_id, expiry=600, **options) as client:
        if topic_filter and client.subscribe(topic_filter) >= 0x80:
            raise Wrong('the subscription is refused')
        client.disconnect(b'\4' if 'will' in options else b'')
    return client_id


def session_queue(client_id):
    return f'mqtt-subscription-{client_id}qos1'


def resume(topic):
    @unless_refused
    def attempt(scene, user):
        with mqtt(scene, user, left_session(scene, ROOT, topic), expiry=600) as client:
            ping(client)
            return client.present
    return Row(f"resume another's session on {topic}", attempt)


def unsubscribe_resumed(scene, user):
    client_id = left_session(scene, ROOT, 'secret/e')
    with contextlib.suppress(*REFUSED), mqtt(scene, user, client_id, expiry=600) as client:
        client.unsubscribe('secret/e')
    return 'secret.e' not in str(
        scene.admin('GET', f'queues/%2F/{session_queue(client_id)}/bindings'))


def end_session(bound):
    def attempt(scene, user):
        client_id = left_session(scene, ROOT, 'public/e')
        queue = session_queue(client_id)
        if not bound:
            scene.channel.queue_unbind(queue, 'amq.topic', 'public.e', scene.admin(
                'GET', f'bindings/%2F/e/amq.topic/q/{queue}')[0]['arguments'])
        with contextlib.suppress(*REFUSED), mqtt(scene, user, client_id) as client:
            ping(client)
        return scene.admin('GET', f'queues/%2F/{queue}?disable_stats=true') is None
    return Row("end another's session" + ' without bindings' * (not bound), attempt)


@unless_refused
def resume_before_will(scene, user):
    client_id = left_session(scene, ROOT, 'public/e',
                             will=('public/f', 'x', 8, number_property(24, 500)))
    with mqtt(scene, user, client_id, expiry=600) as client:
        ping(client)


@unless_refused
def leave_a_queue(scene, user):
    queue = session_queue(left_session(scene, user))
    return scene.admin('GET', f'queues/%2F/{queue}?disable_stats=true') is not None


def resume_with_forged_filter(scene, user):
    """The binding's argument names a filter that the user may not subscribe to."""
    secret = f'secret/{scene.unique()}'
    with contextlib.suppress(*REFUSED):
        client_id = left_session(scene, user, 'public/g')
        on_channel(scene, user, lambda on: on.queue_bind(
            session_queue(client_id), 'amq.topic', 'public.h',
            {'x-mqtt-filter': '$share/g/' + secret}))
        with mqtt(scene, user, client_id, expiry=600) as client:
            ping(client)
            bindings = scene.admin('GET', 'exchanges/%2F/amq.topic/bindings/source')
            return any(one['routing_key'] == secret.replace('/', '.') for one in bindings)
    return False


@unless_refused
def mqtt_to_other_vhost(scene, user):
    Mqtt(scene.at('mqtt'), scene.unique(), login=('other:' + user.name, user.login[1])).disconnect()


MQTT = [
    will('public/a', 1), will('secret/a', 1), will('public/a'), will('secret/a'),
    mqtt_publish('public/a'), mqtt_publish('secret/a'), mqtt_publish('secret/a', 0),
    mqtt_publish('secret/a', version=4), mqtt_publish('secret/a', retain=True),
    mqtt_publish('secret/a', 2)._replace(rule=like('publish secret/a QoS 1 version 5')),
    Row('connect', unless_refused(lambda scene, user: mqtt(scene, user).disconnect())),
    Row('connect to other', mqtt_to_other_vhost, nobody=True),
    subscribe('public/d'), subscribe('secret/d'), subscribe('secret/d', 0), subscribe('#'),
    subscribe('{user}/d'), subscribe('secret/d', expiry=600),
    *(subscribe(f'$share/g/{topic}', rule=like(f'subscribe {topic} QoS 1'))
      for topic in ('public/d', 'secret/d')),
    resume('public/e'), resume('secret/e'),
    Row("unsubscribe in another's session", unsubscribe_resumed),
    end_session(True), end_session(False),
    Row("resume before another's delayed will", resume_before_will),
    # RabbitMQ creates the queue with the first subscription.
    Row('leave a queue without subscribing', leave_a_queue,
        rule=lambda user, _: all(user.may(kind, session_queue(''))
                                 for kind in ('configure', 'read'))),
    Row('resume with a forged filter', resume_with_forged_filter, nobody=True,
        only=lambda user: user.grant == 'public'),
]


# --- STOMP ---

def stomp(scene, user, host='/'):
    client = Stomp(scene.at('stomp'), login=user.name, passcode=user.login[1], host=host)
    if client.connected.command != 'CONNECTED':
        client.socket.close()
        raise Wrong('the connection is refused')
    return client


def stomp_row(command, destination, headers):
    return ' '.join([command, destination, *(f'{key}={one}' for key, one in headers.items())])


def stomp_send(destination, nobody=False, **headers):
    def attempt(scene, user):
        with stomp(scene, user) as client:
            if 'transaction' in headers:
                client.ask('BEGIN', **headers)
                client.send(frame('SEND', scene.message(user), destination=destination, **headers))
                client.ask('COMMIT', **headers)
            else:
                client.ask('SEND', scene.message(user), destination=destination,
                           persistent='true', **headers)
    return Row(stomp_row('SEND', destination, headers), by_arrival(attempt), nobody=nobody)


def stomp_subscribe(destination, prepare=None, **headers):
    @unless_refused
    def attempt(scene, user):
        with stomp(scene, user) as client:
            client.ask('SUBSCRIBE', id=1, destination=destination, **headers)
            client.ask('DISCONNECT')
    return Row(stomp_row('SUBSCRIBE', destination, headers), attempt, prepare)


def end_durable_subscription(scene, user):
    with contextlib.suppress(*REFUSED), stomp(scene, user) as client:
        client.ask('SUBSCRIBE', id=1, destination='/amq/queue/app.q')
        client.ask('UNSUBSCRIBE', id=1, x_queue_name='private.new', **KEPT)
    return scene.admin('GET', 'queues/%2F/private.new?disable_stats=true') is None


KEPT = {'durable': 'true', 'auto_delete': 'false'}
STOMP = [
    *(stomp_send('/topic/' + key) for key in KEYS),
    stomp_send('/topic/secret.a', transaction='t'),
    *(stomp_send('/topic/public.b', True, **{header: 'secret.a'}) for header in ('CC', 'BCC')),
    stomp_send('/exchange/amq.topic/secret.a'), stomp_send('/exchange/private.x/k'),
    stomp_send('/queue/app.inbox'), stomp_send('/queue/private.inbox'),
    stomp_send('/amq/queue/private.inbox'),
    stomp_send('/exchange/app.x/k', reply_to='/temp-queue/r'),
    stomp_send('/exchange/app.x/k', True, user_id='resident'),
    *(Row(f'connect to {host}', unless_refused(
        lambda scene, user, host=host: stomp(scene, user, host).socket.close()), nobody=host != '/')
      for host in ('/', 'other')),
    *map(stomp_subscribe, ('/topic/public.d', '/topic/secret.d', '/topic/#', '/queue/app.q',
                           '/queue/private.q', '/amq/queue/private.q', '/exchange/private.x/b',
                           '/exchange/amq.topic/secret.d')),
    stomp_subscribe('/queue/app.new', step('queue_delete', 'app.new'),
                    x_dead_letter_exchange='private.x'),
    stomp_subscribe('/topic/secret.d', **KEPT),
    stomp_subscribe('/topic/public.d', x_queue_name='private.q', **KEPT),
    Row("UNSUBSCRIBE with another's queue name", end_durable_subscription,
        new_queue('private.new'), nobody=True),
]


# --- the stream protocol ---

def as_root(scene, operation):
    with Stream(scene.at('stream'), ROOT.login) as client:
        return operation(client)


def stream_row(name, operation, prepare=None, **more):
    """`operation(client)` returns the response code. An administrator runs `prepare(client)`."""
    @unless_refused
    def attempt(scene, user):
        with Stream(scene.at('stream'), user.login) as client:
            return operation(client) == OK
    return Row(name, attempt, prepare and (lambda scene: as_root(scene, prepare)), **more)


def create_log(client):
    client.create('private.log')
    client.store('reader', 'private.log', 0)
    client.query(stream_wire.QUERY_OFFSET, 'reader', 'private.log')


def store_offset(scene, user):
    name = scene.unique()
    with Stream(scene.at('stream'), user.login) as client:
        client.store(name, 'private.log', 1)
        client.query(stream_wire.QUERY_OFFSET, name, 'private.log')
    return as_root(scene, lambda client: client.query(
        stream_wire.QUERY_OFFSET, name, 'private.log')) == (OK, 1)


def command(key, *texts):
    return lambda client: client.code(key, b''.join(map(string, texts)))


def super_stream_rows(name, partition):
    def create(client):
        return client.create_super(name, [partition])
    delete = command(stream_wire.DELETE_SUPER, name)
    return [stream_row(f'CreateSuperStream {name} {partition}', create, delete),
            stream_row(f'Partitions {name}', command(stream_wire.PARTITIONS, name), create),
            stream_row(f'Route {name}', command(stream_wire.ROUTE, '0', name)),
            stream_row(f'DeleteSuperStream {name}', delete, create)]


STREAM = [
    *(Row(f'connect to {vhost}', unless_refused(lambda scene, user, vhost=vhost: Stream(
        scene.at('stream'), user.login, vhost).socket.close()), nobody=vhost != '/')
      for vhost in ('/', 'other')),
    stream_row('DeclarePublisher', lambda client: client.declare(0, 'private.log'), create_log),
    stream_row('Subscribe', lambda client: client.subscribe(0, 'private.log')),
    Row('StoreOffset', store_offset),
    stream_row('QueryOffset', command(stream_wire.QUERY_OFFSET, 'reader', 'private.log')),
    stream_row('QueryPublisherSequence', command(stream_wire.QUERY_SEQUENCE, 'p', 'private.log')),
    stream_row('StreamStats', command(stream_wire.STATS, 'private.log')),
    stream_row('ResolveOffsetSpec', lambda client: client.code(
        stream_wire.RESOLVE, string('private.log') + stream_wire.FIRST), rule=like('Subscribe')),
    stream_row('Metadata', lambda client: client.metadata('private.log')['private.log'][0]),
    stream_row('Create', lambda client: client.create('private.made'),
               command(stream_wire.DELETE, 'private.made')),
    stream_row('Delete', command(stream_wire.DELETE, 'private.made'),
               lambda client: client.create('private.made')),
    *super_stream_rows('private.whole', 'app.part'),
    *super_stream_rows('app.whole', 'private.part'),
]


def after_login(rows):
    """Users without access to the virtual host try only to connect: a refusal takes seconds."""
    return [row if row.only or row.name.startswith('connect')
            else row._replace(only=lambda user: user.member) for row in rows]


USERS = users_of(['untagged'], GRANTS, IMPERSONATOR, *(
    User('administrator', grant) for grant in ('outsider', 'nothing', 'public')))
SECTIONS = {name: (USERS, after_login(rows)) for name, rows in (
    ('amqp091', AMQP091), ('amqp10', AMQP10), ('mqtt', MQTT), ('stomp', STOMP),
    ('stream', STREAM))}
