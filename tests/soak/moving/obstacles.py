"""What happens in the middle of a move, when the consumers have moved and the senders have not."""

from brokers import (NORMAL_DISK_LIMIT, RABBITMQ_LIMIT, RINGTAIL_LIMIT, UNREACHABLE_DISK_LIMIT,
                     has_disk_alarm)
from fleet import note
from journal import ANYONE, Delivery
from support.checks import Wrong, expect
from support.cluster import DURABLE
from support.http_api import path_of

STOPPED = 'stopped at a message: '


def disk_alarm(fleet, destination):
    """The source must go on confirming, and hold what the destination cannot take."""
    note(f'a disk alarm in {destination.title}')
    destination.set_disk_limit(UNREACHABLE_DISK_LIMIT)
    fleet.await_that('the alarm is raised', lambda: has_disk_alarm(destination))
    fleet.run_for(fleet.arguments.hold)
    fleet.await_sending(but=['monitor-1'])  # it waits for the replies to its ping
    note(f'the alarm ends, with {len(fleet.ledger.owed)} deliveries waiting')
    destination.set_disk_limit(NORMAL_DISK_LIMIT)
    fleet.await_that('the alarm is cleared', lambda: not has_disk_alarm(destination))
    fleet.check_service()


class OversizedDocument:
    """A message that the source accepts and the destination refuses, among ordinary ones."""

    def __init__(self, fleet, source, ringtail, size):
        self.fleet, self.source, self.ringtail = fleet, source, ringtail
        self.message = f'oversized/{size}'
        self.body = self.message.encode().ljust(size)

    def stopped_shovels(self):
        return [row for row in self.ringtail.api('GET', 'shovels')
                if str(row.get('reason')).startswith(STOPPED)]

    def publish(self):
        """Returns when its shovel has stood still for a while, and the others have not."""
        fleet = self.fleet
        note(f'a message of {len(self.body)} bytes in {self.source.title}')
        fleet.journal.write('sending', self.message, 'document')
        with self.source.connect(1) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish('', 'documents', self.body, DURABLE, mandatory=True)
        if not fleet.holds_within(fleet.patience, self.stopped_shovels):
            raise Wrong(f'no shovel is {STOPPED!r}: {self.ringtail.api("GET", "shovels")}')
        fleet.run_for(fleet.arguments.hold)
        fleet.await_sending()
        fleet.await_deliveries(but=['document'])
        stopped = self.stopped_shovels()
        expect(['documents' in row['name'] for row in stopped], [True], f'stopped: {stopped}')
        expect(Delivery('document', self.message, ANYONE) in fleet.ledger.owed, True,
               'the oversized message is undelivered')
        note(stopped[0]['reason'])

    def take_out(self):
        """Closing the connection returns the messages that were in front of it."""
        with self.source.connect(1) as connection:
            channel = connection.channel()
            while True:
                method, _, body = channel.basic_get('documents')
                if method is None:
                    raise Wrong(f'{self.source.title} no longer has the oversized message')
                if body == self.body:
                    channel.basic_ack(method.delivery_tag)
                    break
        self.fleet.journal.write('withdrawn', self.message, 'document')

    def restart_shovel(self):
        for row in self.stopped_shovels():
            self.ringtail.api('DELETE', path_of('shovels', 'vhost', '/', row['name'], 'restart'))
        self.fleet.check_service()


def too_large_for_ringtail(fleet, rabbit, ringtail):
    document = OversizedDocument(fleet, rabbit, ringtail, 2 * RINGTAIL_LIMIT)
    document.publish()
    document.take_out()
    document.restart_shovel()


def too_large_for_rabbitmq(fleet, rabbit, ringtail):
    """RabbitMQ's limit must have been lowered before the shovels connected."""
    document = OversizedDocument(fleet, ringtail, ringtail, RINGTAIL_LIMIT // 2)
    document.publish()
    rabbit.set_message_limit(RABBITMQ_LIMIT)
    document.restart_shovel()
