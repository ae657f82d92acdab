"""Probes of which values a broker accepts. Each is (subject, variant, function of a Client).

The names are those that RabbitMQ 4.2.5 validates or reads: in rabbit_amqqueue, rabbit_policies, the
queue types' capabilities, and the exchange types and policy validators of its bundled plug-ins.
"""

from client import CLASSIC, OPERATOR, POLICY, QUORUM, STREAM, TYPES
from support.raw import Typed

TEN_YEARS = 315_360_000_000
LOCATORS = ['client-local', 'balanced', 'random', 'least-leaders', 'min-masters']
OVERFLOWS = ['drop-head', 'reject-publish', 'reject-publish-dlx']
STRATEGIES = ['at-most-once', 'at-least-once']

# The first value is a usual one; the others are the remaining words, or the boundaries.
QUEUE_ARGUMENTS = {
    'x-expires': [100, TEN_YEARS, TEN_YEARS + 1],
    'x-message-ttl': [100, TEN_YEARS, TEN_YEARS + 1],
    'x-dead-letter-exchange': ['one', 'amq.direct'],
    'x-dead-letter-routing-key': ['one', 'two'],
    'x-dead-letter-strategy': STRATEGIES,
    'x-max-length': [100],
    'x-max-length-bytes': [100],
    'x-max-in-memory-length': [100],
    'x-max-in-memory-bytes': [100],
    'x-max-priority': [5, 255, 256],
    'x-overflow': OVERFLOWS,
    'x-queue-mode': ['default', 'lazy'],
    'x-queue-version': [2, 3],
    'x-single-active-consumer': [True, False],
    'x-delivery-limit': [100],
    'x-consumer-timeout': [100],
    'x-quorum-initial-group-size': [3],
    'x-quorum-target-group-size': [3],
    'x-queue-leader-locator': LOCATORS,
    'x-queue-master-locator': LOCATORS,
    'x-max-age': ['1D'],
    'x-stream-max-segment-size-bytes': [100],
    'x-stream-filter-size-bytes': [32],
    'x-initial-cluster-size': [3],
    'x-ha-policy': ['all'],
    'x-unknown': [1],
}
QUEUE_TYPES = [CLASSIC, QUORUM, STREAM, 'undefined', 'rabbit_classic_queue',
               'rabbit_quorum_queue', 'rabbit_stream_queue', 'Quorum']
STREAM_ARGUMENTS = {
    'x-max-age': ['1D', '1Y', '1M', '1h', '1m', '1s', '0s', '1d', 'D', '1', '-1s', '1.5h'],
    'x-max-length-bytes': [100],
    'x-stream-max-segment-size-bytes': [100, 3_000_000_000, 3_000_000_001],
    'x-stream-filter-size-bytes': [32, 15, 16, 255, 256],
    'x-initial-cluster-size': [3],
    'x-queue-leader-locator': LOCATORS,
}
PROPERTIES = (('transient', {'durable': False}), ('server-named', {'name': ''}),
              ('exclusive', {'exclusive': True}), ('auto-delete', {'auto_delete': True}))
CONSUMER_ARGUMENTS = {
    'x-priority': [5, 2**31, -2**31 - 1],
    'x-cancel-on-ha-failover': [True, False],
    'x-stream-offset': ['first'],
    'x-stream-filter': ['one'],
    'x-stream-match-unfiltered': [True],
    'x-consumer-timeout': [100],
}
EXCHANGE_TYPES = ['direct', 'fanout', 'topic', 'headers', 'x-local-random', 'x-random',
                  'x-consistent-hash', 'x-modulus-hash', 'x-recent-history', 'x-jms-topic', 'other']
