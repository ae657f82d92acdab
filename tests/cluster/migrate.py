#!/usr/bin/python3
"""`ringtailctl migrate` between two Ringtail clusters.

  tests/cluster/migrate.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]

migrate_rabbitmq.py has RabbitMQ as the other broker. The last line is `N passed, N failed`.
"""
import contextlib
import signal
import sys

from support.bridging import Ringtail
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.http_api import path_of
from support.migrating import (EVERYTHING, PASSWORD, BulkClient, Message, Migrate, add_user, bind,
                               declare, decode, encode, entry_exchanges, expect_no_traces, lengths)

JSON = ('--formatter', 'json')


@contextlib.contextmanager
def brokers(arguments, size=1):
    """The source, the destination, and the options that name the source."""
    with Ringtail(arguments, 1) as old, Ringtail(arguments, size) as new:
        add_user(old, 'mover', PASSWORD, 'administrator', ['/'])
        yield old, new, ('--from', old.url(login='mover'))


def numbered(queue, numbers):
    return [Message('', queue, encode(), b'%d' % number) for number in numbers]


def publish(broker, messages):
    with BulkClient(broker, 1) as client:
        client.publish(messages)


def contents(broker, queue, vhost='/'):
    with BulkClient(broker, 1, vhost) as client:
        return list(client.take_all(queue))


def row_of(report, queue):
    return next(row for row in report['queues'] if row['name'] == queue)


def messages_arrive_unchanged(arguments):
    vhost = 'shop front/ü'
    names = ['a "b" /c%41?#&', 'ü' * 127, 'ü' * 126 + 'x', *(f'q{i}' for i in range(9))]
    with brokers(arguments, 3) as (old, new, source):
        old.api('PUT', path_of('vhosts', vhost), {})
        add_user(old, 'app', 'app', '', [vhost])
        old.api('PUT', path_of('policies', vhost, 'pinned'), {
            'pattern': '^q0$', 'definition': {'ha-mode': 'nodes', 'ha-params': [old.name(1)]}})
        sent = {}
        with BulkClient(old, 1, vhost, 'app', 'app') as client:
            for name in names:
                declare(old, name, {'x-max-priority': 3}, vhost)
                bind(old, 'amq.direct', name, 'k' + name, vhost)
                sent[name] = [
                    Message('amq.direct', 'k' + name,
                            encode(user_id='app', priority=i % 3, headers={'n': [i, None]}),
                            (b'%d' % i).ljust(1_000_000 if i == 7 else 9)) for i in range(200)]
                client.publish(sent[name])

        with Migrate(new, 1, *source) as refused:
            expect("may not read these" in refused.output(65), True, 'the missing permission')
        old.api('PUT', path_of('permissions', vhost, 'mover'), EVERYTHING)
        with Migrate(new, 1, *source, '--dry-run') as dry:
            expect('2,400 in 12 queues' in dry.output(), True, 'the dry run counts')
        expect(len(new.api('GET', 'vhosts')), 1, 'virtual hosts after a dry run')

        add_user(new, 'admin', 'admin', 'administrator', [])
        with Migrate(new, new.url(2, 'admin:admin'), *source, *JSON, '--window', '20',
                     '--concurrency', '7', '--node-map', f'{old.name(1)}={new.name(3)}') as run:
            report = run.report()
        expect({row['name'] for row in new.api('GET', 'users')}, {'guest', 'admin', 'app'},
               'the users, without the one who moved')
        expect(report['total'], {'found': 2400, 'moved': 2400, 'moved_is_exact': True,
                                 'possible_duplicates': 0, 'at_source': 0, 'at_destination': 2400},
               'the totals')
        expect(min(report['masters'].get(new.name(n), 0) for n in new.addresses) >= 3, True,
               f'masters are spread: {report["masters"]}')
        expect(new.api('GET', path_of('queues', vhost, 'q0'))['node'], new.name(3), 'the master')
        for name in names:
            wanted = sorted(sent[name], key=lambda one: -decode(one.properties).priority)
            expect(contents(new, name, vhost) == wanted, True, f'the messages of {name}')
        expect_no_traces(new)


def retries_dead_letter_after_the_move(arguments):
    with brokers(arguments) as (old, new, source):
        declare(old, 'wait', {'x-message-ttl': 1500, 'x-dead-letter-exchange': 'amq.topic'})
        declare(old, 'out')
        bind(old, 'amq.direct', 'wait', 'sms')
        bind(old, 'amq.topic', 'out', 'sms')
        old.api('PUT', 'exchanges/%2F/later', {
            'type': 'x-delayed-message', 'durable': True,
            'arguments': {'x-delayed-type': 'fanout'}})
        bind(old, 'later', 'out', '')
        publish(old, [Message('later', '', encode(headers={'x-delay': 3500}), b'40'),
                      *(Message('amq.direct', 'sms', encode(), b'%d' % i) for i in range(40))])
        with Migrate(new, 1, *source) as run:
            run.output()
        new.await_that('all are in out', lambda: lengths(new)['out'] == 41)
        expect(sorted(int(one.body) for one in contents(new, 'out')), list(range(41)), 'out')


