"""Exchanges of type x-delayed-message: what waits, for how long, and where it goes then."""
from lasting import *
from management import call, managed
from support.raw import *

SHORT = 150  # milliseconds


def delaying(conn, kind='direct', **arguments):
    return conn.exchange(1, 'x-delayed-message',
                         arguments={'x-delayed-type': kind, **arguments})


def bound(conn, exchange, key='key'):
    queue = conn.queue(1)
    conn.bind(1, queue, exchange, key)
    return queue


def delay(value, **more):
    """Properties of a message that is to wait so long."""
    headers = {'x-delay': value, **more.pop('headers', {})}
    return properties(headers=headers, **more)


def take(conn, queue):
    """The next message of the queue, when it is there."""
    tag = conn.consume(1, queue, no_ack=True)
    got = conn.deliver(1)
    conn.method(1, 'basic.cancel', consumer_tag=tag)
    while conn.read().name != 'basic.cancel-ok':
        pass
    return got


def at_once(conn, queue, body):
    """What went before it on its channel is in the queue when a later request is answered."""
    conn.counts(1, queue, 1)
    equal(conn.drain(1, queue), [body.encode()], 'messages')


def store_of(exchange):
    return 'amq.delayed.' + exchange


def waiting(conn, exchange):
    """How many messages wait; they are thrown away."""
    return conn.rpc(1, 'queue.purge', queue=store_of(exchange)).message_count


# --- declaring ---

@case
def it_is_declared_with_any_other_type():
    conn = connect()
    for kind in ('direct', 'fanout', 'topic', 'headers'):
        for flags in ({}, {'durable': True}, {'auto_delete': True}, {'internal': True}):
            arguments = {'x-delayed-type': kind}
            exchange = conn.exchange(1, 'x-delayed-message', arguments=arguments, **flags)
            conn.rpc(1, 'exchange.declare', exchange=exchange, type='x-delayed-message',
                     arguments=arguments, **flags)
            conn.rpc(1, 'exchange.declare', exchange=exchange, passive=True)
            bound(conn, exchange)
            conn.rpc(1, 'exchange.delete', exchange=exchange)


@case
def the_other_type_has_to_be_one():
    conn = connect()
    for arguments, text in (
            ({}, "Invalid argument, 'x-delayed-type' must be an existing exchange type"),
            ({'x-delayed-type': 5},
             "Invalid argument, 'x-delayed-type' must be an existing exchange type"),
            ({'x-delayed-type': 'x-delayed-message'},
             "Invalid argument, 'x-delayed-message' can't be used for 'x-delayed-type'"),
            ({'x-delayed-type': 'x-none'}, "unknown exchange type 'x-none'")):
        refuse(conn, 406, 'PRECONDITION_FAILED - ' + text, 'exchange.declare',
               exchange=unique('x'), type='x-delayed-message', arguments=arguments)


@case
def only_the_alternate_exchange_is_compared():
    conn = connect()
    exchange = delaying(conn, 'direct')
    conn.rpc(1, 'exchange.declare', exchange=exchange, type='x-delayed-message',
             arguments={'x-delayed-type': 'fanout'})
    refuse(conn, 406, "PRECONDITION_FAILED - inequivalent arg 'alternate-exchange' for exchange "
           "'%s' in vhost '/': received the value 'other' of type 'longstr' but current is none"
           % exchange,
           'exchange.declare', exchange=exchange, type='x-delayed-message',
           arguments={'alternate-exchange': 'other'})


# --- waiting ---

@case
def a_message_comes_when_its_delay_is_over():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    begin = time.monotonic()
    conn.publish(1, exchange, 'key', 'x', delay(
        SHORT, headers={'h': 'v'}, delivery_mode=1, priority=3, message_id='m'))
    equal(conn.passive(1, queue)[0], 0, 'messages')
    got = take(conn, queue)
    passed = (time.monotonic() - begin) * 1000
    assert passed >= SHORT - 1, 'it came after %d ms' % passed
    equal((got.exchange, got.routing_key, got.body, got.redelivered),
          (exchange, 'key', b'x', False), 'message')
    equal(got.properties, {'headers': {'x-delay': -SHORT, 'h': 'v'}, 'delivery_mode': 1,
                           'priority': 3, 'message_id': 'm'}, 'properties')


