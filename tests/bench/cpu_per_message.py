#!/usr/bin/python3
"""The CPU time of a running broker on 127.0.0.1 for each transient message of 100 bytes, from one
publisher to one consumer. A burst is written at once, and the next follows when all of it is
acknowledged and received, so that other load on the machine changes the batching little."""
import argparse
import os
import pathlib
import statistics

import pika
from proton import uint

from support import amqp10_wire as amqp10
from support.checks import expect
from support.mqtt_wire import PUBACK, Mqtt, packet
from support.stomp_wire import Stomp, frame

BODY = b'x' * 100
NAME = f'load{os.getpid()}'
ROUNDS = 5


def mqtt_burst(where, qos):
    consumer, publisher = (Mqtt(where, NAME + end, 4, login=('guest', 'guest')) for end in 'cp')
    expect(consumer.subscribe(NAME, qos), qos, 'the granted QoS')

    def burst(size):
        publisher.send(b''.join(
            publisher.publish_packet(NAME, BODY, qos, publisher.new_id() if qos else b'')
            for _ in range(size)))
        acknowledgements = b''
        for left in reversed(range(size)):
            message = consumer.receive(acknowledge=False)
            acknowledgements += packet(0x40, message.id) if qos else b''
            if acknowledgements and not (left and consumer.buffer):
                consumer.send(acknowledgements)
                acknowledgements = b''
        for _ in range(size * qos):
            publisher.reply(PUBACK)
    return burst


def stomp_burst(where):
    consumer, publisher = (Stomp(where, host='/', login='guest', passcode='guest') for _ in 'cp')
    consumer.ask('SUBSCRIBE', id=1, ack='client', auto_delete='true', destination='/queue/' + NAME)
    headers = {'destination': '/amq/queue/' + NAME, 'content_length': len(BODY)}

    def burst(size):
        publisher.send(frame('SEND', BODY, **headers) * (size - 1)
                       + frame('SEND', BODY, receipt='r', **headers))
        expect(publisher.reply().command, 'RECEIPT', 'the answer to a burst')
        messages = [consumer.receive() for _ in range(size)]
        consumer.send(frame('ACK', id=messages[-1].headers['ack']))
    return burst


class BurstPublisher(amqp10.Amqp10):
    """Writes as many transfers at once as its link has credit for."""

    def __init__(self, where, address):
        self.held = None
        self.sent = 0
        self.limit = 0
        super().__init__(where)
        self.attach(0, address)

    def send(self, data):
        if self.held is None:
            super().send(data)
        else:
            self.held.append(data)

    def next(self):
        found = super().next()
        if found.kind == amqp10.FLOW and found.fields[6] is not None:
            # The link's delivery count began at -1.
            self.limit = (found.fields[5] + 1 + found.fields[6]) % 2**32
        return found

    def publish_burst(self, size, message):
        end, settled = self.sent + size, 0
        while settled < size:
            self.held = []
            while self.sent < min(self.limit, end):
                self.transfer(0, message)
                self.sent += 1
            transfers, self.held = b''.join(self.held), None
            if transfers:
                self.send(transfers)
            found = self.next()
            if found.kind == amqp10.DISPOSITION:
                _, first, last, _, outcome = found.fields[:5]
                expect(outcome.descriptor, amqp10.ACCEPTED, 'the outcome')
                settled += 1 if last is None else (last - first) % 2**32 + 1


def amqp10_burst(where):
    with pika.BlockingConnection(pika.ConnectionParameters(*where)) as connection:
        connection.channel().queue_declare(NAME, durable=True, auto_delete=True)
    consumer = amqp10.Amqp10(where)
    consumer.attach(0, '/queues/' + NAME, receives=True)
    consumer.flow(0, 1 << 20)
    publisher = BurstPublisher(where, '/queues/' + NAME)
    message = amqp10.encode(amqp10.described(0x70, False)) + amqp10.data_section(BODY)

    def burst(size):
        publisher.publish_burst(size, message)
        deliveries = [consumer.receive()[0] for _ in range(size)]
        consumer.settle(deliveries[0], last=uint(deliveries[-1]))
    return burst


BURSTS = {'mqtt0': lambda where: mqtt_burst(where, 0), 'mqtt1': lambda where: mqtt_burst(where, 1),
          'stomp': stomp_burst, 'amqp10': amqp10_burst}


def cpu_us(pid):
    return sum(int(path.read_text(encoding='ascii').split()[0])
               for path in pathlib.Path(f'/proc/{pid}/task').glob('*/schedstat')) / 1000


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('pid', type=int)
    parser.add_argument('port', type=int)
    parser.add_argument('kind', choices=BURSTS)
    parser.add_argument('--messages', type=int, default=20_000, help='in each round of bursts')
    arguments = parser.parse_args()
    if not 100 <= arguments.messages <= 100_000:
        parser.error('--messages must be from 100 to 100000')
    burst = BURSTS[arguments.kind](('127.0.0.1', arguments.port))
    for size, bursts in (100, arguments.messages // 100), (1, min(arguments.messages, 1500)):
        rounds = []
        for _ in range(1 + ROUNDS):
            before = cpu_us(arguments.pid)
            for _ in range(bursts):
                burst(size)
            rounds.append((cpu_us(arguments.pid) - before) / (size * bursts))
        del rounds[0]  # the warm-up
        print(f'{arguments.kind}, bursts of {size}: {statistics.median(rounds):.1f} us a message '
              f'({min(rounds):.1f} to {max(rounds):.1f})', flush=True)


if __name__ == '__main__':
    main()
