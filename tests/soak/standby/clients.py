"""Clients that know what they were promised."""

import contextlib
import dataclasses
import itertools
import random
import struct
import threading
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pika import spec

from support.checks import Wrong, expect
from support.migrating import BulkClient, Message, encode
from support.sites import Site, now_ms

PERSISTENT = encode()
BATCH = 2000


class Delivery(NamedTuple):
    tag: int
    redelivered: bool
    number: int


def message(queue: str, number: int, size: int = 1024) -> Message:
    """Its body cannot be compressed."""
    return Message('', queue, PERSISTENT, struct.pack('>Q', number) + random.randbytes(size - 8))


class Client(BulkClient):
    def __enter__(self) -> 'Client':
        return self

    def fill(self, queue: str, numbers: range, size: int = 1024) -> None:
        for at in range(0, len(numbers), BATCH):
            self.publish(message(queue, number, size) for number in numbers[at:at + BATCH])

    def length(self, queue: str) -> int:
        return int(self.call(spec.Queue.Declare(queue=queue, passive=True)).message_count)

    def get(self, queue: str) -> Delivery | None:
        reply = self.call(spec.Basic.Get(queue=queue))
        if isinstance(reply, spec.Basic.GetEmpty):
            return None
        return Delivery(reply.delivery_tag, reply.redelivered, self._number())

    def consume(self, queue: str, no_ack: bool = False) -> Iterator[Delivery]:
        """Nothing but acknowledgements may be sent afterwards."""
        self.call(spec.Basic.Consume(queue=queue, consumer_tag='c', no_ack=no_ack))
        while True:
            method = self.frame()
            expect(method[:4], struct.pack('>HH', 60, 60), 'the method of a delivery')
            tag, redelivered = struct.unpack_from('>Q?', method, 6)
            yield Delivery(tag, redelivered, self._number())

    def acknowledge(self, tags: Iterable[int]) -> None:
        self.socket.sendall(b''.join(struct.pack('>BHIHHQ?B', 1, 1, 13, 60, 80, tag, False, 0xce)
                                     for tag in tags))

    def _number(self) -> int:
        self.frame()
        return int(struct.unpack_from('>Q', self.frame())[0])


def drain(site: Site, queue: str) -> list[Delivery]:
    with Client(site, 1) as client:
        length = client.length(queue)
        found = list(itertools.islice(client.consume(queue, no_ack=True), length))
    with Client(site, 1) as client:
        expect(client.get(queue), None, f'what is left in {queue}')
    return found


class Application(threading.Thread):
    """Works at whichever of the sites serves it, until the context ends."""

    def __init__(self, sites: list[Site], pause_s: float) -> None:
        super().__init__(daemon=True)
        self.steps = 0
        self._sites, self._pause_s = sites, pause_s
        self._ending = threading.Event()

    def __enter__(self) -> 'Application':
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        self.join()

    def run(self) -> None:
        for site in itertools.cycle(self._sites):
            with contextlib.suppress(Wrong, OSError), Client(site, random.randint(1, 3)) as client:
                held: list[Delivery] = []
                while not self._ending.wait(self._pause_s):
                    self.step(client, held)
                    self.steps += 1
            if self._ending.wait(0.02):
                return

    def step(self, client: Client, held: list[Delivery]) -> None:
        """`held` is for the connection's unacknowledged deliveries."""
        raise NotImplementedError


def await_steps(site: Site, applications: Iterable[Application], count: int = 5) -> None:
    starts = [(one, one.steps) for one in applications]
    for done in range(count):
        site.await_that('all clients make progress',
                        lambda: all(one.steps > start + done for one, start in starts), 60)


@dataclasses.dataclass
class Fate:
    """Each time is one by which the event had certainly happened."""
    confirmed_ms: int | None = None
    was_delivered: bool = False
    may_be_acknowledged: bool = False
    acknowledged_ms: int | None = None


class Bookkeeper(Application):
    """Publishes to one queue, acknowledges out of order, and records each message's fate."""

    def __init__(self, sites: list[Site], queue: str) -> None:
        super().__init__(sites, 0.05)
        self.queue = queue
        self.fates: list[Fate] = []
        self.confirm_times_ms: list[int] = []
        self.repeated: list[int] = []

    def step(self, client: Client, held: list[Delivery]) -> None:
        for _ in range(8):
            if delivery := client.get(self.queue):
                fate = self.fates[delivery.number]
                if fate.acknowledged_ms:
                    self.repeated.append(delivery.number)
                fate.was_delivered, fate.may_be_acknowledged = True, False
                held.append(delivery)
        random.shuffle(held)
        done = [held.pop() for _ in range(len(held) // 8)]
        for one in done:
            self.fates[one.number].may_be_acknowledged = True
        client.acknowledge(one.tag for one in done)
        numbers = range(len(self.fates), len(self.fates) + 10)
        self.fates += [Fate() for _ in numbers]
        # The confirms show that the queue has also had the acknowledgements before them.
        client.fill(self.queue, numbers)
        self.confirm_times_ms.append(time_ms := now_ms())
        for number in numbers:
            self.fates[number].confirmed_ms = time_ms
        for one in done:
            self.fates[one.number].acknowledged_ms = time_ms

    def check(self, site: Site, complete_ms: int) -> int:
        """Empties the queue. Returns the number of messages that had to be there, or gone."""
        def is_covered(time_ms: int | None) -> bool:
            return time_ms is not None and time_ms < complete_ms

        found = drain(site, self.queue)
        numbers = [one.number for one in found]
        present = {number for number, fate in enumerate(self.fates)
                   if is_covered(fate.confirmed_ms) and not fate.may_be_acknowledged}
        gone = {number for number, fate in enumerate(self.fates)
                if is_covered(fate.acknowledged_ms)}
        faults = {
            'missing': sorted(present.difference(numbers)),
            'back after their acknowledgement': sorted(gone.intersection(numbers)) + self.repeated,
            'out of order': [later for one, later in itertools.pairwise(numbers) if later <= one],
            'not marked redelivered': [one.number for one in found if not one.redelivered
                                       and self.fates[one.number].was_delivered]}
        for fault, wrong in faults.items():
            expect(wrong, [], f'messages of {self.queue} that are {fault}')
        expect((bool(present), bool(gone)), (True, True), 'whether there was anything to check')
        return len(present) + len(gone)


class Republisher(Application):
    """Moves tokens from `work` to a queue that expires them, or to a delayed exchange. Both lead
    back to `work`."""

    ROUTES = [('', 'retry', PERSISTENT), ('later', 'work', encode(headers={'x-delay': 300}))]

    def __init__(self, sites: list[Site]) -> None:
        super().__init__(sites, 0.005)
        self.moves = 0

    def step(self, client: Client, held: list[Delivery]) -> None:
        taken = [one for _ in range(20) if (one := client.get('work'))]
        client.publish(Message(*random.choice(self.ROUTES), struct.pack('>Q', one.number))
                       for one in taken)
        client.acknowledge(one.tag for one in taken)
        self.moves += len(taken)