EXCHANGE_ARGUMENTS = {
    ('direct', 'alternate-exchange'): ['one', 'two'],
    ('x-consistent-hash', 'hash-header'): ['one', 'two'],
    ('x-consistent-hash', 'hash-property'): ['message_id', 'correlation_id', 'timestamp'],
    ('x-recent-history', 'x-recent-history-length'): [5],
}
MATCHES = ['all', 'any', 'all-with-x', 'any-with-x']
POLICY_KEYS = {
    'alternate-exchange': ['one'],
    'consumer-timeout': [100_000],
    'dead-letter-exchange': ['one'],
    'dead-letter-routing-key': ['one'],
    'dead-letter-strategy': STRATEGIES,
    'delivery-limit': [100],
    'expires': [100_000, TEN_YEARS + 1],
    'message-ttl': [100_000, TEN_YEARS + 1],
    'max-length': [100],
    'max-length-bytes': [100],
    'max-in-memory-length': [100],
    'max-in-memory-bytes': [100],
    'overflow': OVERFLOWS,
    'queue-mode': ['default', 'lazy'],
    'queue-version': [2, 3],
    'queue-leader-locator': LOCATORS,
    'queue-master-locator': LOCATORS,
    'target-group-size': [3],
    'initial-cluster-size': [3],
    'max-age': ['1D', '1Y', '1M', '1h', '1m', '1s', '0s', '1d'],
    'stream-max-segment-size-bytes': [100, 3_000_000_000, 3_000_000_001],
    'stream-filter-size-bytes': [16, 15, 255, 256],
    'federation-upstream': ['one'],
    'federation-upstream-set': ['all'],
    'federation-upstream-pattern': ['one', '('],
    'shards-per-node': [1],
    'routing-key': ['one'],
    'ha-mode': ['all'],
    'max-priority': [5],
}
TARGETS = ['all', 'queues', 'exchanges', 'classic_queues', 'quorum_queues', 'streams', 'other']


def label(value):
    if isinstance(value, Typed):
        return f'{value.tag}:{label(value.value)}'
    return repr(value).replace(' ', '')


def distinct(values):
    return {label(value): value for value in values}.items()


def field_values(values):
    """These values, the first in each field type that can hold it, and values of other types."""
    usual = values[0]
    others = [Typed('D', (0, 2)), Typed('T', 2), Typed('f', 2.0), 2.0, '2', True, None, [], {}]
    if isinstance(usual, str):
        return distinct([*values, usual.encode(), '', 'other', 2, True, None, [usual]])
    if isinstance(usual, bool):
        return distinct([*values, 1, 'true', None])
    return distinct([*values, *(Typed(tag, usual) for tag in 'bBsuil'), 0, -1, Typed('b', -1),
                     2**63 - 1, -2**63, *others, *([1] if usual < 100 else [])])


def json_values(values):
    numbers = [0, 1, -1, 2**63 - 1, 2**63, 2.0, '2'] if isinstance(values[0], int) else [2]
    return distinct([*values, *numbers, '', 'other', True, None, ['one']])


def beside(name, value):
    """Arguments with that one, and with what it needs."""
    needed = {'x-dead-letter-exchange': ''} if name == 'x-dead-letter-routing-key' else {}
    return {**needed, name: value}


def redeclarations(name, values):
    """(variant, first arguments, second arguments)."""
    usual = values[0]
    first, without = beside(name, usual), beside(name, usual)
    del without[name]
    yield 'same', first, first
    yield 'removed', first, without
    yield 'added', without, first
    if isinstance(usual, int) and not isinstance(usual, bool):
        yield 'changed', first, beside(name, usual - 1)
        yield 'other-width', first, beside(name, Typed('b', usual))
        yield 'as-text', first, beside(name, str(usual))
    elif len(values) > 1:
        yield 'changed', first, beside(name, values[1])


def accepts(action, *arguments, **more):
    """A probe that calls a method of the client."""
    def probe(client):
        getattr(client, action)(*arguments, **more)
    return probe


def declares_twice(action, kind, first, second):
    def probe(client):
        declare = getattr(client, action)
        declare(kind, second, declare(kind, first))
    return probe


def consumes(kind, arguments):
    return lambda client: client.consume(client.queue(kind), 'tag', arguments)


def queue_probes():
    for kind in TYPES:
        for name, values in QUEUE_ARGUMENTS.items():
            for variant, value in field_values(values):
                yield f'declare {kind} {name}', variant, accepts('queue', kind, beside(name, value))
            for variant, first, second in redeclarations(name, values):
                yield (f'redeclare {kind} {name}', variant,
                       declares_twice('queue', kind, first, second))
        yield (f'declare {kind} x-dead-letter-routing-key', 'no-exchange',
               accepts('queue', kind, {'x-dead-letter-routing-key': 'one'}))
        for variant, flags in PROPERTIES:
            yield f'declare {kind} properties', variant, accepts('queue', kind, **flags)
        for name, values in CONSUMER_ARGUMENTS.items():
            for variant, value in field_values(values):
                yield f'consume {kind} {name}', variant, consumes(kind, {name: value})


