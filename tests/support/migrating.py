"""What the tests of `ringtailctl migrate` share."""

import json
import os
import re
import signal
import socket
import struct
import subprocess
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import pika.frame
from pika import spec

from support.bridging import Ringtail
from support.checks import Wrong, expect
from support.http_api import path_of

PASSWORD = 'p@ss:w/rd,%41 ü'
EVERYTHING = {'configure': '.*', 'write': '.*', 'read': '.*'}


class Message(NamedTuple):
    exchange: str
    routing_key: str
    properties: bytes
    body: bytes


def encode(**properties: Any) -> bytes:
    return b''.join(spec.BasicProperties(delivery_mode=2, **properties).encode())


def decode(properties: bytes) -> spec.BasicProperties:
    return spec.BasicProperties().decode(properties)


class BulkClient:
    """One channel in confirm mode. It handles a million messages in seconds, unlike pika, and
    shows properties as the bytes that were sent."""

    def __init__(self, cluster: Any, number: int, vhost: str = '/', user: str = 'guest',
                 password: str = 'guest') -> None:
        self.socket = socket.create_connection((cluster.addresses[number], cluster.port), 180)
        self.input = self.socket.makefile('rb', 1 << 20)
        self.published = 0
        self.socket.sendall(pika.frame.ProtocolHeader().marshal())
        self.method()
        self.call(spec.Connection.StartOk({}, 'PLAIN', f'\0{user}\0{password}', 'en_US'), 0)
        self.send(spec.Connection.TuneOk(1, 131072, 0), 0)
        self.call(spec.Connection.Open(vhost), 0)
        self.call(spec.Channel.Open())
        self.call(spec.Confirm.Select())

    def __enter__(self) -> 'BulkClient':
        return self

    def __exit__(self, *exception: object) -> None:
        self.input.close()
        self.socket.close()

    def frame(self) -> bytes:
        head = self.input.read(7)
        if len(head) < 7:
            raise ConnectionError('the broker has closed the connection')
        return self.input.read(struct.unpack('>BHI', head)[2] + 1)[:-1]

    def method(self) -> Any:
        payload = self.frame()
        method = spec.methods[struct.unpack_from('>I', payload)[0]]().decode(payload, 4)
        if isinstance(method, (spec.Channel.Close, spec.Connection.Close)):
            raise Wrong(method.reply_text)
        return method

    def send(self, method: Any, channel: int = 1) -> None:
        self.socket.sendall(pika.frame.Method(channel, method).marshal())

    def call(self, method: Any, channel: int = 1) -> Any:
        self.send(method, channel)
        return self.method()

    def publish(self, messages: Iterable[Message]) -> None:
        """Returns when all are confirmed."""
        out, first = bytearray(), self.published + 1
        for exchange, key, properties, body in messages:
            route = b''.join(bytes([len(name)]) + name for name in map(str.encode, (exchange, key)))
            frames = [(1, struct.pack('>HHH', 60, 40, 0) + route + b'\0'),
                      (2, struct.pack('>HHQ', 60, 0, len(body)) + properties),
                      *((3, body[at:at + 131000]) for at in range(0, len(body), 131000))]
            for kind, payload in frames:
                out += struct.pack('>BHI', kind, 1, len(payload)) + payload + b'\xce'
            self.published += 1
        self.socket.sendall(out)
        waiting = set(range(first, self.published + 1))
        while waiting:
            reply = self.method()
            expect(type(reply), spec.Basic.Ack, 'the reply to a publish')
            waiting.discard(reply.delivery_tag)
            if reply.multiple:
                waiting -= set(range(first, reply.delivery_tag))
                first = max(first, reply.delivery_tag)

    def take_all(self, queue: str) -> Iterator[Message]:
        count = self.call(spec.Queue.Declare(queue=queue, passive=True)).message_count
        self.call(spec.Basic.Consume(queue=queue, consumer_tag='c', no_ack=True))
        for _ in range(count):
            route = self.frame()[15:]
            header = self.frame()
            body = b''
            while len(body) < struct.unpack_from('>Q', header, 4)[0]:
                body += self.frame()
            yield Message(route[1:1 + route[0]].decode(), route[2 + route[0]:].decode(),
                          header[12:], body)
        expect(type(self.call(spec.Basic.Cancel('c'))), spec.Basic.CancelOk, 'after the last one')


