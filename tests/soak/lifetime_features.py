"""Features that delete queues. Each queue has a new name and an account of its own."""

import time

from pika import spec

from amqp091_wire import Amqp091
from workload import BACKLOG, Feature, feature

# Three clients have their queues on three nodes, so that every fault hits a master.
ON_EVERY_NODE = ('all', 'all', 'all')


class Temporary(Feature):
    """Uses one queue after another, each declared through the client's home node if possible."""
    arguments, flags = {}, {}
    lifetime_s = (15, 40)
    queue = None

    def use(self):
        raise NotImplementedError

    def reason(self):
        """Why the queue may be gone now, or None."""
        raise NotImplementedError

    def retire(self):
        """Gives the broker a reason to delete the queue."""
        raise NotImplementedError

    def set_up(self):
        pass

    def roam(self):
        pass

    def begin(self):
        self.open_account('%s.%d' % (self.name, len(self.accounts)))
        self.used_at = time.monotonic()
        self.ends_at = self.used_at + self.chance.uniform(*self.lifetime_s)
        self.queue = self.declare('', self.arguments, **self.flags)

    def leave(self):
        self.queue = None
        members = self.cluster.members
        self.move_to(members[(self.home - 1) % len(members)])

    def step(self):
        if self.queue is None:
            self.begin()
        self.use()
        if self.queue and time.monotonic() > self.ends_at:
            self.retire()
            self.leave()

    def missing(self, what):
        if self.account.queues and not self.account.end_reason:
            if reason := self.reason():
                self.account.end(reason)
            else:
                self.account.vanished(what)
        self.leave()

    def finish(self):
        if self.queue:
            self.attempt(lambda: self.collect(self.account))
        if self.queue:
            self.attempt(self.retire)
        super().finish()


@feature('expiry', ('all', 'quorum', 'all'))
class Expiry(Temporary):
    """The queue is in constant use, and a long fault outlasts its x-expires."""
    arguments = {'x-expires': 8000}

    def use(self):
        self.publish(self.queue)
        began = time.monotonic()
        if self.consume(self.queue):
            self.used_at = began

    def reason(self):
        return 'the queue expired' if time.monotonic() - self.used_at > 7.9 else None

    def retire(self):
        self.account.end('the queue expired')


class Consumed(Temporary):
    """The queue may go once it has no consumer on the majority's side."""
    attached = None  # the consumer's node, and since when

    def disconnect(self):
        super().disconnect()
        self.attached = None

    def unattended(self):
        return self.attached is None or self.ledger.disturbed(*self.attached)

    def use(self):
        began = time.monotonic()
        amqp = self.connection('amqp', Amqp091, role='consumer')
        amqp.call(spec.Basic.Qos(prefetch_count=1))  # also reads what has arrived
        if not amqp.consuming:
            amqp.consuming = True
            amqp.call(spec.Basic.Consume(queue=self.queue))
            self.attached = self.node, began
        self.publish(self.queue)
        if amqp.deliveries and (len(self.account.outstanding()) > BACKLOG
                                or self.chance.random() < 0.4):
            self.accept(amqp, amqp.deliveries.popleft(), self.account)


@feature('auto-delete', ON_EVERY_NODE)
class AutoDelete(Consumed):
    flags = {'auto_delete': True}

    def reason(self):
        return 'the last consumer left' if self.unattended() else None

    def retire(self):
        self.account.end('the last consumer left')


@feature('if-unused')
class IfUnused(Consumed):
    def begin(self):
        super().begin()
        self.requested = False  # whether a deletion is unanswered, or has succeeded

    def use(self):
        super().use()
        if self.chance.random() < 0.1:
            earlier, self.requested = self.requested, True
            if self.amqp.delete(self.queue, if_unused=True):
                self.missing('queue ' + self.queue)
            else:
                self.requested = earlier

    def reason(self):
        return 'deleted while unused' if self.requested and self.unattended() else None

    def retire(self):
        self.account.end('deleted by a client')
        self.ends_at = 0
        self.amqp.delete(self.queue)

    def step(self):
        if self.queue and self.account.end_reason:
            self.retire()
            self.leave()
        super().step()


@feature('if-empty', ON_EVERY_NODE)
class IfEmpty(Temporary):
    """Deletes its queue when it is empty. If that gets no reply, the client fills the queue and
    leaves it until the end of the run."""
    lifetime_s = (1, 3)

    def begin(self):
        self.requested = False
        super().begin()

    def delete(self):
        self.requested = True
        self.requested = self.amqp.delete(self.queue, if_empty=True)
        return self.requested

    def use(self):
        if not self.account.sent and self.publish(self.queue) and self.delete():
            self.account.vanished('queue ' + self.queue)
            self.leave()
        else:
            self.get(self.queue)

    def refill(self):
        if self.publish(self.queue):
            held = self.amqp.call(spec.Queue.Declare(queue=self.queue, passive=True))
            if held.message_count >= 3:
                # The deletion can still find the queue empty after the last message is collected.
                self.account.end_reason = 'deleted while empty'
                self.leave()

    def step(self):
        if self.queue and self.requested:
            self.refill()
        else:
            super().step()

    def reason(self):
        return 'deleted while empty' if self.requested else None

    def retire(self):
        if self.delete():
            self.account.end_reason = 'deleted while empty'


@feature('exclusive', ('single', 'single'))
class Exclusive(Temporary):
    flags = {'exclusive': True, 'durable': False}
    lifetime_s = (0, 4)

    def use(self):
        self.publish(self.queue)
        self.consume(self.queue, 3)

    def reason(self):
        disturbed = self.ledger.disturbed(self.node, self.used_at)
        return 'its connection ended' if disturbed else None

    def retire(self):
        self.account.end('its connection ended')

    def disconnect(self):
        super().disconnect()
        if self.queue:
            self.retire()
            self.queue = None
