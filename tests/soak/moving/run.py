#!/usr/bin/python3
"""Moves running applications from RabbitMQ to Ringtail and back, one process at a time, and checks
that no task, broadcast or reply is lost or arrives twice.

  tests/soak/moving/run.py --broker-binary build/ringtail [--rabbitmq DIR] [--queues quorum]
"""

import contextlib
import os
import sys

import obstacles
from brokers import RABBITMQ_LIMIT, RINGTAIL_LIMIT, RabbitSide, RingtailSide, leftovers
from fleet import CONSUMERS, LOGIN, SENDERS, Fleet, note
from support.bridging import put_policy
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.migrating import PASSWORD, Migrate, add_user
from support.rabbitmq_cluster import DEBIAN_SCRIPTS

WORK_QUEUES = ('celery', 'requests', 'documents')
OBSTACLES = ('alarm', 'oversized')


class Soak:
    def __init__(self, arguments, fleet, rabbit, ringtail):
        self.arguments, self.fleet, self.rabbit, self.ringtail = arguments, fleet, rabbit, ringtail
        self.home = ringtail if arguments.direction == 'back' else rabbit

    def start(self):
        add_user(self.rabbit, 'mover', PASSWORD, 'administrator', ['/'])
        add_user(self.home, *LOGIN.split(':'), '', ['/'])
        if self.arguments.queues == 'mirrored':
            put_policy(self.home, 'mirrored', '', {'ha-mode': 'all', 'ha-sync-mode': 'automatic'})
        note(f'the applications start in {self.home.title}')
        for name in CONSUMERS + SENDERS:
            self.fleet.start(name, self.home)
        self.fleet.check_service()

    def move_processes(self, names, destination):
        for name in names:
            note(f'{name} moves to {destination.title}')
            self.fleet.stop(name)
            self.fleet.start(name, destination)
            self.fleet.check_service()

    def migrate(self, destination):
        fleet, inwards = self.fleet, destination is self.ringtail
        # A stand-in cannot change its limit while it runs.
        oversized = 'oversized' in self.arguments.obstacles and (
            inwards or not self.arguments.stand_in)
        if oversized and not inwards:
            self.rabbit.set_message_limit(RINGTAIL_LIMIT // 4)
        option = '--from' if inwards else '--to'
        urls = ','.join(self.rabbit.url(node, 'mover') for node in self.rabbit.addresses)
        note(f'migrate {option} {urls} --follow')
        with Migrate(self.ringtail, 1, option, urls, '--follow',
                     RINGTAILCTL_TO_PASSWORD=PASSWORD) as command:
            fleet.watched['migrate'] = command.process
            fleet.await_that('migrate reports progress', lambda: ' moved, ' in command.text(1))
            self.move_processes(CONSUMERS, destination)
            if 'alarm' in self.arguments.obstacles:
                obstacles.disk_alarm(fleet, destination)
            if oversized:
                (obstacles.too_large_for_ringtail if inwards
                 else obstacles.too_large_for_rabbitmq)(fleet, self.rabbit, self.ringtail)
            self.move_processes(SENDERS, destination)
            del fleet.watched['migrate']
            command.interrupt()
            note('migrate has ended: ' + command.output(seconds=120).splitlines()[-1])
        self.home = destination
        for broker in self.rabbit, self.ringtail:
            if not fleet.holds_within(fleet.patience, lambda one=broker: not leftovers(one)):
                raise Wrong(f'left in {broker.title}: {leftovers(broker)}')
        fleet.check_service()

    def finish(self):
        for name in SENDERS:
            self.fleet.stop(name)
        self.fleet.await_deliveries()
        for name in CONSUMERS:
            self.fleet.stop(name)
        self.fleet.ledger.update()

    def expect_empty_queues(self, broker):
        """A message that is still there would be a second copy."""
        with broker.connect(1) as connection:
            channel = connection.channel()
            for queue in WORK_QUEUES:
                expect(channel.basic_get(queue)[2], None, f'left in {queue} in {broker.title}')

    def run(self):
        direction = self.arguments.direction
        self.start()
        if direction == 'none':
            self.move_processes(CONSUMERS + SENDERS, self.home)
        if direction in ('in', 'both'):
            self.migrate(self.ringtail)
        if direction in ('back', 'both'):
            self.migrate(self.rabbit)
        self.finish()
        if faults := self.fleet.ledger.faults():
            raise Wrong('\n  '.join(['the ledger has faults:', *faults]))
        for broker in [self.rabbit] if direction == 'none' else [self.rabbit, self.ringtail]:
            self.expect_empty_queues(broker)


def start_rabbitmq(arguments, stack):
    if arguments.stand_in:
        rabbit = RingtailSide(arguments, arguments.rabbitmq_nodes, RABBITMQ_LIMIT)
        rabbit.title = 'the stand-in'
        return stack.enter_context(rabbit)
    rabbit = stack.enter_context(RabbitSide(arguments))
    rabbit.boot()
    version = rabbit.api('GET', 'overview')['rabbitmq_version']
    if arguments.queues == 'mirrored' and not version.startswith('3.'):
        raise Wrong(f'RabbitMQ {version} has no mirrored queues: add --queues quorum')
    note(f'RabbitMQ {version} is running, with {arguments.queues} queues')
    return rabbit


def moving(arguments):
    with contextlib.ExitStack() as stack:
        rabbit = start_rabbitmq(arguments, stack)
        ringtail = stack.enter_context(RingtailSide(arguments, arguments.nodes))
        fleet = stack.enter_context(Fleet(
            arguments, ringtail.path('applications'),
            {'x-queue-type': 'quorum'} if arguments.queues == 'quorum' else {}))
        if arguments.keep:
            note(f'the journal and the logs are in {fleet.directory}')
        try:
            Soak(arguments, fleet, rabbit, ringtail).run()
        finally:
            note('arrived: ' + ', '.join(
                f'{flow} {count}' for flow, count in fleet.ledger.counts().items())
                + f'; {len(fleet.ledger.refused)} broadcasts were refused')


def add_options(parser):
    add = parser.add_argument
    add('--rabbitmq', type=os.path.abspath, default=DEBIAN_SCRIPTS, metavar='DIR',
        help="RabbitMQ's scripts, or a prefix such as a conda environment (default: Debian's)")
    add('--stand-in', action='store_true', help="run Ringtail in RabbitMQ's place")
    add('--queues', choices=('mirrored', 'quorum'), default='mirrored')
    add('--rabbitmq-nodes', type=int, default=3, metavar='N')
    add('--nodes', type=int, default=3, metavar='N', help="Ringtail's nodes")
    add('--direction', choices=('both', 'in', 'back', 'none'), default='both',
        help='none is the control: each process restarts in RabbitMQ, without a migration')
    add('--obstacles', nargs='*', choices=OBSTACLES, default=OBSTACLES)
    add('--rate', type=float, default=20, help='steps per second of each sender')
    add('--dwell', type=float, default=3, metavar='SECONDS', help='load after each move')
    add('--hold', type=float, default=30, metavar='SECONDS',
        help='how long each obstacle lasts; the default outlasts 20 retries at one per second')
    add('--patience', type=float, default=30, metavar='SECONDS',
        help='deliveries are overdue unless half of them arrive in this time, times --slow')


if __name__ == '__main__':
    sys.exit(run_cases([moving], arguments_of(__doc__, add_options)))
