#!/usr/bin/python3
"""Broadcasts and replies while `ringtailctl migrate --follow` runs, in both directions.

  tests/cluster/migrate_follow.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]

Both brokers are Ringtail clusters; tests/soak/moving/ has RabbitMQ as one of them. The last line is
`N passed, N failed`.
"""
import contextlib
import sys

import pika

from support.bridging import Ringtail
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.http_api import path_of
from support.migrating import PASSWORD, Migrate, add_user, bind, declare, expect_no_traces

PREFIX = 'ringtail-migrate.'
DIRECT = 'amq.rabbitmq.reply-to'
LARGE = b'x' * 300_000


class App:
    """A client with one channel in confirm mode, and the deliveries of each of its consumers."""

    def __init__(self, broker):
        self.broker = broker
        self.connection = pika.BlockingConnection(
            pika.ConnectionParameters(broker.addresses[1], broker.port, heartbeat=0))
        self.channel = self.connection.channel()
        self.channel.confirm_delivery()
        self.received = {}

    def consume(self, queue):
        inbox = self.received[queue] = []
        self.channel.basic_consume(
            queue, lambda _, *delivery: inbox.append(delivery), auto_ack=True)
        return queue

    def subscribe(self, exchange=None, key='', **arguments):
        queue = self.channel.queue_declare('', exclusive=True, arguments=arguments).method.queue
        if exchange:
            self.channel.queue_bind(queue, exchange, key)
        return self.consume(queue)

    def publish(self, exchange, key, body, mandatory=False, **properties):
        self.channel.basic_publish(exchange, key, body, pika.BasicProperties(**properties),
                                   mandatory)

    def take(self, queue, count):
        def arrived():
            self.connection.process_data_events(0.02)
            return len(self.received[queue]) >= count
        self.broker.await_that(f'{count} messages arrive in {queue}', arrived)
        taken = self.received[queue][:]
        self.received[queue].clear()
        return taken

    def bodies(self, queue, count):
        return [body for _, _, body in self.take(queue, count)]


class Move:
    """Two brokers, of which `here` runs the command."""

    def __init__(self, old, new, outbound):
        self.old, self.new = old, new
        self.here, other = (old, new) if outbound else (new, old)
        add_user(other, 'mover', PASSWORD, 'administrator', ['/'])
        self.options = ('--to' if outbound else '--from', other.url(login='mover'), '--follow')

    @contextlib.contextmanager
    def follow(self):
        with Migrate(self.here, 1, *self.options) as run:
            self.here.await_that('it follows', lambda: 'Following the source' in run.text(1))
            yield run

    def traces(self):
        return [row['name'] for broker in (self.old, self.new) for kind in ('queues', 'exchanges')
                for row in broker.api('GET', kind) if row['name'].startswith(PREFIX)]

    def finish(self, run):
        run.interrupt()
        output = run.output()
        expect(self.traces(), [], 'temporary objects after the migration')
        expect('the source still has' in output, True, output)
        expect([line for line in self.here.log(1).splitlines() if 'reconnecting' in line], [],
               'warnings about the shovels')
        expect_no_traces(self.here)


@contextlib.contextmanager
def moving(arguments, outbound):
    with Ringtail(arguments, 1) as old, Ringtail(arguments, 1) as new:
        for name, kind in (('news', 'fanout'), ('events', 'topic'), ('answers', 'direct')):
            old.api('PUT', path_of('exchanges', '/', name), {'type': kind, 'durable': True})
        yield Move(old, new, outbound)


def await_tapped(broker, exchange, key):
    broker.await_that(f'{key} is forwarded', lambda: any(
        row['destination'].startswith(PREFIX) and row['routing_key'] == key
        for row in broker.api('GET', path_of('exchanges', '/', exchange, 'bindings', 'source'))))


def running_instance(broker):
    return next((row['instance'] for row in broker.api('GET', 'shovels')
                 if (row['name'], row['state']) == ('migrate-broadcasts', 'running')), None)


