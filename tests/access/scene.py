"""What a broker holds while the access table is filled, and how a row is described."""

import collections
import contextlib
import http.client
import json
import urllib.parse

import pika

import people
from support import auth
from support.checks import Wrong

# attempt(scene, user) returns an Outcome, or whether the user was allowed.
# prepare(scene) runs before the first attempt and after each allowed one.
# rule(user, rabbitmq) gives the verdict where RabbitMQ has no such operation; rabbitmq(name) is
#   RabbitMQ's verdict on another row of the section.
# only(user) selects the users who try it.
# nobody: the operation is meant to fail even for a user with every right.
Row = collections.namedtuple('Row', 'name attempt prepare rule only nobody route',
                             defaults=[None, None, None, False, None])
# allowed=None: the verdict is whether the attempt's message arrives.
Outcome = collections.namedtuple('Outcome', 'allowed shown', defaults=[()])

VHOSTS = {'home': '/', 'other': 'other'}
EVERYTHING = dict.fromkeys(people.KINDS, people.ALL)
RESIDENT = ('resident', 'resident-password')
INBOXES = ('app.inbox', 'private.inbox')


def quoted(name):
    return urllib.parse.quote(name, safe='')


class Scene:
    """`broker` is a RabbitCluster or Ringtail's Nodes; `ports` has its listeners by protocol."""

    def __init__(self, broker, ports):
        self.broker, self.address, self.ports = broker, broker.addresses[1], ports
        self.names = {'node': broker.name(1), 'port': broker.port}
        self.web = {}
        self.residents = {}
        self.connections = {}
        self.current = None  # the name of the row that is being tried
        self.serial = 0

    def at(self, protocol):
        return self.address, self.ports[protocol]

    def unique(self):
        self.serial += 1
        return f'id{self.serial}'

    def message(self, user):
        return f'{self.current}|{user.name}'.encode()

    def request(self, login, method, path, body=None):
        """The status and the text of the response. A path without a leading slash is below /api."""
        port = self.ports['metrics' if path.startswith('/metrics') else 'http']
        if port not in self.web:
            self.web[port] = http.client.HTTPConnection(self.address, port, timeout=60)
        headers = {'Content-Type': 'application/json'}
        if login:
            headers['Authorization'] = auth.basic(*login)
        for last in False, True:
            try:
                self.web[port].request(method, path if path[0] == '/' else '/api/' + path,
                                       None if body is None else json.dumps(body).encode(), headers)
                response = self.web[port].getresponse()
                return response.status, response.read().decode(errors='replace')
            except ConnectionError:  # the server has closed a connection that was kept alive
                self.web[port].close()
                if last:
                    raise

    def admin(self, method, path, body=None):
        """The JSON of the response. None: there is none, or no such object."""
        status, text = self.request(('guest', 'guest'), method, path, body)
        if status == 404 and method in ('GET', 'DELETE'):
            return None
        if status >= 300:
            raise Wrong(f'{method} {path}: {status} {text}')
        return json.loads(text or 'null')

    def await_text(self, path, text):
        self.broker.await_that(f'{path} has {text}',
                               lambda: text in json.dumps(self.admin('GET', path)), 60)

    def open(self, key, login, vhost='/'):
        """Keeps a connection with one channel, and waits until the API has it as names[key]."""
        label = f'{key}-client-{self.unique()}'
        self.close(key)
        self.residents[key] = self.broker.connect(
            1, credentials=pika.PlainCredentials(*login), virtual_host=vhost,
            client_properties={'connection_name': label})
        channel = self.residents[key].channel()
        self.await_text('connections', label)
        self.names[key] = next(quoted(row['name']) for row in self.admin('GET', 'connections')
                               if label in json.dumps(row))
        return channel

    def close(self, key):
        if key in self.residents:
            with contextlib.suppress(pika.exceptions.AMQPError):
                self.residents.pop(key).close()

    def connection_of(self, user):
        """An AMQP 0-9-1 connection that lasts until close_connections()."""
        if user not in self.connections or not self.connections[user].is_open:
            self.connections[user] = auth.connect(self.broker, *user.login)
        return self.connections[user]

    def close_connections(self):
        while self.connections:
            with contextlib.suppress(pika.exceptions.AMQPError):
                self.connections.popitem()[1].close()

    def uri(self, login, vhost):
        return f'amqp://{":".join(login)}@{self.address}:{self.broker.port}/{quoted(vhost)}'

    def populate(self):
        self.admin('PUT', 'vhosts/other')
        self.admin('PUT', 'permissions/other/guest', EVERYTHING)
        self.admin('POST', 'definitions', people.definitions())
        self.admin('PUT', 'users/resident', {'password': RESIDENT[1], 'tags': ''})
        self.admin('PUT', 'user-limits/resident/max-channels', {'value': 1987654303})
        self.admin('PUT', 'global-parameters/setting', {'value': 'global-value'})
        for at, (word, vhost) in enumerate(VHOSTS.items(), 1):
            self.admin('PUT', f'permissions/{quoted(vhost)}/resident', EVERYTHING)
            self.admin('PUT', f'vhost-limits/{quoted(vhost)}/max-queues',
                       {'value': 1987654300 + at})
            self.add_markers(word, vhost)
        self.admin('PUT', 'topic-permissions/%2F/resident',
                   {'exchange': 'amq.topic', 'write': '', 'read': ''})
        channel = self.channel = self.broker.connect(1).channel()
        channel.confirm_delivery()
        for owner in 'app', 'private':
            channel.queue_declare(f'{owner}.q', durable=True)
            channel.queue_declare(f'{owner}.inbox', durable=True)
            channel.exchange_declare(f'{owner}.x', durable=True)
            channel.queue_bind('app.inbox', f'{owner}.x', 'k')
        for key in 'public.a', 'secret.a':
            channel.queue_bind('app.inbox', 'amq.topic', key)

    def add_markers(self, word, vhost):
        """One object of each kind, with a name that a response can be searched for."""
        where = quoted(vhost)
        channel = self.open(word, RESIDENT, vhost)
        channel.queue_declare(f'{word}-queue', durable=True)
        for name in 'exchange', 'target', 'federated':
            channel.exchange_declare(f'{word}-{name}', durable=True)
        channel.queue_bind(f'{word}-queue', f'{word}-exchange', f'{word}-key')
        channel.exchange_bind(f'{word}-target', f'{word}-exchange', f'{word}-key')
        channel.basic_consume(f'{word}-queue', print, consumer_tag=f'{word}-consumer')
        self.admin('PUT', f'parameters/federation-upstream/{where}/{word}-upstream', {'value': {
            'uri': self.uri(RESIDENT, vhost), 'exchange': 'amq.fanout'}})
        self.admin('PUT', f'parameters/federation-upstream/{where}/{word}-unused', {'value': {
            'uri': self.uri(('stranger', f'{word}-secret'), vhost)}})
        self.admin('PUT', f'policies/{where}/{word}-policy', {
            'pattern': '-federated$', 'definition': {'federation-upstream': f'{word}-upstream'}})
        self.admin('PUT', f'operator-policies/{where}/{word}-operator', {
            'pattern': '^none$', 'apply-to': 'queues', 'definition': {'max-length': 1}})
        self.put_shovel(vhost, f'{word}-shovel')
        self.await_text(f'federation-links/{where}', '"running"')
        for path in 'consumers', f'queues/{where}/{word}-queue':
            self.await_text(path, f'{word}-consumer')
        self.await_text(f'channels/{self.names[word]}%20(1)', f'{word}-consumer')

    def put_shovel(self, vhost, name):
        uri = self.uri(RESIDENT, vhost)
        self.admin('PUT', f'parameters/shovel/{quoted(vhost)}/{name}', {'value': {
            'src-uri': uri, 'src-queue': 'shovelled', 'dest-uri': uri, 'dest-queue': 'nowhere'}})
        self.broker.await_that(f'shovel {name} runs', lambda: any(
            (row['name'], row['state']) == (name, 'running')
            for row in self.admin('GET', f'shovels/{quoted(vhost)}')), 60)

    def take_arrivals(self):
        for queue in INBOXES:
            while (body := self.channel.basic_get(queue, auto_ack=True)[2]) is not None:
                yield body.decode()
