"""A client of RabbitMQ's stream protocol that can send any frame."""

import collections
import struct
import zlib

from support.checks import Wrong, expect
from support.protocols import Wire

(DECLARE_PUBLISHER, PUBLISH, CONFIRM, PUBLISH_ERROR, QUERY_SEQUENCE, DELETE_PUBLISHER, SUBSCRIBE,
 DELIVER, CREDIT, STORE_OFFSET, QUERY_OFFSET, UNSUBSCRIBE, CREATE, DELETE, METADATA,
 METADATA_UPDATE, PEER_PROPERTIES, SASL_HANDSHAKE, AUTHENTICATE, TUNE, OPEN, CLOSE, HEARTBEAT,
 ROUTE, PARTITIONS, CONSUMER_UPDATE, VERSIONS, STATS, CREATE_SUPER, DELETE_SUPER,
 RESOLVE) = range(1, 32)
RESPONSE = 0x8000
(OK, NO_STREAM, SUBSCRIPTION_EXISTS, NO_SUBSCRIPTION, STREAM_EXISTS, UNAVAILABLE, NO_MECHANISM,
 LOGIN_FAILED, SASL_ERROR, _, LOOPBACK_ONLY, VHOST_REFUSED, UNKNOWN_FRAME, TOO_LARGE, _, REFUSED,
 PRECONDITION, NO_PUBLISHER, NO_OFFSET, MECHANISM_CHANGED, USER_CHANGED) = range(1, 22)
AS_SUBSCRIBED, FIRST, LAST, NEXT = (struct.pack('>H', kind) for kind in range(4))

# `committed` is None in version 1. `entries` has the messages, and each batch with its header.
Chunk = collections.namedtuple('Chunk', 'subscription committed offset records time_ms entries')


def at_offset(offset):
    return struct.pack('>HQ', 4, offset)


def at_time(time_ms):
    return struct.pack('>Hq', 5, time_ms)


def string(text):
    data = text.encode() if isinstance(text, str) else text
    return struct.pack('>h', len(data)) + data


def strings(texts):
    return struct.pack('>I', len(texts)) + b''.join(map(string, texts))


def properties(pairs=None):
    return struct.pack('>I', len(pairs or {})) + b''.join(
        string(key) + string(str(value)) for key, value in (pairs or {}).items())


def frame(key, content=b'', version=1):
    return struct.pack('>IHH', len(content) + 4, key, version) + content


def entry(message):
    return struct.pack('>I', len(message)) + message


def batch(messages, count=None):
    """A sub-entry batch without compression."""
    data = b''.join(map(entry, messages))
    return struct.pack('>BHII', 0x80, len(messages) if count is None else count, len(data),
                       len(data)) + data


def publish_frame(publisher, entries, filter_value=None):
    """`entries` are pairs of a publishing id and an entry() or a batch()."""
    middle = b'' if filter_value is None else string(filter_value)
    return frame(PUBLISH, struct.pack('>BI', publisher, len(entries)) + b''.join(
        struct.pack('>Q', number) + middle + one for number, one in entries),
        1 if filter_value is None else 2)


def plain_login(login):
    return string('PLAIN') + entry(b'\0%s\0%s' % tuple(part.encode() for part in login))


class Fields:
    def __init__(self, key, version, data):
        self.key, self.version, self.data, self.at = key, version, data, 0

    def take(self, size):
        self.at += size
        if self.at > len(self.data):
            raise Wrong(f'a frame with key {self.key:#x} is too short')
        return self.data[self.at - size:self.at]

    def numbers(self, layout):
        return struct.unpack('>' + layout, self.take(struct.calcsize('>' + layout)))

    def number(self, layout):
        return self.numbers(layout)[0]

    def string(self):
        return self.take(self.number('h')).decode()

    def list(self, read):
        return [read() for _ in range(self.number('I'))]

    def properties(self):
        return dict(self.list(lambda: (self.string(), self.string())))


