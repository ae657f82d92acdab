#!/usr/bin/python3
"""STOMP's destinations, acknowledgements, transactions and errors."""
import sys

from support.checks import expect, expect_part
from support.protocols import run_on_one_node
from support.stomp_wire import Stomp, frame


def destinations_route_and_name_themselves(node):
    with Stomp(node.at('stomp')) as client:
        for number, (source, target, shown) in enumerate((
                ('/queue/a%2Fb', '/amq/queue/a%2Fb', '/queue/a%2Fb'),
                ('/topic/x.*', '/topic/x.y', '/topic/x.y'),
                ('/exchange/amq.direct/k', '/exchange/amq.direct/k', '/exchange/amq.direct/k'))):
            client.ask('SUBSCRIBE', id=number, destination=source)
            client.ask('SEND', b'a\0b', destination=target, content_length=3, odd=r'a\cb\n')
            found = client.receive()
            expect([found.headers[name] for name in ('subscription', 'destination', 'odd')]
                   + [found.body], [str(number), shown, r'a\cb\n', b'a\0b'], source)


def replies_come_through_a_temporary_queue(node):
    with Stomp(node.at('stomp')) as asker, Stomp(node.at('stomp'), '1.0') as server:
        server.ask('SUBSCRIBE', destination='/queue/service')
        asker.ask('SEND', destination='/queue/service', reply_to='/temp-queue/answers')
        server.ask('SEND', b'42', destination=server.receive().headers['reply-to'])
        found = asker.receive()
        expect((found.headers['subscription'], found.body), ('/temp-queue/answers', b'42'), 'reply')


def a_durable_subscription_has_rabbitmqs_queue(node):
    options = {'id': 'shop', 'destination': '/topic/orders', 'durable': 'true',
               'auto_delete': 'false'}
    queue = 'stomp-subscription-X9R7mYWFoM2Df8W4DlDCyA'  # as RabbitMQ 4.2.5 names it
    with Stomp(node.at('stomp')) as client:
        client.ask('SUBSCRIBE', **options)
        client.ask('DISCONNECT')
    with Stomp(node.at('stomp')) as client:
        client.ask('SEND', b'kept', destination='/topic/orders', persistent='true')
        node.await_messages(queue, 1)
        client.ask('SUBSCRIBE', **options)
        expect(client.receive().body, b'kept', 'the message')
        client.ask('UNSUBSCRIBE', **options)
    expect(node.queue(queue), {}, 'the queue')


def unsubscribe_deletes_only_the_subscriptions_queue(node):
    with Stomp(node.at('stomp')) as client:
        client.ask('SEND', destination='/queue/unrelated')
        for more in ({}, {'x_queue_name': 'unrelated'}):
            client.ask('SUBSCRIBE', id='own', destination='/topic/news', durable='true',
                       auto_delete='false', x_queue_name='own')
            client.ask('UNSUBSCRIBE', id='own', durable='true', **more)
            expect(node.queue('own'), {}, "the subscription's queue")
    node.await_messages('unrelated', 1)


def a_cumulative_ack_covers_only_its_subscription(node):
    with Stomp(node.at('stomp')) as client:
        found = []
        for name in ('first', 'second'):
            client.ask('SUBSCRIBE', id=name, destination='/queue/' + name, ack='client')
            for body in (b'1', b'2', b'3'):
                client.ask('SEND', body, destination='/queue/' + name)
                found.append(client.receive())
        client.ask('ACK', id=found[4].headers['ack'])
        client.ask('NACK', id=found[0].headers['ack'], requeue='false')
        client.ask('DISCONNECT')
    node.await_messages('first', 2)
    node.await_messages('second', 1)


def transactions_cover_sends_and_acks(node):
    with Stomp(node.at('stomp'), '1.1') as client:
        client.ask('SUBSCRIBE', id=1, destination='/queue/tx', ack='client-individual')
        client.ask('SEND', b'before', destination='/queue/tx')
        before = client.receive().headers['message-id']
        for name, end in (('a', 'ABORT'), ('b', 'COMMIT')):
            client.ask('BEGIN', transaction=name)
            client.send(frame('SEND', name.encode(), destination='/queue/tx', transaction=name))
            client.ask('ACK', message_id=before, subscription=1, transaction=name)
            client.ask(end, transaction=name)
        expect(client.receive().body, b'b', 'the committed message')
    node.await_messages('tx', 1)


def a_refused_message_gets_no_receipt(node):
    with Stomp(node.at('stomp')) as client:
        client.ask('SEND', destination='/queue/full', x_max_length=1, x_overflow='reject-publish')
        client.send(frame('SEND', destination='/queue/full', receipt='second'))
        found = client.next()
        expect((found.command, found.headers['receipt-id']), ('ERROR', 'second'), 'the answer')


