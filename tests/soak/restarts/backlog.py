"""Messages that wait in their queues during the restarts."""

import os

import amqp

from load import connect

BATCH = 64


class Backlog:
    def __init__(self, cluster, queues, total_bytes, message_bytes):
        self.cluster, self.queues = cluster, queues
        self.length = -(-total_bytes // (message_bytes * len(queues)))
        self.bytes = self.length * message_bytes * len(queues)
        self.filler = os.urandom(message_bytes)

    def body(self, queue, number):
        label = f'{queue}/{number}/'.encode()
        return label + self.filler[len(label):]

    def channels(self):
        """Yields each queue with a channel to its master's node."""
        masters = self.cluster.rows(1, 'name', 'master')
        for node in self.cluster.addresses:
            with connect(self.cluster, node) as connection:
                for queue in self.queues:
                    if masters[queue] == [self.cluster.name(node)]:
                        with connection.channel() as channel:
                            yield queue, channel

    def fill(self):
        for queue, channel in self.channels():
            channel.tx_select()
            for first in range(0, self.length, BATCH):
                for number in range(first, min(first + BATCH, self.length)):
                    channel.basic_publish(
                        amqp.Message(self.body(queue, number), delivery_mode=2), '', queue)
                channel.tx_commit()

    def is_whole(self, queue, channel):
        if channel.queue_declare(queue, passive=True).message_count != self.length:
            return False
        messages = []
        channel.basic_consume(queue, no_ack=True, callback=messages.append)
        while len(messages) < self.length:
            channel.connection.drain_events(30 * self.cluster.slow)
        return all(one.body == self.body(queue, number) for number, one in enumerate(messages))

    def damaged_queues(self):
        """Consumes the backlog, and compares every byte and the order."""
        whole = {queue for queue, channel in self.channels() if self.is_whole(queue, channel)}
        return [queue for queue in self.queues if queue not in whole]
