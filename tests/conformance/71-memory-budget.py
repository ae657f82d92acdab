"""The memory budget: data far above the high watermark never blocks publishers, and comes back
whole and in order. A node that kept it in memory would raise the alarm and fail the case."""
import hashlib
import random
import threading

from configured import HAVE, Configured
from lasting import PERSISTENT, publish_all
from support import raw
from support.raw import case, equal, properties

KIB, MIB = 1024, 1024 * 1024


def small_node():
    return Configured('queue_memory_budget = 2MiB', '--memory-high-watermark', '24MiB')


def body(number, size):
    return b'%08d' % number + hashlib.sha512(b'%d' % number).digest() * (size // 64)


def fill(conn, queue, numbers, size, props=PERSISTENT):
    """In portions of at most 2 MiB, each confirmed."""
    numbers = list(numbers)
    step = max(1, 2 * MIB // (size + len(props)))
    for at in range(0, len(numbers), step):
        publish_all(conn, 1, [('', queue, body(n, size), props) for n in numbers[at:at + step]])


def expect_bodies(conn, channel, numbers, size, **fields):
    """The delivery tags."""
    tags = []
    for number in numbers:
        got = conn.deliver(channel, **fields)
        assert got.body == body(number, size), 'got %r for %d' % (got.body[:8], number)
        tags.append(got.delivery_tag)
    return tags


def no_alarm(node):
    assert 'publishers are blocked' not in node.log(), 'the memory alarm was raised'


def hold_all(node, queue, count, size, **arguments):
    """A consumer that has received `count` messages and acknowledged none, and its tags."""
    publisher, consumer = node.connect(), node.connect(channels=2)
    publisher.queue(1, queue, durable=True, arguments=arguments)
    tag = consumer.consume(1, queue)
    tags = []
    step = 2 * MIB // size
    for at in range(0, count, step):
        numbers = range(at, min(at + step, count))
        fill(publisher, queue, numbers, size)
        tags += expect_bodies(consumer, 1, numbers, size, redelivered=False)
    consumer.rpc(1, 'basic.cancel', consumer_tag=tag)
    return consumer, tags


@case(only=HAVE)
def backlogs_of_any_shape_leave_memory():
    for queues, each, size in ((1, 30, 2 * MIB), (40, 1, MIB), (150, 30, 8 * KIB)):
        with small_node() as node:
            conn = node.connect(channels=2)
            names = [conn.queue(1, 'q%d' % at, durable=True) for at in range(queues)]
            for name in names:
                fill(conn, name, range(each), size)
            for name in names:
                for number in range(each):
                    got = conn.rpc(2, 'basic.get', queue=name, no_ack=True)
                    assert got.body == body(number, size), 'another body in ' + name
            no_alarm(node)


@case(only=HAVE)
def transient_messages_leave_memory_too():
    for durable in (False, True):
        with small_node() as node:
            conn = node.connect(channels=2)
            queue = conn.queue(1, 'q', durable=durable)
            fill(conn, queue, range(600), 100 * KIB, properties(delivery_mode=1))
            conn.consume(2, queue, no_ack=True)
            expect_bodies(conn, 2, range(600), 100 * KIB)


@case(only=HAVE)
def headers_count_as_bodies_do():
    with small_node() as node:
        conn = node.connect(channels=2)
        queue = conn.queue(1, 'q', durable=True)
        props = properties(delivery_mode=2, headers={'padding': 'x' * 100 * KIB})
        fill(conn, queue, range(400), 0, props)
        conn.rpc(2, 'basic.qos', prefetch_count=1)
        conn.consume(2, queue)
        equal(conn.deliver(2).raw_properties, props, 'the properties')
        no_alarm(node)


@case(only=HAVE)
def unacknowledged_and_requeued_bodies_leave_memory():
    count, size = 3000, 16 * KIB
    with small_node() as node:
        consumer, tags = hold_all(node, 'q', count, size)
        acked = set(random.Random(1).sample(range(count), count // 3))
        for number in acked:
            consumer.method(1, 'basic.ack', delivery_tag=tags[number])
        consumer.rpc(1, 'channel.close', reply_code=200)
        consumer.counts(2, 'q', count - len(acked))
        consumer.consume(2, 'q')
        expect_bodies(consumer, 2, (n for n in range(count) if n not in acked), size,
                      redelivered=True)
        no_alarm(node)


@case(only=HAVE)
def rejected_messages_are_dead_lettered_with_their_bodies():
    count, size = 400, 32 * KIB
    with small_node() as node:
        node.connect().queue(1, 'dead', durable=True)
        consumer, tags = hold_all(node, 'q', count, size, **{
            'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead'})
        order = random.Random(2).sample(range(count), count)
        for number in order:
            consumer.method(1, 'basic.reject', delivery_tag=tags[number], requeue=False)
        consumer.rpc(1, 'queue.purge', queue='q')
        consumer.consume(2, 'dead', no_ack=True)
        expect_bodies(consumer, 2, order, size)


@case(only=HAVE)
def a_purge_removes_requeued_messages_without_bodies():
    with small_node() as node:
        consumer, tags = hold_all(node, 'q', 200, 32 * KIB)
        consumer.method(1, 'basic.nack', delivery_tag=tags[99], multiple=True, requeue=True)
        equal(consumer.rpc(1, 'queue.purge', queue='q').message_count, 100, 'purged')
        consumer.rpc(1, 'channel.close', reply_code=200)
        consumer.consume(2, 'q')
        expect_bodies(consumer, 2, range(100, 200), 32 * KIB, redelivered=True)


@case(only=HAVE)
def partly_received_bodies_do_not_keep_the_alarm_raised():
    data = raw.frame(raw.METHOD, 1, raw.encode_method('basic.publish', exchange='amq.fanout'))
    data += raw.content(1, bytes(16 * MIB))
    with small_node() as node:
        publishers = [node.connect() for _ in range(7)]
        for conn in publishers:
            conn.rpc(1, 'confirm.select')
            conn.send(data[:3 * MIB])
        # The first one stalls in the middle of its body, and must not hold up the others.
        rests = [data[3 * MIB:8 * MIB]] + [data[3 * MIB:]] * 6
        for conn, rest in zip(publishers, rests):
            threading.Thread(target=raw.send_whole, args=(conn, rest), daemon=True).start()
        node.await_log('publishers are blocked')
        for conn in publishers[1:]:
            while conn.read(20 * raw.SLOW).name != 'basic.ack':
                pass


raw.run_cases()