def errors_name_the_fault_and_close(node):
    node.add_user('reader', '', '', '.*')
    for bad, wanted in (
            (frame('SEND'), "must include a 'destination'"),
            (frame('SEND', destination='/topic/a/b'), "'/a/b' is not a valid topic"),
            (frame('SEND', destination='/exchange/none'), "no exchange 'none'"),
            (frame('SEND', destination='/topic/a', priority='high'), "not 'high'"),
            (frame('SEND', destination='/topic/a', type='x' * 256), 'more than 255 bytes'),
            (frame('SEND', destination='/topic/a', user_id='other'), 'user_id'),
            (frame('SEND', destination='/topic/a', odd=r'\t'), 'escape'),
            (frame('SEND', b'abc', destination='/topic/a', content_length=1), 'NUL'),
            (b'SEND\ncontent-length:99999999\n\n', '4194304'),
            (b'SEND\n' + b'x' * 70_000, '65536'),
            (frame('SUBSCRIBE', id=1, destination='/amq/queue/amq.gen-none'), 'NOT_FOUND'),
            (frame('SUBSCRIBE', id=1, destination='/topic/a', ack='never'), "not 'never'"),
            (frame('SUBSCRIBE', id=1, destination='/queue/s', x_queue_type='stream'), 'prefetch'),
            (frame('ACK', id='1'), 'valid "id"'), (frame('COMMIT', transaction='t'), '"t"'),
            (frame('SHOUT'), 'SHOUT')):
        with Stomp(node.at('stomp')) as client:
            client.send(bad)
            found = client.next()
            expect((found.command, client.rest()), ('ERROR', b'\n'), repr(bad[:80]))
            expect_part(wanted, found.body.decode(), 'the error')
    with Stomp(node.at('stomp'), login='reader', passcode='secret') as client:
        client.send(frame('SEND', destination='/topic/a'))
        expect(client.next().headers['message'], 'access_refused', 'the error')
    for headers, wanted in (({'host': 'none'}, "Virtual host 'none'"), ({'login': 'x'}, "user 'x'"),
                            ({'accept_version': '2.0'}, 'Supported versions')):
        with Stomp(node.at('stomp'), **headers) as client:
            expect_part(wanted, client.connected.body.decode(), 'the refusal')


def a_deleted_queue_ends_the_connection(node):
    with Stomp(node.at('stomp')) as client:
        client.ask('SUBSCRIBE', id='s', destination='/queue/gone')
        expect_part('STOMP 1.2', node.ctl(1, 'list_stomp_connections', 'protocol'), 'the listing')
        node.ctl(1, 'delete_queue', 'gone')
        expect((client.next().headers['subscription'], client.rest()), ('s', b'\n'), 'the error')


def a_send_declares_a_deleted_queue_again(node):
    with Stomp(node.at('stomp')) as client:
        client.ask('SEND', destination='/queue/again')
        node.ctl(1, 'delete_queue', 'again')
        client.ask('SEND', destination='/queue/again')
    node.await_messages('again', 1)


def heartbeats_go_both_ways(node):
    with Stomp(node.at('stomp'), heart_beat='1000,1000') as client:
        rest = client.rest()
        expect(rest.startswith(b'\n\n'), True, 'heartbeats in %r' % rest)
        expect_part(b'Missed heartbeats', rest, 'the error')


def an_alarm_blocks_only_publishers(node):
    with Stomp(node.at('stomp')) as sender, Stomp(node.at('stomp')) as reader:
        sender.ask('SEND', b'before', destination='/queue/alarm')
        node.ctl(1, 'set_disk_free_limit', '1000000GB')
        node.await_that('the alarm', lambda: node.get(1, 'nodes')[0]['disk_free_alarm'])
        sender.send(frame('SEND', b'after', destination='/queue/alarm'))
        node.await_that('it is blocked', lambda: 'blocked' in node.ctl(1, 'list_connections'))
        expect(node.queue('alarm')['messages'], 1, 'messages')
        reader.ask('SUBSCRIBE', id=1, destination='/queue/alarm')
        expect(reader.receive().body, b'before', 'the message during the alarm')
        node.ctl(1, 'set_disk_free_limit', '1MB')
        expect(reader.receive().body, b'after', 'the message after the alarm')


if __name__ == '__main__':
    sys.exit(run_on_one_node([
        destinations_route_and_name_themselves, replies_come_through_a_temporary_queue,
        a_durable_subscription_has_rabbitmqs_queue, a_cumulative_ack_covers_only_its_subscription,
        unsubscribe_deletes_only_the_subscriptions_queue,
        transactions_cover_sends_and_acks, a_refused_message_gets_no_receipt,
        errors_name_the_fault_and_close, a_deleted_queue_ends_the_connection,
        a_send_declares_a_deleted_queue_again, heartbeats_go_both_ways,
        an_alarm_blocks_only_publishers], __doc__))
