"""Publishers and a consumer on many queues, and the check that nothing is lost or reordered."""

import collections
import itertools
from typing import Any, Iterable

import pika

from support.checks import Wrong, expect
from support.cluster import DURABLE, ERRORS, Cluster, Worker
from support.replicated import body_of
from support.waiting import wait

NUMBERS_PER_PUBLISHER = 10_000_000


class CheckedWorker(Worker):
    """Unless `tolerant`, any error that the broker causes is a failure."""

    def __init__(self, cluster: Cluster, number: int, queues: list[str], tolerant: bool) -> None:
        super().__init__(cluster, number)
        self.queues, self.tolerant = queues, tolerant

    def work(self, connection: Any) -> None:
        try:
            self.use(connection)
        except ERRORS as error:
            if self.tolerant:
                raise
            raise Wrong(f'{type(self).__name__} on node {self.number}: {error!r}') from None

    def use(self, connection: Any) -> None:
        raise NotImplementedError


class RoundRobinPublisher(CheckedWorker):
    """Publishes rising numbers to its queues in turn. Without `confirms` it never waits."""

    serials = itertools.count(1)
    pause_s = 0.004  # after every fifth message, to limit the rate

    def __init__(self, cluster: Cluster, number: int, queues: list[str], tolerant: bool,
                 confirms: bool = True) -> None:
        super().__init__(cluster, number, queues, tolerant)
        self.confirms = confirms
        self.numbers = itertools.count(next(self.serials) % 99 * NUMBERS_PER_PUBLISHER)
        self.turns = itertools.cycle(queues)
        self.sent: dict[str, list[int]] = {queue: [] for queue in queues}

    def use(self, connection: Any) -> None:
        channel = connection.channel()
        if self.confirms:
            channel.confirm_delivery()
        while not self.ending.is_set():
            queue, number = next(self.turns), next(self.numbers)
            channel.basic_publish('', queue, body_of(number), DURABLE)
            self.sent[queue].append(number)
            if number % 5 == 0:
                wait(self.pause_s)


class RecordingConsumer(CheckedWorker):
    """Records the order of first deliveries. A repeated one must be marked as redelivered."""

    def __init__(self, cluster: Cluster, number: int, queues: list[str], tolerant: bool) -> None:
        super().__init__(cluster, number, queues, tolerant)
        self.received: dict[str, dict[int, None]] = collections.defaultdict(dict)
        # First seen as redeliveries after a reconnect. Newer messages can overtake these, because
        # the earlier connection held them until the master learned that it had closed.
        self.requeued: set[int] = set()
        self.connections = 0

    def use(self, connection: Any) -> None:
        self.connections += 1
        channel = connection.channel()
        channel.basic_qos(prefetch_count=50)
        cancelled: list[Any] = []
        channel.add_on_cancel_callback(cancelled.append)
        for queue in self.queues:
            channel.basic_consume(queue, self.record)
        while not self.ending.is_set():
            connection.process_data_events(0.05)
            if cancelled or channel.is_closed:
                raise pika.exceptions.ConsumerCancelled()

    def record(self, channel: Any, method: Any, _: Any, body: bytes) -> None:
        number, seen = int(body[1:10]), self.received[method.routing_key]
        expect(body, body_of(number), 'a body')
        if number in seen and not method.redelivered:
            raise Wrong(f'{method.routing_key}: {number} came again without the redelivered flag')
        if number not in seen and method.redelivered and self.connections > 1:
            self.requeued.add(number)
        seen[number] = None
        channel.basic_ack(method.delivery_tag)


