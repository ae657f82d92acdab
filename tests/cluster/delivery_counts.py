#!/usr/bin/python3
"""Delivery counts outlive restarts of all nodes, and reach the disks of mirrors that join."""
# run_all: group=outages

import sys

import pika

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.replicated import MIRRORED, QUORUM, Replicated

LIMIT = {'x-delivery-limit': 5}
QUEUES = {'quorum': QUORUM, 'mirrored': MIRRORED | LIMIT, 'plain': LIMIT}


def requeue(cluster, name, times=1, node=1):
    """The count of the first message at its last delivery, which is requeued too."""
    with cluster.connect(node) as connection:
        channel = connection.channel()
        for _ in range(times):
            method, properties, _ = channel.basic_get(name)
            channel.basic_reject(method.delivery_tag)
        channel.queue_declare(name, passive=True)
        # Its confirm follows the counts to the disks.
        channel.confirm_delivery()
        channel.basic_publish('', name, b'later', pika.BasicProperties(delivery_mode=2))
    return (properties.headers or {}).get('x-delivery-count', 0)


def await_queues(cluster):
    cluster.await_replicas('quorum')
    cluster.await_replicas('mirrored')


def counts_survive_restarts_and_then_reach_the_limit(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        for name, declared in QUEUES.items():
            cluster.declare(1, name, declared)
            cluster.publish(1, name, range(3))
        await_queues(cluster)
        expect([requeue(cluster, name, 3) for name in QUEUES], [2] * 3, 'the counts')
        for count in 3, 4:
            for _ in range(2):  # the second start reads a journal that has only repeated them
                cluster.kill_all()
                cluster.start_stopped()
                await_queues(cluster)
            expect([requeue(cluster, name) for name in QUEUES], [count] * 3, 'after restarts')
        expect([requeue(cluster, name) for name in QUEUES], [5] * 3, 'the last delivery')
        expect([requeue(cluster, name) for name in QUEUES], [6, 0, 0], 'beyond the limit')


def a_mirror_stores_the_counts_that_it_gets_when_it_joins(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.declare(1, 'q', LIMIT)
        cluster.publish(1, 'q', range(3))
        requeue(cluster, 'q', 3)
        cluster.ctl(1, 'set_policy', 'all', '^q$', '{"ha-mode":"all"}')
        cluster.await_replicas('q')
        cluster.kill_all()
        for number in 2, 3:
            cluster.start(number)
        cluster.await_ready(2, 3)
        cluster.await_that('a new master', lambda: cluster.queue('q', 2).get('messages') == 4, 30)
        expect(requeue(cluster, 'q', node=2), 3, 'the count')


if __name__ == '__main__':
    sys.exit(run_cases([counts_survive_restarts_and_then_reach_the_limit,
                        a_mirror_stores_the_counts_that_it_gets_when_it_joins],
                       arguments_of(__doc__)))
