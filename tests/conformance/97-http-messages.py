"""Publishing and getting messages over HTTP."""
import base64

from http_client import Vhost, User, admin, connect_to, run
from support.raw import *
from support.waiting import await_equal

EVERYTHING = ('.*', '.*', '.*')


def publish(v, key, payload='hello', exchange='amq.default', client=admin, status=200, **more):
    body = {'routing_key': key, 'properties': {}, 'payload': payload, 'payload_encoding': 'string'}
    return client.ok('POST', v('exchanges', exchange, 'publish'), {**body, **more}, status)


def refused(v, reason, drop=(), client=admin, exchange='amq.default', **more):
    body = {'routing_key': 'q', 'properties': {}, 'payload': 'x', 'payload_encoding': 'string',
            **more}
    client.refused('POST', v('exchanges', exchange, 'publish'), 400, 'bad_request', reason,
                   {name: value for name, value in body.items() if name not in drop})


def get(v, queue='q', client=admin, **more):
    body = {'count': 10, 'ackmode': 'ack_requeue_false', 'encoding': 'auto'}
    return client.ok('POST', v('queues', queue, 'get'), {**body, **more}, 200)


def queue(v, name='q', **more):
    admin.ok('PUT', v('queues', name), more, 201)


@case
def a_message_comes_out_as_it_went_in():
    properties = {'content_type': 'text/plain', 'content_encoding': 'utf-8', 'priority': 3,
                  'delivery_mode': 2, 'correlation_id': 'c', 'reply_to': 'r', 'expiration': '60000',
                  'message_id': 'm', 'timestamp': 1700000000, 'type': 't', 'user_id': USER,
                  'app_id': 'a', 'cluster_id': 'k',
                  'headers': {'text': 'x', 'number': 1 << 40, 'half': 0.5, 'yes': True,
                              'list': [1, 'two'], 'table': {'in': 'side'}}}
    with Vhost() as v:
        queue(v)
        equal(publish(v, 'q', 'grüße', properties=properties), {'routed': True}, 'published')
        got = get(v)
        equal(got, [{'payload_bytes': 7, 'redelivered': False, 'exchange': '', 'routing_key': 'q',
                     'message_count': 0, 'properties': properties, 'payload': 'grüße',
                     'payload_encoding': 'string'}], 'got')


@case
def a_client_of_amqp_sees_the_same_message():
    with Vhost() as v:
        queue(v)
        publish(v, 'q', base64.b64encode(bytes(range(256))).decode(), payload_encoding='base64',
                properties={'headers': {'a': 1}, 'delivery_mode': 2})
        conn = connect_to(v.name)
        conn.method(1, 'basic.get', queue='q', no_ack=True)
        message = conn.expect('basic.get-ok', 1)
        equal(message.body, bytes(range(256)), 'body')
        equal(message.properties['headers']['a'], 1, 'header')
        equal(message.properties['delivery_mode'], 2, 'delivery mode')


@case
def what_no_queue_takes_is_said():
    with Vhost() as v:
        equal(publish(v, 'none'), {'routed': False}, 'to no queue')
        queue(v, arguments={'x-max-length': 0, 'x-overflow': 'reject-publish'})
        refused(v, 'rejected Unable to publish message. Check queue limits.')


@case
def each_ackmode_does_what_it_says():
    with Vhost() as v:
        queue(v, 'dead')
        queue(v, arguments={'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead'})
        for n in range(4):
            publish(v, 'q', str(n))
        texts = lambda messages: [(m['payload'], m['redelivered']) for m in messages]
        equal(texts(get(v, ackmode='ack_requeue_true', count=2)), [('0', False), ('1', False)],
              'first look')
        equal(texts(get(v, ackmode='reject_requeue_true', count='3')),
              [('0', True), ('1', True), ('2', False)], 'second look')
        equal(texts(get(v, count=1)), [('0', True)], 'taken')
        equal(texts(get(v, ackmode='reject_requeue_false', count=2)), [('1', True), ('2', True)],
              'rejected')
        equal(texts(get(v)), [('3', False)], 'the rest')
        equal(get(v), [], 'an empty queue')
        await_equal(lambda: [m['payload'] for m in get(v, 'dead', ackmode='ack_requeue_true')],
                    ['1', '2'], DEADLINE, 'dead letters')


