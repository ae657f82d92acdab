#!/usr/bin/python3
"""Deduplication, message groups and retries on real nodes that are killed.
--rounds is the number of kills of the publisher's node."""
# run_all: group=outages rounds=2

import collections
import random
import sys
import time

import pika

from support.checks import Wrong, expect
from support.cluster import ERRORS, Worker, arguments_of, run_cases
from support.replicated import MIRRORED, QUORUM, Replicated
from support.waiting import wait

WINDOW = {'x-message-deduplication': True, 'x-cache-ttl': 3_600_000}
QUEUES = {'once': {**MIRRORED, **WINDOW},
          'ordered': {**QUORUM, **WINDOW, 'x-message-group-header': 'group'}}
GROUPS = 7
BATCH = 20
RETRY_S = 6


def publish(channel, queue, number):
    channel.basic_publish('', queue, b'%d' % number, pika.BasicProperties(
        delivery_mode=2, headers={'x-deduplication-header': str(number), 'group': number % GROUPS}))


class ResendingPublisher(Worker):
    """Has a batch under way to each queue. After an error it goes to any node, and resends
    that batch and the one before it."""

    def __init__(self, cluster):
        super().__init__(cluster, 1)
        self.confirmed = 0

    def run(self):
        while not self.ending.is_set():
            try:
                with self.cluster.connect(self.number) as connection:
                    self.work(connection)
            except ERRORS:
                self.number = random.choice(list(self.cluster.addresses))
                wait(0.05)

    def work(self, connection):
        channel = connection.channel()
        channel.tx_select()  # the one way in which this client awaits several confirms at once
        first = max(0, self.confirmed - BATCH)
        while not self.ending.is_set():
            for number in range(first, first + BATCH):
                for queue in QUEUES:
                    publish(channel, queue, number)
            channel.tx_commit()
            first += BATCH
            self.confirmed = max(self.confirmed, first)
            wait(0.02)  # limits the rate


class GroupConsumer(Worker):
    """Logs each delivery before it settles it, and requeues some."""

    def __init__(self, cluster, number, log):
        super().__init__(cluster, number)
        self.log = log

    def work(self, connection):
        channel = connection.channel()
        channel.basic_qos(prefetch_count=3)
        for method, _, body in channel.consume('ordered', inactivity_timeout=0.1):
            if self.ending.is_set():
                return
            if method:
                acknowledges = random.random() < 0.95
                self.log.append((int(body), acknowledges))
                (channel.basic_ack if acknowledges else channel.basic_nack)(method.delivery_tag)


def check_order(log):
    """A key may repeat after a kill, but no message may pass one that is not acknowledged."""
    acknowledged = set()
    for number, acknowledges in log:
        if number >= GROUPS and number - GROUPS not in acknowledged:
            raise Wrong('%d came before the acknowledgement of %d' % (number, number - GROUPS))
        if acknowledges:
            acknowledged.add(number)


def take_all(cluster, queue):
    """Nothing fails meanwhile, so each message comes once."""
    with cluster.connect(1) as connection:
        channel = connection.channel()
        count = channel.queue_declare(queue, passive=True).method.message_count
        deliveries = channel.consume(queue, auto_ack=True, inactivity_timeout=20 * cluster.slow)
        return [int(next(deliveries)[2] or -1) for _ in range(count)]


def kill_the_publishers_node(cluster, rounds):
    """Returns how many messages each queue has taken."""
    log = []
    publisher = ResendingPublisher(cluster)
    consumers = [GroupConsumer(cluster, number, log) for number in cluster.addresses]
    for worker in (publisher, *consumers):
        worker.start()

    def await_progress():
        confirmed, consumed = publisher.confirmed + 3 * BATCH, len(log) + BATCH
        cluster.await_that('all clients are served',
                           lambda: publisher.confirmed > confirmed and len(log) > consumed, 40)

    masters = collections.Counter()
    for _ in range(rounds):
        await_progress()
        victim = publisher.number
        masters.update(name for name in QUEUES
                       if cluster.queue(name)['node'] == cluster.name(victim))
        cluster.kill(victim)
        await_progress()
        cluster.start_stopped()
        for name in QUEUES:
            cluster.await_replicas(name)
    await_progress()
    publisher.finish()
    cluster.await_that('the groups are consumed', lambda: len(
        {number for number, acknowledges in log[:] if acknowledges}) == publisher.confirmed, 120)
    cluster.await_that('their queue is empty', lambda: cluster.queue('ordered')['messages'] == 0)
    for consumer in consumers:
        consumer.finish()
    check_order(log)
    print('# %d messages, %d deliveries in groups; masters killed: %s'
          % (publisher.confirmed, len(log), dict(masters)))
    return publisher.confirmed


def requeue_all(cluster, name, count):
    with cluster.connect(2) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for number in range(count):
            publish(channel, name, number)
        for _ in range(count):
            channel.basic_reject(channel.basic_get(name)[0].delivery_tag)
        publish(channel, name, count)  # its confirm follows the storing of the requeues


def check_retries(cluster, count, due):
    expect(cluster.queue('distant')['messages_delayed'], count, 'retries that wait for an hour')
    expect(take_first(cluster, 'distant', 2), [count, None], 'what passes them')
    with cluster.connect(3) as connection:
        deliveries = connection.channel().consume('soon', auto_ack=True,
                                                  inactivity_timeout=RETRY_S + 20 * cluster.slow)
        times = {next(deliveries)[2]: time.monotonic() for _ in range(count + 1)}
    expect(set(times), {b'%d' % number for number in range(count + 1)}, 'the retries')
    early = due - min(times[b'%d' % number] for number in range(count))
    if early > 0.5:
        raise Wrong('a retry came %.1f s before its time' % early)


def take_first(cluster, queue, count):
    with cluster.connect(1) as connection:
        channel = connection.channel()
        bodies = [channel.basic_get(queue, auto_ack=True)[2] for _ in range(count)]
    return [body and int(body) for body in bodies]


def kills_and_a_restart_keep_keys_order_and_retries(arguments):
    retrying = {name: {**MIRRORED, 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': delay_ms}
                for name, delay_ms in (('soon', RETRY_S * 1000), ('distant', 3_600_000))}
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        for name, declared in {**QUEUES, **retrying}.items():
            cluster.declare(1, name, declared)
            cluster.await_replicas(name)
        total = kill_the_publishers_node(cluster, arguments.rounds)

        due = time.monotonic() + RETRY_S
        for name in retrying:
            requeue_all(cluster, name, 10)
        cluster.kill_all()
        cluster.start_stopped()
        for name in (*QUEUES, *retrying):
            cluster.await_replicas(name)
        check_retries(cluster, 10, due)

        with cluster.connect(2) as connection:
            channel = connection.channel()
            channel.tx_select()
            for queue in QUEUES:
                for number in range(total + 1):
                    publish(channel, queue, number)
            channel.tx_commit()
        expect(take_all(cluster, 'once'), list(range(total + 1)), 'the deduplicated queue')
        expect(take_all(cluster, 'ordered'), [total], 'new messages among consumed ones')


if __name__ == '__main__':
    sys.exit(run_cases([kills_and_a_restart_keep_keys_order_and_retries], arguments_of(__doc__)))
