"""The base of all features, and the threads that run them."""

import collections
import contextlib
import random
import threading
import time
import traceback

from pika import spec

from amqp091_wire import Amqp091, Missing
from support.checks import Wrong
from support.waiting import wait

FEATURES = {}
MIRRORED = ('all', 'quorum')
EVERY_KIND = ('all', 'quorum', 'two', 'single')
# How many messages a consumer leaves in its queue, so that every fault has some to lose.
BACKLOG = 20


def feature(name, kinds=MIRRORED):
    """Adds a class to the workload, with one client for each kind of queue."""
    def register(kind_of_client):
        FEATURES[name] = kind_of_client, kinds
        return kind_of_client
    return register


def dead_letters_to(queue):
    return {'x-dead-letter-exchange': 'amq.direct', 'x-dead-letter-routing-key': queue}


class Feature(threading.Thread):
    """One client. It calls prepare() before the first fault, step() until the cluster has healed
    from the last, and then collect(). After any error it continues on the next node."""
    needs_flag = False  # works only with the newest feature flag

    def __init__(self, workload, name, kind, home):
        super().__init__(name='%s.%s.%d' % (name, kind, home), daemon=True)
        self.workload, self.cluster, self.ledger = workload, workload.cluster, workload.ledger
        self.kind, self.home, self.node = kind, home, home
        self.chance = random.Random('%d %s' % (workload.seed, self.name))
        self.connections, self.depths = {}, collections.Counter()
        self.accounts, self.account = [], None
        self.last_error, self.idle = None, False

    def prepare(self):
        raise NotImplementedError

    def step(self):
        raise NotImplementedError

    def collect(self, account):
        """Receives what is still present."""
        for queue in account.queues:
            while self.get(queue, account):
                pass

    def check_death(self, body, reason):
        """Checks that a dead letter's latest reason was true."""

    def missing(self, what):
        if not self.account.end_reason:
            self.account.vanished(what)

    def open_account(self, name):
        self.account = self.ledger.open(name)
        self.accounts.append(self.account)

    def connection(self, protocol, client, *arguments, role=None, **options):
        key = role or protocol
        if key not in self.connections:
            self.connections[key] = client(self.cluster.dial(self.node, protocol), *arguments,
                                           **options)
        return self.connections[key]

    @property
    def amqp(self):
        return self.connection('amqp', Amqp091)

    def disconnect(self):
        while self.connections:
            self.connections.popitem()[1].socket.close()

    def move_to(self, node):
        self.disconnect()
        self.node = node

    def roam(self):
        """Keeps the clients spread over the nodes."""
        if self.chance.random() < 0.01:
            self.move_to(self.chance.choice(self.cluster.members))

    def declare(self, suffix='', arguments=None, **flags):
        name = self.account.name + suffix
        arguments = dict(arguments or {})
        if self.kind == 'quorum':
            arguments['x-queue-type'] = 'quorum'
        self.amqp.call(spec.Queue.Declare(queue=name, arguments=arguments,
                                          **{'durable': True, **flags}))
        self.amqp.call(spec.Queue.Bind(queue=name, exchange='amq.direct', routing_key=name))
        self.account.queues.append(name)
        return name

    def publish(self, queue, exchange='amq.direct', **properties):
        body = self.account.send()
        confirmed = self.amqp.publish(exchange, queue, body, **properties)
        if confirmed:
            self.account.confirm(body)
        return confirmed

    def accept(self, amqp, delivery, account):
        account.receive(delivery.body, delivery.method.redelivered)
        for death in (delivery.properties.headers or {}).get('x-death', [])[:1]:
            self.check_death(delivery.body, death['reason'])
        amqp.put(spec.Basic.Ack(delivery.method.delivery_tag))

    def get(self, queue, account=None):
        delivery = self.amqp.get(queue)
        self.depths[queue] = delivery.method.message_count if delivery else 0
        if delivery:
            self.accept(self.amqp, delivery, account or self.account)
        return delivery

    def consume(self, queue, backlog=BACKLOG):
        """Takes fewer messages than one a step until the queue has that backlog, and then more."""
        tries = 2 if self.depths[queue] >= backlog else self.chance.random() < 0.4
        return [delivery for _ in range(tries) if (delivery := self.get(queue))]

    def reject(self, queue, requeue=False):
        delivery = self.amqp.get(queue)
        if delivery:
            self.amqp.put(spec.Basic.Reject(delivery.method.delivery_tag, requeue))
        return delivery

    def attempt(self, action):
        """Whether it ended without an error."""
        began = time.monotonic()
        try:
            action()
            return True
        except (OSError, Wrong) as error:
            self.last_error = 'node %d: %r' % (self.node, error)
            # A node outside the majority may have outdated metadata.
            if isinstance(error, Missing) and not self.ledger.disturbed(self.node, began):
                self.missing(str(error))
        members = self.cluster.members
        self.move_to(next((one for one in members if one > self.node), members[0]))
        return False

    def set_up(self):
        self.open_account(self.name)
        self.prepare()

    def finish(self):
        """Dead letters, and messages of closed connections, can take a while to appear."""
        deadline = time.monotonic() + 20 * self.cluster.slow
        while time.monotonic() < deadline:
            waiting = [account for account in self.accounts if account.outstanding()]
            if not waiting:
                break
            for self.account in waiting:
                self.attempt(lambda: self.collect(self.account))
            wait(0.2)

    def run(self):
        try:
            while not self.workload.ending.wait(self.workload.pause_s):
                if self.workload.pausing:
                    self.disconnect()
                    self.idle = True
                else:
                    self.idle = False
                    self.attempt(self.step)
                    self.roam()
            self.finish()
        except Exception:  # a bug in the test must fail it
            self.ledger.violation('%s: %s' % (self.name, traceback.format_exc()))
        self.disconnect()

    def progress(self):
        return (sum(len(account.confirmed) for account in self.accounts),
                sum(len(account.received) for account in self.accounts))