class Stream(Wire):
    """Without `login` it does not shake hands. `login` is a pair, or an encoded SASL request."""

    def __init__(self, where, login=('guest', 'guest'), vhost='/', heartbeat=0, frame_max=0,
                 name='test', introduction=None):
        super().__init__(where)
        self.correlation = 0
        self.waiting = []
        if login is None:
            return
        try:
            self.server = self.succeed(PEER_PROPERTIES, properties(
                {'connection_name': name, **(introduction or {})})).properties()
            offer = self.succeed(SASL_HANDSHAKE)
            self.mechanisms = offer.list(offer.string)
            self.succeed(AUTHENTICATE, login if isinstance(login, bytes) else plain_login(login))
            self.tuning = self.receive(TUNE).numbers('II')
            self.send(frame(TUNE | RESPONSE,
                            struct.pack('>II', frame_max or self.tuning[0], heartbeat)))
            self.advertised = self.succeed(OPEN, string(vhost)).properties()
        except (Wrong, OSError):
            self.socket.close()
            raise

    def read(self):
        data = self.take(struct.unpack('>I', self.take(4))[0])
        return Fields(*struct.unpack('>HH', data[:4]), data[4:])

    def receive(self, *keys):
        """The next frame with one of these keys. Others stay in `waiting`."""
        for one in self.waiting:
            if one.key in keys:
                self.waiting.remove(one)
                return one
        while (one := self.read()).key not in keys:
            self.waiting.append(one)
        return one

    def request(self, key, content=b''):
        self.correlation += 1
        self.send(frame(key, struct.pack('>I', self.correlation) + content))
        response = self.receive(key | RESPONSE)
        expect(response.number('I'), self.correlation, 'the correlation id')
        return response

    def code(self, key, content=b''):
        return self.request(key, content).number('H')

    def succeed(self, key, content=b''):
        response = self.request(key, content)
        expect(response.number('H'), OK, f'the response to command {key}')
        return response

    def closing_code(self):
        return self.receive(CLOSE).numbers('IH')[1]

    def close(self):
        self.succeed(CLOSE, struct.pack('>H', OK) + string('done'))
        self.socket.close()

    # These return the response code.
    def create(self, stream, arguments=None):
        return self.code(CREATE, string(stream) + properties(arguments))

    def create_super(self, name, partitions, keys=None, arguments=None):
        keys = list(map(str, range(len(partitions)))) if keys is None else keys
        return self.code(CREATE_SUPER, string(name) + strings(partitions) + strings(keys)
                         + properties(arguments))

    def declare(self, publisher, stream, name=''):
        return self.code(DECLARE_PUBLISHER, bytes([publisher]) + string(name) + string(stream))

    def subscribe(self, subscription, stream, start=FIRST, credit=1000, options=None):
        return self.code(SUBSCRIBE, bytes([subscription]) + string(stream) + start
                         + struct.pack('>H', credit) + properties(options))

    def join(self, subscription, stream, group, super_stream=None):
        return self.subscribe(subscription, stream, options={
            'single-active-consumer': 'true', 'name': group,
            **({'super-stream': super_stream} if super_stream else {})})

    def outcomes(self, count):
        """The next `count` pairs of a publishing id and its code."""
        found = []
        while len(found) < count:
            one = self.receive(CONFIRM, PUBLISH_ERROR)
            one.number('B')
            found += [one.numbers('QH') if one.key == PUBLISH_ERROR else (one.number('Q'), OK)
                      for _ in range(one.number('I'))]
        return found

    def publish(self, publisher, numbers, filter_value=None):
        """One frame, in which each message is its publishing id. It must be confirmed."""
        self.send(publish_frame(publisher, [(one, entry(b'%d' % one)) for one in numbers],
                                filter_value))
        expect(self.outcomes(len(numbers)), [(one, OK) for one in numbers], 'the confirms')

    def credit(self, subscription, chunks):
        self.send(frame(CREDIT, struct.pack('>BH', subscription, chunks)))

    def chunk(self):
        one = self.receive(DELIVER)
        subscription = one.number('B')
        committed = one.number('Q') if one.version == 2 else None
        magic, count, records, time_ms, offset, crc, size = one.numbers('HHIq8xQII8x')
        expect((magic, size, crc), (0x5000, len(one.data) - one.at, zlib.crc32(one.data[one.at:])),
               "the chunk's header")
        entries = []
        for _ in range(count):
            head = one.take(11 if one.data[one.at] & 0x80 else 4)
            entries.append(head * (len(head) > 4) + one.take(int.from_bytes(head[-4:], 'big')))
        return Chunk(subscription, committed, offset, records, time_ms, entries)

    def numbers(self, count):
        """The messages of publish() in the next chunks, until there are at least `count`."""
        found = []
        while len(found) < count:
            found += map(int, self.chunk().entries)
        return found

    def update(self):
        """The correlation id and the subscription of a ConsumerUpdate, and whether it is active."""
        return self.receive(CONSUMER_UPDATE).numbers('IB?')

    def answer(self, correlation, start=AS_SUBSCRIBED):
        self.send(frame(CONSUMER_UPDATE | RESPONSE, struct.pack('>IH', correlation, OK) + start))

    def store(self, name, stream, offset):
        self.send(frame(STORE_OFFSET, string(name) + string(stream) + struct.pack('>Q', offset)))

    def query(self, key, name, stream):
        return self.request(key, string(name) + string(stream)).numbers('HQ')

    def names(self, key, content):
        """The code and the streams of Route or Partitions."""
        response = self.request(key, content)
        return response.number('H'), response.list(response.string)

    def metadata(self, *streams):
        """By stream: its code, its leader's address, and those of its replicas."""
        one = self.request(METADATA, strings(streams))
        nodes = dict(one.list(lambda: (one.number('H'), (one.string(), one.number('I')))))
        return dict(one.list(lambda: (one.string(), (
            one.number('H'), nodes.get(one.number('H')),
            one.list(lambda: nodes[one.number('H')])))))
