"""Runs many scenarios on one cluster, a step of each at a time, so that they share its restarts."""

import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor

from clients import Clients
from scenarios import RESTARTS, SHORT_TTL_MS, perform
from support.cluster import ERRORS
from support.http_api import Refused, call_api
from support.waiting import wait

MIRROR_POLICY = {'pattern': r'^mirrored\.', 'apply-to': 'queues',
                 'definition': {'ha-mode': 'all', 'ha-sync-mode': 'automatic'}}


class Lockstep:
    """`patience` is the number of seconds that a node may take to stop, start or synchronise."""

    def __init__(self, cluster, scenarios, patience):
        self.cluster, self.patience = cluster, patience
        self.connections = {number: cluster.connect(number) for number in cluster.addresses}
        self.running = [Clients(scenario, self.connections) for scenario in scenarios]

    def api(self, method, path, body=None):
        url = f'http://guest:guest@{self.cluster.addresses[2]}:{self.cluster.management}'
        return call_api(url, method, path, body)

    def rounds(self):
        """Yields the Clients that have just taken a step. The caller awaits their outcomes,
        clears their events, and may remove some from `running`."""
        if any(clients.scenario.kind == 'mirrored' for clients in self.running):
            self.api('PUT', 'policies/%2F/mirrored', MIRROR_POLICY)
        for clients in self.running:
            clients.declare()
        self.await_replicas()
        for phase, restart in enumerate([None, *RESTARTS]):
            if restart:
                self.restart(RESTARTS[restart])
                yield from self.take({clients: f'restarted {restart}' for clients in self.running})
            for index in itertools.count():
                steps = {clients: step for clients in self.running
                         for step in clients.scenario.phases[phase][index:index + 1]}
                if not steps:
                    break
                yield from self.take(steps)

    @staticmethod
    def take(steps):
        for clients, step in steps.items():
            perform(step, clients)
        yield list(steps)
        # No event tells that a message behind the head of its queue has expired.
        if any(step.endswith('expiring') for step in steps.values()):
            wait(2 * SHORT_TTL_MS / 1000)

    def stop(self, number):
        """Keeps reading, because a node that stops waits for its clients' connection.close-ok."""
        with ThreadPoolExecutor(1) as executor:
            stopped = executor.submit(self.cluster.stop, number, self.patience)
            with contextlib.suppress(*ERRORS):
                while not stopped.done():
                    self.connections[number].process_data_events(0.05)
            stopped.result()

    def restart(self, numbers):
        for number in numbers:
            self.stop(number)
        for number in reversed(numbers):
            self.cluster.start(number)
        self.cluster.await_ready(*numbers, seconds=self.patience)
        self.connections.update({number: self.cluster.connect(number) for number in numbers})
        self.await_replicas()

    def await_replicas(self):
        def replicas(queue):
            if 'synchronised_slave_nodes' in queue:
                return 1 + len(queue['synchronised_slave_nodes'] or [])
            return len(queue.get('online') or [])

        def complete():
            wait(0.2)  # The list is expensive.
            try:
                queues = self.api('GET', 'queues')
            except Refused:
                return False
            return all(replicas(queue) == self.cluster.size for queue in queues)
        self.cluster.await_that('every queue has all its replicas', complete, self.patience)
