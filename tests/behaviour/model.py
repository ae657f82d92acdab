"""Predicts the outcome of each step of a scenario.

One early difference changes all later outcomes, so two transcripts cannot be compared line by
line. Instead, this model must reproduce RabbitMQ's records without any rule of differences.py, and
Ringtail's outcomes with all of them. Each rule is one branch here. A predicted `?` allows either
value of the redelivered flag.
"""

import dataclasses
import itertools
import math

from clients import BODY_BYTES, format_delivery, format_outcome, take_held
from differences import Rule
from scenarios import RESTARTS, SHORT_TTL_MS, WORKERS, perform

DEFAULT_DELIVERY_LIMIT = 20
# A full quorum queue of RabbitMQ accepts publishes again at this part of its length limit.
RESUME_FRACTION = 0.8


@dataclasses.dataclass(eq=False)
class Message:
    number: int
    style: str
    flag: str = 'n'
    returns: int = 0
    failures: int = 0  # discards, and returns by a channel that closed
    death: str = ''
    stale: bool = False  # a copy that a former master delivered


@dataclasses.dataclass(eq=False)
class Consumer:
    """A basic.get has one too, which is never subscribed."""
    worker: str
    serial: int
    is_get: bool = False
    prefetch: float = math.inf
    auto: bool = False
    unacked: int = 0


def batches_by_consumer(deliveries, closing):
    """The order in which RabbitMQ settles several deliveries of one channel."""
    ordered = sorted(deliveries, key=lambda one: (one[1].is_get == closing, one[1].serial))
    if closing:
        return [ordered]
    return [list(batch) for _, batch in itertools.groupby(ordered, key=lambda one: one[1])]