@case
def numbers_of_all_types_and_texts_with_a_number_delay():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    for value in (Typed('b', 100), Typed('B', 100), Typed('s', 100), Typed('u', 100), 100,
                  Typed('i', 100), Typed('l', 100), Typed('f', 100.5), 100.9, '100', '+100'):
        conn.publish(1, exchange, 'key', repr(value), delay(value))
        got = take(conn, queue)
        equal(got.body, repr(value).encode(), 'body')
        equal(got.properties['headers'], {'x-delay': -100}, 'headers of %r' % value)


@case
def what_is_not_above_0_does_not_wait():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    conn.publish(1, exchange, 'key', 'none')
    at_once(conn, queue, 'none')
    for value in (0, -1, -100000, '-5', 0.5, True, None, Typed('T', 50000), [60000]):
        conn.publish(1, exchange, 'key', repr(value), delay(value))
        at_once(conn, queue, repr(value))


@case(only='ringtail')
def a_delay_that_nobody_can_keep_to_is_refused():
    conn = connect()
    exchange = delaying(conn)
    for value in (2**32, '99999999999'):
        conn.publish(1, exchange, 'key', 'x', delay(value))
        conn.expect_close(1, 406, 'PRECONDITION_FAILED - the header x-delay is above 4294967295, '
                          'the most milliseconds that a message can wait', 'basic.publish')
        conn.open_channel(1)
    conn.publish(1, exchange, 'key', 'x', delay('soon'))
    conn.expect_close(1, 406, 'PRECONDITION_FAILED - the header x-delay is a text that holds no '
                      'number', 'basic.publish')
    conn.open_channel(1)
    conn.publish(1, exchange, 'key', 'x', delay(2**32 - 1))
    equal(waiting(conn, exchange), 1, 'messages that wait')


@case
def the_time_to_live_begins_when_the_delay_is_over():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    conn.publish(1, exchange, 'key', 'x', delay(SHORT, expiration='60000'))
    got = take(conn, queue)
    equal(got.properties, {'headers': {'x-delay': -SHORT}, 'expiration': '60000'}, 'properties')


@case
def messages_of_equal_delay_keep_their_order():
    conn = connect()
    exchange = delaying(conn, 'fanout')
    queue = bound(conn, exchange)
    for n in range(500):
        conn.publish(1, exchange, '', str(n), delay(SHORT))
    conn.consume(1, queue, no_ack=True)
    for n in range(500):
        conn.deliver(1, str(n))


# --- where they go ---

@case
def the_bindings_count_that_are_there_when_it_is_due():
    conn = connect()
    exchange = delaying(conn)
    former = bound(conn, exchange)
    conn.publish(1, exchange, 'key', 'x', delay(SHORT))
    conn.rpc(1, 'queue.unbind', queue=former, exchange=exchange, routing_key='key')
    now = bound(conn, exchange)
    equal(take(conn, now).body, b'x', 'body')
    equal(conn.drain(1, former), [], 'messages of the queue that is bound no more')


@case
def each_type_routes_as_it_does_without_a_delay():
    conn = connect()
    exchange = delaying(conn, 'topic')
    queue, other = bound(conn, exchange, 'a.*'), bound(conn, exchange, 'b.*')
    conn.publish(1, exchange, 'a.b', 'x', delay(SHORT))
    equal(take(conn, queue).body, b'x', 'body')
    equal(conn.drain(1, other), [], 'messages of the queue with another key')
    exchange = delaying(conn, 'headers')
    queue = conn.queue(1)
    conn.bind(1, queue, exchange, arguments={'x-match': 'all', 'h': 1})
    conn.publish(1, exchange, '', 'no', delay(SHORT, headers={'h': 2}))
    conn.publish(1, exchange, '', 'yes', delay(SHORT, headers={'h': 1}))
    equal(take(conn, queue).body, b'yes', 'body')


@case
def further_keys_of_the_headers_count():
    conn = connect()
    exchange = delaying(conn)
    queues = [bound(conn, exchange, key) for key in ('key', 'copy', 'blind')]
    conn.publish(1, exchange, 'key', 'x',
                 delay(SHORT, headers={'CC': ['copy'], 'BCC': ['blind']}))
    for queue in queues:
        equal(take(conn, queue).properties['headers'], {'x-delay': -SHORT, 'CC': ['copy']},
              'headers')


@case(only='ringtail')
def the_alternate_exchange_gets_what_matches_nothing_when_it_is_due():
    conn = connect()
    alternate = conn.exchange(1, 'fanout')
    queue = bound(conn, alternate)
    exchange = delaying(conn, **{'alternate-exchange': alternate})
    conn.publish(1, exchange, 'key', 'x', delay(SHORT))
    equal(conn.passive(1, queue)[0], 0, 'messages before it is due')
    equal(take(conn, queue).body, b'x', 'body')
    equal(conn.drain(1, queue), [], 'further messages')


