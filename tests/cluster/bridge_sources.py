#!/usr/bin/python3
"""Shovels and federation links do not use up the delivery limit of their source's messages.

The source is a Ringtail node, or with --rabbitmq a RabbitMQ node."""

import contextlib
import sys

import pika

from federation import await_copied, await_link, federate
from support.bridging import (PERSISTENT, Ringtail, Wire, await_depth, await_shovel, channel_of,
                              declare, depth, put_shovel, receive, receive_exactly, send)
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.rabbitmq_cluster import RabbitCluster

STOPPED = 'stopped at a message: '
SIZE_LIMIT = 'max_message_size = 300000\n'
TOO_LARGE = bytes(400_000)


def limited(deliveries):
    """The arguments of a queue that drops a message when it is returned more often than this."""
    return {'x-queue-type': 'quorum', 'x-delivery-limit': deliveries}


def publish(broker, key, body, exchange='', **properties):
    with channel_of(broker) as channel:
        channel.confirm_delivery()
        channel.basic_publish(exchange, key, body, pika.BasicProperties(**PERSISTENT, **properties))


def fill_around(broker, queue, ahead, body=TOO_LARGE, **properties):
    """`ahead` numbered messages, the odd one, and 40 more."""
    declare(broker, queue, limited(1))
    send(broker, queue, range(ahead))
    publish(broker, queue, body, **properties)
    send(broker, queue, range(ahead, ahead + 40))


def await_stop(node, name, *parts):
    row = await_shovel(node, name, state='terminated', reason=STOPPED)
    expect(row['reason'].startswith(STOPPED), True, row['reason'])
    for part in parts:
        expect_in(part, row['reason'])
    return row


def take_all(broker, queue):
    """The properties of each ready message, which is removed."""
    with channel_of(broker) as channel:
        taken = iter(lambda: channel.basic_get(queue, auto_ack=True), (None, None, None))
        return [properties for _, properties, _ in taken]


def await_retries(node, count=5):
    """Waits while a shovel that fails at once reconnects this often."""
    def attempts():
        return node.log(1).count("'clock' in vhost '/': running from")
    goal = attempts() + count
    declare(node, 'clock')
    publish(node, 'clock', b'')
    with channel_of(node) as channel:
        channel.exchange_declare('closed', internal=True)
    put_shovel(node, 'clock', src_queue='clock', dest_exchange='closed', reconnect_delay=0.05)
    node.await_that('several reconnections', lambda: attempts() >= goal)
    node.ctl(1, 'delete_shovel', 'clock')


def a_shovel_stops_at_a_message_that_is_too_large(arguments):
    far = arguments.source
    with Ringtail(arguments, 1, SIZE_LIMIT) as small, Ringtail(arguments) as large:
        for name, node, destination in ('pull', small, 'amqp://'), ('push', large, small.uri()):
            fill_around(far, name, 2500)
            put_shovel(node, name, src_uri=far.uri(), src_queue=name, dest_uri=destination,
                       dest_queue=name, reconnect_delay=0.01, src_delete_after='queue-length')
            row = await_stop(node, name, '400000', '300000', 'Raise max_message_size')
            expect(row['forwarded'], 2500, 'the messages ahead')
            await_retries(node)
            await_depth(far, name, 41)
            expect(depth(small, name), 2500, 'the destination')
            receive_exactly(small, name, range(2500))
            with channel_of(far) as channel:
                expect(channel.basic_get(name, auto_ack=True)[2], TOO_LARGE, 'the first one left')
            node.ctl(1, 'restart_shovel', name)
            receive_exactly(small, name, range(2500, 2540))


def a_shovel_stops_at_a_message_with_another_user_id(arguments):
    far = arguments.source
    with Ringtail(arguments) as node:
        node.api('PUT', 'users/mover', {'password': 'pw', 'tags': ''})
        node.ctl(1, 'set_permissions', 'mover', '.*', '.*', '.*')
        for name, uri in ('local', 'amqp://mover:pw@'), ('remote', node.uri(login='mover:pw')):
            fill_around(far, name, 90, b'<000009999>'.ljust(500, b'.'), user_id='guest')
            put_shovel(node, name, src_uri=far.uri(), src_queue=name, dest_uri=uri,
                       dest_queue=name, reconnect_delay=0.01)
            await_stop(node, name, 'user_id', 'impersonator', f"routing key '{name}'")
            await_depth(far, name, 41)
        expect(depth(node, 'local'), 90, 'the local destination, which has no duplicates')
        node.ctl(1, 'set_user_tags', 'mover', 'impersonator')
        for name in 'local', 'remote':
            node.ctl(1, 'restart_shovel', name)
            numbers = [*range(90), 9999, *range(90, 130)]
            arrived = [one[0] for one in receive(node, name, numbers)]
            expect(list(dict.fromkeys(arrived)), numbers, 'the order of first arrival')


