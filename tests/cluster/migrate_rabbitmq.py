#!/usr/bin/python3
"""`ringtailctl migrate` from real RabbitMQ nodes, and back.

  tests/cluster/migrate_rabbitmq.py --broker-binary build/ringtail [--only NAME] [--rabbitmq DIR]
      [--queues 300] [--messages 1000000] [--kill destination|source]

`under_load` needs RabbitMQ 3, for its mirrored queues. The last line is `N passed, N failed`.
"""
# run_all: group=soak
import collections
import functools
import sys
import threading
import time
from typing import NamedTuple

from support.authority import Authority
from support.bridging import Ringtail
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.http_api import path_of
from support.migrating import (EVERYTHING, PASSWORD, BulkClient, Message, Migrate, add_user, bind,
                               declare, decode, encode, entry_exchanges, expect_no_traces, lengths)
from support.ports import free_ports
from support.rabbitmq_cluster import DEBIAN_SCRIPTS, RabbitCluster

VHOSTS = ('/', 'shop front/ü')
WINDOW = 200
RETRY_MS = 20_000
# The arguments of each kind of queue. Messages published to a `wait` end in the `out` after it.
KINDS = {
    'wait': {'x-message-ttl': RETRY_MS, 'x-dead-letter-exchange': 'amq.topic'},
    'out': {},
    'priority': {'x-max-priority': 4},
    'quorum': {'x-queue-type': 'quorum'},
    'bounded': {'x-max-length': 1_000_000},
    'expiring': {'x-expires': 3_600_000},
    'pinned': {},
    'single': {'x-single-active-consumer': True},
    'odd "name" /%41?#& ü\\': {},
    'plain': {},
}


class Queue(NamedTuple):
    index: int
    vhost: str
    kind: str

    @property
    def name(self):
        return f'{self.kind}.{self.index}'

    def message(self, number):
        size = 200_000 if number % 2500 == 9 else 100
        body = (b'%d %d ' % (self.index, number)).ljust(size, b'.')
        return Message('amq.direct', f'key.{self.index}', properties_of(number % 5), body)


@functools.cache
def properties_of(priority):
    return encode(user_id='app', priority=priority, content_type='text/plain', timestamp=1 << 30,
                  headers={'tenant': 'ü', 'nested': {'list': [1, None, True]}})


@functools.cache
def comparable(properties):
    """RabbitMQ's quorum queues add a header, and RabbitMQ 4 reorders the headers."""
    decoded = decode(properties)
    decoded.headers.pop('x-delivery-count', None)
    return vars(decoded)


def view_of(message):
    return message._replace(properties=comparable(message.properties))