def check_broadcasts(move, publisher, stays, stays_queue):
    """One of two subscribers has moved. Each gets every message once, from either publisher."""
    moved = App(move.new)
    moved_queue = moved.subscribe('news')
    full = moved.channel.queue_declare('', exclusive=True, arguments={
        'x-max-length': 1, 'x-overflow': 'reject-publish'}).method.queue
    sent = [b'%d' % number for number in range(50)] + [LARGE]
    moved.channel.queue_bind(full, 'news')
    for body in sent:
        publisher.publish('news', 'key', body, headers={'n': 1})
    heard = moved.take(moved_queue, len(sent))
    expect([body for _, _, body in heard], sent, 'broadcasts to the moved subscriber')
    expect({(method.exchange, method.routing_key, properties.headers['n'])
            for method, properties, _ in heard}, {('news', 'key', 1)}, 'their routes and headers')
    moved.channel.queue_delete(full)
    moved.publish('news', '', b'back')
    expect(stays.bodies(stays_queue, len(sent) + 1), [*sent, b'back'], 'the other subscriber')
    # It follows any echo of the earlier messages.
    publisher.publish('news', '', b'last')
    expect(moved.bodies(moved_queue, 2), [b'back', b'last'], 'the moved subscriber at the end')
    expect(stays.bodies(stays_queue, 1), [b'last'], 'the other subscriber at the end')


def check_replies(move, caller):
    """The reply queues are younger than the last survey."""
    server = App(move.new)
    server.consume('requests')
    for address in (caller.subscribe(), caller.consume(DIRECT)):
        for number in range(5):
            caller.publish('', 'requests', b'ask', reply_to=address, correlation_id=str(number))
        for _, request, _ in server.take('requests', 5):
            server.publish('', request.reply_to, LARGE, True, user_id='guest',
                           correlation_id=request.correlation_id)
        expect([(properties.correlation_id, properties.headers, body == LARGE)
                for _, properties, body in caller.take(address, 5)],
               [(str(number), None, True) for number in range(5)], f'replies to {address}')
    server.channel.exchange_declare('only-here', 'direct')
    server.publish('only-here', 'nobody', b'unroutable')
    bound = caller.subscribe('answers', 'caller-7')
    caller.publish('', 'requests', b'ask')
    server.take('requests', 1)
    if move.here is move.old:
        await_tapped(move.new, 'answers', 'caller-7')
    server.publish('answers', 'caller-7', b'answer')
    expect(caller.bodies(bound, 1), [b'answer'], 'the reply through an exchange')


def applications_move_one_at_a_time(arguments, outbound):
    with moving(arguments, outbound) as move:
        declare(move.old, 'requests')
        publisher, stays, leaves = App(move.old), App(move.old), App(move.old)
        stays_queue = stays.subscribe('news')
        leaves.subscribe('news')
        with move.follow() as run:
            leaves.connection.close()
            check_broadcasts(move, publisher, stays, stays_queue)
            move.here.await_that('a warning of the full queue',
                                 lambda: 'has missed messages' in run.text(1))
            check_replies(move, publisher)
            move.finish(run)


def applications_move_in(arguments):
    applications_move_one_at_a_time(arguments, False)


def applications_move_out(arguments):
    applications_move_one_at_a_time(arguments, True)


def a_migrated_queue_gets_no_second_copy(arguments):
    with moving(arguments, False) as move:
        declare(move.old, 'audit')
        bind(move.old, 'events', 'audit', '#')
        with move.follow() as run:
            moved, publisher = App(move.new), App(move.old)
            first = running_instance(move.new)
            declare(move.new, 'new')
            bind(move.new, 'events', 'new', 'order.*')
            private = moved.subscribe('events', 'order.paid')
            await_tapped(move.old, 'events', 'order.*')
            await_tapped(move.old, 'events', 'order.paid')
            move.new.await_that('the shovel knows the new queue',
                                lambda: running_instance(move.new) not in (None, first))
            for key in ('order.made', 'order.paid', 'other'):
                publisher.publish('events', key, key.encode())
            expect(moved.bodies(private, 1), [b'order.paid'], 'the exclusive queue')
            move.finish(run)
        expect(moved.bodies(moved.consume('new'), 2), [b'order.made', b'order.paid'],
               'the queue that only the destination has')
        expect(move.new.queue('audit')['messages'], 3, 'messages in the migrated queue')


