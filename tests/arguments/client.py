"""What the probes do to a cluster, whether it is Ringtail's or RabbitMQ's."""

import itertools

from support import raw
from support.http_api import Refused, call_api
from support.waiting import poll

CLASSIC, QUORUM, STREAM = 'classic', 'quorum', 'stream'
TYPES = (CLASSIC, QUORUM)
POLICY, OPERATOR = 'policies', 'operator-policies'
# How long an effect may take. Only a probe whose effect never comes waits that long.
EFFECT_SECONDS = 8


class Closed(Exception):
    """The broker refused a method; the argument is the reply code."""


class Client:
    """One connection to the first node, and the objects that the current probe has made."""

    def __init__(self, cluster, slow):
        self.cluster, self.slow = cluster, slow
        self.url = f'http://guest:guest@{cluster.addresses[1]}:{cluster.management}'
        self.numbers = itertools.count()
        self.queues, self.exchanges, self.policies = [], [], []
        self.deliveries = []
        self.connect()

    def connect(self):
        raw.close_all()
        self.conn = raw.connect(host=self.cluster.addresses[1], port=self.cluster.port)
        self.conn.rpc(1, 'confirm.select')

    def name(self):
        return f'probe{next(self.numbers)}'

    def read(self, seconds=None):
        """The next method. After a refusal, the connection and channel 1 are usable again."""
        got = self.conn.read(seconds)
        if got.name not in ('channel.close', 'connection.close'):
            return got
        self.conn.method(got.channel, got.name + '-ok')
        if got.channel == 1:
            self.conn.open_channel(1)
            self.conn.rpc(1, 'confirm.select')
        else:
            self.connect()
        raise Closed(got.reply_code)

    def answer(self):
        while (got := self.read()).name == 'basic.deliver':
            self.deliveries.append(got)
        return got

    def call(self, method, **fields):
        self.conn.method(1, method, **fields)
        return self.answer()

    def queue(self, kind=CLASSIC, arguments=None, name=None, **flags):
        name = self.name() if name is None else name
        typed = {} if kind is None else {'x-queue-type': kind}
        name = self.call('queue.declare', queue=name, arguments={**typed, **(arguments or {})},
                         **{'durable': True, **flags}).queue
        if name not in self.queues:
            self.queues.append(name)
        return name

    def exchange(self, kind, arguments=None, name=None):
        name = name or self.name()
        self.call('exchange.declare', exchange=name, type=kind, arguments=arguments or {})
        if name not in self.exchanges:
            self.exchanges.append(name)
        return name

    def bind(self, queue, exchange, key='', arguments=None):
        self.call('queue.bind', queue=queue, exchange=exchange, routing_key=key,
                  arguments=arguments or {})
        return queue

    def policy(self, kind, pattern, definition, apply_to='all', priority=0):
        path = f'{kind}/%2F/{self.name()}'
        self.api('PUT', path, {'pattern': f'^{pattern}', 'definition': definition,
                               'apply-to': apply_to, 'priority': priority})
        self.policies.append(path)

    def api(self, method, path, body=None):
        return call_api(self.url, method, path, body, 60 * self.slow)

    def publish(self, key, body='', exchange='', **properties):
        """'ack', 'nack' or 'return'."""
        self.conn.publish(1, exchange, key, body, raw.properties(**properties), mandatory=True)
        outcome = self.answer().name.removeprefix('basic.')
        if outcome == 'return':
            self.answer()
        return outcome

    def get(self, queue, no_ack=True):
        got = self.call('basic.get', queue=queue, no_ack=no_ack)
        return None if got.name == 'basic.get-empty' else got

    def drain(self, queue):
        """The bodies of its messages, joined."""
        return ''.join(got.body.decode() for got in iter(lambda: self.get(queue), None))

    def consume(self, queue, tag, arguments=None, **flags):
        self.call('basic.consume', queue=queue, consumer_tag=tag, arguments=arguments or {},
                  **flags)

    def delivery(self):
        return self.deliveries.pop(0) if self.deliveries else self.read()

    def eventually(self, condition):
        """The first true result of `condition`, or its last result."""
        return poll(condition, EFFECT_SECONDS * self.slow)

    def run(self, probe):
        """The probe's result as text, or the code of the refusal that ended it."""
        try:
            result = probe(self)
            return 'ok' if result is None else str(result)
        except Closed as refusal:
            return str(refusal.args[0])
        except Refused as refusal:
            return str(refusal.status)
        finally:
            self.clean_up()

    def clean_up(self):
        if self.queues:
            self.connect()  # ends the consumers
        self.deliveries.clear()
        while self.queues:
            try:
                self.call('queue.delete', queue=self.queues.pop())
            except Closed as refusal:
                assert refusal.args[0] == 405, refusal  # exclusive: it goes with its connection
        while self.exchanges:
            self.call('exchange.delete', exchange=self.exchanges.pop())
        while self.policies:
            self.api('DELETE', self.policies.pop())
