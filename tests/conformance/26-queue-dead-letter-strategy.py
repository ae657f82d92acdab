"""At-least-once dead letters wait for their target, and operators see them. The nodes are the
script's own."""
import time

from delaying import OWN, Delaying
from lasting import publish_all
from support.raw import DEADLINE, case, properties, run_cases


def await_waiting(node, count, size, when):
    end = time.monotonic() + DEADLINE
    while True:
        queue = node.get('/queues/%2F/source')
        got = queue['messages'], queue['messages_dlx'], queue['message_bytes_dlx']
        if got == (0, count, size):
            return
        assert time.monotonic() < end, '%s: %r' % (when, got)


@case(**OWN)
def waiting_dead_letters_are_shown_and_outlast_a_crash():
    with Delaying() as node:
        conn = node.begin()
        conn.rpc(1, 'queue.declare', queue='source', durable=True, arguments={
            'x-message-ttl': 0, 'x-dead-letter-exchange': 'dlx',
            'x-dead-letter-strategy': 'at-least-once'})
        publish_all(conn, 1, [('', 'source', 'abc', properties(delivery_mode=2))] * 4)

        await_waiting(node, 4, 12, 'without an exchange')
        conn = node.again(kill=True)
        await_waiting(node, 4, 12, 'after the crash')
        assert 'source\t4\t12' in node.ctl('list_queues', 'name', 'messages_dlx',
                                           'message_bytes_dlx').splitlines()
        assert 'ringtail_queue_messages_dlx 4' in node.metrics('/metrics')
        conn.rpc(1, 'exchange.declare', exchange='dlx', type='fanout')
        conn.bind(1, 'q', 'dlx', '')
        conn.counts(1, 'q', 4)
        await_waiting(node, 0, 0, 'after the binding')


run_cases()
