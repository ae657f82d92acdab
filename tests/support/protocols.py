"""What the tests of the protocols share: nodes with all listeners, and a socket."""

import socket

from support.cluster import arguments_of, run_cases
from support.ports import free_ports
from support.replicated import Replicated

LISTENER_KEYS = {'mqtt': 'mqtt.listeners.tcp.default', 'stomp': 'stomp.listeners.tcp.default',
                 'web_mqtt': 'web_mqtt.tcp.port', 'web_stomp': 'web_stomp.tcp.port',
                 'web_amqp': 'web_amqp.tcp.port', 'stream': 'stream.listeners.tcp.default'}
TIMEOUT_S = 20


class Nodes(Replicated):
    """Nothing runs until start_stopped()."""

    def __init__(self, arguments, size=1, settings=''):
        super().__init__(arguments, size)
        ports = free_ports(self.addresses.values(), len(LISTENER_KEYS))
        self.ports = dict(zip(LISTENER_KEYS, ports), amqp=self.port)
        self.configure(''.join('%s = %d\n' % (key, self.ports[name])
                               for name, key in LISTENER_KEYS.items()) + settings)

    def configure(self, settings):
        with open(self.path('cluster.conf'), 'a', encoding='utf-8') as file:
            file.write(settings)

    def at(self, protocol, number=1):
        return self.addresses[number], self.ports[protocol]

    def add_user(self, name, configure='.*', write='.*', read='.*'):
        self.ctl(1, 'add_user', name, 'secret')
        self.ctl(1, 'set_permissions', name, configure, write, read)

    def await_messages(self, queue, count):
        self.await_that('%s has %d messages' % (queue, count),
                        lambda: self.queue(queue).get('messages') == count)


def run_on_one_node(cases, description, settings=''):
    arguments = arguments_of(description)
    with Nodes(arguments, settings=settings) as node:
        node.start_stopped()
        node.only = arguments.only
        return run_cases(cases, node)


class Wire:
    """`where` is an address, or anything that acts like a connected socket."""

    def __init__(self, where):
        self.socket = where
        if isinstance(where, tuple):
            self.socket = socket.create_connection(where, TIMEOUT_S)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = bytearray()

    def send(self, data):
        self.socket.sendall(data)

    def fill(self):
        more = self.socket.recv(1 << 18)
        if not more:
            raise ConnectionResetError('the broker has closed the connection')
        self.buffer += more

    def take(self, size):
        while len(self.buffer) < size:
            self.fill()
        taken = bytes(self.buffer[:size])
        del self.buffer[:size]
        return taken

    def until(self, end):
        while end not in self.buffer:
            self.fill()
        return self.take(self.buffer.index(end) + len(end))[:-len(end)]

    def rest(self):
        """All that arrives until the broker closes the connection."""
        try:
            while True:
                self.fill()
        except ConnectionResetError:
            return self.take(len(self.buffer))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()
