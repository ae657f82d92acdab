"""What the tests of the back ends share: a node, and clients that report verdicts."""

import base64
import contextlib
import json
import socket
import struct
import threading
import urllib.error
import urllib.request

import pika

from support.checks import expect

LOOPBACK = '127.0.0.1'
REFUSALS = (pika.exceptions.ProbableAuthenticationError, pika.exceptions.ProbableAccessDeniedError,
            pika.exceptions.ConnectionClosedByBroker)


def chain(*names):
    return ''.join(f'auth_backends.{at} = {name}\n' for at, name in enumerate(names, 1))


def connect(broker, user, password, vhost='/', number=1):
    return broker.connect(number, credentials=pika.PlainCredentials(user, password),
                          virtual_host=vhost, stack_timeout=30)


def logs_in(broker, user, password, vhost='/'):
    try:
        connect(broker, user, password, vhost).close()
    except REFUSALS:
        return False
    return True


def reply_code(connection, operation):
    """200, or the code with which the operation closes its channel."""
    channel = connection.channel()
    try:
        channel.confirm_delivery()
        operation(channel)
        channel.close()
    except pika.exceptions.ChannelClosedByBroker as error:
        return error.reply_code
    return 200


def basic(user, password):
    return 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()


def request(broker, authorization, path, method='GET', body=None, number=1):
    """The status, and the JSON of the answer or None."""
    asked = urllib.request.Request(
        f'http://{broker.addresses[number]}:{broker.management}/api/{path}', method=method,
        data=None if body is None else json.dumps(body).encode(),
        headers={'Authorization': authorization, 'Content-Type': 'application/json'})
    try:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(asked, timeout=30) as answer:
            return answer.status, json.loads(answer.read() or 'null')
    except urllib.error.HTTPError as error:
        return error.code, None


def explain(node, user, password, *options, code=0):
    return node.ctl(1, 'explain_access', *options, '--', user, password, code=code, local=True)


def await_log(node, text):
    node.await_that(f'the log has {text!r}', lambda: text in node.log(1))


def expect_hidden(node, *secrets):
    expect([secret for secret in secrets if secret in node.log(1)], [], 'secrets in the log')


@contextlib.contextmanager
def raw_server(answer=b'', address=LOOPBACK, port=0):
    """Sends each client these bytes and then nothing. Yields its port."""
    clients = []

    def serve():
        with contextlib.suppress(OSError):
            while True:
                clients.append(listener.accept()[0])
                clients[-1].sendall(answer)
    with socket.create_server((address, port), backlog=1024) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()
            for client in clients:
                client.close()


def start_login(node, user, password):
    """A socket that has sent connection.start-ok."""
    response = f'\0{user}\0{password}'.encode()
    method = (struct.pack('>HHI', 10, 11, 0) + b'\x05PLAIN' + struct.pack('>I', len(response)) +
              response + b'\x05en_US')
    client = socket.create_connection((node.addresses[1], node.port))
    client.sendall(b'AMQP\0\0\x09\x01' + struct.pack('>BHI', 1, 0, len(method)) + method + b'\xce')
    return client
