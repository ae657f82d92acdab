#!/usr/bin/python3
"""What applications do with mirrored queues while masters die and policies change: they keep
deliveries to acknowledge later, get one message at a time, commit transactions.

  tests/cluster/applications.py --broker-binary build/ringtail [--rounds 2] [--only NAME] [--slow X]

They are connected to a node that lives, and so have nothing to notice: no channel is closed, what
was confirmed or committed is there once, what was acknowledged does not come back for ever. The
last line is `N passed, N failed`.
"""
# run_all: group=outages
import collections
import contextlib
import sys
import time

from support.checks import Wrong
from support.cluster import DURABLE, Worker, arguments_of, run_cases
from support.mirrored_load import Stream, check, declare, drained
from support.operated import Operated
from support.waiting import wait

HOME = 3  # where the applications are connected; nodes 1 and 2 die in turn
QUEUE = 'work'
ALL = '{"ha-mode":"all"}'


@contextlib.contextmanager
def started(arguments):
    with Operated(arguments.broker_binary, 3, arguments.slow, arguments.keep) as cluster:
        for number in cluster.addresses:
            cluster.start(number)
        cluster.await_ready()
        cluster.ctl(1, 'set_policy', 'ha', '.*', ALL)
        yield cluster


def masters_die(cluster, rounds, progress):
    """Each time the queue's master is on a node that dies then; `progress()` is a count that has to
    grow before and after."""
    def grows(what):
        count = progress()
        return cluster.await_that(what, lambda: progress() > count + 100)

    for victim in (1, 2) * rounds:
        cluster.ctl(HOME, 'await_online_synchronized_mirror', '-t', '30')
        if cluster.rows(HOME, 'name', 'master')[QUEUE] != [cluster.name(victim)]:
            cluster.ctl(HOME, 'transfer_queue', QUEUE, cluster.name(victim))
        grows('work goes on')
        cluster.kill(victim)
        grows('work goes on without node %d' % victim)
        cluster.start(victim)
        cluster.await_ready(victim)


class Application(Worker):
    """On one connection and one channel, that nobody has a reason to close."""

    def __init__(self, cluster, queue=QUEUE):
        super().__init__(cluster, HOME)
        self.queue, self.connections = queue, 0
        self.got = []  # number, whether it was marked as redelivered

    def work(self, connection):
        self.connections += 1
        if self.connections > 1:
            raise Wrong('%s has lost its connection or channel' % type(self).__name__)
        self.use(connection, connection.channel())

    def use(self, connection, channel):
        raise NotImplementedError

    def check_got(self, stream):
        """All that was confirmed came; what came unmarked had never come before, and in order."""
        missing = set(stream.confirmed) - {number for number, _ in self.got}
        if missing:
            raise Wrong('%d confirmed messages never came, one is %d' % (
                len(missing), min(missing)))
        seen, last = set(), 0
        for number, again in self.got:
            if not again and (number in seen or number < last):
                raise Wrong('%d came without a mark behind %d' % (number, last))
            last = last if again else number
            seen.add(number)


class Keeper(Application):
    """Keeps as many deliveries as it may have and acknowledges the older half of them at a time, so
    that tags of a former master are among what it says to the next."""

    def use(self, connection, channel):
        channel.basic_qos(prefetch_count=60)
        kept = collections.deque()

        def delivered(_channel, method, _properties, body):
            self.got.append((int(body), method.redelivered))
            kept.append(method.delivery_tag)
            if len(kept) == 60:
                acknowledge(30)

        def acknowledge(count):
            for _ in range(count - 10):
                tag = kept.popleft()
            channel.basic_ack(tag, multiple=True)
            for _ in range(10):
                channel.basic_ack(kept.popleft())

        channel.basic_consume(self.queue, delivered)
        while not self.ending.is_set():
            connection.process_data_events(0.05)
        connection.process_data_events(0.2)
        channel.basic_ack(0, multiple=True)


class Getter(Application):
    def use(self, connection, channel):
        while not self.ending.is_set():
            method, _, body = channel.basic_get(self.queue)
            if method is None:
                wait(0.005)
                continue
            self.got.append((int(body), method.redelivered))
            channel.basic_ack(method.delivery_tag)