def create_topology(rabbit, count):
    rabbit.api('PUT', path_of('vhosts', VHOSTS[1]), {})
    add_user(rabbit, 'mover', PASSWORD, 'administrator', VHOSTS)
    add_user(rabbit, 'app', 'app', '', VHOSTS)
    for vhost in VHOSTS:
        for priority, (pattern, mode, params) in enumerate(
                [('', 'exactly', 2), ('^pinned', 'nodes', [rabbit.name(2), rabbit.name(3)])]):
            rabbit.api('PUT', path_of('policies', vhost, mode), {
                'pattern': pattern, 'apply-to': 'queues', 'priority': priority,
                'definition': {'ha-mode': mode, 'ha-params': params, 'ha-sync-mode': 'automatic'}})
    queues = [Queue(i, VHOSTS[i // len(KINDS) % 2], list(KINDS)[i % len(KINDS)])
              for i in range(count)]
    for queue in queues:
        declare(rabbit, queue.name, KINDS[queue.kind], queue.vhost,
                node=rabbit.name(1 + queue.index % 3))
        bind(rabbit, 'amq.direct', queue.name, f'key.{queue.index}', queue.vhost)
        if queue.kind == 'out':
            bind(rabbit, 'amq.topic', queue.name, f'key.{queue.index - 1}', queue.vhost)
    return queues


class Publisher(threading.Thread):
    """Numbers each queue's messages. As a thread it keeps publishing to all of them."""

    def __init__(self, rabbit, queues):
        super().__init__(daemon=True)
        self.queues = queues
        self.clients = {vhost: BulkClient(rabbit, 1, vhost, 'app', 'app') for vhost in VHOSTS}
        self.confirmed = collections.Counter()
        self.ending = threading.Event()
        self.error = None

    def publish(self, queues, count):
        for vhost, client in self.clients.items():
            client.publish(queue.message(self.confirmed[queue] + i)
                           for queue in queues if queue.vhost == vhost for i in range(count))
        self.confirmed.update(dict.fromkeys(queues, count))

    def fill(self, total):
        # The retry queues come last, so that some of their messages still wait at the start.
        for queue in sorted(self.queues, key=lambda one: one.kind == 'wait'):
            self.publish([queue], -(-total // len(self.queues)))

    def run(self):
        try:
            while not self.ending.wait(0.25):
                self.publish(self.queues, 1)
        except (Wrong, OSError) as error:
            self.error = error

    def finish(self):
        self.ending.set()
        self.join()
        expect(self.error, None, "the publisher's error")


def check_queue(client, queue, queues, confirmed):
    """Returns the number of duplicates, by the queue to which they were published."""
    origins = {queue.index: queue}
    if queue.kind == 'out':
        origins[queue.index - 1] = queues[queue.index - 1]
    seen = {index: collections.Counter() for index in origins}
    for message in client.take_all(queue.name):
        index, number = map(int, message.body.split(b' ', 2)[:2])
        sent = origins[index].message(number)
        seen[index][number] += 1
        if index != queue.index:
            death, = decode(message.properties).headers['x-death']
            expect((message.routing_key, message.body, death['exchange'], death['count']),
                   (sent.routing_key, sent.body, sent.exchange, 1), 'a dead letter')
            continue
        if message != sent:
            expect(view_of(message), view_of(sent), f'a message of {queue.name}')
    for index, origin in origins.items():
        wanted = range(confirmed[origin])
        expect(sorted(set(wanted) - set(seen[index])), [], f'lost from {origin.name}')
        if origin.kind == 'priority':
            wanted = sorted(wanted, key=lambda number: -(number % 5))
        if origin.kind != 'wait':
            expect([pair for pair in zip(seen[index], wanted) if pair[0] != pair[1]], [],
                   f'out of order in {origin.name}')
    return {origins[index].name: numbers.total() - len(numbers) for index, numbers in seen.items()}


def check_arrivals(new, queues, confirmed, report):
    new.await_that('the retries have expired', lambda: not any(
        count for name, count in lengths(new).items() if name.startswith('wait')), 120)
    duplicates = {}
    for vhost in VHOSTS:
        with BulkClient(new, 1, vhost) as client:
            for queue in queues:
                if queue.vhost == vhost and queue.kind != 'wait':
                    duplicates.update(check_queue(client, queue, queues, confirmed))
    reported = {row['name']: row['possible_duplicates'] for row in report['queues']}
    for name, count in duplicates.items():
        expect(count <= min(WINDOW, reported[name]), True,
               f'{name} has {count} duplicates, with {reported[name]} reported')
    print(f'{confirmed.total()} confirmed, none lost; {sum(duplicates.values())} duplicates, at '
          f'most {max(duplicates.values())} in a queue (window {WINDOW}); '
          f'reported: {report["total"]}, masters {list(report["masters"].values())}')


def await_arrivals(new, count):
    """Polls at intervals that leave the nodes time to work."""
    pause = threading.Event()
    new.await_that(f'{count} messages arrive',
                   lambda: not pause.wait(0.2) and sum(lengths(new).values()) >= count, 900)
    return sum(lengths(new).values())


def under_load(arguments):
    """The command is killed once, and so is a node."""
    with RabbitCluster(arguments.rabbitmq, 3, slow=arguments.slow, keep=arguments.keep) as rabbit, \
            Ringtail(arguments, 3) as new:
        rabbit.boot()
        queues = create_topology(rabbit, arguments.queues)
        publisher = Publisher(rabbit, queues)
        publisher.fill(arguments.messages)
        print(f'{publisher.confirmed.total()} messages are in {len(queues)} queues', flush=True)
        publisher.start()
        words = ('--from', ','.join(rabbit.url(n, 'mover') for n in (3, 2, 1)), '--follow',
                 '--window', str(WINDOW), '--formatter', 'json', '--patience', '120')
        begin = time.monotonic()
        with Migrate(new, 1, *words):
            arrived = await_arrivals(new, arguments.messages // 10)
        print(f'killed the command after {arrived} messages', flush=True)
        with Migrate(new, 2, *words) as run:
            took = new.await_that('it resumes', lambda: ' moved, ' in run.text(1), 300)
            print(f'resumed in {took:.1f} s', flush=True)
            arrived = await_arrivals(new, arguments.messages // 3)
            victim = new if arguments.kill == 'destination' else rabbit
            victim.kill(3)
            print(f'killed a {arguments.kill} node after {arrived} messages', flush=True)
            await_arrivals(new, min(arrived + arguments.messages // 10, arguments.messages))
            victim.restart(3)
            await_arrivals(new, publisher.confirmed.total())
            publisher.finish()
            run.interrupt()
            report = run.report(seconds=900)
        print(f'migrated in {time.monotonic() - begin:.0f} s', flush=True)
        expect(report['total']['at_source'], 0, 'messages at the source')
        pinned = new.api('GET', 'policies/%2F/nodes')['definition']['ha-params']
        expect(pinned, [new.name(2), new.name(3)], 'the mapped nodes')
        check_arrivals(new, queues, publisher.confirmed, report)
        expect_no_traces(new)


def enable_tls(rabbit, authority):
    """Returns the URL for management and the URI for AMQP."""
    authority.issue('server', 'ca', 'IP:' + rabbit.addresses[1])
    amqps, https = free_ports(rabbit.addresses.values(), 2)
    rabbit.settings += [
        f'listeners.ssl.1 = {{address}}:{amqps}', 'management.ssl.ip = {address}',
        f'management.ssl.port = {https}', 'ssl_options.verify = verify_none',
        authority.settings('ssl_options'), authority.settings('management.ssl')]
    return f'https://mover@{rabbit.addresses[1]}:{https}', f'amqps://{rabbit.addresses[1]}:{amqps}'


def move_back(new, rabbit, queues):
    new.api('PUT', 'policies/%2F/safe', {'pattern': '^plain', 'definition': {
        'ha-mode': 'all', 'ha-min-in-sync': 1, 'max-length': 1000}})
    new.api('PUT', 'operator-policies/%2F/floor',
            {'pattern': '^plain', 'definition': {'ha-min-in-sync': 1}})
    new.api('PUT', 'vhosts/later', {'default_queue_type': 'quorum'})
    add_user(new, 'app', 'app', '', ['later'])
    added = {Queue(97, 'later', 'plain'): {'x-queue-type': 'classic'},
             Queue(98, 'later', 'quorum'): {},
             Queue(99, '/', 'plain'): {'x-ha-min-in-sync': 1, 'x-delivery-limit': 5}}
    new.api('PUT', 'permissions/later/guest', EVERYTHING)
    for queue, arguments in added.items():
        declare(new, queue.name, arguments, queue.vhost)
        bind(new, 'amq.direct', queue.name, f'key.{queue.index}', queue.vhost)
    queues = [*queues, *added]
    for queue in queues:
        with BulkClient(new, 1, queue.vhost, 'app', 'app') as client:
            client.publish(map(queue.message, range(20)))
    with rabbit.connect(1) as there, new.connect(1) as here:
        new.api('POST', 'definitions', {'queues': [
            {'vhost': '/', 'name': there.channel().queue_declare('', durable=True).method.queue,
             'durable': True, 'auto_delete': False, 'arguments': {}}]})
        here.channel().queue_declare('', durable=True)
    with BulkClient(new, 1) as client:
        client.publish(Message('', name, encode(), b'generated')
                       for name in lengths(new) if name.startswith('amq.gen-'))

    target = ('--to', rabbit.url(login='mover'))
    with Migrate(new, 1, *target, '--dry-run') as dry:
        expect([part for part in ('impersonator', 'ha-min-in-sync', 'generated name')
                if part not in dry.output()], [], 'missing from the dry run')
    add_user(rabbit, 'mover', PASSWORD, 'administrator,impersonator', VHOSTS)
    with Migrate(new, 1, *target, '--formatter', 'json') as run:
        report = run.report()
    expect((report['total']['moved'], report['immovable_messages']), (20 * len(queues) + 1, 1),
           'the counts')
    expect(rabbit.api('GET', 'policies/%2F/safe')['definition']['max-length'], 1000, 'a policy')
    expect(rabbit.api('GET', 'queues/later/plain.97')['type'], 'classic', 'the type')
    expect(entry_exchanges(rabbit), [], 'exchanges after the migration')
    expect_no_traces(new)
    for queue in queues:
        with BulkClient(rabbit, 1, queue.vhost, 'app', 'app') as client:
            back = [view_of(one)._replace(exchange='') for one in client.take_all(queue.name)]
        sent = [view_of(queue.message(i))._replace(exchange='') for i in range(20)]
        expect(back == sent, True, f'{queue.name} is back')


def there_and_back(arguments):
    """Over TLS, with the kinds of queues and definitions that are not moved."""
    authority = Authority()
    with RabbitCluster(arguments.rabbitmq, plugins=['rabbitmq_shovel', 'rabbitmq_federation'],
                       slow=arguments.slow, keep=arguments.keep) as rabbit, \
            Ringtail(arguments, 1) as new:
        https, amqps = enable_tls(rabbit, authority)
        rabbit.boot()
        rabbit.api('PUT', path_of('vhosts', VHOSTS[1]), {'description': 'The shop'})
        add_user(rabbit, 'mover', PASSWORD, 'administrator', VHOSTS)
        add_user(rabbit, 'app', 'app', '', VHOSTS)
        queues = [Queue(i, VHOSTS[i % 2], kind)
                  for i, kind in enumerate(KINDS) if kind not in ('wait', 'out', 'priority')]
        for queue in queues:
            declare(rabbit, queue.name, KINDS[queue.kind], queue.vhost)
            bind(rabbit, 'amq.direct', queue.name, f'key.{queue.index}', queue.vhost)
        declare(rabbit, 'log', {'x-queue-type': 'stream'})
        declare(rabbit, 'reply', auto_delete=True)
        bind(rabbit, 'amq.fanout', 'log', '')
        rabbit.api('PUT', 'parameters/shovel/%2F/own', {'value': {
            'src-uri': 'amqp://', 'src-queue': 'from', 'dest-uri': 'amqp://', 'dest-queue': 'to'}})
        rabbit.api('PUT', 'parameters/federation-upstream/%2F/up', {'value': {'uri': rabbit.uri()}})
        publisher = Publisher(rabbit, queues)
        publisher.publish(queues, 50)
        publisher.clients['/'].publish([Message('', 'reply', encode(), b'stays')])

        with Migrate(new, 1, '--from', https, '--dry-run') as untrusted:
            untrusted.output(69)
            expect('certificate is refused' in untrusted.text(1), True, 'an unknown authority')
        trust = {'SSL_CERT_FILE': authority.path('ca.pem')}
        with Migrate(new, 1, '--from', https, '--dry-run', **trust) as dry:
            expect([part for part in ("queue 'log'", "queue 'reply'", "shovel 'own'", amqps)
                    if part not in dry.output()], [], 'missing from the dry run')
        with Migrate(new, 1, '--from', https, '--formatter', 'json', '--from-amqp',
                     f'{amqps}?verify=verify_peer&cacertfile={authority.path("ca.pem")}',
                     **trust) as run:
            report = run.report()
        expect((report['total']['moved'], report['immovable_messages'] > 0),
               (50 * len(queues), True), 'the counts')
        expect(new.api('GET', 'queues/%2F/log')['type'], 'stream', 'the type of the stream')
        expect(lengths(rabbit)['reply'], 1, 'the auto-delete queue at the source')
        expect([(row['name'], row['state']) for row in new.api('GET', 'shovels')],
               [('own', 'paused')], "the source's shovel")
        expect(new.api('GET', path_of('vhosts', VHOSTS[1]))['description'], 'The shop', 'the vhost')
        for queue in queues:
            with BulkClient(new, 1, queue.vhost) as client:
                check_queue(client, queue, queues, publisher.confirmed)
        move_back(new, rabbit, queues)


def add_options(parser):
    parser.add_argument('--rabbitmq', default=DEBIAN_SCRIPTS, metavar='DIR',
                        help="RabbitMQ's scripts, or a prefix such as a conda environment")
    parser.add_argument('--queues', type=int, default=300, help='a multiple of 10')
    parser.add_argument('--messages', type=int, default=1_000_000)
    parser.add_argument('--kill', choices=('destination', 'source'), default='destination',
                        help='the cluster that loses a node')


if __name__ == '__main__':
    sys.exit(run_cases([there_and_back, under_load], arguments_of(__doc__, add_options)))
