#!/usr/bin/python3
"""Topic permissions apply to every routing key of a message: CC, BCC and x-cc too."""
# run_all: group=access
import contextlib
import sys

import pika
from proton import Described, symbol, ulong

from support.amqp10_wire import ACCEPTED, DETACH, Amqp10, condition_of, data_section, encode
from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.protocols import Nodes
from support.web_backend import WebBackend

LOGIN = ('app', 'secret')


@contextlib.contextmanager
def channel_of(node, login):
    host, port = node.at('amqp')
    with pika.BlockingConnection(pika.ConnectionParameters(
            host, port, credentials=pika.PlainCredentials(*login))) as connection:
        yield connection.channel()


def publish(node, headers, exchange='amq.topic', transacted=False):
    """Returns the channel's error, or None."""
    with channel_of(node, LOGIN) as channel:
        channel.tx_select() if transacted else channel.confirm_delivery()
        try:
            channel.basic_publish(exchange, 'public.a', b'', pika.BasicProperties(headers=headers))
            if transacted:
                channel.tx_commit()
        except pika.exceptions.ChannelClosedByBroker as error:
            return error
    return None


def with_copies(*keys):
    return encode(Described(ulong(0x72), {symbol('x-cc'): list(keys)})) + data_section(b'')


def check_every_key(node):
    with channel_of(node, ('guest', 'guest')) as admin:
        for queue in ('public.b', 'secret'):
            admin.queue_declare(queue)
            admin.queue_bind(queue, 'amq.topic', queue)
        admin.queue_bind('secret', 'amq.direct', 'secret')

        def take(queue):
            return admin.queue_purge(queue).method.message_count
        for header in ('CC', 'BCC'):
            for transacted in (False, True):
                error = publish(node, {header: ['public.b', 'secret']}, transacted=transacted)
                expect(error and error.reply_code, 403, f'the reply to {header}')
                expect_part("topic 'secret'", error.reply_text, 'the error')
                expect(publish(node, {header: ['public.b']}, transacted=transacted), None, header)
                expect((take('public.b'), take('secret')), (1, 0), f'the messages by {header}')
        with Amqp10(node.at('amqp'), LOGIN) as amqp:
            amqp.attach(0, '/exchanges/amq.topic/public.a')
            expect(amqp.publish(0, with_copies('public.b')).descriptor, ACCEPTED, 'the outcome')
            amqp.transfer(0, with_copies('public.b', 'secret'))
            expect(condition_of(amqp.reply(DETACH)[2]), 'amqp:unauthorized-access', 'the error')
        expect((take('public.b'), take('secret')), (1, 0), 'the messages by x-cc')
        expect(publish(node, {'CC': ['secret']}, 'amq.direct'), None, 'another type of exchange')
        expect(take('secret'), 1, 'its message')


def the_internal_back_end_checks_every_key(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        node.add_user('app')
        node.ctl(1, 'set_topic_permissions', 'app', 'amq.topic', r'^public\.', '.*')
        check_every_key(node)


def a_web_service_checks_every_key(arguments):
    def decide(kind, fields):
        refused = kind == 'topic' and fields['username'] == 'app' and \
            not fields['routing_key'].startswith('public.')
        return 'deny' if refused else 'allow'
    with WebBackend(decide) as service, Nodes(arguments, settings=(
            'auth_backends.1 = http\n' + service.settings())) as node:
        node.start_stopped()
        check_every_key(node)

        # The second message's answers displace those of the first.
        with channel_of(node, LOGIN) as channel:
            channel.confirm_delivery()
            for group in 'ba':
                keys = [f'public.{group}{number}' for number in range(200)]
                service.requests.clear()
                channel.basic_publish('amq.topic', keys[0], b'',
                                      pika.BasicProperties(headers={'CC': keys}))
                asked = [fields['routing_key'] for _, kind, fields in service.requests
                         if kind == 'topic']
                expect(asked, keys, 'the keys that the service was asked for')
        error = publish(node, {'CC': keys, 'BCC': ['public.c']})
        expect_part('201 CC and BCC keys; at most 200', error.reply_text, 'the error')


if __name__ == '__main__':
    sys.exit(run_cases([the_internal_back_end_checks_every_key, a_web_service_checks_every_key],
                       arguments_of(__doc__)))
