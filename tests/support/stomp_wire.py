"""A STOMP client that sends exactly the frames that a test asks for."""

import collections

from support.checks import expect
from support.protocols import Wire

Frame = collections.namedtuple('Frame', 'command headers body')


def frame(command, body=b'', **headers):
    """Underscores in the names of headers become hyphens. Nothing is escaped."""
    lines = ['%s:%s' % (name.replace('_', '-'), value) for name, value in headers.items()]
    return '\n'.join([command, *lines, '', '']).encode() + body + b'\0'


class Stomp(Wire):
    def __init__(self, where, accept_version='1.2', **headers):
        super().__init__(where)
        self.early = collections.deque()
        self.send(frame('CONNECT', accept_version=accept_version, **headers))
        self.connected = self.next()

    def next(self):
        command, *lines = self.until(b'\n\n').decode().lstrip('\n').split('\n')
        headers = dict(line.split(':', 1) for line in reversed(lines))
        return Frame(command, headers,
                     self.take(int(headers.get('content-length', 0))) + self.until(b'\0'))

    def reply(self):
        """Messages that come first are kept for receive()."""
        while (found := self.next()).command == 'MESSAGE':
            self.early.append(found)
        return found

    def ask(self, command, body=b'', **headers):
        self.send(frame(command, body, receipt='r', **headers))
        expect(self.reply(), ('RECEIPT', {'receipt-id': 'r'}, b''), 'the answer to ' + command)

    def receive(self):
        found = self.early.popleft() if self.early else self.next()
        expect(found.command, 'MESSAGE', repr(found))
        return found
