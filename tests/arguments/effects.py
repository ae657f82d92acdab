"""Probes of what arguments and policy keys do. Each is (subject, variant, function of a Client)."""

import dataclasses
import functools

from acceptance import LOCATORS, MATCHES, OVERFLOWS, POLICY_KEYS, TARGETS
from client import CLASSIC, EFFECT_SECONDS, OPERATOR, POLICY, QUORUM, STREAM, TYPES, Closed
from support.raw import Typed

SOURCES = ('argument', 'policy', 'operator')
DELIVERIES_MOST = 25  # more than RabbitMQ's default limit allows


@dataclasses.dataclass
class Setting:
    """One key on a type of queue, with its value from each of the SOURCES that sets it."""

    kind: str
    key: str
    values: dict

    def variant(self):
        return ','.join(f'{source}={value}' for source, value in self.values.items()) or 'unset'

    def apply_policies(self, client, prefix):
        for source, kind in (('policy', POLICY), ('operator', OPERATOR)):
            if source in self.values:
                client.policy(kind, prefix, {self.key: self.values[source]})

    def arguments(self):
        return {f'x-{self.key}': self.values['argument']} if 'argument' in self.values else {}

    def queue(self, client, more=None):
        name = client.name()
        self.apply_policies(client, name + '$')
        return client.queue(self.kind, {**(more or {}), **self.arguments()}, name)


