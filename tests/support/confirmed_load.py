"""Publishers with confirms on every node, and the check that nothing confirmed is missing."""

import itertools

import pika

from support.checks import expect
from support.cluster import Worker
from support.replicated import body_of
from support.waiting import wait


class NumberedPublisher(Worker):
    def __init__(self, cluster, number, queue):
        super().__init__(cluster, number)
        self.queue, self.confirmed = queue, []
        self.numbers = itertools.count(number * 100_000_000)

    def work(self, connection):
        channel = connection.channel()
        channel.confirm_delivery()
        while not self.ending.is_set():
            one = next(self.numbers)
            channel.basic_publish('', self.queue, body_of(one),
                                  pika.BasicProperties(delivery_mode=2))
            self.confirmed.append(one)
            wait(0.01)  # limits the rate


class ConfirmedLoad:
    def __init__(self, cluster, queues):
        self.cluster, self.queues = cluster, queues
        for name, arguments in queues.items():
            cluster.declare(1, name, arguments)
        self.publishers = [NumberedPublisher(cluster, number, name)
                           for number in cluster.addresses for name in queues]
        for publisher in self.publishers:
            publisher.start()

    def await_progress(self):
        goals = [(one, len(one.confirmed) + 20) for one in self.publishers]
        self.cluster.await_that('confirms through every node',
                                lambda: all(len(one.confirmed) > goal for one, goal in goals), 40)

    def check(self):
        for publisher in self.publishers:
            publisher.finish()
        found = {name: self.cluster.drain(1, name) for name in self.queues}
        for publisher in self.publishers:
            confirmed = set(publisher.confirmed)
            expect([one for one in found[publisher.queue] if one in confirmed],
                   publisher.confirmed, publisher.queue)
        print('# %d confirmed messages' % sum(len(one.confirmed) for one in self.publishers))