def one_warning_does_not_hide_another(arguments):
    with moving(arguments, True) as move:
        declare(move.old, 'audit')
        bind(move.old, 'events', 'audit', '#')
        publisher = App(move.old)
        publisher.subscribe('events', '#')
        publisher.subscribe('news')
        with move.follow() as run:
            publisher.publish('events', 'key', b'')
            move.old.await_that('the first warning', lambda: 'it withholds' in run.text(1))
            moved = App(move.new)
            full = moved.channel.queue_declare('', exclusive=True, arguments={
                'x-max-length': 0, 'x-overflow': 'reject-publish'}).method.queue
            moved.channel.queue_bind(full, 'news')
            publisher.publish('news', '', b'')
            move.old.await_that('the second warning', lambda: 'has missed' in run.text(1))
            expect("at least one queue (exchange 'news')" in move.old.log(1), True, 'the log')


def cancel_removes_what_a_killed_run_made(arguments):
    with moving(arguments, False) as move:
        subscriber = App(move.old)
        subscriber.subscribe('news')
        with move.follow():
            expect(len(move.traces()), 2, 'temporary queues')
        with Migrate(move.new, 1, '--cancel') as run:
            run.output()
            expect('are dropped: 0 here' in run.text(1), True, run.text(1))
        move.old.await_that('the temporary queues are gone', lambda: not move.traces())
        expect_no_traces(move.new)
        try:
            App(move.new).publish('', 'nobody', b'', True)
            returned = False
        except pika.exceptions.UnroutableError:
            returned = True
        expect(returned, True, 'an unroutable message is returned again')


def a_silent_broker_bounds_what_forwarding_holds(arguments):
    callers = 1100
    with moving(arguments, True) as move:
        declare(move.old, 'outgoing')
        declare(move.new, 'collected')
        move.old.api('PUT', path_of('parameters', 'shovel', '/', 'migrate-broadcasts'), {'value': {
            'src-uri': 'amqp://', 'src-queue': 'outgoing', 'dest-subscribers': {'queues': []},
            'dest-uri': f'amqp://{move.new.addresses[1]}:{move.new.port}?heartbeat=0',
            'dest-reply-queue': 'collected'}})
        move.old.await_that('the shovel runs', lambda: running_instance(move.old))
        app = App(move.old)
        move.new.freeze(1)
        try:
            addresses = [app.subscribe('answers', str(number)) for number in range(callers)]
        finally:
            move.new.thaw(1)
        for address in addresses:
            app.publish('', 'outgoing', b'ask', reply_to=address)

        def count(path, key, start):
            return sum(row[key].startswith(start) for row in move.new.api('GET', path))
        move.new.await_that('each caller has a proxy', lambda: count(
            'queues?disable_stats=true', 'name', PREFIX + 'reply-to.') == callers)
        expect(count('bindings', 'source', 'answers'), 512, 'bindings requested during the silence')
        app.subscribe('answers', 'late')
        move.new.await_that('bindings are forwarded again',
                            lambda: count('bindings', 'source', 'answers') == 513)


if __name__ == '__main__':
    sys.exit(run_cases(
        [applications_move_in, applications_move_out, a_migrated_queue_gets_no_second_copy,
         cancel_removes_what_a_killed_run_made, a_silent_broker_bounds_what_forwarding_holds,
         one_warning_does_not_hide_another],
        arguments_of(__doc__)))
