#!/usr/bin/python3
"""Kills a node with SIGKILL while dead letters flow, and counts them.

  tests/crash/dead_letters.py --broker-binary build/ringtail [--rounds 10] [--seed N] [--keep]

Each round: one client publishes with confirms to three durable queues, where messages expire, are
pushed out by a limit, and are rejected by another client; what dies goes to a fourth. The node is
killed at a random time and started again, now and then with another number of shards. In the end
each confirmed message is a dead letter or still in its queue: once, and not both.

The last line is `N passed, N failed`.
"""
# run_all: seconds=120 arguments="--broker-binary {broker} --slow {twice_slow}"
import argparse
import random
import shutil
import sys
import tempfile
import threading

from support import raw
from support.node import Node
from support.raw import Eof, connect, properties

TO_DEAD = {'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead'}
SOURCES = {
    'expiring': dict(TO_DEAD, **{'x-message-ttl': 5}),
    'short': dict(TO_DEAD, **{'x-max-length': 50}),
    'rejecting': TO_DEAD,
}
WINDOW = 300


class Publisher(threading.Thread):
    """Publishes numbers to all sources; knows which are confirmed. Ends with the node."""

    def __init__(self, port, first):
        super().__init__(daemon=True)
        self.port, self.first, self.sent, self.confirmed = port, first, first, set()

    def run(self):
        try:
            conn = connect(port=self.port)
            conn.rpc(1, 'confirm.select')
            waiting = {}
            while True:
                for _ in range(random.randrange(1, 60)):
                    queue = random.choice(list(SOURCES))
                    self.sent += 1
                    waiting[self.sent - self.first] = self.sent
                    conn.publish(1, '', queue, b'%d' % self.sent, properties(delivery_mode=2))
                while len(waiting) > WINDOW:
                    got = conn.expect('basic.ack', 1)
                    for tag in [tag for tag in waiting if tag == got.delivery_tag or (
                            got.multiple and tag < got.delivery_tag)]:
                        self.confirmed.add(waiting.pop(tag))
        except (Eof, OSError, AssertionError):
            pass


class Rejecter(threading.Thread):
    """Rejects what it gets, in no order."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.port = port

    def run(self):
        try:
            conn = connect(port=self.port)
            conn.rpc(1, 'basic.qos', prefetch_count=40)
            conn.consume(1, 'rejecting')
            held = []
            while True:
                held.append(conn.expect('basic.deliver', 1, seconds=60).delivery_tag)
                if random.random() < 0.8:
                    tag = held.pop(random.randrange(len(held)))
                    conn.method(1, 'basic.reject', delivery_tag=tag, requeue=False)
        except (Eof, OSError, AssertionError):
            pass


class Rounds:
    def __init__(self, options):
        self.options = options
        self.directory = tempfile.mkdtemp(prefix='ringtail-dead-')
        self.node, self.sent, self.confirmed = None, 0, set()

    def start(self):
        shards = random.choice(('1', '2', '2', '3'))
        self.node = Node(self.options.broker_binary, '--shards', shards, slow=self.options.slow,
                         data_dir=self.directory + '/data', logs_to=self.directory + '/output')
        self.node.wait_accepting()

    def kill(self):
        self.node.process.kill()
        self.node.process.wait()

    def declare(self):
        conn = connect(port=self.node.port)
        conn.rpc(1, 'queue.declare', queue='dead', durable=True)
        for queue, arguments in SOURCES.items():
            conn.rpc(1, 'queue.declare', queue=queue, durable=True, arguments=arguments)
        conn.close_socket()

    def round(self):
        workers = [Publisher(self.node.port, self.sent), Rejecter(self.node.port)]
        for worker in workers:
            worker.start()
        workers[0].join(random.uniform(0.1, self.options.seconds))
        self.kill()
        for worker in workers:
            worker.join()
        raw.close_all()
        self.sent = workers[0].sent
        self.confirmed |= workers[0].confirmed
        self.start()

    def take_all(self, queue):
        """The numbers of the queue's messages, until it is empty and stays so."""
        conn, found = connect(port=self.node.port), []
        conn.consume(1, queue, no_ack=True)
        while True:
            try:
                got = conn.read(2 * self.options.slow)
            except AssertionError:
                return found
            found.append(int(got.body))

    def judge(self):
        places = {}
        for queue in list(SOURCES) + ['dead']:
            for number in self.take_all(queue):
                places.setdefault(number, []).append(queue)
        twice = {number: queues for number, queues in places.items() if len(queues) > 1}
        lost = self.confirmed - set(places)
        dead = sum(queues == ['dead'] for queues in places.values())
        print('# %d sent, %d confirmed, %d dead letters, %d lost, %d doubled' % (
            self.sent, len(self.confirmed), dead, len(lost), len(twice)))
        if twice:
            print('# doubled: %s' % sorted(twice.items())[:5])
        if lost:
            print('# lost: %s' % sorted(lost)[:10])
        return not twice and not lost and dead > 0

    def run(self):
        self.start()
        self.declare()
        for _ in range(self.options.rounds):
            self.round()
        good = self.judge()
        raw.close_all()
        self.kill()
        if good and not self.options.keep:
            shutil.rmtree(self.directory)
        else:
            print('# seed %d; the data directory and the log are in %s' % (
                self.options.seed, self.directory))
        print('%d passed, %d failed' % (good, not good))
        return 0 if good else 1


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--broker-binary', metavar='FILE', required=True)
    parser.add_argument('--rounds', type=int, default=4)
    parser.add_argument('--seconds', type=float, default=2, help='a round kills after at most this')
    parser.add_argument('--seed', type=int, default=random.randrange(2**31))
    parser.add_argument('--slow', type=float, default=1, help='factor for all deadlines')
    parser.add_argument('--keep', action='store_true', help='leave the data directory')
    options = parser.parse_args()
    raw.DEADLINE *= options.slow
    random.seed(options.seed)
    return Rounds(options).run()


if __name__ == '__main__':
    sys.exit(main())
