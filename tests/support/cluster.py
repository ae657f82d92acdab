"""Real nodes of one cluster, on loopback addresses of their own, and the load that tests put on
them. Nodes are numbered from 1; what is started here is ended here, by pid."""
import argparse
import itertools
import os
import random
import signal
import threading
import time

import amqp.exceptions
import kombu
import kombu.exceptions
import pika

from support.cases import passes, selected, summarize
from support.checks import Wrong
from support.evidence import Scratch
from support.ports import free_network, free_ports
from support.processes import end, exit_code, launch, read_log
from support.waiting import poll, wait

BATCH = 250
COOKIE = 'SECRETOFTESTS'
DURABLE = pika.BasicProperties(delivery_mode=2)
ERRORS = (pika.exceptions.AMQPError, OSError)
KOMBU_ERRORS = (amqp.exceptions.AMQPError, amqp.exceptions.MessageNacked,
                kombu.exceptions.KombuError, OSError)


class Cluster:
    """`with Cluster(binary, 3) as cluster:`; nothing runs yet."""

    def __init__(self, binary, size, slow=1.0, keep=False):
        self.binary, self.size, self.slow, self.keep = binary, size, slow, keep
        self.addresses = self.make_addresses()
        self.port, self.cluster_port = self.make_ports()
        self.processes = {}
        self._dir = Scratch('ringtail-cluster-', keep)
        with open(self.path('cookie'), 'w', encoding='ascii') as out:
            os.fchmod(out.fileno(), 0o600)
            out.write(COOKIE)
        with open(self.path('cluster.conf'), 'w', encoding='ascii') as out:
            for i, address in self.addresses.items():
                out.write('cluster_formation.classic_config.nodes.%d = n@%s\n' % (i, address))

    def make_addresses(self):
        net = free_network()
        return {i: net + str(i) for i in range(1, self.size + 1)}

    def make_ports(self):
        return free_ports(self.addresses.values(), 2)

    def command(self, number):
        """The program, and what stands before it."""
        del number
        return [self.binary]

    def shard_flags(self, number):
        return ['--shards', str(2 + number % 2)]

    def path(self, name):
        return os.path.join(self._dir.name, name)

    def name(self, number):
        return 'n@' + self.addresses[number]

    def start(self, number, *flags, together=True):
        if together:
            flags += ('--config', self.path('cluster.conf'))
        self._begins = getattr(self, '_begins', {})
        self.processes[number], self._begins[number] = launch(
            [*self.command(number), '--node-name', self.name(number), '--bind',
             self.addresses[number], '--amqp-port', str(self.port), '--management-port', '0',
             '--cluster-port', str(self.cluster_port),
             '--cookie-file', self.path('cookie'), '--data-dir',
             self.path('data%d' % number), *self.shard_flags(number), *flags],
            self.path('log%d' % number))

    def log(self, number):
        return read_log(self.path('log%d' % number), self._begins[number])

    def await_log(self, number, text):
        """Another thread writes the log, so a line may follow the reply that it tells of."""
        self.await_that('%r in the log of node %d' % (text, number),
                        lambda: text in self.log(number))

    def ready(self, number):
        return '[node] ready' in self.log(number)

    def await_that(self, what, condition, seconds=20):
        def pause():
            for number, process in self.processes.items():
                if process is not None and process.poll() is not None:
                    raise Wrong('node %d has ended with %d: %s' % (
                        number, process.returncode, self.log(number)[-1500:]))
            wait(0.02)
        begin = time.monotonic()
        if not poll(condition, seconds * self.slow, pause):
            raise Wrong('%s: not within %g s' % (what, seconds * self.slow))
        return time.monotonic() - begin

    def await_ready(self, *numbers, seconds=30):
        for number in numbers or self.processes:
            self.await_that('node %d is ready' % number, lambda n=number: self.ready(n), seconds)

    def kill(self, number):
        process, self.processes[number] = self.processes[number], None
        end(process)

    def await_end(self, number, complaint, code, seconds=15):
        """It ends by itself, with that in its log."""
        process, self.processes[number] = self.processes[number], None
        ended = exit_code(process, seconds * self.slow)
        if ended is None:
            end(process)
            raise Wrong('node %d does not end: %s' % (number, self.log(number)[-1500:]))
        if ended != code or complaint not in self.log(number):
            raise Wrong('node %d has ended with %d: %s' % (
                number, ended, self.log(number)[-1500:]))

    def stop(self, number, seconds=15):
        process, self.processes[number] = self.processes[number], None
        process.send_signal(signal.SIGTERM)
        code = exit_code(process, seconds * self.slow)
        if code is None:
            end(process)
            raise Wrong('node %d does not stop: %s' % (number, self.log(number)[-1500:]))
        if code != 0:
            raise Wrong('node %d has stopped with %d' % (number, code))

    def freeze(self, number):
        """Returns when every thread has stopped, which the signal alone does not wait for."""
        process = self.processes[number]
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def thaw(self, number):
        self.processes[number].send_signal(signal.SIGCONT)

    def connect(self, number, **parameters):
        return pika.BlockingConnection(pika.ConnectionParameters(
            self.addresses[number], self.port, socket_timeout=10, heartbeat=0, **parameters))

    def await_one(self):
        """Every node sees, and reaches, what is declared on any other."""
        name = 'one-%08x' % random.getrandbits(32)
        for home in self.processes:
            with self.connect(home) as connection:
                connection.channel().queue_declare('%s-%d' % (name, home), durable=True)
        for home in self.processes:
            for number in self.processes:
                self.await_that('node %d reaches node %d' % (number, home),
                                lambda n=number, h=home: self._reaches(n, '%s-%d' % (name, h)))
        with self.connect(next(iter(self.processes))) as connection:
            for home in self.processes:
                connection.channel().queue_delete('%s-%d' % (name, home))

    def _reaches(self, number, queue):
        try:
            with self.connect(number) as connection:
                connection.channel().queue_declare(queue, passive=True)
            return True
        except ERRORS:
            return False

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for process in self.processes.values():
            if process is not None:
                end(process)
        if kind not in (None, SystemExit) or self.keep:
            for number in self.processes:
                print('--- node %d\n%s' % (number, self.log(number)[-3000:]))
        self._dir.cleanup()