def a_shovel_stops_at_properties_that_exceed_a_frame(arguments):
    far = arguments.source
    with Ringtail(arguments) as node:
        fill_around(far, 'frame', 10, b'', headers={'h': 'x' * 9000})
        put_shovel(node, 's', src_uri=far.uri(), src_queue='frame', dest_queue='to',
                   dest_uri=node.uri() + '?frame_max=8192', reconnect_delay=0.01)
        await_stop(node, 's', 'frame_max is 8192')
        await_depth(far, 'frame', 41)
        receive_exactly(node, 'to', range(10))


def a_link_stops_at_a_message_that_is_too_large(arguments):
    with Ringtail(arguments, 1, SIZE_LIMIT) as down, Ringtail(arguments) as up:
        declare(down, 'q', bind=('amq.direct', 'key'))
        federate(down, '^amq.direct$', up.uri(), reconnect_delay=0.01)
        await_copied(up, 'amq.direct', ['key'])
        send(up, 'key', range(10), 'amq.direct')
        publish(up, 'key', TOO_LARGE, 'amq.direct')
        send(up, 'key', range(10, 20), 'amq.direct')
        await_link(down, 'error', error=STOPPED + 'it has 400000 bytes', forwarded=10)
        await_depth(up, up.api('GET', 'queues')[0]['name'], 11)
        receive_exactly(down, 'q', range(10))


def a_source_that_cannot_keep_the_message_loses_only_that_one(arguments):
    far = arguments.source
    with Ringtail(arguments, 1, SIZE_LIMIT) as node:
        declare(far, 'unacknowledged', bind=('amq.fanout', ''))
        put_shovel(node, 'a', src_uri=far.uri(), src_queue='unacknowledged', dest_queue='a',
                   ack_mode='no-ack')
        put_shovel(node, 'b', src_uri=far.uri(), src_exchange='amq.fanout', src_exchange_key='',
                   dest_queue='b')
        for name in 'a', 'b':
            await_shovel(node, name, state='running')
        publish(far, '', TOO_LARGE, 'amq.fanout')
        send(far, '', range(20), 'amq.fanout')
        for name in 'a', 'b':
            receive_exactly(node, name, range(20))
            expect_in(f"'{name}' in vhost '/': dropped a message (1 so far)", node.log(1))


def the_source_is_kept_while_the_destination_reconnects(arguments):
    far = arguments.source
    with Ringtail(arguments) as node, Ringtail(arguments) as target, Wire(target) as wire:
        declare(far, 'kept', limited(1))
        declare(target, 'to', {'x-max-length': 5, 'x-overflow': 'reject-publish'})
        send(far, 'kept', range(200))
        put_shovel(node, 's', src_uri=far.uri(), src_queue='kept', dest_uri=wire.uri,
                   dest_queue='to', reconnect_delay=0.3)
        await_shovel(node, 's', forwarded=5, pending=195)
        for _ in range(2):
            target.stop(1)
            await_shovel(node, 's', state='terminated', reason='destination', pending=195)
            target.restart(1)
            await_shovel(node, 's', state='running')
        receive_exactly(target, 'to', range(200))
        target.ctl(1, 'delete_queue', 'to')
        send(far, 'kept', range(200, 300))
        await_depth(target, 'to', 100)
        receive_exactly(target, 'to', range(200, 300))
        await_shovel(node, 's', forwarded=300, redelivered=0)


def a_message_waits_for_its_exchange(arguments):
    far = arguments.source
    with Ringtail(arguments) as node:
        for name, uri in ('here', 'amqp://'), ('there', node.uri()):
            with channel_of(far) as channel:
                channel.exchange_declare(name)
            declare(far, name, limited(1), (name, 'key'))
            send(far, 'key', range(50), name)
            put_shovel(node, name, src_uri=far.uri(), src_queue=name, dest_uri=uri,
                       reconnect_delay=0.05)
            await_shovel(node, name, state='terminated', reason=f"no exchange '{name}'")
            await_retries(node)
            with channel_of(node) as channel:
                channel.exchange_declare(name)
            declare(node, name, bind=(name, 'key'))
            receive_exactly(node, name, range(50))
            await_shovel(node, name, forwarded=50, redelivered=0)


def nothing_is_taken_during_an_alarm(arguments):
    far = arguments.source
    with Ringtail(arguments) as node:
        declare(far, 'alarm', limited(1))
        send(far, 'alarm', range(50))
        node.ctl(1, 'set_disk_free_limit', '900000GB')
        node.await_that('the alarm', lambda: node.api('GET', 'nodes')[0]['disk_free_alarm'])
        for number in range(3):
            put_shovel(node, f's{number}', src_uri=far.uri(), src_queue='alarm', dest_queue='to')
            await_shovel(node, f's{number}', blocked_status='blocked', reason='alarm', pending=0)
            expect(depth(far, 'alarm'), 50, 'the ready messages')
            if number < 2:
                node.ctl(1, 'pause_shovel', f's{number}')
        node.ctl(1, 'set_disk_free_limit', '1MB')
        receive_exactly(node, 'to', range(50))
        await_shovel(node, 's2', forwarded=50, redelivered=0)