class Workload:
    def __init__(self, cluster, ledger, seed, pause_s):
        self.cluster, self.ledger, self.seed, self.pause_s = cluster, ledger, seed, pause_s
        self.clients, self.ending, self.pausing = [], threading.Event(), False

    def add(self, names):
        members, added = self.cluster.members, []
        for name in names:
            kind_of_client, kinds = FEATURES[name]
            for kind in kinds if len(members) > 1 else dict.fromkeys(kinds):
                home = members[(self.seed + len(added)) % len(members)]
                added.append(kind_of_client(self, name, kind, home))
                added[-1].set_up()
        self.cluster.await_healthy()
        for client in added:
            client.start()
        self.clients += added

    def await_progress(self):
        """Every client gets a message confirmed and receives one."""
        before = {client: client.progress() for client in self.clients}
        try:
            self.cluster.await_none('every client makes progress', lambda: [
                '%s: %s' % (client.name, client.last_error) for client, counts in before.items()
                if any(now == then for now, then in zip(client.progress(), counts))
                and not self.ledger.violations])
        except Wrong as error:  # the audit then shows whether messages are stuck or lost
            self.ledger.violation(str(error))

    @contextlib.contextmanager
    def paused(self):
        self.pausing = True
        self.cluster.await_that('the clients pause',
                                lambda: all(client.idle for client in self.clients), 60)
        yield
        self.pausing = False

    def finish(self):
        self.ending.set()
        self.cluster.await_none('the clients finish', lambda: [
            client.name for client in self.clients if client.is_alive()], 120)
        node = self.cluster.members[0]
        self.ledger.audit(
            {queue['name'] for queue in self.cluster.api(node, 'GET', 'queues')},
            {binding['destination'] for binding in self.cluster.api(node, 'GET', 'bindings')
             if binding['source'] == 'amq.direct'})
