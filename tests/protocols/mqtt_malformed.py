#!/usr/bin/python3
"""What an MQTT server must do with malformed packets. Each row names its statement in MQTT 5.0."""
import struct
import sys

from support.checks import expect
from support.mqtt_wire import Mqtt, connect_packet, number_property, packet, sized, text
from support.protocols import Wire, run_on_one_node

MALFORMED, PROTOCOL_ERROR = 0x81, 0x82
FAULTS = (MALFORMED, PROTOCOL_ERROR)
ID = b'\0\1'


def raw_connect(version, flags, payload, name='MQTT', properties=b''):
    return packet(0x10, text(name) + struct.pack('>BBH', version, flags, 0)
                  + (sized(properties) if version == 5 else b'') + payload)


def bad_connects(version):
    none = b'\0' if version == 5 else b''
    will = text('a') + none + text('t') + text('p')
    return {
        '3.1.0-1 not CONNECT': packet(0xc0),
        '2.1.3-1 flags': b'\x11' + connect_packet('a', version)[1:],
        '3.1.2-1 name': raw_connect(version, 2, text('a'), 'MQTX'),
        '3.1.2-3 reserved flag': raw_connect(version, 3, text('a')),
        '3.1.2-9 will missing': raw_connect(version, 6, text('a')),
        '3.1.2-11 will QoS without will': raw_connect(version, 10, text('a')),
        '3.1.2-12 will QoS 3': raw_connect(version, 30, will),
        '3.1.2-13 will retain without will': raw_connect(version, 34, text('a')),
        '3.1.2-16 user without flag': raw_connect(version, 2, text('a') + text('guest')),
        '3.1.2-17 user missing': raw_connect(version, 130, text('a')),
        '3.1.2-18 password without flag': raw_connect(version, 130, text('a') + text('g') * 2),
        '3.1.2-19 password missing': raw_connect(version, 194, text('a') + text('guest')),
        '3.1.3-3 no client id': raw_connect(version, 2, b''),
        '3.1.3-4 client id not UTF-8': raw_connect(version, 2, text(b'\xff')),
        '3.1.3-11 will topic not UTF-8': connect_packet('a', version, will=(b'\xc0', 'p', 0, b'')),
        '3.1.3-12 user not UTF-8': connect_packet('a', version, login=(b'\xed\xa0\x80', 'p')),
        '4.7.0-1 wildcard in will': connect_packet('a', version, will=('a/#', 'p', 0, b'')),
        'limit before login': b'\x10\xff\xff\x7f',
    }


BAD_CONNECT_PROPERTIES = {
    '3.1.2.11.2 twice': number_property(17, 1) * 2,
    '3.1.2.11.3 receive maximum 0': b'\x21\0\0',
    '3.1.2.11.4 packet size 0': number_property(39, 0),
    '3.1.2.11.6 response information 2': b'\x19\2',
    '3.1.2.11.7 problem information 2': b'\x17\2',
    '3.1.2.11.10 data without method': b'\x16' + text('x'),
    '2.2.2.2 misplaced': b'\x23\0\1',
    '2.2.2.2 unknown': b'\x7f\0',
}