def add_user(broker: Any, name: str, password: str, tags: str, vhosts: Iterable[str]) -> None:
    broker.api('PUT', path_of('users', name), {'password': password, 'tags': tags})
    for vhost in vhosts:
        broker.api('PUT', path_of('permissions', vhost, name), EVERYTHING)


def declare(broker: Any, name: str, arguments: Any = None, vhost: str = '/', **more: Any) -> None:
    broker.api('PUT', path_of('queues', vhost, name),
               {'durable': True, 'arguments': arguments or {}, **more})


def bind(broker: Any, exchange: str, queue: str, key: str, vhost: str = '/') -> None:
    broker.api('POST', path_of('bindings', vhost, 'e', exchange, 'q', queue), {'routing_key': key})


def lengths(broker: Any) -> dict[str, int]:
    rows = broker.api('GET', 'queues?disable_stats=true&enable_queue_totals=true')
    return {row['name']: row.get('messages') or 0 for row in rows}


def expect_no_traces(cluster: Ringtail) -> None:
    expect([row['name'] for row in cluster.api('GET', 'parameters/shovel')
            if row['name'].startswith('migrate-')], [], 'shovels after the migration')
    expect([row for row in cluster.api('GET', 'global-parameters')
            if row['name'] == 'ringtail_migration'], [], 'the saved state after the migration')


def entry_exchanges(broker: Any) -> list[str]:
    return [row['name'] for row in broker.api('GET', 'exchanges')
            if row['name'].startswith('ringtail-migrate.to.')]


class Migrate:
    """The running command. `node` is a node's number, for its control socket, or a URL."""

    def __init__(self, cluster: Ringtail, node: int | str, *words: str, **variables: str) -> None:
        self.cluster = cluster
        way = ['--url', node] if isinstance(node, str) else [
            '--data-dir', cluster.path(f'data{node}')]
        self.files = [cluster.path(f'migrate-{id(self)}.{name}') for name in ('out', 'err')]
        with open(self.files[0], 'wb') as out, open(self.files[1], 'wb') as err:
            self.process = subprocess.Popen(
                [os.path.join(os.path.dirname(cluster.binary), 'ringtailctl'), *way, 'migrate',
                 *words],
                env={**os.environ, f'RINGTAILCTL_{"TO" if "--to" in words else "FROM"}_PASSWORD':
                     PASSWORD, **variables},
                stdin=subprocess.DEVNULL, stdout=out, stderr=err)

    def __enter__(self) -> 'Migrate':
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        if kind is not None or self.cluster.keep:
            print(self.text(0)[-3000:], self.text(1)[-3000:], sep='\n')

    def text(self, stream: int) -> str:
        with open(self.files[stream], encoding='utf-8') as file:
            return file.read()

    def interrupt(self) -> None:
        self.process.send_signal(signal.SIGINT)

    def output(self, code: int = 0, seconds: float = 60) -> str:
        self.cluster.await_that('migrate ends', lambda: self.process.poll() is not None, seconds)
        expect(self.process.returncode, code, 'the exit code of migrate')
        expect([form for form in (PASSWORD, 'p%40ss') if form in self.text(0) + self.text(1)], [],
               'the password in the output')
        return self.text(0)

    def report(self, code: int = 0, seconds: float = 60) -> Any:
        """The reconciliation, under --formatter json."""
        self.cluster.await_that('migrate ends', lambda: self.process.poll() is not None, seconds)
        if self.process.returncode != code:
            print(*re.findall(r'\{[^{}]*"outcome":"(?!complete)[^{}]*\}', self.text(0)), sep='\n')
        return json.loads(self.output(code, seconds))['reconciliation']