@case
def payloads_are_shown_as_asked():
    with Vhost() as v:
        queue(v)
        publish(v, 'q', 'hello')
        publish(v, 'q', '/w==', payload_encoding='base64')
        look = lambda **more: [(m['payload'], m['payload_encoding'], m['payload_bytes'])
                               for m in get(v, ackmode='ack_requeue_true', **more)]
        equal(look(), [('hello', 'string', 5), ('/w==', 'base64', 1)], 'auto')
        equal(look(encoding='base64'), [('aGVsbG8=', 'base64', 5), ('/w==', 'base64', 1)], 'base64')
        equal(look(truncate=2)[0], ('he', 'string', 5), 'cut')
        equal(look(truncate='2')[0], ('he', 'string', 5), 'cut, said as text')


@case
def what_is_wrong_with_a_publish_is_said():
    with Vhost() as v:
        refused(v, '[{key_missing,properties}]', drop=['properties'])
        refused(v, '[{key_missing,routing_key},{key_missing,payload}]',
                drop=['routing_key', 'payload'])
        refused(v, 'payload_not_string', payload=5)
        refused(v, ['not_base64', '%%%'], payload='%%%', payload_encoding='base64')
        refused(v, ['unsupported_encoding', 'zork'], payload_encoding='zork')
        refused(v, ['not_int', 'priority'], properties={'priority': 'x'})
        refused(v, ['not_string', 'content_type'], properties={'content_type': 5})
        refused(v, "404 NOT_FOUND - no exchange 'none' in vhost '%s'" % v.name, exchange='none')
        refused(v, "406 PRECONDITION_FAILED - user_id property set to 'zork' but authenticated "
                "user was '%s'" % USER, properties={'user_id': 'zork'})


@case(only='ringtail')
def properties_that_no_consumer_could_receive_are_refused():
    with Vhost() as v:
        queue(v)
        refusal = publish(v, 'q', status=400, properties={'headers': {'large': 'x' * 140_000}})
        assert 'frame_max is 131072' in refusal['reason'], refusal
        equal(get(v), [], 'messages')


@case
def what_is_wrong_with_a_get_is_said():
    with Vhost() as v:
        queue(v)
        wrong = lambda reason, drop=(), **more: admin.refused(
            'POST', v('queues', 'q', 'get'), 400, 'bad_request', reason,
            {name: value for name, value in {
                'count': 1, 'ackmode': 'ack_requeue_true', 'encoding': 'auto', **more}.items()
             if name not in drop})
        wrong('Unsupported encoding. Please use auto or base64.', encoding='zork')
        wrong('[{key_missing,count}]', drop=['count'])
        wrong('[{key_missing,ackmode}]', drop=['ackmode'])
        wrong(['not_integer', 'x'], count='x')
        admin.refused('POST', v('queues', 'none', 'get'), 404, 'not_found',
                      "NOT_FOUND - no queue 'none' in vhost '%s'" % v.name,
                      {'count': 1, 'ackmode': 'ack_requeue_true', 'encoding': 'auto'})


@case
def a_user_may_what_he_may_over_amqp():
    with Vhost() as v:
        queue(v)
        with User(permissions={v.name: ('', '', '')}) as nobody:
            refused(v, "403 ACCESS_REFUSED - access to exchange 'amq.topic' in vhost '%s' refused "
                    "for user '%s'" % (v.name, nobody.name), client=nobody, exchange='amq.topic')
            nobody.refused('POST', v('queues', 'q', 'get'), 401, 'not_authorised',
                           "ACCESS_REFUSED - access to queue 'q' in vhost '%s' refused for user "
                           "'%s'" % (v.name, nobody.name),
                           {'count': 1, 'ackmode': 'ack_requeue_true', 'encoding': 'auto'})
        with User(permissions={v.name: EVERYTHING}) as somebody:
            equal(publish(v, 'q', client=somebody), {'routed': True}, 'published')
            equal(len(get(v, client=somebody)), 1, 'got')


run(run_cases)
