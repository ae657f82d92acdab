"""The channel-wide prefetch: who gets the room, what counts, and kombu's reading of basic.qos."""
import collections

from configured import log_in
from support import raw
from support.raw import case, connect, equal


def filled(conn, count):
    queue = conn.queue(1)
    for _ in range(count):
        conn.publish(1, '', queue, b'x')
    conn.counts(1, queue, count)
    return queue


def answer(conn, got, name, **values):
    """Like rpc(), with deliveries that come first put into `got`."""
    conn.method(1, name, **values)
    while (frame := conn.read()).name == 'basic.deliver':
        got.append(frame)
    return frame


def settle(conn, got, *queues):
    """Until deliveries that the queues have decided on, or have to decide on again, have come."""
    for queue in queues * 6:
        answer(conn, got, 'queue.declare', queue=queue, passive=True)


def shares(limit, queues, conn):
    got, served = [], collections.Counter()
    answer(conn, got, 'basic.qos', prefetch_count=limit, global_=True)
    for tag, queue in zip('abc', queues):
        answer(conn, got, 'basic.consume', queue=queue, consumer_tag=tag)
    for _ in range(90):
        settle(conn, got, queues[0])
        message = got.pop(0) if got else conn.deliver(1)
        assert len(got) < limit, 'more deliveries than the limit'
        served[message.consumer_tag] += 1
        conn.method(1, 'basic.ack', delivery_tag=message.delivery_tag)
    return [served[tag] for tag in 'abc']


@case(only='ringtail')
def queues_and_consumers_share_the_room():
    for limit in (1, 4, 10):
        for queue_count in (3, 1):
            conn = connect()
            queues = [filled(conn, 110) for _ in range(queue_count)] * 3
            served = shares(limit, queues, conn)
            assert min(served) >= 15, 'limit %d, %d queues: %s' % (limit, queue_count, served)
            conn.close()


@case
def a_get_does_not_count():
    conn, got = connect(), []
    queue = filled(conn, 5)
    conn.rpc(1, 'basic.get', queue=queue)
    conn.rpc(1, 'basic.qos', prefetch_count=1, global_=True)
    answer(conn, got, 'basic.consume', queue=queue)
    settle(conn, got, queue)
    equal(len(got), 1, 'the number of deliveries')


@case
def a_no_ack_consumer_waits_at_the_limit():
    conn, got = connect(), []
    first, second = filled(conn, 1), filled(conn, 1)
    conn.rpc(1, 'basic.qos', prefetch_count=1, global_=True)
    conn.consume(1, first)
    held = conn.deliver(1)
    answer(conn, got, 'basic.consume', queue=second, no_ack=True, consumer_tag='free')
    settle(conn, got, second)
    equal(got, [], 'the deliveries at the limit')
    conn.method(1, 'basic.ack', delivery_tag=held.delivery_tag)
    conn.deliver(1, consumer_tag='free')


def two_queues(product):
    conn = raw.dial()
    assert log_in(conn, response=raw.plain(), properties={'product': product})
    return conn, [], (filled(conn, 10), filled(conn, 10))


@case(only='ringtail')
def a_limit_that_py_amqp_changes_under_its_consumers_is_the_channels():
    for product, after_change in (('py-amqp', 5), ('another', 2)):
        conn, got, queues = two_queues(product)
        conn.rpc(1, 'basic.qos', prefetch_count=1)
        for queue in queues:
            answer(conn, got, 'basic.consume', queue=queue)
        settle(conn, got, *queues)
        equal(len(got), 2, 'the deliveries to %s at first' % product)
        answer(conn, got, 'basic.qos', prefetch_count=5)
        settle(conn, got, *queues)
        equal(len(got), after_change, 'the deliveries to %s after the change' % product)


@case
def a_limit_that_py_amqp_sets_before_each_consumer_is_that_consumers():
    conn, got, queues = two_queues('py-amqp')
    for limit, queue in zip((3, 2), queues):
        answer(conn, got, 'basic.qos', prefetch_count=limit)
        answer(conn, got, 'basic.consume', queue=queue, consumer_tag=str(limit))
    settle(conn, got, *queues)
    equal(sorted(one.consumer_tag for one in got), list('22333'), 'the consumers served')


raw.run_cases()