def bad_packets(version):
    none = b'\0' if version == 5 else b''
    rows = {
        '3.1.0-2 second CONNECT': connect_packet('b', version),
        '1.5.4-1 not UTF-8': packet(0x30, text(b'a\xc3') + none),
        '1.5.4-1 surrogate': packet(0x30, text(b'\xed\xa0\x80') + none),
        '1.5.4-2 U+0000': packet(0x30, text('a\0') + none),
        '1.5.5 five length bytes': b'\x30\x80\x80\x80\x80\x01',
        '2.1.2 type 0': packet(0),
        '2.2.1-3 PUBLISH id 0': packet(0x32, text('a') + b'\0\0' + none),
        '2.2.1-3 SUBSCRIBE id 0': packet(0x82, b'\0\0' + none + text('a') + b'\0'),
        '2.2.1-3 UNSUBSCRIBE id 0': packet(0xa2, b'\0\0' + none + text('a')),
        '3.3.1-2 DUP with QoS 0': packet(0x38, text('a') + none),
        '3.3.1-4 QoS 3': packet(0x36, text('a') + ID + none),
        '3.3.2-1 topic cut off': packet(0x30, b'\0\5a'),
        '3.3.2-2 wildcard +': packet(0x30, text('a/+') + none),
        '3.3.2-2 wildcard #': packet(0x30, text('#') + none),
        '4.7.3-1 empty topic': packet(0x30, text('') + none),
        '3.4.2 PUBACK cut off': packet(0x40, b'\0'),
        '3.6.1-1 PUBREL flags': packet(0x60, ID),
        '3.8.1-1 SUBSCRIBE flags': packet(0x80, ID + none + text('a') + b'\0'),
        '3.8.3-1 filter not UTF-8': packet(0x82, ID + none + text(b'\xff') + b'\0'),
        '3.8.3-2 no filter': packet(0x82, ID + none),
        '3.8.3-5 reserved options': packet(0x82, ID + none + text('a') + b'\x40'),
        '3.8.3.1 QoS 3': packet(0x82, ID + none + text('a') + b'\3'),
        '3.10.1-1 UNSUBSCRIBE flags': packet(0xa0, ID + none + text('a')),
        '3.10.3-1 filter not UTF-8': packet(0xa2, ID + none + text(b'\xff')),
        '3.10.3-2 no filter': packet(0xa2, ID + none),
        '3.12 PINGREQ with a body': packet(0xc0, b'x'),
        '3.14.1-1 DISCONNECT flags': packet(0xe1),
        '3.15.1-1 AUTH flags': packet(0xf1),
        '4.12.0-7 AUTH without a method': packet(0xf0),
    }
    rows.update({'2.1.3-1 flags of %x' % first: packet(first, ID) for first in (0x41, 0x52, 0x74)})
    rows.update({'2.1.2 type %x' % first: packet(first, ID) for first in (0x20, 0x90, 0xb0, 0xd0)})
    rows.update({'4.7.1 filter ' + bad: packet(0x82, ID + none + text(bad) + b'\0')
                 for bad in ('', 'a#', '#/a', 'a+', '+a/b')})
    return rows


def publish_with(properties, topic='a'):
    return packet(0x30, text(topic) + sized(properties))


def subscribe_with(topic_filter, options=0, properties=b''):
    return packet(0x82, ID + sized(properties) + text(topic_filter) + bytes([options]))


BAD_IN_5 = {
    '1.5.5-1 length not minimal': (b'\xc0\x80\x00', FAULTS),
    '2.2.2.1 properties cut off': (packet(0x30, text('a') + b'\5\1'), FAULTS),
    '1.5.7-1 pair not UTF-8': (publish_with(b'\x26' + text('k') + text(b'\xff')), FAULTS),
    '3.3.2.3.2 payload format 2': (publish_with(b'\1\2'), FAULTS),
    '3.3.2.3.3 expiry twice': (publish_with(number_property(2, 1) * 2), FAULTS),
    '3.3.2-8 alias 0': (publish_with(b'\x23\0\0'), (0x94, PROTOCOL_ERROR)),
    '3.3.2-9 alias too high': (publish_with(b'\x23\0\x11'), (0x94,)),
    '3.3.4 alias not set': (publish_with(b'\x23\0\1', ''), (PROTOCOL_ERROR,)),
    '3.3.2-13 response topic not UTF-8': (publish_with(b'\x08' + text(b'\xff')), FAULTS),
    '3.3.2-14 wildcard in response topic': (publish_with(b'\x08' + text('a/#')), FAULTS),
    '3.3.2-19 content type not UTF-8': (publish_with(b'\x03' + text(b'\xff')), FAULTS),
    '3.3.4-6 subscription id in PUBLISH': (publish_with(b'\x0b\1'), FAULTS),
    '3.4.2-1 unknown reason': (packet(0x40, ID + b'\x05'), FAULTS),
    '3.6.2-1 unknown reason': (packet(0x62, ID + b'\x10'), FAULTS),
    '3.8.2.1.2 subscription id 0': (subscribe_with('a', 0, b'\x0b\0'), FAULTS),
    '3.8.3.1 retain handling 3': (subscribe_with('a', 0x30), FAULTS),
    '3.8.3-4 shared No Local': (subscribe_with('$share/g/a', 4), FAULTS),
    '4.8.2-1 empty share name': (subscribe_with('$share//a'), FAULTS),
    '4.8.2-2 wildcard in share name': (subscribe_with('$share/+/a'), FAULTS),
    '4.8.2-2 share without filter': (subscribe_with('$share/g'), FAULTS),
    '3.14.2-1 unknown reason': (packet(0xe0, b'\x05'), FAULTS),
    '3.14.2.2.2 expiry after none': (packet(0xe0, b'\0' + sized(number_property(17, 9))), FAULTS),
    '3.2.2-15 too large': (b'\x30\xff\xff\xff\x7f', (0x95,)),
}


