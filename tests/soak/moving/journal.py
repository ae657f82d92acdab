"""The journal to which all processes append their events, and the ledger that judges it.

One file gives the events one order, so no clocks are compared. A sender writes `sending` before it
publishes. Unless the broker confirms, it writes `refused` or exits with an error. All other
messages in the journal were therefore confirmed.
"""

import collections
import contextlib
import os
from typing import NamedTuple

# Each message goes to one of the consumers of a queue.
WORK = ('task', 'request', 'document')
# Each message goes to every subscriber. A worker has received a ping when its reply has arrived.
BROADCASTS = ('announcement', 'ping', 'news')
# Each message goes to the process that asked for it.
REPLIES = ('result', 'private-reply', 'direct-reply')
ANYONE = 'any consumer'


class Journal:
    def __init__(self, path, process):
        self.path, self.process = path, process
        self.file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)

    def write(self, event, *words, process=None):
        os.write(self.file, ' '.join((event, process or self.process, *words)).encode() + b'\n')

    @contextlib.contextmanager
    def broadcasting(self, message, flow, nack):
        try:
            yield
        except nack:
            self.write('refused', message, flow)


class Delivery(NamedTuple):
    flow: str
    message: str
    receiver: str


class Ledger:
    """A process is `NAME.N` in its Nth run, so a subscriber that restarts is a new subscriber."""

    def __init__(self, path):
        self.input = open(path, 'rb')
        self.partial_line = b''
        self.ready = set()
        self.subscribers = collections.defaultdict(set)
        self.sent = collections.Counter()  # by process
        self.known = set()
        self.owed = set()
        self.overdue = set()
        self.received = collections.Counter()
        # RabbitMQ 4 may refuse a broadcast while the queue of a subscriber is being deleted.
        self.subscriber_is_away = False
        self.refusable = set()
        self.refused = set()

    def update(self):
        *lines, self.partial_line = (self.partial_line + self.input.read()).split(b'\n')
        for line in lines:
            event, *words = line.decode().split(' ')
            getattr(self, 'on_' + event)(*words)

    def on_ready(self, process, *subscriptions):
        self.ready.add(process)
        self.subscriber_is_away = False
        for flow in subscriptions:
            self.subscribers[flow].add(process)

    def on_leaving(self, process):
        self.ready.discard(process)
        for processes in self.subscribers.values():
            self.subscriber_is_away |= process in processes
            processes.discard(process)

    def on_sending(self, process, message, *flows):
        self.sent[process] += 1
        if self.subscriber_is_away:
            self.refusable.add(message)
        for flow in flows:
            self.known.add((flow, message))
            receivers = (self.subscribers[flow] if flow in BROADCASTS
                         else [process] if flow in REPLIES else [ANYONE])
            self.owed.update(Delivery(flow, message, receiver) for receiver in receivers)

    def on_received(self, process, message, flow):
        delivery = Delivery(flow, message, ANYONE if flow in WORK else process)
        self.received[delivery] += 1
        self.owed.discard(delivery)

    def on_refused(self, process, message, flow):
        self.refused.add(Delivery(flow, message, process))
        if self.subscriber_is_away:
            self.refusable.add(message)
        self.owed -= {one for one in self.owed if one[:2] == (flow, message)}

    def on_withdrawn(self, _process, message, flow):
        self.owed.remove(Delivery(flow, message, ANYONE))

    def faults(self):
        """One line for each kind of fault and flow."""
        kinds = {
            'lost': self.owed,
            'late': self.overdue - self.owed,
            'duplicated': [one for one, count in self.received.items() if count > 1],
            'refused': [one for one in self.refused if one.message not in self.refusable],
            'never sent': [one for one in self.received if one[:2] not in self.known],
        }
        lines = []
        for kind, deliveries in kinds.items():
            for flow in sorted({one.flow for one in deliveries}):
                found = sorted(one for one in deliveries if one.flow == flow)
                lines.append(f'{flow}: {len(found)} {kind}, such as {found[0].message} for '
                             f'{found[0].receiver}')
        counts = self.counts()
        return lines + [f'{flow}: nothing arrived' for flow in counts if not counts[flow]]

    def counts(self):
        arrived = collections.Counter(one.flow for one in self.received)
        return {flow: arrived[flow] for flow in WORK + BROADCASTS + REPLIES}