def stream_probes():
    for name, values in STREAM_ARGUMENTS.items():
        for variant, value in field_values(values):
            yield f'declare stream {name}', variant, accepts('queue', STREAM, {name: value})
        for variant, first, second in redeclarations(name, values):
            yield (f'redeclare stream {name}', variant,
                   declares_twice('queue', STREAM, first, second))
    for name, values in QUEUE_ARGUMENTS.items():
        if name not in STREAM_ARGUMENTS:
            yield 'declare stream with', name, accepts('queue', STREAM, beside(name, values[0]))
    for variant, flags in PROPERTIES:
        yield 'declare stream properties', variant, accepts('queue', STREAM, **flags)


def queue_type_probes():
    def declared_type(value):
        def probe(client):
            queue = client.queue(None, {'x-queue-type': value})
            return client.api('GET', f'queues/%2F/{queue}')['type']
        return probe

    for variant, value in field_values(QUEUE_TYPES):
        yield 'declare x-queue-type', variant, declared_type(value)
    for first in (None, CLASSIC, QUORUM):
        for second in (None, CLASSIC, QUORUM, 'undefined', 'rabbit_classic_queue',
                       'rabbit_quorum_queue'):
            tables = [{'x-queue-type': kind} if kind else {} for kind in (first, second)]
            yield (f'redeclare x-queue-type {first}', str(second),
                   declares_twice('queue', None, *tables))


def binds(kind, destination, key='', arguments=None):
    def probe(client):
        source = client.exchange(kind)
        if destination == 'exchange':
            client.call('exchange.bind', source=source, destination=client.exchange('fanout'),
                        routing_key=key)
        else:
            client.bind(client.queue(destination), source, key, arguments)
    return probe


def exchange_probes():
    for kind in EXCHANGE_TYPES:
        yield 'declare exchange', kind, accepts('exchange', kind)
    for (kind, name), values in EXCHANGE_ARGUMENTS.items():
        for variant, value in field_values(values):
            yield f'declare exchange {name}', variant, accepts('exchange', kind, {name: value})
        for variant, first, second in redeclarations(name, values):
            yield (f'redeclare exchange {name}', variant,
                   declares_twice('exchange', kind, first, second))
    yield 'declare exchange hash-header', 'with-hash-property', accepts(
        'exchange', 'x-consistent-hash', {'hash-header': 'one', 'hash-property': 'message_id'})
    for variant, value in field_values(MATCHES):
        yield 'bind x-match', variant, binds('headers', CLASSIC, '', {'x-match': value})
    for key in ('1', '+1', '01', '0', '-1', '1.5', '', 'one', '1000'):
        yield 'bind x-consistent-hash', label(key), binds('x-consistent-hash', CLASSIC, key)
    for destination in (*TYPES, 'exchange'):
        yield 'bind x-local-random', destination, binds('x-local-random', destination)
    yield 'bind x-local-random', 'with-key', binds('x-local-random', CLASSIC, 'one')


def policy_probes():
    for kind in (POLICY, OPERATOR):
        for key, values in POLICY_KEYS.items():
            for variant, value in json_values(values):
                yield f'{kind} {key}', variant, accepts('policy', kind, 'none', {key: value})
        for target in TARGETS:
            yield (f'{kind} apply-to', target,
                   accepts('policy', kind, 'none', {'max-length-bytes': 1}, target))
        for variant, priority in distinct([-1, 2**63 - 1, 1.5, '1']):
            yield (f'{kind} priority', variant,
                   accepts('policy', kind, 'none', {'max-length': 1}, priority=priority))
    yield f'{POLICY} federation-upstream', 'with-set', accepts(
        'policy', POLICY, 'none', {'federation-upstream': 'one', 'federation-upstream-set': 'all'})


def probes():
    yield from queue_probes()
    yield from stream_probes()
    yield from queue_type_probes()
    yield from exchange_probes()
    yield from policy_probes()