@case
def a_message_waits_once_on_its_way_through_exchanges():
    conn = connect()
    first, second = delaying(conn, 'fanout'), delaying(conn, 'fanout')
    front, behind = conn.exchange(1, 'fanout'), conn.exchange(1, 'fanout')
    at_front = bound(conn, front)
    for source, destination in ((front, first), (first, second), (second, behind)):
        conn.rpc(1, 'exchange.bind', source=source, destination=destination)
    queue = bound(conn, behind)
    begin = time.monotonic()
    conn.publish(1, front, '', 'x', delay(500))
    at_once(conn, at_front, 'x')
    got = take(conn, queue)
    passed = (time.monotonic() - begin) * 1000
    assert 499 <= passed < 950 * SLOW, 'it came after %d ms' % passed
    equal((got.exchange, got.properties), (front, {'headers': {'x-delay': -500}}), 'message')


@case
def a_dead_letter_waits_where_its_exchange_delays():
    conn = connect()
    exchange = delaying(conn)
    letters = bound(conn, exchange, 'dead')
    queue = conn.queue(1, exclusive=True, arguments={
        'x-dead-letter-exchange': exchange, 'x-dead-letter-routing-key': 'dead'})
    begin = time.monotonic()
    conn.publish(1, '', queue, 'x', delay(SHORT))
    conn.counts(1, queue, 1)
    conn.method(1, 'basic.reject',
                delivery_tag=conn.rpc(1, 'basic.get', queue=queue).delivery_tag)
    got = take(conn, letters)
    passed = (time.monotonic() - begin) * 1000
    assert passed >= SHORT - 1, 'it came after %d ms' % passed
    equal(got.properties['headers']['x-delay'], -SHORT, 'x-delay')
    equal(got.properties['headers']['x-death'][0]['queue'], queue, 'queue of x-death')


# --- what publishers hear ---

@case
def mandatory_asks_for_a_binding_of_that_moment():
    conn = connect()
    exchange = delaying(conn)
    conn.publish(1, exchange, 'key', 'back', delay(SHORT), mandatory=True)
    got = conn.expect('basic.return', 1, reply_code=312, reply_text='NO_ROUTE')
    equal(got.properties, {'headers': {'x-delay': SHORT}}, 'properties')
    queue = bound(conn, exchange)
    conn.publish(1, exchange, 'key', 'there', delay(SHORT), mandatory=True)
    equal(take(conn, queue).body, b'there', 'body')


@case
def it_is_confirmed_when_it_is_kept():
    conn = connect()
    exchange = delaying(conn)
    conn.rpc(1, 'confirm.select')
    for number in range(1, 4):
        conn.publish(1, exchange, 'nobody', 'x', delay(600000))
        conn.expect('basic.ack', 1, delivery_tag=number)


@case
def a_transaction_delays_when_it_is_committed():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    conn.rpc(1, 'tx.select')
    conn.publish(1, exchange, 'key', 'no', delay(SHORT))
    conn.rpc(1, 'tx.rollback')
    conn.publish(1, exchange, 'key', 'yes', delay(SHORT))
    conn.rpc(1, 'tx.commit')
    equal(take(conn, queue).body, b'yes', 'body')


# --- the queue behind it ---

@case(only='ringtail')
def nobody_uses_the_queue_of_an_exchange():
    conn = connect()
    exchange = delaying(conn)
    store = store_of(exchange)
    why = ("ACCESS_REFUSED - queue '%s' in vhost '/' keeps what exchange '%s' delays: it can only "
           "be purged, and goes with the exchange" % (store, exchange))
    refuse(conn, 403, "ACCESS_REFUSED - queue name '%s' contains reserved prefix 'amq.*'" % store,
           'queue.declare', queue=store, durable=True)
    refuse(conn, 403, why, 'queue.declare', queue=store, passive=True)
    refuse(conn, 403, why, 'queue.bind', queue=store, exchange='amq.fanout')
    refuse(conn, 403, why, 'queue.unbind', queue=store, exchange='amq.fanout')
    refuse(conn, 403, why, 'queue.delete', queue=store)
    refuse(conn, 403, why, 'basic.consume', queue=store)
    refuse(conn, 403, why, 'basic.get', queue=store)
    conn.publish(1, '', store, 'x')
    conn.expect_close(1, 403, why, 'basic.publish')