def a_full_queue_drops_nothing(arguments):
    with brokers(arguments) as (old, new, source):
        for broker, numbers in ((new, range(6)), (old, range(6, 16))):
            declare(broker, 'ring', {'x-max-length': 10, 'x-overflow': 'drop-head'})
            publish(broker, numbered('ring', numbers))
        with Migrate(new, 1, *source, *JSON, '--patience', '3') as run:
            row = row_of(run.report(75), 'ring')
        expect((row['moved'], row['at_source'], 'is full' in row['remark']), (4, 6, True), 'ring')
        expect(new.queue('ring')['arguments']['x-overflow'], 'drop-head', 'the restored overflow')
        expect(contents(new, 'ring'), numbered('ring', range(10)), 'the first messages')
        with Migrate(new, 1, *source, *JSON) as run:
            expect(row_of(run.report(), 'ring')['moved'], 10, 'the count of both runs')
        expect(contents(new, 'ring'), numbered('ring', range(10, 16)), 'the other messages')


def it_follows_and_resumes(arguments):
    with brokers(arguments) as (old, new, source), old.connect(1) as consumer:
        old.api('PUT', 'policies/%2F/idle',
                {'pattern': '^idle$', 'definition': {'expires': 600000}})
        declare(old, 'idle')
        declare(old, 'brief', {'x-expires': 700000})
        declare(old, 'busy')
        for queue in ('idle', 'brief', 'busy'):
            publish(old, numbered(queue, range(10)))
        channel = consumer.channel()
        channel.basic_qos(prefetch_count=3)
        channel.basic_consume('busy', lambda *_: None)

        def expiries():
            return [new.api('GET', 'policies/%2F/idle')['definition']['expires'],
                    new.queue('brief')['arguments']['x-expires']]

        with Migrate(new, 1, *source, '--follow'):
            new.await_that('the backlog moves', lambda: sum(lengths(new).values()) == 20)
        publish(old, numbered('idle', range(10, 20)))
        new.await_that('the shovels outlive the command', lambda: lengths(new)['idle'] == 20)
        expect(min(expiries()) > 10**11, True, 'expiry is suspended')

        with Migrate(new, 1, *source, '--follow', *JSON) as run:
            new.await_that('it resumes', lambda: "source's consumers" in run.text(1))
            expect(lengths(new)['busy'], 0, 'a queue with a consumer at the source')
            channel.close()
            declare(old, 'late')
            publish(old, numbered('late', range(5)))
            new.await_that('the new queue moves', lambda: lengths(new).get('late') == 5)
            run.interrupt()
            expect(run.report()['total']['moved'], 45, 'the count of both runs')
        expect(contents(new, 'busy'), numbered('busy', range(10)), 'the requeued messages')
        expect(expiries(), [600000, 700000], 'the restored expiries')
        expect_no_traces(new)


def a_failover_between_two_surveys_is_no_mismatch(arguments):
    """The counts of a shovel end with its node, before the command has read them."""
    with brokers(arguments, 3) as (old, new, source):
        old.api('PUT', 'policies/%2F/ha', {'pattern': '', 'definition': {'ha-mode': 'all'}})
        names = [f'q{number}' for number in range(9)]
        for name in names:
            declare(old, name)
            publish(old, numbered(name, range(10)))

        def owners():
            return [row['node'] for row in new.api('GET', 'shovels') if row['state'] == 'running']

        with Migrate(new, 1, *source, *JSON) as run:
            new.await_that('the shovels exist',
                           lambda: len(new.api('GET', 'parameters/shovel')) == len(names))
            run.process.send_signal(signal.SIGSTOP)
            old.await_that('the source is empty', lambda: not any(lengths(old).values()))
            for name in names:
                new.await_replicas(name)
            new.kill(3)
            new.await_that('the shovels have failed over', lambda: len(owners()) == len(
                new.api('GET', 'parameters/shovel')) and new.name(3) not in owners())
            run.process.send_signal(signal.SIGCONT)
            total = run.report()['total']
        expect((total['found'], total['at_destination']), (90, 90), 'the totals')


