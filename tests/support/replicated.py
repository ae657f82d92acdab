"""What the tests of disks and upgrades share: numbered messages, the API, a node's files."""

import base64
import json
import pathlib
import urllib.request

import pika

from support.checks import expect
from support.cluster import ERRORS
from support.operated import Operated

MIRRORED = {'x-ha-policy': 'all'}
QUORUM = {'x-queue-type': 'quorum'}


def body_of(number):
    return (b'<%09d>' % number).ljust(200_000 if number % 97 == 0 else 500, b'.')


def flip(path, at):
    with open(path, 'r+b') as file:
        file.seek(at)
        byte = file.read(1) or b'\0'
        file.seek(at)
        file.write(bytes([byte[0] ^ 4]))


class Replicated(Operated):
    def __init__(self, arguments, size=3):
        super().__init__(arguments.broker_binary, size, arguments.slow, arguments.keep)

    def data(self, number):
        return pathlib.Path(self.path('data%d' % number))

    def start_stopped(self):
        for number in self.addresses:
            if self.processes.get(number) is None:
                self.start(number)
        self.await_ready()

    def kill_all(self):
        for act in (self.freeze, self.kill):
            for number in self.addresses:
                act(number)

    def get(self, number, path):
        """From the HTTP API; None if that fails."""
        request = urllib.request.Request(
            'http://%s:%d/api/%s' % (self.addresses[number], self.management, path),
            headers={'Authorization': 'Basic ' + base64.b64encode(b'guest:guest').decode()})
        try:
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with direct.open(request, timeout=5 * self.slow) as reply:
                return json.load(reply)
        except OSError:
            return None

    def queue(self, name, number=1):
        return self.get(number, 'queues/%2F/' + name) or {}

    def await_replicas(self, name, count=3):
        def in_sync(number):
            queue = self.queue(name, number)
            return (queue.get('state') == 'running' and 'former_replicas' not in queue
                    and len(queue['synchronised_slave_nodes']) == len(queue['slave_nodes'])
                    == count - 1)
        self.await_that('%s has %d replicas in sync' % (name, count),
                        lambda: all(map(in_sync, self.addresses)), 40)

    def declare(self, number, name, arguments=None):
        with self.connect(number) as connection:
            connection.channel().queue_declare(name, durable=True, arguments=arguments)

    def publish(self, number, name, numbers, exchange='', **properties):
        """Persistent, and committed when it returns."""
        with self.connect(number) as connection:
            channel = connection.channel()
            channel.tx_select()
            for one in numbers:
                channel.basic_publish(exchange, name, body_of(one),
                                      pika.BasicProperties(delivery_mode=2, **properties))
            channel.tx_commit()

    def drain(self, number, name):
        """Empties the queue, across failovers: the numbers in the order of first delivery."""
        found = {}

        def emptied():
            try:
                with self.connect(number) as connection:
                    channel = connection.channel()
                    while (got := channel.basic_get(name))[0]:
                        one = int(got[2][1:10])
                        expect(got[2], body_of(one), 'a body')
                        found.setdefault(one)
                        channel.basic_ack(got[0].delivery_tag)
                return True
            except ERRORS:
                return False
        self.await_that(name + ' is emptied', emptied, 40)
        return list(found)