@case(only='ringtail')
def what_waits_can_be_purged_and_goes_with_the_exchange():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    for n in range(3):
        conn.publish(1, exchange, 'key', 'purged', delay(SHORT))
    equal(waiting(conn, exchange), 3, 'messages that wait')
    conn.publish(1, exchange, 'key', 'deleted', delay(SHORT))
    conn.rpc(1, 'exchange.delete', exchange=exchange)
    conn.rpc(1, 'exchange.declare', exchange=exchange, type='x-delayed-message',
             arguments={'x-delayed-type': 'direct'})
    conn.bind(1, queue, exchange, 'key')
    conn.publish(1, exchange, 'key', 'kept', delay(2 * SHORT))
    equal(take(conn, queue).body, b'kept', 'body')


@managed(only='ringtail')
def over_http_it_is_the_same():
    def ask(status, method, *path, **body):
        got = call(method, *path, body=body or None)
        equal(got[0], status, 'answer to %s %s: %r' % (method, path, got[1]))
        return got[1]

    conn = connect()
    exchange, queue = unique('x'), conn.queue(1, auto_delete=True)
    got = ask(400, 'PUT', 'exchanges', '/', exchange, type='x-delayed-message')
    assert "'x-delayed-type' must be an existing exchange type" in got['reason'], got
    ask(201, 'PUT', 'exchanges', '/', exchange, type='x-delayed-message',
        arguments={'x-delayed-type': 'direct'})
    message = {'routing_key': 'key', 'properties': {'headers': {'x-delay': SHORT}},
               'payload': 'x', 'payload_encoding': 'string'}
    where = 'exchanges', '/', exchange, 'publish'
    equal(ask(200, 'POST', *where, **message), {'routed': False}, 'answer without a binding')
    ask(201, 'POST', 'bindings', '/', 'e', exchange, 'q', queue, routing_key='key')
    equal(ask(200, 'POST', *where, **message), {'routed': True}, 'answer')
    equal(take(conn, queue).properties['headers'], {'x-delay': -SHORT}, 'headers')
    store = store_of(exchange)
    got = ask(400, 'DELETE', 'queues', '/', store)
    assert 'it can only be purged' in got['reason'], got
    ask(401, 'POST', 'bindings', '/', 'e', 'amq.fanout', 'q', store, routing_key='')
    ask(204, 'DELETE', 'queues', '/', store, 'contents')


@case(only=HAVE)
def what_waits_outlives_the_node():
    for kill in (False, True):
        with Lasting() as kept:
            conn = kept.connect()
            conn.rpc(1, 'exchange.declare', exchange='later', type='x-delayed-message',
                     durable=True, arguments={'x-delayed-type': 'fanout'})
            conn.bind(1, durable(conn, 1, 'q'), 'later')
            publish_all(conn, 1, [('later', 'key', '%d' % n, delay(1000, delivery_mode=1))
                                  for n in range(100)])
            conn = kept.again(kill=kill)
            conn.consume(1, 'q', no_ack=True)
            for n in range(100):
                equal(conn.deliver(1, '%d' % n).properties,
                      {'headers': {'x-delay': -1000}, 'delivery_mode': 1}, 'properties')


@case(only=HAVE)
def equal_delays_keep_their_order_over_a_restart():
    with Lasting() as kept:
        conn = kept.connect()
        conn.rpc(1, 'exchange.declare', exchange='later', type='x-delayed-message',
                 durable=True, arguments={'x-delayed-type': 'fanout'})
        conn.bind(1, durable(conn, 1, 'q'), 'later')
        publish_all(conn, 1, [('later', 'key', '%d' % n, delay(2000, delivery_mode=2))
                              for n in range(10000)])
        conn = kept.again(kill=True)
        conn.consume(1, 'q', no_ack=True)
        for n in range(10000):
            conn.deliver(1, '%d' % n)


# --- delays of different lengths ---

@case
def the_shorter_delay_comes_first():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    for wait in (1200, 300, 900, 600):
        conn.publish(1, exchange, 'key', str(wait), delay(wait))
    conn.publish(1, exchange, 'key', 'now')
    conn.consume(1, queue, no_ack=True)
    for body in ('now', '300', '600', '900', '1200'):
        conn.deliver(1, body)


@case
def nothing_waits_for_what_is_due_much_later():
    conn = connect()
    exchange = delaying(conn)
    queue = bound(conn, exchange)
    conn.publish(1, exchange, 'key', 'late', delay(3600000))
    for n in range(200):
        conn.publish(1, exchange, 'key', str(n), delay(SHORT))
    conn.consume(1, queue, no_ack=True)
    for n in range(200):
        conn.deliver(1, str(n))


run_cases()