def dead_letters_to(queue):
    return {'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue}


def reject_next(client, queue, requeue=False):
    got = client.get(queue, no_ack=False)
    if got is not None:
        client.conn.method(1, 'basic.reject', delivery_tag=got.delivery_tag, requeue=requeue)
    return got is not None


def first_death(client, queue):
    got = client.eventually(lambda: client.get(queue))
    return got.properties['headers']['x-first-death-reason'] if got else 'none'


def message_ttl(setting, client):
    dead = client.queue()
    client.publish(setting.queue(client, dead_letters_to(dead)))
    return first_death(client, dead)


def expires(setting, client):
    queue = setting.queue(client)
    return 'gone' if client.eventually(lambda: client.publish(queue) == 'return') else 'stays'


def length_limit(setting, client):
    queue = setting.queue(client)
    for body in 'abcd':
        client.publish(queue, body)
    return 'holds:' + client.drain(queue)


def overflow(setting, client):
    dead = client.queue()
    queue = setting.queue(client, {'x-max-length': 2, **dead_letters_to(dead)})
    confirms = [client.publish(queue, body) for body in 'abcde']
    held = client.drain(queue)
    # Dead letters keep their order, so the others have arrived when this one has.
    client.eventually(lambda: client.publish(queue, '.') == 'ack')
    reject_next(client, queue)
    bodies = []
    client.eventually(lambda: bodies.append(client.drain(dead)) or '.' in bodies[-1])
    return f'holds:{held},nacks:{confirms.count("nack")},dead:{"".join(bodies)[:-1]}'


def dead_letter_route(setting, client):
    """The values name the exchanges amq.direct and amq.topic, or the routing keys."""
    target = client.queue()
    for exchange in ('amq.direct', 'amq.topic'):
        for key in ('one', 'two'):
            client.bind(target, exchange, key)
    more = {'x-dead-letter-exchange': 'amq.direct'} if setting.key.endswith('key') else {}
    source = client.bind(setting.queue(client, more), 'amq.fanout')
    client.publish('one', exchange='amq.fanout')
    reject_next(client, source)
    got = client.eventually(lambda: client.get(target))
    return f'{got.exchange}/{got.routing_key}' if got else 'none'


def dead_letter_strategy(setting, client):
    target = client.name()
    queue = setting.queue(client, {'x-overflow': 'reject-publish', **dead_letters_to(target)})
    client.publish(queue)
    reject_next(client, queue)
    client.publish(queue)  # its confirm follows the rejection
    return first_death(client, client.queue(name=target))


def delivery_limit(setting, client):
    queue = setting.queue(client)
    client.publish(queue)
    for count in range(DELIVERIES_MOST):
        if not reject_next(client, queue, requeue=True):
            return f'deliveries:{count}'
    return 'unlimited'


def max_priority(setting, client):
    queue = setting.queue(client)
    for priority in (0, 1, 2, 9):
        client.publish(queue, str(priority), priority=priority)
    return 'order:' + client.drain(queue)


def consumer_timeout(setting, client):
    queue = setting.queue(client)
    client.consume(queue, 'tag')
    return awaits_timeout(client, queue, 1 if 0 in setting.values.values() else EFFECT_SECONDS)


def later_consumer_timeout(kind, client):
    queue = client.queue(kind)
    client.consume(queue, 'tag')
    client.policy(POLICY, queue + '$', {'consumer-timeout': 200})
    return awaits_timeout(client, queue)


def awaits_timeout(client, queue, seconds=EFFECT_SECONDS):
    try:
        client.publish(queue)
        client.delivery()
        client.read(seconds * client.slow)
    except Closed as closed:
        return f'closed:{closed.args[0]}'
    except AssertionError:
        return 'open'
    return 'cancelled'


def receivers(client, queue, count):
    """The consumers that get so many messages, in order."""
    for _ in range(count):
        client.publish(queue)
    return ''.join(client.delivery().consumer_tag for _ in range(count))


def single_active_consumer(setting, client):
    queue = setting.queue(client)
    for tag in 'ab':
        client.consume(queue, tag, no_ack=True)
    return 'to:' + ''.join(sorted(receivers(client, queue, 4)))


def consumer_priority(kind, low, high, client):
    queue = client.queue(kind)
    for tag, priority in (('l', low), ('h', high)):
        client.consume(queue, tag, {} if priority is None else {'x-priority': priority})
    return 'to:' + ''.join(sorted(receivers(client, queue, 4)))


def takeover(kind, variant, client):
    """A consumer of higher priority joins a single active consumer that is idle or busy."""
    queue = client.queue(kind, {'x-single-active-consumer': True})
    client.consume(queue, 'l')
    if variant != 'idle':
        client.publish(queue)
        held = client.delivery()
    client.consume(queue, 'h', {'x-priority': 5})
    client.publish(queue)
    if variant == 'withdrawn':
        client.call('basic.cancel', consumer_tag='h')
    if variant != 'idle':
        client.conn.method(1, 'basic.ack', delivery_tag=held.delivery_tag)
    return 'to:' + client.delivery().consumer_tag


def placement(setting, client):
    prefix = client.name() + '.'
    setting.apply_policies(client, prefix)
    # A random choice needs more draws to leave the node.
    for number in range(20 if 'random' in setting.values.values() else 3):
        queue = client.queue(setting.kind, setting.arguments(), f'{prefix}{number}')
        if client.api('GET', f'queues/%2F/{queue}')['node'] != client.cluster.name(1):
            return 'spread'
    return 'local'


def members(client, queue, wanted):
    def count():
        return len(client.api('GET', f'queues/%2F/{queue}').get('members', []))
    client.eventually(lambda: count() == wanted)
    return f'members:{count()}'


def initial_group_size(setting, client):
    return members(client, setting.queue(client), min(setting.values.get('argument', 3), 3))


def target_group_size(setting, client):
    more = {f'x-quorum-{setting.key}': value for value in setting.arguments().values()}
    queue = client.queue(QUORUM, {'x-quorum-initial-group-size': 1, **more})
    setting.apply_policies(client, queue + '$')
    return members(client, queue, 3)


def from_each(values, sources=SOURCES):
    return [{source: value} for source in sources for value in values]


def in_conflict(one, other, sources=SOURCES):
    pairs = [(a, b) for at, a in enumerate(sources) for b in sources[at + 1:]]
    return [{a: x, b: y} for a, b in pairs for x, y in ((one, other), (other, one))]


USERS = SOURCES[:2]
# The key, its probe, the types of queue and the values.
SETTINGS = [
    ('message-ttl', message_ttl, TYPES, from_each([0, 50]) + in_conflict(50, 600_000)),
    ('expires', expires, TYPES, from_each([300]) + in_conflict(300, 600_000, USERS)),
    ('max-length', length_limit, TYPES, from_each([0, 2]) + in_conflict(1, 3)),
    ('max-length-bytes', length_limit, TYPES, from_each([0, 2]) + in_conflict(1, 3)),
    ('overflow', overflow, TYPES, [{}] + from_each(OVERFLOWS) + in_conflict(*OVERFLOWS[:2])),
    ('dead-letter-exchange', dead_letter_route, TYPES,
     from_each(['amq.topic'], USERS) + in_conflict('amq.direct', 'amq.topic', USERS)),
    ('dead-letter-routing-key', dead_letter_route, TYPES,
     [{}] + from_each(['two'], USERS) + in_conflict('one', 'two', USERS)),
    ('dead-letter-strategy', dead_letter_strategy, [QUORUM],
     from_each(['at-least-once'], USERS) + [{'argument': 'at-least-once',
                                             'policy': 'at-most-once'}]),
    ('delivery-limit', delivery_limit, TYPES,
     [{}] + from_each([-1, 0, 2]) + in_conflict(1, 3) + in_conflict(-1, 2)),
    ('max-priority', max_priority, [CLASSIC], [{}] + from_each([0, 1, 5, 255], ['argument'])),
    ('single-active-consumer', single_active_consumer, TYPES,
     from_each([True, False], ['argument'])),
    ('consumer-timeout', consumer_timeout, TYPES,
     from_each([200], USERS) + in_conflict(200, 600_000, USERS)),
    ('consumer-timeout', consumer_timeout, [CLASSIC], from_each([0], USERS)),
    ('queue-leader-locator', placement, TYPES,
     [{}] + from_each(LOCATORS, USERS) + in_conflict(*LOCATORS[:2], USERS)),
    ('queue-master-locator', placement, [CLASSIC],
     from_each(LOCATORS) + in_conflict(*LOCATORS[:2])),
    ('quorum-initial-group-size', initial_group_size, [QUORUM],
     [{}] + from_each([1, 2, 5], ['argument'])),
    ('target-group-size', target_group_size, [QUORUM],
     from_each([3]) + in_conflict(1, 3, SOURCES[1:])),
]


def policy_applies(kind, policy_kind, definition, target, client):
    name = client.name()
    client.policy(policy_kind, name + '$', {**definition, 'max-length': 1}, target)
    client.queue(kind, name=name)
    for body in 'ab':
        client.publish(name, body)
    return 'skipped' if client.drain(name) == 'ab' else 'applies'


def policy_applies_to_stream(policy_kind, definition, target, client):
    """A weaker policy applies otherwise, so that RabbitMQ's statistics show one or the other."""
    name = client.name()
    client.policy(policy_kind, name + '$', {'max-length-bytes': 1}, priority=-1)
    client.policy(policy_kind, name + '$', {**definition, 'max-length-bytes': 2}, target)
    client.queue(STREAM, name=name)
    in_force = client.eventually(
        lambda: client.api('GET', f'queues/%2F/{name}').get('effective_policy_definition'))
    return 'applies' if in_force['max-length-bytes'] == 2 else 'skipped'


def alternate_exchange(sources, client):
    name = client.name()
    alternates = {source: client.exchange('fanout') for source in sources}
    queues = {source: client.bind(client.queue(), one) for source, one in alternates.items()}
    if 'policy' in sources:
        client.policy(POLICY, name + '$', {'alternate-exchange': alternates['policy']})
    client.exchange('direct', {'alternate-exchange': alternates['argument']}
                    if 'argument' in sources else {}, name)
    client.publish('key', 'a', name)
    return 'to:' + ','.join(source for source, queue in queues.items() if client.drain(queue))


def header_match(match, client):
    exchange = client.exchange('headers')
    conditions = {'a': 1, 'b': 2, 'x-c': 3, **({'x-match': match} if match else {})}
    queue = client.bind(client.queue(), exchange, '', conditions)
    for number, headers in enumerate([{}, {'a': 1}, {'x-c': 3}, {'a': Typed('b', 1), 'b': 2},
                                      {'a': 1, 'b': 2, 'x-c': 3}, {'a': '1'}]):
        client.publish('', str(number), exchange, headers=headers)
    return 'matched:' + client.drain(queue)


def hash_source(arguments, client):
    """Which parts of a message choose its queue."""
    exchange = client.exchange('x-consistent-hash', arguments)
    queues = [client.bind(client.queue(), exchange, '20') for _ in range(2)]
    parts = []
    for part in ('key', 'header', 'message_id', 'correlation_id', 'timestamp'):
        for number in range(24):
            values = {'key': '', 'header': '', 'message_id': '', 'correlation_id': '',
                      'timestamp': 0, part: number if part == 'timestamp' else str(number)}
            client.publish(values.pop('key'), '.', exchange, headers={'h': values.pop('header')},
                           **values)
        if all([client.call('queue.purge', queue=queue).message_count for queue in queues]):
            parts.append(part)
    return 'by:' + ','.join(parts)


def recent_history(arguments, client):
    exchange = client.exchange('x-recent-history', arguments)
    for body in 'abcdefghijklmnopqrstuvwxyz':
        client.publish('', body, exchange)
    queue, bodies = client.bind(client.queue(), exchange), []
    client.eventually(lambda: bodies.append(client.drain(queue)) or 'z' in bodies[-1])
    return 'replayed:' + ''.join(bodies)


def shards(count, client):
    """The queues that a policy creates for an exchange."""
    def listed():
        names = (queue['name'] for queue in client.api('GET', 'queues'))
        return [name for name in names if f' {exchange} ' in name]

    exchange = client.name()
    client.policy(POLICY, exchange + '$', {'shards-per-node': count, 'routing-key': '1'})
    client.exchange('x-modulus-hash', name=exchange)
    client.queues += listed()
    return f'queues:{len(client.queues)}'


def local_random(local_queues, client):
    exchange = client.exchange('x-local-random')
    remote = client.name()
    with client.cluster.connect(2) as connection:
        connection.channel().queue_declare(remote, durable=True)
    queues = [client.queue(name=remote)] + [client.queue() for _ in range(local_queues)]
    for queue in queues:
        client.bind(queue, exchange)
    outcomes = {client.publish('any', '.', exchange) for _ in range(40)}
    counts = [client.call('queue.purge', queue=queue).message_count for queue in queues]
    return (f'{"/".join(sorted(outcomes))},remote:{counts[0]},local:{sum(counts[1:])},'
            f'used:{sum(map(bool, counts))}')


def queue_probes():
    for key, probe, kinds, combinations in SETTINGS:
        for kind in kinds:
            for values in combinations:
                setting = Setting(kind, key, values)
                yield f'effect {kind} {key}', setting.variant(), (probe, setting)
    yield 'effect classic consumer-timeout', 'later-policy', (later_consumer_timeout, CLASSIC)
    for kind in TYPES:
        for low, high in ((1, 2), (-1, None), (None, 1), (3, 3), (2**31, 2**31 + 1)):
            yield f'effect {kind} x-priority', f'{low},{high}', (consumer_priority, kind, low, high)
        for variant in ('idle', 'busy', 'withdrawn'):
            yield f'effect {kind} x-priority takeover', variant, (takeover, kind, variant)


def policy_probes():
    for kind in TYPES:
        for policy_kind in (POLICY, OPERATOR):
            subject = f'effect {kind} {policy_kind} with'
            for key, values in POLICY_KEYS.items():
                yield subject, key, (policy_applies, kind, policy_kind, {key: values[0]}, 'queues')
        for target in TARGETS:
            yield f'effect {kind} apply-to', target, (policy_applies, kind, POLICY, {}, target)
    for policy_kind in (POLICY, OPERATOR):
        for key, values in POLICY_KEYS.items():
            yield (f'effect stream {policy_kind} with', key,
                   (policy_applies_to_stream, policy_kind, {key: values[0]}, 'queues'))
    for target in TARGETS:
        yield 'effect stream apply-to', target, (policy_applies_to_stream, POLICY, {}, target)


def exchange_probes():
    for sources in (['argument'], ['policy'], USERS):
        yield 'effect alternate-exchange', ','.join(sources), (alternate_exchange, sources)
    for match in (None, *MATCHES):
        yield 'effect x-match', str(match), (header_match, match)
    yield 'effect x-consistent-hash', 'unset', (hash_source, {})
    yield 'effect x-consistent-hash', 'hash-header', (hash_source, {'hash-header': 'h'})
    for name in ('message_id', 'correlation_id', 'timestamp'):
        yield 'effect x-consistent-hash', name, (hash_source, {'hash-property': name})
    yield 'effect x-recent-history-length', 'unset', (recent_history, {})
    yield 'effect x-recent-history-length', '2', (recent_history, {'x-recent-history-length': 2})
    yield 'effect shards-per-node', '1', (shards, 1)
    for count in (0, 1, 2):
        yield 'effect x-local-random', f'local={count}', (local_random, count)


def probes():
    for subject, variant, call in (*queue_probes(), *policy_probes(), *exchange_probes()):
        yield subject, variant, functools.partial(*call)