class Worker(threading.Thread):
    """Works on one node, through its deaths, until it is told to end."""

    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.cluster, self.number = cluster, number
        self.ending = threading.Event()
        self.wrong = None

    def run(self):
        while not self.ending.is_set():
            try:
                with self.cluster.connect(self.number) as connection:
                    self.work(connection)
            except ERRORS:
                wait(0.05)
            except Wrong as error:
                self.wrong = error
                return

    def work(self, connection):
        raise NotImplementedError

    def finish(self):
        self.ending.set()
        self.join(60)
        if self.is_alive():
            raise Wrong('%s on node %d hangs' % (type(self).__name__, self.number))
        if self.wrong:
            raise self.wrong


class Publisher(Worker):
    """Publishes to one durable queue in confirm mode, and knows what was confirmed."""

    def __init__(self, cluster, number, queue, pause=0):
        super().__init__(cluster, number)
        self.queue, self.next, self._pause = queue, 0, pause
        self.confirmed = set()

    def work(self, connection):
        channel = connection.channel()
        channel.confirm_delivery()
        while not self.ending.wait(self._pause):
            self.next += 1
            body = b'%s %d' % (self.queue.encode(), self.next)
            try:
                channel.basic_publish('', self.queue, body, DURABLE, mandatory=True)
            except (pika.exceptions.NackError, pika.exceptions.UnroutableError):
                wait(0.02)
                continue
            self.confirmed.add(body)


class KombuPublisher(Publisher):
    """The same with kombu over py-amqp, which know nothing of our ways with errors."""

    def run(self):
        while not self.ending.is_set():
            try:
                with kombu.Connection(
                        'pyamqp://guest:guest@%s:%d//' % (
                            self.cluster.addresses[self.number], self.cluster.port),
                        connect_timeout=10, transport_options={
                            'confirm_publish': True, 'read_timeout': 10}) as connection:
                    self.work(connection)
            except KOMBU_ERRORS:
                wait(0.05)

    def work(self, connection):
        producer = connection.Producer()
        while not self.ending.wait(self._pause):
            self.next += 1
            body = b'%s %d' % (self.queue.encode(), self.next)
            producer.publish(body, routing_key=self.queue, delivery_mode=2, mandatory=True,
                             content_type='application/octet-stream', content_encoding='binary')
            self.confirmed.add(body)


