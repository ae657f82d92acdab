"""The clients. Each stays with one node, and reconnects when that node returns."""

import contextlib
import itertools
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import amqp

import tasks
from support.cluster import KOMBU_ERRORS

PROBE_SECONDS = 0.04
SEND_SECONDS = 0.5


def uri_of(cluster, node):
    return f'amqp://guest:guest@{cluster.addresses[node]}:{cluster.port}//'


def connect(cluster, node, **options):
    return amqp.Connection(f'{cluster.addresses[node]}:{cluster.port}', **options)


class Client(threading.Thread):
    """Never resends, so the broker is the cause of every duplicate."""

    def __init__(self, cluster, node, name):
        super().__init__(daemon=True, name=name)
        self.cluster, self.node = cluster, node
        self.ending = threading.Event()
        self.ids = (f'{name}/{number}' for number in itertools.count())
        self.confirmed, self.nacked = [], []
        self.errors = []  # (time, exception)

    def run(self):
        while not self.ending.is_set():
            try:
                self.work()
            except KOMBU_ERRORS as error:
                self.errors.append((time.monotonic(), error))
                self.ending.wait(0.2)

    def work(self):
        raise NotImplementedError

    @contextlib.contextmanager
    def publishing(self):
        message = next(self.ids)
        try:
            yield message
            self.confirmed.append(message)
        except amqp.exceptions.MessageNacked:
            self.nacked.append(message)


class TaskSender(Client):
    def __init__(self, cluster, node, queues):
        super().__init__(cluster, node, f'sender-{node}')
        self.app = tasks.application(uri_of(cluster, node), queues)
        self.queues = itertools.islice(itertools.cycle(queues), 2 * node, None)

    def work(self):
        with self.app.connection_for_write() as connection:
            connection.ensure_connection(max_retries=0)
            while not self.ending.wait(SEND_SECONDS):
                with self.publishing() as task:
                    self.app.send_task('work', [task], queue=next(self.queues),
                                       connection=connection)


class Probe(Client):
    """Publishes to a queue and consumes from it, to time the gaps within each connection."""

    def __init__(self, cluster, node, queue):
        super().__init__(cluster, node, queue)
        self.received = []
        self.gaps = {'confirm': [], 'delivery': []}  # (start, end)
        self.latest = {}

    def note(self, event):
        now = time.monotonic()
        self.gaps[event].append((self.latest.get(event, now), now))
        self.latest[event] = now

    def receive(self, message):
        self.note('delivery')
        self.received.append(message.body)
        message.channel.basic_ack(message.delivery_tag)

    def work(self):
        self.latest.clear()
        with connect(self.cluster, self.node, confirm_publish=True) as connection:
            channel = connection.channel()
            channel.basic_consume(self.name, callback=self.receive)
            while not self.ending.is_set():
                due = time.monotonic() + PROBE_SECONDS
                with self.publishing() as body:
                    channel.basic_publish(amqp.Message(body, delivery_mode=2), '', self.name)
                    self.note('confirm')
                with contextlib.suppress(socket.timeout):
                    while (left := due - time.monotonic()) > 0:
                        connection.drain_events(left)
            while set(self.confirmed) - set(self.received):
                connection.drain_events(10 * self.cluster.slow)


class Workers(contextlib.AbstractContextManager):
    """One Celery worker for each node."""

    def __init__(self, cluster, queues):
        self.journal = Path(cluster.path('tasks'))
        self.journal.touch()
        self.processes = []
        for node in cluster.addresses:
            with open(cluster.path(f'worker{node}'), 'wb') as log:
                self.processes.append(subprocess.Popen(
                    [sys.executable, tasks.__file__, uri_of(cluster, node), self.journal,
                     str(node), *queues],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True))

    def runs(self):
        """(task, node) for each start of a task."""
        lines = self.journal.read_text('ascii').split('\n')[:-1]
        return [(task, int(node)) for task, node, _ in map(str.split, lines)]

    def __exit__(self, *_):
        for process in self.processes:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
