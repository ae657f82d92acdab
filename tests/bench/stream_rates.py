#!/usr/bin/python3
"""Measures the stream workloads of docs/BENCHMARKS.md on a running broker, as guest.

One connection publishes and reads. It counts messages without decoding them, so that Python keeps
up. Its streams have random names, and are deleted afterwards.
"""

import argparse
import contextlib
import select
import statistics
import time
import uuid

from support import stream_wire as wire
from support.checks import expect

CREDIT = 10


class Load:
    """A connection with new streams, each of which has one publisher."""

    def __init__(self, client, names):
        self._client = client
        self._names = names
        self.confirmed = self.delivered = 0
        self.unconfirmed = [0] * len(names)

    def subscribe(self):
        for number, name in enumerate(self._names):
            expect(self._client.subscribe(number, name, credit=CREDIT), wire.OK, name)

    def receive(self):
        frame = self._client.receive(wire.CONFIRM, wire.DELIVER, wire.PUBLISH_ERROR)
        if frame.key == wire.DELIVER:
            number, count = frame.numbers('B4xI')
            self.delivered += count
            self._client.credit(number, 1)
        else:
            expect(frame.key, wire.CONFIRM, 'the answer to a publish')
            number, count = frame.numbers('BI')
            self.confirmed += count
            self.unconfirmed[number] -= count

    def has_input(self, seconds):
        return self._client.buffer or select.select([self._client.socket], [], [], seconds)[0]

    def send(self, number, frame, count):
        self._client.send(frame)
        self.unconfirmed[number] += count

    def publish(self, messages, size, per_frame, window):
        """Returns when at least that many messages are confirmed."""
        entries = [(number, wire.entry(bytes(size))) for number in range(per_frame)]
        frames = [wire.publish_frame(number, entries) for number in range(len(self._names))]
        for turn in range(-(-messages // per_frame)):
            number = turn % len(frames)
            while self.unconfirmed[number] + per_frame > window or self.has_input(0):
                self.receive()
            self.send(number, frames[number], per_frame)
        while any(self.unconfirmed):
            self.receive()

    def rate_since(self, start):
        """Waits until every confirmed message is delivered."""
        while self.delivered < self.confirmed:
            self.receive()
        expect(self.delivered, self.confirmed, 'the deliveries')
        return self.delivered / (time.monotonic() - start)


@contextlib.contextmanager
def new_streams(arguments, count=1):
    names = [f'bench-{uuid.uuid4()}' for _ in range(count)]
    with wire.Stream((arguments.host, arguments.port)) as client, contextlib.ExitStack() as cleanup:
        for number, name in enumerate(names):
            expect(client.create(name), wire.OK, name)
            cleanup.callback(client.succeed, wire.DELETE, wire.string(name))
            expect(client.declare(number, name), wire.OK, name)
        yield Load(client, names)


def live_rate(arguments, size, streams=1, per_frame=100, window=10000):
    with new_streams(arguments, streams) as load:
        load.subscribe()
        start = time.monotonic()
        load.publish(arguments.messages, size, per_frame, window)
        return load.rate_since(start)


def replay_rate(arguments):
    with new_streams(arguments) as load:
        load.publish(arguments.messages, 1024, per_frame=100, window=10000)
        start = time.monotonic()
        load.subscribe()
        return load.rate_since(start)


def confirm_latency_ms(arguments, messages=1000, interval_s=0.001):
    frame = wire.publish_frame(0, [(0, wire.entry(bytes(100)))])
    sent_at, latencies = [], []
    with new_streams(arguments) as load:
        load.subscribe()
        start = time.monotonic()
        while load.confirmed < messages:
            due_in = start + len(sent_at) * interval_s - time.monotonic()
            if len(sent_at) == messages or load.has_input(max(due_in, 0)):
                load.receive()
                now = time.monotonic()
                latencies += [now - at for at in sent_at[len(latencies):load.confirmed]]
            else:
                sent_at.append(time.monotonic())
                load.send(0, frame, 1)
    return statistics.median(latencies) * 1000


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('host')
    parser.add_argument('port', type=int)
    parser.add_argument('--messages', type=int, default=1000000, help='in each round')
    parser.add_argument('--rounds', type=int, default=3)
    arguments = parser.parse_args()
    for name, measure in {
        '100 B, messages/s': lambda: live_rate(arguments, 100),
        '1 KiB, messages/s': lambda: live_rate(arguments, 1024),
        '100 B, 100 streams, messages/s':
            lambda: live_rate(arguments, 100, streams=100, per_frame=10, window=1000),
        'Replay of 1 KiB, messages/s': lambda: replay_rate(arguments),
        'Confirm p50 at 1,000/s, ms': lambda: confirm_latency_ms(arguments),
    }.items():
        median = statistics.median(measure() for _ in range(arguments.rounds))
        print(f'{name:32} {median:14,.2f}', flush=True)


if __name__ == '__main__':
    main()
