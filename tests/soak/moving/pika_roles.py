"""The RPC server and its callers, and a publisher with its subscriber and its reader.

  pika_roles.py ROLE
"""

import sys

import pika

from role import Role

DIRECT_REPLY_TO = 'amq.rabbitmq.reply-to'
PERSISTENT = pika.BasicProperties(delivery_mode=2)


class Client:
    def __init__(self, role, connection):
        self.role, self.journal = role, role.journal
        self.poll = connection.process_data_events
        self.channel = connection.channel()
        self.channel.confirm_delivery()
        self.channel.basic_qos(prefetch_count=20)

    def declare(self, queue):
        self.channel.queue_declare(queue, durable=True, arguments=self.role.queue_arguments)

    def private_queue(self):
        return self.channel.queue_declare('', exclusive=True).method.queue

    def work_on(self, queue, flow, handle):
        def on_message(channel, method, properties, body):
            self.journal.write('received', body.decode().rstrip(), flow)
            handle(properties, body)
            channel.basic_ack(method.delivery_tag)
        self.declare(queue)
        self.channel.basic_consume(queue, on_message)
        self.journal.write('ready')
        self.role.serve(self.poll)

    def call(self, reply_to, flow):
        def send(message):
            self.journal.write('sending', message, 'request', flow)
            self.channel.basic_publish('', 'requests', message, pika.BasicProperties(
                delivery_mode=2, reply_to=reply_to, correlation_id=message), mandatory=True)
        self.declare('requests')
        self.channel.basic_consume(
            reply_to, lambda _channel, _method, properties, _body: self.journal.write(
                'received', properties.correlation_id, flow), auto_ack=True)
        self.role.send_steadily(send, self.poll)


def server(client):
    client.work_on('requests', 'request', lambda request, body: client.channel.basic_publish(
        '', request.reply_to, body, pika.BasicProperties(correlation_id=request.correlation_id)))


def private_caller(client):
    client.call(client.private_queue(), 'private-reply')


def direct_caller(client):
    client.call(DIRECT_REPLY_TO, 'direct-reply')


def subscriber(client):
    client.channel.exchange_declare('news', 'fanout', durable=True)
    queue = client.private_queue()
    client.channel.queue_bind(queue, 'news')
    client.channel.basic_consume(
        queue, lambda _channel, _method, _properties, body: client.journal.write(
            'received', body.decode(), 'news'), auto_ack=True)
    client.journal.write('ready', 'news')
    client.role.serve(client.poll)


def reader(client):
    client.work_on('documents', 'document', lambda *_: None)


def publisher(client):
    def send(message):
        client.journal.write('sending', message, 'news', 'document')
        with client.journal.broadcasting(message, 'news', pika.exceptions.NackError):
            client.channel.basic_publish('news', '', message, PERSISTENT)
        client.channel.basic_publish('', 'documents', message, PERSISTENT, mandatory=True)
    client.channel.exchange_declare('news', 'fanout', durable=True)
    client.declare('documents')
    client.role.send_steadily(send, client.poll)


ROLES = {one.__name__: one for one in (
    server, private_caller, direct_caller, subscriber, reader, publisher)}


def main():
    role = Role()
    with pika.BlockingConnection(pika.URLParameters(role.uri + '?heartbeat=0')) as connection:
        ROLES[sys.argv[1]](Client(role, connection))


if __name__ == '__main__':
    main()
