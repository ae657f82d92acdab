"""An AMQP 1.0 client that sends exactly the frames that a test asks for. Proton encodes them."""

import collections
import struct

from proton import Data, Described, symbol, ubyte, uint, ulong

from support.checks import expect
from support.protocols import Wire

OPEN, BEGIN, ATTACH, FLOW, TRANSFER, DISPOSITION, DETACH, END, CLOSE = range(0x10, 0x19)
ACCEPTED, REJECTED, RELEASED, MODIFIED, SOURCE, TARGET = range(0x24, 0x2a)
Frame = collections.namedtuple('Frame', 'kind fields payload')


def described(code, *fields):
    return Described(ulong(code), list(fields))


def encode(*values):
    data = Data()
    for value in values:
        data.put_object(value)
    return bytes(data.encode())


def decode(encoded):
    """The first value, and the bytes behind it."""
    data = Data()
    size = data.decode(encoded)
    data.rewind()
    data.next()
    return data.get_object(), encoded[size:]


def data_section(body):
    return encode(Described(ulong(0x75), body))


def annotations_of(message):
    """Of a delivery, which begins with a header."""
    return decode(decode(message)[1])[0].value


def serial(number):
    return uint(number % 2**32)


def condition_of(error):
    return error.value[0]


class Amqp10(Wire):
    """Has one session. Its own numbers are about to wrap around."""

    def __init__(self, where, login=('guest', 'guest'), frame_size=1 << 17, window=1 << 20,
                 idle_ms=None, opens=True):
        super().__init__(where)
        self.early = collections.deque()
        self.next_delivery = self.next_outgoing = 2**32 - 2
        self.counts = {}  # by handle: the delivery count of a link on which it receives
        self.window = window
        self.send(b'AMQP\3\1\0\0')
        self.put(0x41, symbol('PLAIN'), ('\0%s\0%s' % login).encode(), frame_type=1)
        self.take(8)
        self.next()
        expect(self.next().fields[0], 0, 'the SASL outcome')
        self.send(b'AMQP\0\1\0\0')
        self.take(8)
        if not opens:
            return
        self.put(OPEN, 'test', None, uint(frame_size), None, idle_ms and uint(idle_ms))
        self.put(BEGIN, None, serial(self.next_outgoing), uint(window), uint(1 << 20))
        self.reply(OPEN)
        self.next_incoming = self.reply(BEGIN)[1]

    def put(self, kind, *fields, payload=b'', frame_type=0, channel=0):
        body = encode(described(kind, *fields)) + payload
        self.send(struct.pack('>IBBH', len(body) + 8, 2, frame_type, channel) + body)

    def next(self):
        while not (body := self.take(struct.unpack('>I', self.take(4))[0] - 4)[4:]):
            pass
        value, payload = decode(body)
        fields = list(value.value) + [None] * 14
        if value.descriptor == TRANSFER:
            self.next_incoming += 1
            self.counts[fields[0]] += not fields[5]
        return Frame(value.descriptor, fields, payload)

    def reply(self, kind):
        """Transfers that come first are kept for receive(), and flows are skipped."""
        while (found := self.next()).kind != kind and found.kind in (TRANSFER, FLOW):
            if found.kind == TRANSFER:
                self.early.append(found)
        expect(found.kind, kind, 'the performative of %r' % (found[:2],))
        return found.fields

    def attach(self, handle, address, receives=False, settled=False, terminus=None, name=None):
        own = terminus or described(SOURCE if receives else TARGET, address)
        self.put(ATTACH, name or 'link %d' % handle, uint(handle), receives,
                 ubyte(1 if settled else 0), ubyte(0), own if receives else described(SOURCE),
                 described(TARGET) if receives else own, None, None, serial(-1))
        fields = self.reply(ATTACH)
        if receives:
            self.counts[handle] = fields[9]
        elif fields[6] is not None:
            self.reply(FLOW)
        return fields

    def flow(self, handle=None, credit=0, drain=False, echo=False):
        link = () if handle is None else (uint(handle), serial(self.counts[handle]), uint(credit),
                                          None, drain, echo)
        self.put(FLOW, serial(self.next_incoming), uint(self.window), serial(self.next_outgoing),
                 uint(1 << 20), *link)

    def transfer(self, handle, payload, more=False, aborted=False):
        """Returns the delivery id."""
        identifier = serial(self.next_delivery)
        self.put(TRANSFER, uint(handle), identifier, b't', uint(0), False, more, None, None, None,
                 aborted, payload=payload)
        self.next_outgoing += 1
        self.next_delivery += aborted or not more
        return identifier

    def publish(self, handle, payload):
        """Returns the outcome."""
        identifier = self.transfer(handle, payload)
        fields = self.reply(DISPOSITION)
        expect(fields[1], identifier, 'the settled delivery')
        return fields[4]

    def receive(self):
        """The delivery id and the message."""
        payload = b''
        while True:
            found = self.early.popleft() if self.early else self.next()
            if found.kind == FLOW:
                continue
            expect(found.kind, TRANSFER, 'the performative of %r' % (found[:2],))
            payload += found.payload
            if not found.fields[5]:
                return found.fields[1], payload

    def settle(self, first, outcome=ACCEPTED, *fields, last=None):
        self.put(DISPOSITION, True, uint(first), last and uint(last), True,
                 described(outcome, *fields))