class Declarer(Worker):
    """Declares durable queues of ever new names, and binds them; knows what was answered."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.next = 0
        self.declared, self.bound, self.latest = [], [], 0

    def work(self, connection):
        channel = connection.channel()
        while not self.ending.is_set():
            self.next += 1
            name = 'd-%d-%d' % (self.number, self.next)
            channel.queue_declare(name, durable=True)
            self.declared.append(name)
            channel.queue_bind(name, 'amq.topic', 'key.' + name)
            self.bound.append(name)
            wait(0.01)


def check_declared(cluster, declarers):
    for number in cluster.processes:
        with cluster.connect(number) as connection:
            channel = connection.channel()
            for one in declarers:
                for name in one.declared:
                    try:
                        channel.queue_declare(name, passive=True)
                    except pika.exceptions.ChannelClosedByBroker as error:
                        raise Wrong('node %d has lost queue %s: %s' % (number, name, error)) \
                            from None


def take_bodies(cluster, number, queue):
    """Empties the queue. A consumer takes a backlog far faster than basic.get, but only basic.get
    can tell that nothing is left."""
    bodies = []
    with cluster.connect(number) as connection:
        channel = connection.channel()
        while (got := channel.basic_get(queue, auto_ack=True))[0]:
            bodies.append(got[2])
            if got[0].message_count > BATCH:
                bodies += take_batch(channel, queue)
    return bodies


def take_batch(channel, queue):
    """The prefetch limit stops deliveries before the cancel, so no message is requeued."""
    channel.basic_qos(prefetch_count=BATCH)
    batch = list(itertools.islice(itertools.takewhile(
        lambda got: got[0], channel.consume(queue, inactivity_timeout=10)), BATCH))
    channel.cancel()
    channel.basic_ack(0, multiple=True)
    return [body for _, _, body in batch]


def check_published(cluster, publishers):
    """Through a node that is not the queue's home."""
    for one in publishers:
        missing = one.confirmed - set(take_bodies(cluster, one.number, one.queue))
        if missing:
            raise Wrong('of %d confirmed messages of %s %d are lost, one is %s' % (
                len(one.confirmed), one.queue, len(missing), min(missing)))


class Load:
    """Publishers through every node to queues of the next one, and declarers on every node."""

    def __init__(self, cluster):
        self.cluster = cluster
        nodes = list(cluster.addresses)
        self.publishers = []
        for name, kind in (('q', Publisher), ('kombu', KombuPublisher)):
            for i, number in enumerate(nodes):
                queue = '%s-%d' % (name, number)
                with cluster.connect(number) as connection:
                    connection.channel().queue_declare(queue, durable=True)
                self.publishers.append(kind(cluster, nodes[(i + 1) % len(nodes)], queue))
        self.declarers = [Declarer(cluster, number) for number in nodes]
        for worker in self.publishers + self.declarers:
            worker.start()

    def await_progress(self):
        """Each publisher and declarer gets something done."""
        before = [len(one.confirmed) for one in self.publishers]
        declared = [len(one.bound) for one in self.declarers]
        self.cluster.await_that('all clients are served', lambda: all(
            len(one.confirmed) > count for one, count in zip(self.publishers, before)) and all(
                len(one.bound) > count for one, count in zip(self.declarers, declared)), 30)

    def finish(self):
        for worker in self.publishers + self.declarers:
            worker.finish()
        self.cluster.await_one()
        check_declared(self.cluster, self.declarers)
        check_published(self.cluster, self.publishers)


def arguments_of(what, more=None):
    """`more(parser)` adds what only one program has."""
    parser = argparse.ArgumentParser(description=what,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--broker-binary', required=True)
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--only', default='', help='cases with this in their name')
    parser.add_argument('--slow', type=float, default=1.0, help='factor for all deadlines')
    parser.add_argument('--keep', action='store_true', help="leave the nodes' files, print logs")
    if more:
        more(parser)
    arguments = parser.parse_args()
    arguments.broker_binary = os.path.abspath(arguments.broker_binary)
    return arguments


def run_cases(cases, arguments):
    """One line each, and `N passed, N failed` at the end."""
    return summarize([passes(case.__name__, case, arguments)
                      for case in selected(cases, arguments.only, lambda case: case.__name__)])
