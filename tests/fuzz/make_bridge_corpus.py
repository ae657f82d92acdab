#!/usr/bin/python3
"""Writes the seeds of bridge_frames_fuzz into corpus/bridge_frames_fuzz/.
Files under other names, such as inputs that once failed, stay."""

import pathlib

from support import raw
from support.remote_broker import delivery, handshake, method, returned

HERE = pathlib.Path(__file__).resolve().parent
# The first octet names the bridge, and the second says how the rest is cut.
FROM_QUEUE, FROM_EXCHANGE, TO_REMOTE, FEDERATED_QUEUE, FEDERATED_EXCHANGE = range(5)
BY_HEARTBEAT, BY_FRAME, IN_PARTS = 0, 1, 7

HEARTBEAT = raw.frame(raw.HEARTBEAT, 0, b'')
NOT_FOUND = method('channel.close', reply_code=404) + method('channel.open-ok')
QUEUE = method('queue.declare-ok', queue='q', message_count=2)
EXCHANGE = method('exchange.declare-ok')
CONSUMER = method('basic.qos-ok') + method('basic.consume-ok', consumer_tag='c')
SOURCE = handshake() + HEARTBEAT + QUEUE + HEARTBEAT + CONSUMER
DESTINATION = handshake(frame_max=4096) + EXCHANGE + method('confirm.select-ok')
HEADERS = {'CC': ['in'], 'BCC': ['in'], 'x-shovelled': [{}], 'x-death': [{'count': 1}],
           'x-received-from': [{'uri': 'amqp://127.0.0.1:7000', 'queue': 'in', 'visit-count': 1,
                                'cluster-name': 'other', 'vhost': '/'}]}
MESSAGES = (delivery(1) + delivery(2, b'', key='in', headers=HEADERS, expiration='5', priority=9)
            + delivery(3, exchange='amq.fanout', user_id='guest', delivery_mode=2, reply_to='r'))


def ack(tag, **flags):
    return method('basic.ack', delivery_tag=tag, **flags)


SEEDS = {
    'source': (FROM_QUEUE, BY_FRAME, SOURCE + MESSAGES),
    'source-at-once': (FROM_QUEUE, BY_HEARTBEAT, SOURCE + MESSAGES + delivery(3) + delivery(1)),
    'source-large-body': (FROM_QUEUE, IN_PARTS, SOURCE + delivery(1, b'b' * 5000)),
    'source-huge-body': (FROM_QUEUE, BY_FRAME, SOURCE + method('basic.deliver', delivery_tag=1)
                         + raw.content_header(1, 2**63)),
    'source-without-queue': (FROM_QUEUE, BY_FRAME, handshake() + NOT_FOUND + QUEUE + CONSUMER),
    'source-cancels': (FROM_QUEUE, BY_FRAME, SOURCE + delivery(1) + method('basic.cancel')),
    'source-confirms': (FROM_QUEUE, BY_HEARTBEAT, SOURCE + delivery(1) + ack(1) + returned()),
    'source-close-ok': (FROM_QUEUE, BY_FRAME, SOURCE + method('connection.close-ok')),
    'source-closes': (FROM_QUEUE, BY_FRAME, SOURCE + method('channel.flow', active=True)
                      + HEARTBEAT
                      + method('connection.close', reply_code=320, reply_text='shutdown')),
    'exchange': (FROM_EXCHANGE, BY_FRAME,
                 handshake() + QUEUE + method('queue.bind-ok') + CONSUMER + MESSAGES),
    'destination': (TO_REMOTE, BY_FRAME, DESTINATION + ack(1) + ack(3, multiple=True)),
    'destination-refuses': (TO_REMOTE, BY_FRAME, DESTINATION + ack(1) + returned() + ack(2)
                            + method('basic.nack', delivery_tag=3)
                            + HEARTBEAT * 25 + ack(4) + ack(5)),
    'destination-blocks': (TO_REMOTE, IN_PARTS, DESTINATION + method('connection.blocked') + ack(1)
                           + method('connection.unblocked') + ack(2**64 - 1, multiple=True)),
    'destination-delivers': (TO_REMOTE, BY_FRAME, DESTINATION + delivery(1) + delivery(2)
                             + b''.join(ack(tag) for tag in range(1, 6))),
    'federated-queue': (FEDERATED_QUEUE, BY_FRAME, SOURCE + MESSAGES),
    'federated-exchange': (FEDERATED_EXCHANGE, BY_FRAME,
                           handshake() + EXCHANGE + NOT_FOUND * 2 + QUEUE + EXCHANGE
                           + method('queue.bind-ok') + CONSUMER + method('exchange.bind-ok')
                           + method('exchange.delete-ok') + MESSAGES),
    'small-frames': (FROM_QUEUE, BY_FRAME, handshake(frame_max=8)),
    'another-protocol': (FROM_QUEUE, BY_HEARTBEAT, b'AMQP\0\1\0\0'),
}

if __name__ == '__main__':
    directory = HERE / 'corpus' / 'bridge_frames_fuzz'
    directory.mkdir(exist_ok=True)
    for name, (bridge, cutting, frames) in SEEDS.items():
        (directory / name).write_bytes(bytes([bridge, cutting]) + frames)
