"""Scenarios of ordinary clients. Each has a queue, a dead-letter queue and the workers a and b.

A step is the name of a method of clients.Clients, followed by its arguments. Steps do not depend
on what a broker answers, so every broker gets the same ones. Record again after any change here.
"""

import dataclasses
import random

# The nodes that restart between the phases of every scenario. Each master starts on node 1.
RESTARTS = {'mirror': (3,), 'master': (1,), 'all': (3, 2, 1)}
WORKERS = 'ab'
SEEDS = 5
STEPS_PER_PHASE = (22, 8, 8, 6)
SHORT_TTL_MS = 20

# The queue arguments of each family of seeded scenarios.
FAMILIES = {
    'plain': {},
    'single-active': {'x-single-active-consumer': True},
    'expiration': {},
    'drop-head': {'x-max-length': 4},
    'reject-publish': {'x-max-length': 4, 'x-overflow': 'reject-publish'},
    'bytes': {'x-max-length-bytes': 20},
    'delivery-limit': {'x-delivery-limit': 1},
    'at-least-once': {'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish'},
}
QUORUM_ONLY = ('delivery-limit', 'at-least-once')
WEIGHTS = {'publish': 9, 'consume': 6, 'get': 4, 'ack': 4, 'nack': 4, 'reject': 3, 'recover': 1,
           'close': 2, 'purge': 0.5}


@dataclasses.dataclass
class Scenario:
    kind: str  # quorum or mirrored
    title: str
    arguments: dict
    nodes: dict  # the node of the publisher and of each worker
    phases: list  # lists of steps, with a restart between each two

    @property
    def name(self):
        return f'{self.kind}.{self.title}'

    def steps(self):
        steps = list(self.phases[0])
        for restart, phase in zip(RESTARTS, self.phases[1:]):
            steps += [f'restarted {restart}', *phase]
        return steps


def perform(step, target):
    verb, *words = step.split()
    return getattr(target, verb)(*(int(word) if word.isdigit() else word for word in words))


def draw_steps(rng, family, count):
    """Starts without consumers. A worker has at most one."""
    steps, consuming = [], set()
    for verb in ['publish', *rng.choices(list(WEIGHTS), list(WEIGHTS.values()), k=count - 1)]:
        worker = rng.choice('aab')
        words = [worker]
        if verb == 'publish':
            styles = ['default'] * 4 + ['persistent', 'described']
            # With a consumer, the expiry would race with the delivery.
            if family == 'expiration' and not consuming:
                styles += ['expiring'] * 8
            words = [rng.randint(1, 4), rng.choice(['confirmed', 'unconfirmed']),
                     rng.choice(styles)]
            # How far a burst overshoots this limit on RabbitMQ is a matter of timing.
            if family == 'reject-publish' and words[1] == 'unconfirmed':
                words[0] = 1
        elif verb == 'consume':
            if worker in consuming:
                verb = 'cancel'
            else:
                words.append(rng.choice([0, 1, 1, 2, 3, 5, 'auto']))
            consuming ^= {worker}
        elif verb == 'get':
            # RabbitMQ's quorum queues refuse basic.get in this mode.
            if family == 'single-active':
                continue
            words.append(rng.choice(['manual', 'manual', 'auto']))
        elif verb in ('ack', 'nack', 'reject'):
            words.append(rng.randrange(4))
            if verb != 'reject':
                words.append(rng.choice(['one', 'multiple']))
            if verb != 'ack':
                words.append(rng.choice(['requeue', 'requeue', 'discard']))
        elif verb == 'close':
            consuming.discard(worker)
        elif verb == 'purge':
            words = []
        steps.append(' '.join(map(str, [verb, *words])))
    return steps


def seeded(kind, family, seed):
    rng = random.Random(f'{family} {seed}')
    nodes = {client: rng.randint(1, 3) for client in ('publisher', *WORKERS)}
    first, second, third, last = (draw_steps(rng, family, count) for count in STEPS_PER_PHASE)
    # Only worker a stays during a restart, because two would race. It leaves too if its own node
    # stops with the master, since either may end first.
    return Scenario(kind, f'{family}-{seed}', FAMILIES[family], nodes, [
        [*first, 'close b'],
        ['publish 1 confirmed default', 'cancel a', *second, 'close b',
         *(['close a'] if nodes['a'] == 1 or family != 'plain' else []), 'read_dead_letters'],
        ['close a', *third, 'close b', 'close a', 'publish 2 confirmed default'],
        [*last, 'close b', 'close a', 'consume a auto', 'read_dead_letters']])


def directed(kind):
    """Sequences that a random draw is unlikely to produce."""
    def scenario(title, arguments, first, after_master=()):
        return Scenario(kind, title, arguments, {'publisher': 3, 'a': 2, 'b': 1}, [
            [*first, 'read_dead_letters'], [], [*after_master, 'close a'],
            ['consume a auto', 'read_dead_letters']])

    publish, burst = 'publish 4 confirmed default', 'publish 40 unconfirmed default'
    yield scenario('poison', {}, [publish, 'consume a 1', *['work a'] * 26, 'close a'])
    yield scenario('queue-ttl', {'x-message-ttl': SHORT_TTL_MS},
                   [publish, 'publish 2 unconfirmed described', 'get a manual'], [publish])
    yield scenario('zero-ttl', {'x-message-ttl': 0},
                   [publish, 'consume a 2', publish, 'reject a 0 requeue', 'close a'],
                   ['consume a 2', publish])
    yield scenario('burst', {'x-max-length': 4}, ['consume a 0', burst, 'ack a 39 multiple'],
                   [burst, 'ack a 39 multiple'])
    yield scenario('close-when-full', {'x-max-length': 4}, [
        'consume a 0', publish, publish, 'consume b 0', 'close a', 'close b'])
    yield scenario('reverse-requeue', {}, [
        publish, *['get a manual'] * 3, *(f'reject a {index} requeue' for index in (2, 1, 0)),
        'consume a auto'], [publish])
    yield scenario('held-at-handover', {}, [publish, 'consume a 2'], ['ack a 1 multiple'])
    yield scenario('purge-while-held', {}, [publish, 'consume a 2', 'purge', 'close a'])
    yield scenario('requeue-when-full', {'x-max-length': 4},
                   [publish, 'consume a 2', publish, 'reject a 0 requeue', 'close a'])
    yield scenario('deleted', {}, [publish, 'consume a 2', 'recreate', 'close a', publish])
    yield scenario('backlog', {}, [burst, 'consume a 0', 'close a'])


def scenarios_of(kind):
    families = [family for family in FAMILIES if kind == 'quorum' or family not in QUORUM_ONLY]
    return [*(seeded(kind, family, seed) for family in families for seed in range(SEEDS)),
            *directed(kind)]
