"""Features that hold, remove or forward the messages of permanent queues."""

import collections
import time

from pika import spec

from amqp091_wire import Amqp091
from soak_cluster import CLIENT_TIMEOUT_S
from workload import EVERY_KIND, Feature, dead_letters_to, feature
from support.http_api import path_of
from support.waiting import wait


@feature('plain', EVERY_KIND)
class Plain(Feature):
    arguments = {}

    def prepare(self):
        self.queue = self.declare('', self.arguments)

    def step(self):
        self.publish(self.queue)
        self.consume(self.queue)


@feature('long-ttl', ('all', 'quorum', 'two'))
class LongTtl(Plain):
    """No message waits this long, but the nodes' clocks can differ by more."""
    arguments = {'x-message-ttl': 3_600_000}


@feature('reject-publish', ('all',))
class RejectPublish(Plain):
    arguments = {'x-max-length': 10, 'x-overflow': 'reject-publish'}


@feature('priorities', ('all',))
class Priorities(Plain):
    arguments = {'x-max-priority': 4}

    def step(self):
        self.publish(self.queue, priority=self.chance.randrange(5))
        self.consume(self.queue)


@feature('purges')
class Purges(Plain):
    def step(self):
        super().step()
        if self.chance.random() < 0.02:
            amqp = self.amqp
            try:
                count = amqp.call(spec.Queue.Purge(queue=self.queue)).message_count
            except OSError:
                self.account.allow_until_healed('purged')
                raise
            self.account.allow('purged', until=time.monotonic(), count=count)


@feature('transactions')
class Transactions(Plain):
    @property
    def amqp(self):
        return self.connection('amqp', Amqp091, transactional=True)

    def step(self):
        body = self.account.send()
        self.amqp.write('amq.direct', self.queue, body)
        if self.chance.random() < 0.2:
            self.account.withdrawn.add(body)
            self.reject(self.queue)
            self.amqp.call(spec.Tx.Rollback())
            self.amqp.call(spec.Basic.Recover(requeue=True))
        else:
            self.consume(self.queue)
            self.amqp.call(spec.Tx.Commit())
            self.account.confirm(body)


class DeadLettering(Feature):
    """Every message passes from a source to its dead-letter queue."""
    arguments, target_arguments = {}, {}

    def prepare(self):
        self.source = self.declare('', {**self.arguments, **dead_letters_to(self.name + '.dead')})
        self.move_to(self.chance.choice(self.cluster.members))
        self.target = self.declare('.dead', self.target_arguments)

    def step(self):
        self.publish(self.source)
        self.consume(self.target, 5)


@feature('ttl', ('all', 'single'))
class Ttl(DeadLettering):
    arguments = {'x-message-ttl': 2000}

    def step(self):
        self.publish(self.source)
        self.consume(self.target, 0)

    def check_death(self, body, reason):
        # Each change of master can bring a deadline forward by 250 ms.
        age = time.monotonic() - self.account.sent[body]
        if reason != 'expired' or age < 1.4:
            self.account.violation('%r died after %.1f s of its 2 s: %s' % (body, age, reason))


@feature('length-limit')
class LengthLimit(DeadLettering):
    arguments = {'x-max-length': 10}

    def step(self):
        self.publish(self.source)
        self.consume(self.target, 0)

    def check_death(self, body, reason):
        # A publish without a confirm can have been enqueued at any later time.
        sent = self.account.sent
        behind = sum(when > sent[body] or other not in self.account.confirmed
                     for other, when in sent.items())
        if reason != 'maxlen' or behind < 10:
            self.account.violation('%r died with %d messages behind it: %s' % (
                body, behind, reason))


@feature('delivery-limit', ('quorum',))
class DeliveryLimit(DeadLettering):
    arguments = {'x-delivery-limit': 1}

    def prepare(self):
        super().prepare()
        self.returns, self.disconnected_at = collections.Counter(), 0

    def disconnect(self):
        super().disconnect()
        self.disconnected_at = time.monotonic()

    def step(self):
        super().step()
        for _ in range(3):
            if delivery := self.reject(self.source, requeue=True):
                self.returns[delivery.body] += 1

    def check_death(self, body, reason):
        # A delivery that a fault kept from the client counts too.
        sent = self.account.sent[body]
        unseen = self.disconnected_at > sent or any(
            self.ledger.disturbed(node, sent) for node in self.cluster.addresses)
        if reason != 'delivery_limit' or (self.returns[body] < 2 and not unseen):
            self.account.violation('%r died after %d returns: %s' % (
                body, self.returns[body], reason))


@feature('dead-letter-chain', ('all', 'two', 'single'))
class DeadLetterChain(DeadLettering):
    """A message expires in the first queue and is rejected in the second."""

    def prepare(self):
        super().prepare()
        self.move_to(self.chance.choice(self.cluster.members))
        self.first = self.declare('.first', {'x-message-ttl': 0, **dead_letters_to(self.source)})

    def step(self):
        self.publish(self.first)
        for _ in range(2):
            self.reject(self.source)
        self.consume(self.target, 5)


@feature('at-least-once', ('quorum',))
class AtLeastOnce(DeadLettering):
    """The target is full much of the time."""
    needs_flag = True
    arguments = {'x-message-ttl': 0, 'x-overflow': 'reject-publish',
                 'x-dead-letter-strategy': 'at-least-once'}
    target_arguments = {'x-max-length': 5, 'x-overflow': 'reject-publish'}

    def step(self):
        if len(self.account.outstanding()) < 10:
            self.publish(self.source)
        else:
            self.get(self.target)


@feature('delays', ('all',))
class Delays(Plain):
    def prepare(self):
        super().prepare()
        self.amqp.call(spec.Exchange.Declare(0, self.name, 'x-delayed-message', durable=True,
                                             arguments={'x-delayed-type': 'direct'}))
        self.amqp.call(spec.Queue.Bind(0, self.queue, self.name, self.queue))

    def step(self):
        self.publish(self.queue, self.name, headers={'x-delay': self.chance.randrange(3000)})
        self.consume(self.queue, 0)

    def finish(self):
        if self.cluster.clock_offsets_s:
            # After a failover, a message is late by the difference between the clocks.
            wait(4)
            self.attempt(lambda: self.collect(self.account))
            exchange = self.cluster.api(self.node, 'GET', path_of('exchanges', '/', self.name))
            self.account.allow('still delayed', count=exchange['messages_delayed'])
        super().finish()


class Forwarding(Feature):
    def prepare(self):
        self.source, self.target = self.declare(), self.declare('.target')
        self.account.may_repeat = True

    def step(self):
        self.publish(self.source)
        self.consume(self.target, 5)


@feature('shovels')
class Shovels(Forwarding):
    """Those between quorum queues publish over the network, to any node."""

    def prepare(self):
        super().prepare()
        remote = ['amqp://guest:guest@%s?heartbeat=2&connection_timeout=3000' % address
                  for address in self.cluster.addresses.values()]
        self.cluster.api(self.node, 'PUT', path_of('parameters', 'shovel', '/', self.name), {
            'value': {'src-uri': 'amqp://', 'src-queue': self.source, 'reconnect-delay': 1,
                      'dest-uri': remote if self.kind == 'quorum' else 'amqp://',
                      'dest-queue': self.target}})


@feature('moves', ('all',))
class Moves(Forwarding):
    def step(self):
        super().step()
        if self.chance.random() < 0.1:
            self.cluster.api(self.node, 'POST', path_of('queues', '/', self.source, 'move'),
                             {'destination': self.target}, CLIENT_TIMEOUT_S)
