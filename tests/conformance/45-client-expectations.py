"""What particular clients count on: an older header, a lingering close, alarms, x-ha-policy."""
from configured import HAVE, Configured
from support import raw
from support.raw import case, connect, equal


@case
def the_header_of_0_9_opens_a_connection():
    conn = raw.dial()
    conn.send(b'AMQP\x01\x01')
    conn.send(b'\x00\x09')
    conn.expect('connection.start', 0, version_major=0, version_minor=9)


@case(only='ringtail')
def after_close_ok_the_client_has_time_to_close():
    conn = connect()
    conn.method(0, 'connection.close', reply_code=200)
    conn.expect('connection.close-ok', 0)
    assert not conn.ended_within(0.2), 'the broker closed the socket at once'
    conn.expect_eof()


@case(only=HAVE)
def during_an_alarm_not_even_a_first_publish_goes_through():
    with Configured() as node:
        watcher = node.connect()
        queue = watcher.queue(1, durable=True)
        equal(node.ctl('set_disk_free_limit', '100000GB').returncode, 0, 'the exit code')
        node.await_log('publishers are blocked')
        publishers = [node.connect() for _ in range(6)]
        for number, conn in enumerate(publishers):
            conn.publish(1, '', queue, b'x' * 10 ** number)
            conn.method(0, 'connection.close', reply_code=200)
            conn.expect('connection.blocked', 0)
        watcher.fence(1, queue)
        equal(watcher.passive(1, queue)[0], 0, 'the number of messages')
        node.ctl('set_disk_free_limit', '1MB')
        for conn in publishers:
            conn.expect('connection.unblocked', 0)
            conn.expect('connection.close-ok', 0)
        watcher.counts(1, queue, len(publishers))


@case(only=HAVE)
def x_ha_policy_can_be_ignored():
    for mode, mirrored in (('honour', True), ('ignore', False)):
        with Configured('queue_arguments.x_ha_policy = ' + mode) as node:
            conn = node.connect()
            conn.queue(1, 'q', durable=True, arguments={'x-ha-policy': 'all'})
            equal('epoch' in node.get('/queues/%2F/q'), mirrored, 'mirroring with ' + mode)
            conn.method(1, 'queue.declare', queue='q', durable=True)
            equal(conn.read().name, 'channel.close' if mirrored else 'queue.declare-ok',
                  'the answer to a declaration without it')


@case(only=HAVE)
def dead_letters_that_reach_no_queue_are_counted():
    with Configured() as node:
        conn = node.connect()
        for exchange in ('amq.direct', 'missing'):
            queue = conn.queue(1, durable=True, arguments={'x-max-length': 0,
                                                           'x-dead-letter-exchange': exchange})
            conn.publish(1, '', queue, b'x')
            conn.counts(1, queue, 0)
        node.await_metric('ringtail_dead_letters_unroutable_total 2')


raw.run_cases()
