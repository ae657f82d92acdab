"""An MQTT client that sends exactly the packets that a test asks for."""

import collections
import struct

from support.checks import expect
from support.protocols import Wire

CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = range(2, 8)
SUBACK, UNSUBACK, PINGRESP, DISCONNECT = 9, 11, 13, 14
Message = collections.namedtuple('Message', 'topic payload qos retain dup id properties')


def varint(number):
    return bytes([number]) if number < 128 else bytes([number % 128 + 128]) + varint(number // 128)


def text(value):
    value = value.encode() if isinstance(value, str) else value
    return struct.pack('>H', len(value)) + value


def sized(data):
    return varint(len(data)) + data


def packet(first, body=b''):
    return bytes([first]) + sized(body)


def number_property(identifier, value):
    return struct.pack('>BI', identifier, value)


def connect_packet(client_id='', version=5, clean=True, properties=b'', will=None, login=(),
                   keep_alive=0):
    """`will`: topic, payload, flags and properties."""
    def since_5(data):
        return sized(data) if version == 5 else b''
    flags = 2 * clean | (4 | will[2] if will else 0) | (0xc0 if login else 0)
    return packet(0x10, text('MQIsdp' if version == 3 else 'MQTT')
                  + struct.pack('>BBH', version, flags, keep_alive) + since_5(properties)
                  + text(client_id)
                  + (since_5(will[3]) + text(will[0]) + text(will[1]) if will else b'')
                  + b''.join(map(text, login)))


class Mqtt(Wire):
    def __init__(self, where, client_id='', version=5, expiry=0, code=0, properties=b'', **more):
        super().__init__(where)
        self.version, self.last_id, self.early = version, 0, collections.deque()
        more.setdefault('clean', not expiry)
        properties += number_property(17, expiry) if expiry else b''
        self.send(connect_packet(client_id, version, properties=properties, **more))
        self.connack = self.reply(CONNACK)
        self.present = bool(self.connack[0])
        if code is not None:
            expect(self.connack[1], code, 'the code of CONNACK')

    def since_5(self, properties=b''):
        return sized(properties) if self.version == 5 else b''

    def next(self):
        first, size, shift = self.take(1)[0], 0, 0
        while (byte := self.take(1)[0]) > 127:
            size, shift = size | (byte - 128) << shift, shift + 7
        return first, self.take(size | byte << shift)

    def reply(self, kind):
        """Messages that come first are kept for receive()."""
        while (found := self.next())[0] >> 4 == PUBLISH:
            self.early.append(found)
        expect(found[0] >> 4, kind, 'the type of packet %r' % (found,))
        return found[1]

    def message_of(self, first, body):
        qos, at = first >> 1 & 3, 2 + int.from_bytes(body[:2], 'big')
        topic, rest = body[2:at].decode(), body[at + 2 * bool(qos):]
        size = rest[0] + 1 if self.version == 5 else 0
        return Message(topic, rest[size:], qos, bool(first & 1), bool(first & 8),
                       body[at:at + 2] if qos else None, rest[1:size] if size else b'')

    def receive(self, acknowledge=True):
        first, body = self.early.popleft() if self.early else self.next()
        expect(first >> 4, PUBLISH, 'the type of packet %r' % body)
        message = self.message_of(first, body)
        if acknowledge and message.qos:
            self.send(packet(0x40 if message.qos == 1 else 0x50, message.id))
        if acknowledge and message.qos == 2:
            expect(self.reply(PUBREL)[:2], message.id, 'the id of PUBREL')
            self.send(packet(0x70, message.id))
        return message

    def new_id(self):
        self.last_id = self.last_id % 65535 + 1
        return struct.pack('>H', self.last_id)

    def publish_packet(self, topic, payload, qos, identifier=b'', flags=0, properties=b''):
        return packet(0x30 | 2 * qos | flags,
                      text(topic) + identifier + self.since_5(properties) + payload)

    def publish(self, topic, payload=b'', qos=1, retain=False, properties=b''):
        """Returns the reason code."""
        identifier = self.new_id() if qos else b''
        self.send(self.publish_packet(topic, payload, qos, identifier, retain, properties))
        reply = self.reply(PUBACK if qos == 1 else PUBREC) if qos else b''
        expect(reply[:2], identifier, 'the acknowledged id')
        if qos == 2:
            self.send(packet(0x62, identifier))
            self.reply(PUBCOMP)
        return reply[2] if len(reply) > 2 else 0

    def filters_packet(self, filters, options=1):
        """SUBSCRIBE, or UNSUBSCRIBE if `options` is None."""
        first, end = (0xa2, b'') if options is None else (0x82, bytes([options]))
        return packet(first, self.new_id() + self.since_5()
                      + b''.join(text(one) + end for one in filters))

    def subscribe(self, topic_filter, options=1, properties=b''):
        self.send(packet(0x82, self.new_id() + self.since_5(properties) + text(topic_filter)
                         + bytes([options])))
        return self.reply(SUBACK)[-1]

    def unsubscribe(self, topic_filter):
        self.send(packet(0xa2, self.new_id() + self.since_5() + text(topic_filter)))
        return self.reply(UNSUBACK)[-1]

    def disconnect(self, body=b''):
        self.send(packet(0xe0, body))
        self.rest()
        self.socket.close()

    def disconnect_reason(self):
        return self.reply(DISCONNECT)[0]