class OrderedLoad:
    """A publisher with confirms on each of `nodes`, and a consumer of `consumed` on the first."""

    def __init__(self, cluster: Cluster, nodes: list[int], queues: list[str],
                 consumed: Iterable[str] | None = None, tolerant: bool = False) -> None:
        self.cluster, self.queues, self.node = cluster, queues, nodes[0]
        self.publishers = [RoundRobinPublisher(cluster, node, queues, tolerant) for node in nodes]
        self.consumer = RecordingConsumer(
            cluster, self.node, list(queues if consumed is None else consumed), tolerant)
        for worker in (*self.publishers, self.consumer):
            worker.start()

    def add_publisher_without_confirms(self, node: int, queues: list[str]) -> None:
        self.publishers.append(RoundRobinPublisher(self.cluster, node, queues, False, False))
        self.publishers[-1].start()

    def publish_to_each_queue_separately(self) -> None:
        """Adds publishers that an unreachable queue does not keep from the other queues."""
        for node in {one.number for one in self.publishers}:
            for queue in self.queues:
                self.publishers.append(RoundRobinPublisher(self.cluster, node, [queue], True))
                self.publishers[-1].pause_s = 0.1
                self.publishers[-1].start()

    def sent_to(self, queue: str) -> int:
        return sum(len(one.sent.get(queue, ())) for one in self.publishers)

    def await_progress(self, what: str = 'confirms', more: int = 1) -> float:
        """Every queue accepts so many further messages. Returns the seconds that took."""
        goals = {queue: self.sent_to(queue) + more for queue in self.queues}

        def reached() -> bool:
            for worker in (*self.publishers, self.consumer):
                if worker.wrong:
                    raise worker.wrong
            return all(self.sent_to(queue) >= goal for queue, goal in goals.items())
        return float(self.cluster.await_that(what, reached, 30))

    def await_deliveries(self, streams: list[tuple[str, list[int]]]) -> None:
        """Awaits the last message of each stream. The backlog grows with the length of the test,
        so every first delivery restarts the deadline."""
        received = self.consumer.received

        def complete() -> bool:
            return all(numbers[-1] in received[queue] for queue, numbers in streams if numbers)

        def delivered() -> int:
            return sum(len(received[queue]) for queue in self.queues)

        def await_more_than(count: int) -> None:
            self.cluster.await_that('the next message arrives',
                                    lambda: delivered() > count or complete(), 40)
        try:
            while not complete():
                await_more_than(delivered())
        except Wrong as error:
            missing = collections.Counter(queue for queue, numbers in streams for number in numbers
                                          if number not in received[queue])
            raise Wrong(str(error) + ''.join(
                f'; {queue}: {count} missing, {self.describe(queue)}'
                for queue, count in missing.items())) from None

    def describe(self, queue: str) -> str:
        """The broker's counts, which help to tell a stalled consumer from lost messages."""
        try:
            with self.cluster.connect(self.node) as connection:
                counts = connection.channel().queue_declare(queue, passive=True).method
        except ERRORS as error:
            return repr(error)
        return f'{counts.message_count} ready, {counts.consumer_count} consumers'

    def check(self, backlog: Iterable[int] = ()) -> None:
        """Ends the load. Each queue had `backlog` before the load began."""
        for publisher in self.publishers:
            publisher.finish()
        rest = RecordingConsumer(self.cluster, self.node, [
            queue for queue in self.queues if queue not in self.consumer.queues], True)
        rest.received = received = self.consumer.received
        rest.start()
        streams = [(queue, list(backlog)) for queue in self.queues]
        streams += [stream for one in self.publishers for stream in one.sent.items()]
        try:
            self.await_deliveries(streams)
        finally:
            self.consumer.finish()
            rest.finish()
        for queue, numbers in streams:
            wanted = set(numbers)
            found = [number for number in received[queue] if number in wanted]
            expect(sorted(wanted - set(found)), [], f'lost from {queue}')
            ordered = [number for number in found if number not in self.consumer.requeued]
            expect([pair for pair in itertools.pairwise(ordered) if pair[0] > pair[1]], [],
                   f'delivered out of order from {queue}')
        print(f'# {sum(len(numbers) for _, numbers in streams)} messages checked')
