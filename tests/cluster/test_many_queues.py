"""A node's failure and return, with more queues than a shard handles or logs one by one."""

import re

import pika

from support.replicated import QUORUM, Replicated, body_of

QUEUES = [f'queue-{number}' for number in range(600)]
PROMOTED = 'this node has the master of queue'


def publish_to_all(cluster: Replicated, node: int, number: int) -> None:
    with cluster.connect(node) as connection:
        channel = connection.channel()
        channel.tx_select()
        channel.basic_publish('amq.fanout', '', body_of(number),
                              pika.BasicProperties(delivery_mode=2))
        channel.tx_commit()


def declare_all(cluster: Replicated) -> None:
    with cluster.connect(1) as connection:
        channel = connection.channel()
        for name in QUEUES:
            channel.queue_declare(name, durable=True, arguments=QUORUM)
            channel.queue_bind(name, 'amq.fanout')


def count_promotions(cluster: Replicated) -> int:
    text = cluster.log(2) + cluster.log(3)
    summaries = re.findall(r'(\d+) more queues have their master on this node', text)
    return text.count(PROMOTED) + sum(map(int, summaries))


def await_all_in_sync(cluster: Replicated, messages: int) -> None:
    def is_in_sync() -> bool:
        rows = cluster.get(3, 'queues?columns=messages,synchronised_slave_nodes') or []
        return [(row.get('messages'), len(row.get('synchronised_slave_nodes', ())))
                for row in rows] == [(messages, 2)] * len(QUEUES)
    cluster.await_that('all queues have their messages and replicas', is_in_sync, 60)


def test_idle_queues_fail_over_with_a_summary_in_the_log(cluster: Replicated) -> None:
    declare_all(cluster)
    cluster.kill(1)
    cluster.await_that('the logs account for every queue',
                       lambda: count_promotions(cluster) == len(QUEUES), 60)
    assert 0 < (cluster.log(2) + cluster.log(3)).count(PROMOTED) < len(QUEUES) / 3


def test_idle_queues_give_their_counts_right_after_a_failure(cluster: Replicated) -> None:
    declare_all(cluster)
    publish_to_all(cluster, 3, 1)
    with cluster.connect(3) as connection:
        channel = connection.channel()
        cluster.kill(1)
        assert channel.queue_declare(QUEUES[-1], passive=True).method.message_count == 1
    rows = cluster.get(3, 'queues?columns=messages')
    assert [row.get('messages') for row in rows] == [1] * len(QUEUES)


def test_all_queues_keep_their_messages_through_restarts(cluster: Replicated) -> None:
    declare_all(cluster)
    publish_to_all(cluster, 3, 1)
    cluster.kill(1)
    publish_to_all(cluster, 3, 2)
    cluster.start_stopped()
    await_all_in_sync(cluster, 2)
    cluster.kill_all()
    cluster.start_stopped()
    await_all_in_sync(cluster, 2)
    for name in QUEUES[::50]:
        assert cluster.drain(1, name) == [1, 2]