class Committer(Application):
    """Ten messages a transaction."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.sent, self.confirmed, self.begins, self.longest = 0, [], [1], 0.0

    def use(self, connection, channel):
        channel.tx_select()
        while not self.ending.is_set():
            numbers = range(self.sent + 1, self.sent + 11)
            self.sent += 10
            for number in numbers:
                channel.basic_publish('', self.queue, str(number).encode(), DURABLE)
            begin = time.monotonic()
            channel.tx_commit()
            self.longest = max(self.longest, time.monotonic() - begin)
            self.confirmed.extend(numbers)


def consumed_through_failovers(arguments, kind, window):
    with started(arguments) as cluster:
        declare(cluster, 1, QUEUE, {})
        stream, application = Stream(cluster, HOME, QUEUE, window), kind(cluster)
        stream.start()
        application.start()
        masters_die(cluster, arguments.rounds, lambda: len(application.got))
        stream.finish()
        wanted = set(stream.confirmed)
        cluster.await_that('all has come', lambda: application.wrong or wanted <= {
            number for number, _ in list(application.got)})
        application.finish()
        application.check_got(stream)
        repeats = len(application.got) - len(dict(application.got))
        if repeats:
            raise Wrong('%d deliveries were repeated to a surviving client' % repeats)
        left = drained(cluster, HOME, QUEUE)
        if left:
            raise Wrong('%d messages were acknowledged and are there' % len(left))
        print('  longest gap in confirms %.0f ms, %d of %d deliveries marked' % (
            stream.longest * 1000, sum(again for _, again in application.got),
            len(application.got)))


def deliveries_are_kept_through_failovers(arguments):
    consumed_through_failovers(arguments, Keeper, 50)


def messages_are_got_through_failovers(arguments):
    consumed_through_failovers(arguments, Getter, 1)  # no more than it can get


def transactions_are_committed_through_failovers(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1, QUEUE, {})
        committer = Committer(cluster)
        committer.start()
        masters_die(cluster, arguments.rounds, lambda: len(committer.confirmed))
        committer.finish()
        check(drained(cluster, HOME, QUEUE), committer)
        print('  longest commit %.0f ms' % (committer.longest * 1000))


def policies_change_under_load(arguments):
    """Mirrors come and go, and in the end the queue has none; nobody who uses it notices."""
    with started(arguments) as cluster:
        declare(cluster, 1, QUEUE, {})
        stream, keeper = Stream(cluster, HOME, QUEUE), Keeper(cluster)
        stream.start()
        keeper.start()
        policies = (ALL, '{"ha-mode":"exactly","ha-params":2}',
                    '{"ha-mode":"nodes","ha-params":["%s"]}' % cluster.name(2), None,
                    '{"ha-mode":"nodes","ha-params":["%s","%s"]}' % (
                        cluster.name(1), cluster.name(3)))
        for at in range(5 * arguments.rounds):
            for policy in policies:
                if policy is None:
                    cluster.ctl(HOME, 'clear_policy', 'ha')
                else:
                    cluster.ctl(HOME, 'set_policy', 'ha', '.*', policy)
                wait(0.05 * (at % 5))
            count = len(keeper.got)
            cluster.await_that('work goes on', lambda c=count: len(keeper.got) > c + 100)
        cluster.ctl(1, 'set_policy', 'ha', '.*', ALL)
        cluster.await_that('all nodes have a copy', lambda: len(cluster.rows(
            1, 'name', 'synchronised_slave_nodes')[QUEUE][0].split(',')) == 2)
        stream.finish()
        wanted = set(stream.confirmed)
        cluster.await_that('all has come', lambda: keeper.wrong or wanted <= {
            number for number, _ in list(keeper.got)})
        keeper.finish()
        keeper.check_got(stream)
        if drained(cluster, HOME, QUEUE):
            raise Wrong('what was acknowledged is there again')
        print('  longest gap in confirms %.0f ms' % (stream.longest * 1000))


CASES = [deliveries_are_kept_through_failovers, messages_are_got_through_failovers,
         transactions_are_committed_through_failovers, policies_change_under_load]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