def cancel_undoes_an_interrupted_run(arguments):
    with brokers(arguments) as (old, new, source):
        declare(old, 'q', {'x-max-length': 100})
        publish(old, numbered('q', range(10)))
        with Migrate(new, 1, *source, '--follow'):
            new.await_that('the backlog moves', lambda: lengths(new).get('q') == 10)
        with Migrate(new, 1, '--cancel') as run:
            run.output()
        expect(new.queue('q')['arguments'], {'x-max-length': 100}, 'the arguments')
        old.await_that('the shovel is gone', lambda: old.queue('q')['consumers'] == 0)
        expect_no_traces(new)


def queues_take_turns_within_a_connection_limit(arguments):
    names = [f'q{i}' for i in range(6)]
    with brokers(arguments) as (old, new, source), BulkClient(old, 1) as client:
        old.api('PUT', 'vhost-limits/%2F/max-connections', {'value': 5})
        for name in names:
            declare(old, name)
            client.publish(numbered(name, range(5)))
        most = 0

        def have_arrived(count):
            nonlocal most
            most = max(most, sum(row['name'].startswith('migrate-q')
                                 for row in new.api('GET', 'parameters/shovel')))
            return [lengths(new).get(name) for name in names] == [count] * len(names)

        with Migrate(new, 1, *source, '--follow') as run:
            new.await_that('the backlogs move', lambda: have_arrived(5))
            for name in names:
                client.publish(numbered(name, [5]))
            new.await_that('every queue gets another turn', lambda: have_arrived(6))
            old.connect(1).close()
            run.interrupt()
            expect('max-connections 5, 1 in use' in run.output(), True, 'the limit in the plan')
        expect(most, 2, 'shovels at once')


def a_stalled_shovel_spends_no_delivery(arguments):
    limits = {'x-queue-type': 'quorum', 'x-delivery-limit': 0, 'x-overflow': 'reject-publish'}
    with brokers(arguments) as (old, new, source):
        new.api('PUT', 'policies/%2F/short', {'pattern': '^a$', 'definition': {'max-length': 3}})
        for name in 'ab':
            declare(old, name, limits)
            publish(old, numbered(name, range(20)))
        with Migrate(new, 1, *source, *JSON, '--concurrency', '1', '--patience', '3') as run:
            expect(run.report(75)['running_shovels'], 1, 'shovels that are left running')
        new.api('DELETE', 'policies/%2F/short')
        with Migrate(new, 1, *source, '--window', '7') as run:
            run.output()
        for name in 'ab':
            expect(sorted(int(one.body) for one in contents(new, name)), list(range(20)), name)
        expect_no_traces(new)


def it_moves_to_another_broker(arguments):
    with brokers(arguments) as (there, here, _):
        target = ('--to', there.url(login='mover'))
        add_user(there, 'mover', PASSWORD, 'administrator,impersonator', ['/'])
        sent = [Message('amq.direct', 'k', encode(user_id='guest', headers={'n': i}), b'%d' % i)
                for i in range(1200)]
        declare(here, 'q')
        bind(here, 'amq.direct', 'q', 'k')
        publish(here, sent)
        for broker, numbers in ((there, range(6)), (here, range(6, 16))):
            declare(broker, 'ring', {'x-max-length': 10})
            publish(broker, numbered('ring', numbers))

        with Migrate(here, 1, *target, '--follow') as run:
            there.await_that('the backlog moves', lambda: lengths(there).get('q') == 1200)
            here.await_that('the obstacle is named', lambda: 'would drop' in run.text(1))
        with Migrate(here, 1, '--cancel') as run:
            run.output(65)
        exchange, = entry_exchanges(there)
        with Migrate(here, 1, '--cancel', *target) as run:
            run.output()
        expect(entry_exchanges(there), [], 'exchanges after --cancel')
        expect(contents(there, 'q'), [one._replace(exchange=exchange) for one in sent], 'q')

        expect(contents(there, 'ring'), numbered('ring', range(6)), 'the queue without room')
        with Migrate(here, 1, *target, *JSON) as run:
            expect(row_of(run.report(), 'ring')['moved'], 10, 'the count once there is room')
        expect([int(one.body) for one in contents(there, 'ring')], list(range(6, 16)), 'ring')
        expect(entry_exchanges(there), [], 'exchanges after the migration')
        expect_no_traces(here)


if __name__ == '__main__':
    sys.exit(run_cases(
        [messages_arrive_unchanged, retries_dead_letter_after_the_move, a_full_queue_drops_nothing,
         it_follows_and_resumes, a_failover_between_two_surveys_is_no_mismatch,
         cancel_undoes_an_interrupted_run, queues_take_turns_within_a_connection_limit,
         a_stalled_shovel_spends_no_delivery, it_moves_to_another_broker], arguments_of(__doc__)))