def a_malformed_connect_is_never_accepted(node):
    rows = [(version, *row) for version in (4, 5) for row in bad_connects(version).items()]
    rows.append((4, '3.1.1 2-22 password alone', raw_connect(4, 66, text('a') + text('p'))))
    rows += [(5, name, connect_packet('a', properties=bad))
             for name, bad in BAD_CONNECT_PROPERTIES.items()]
    for version, name, bad in rows:
        with Wire(node.at('mqtt')) as wire:
            wire.send(bad + packet(0xc0))
            answer = wire.rest()
            refused = not answer or (answer[0] == 0x20 and answer[3] != 0
                                     and len(answer) == answer[1] + 2)
            expect(refused, True, '%s in version %d, answered by %r' % (name, version, answer))


def refusals_have_their_return_codes(node):
    for request, code in ((raw_connect(9, 2, text('a')), 1), (connect_packet('', 4, False), 2),
                          (connect_packet('', 3), 2),
                          (connect_packet('a', 4, login=('nowhere:guest', 'guest')), 5),
                          (connect_packet('a', properties=b'\x15' + text('SCRAM')), 0x8c),
                          (connect_packet('a', 4, login=('guest', 'wrong')), 4)):
        with Wire(node.at('mqtt')) as wire:
            wire.send(request)
            expect(wire.rest()[3], code, 'the answer to %r' % request)


def a_malformed_packet_ends_only_its_connection(node):
    with Mqtt(node.at('mqtt'), 'witness') as witness:
        witness.subscribe('#')
        for name, bad in bad_packets(4).items():
            with Mqtt(node.at('mqtt'), version=4) as client:
                client.send(bad + packet(0xc0))
                expect(client.rest(), b'', name)
        rows = {name: (bad, FAULTS + (0x90,)) for name, bad in bad_packets(5).items()}
        for name, (bad, reasons) in {**rows, **BAD_IN_5}.items():
            with Mqtt(node.at('mqtt')) as client:
                client.send(bad + packet(0xc0))
                answer = client.rest()
                expect(answer[:1] == b'\xe0' and answer[2] in reasons, True,
                       '%s, answered by %r' % (name, answer))
        witness.publish('last')
        expect(witness.receive().topic, 'last', 'the first message that was routed')


def a_protocol_error_publishes_the_will(node):
    with Mqtt(node.at('mqtt')) as watcher, \
            Mqtt(node.at('mqtt'), will=('wills', 'gone', 0, b'')) as client:
        watcher.subscribe('wills')
        client.send(packet(0))
        expect(watcher.receive().payload, b'gone', 'the will')


def the_receive_maximum_is_enforced(node):
    with Mqtt(node.at('mqtt')) as client:
        client.send(b''.join(client.publish_packet('a', b'', 2, client.new_id())
                             for _ in range(21)))
        node.await_log(1, 'more than 20 publishes are unacknowledged')
        client.send(client.publish_packet('a', bytes(8_000_000), 0))  # no reset may answer it
        while (found := client.next())[0] == 0x50:
            pass
        expect((found[0], found[1][0]), (0xe0, 0x93), 'the answer to one publish too many')


if __name__ == '__main__':
    sys.exit(run_on_one_node([
        a_malformed_connect_is_never_accepted, refusals_have_their_return_codes,
        a_malformed_packet_ends_only_its_connection, a_protocol_error_publishes_the_will,
        the_receive_maximum_is_enforced], __doc__, 'mqtt.receive_maximum = 20\n'))
