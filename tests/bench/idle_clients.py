#!/usr/bin/python3
"""Memory per idle client, and the time for all to connect and to reconnect, on a broker that has
just started on 127.0.0.1. The kinds are MQTT 3.1.1 subscribers with a clean session and QoS 0 or a
persistent session and QoS 1, and AMQP 1.0 connections with one receiving link."""
import argparse
import os
import pathlib
import resource
import threading
import time

from support.amqp10_wire import Amqp10
from support.checks import expect
from support.mqtt_wire import CONNACK, SUBACK, Mqtt, connect_packet, packet, text
from support.protocols import Wire

WINDOW = 100  # clients that connect at once
SETTLE_S = 25  # for the allocator to return free memory


class Subscriber(Mqtt):
    """Sends CONNECT and does not wait for the answer."""

    def __init__(self, where, number, persistent):
        Wire.__init__(self, where)
        self.number, self.persistent, self.early = number, persistent, []
        self.send(connect_packet('d%d' % number, 4, not persistent, login=('guest', 'guest')))

    def subscribe_if_new(self):
        present, code = self.reply(CONNACK)
        expect(code, 0, 'CONNACK')
        if not present:
            self.send(packet(0x82, b'\0\1' + text('device/%d/in' % self.number)
                             + bytes([self.persistent])))
        return not present


def connect_all(where, kind, count):
    clients = []
    for first in range(0, count, WINDOW):
        numbers = range(first, min(count, first + WINDOW))
        if kind == 'amqp10':
            clients += [Amqp10(where) for _ in numbers]
            for client in clients[first:]:
                client.attach(0, '/queue/idle', receives=True)
                client.flow(0, 10)
            continue
        clients += [Subscriber(where, number, kind == 'persistent') for number in numbers]
        for client in [one for one in clients[first:] if one.subscribe_if_new()]:
            client.reply(SUBACK)
    return clients


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('pid', type=int)
    parser.add_argument('port', type=int)
    parser.add_argument('kind', choices=('clean', 'persistent', 'amqp10'))
    parser.add_argument('count', type=int)
    arguments = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (arguments.count + 100,) * 2)

    def resident():
        statm = pathlib.Path('/proc/%d/statm' % arguments.pid).read_text(encoding='ascii')
        return int(statm.split()[1]) * os.sysconf('SC_PAGESIZE')

    def cpu_s():
        return sum(int(path.read_text(encoding='ascii').split()[0]) for path in
                   pathlib.Path('/proc/%d/task' % arguments.pid).glob('*/schedstat')) / 1e9

    def timed(what, earlier=()):
        began, broker, own = time.monotonic(), cpu_s(), time.process_time()
        for client in earlier:
            client.socket.close()
        connected = connect_all(('127.0.0.1', arguments.port), arguments.kind, arguments.count)
        print('%s: %.2f s to %s, with %.2f s of CPU in the broker and %.2f s in this client' % (
            arguments.kind, time.monotonic() - began, what, cpu_s() - broker,
            time.process_time() - own), flush=True)
        return connected
    before = resident()
    clients = timed('connect')
    threading.Event().wait(SETTLE_S)
    print('%s: %.1f KiB each' % (arguments.kind, (resident() - before) / len(clients) / 1024))
    timed('reconnect', clients)


if __name__ == '__main__':
    main()