def a_shovel_stops_after_ten_consumer_timeouts(arguments):
    with Ringtail(arguments, 1, 'consumer_timeout = 100\n') as node:
        declare(node, 'to', {'x-max-length': 0, 'x-overflow': 'reject-publish'})
        for name, uri in ('local', 'amqp://'), ('remote', node.uri()):
            declare(node, name, limited(20))
            send(node, name, range(30))
            put_shovel(node, name, src_uri=uri, src_queue=name, dest_queue='to',
                       reconnect_delay=0.01)
        for name in 'local', 'remote':
            await_stop(node, name, 'timed out 10 times')
            await_depth(node, name, 30)
            expect([one.headers['x-delivery-count'] for one in take_all(node, name)], [10] * 30,
                   'the deliveries')


def a_shovel_stops_after_ten_cancellations_for_a_timeout(arguments):
    with Ringtail(arguments, 1, 'consumer_timeout = 100\n'
                  'consumer_timeout_response = notify_consumer\n') as node:
        declare(node, 'to', {'x-max-length': 0, 'x-overflow': 'reject-publish'})
        declare(node, 'from', limited(20))
        send(node, 'from', range(30))
        put_shovel(node, 's', src_uri=node.uri(), src_queue='from', dest_queue='to',
                   reconnect_delay=0.01)
        await_stop(node, 's', 'the broker cancelled the consumer')
        await_depth(node, 'from', 30)
        expect([one.headers['x-delivery-count'] for one in take_all(node, 'from')], [10] * 30,
               'the deliveries')


def a_source_that_was_not_read_is_asked_for_less(arguments):
    with Ringtail(arguments) as node, Ringtail(arguments) as far:
        large = range(0, 97 * 60, 97)
        declare(node, 'to', {'x-max-length': 0, 'x-overflow': 'reject-publish'})
        declare(far, 'from')
        send(far, 'from', large)
        put_shovel(node, 's', src_uri=far.uri() + '?heartbeat=1', src_queue='from',
                   dest_queue='to', reconnect_delay=0.1)
        node.await_that('a full buffer', lambda: await_shovel(node, 's').get('pending', 0) > 41)
        far.kill(1)
        far.restart(1)
        far.await_that('the shovel is back', lambda: far.api('GET', 'consumers'))
        expect(far.api('GET', 'consumers')[0]['prefetch_count'] < 50, True, 'a smaller prefetch')
        node.ctl(1, 'delete_queue', 'to')
        await_depth(node, 'to', len(large))
        receive_exactly(node, 'to', large)


def a_graceful_stop_leaves_no_forwarded_message_behind(arguments):
    far, total = arguments.source, 6000
    with Ringtail(arguments) as node:
        declare(far, 'graceful', limited(20))
        send(far, 'graceful', range(total))
        put_shovel(node, 'part', src_uri=far.uri(), src_queue='graceful', dest_queue='to',
                   src_delete_after=1000)
        node.await_that('the shovel is gone', lambda: not node.api('GET', 'parameters/shovel'))
        put_shovel(node, 's', src_uri=far.uri(), src_queue='graceful', dest_queue='to')
        while (moved := depth(node, 'to')) < total:
            node.api('POST', 'shovels/vhost/%2F/s/start')
            node.await_that('progress', lambda: depth(node, 'to') > moved)
            node.api('POST', 'shovels/vhost/%2F/s/pause')
            node.await_that('the shovel has closed', lambda: not node.api('GET', 'connections'))
        await_depth(far, 'graceful', 0)
        expect(depth(node, 'to'), total, 'the messages that arrived')


CASES = [a_shovel_stops_at_a_message_that_is_too_large,
         a_shovel_stops_at_a_message_with_another_user_id,
         a_shovel_stops_at_properties_that_exceed_a_frame,
         a_link_stops_at_a_message_that_is_too_large,
         a_source_that_cannot_keep_the_message_loses_only_that_one,
         the_source_is_kept_while_the_destination_reconnects, a_message_waits_for_its_exchange,
         nothing_is_taken_during_an_alarm, a_shovel_stops_after_ten_consumer_timeouts,
         a_shovel_stops_after_ten_cancellations_for_a_timeout,
         a_source_that_was_not_read_is_asked_for_less,
         a_graceful_stop_leaves_no_forwarded_message_behind]


def add_options(parser):
    parser.add_argument('--rabbitmq', help="RabbitMQ's script directory or installation prefix")


def main():
    arguments = arguments_of(__doc__, add_options)
    with contextlib.ExitStack() as stack:
        if arguments.rabbitmq:
            arguments.source = stack.enter_context(
                RabbitCluster(arguments.rabbitmq, slow=arguments.slow))
            arguments.source.boot()
        else:
            arguments.source = stack.enter_context(Ringtail(arguments))
        return run_cases(CASES, arguments)


if __name__ == '__main__':
    sys.exit(main())