class Model:
    def __init__(self, scenario, rules):
        self.scenario, self.rules = scenario, rules
        self.quorum = scenario.kind == 'quorum'
        self.arguments = scenario.arguments
        self.limit = self.arguments.get(
            'x-max-length', self.arguments.get('x-max-length-bytes', math.inf) / BODY_BYTES)
        self.rejects = self.arguments.get('x-overflow') == 'reject-publish'
        self.returned, self.fresh, self.dead = [], [], []
        self.consumers = []  # oldest first
        self.turns = []  # consumers, in the order in which they are served
        self.held = {worker: [] for worker in WORKERS}  # (message, consumer)
        self.serials = itertools.count()
        self.published = 0
        self.refused = {}  # by each channel that has published
        self.events = []

    def as_quorum(self, unless):
        """Whether to act like RabbitMQ's quorum queue in the matter of that rule."""
        return self.quorum and unless not in self.rules

    def as_mirrored(self, unless):
        return not self.quorum and unless not in self.rules

    def outcome_of(self, step):
        self.events = []
        perform(step, self)
        consumers = self.consumers
        if self.as_quorum(unless=Rule.CONSUMER_COUNT):
            consumers = {*self.active(), *(one for held in self.held.values() for _, one in held)}
        return format_outcome(self.events, len(self.ready()), len(consumers), len(self.dead))

    def ready(self):
        return self.returned + self.fresh

    def active(self):
        return self.consumers[:1 if 'x-single-active-consumer' in self.arguments else None]

    def take(self):
        return (self.returned or self.fresh).pop(0)

    def die(self, message, reason):
        message.death = reason
        message.returns = message.failures if self.as_quorum(unless=Rule.DEAD_LETTER_IS_NEW) else 0
        message.flag = 'r' if message.returns else 'n'
        self.dead.append(message)

    def show(self, client, message, notes=()):
        count = message.returns if self.quorum and message.returns else None
        self.events.append(format_delivery(client, message.number, message.flag, count, notes))

    def deliver(self, consumer):
        message = self.take()
        self.show(consumer.worker, message)
        if not consumer.auto:
            consumer.unacked += 1
            self.held[consumer.worker].append((message, consumer))

    def expire(self):
        while self.ready() and (
                'x-message-ttl' in self.arguments or self.ready()[0].style == 'expiring'):
            self.die(self.take(), 'expired')

    def drop_over_limit(self):
        while not self.rejects and len(self.ready()) > self.limit:
            self.die(self.take(), 'maxlen')

    def update_turns(self):
        with_room = [one for one in self.active() if one.unacked < one.prefetch]
        staying = self.active() if self.as_mirrored(unless=Rule.FULL_CONSUMER_WAITS) else with_room
        self.turns = [one for one in dict.fromkeys(self.turns + with_room) if one in staying]

    def serve_next(self):
        self.update_turns()
        while self.turns and self.ready():
            consumer = self.turns.pop(0)
            if consumer.unacked < consumer.prefetch:
                self.deliver(consumer)
                self.turns.append(consumer)
                return True
        return False

    def dispatch(self):
        if not self.quorum:
            self.drop_over_limit()
        self.expire()
        while self.serve_next():
            self.expire()
        self.drop_over_limit()
        for publisher, refused in self.refused.items():
            threshold = self.limit * (RESUME_FRACTION if refused else 1)
            self.refused[publisher] = len(self.ready()) > threshold

    def put_back(self, message):
        message.flag = 'r'
        message.returns += 1
        if message.returns > self.arguments.get('x-delivery-limit', math.inf):
            self.die(message, 'delivery_limit')
        elif self.quorum and message.returns > DEFAULT_DELIVERY_LIMIT:
            if Rule.POISON_IS_KEPT in self.rules:
                self.fresh.append(message)
            else:
                self.die(message, 'delivery_limit')
        else:
            self.returned.append(message)
            if not self.as_quorum(unless=Rule.REQUEUE_KEEPS_ORDER):
                self.returned.sort(key=lambda one: one.number)

    def settle(self, deliveries, fate):
        deliveries = [one for one in deliveries if not one[0].stale]
        batches = [deliveries]
        if Rule.SETTLES_TOGETHER not in self.rules:
            batches = batches_by_consumer(deliveries, closing=fate == 'close')
        for batch in filter(None, batches):
            for message, consumer in batch:
                consumer.unacked -= 1
                message.failures += fate in ('discard', 'close')
                if fate == 'discard':
                    self.die(message, 'rejected')
                elif fate != 'ack':
                    self.put_back(message)
            self.dispatch()

    def refuses(self, publisher):
        if not self.as_quorum(unless=Rule.EXACT_LIMIT):
            return len(self.ready()) >= self.limit
        return self.refused.setdefault(publisher, len(self.ready()) > self.limit)

    def flag_any(self):
        for message in self.ready() + self.dead:
            message.flag = message.flag.replace('n', '?')

    def change_master(self):
        """Clients of a quorum queue notice nothing, under any rules."""
        if self.as_mirrored(unless=Rule.MIRRORED_LIKE_QUORUM):
            while self.rejects and len(self.ready()) > self.limit:
                self.die(self.take(), 'maxlen')
            self.flag_any()
            for held in self.held.values():
                self.repeat(held)
        self.dispatch()

    def repeat(self, held):
        """The worker keeps its delivery tags, but they no longer stand for messages."""
        for index, (message, consumer) in enumerate(held):
            message.flag = 'r'
            self.returned.append(message)
            consumer.unacked -= 1
            held[index] = (dataclasses.replace(message, stale=True), consumer)
        self.returned.sort(key=lambda one: one.number)

    # The steps follow.

    def publish(self, count, publisher, style):
        for _ in range(count):
            self.published += 1
            if self.rejects and self.refuses(publisher):
                if publisher == 'confirmed':
                    self.events.append(f'nacked:{self.published}')
                continue
            self.fresh.append(Message(self.published, style))
            self.serve_next()  # before a TTL of 0 acts
            self.dispatch()

    def consume(self, worker, prefetch):
        auto = prefetch == 'auto'
        self.consumers.append(Consumer(worker, next(self.serials), auto=auto,
                                       prefetch=math.inf if auto else prefetch or math.inf))
        self.dispatch()

    def cancel(self, worker):
        self.consumers = [consumer for consumer in self.consumers if consumer.worker != worker]
        if not self.as_mirrored(unless=Rule.STANDBY_STARTS):
            self.dispatch()

    def get(self, worker, mode):
        if self.ready():
            self.deliver(Consumer(worker, next(self.serials), is_get=True, auto=mode == 'auto'))
            if not self.as_quorum(unless=Rule.GET_COUNT):
                self.expire()
            self.events.append(f'left:{len(self.ready())}')
            self.dispatch()

    def ack(self, worker, index, extent):
        held = self.held[worker]
        chosen = take_held(held, index, extent)
        if self.as_mirrored(unless=Rule.MIRRORED_LIKE_QUORUM):
            numbers = {message.number for message, _ in chosen}
            chosen += [one for one in held if one[0].number in numbers]
            held[:] = [one for one in held if one not in chosen]
        self.settle(chosen, 'ack')

    def nack(self, worker, index, extent, fate):
        self.settle(take_held(self.held[worker], index, extent), fate)

    def reject(self, worker, index, fate):
        self.nack(worker, index, 'one', fate)

    def work(self, worker):
        if held := take_held(self.held[worker], 0, 'one'):
            self.settle(held, 'requeue' if held[0][0].number == 1 else 'ack')

    def recover(self, worker):
        self.nack(worker, -1, 'multiple', 'requeue')

    def close(self, worker):
        self.cancel(worker)  # as pika does
        self.nack(worker, -1, 'multiple', 'close')

    def purge(self):
        self.events.append(f'purged:{len(self.ready())}')
        self.returned, self.fresh = [], []
        self.dispatch()

    def recreate(self):
        self.events += [f'{consumer.worker}:cancelled' for consumer in self.consumers]
        self.events.append(f'deleted:{len(self.ready())}')
        self.returned, self.fresh, self.consumers, self.turns = [], [], [], []
        self.held = {worker: [] for worker in WORKERS}

    def read_dead_letters(self):
        for message in self.dead:
            notes = [message.death, 'first']
            if not self.as_mirrored(unless=Rule.LAST_DEATH):
                notes.append('last')
            if message.style == 'expiring':
                notes.insert(1, f'original-expiration={SHORT_TTL_MS}')
                notes.append('expiration=None')
            self.show('dead', message, notes)
        self.dead = []

    def restarted(self, which):
        for worker in WORKERS:
            if self.scenario.nodes[worker] in RESTARTS[which]:
                self.close(worker)
        if self.scenario.nodes['publisher'] in RESTARTS[which]:
            self.refused.clear()
        if which != 'mirror':
            self.change_master()
        if which == 'all' and not self.as_quorum(unless=Rule.RESTART_FLAGS):
            self.flag_any()
        if which == 'all' and not self.quorum:
            for messages in (self.returned, self.fresh, self.dead):
                messages[:] = [message for message in messages if message.style == 'persistent']


def predict(scenario, rules):
    model = Model(scenario, rules)
    return [model.outcome_of(step) for step in scenario.steps()]


def matches(outcome, predicted):
    return len(outcome) == len(predicted) and all(
        wanted in (found, '?') for found, wanted in zip(outcome, predicted))
