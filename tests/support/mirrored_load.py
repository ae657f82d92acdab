"""Publishers and consumers of a mirrored queue, and the check of what they saw."""

import threading
import time

from support.checks import Wrong
from support.cluster import DURABLE, ERRORS, Worker, take_bodies
from support.waiting import wait

QUEUE = 'mirrored'
ALL = {'x-ha-policy': 'all'}


class Stream(Worker):
    """Publishes numbers with confirms, some at once; knows which were confirmed, and how long the
    longest wait for a confirm was."""

    exchange = ''

    def __init__(self, cluster, number, queue, window=50, size=0):
        super().__init__(cluster, number)
        self.queue, self.window, self.size = queue, window, size
        self.sent = 0
        self.confirmed, self.refused = [], []
        self.longest, self.last = 0.0, time.monotonic()
        self.closed = 0
        self.begins = []  # the first number of each connection

    def work(self, connection):
        self.closed += 1
        self.begins.append(self.sent + 1)
        # pika's blocking channel waits for each confirm; the one inside does not.
        inner = connection.channel()._impl  # pylint: disable=protected-access
        pending = {}

        def answered(frame):
            now = time.monotonic()
            self.longest = max(self.longest, now - self.last)
            self.last = now
            tag, kind = frame.method.delivery_tag, frame.method.NAME
            tags = [one for one in pending if one <= tag] if frame.method.multiple else [tag]
            for one in sorted(tags):
                body = pending.pop(one, None)
                if body is not None:
                    (self.confirmed if kind == 'Basic.Ack' else self.refused).append(body)
        inner.confirm_delivery(answered)
        tag = 0
        self.last = time.monotonic()
        while not self.ending.is_set():
            while len(pending) < self.window:
                self.sent += 1
                tag += 1
                pending[tag] = self.sent
                body = str(self.sent).encode().ljust(self.size)
                inner.basic_publish(self.exchange, self.queue, body, self.properties())
            connection.process_data_events(0.005)
            wait(0.002)
        connection.process_data_events(0.5)

    def properties(self):
        return DURABLE


class Consumer(threading.Thread):
    """Consumes through one node and acknowledges; subscribes again when it is cancelled."""

    def __init__(self, cluster, number, queue):
        super().__init__(daemon=True)
        self.cluster, self.number, self.queue = cluster, number, queue
        self.ending = threading.Event()
        self.got, self.cancelled = [], 0

    def run(self):
        while not self.ending.is_set():
            try:
                with self.cluster.connect(self.number) as connection:
                    self.work(connection)
            except ERRORS:
                wait(0.05)

    def work(self, connection):
        channel = connection.channel()
        channel.basic_qos(prefetch_count=20)
        for method, _, body in channel.consume(self.queue, inactivity_timeout=0.1):
            if self.ending.is_set():
                return
            if method is None:
                if not channel.consumer_tags:
                    self.cancelled += 1
                    return
                continue
            self.got.append((int(body), method.redelivered))
            channel.basic_ack(method.delivery_tag)
        self.cancelled += 1

    def finish(self):
        self.ending.set()
        self.join(30)
        if self.is_alive():
            raise Wrong('a consumer hangs')


def declare(cluster, number, queue=QUEUE, arguments=None):
    with cluster.connect(number) as connection:
        connection.channel().queue_declare(queue, durable=True,
                                           arguments=ALL if arguments is None else arguments)


def drained(cluster, number, queue=QUEUE):
    return [int(body) for body in take_bodies(cluster, number, queue)]


def check(found, stream, gone=()):
    """Nothing lost, nothing twice, and in order as far as a channel goes: what a connection that
    was lost had under way may come behind what its successor published."""
    if len(found) != len(set(found)):
        twice = sorted(one for one in set(found) if found.count(one) > 1)
        raise Wrong('%d messages are there twice, one is %d' % (len(twice), twice[0]))
    missing = set(stream.confirmed) - set(found) - set(gone)
    if missing:
        raise Wrong('of %d confirmed messages %d are lost, one is %d' % (
            len(stream.confirmed), len(missing), min(missing)))
    for begin, end in zip(stream.begins, stream.begins[1:] + [stream.sent + 1]):
        of_one = [number for number in found if begin <= number < end]
        for before, after in zip(of_one, of_one[1:]):
            if after < before:
                raise Wrong('%d came behind %d, of one channel' % (after, before))
