"""Servers in front of a directory that record LDAP requests, and can hold or lose them."""

import collections
import contextlib
import socket
import threading

BIND, BIND_RESULT, SEARCH = 0x60, 0x61, 0x63
# `name` is a bind's DN or a search's base. Only a bind has a password.
Request = collections.namedtuple('Request', 'host kind name password')


def element(tag, *parts):
    """BER, as RFC 4511 uses it."""
    content = b''.join(part.encode() if isinstance(part, str) else part for part in parts)
    return bytes([tag, 0x84]) + len(content).to_bytes(4, 'big') + content


def split(data):
    """The tags and contents of consecutive elements."""
    while data:
        start = 2 + (data[1] & 0x7f if data[1] & 0x80 else 0)
        end = start + (int.from_bytes(data[2:start], 'big') if data[1] & 0x80 else data[1])
        yield data[0], data[start:end]
        data = data[end:]


def read_message(stream):
    """Empty at the end of the stream."""
    head = stream.read(2)
    if len(head) < 2:
        return b''
    more = stream.read(head[1] & 0x7f if head[1] & 0x80 else 0)
    return head + more + stream.read(int.from_bytes(more, 'big') if more else head[1])


def operation_of(message):
    """Its tag, and the contents of its fields."""
    (_, content), = split(message)
    tag, body = list(split(content))[1]
    return tag, [field for _, field in split(body)]


class Relay:
    """`passes(request)` may block. If it returns False, the connection is closed instead."""

    def __init__(self, directory, servers=1):
        self.directory = directory
        self.hosts = [f'127.0.0.{number}' for number in range(1, servers + 1)]
        self.requests = []
        self.refusals = []  # the result codes of binds that failed
        self.passes = lambda request: True
        self.port = 0
        self.listeners = []
        for host in self.hosts:
            self.listeners.append(socket.create_server((host, self.port), backlog=128))
            self.port = self.listeners[0].getsockname()[1]
            threading.Thread(target=self.accept, args=(self.listeners[-1], host),
                             daemon=True).start()

    def settings(self):
        return self.directory.settings(self.port) + ''.join(
            f'auth_ldap.servers.{at} = {host}\n' for at, host in enumerate(self.hosts, 1))

    def binds(self, password):
        return sum(request.password == password for request in list(self.requests))

    def searches(self):
        return sum(request.kind == SEARCH for request in list(self.requests))

    def accept(self, listener, host):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(listener.accept()[0], host),
                                 daemon=True).start()

    def serve(self, client, host):
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), client, client.makefile('rb') as stream, \
                socket.create_connection(('127.0.0.1', self.directory.port)) as server:
            threading.Thread(target=self.answer, args=(server, client), daemon=True).start()
            while (message := read_message(stream)) and self.admits(message, host):
                server.sendall(message)
            server.shutdown(socket.SHUT_RDWR)

    def admits(self, message, host):
        kind, fields = operation_of(message)
        if kind == BIND:
            request = Request(host, kind, fields[1].decode(), fields[2].decode())
        elif kind == SEARCH:
            request = Request(host, kind, fields[0].decode(), None)
        else:
            return True
        self.requests.append(request)
        return self.passes(request)

    def answer(self, server, client):
        with contextlib.suppress(OSError), server.makefile('rb') as stream:
            while message := read_message(stream):
                kind, fields = operation_of(message)
                if kind == BIND_RESULT and fields[0] != b'\0':
                    self.refusals.append(fields[0][0])
                client.sendall(message)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
