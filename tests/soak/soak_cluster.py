"""Nodes in network namespaces, with all protocols, their own clocks and a changing membership."""

import glob
import pathlib
import shutil
import socket
import time

from support.checks import Wrong
from support.http_api import Refused, call_api
from support.namespaces import CutCluster
from support.operated import Operated
from support.protocols import LISTENER_KEYS
from support.waiting import wait

PORTS = {'amqp': 5672, 'mqtt': 1883, 'stomp': 61613}
# A client gives up on a node after this time, and tries the next one.
CLIENT_TIMEOUT_S = 2.5
# A queue's name selects its policy.
POLICIES = {'all': {'ha-mode': 'all'}, 'two': {'ha-mode': 'exactly', 'ha-params': 2}}


def faketime_library():
    found = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
    if not found:
        raise Wrong("libfaketime is not installed: run 'tools/deps.sh soak'")
    return found[0]


class SoakCluster(CutCluster, Operated):
    """Has one address more than members, for a node that replaces another. A node runs the program
    that `binary` names when it starts."""
    management = 15672

    def __init__(self, arguments):
        super().__init__(arguments, arguments.nodes + 1)
        self.shards = arguments.shards
        self.clock_offsets_s = {}
        self.set_members(range(1, arguments.nodes + 1))

    def set_members(self, numbers):
        self.members = sorted(numbers)
        lines = ['loopback_users.guest = false']
        lines += ['%s = %d' % (LISTENER_KEYS[name], PORTS[name]) for name in ('mqtt', 'stomp')]
        lines += ['cluster_formation.classic_config.nodes.%d = %s' % (number, self.name(number))
                  for number in self.members]
        with open(self.path('cluster.conf'), 'w', encoding='ascii') as out:
            out.write('\n'.join(lines) + '\n')

    def others(self, number):
        return [other for other in self.members if other != number]

    def shard_flags(self, number):
        return ['--shards', str(self.shards or 1 + number % 3)]

    def command(self, number):
        offset = self.clock_offsets_s.get(number)
        clock = ['env', 'LD_PRELOAD=' + faketime_library(), 'FAKETIME=%+d' % offset,
                 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'NO_FAKE_STAT=1'] if offset else []
        *namespace, program = super().command(number)
        return [*namespace, *clock, program]

    def start_stopped(self):
        for number in self.members:
            if self.processes.get(number) is None:
                self.start(number)
        self.await_ready(*self.members, seconds=60)

    def form(self):
        self.start_stopped()
        for name, definition in POLICIES.items():
            self.api(self.members[0], 'PUT', 'policies/%2F/' + name,
                     {'pattern': r'\.%s\.' % name, 'definition': definition})

    def wipe(self, number):
        shutil.rmtree(self.path('data%d' % number))

    def all_logs(self):
        """Of every node, since its first start."""
        return ''.join(pathlib.Path(self.path('log%d' % number)).read_text(errors='replace')
                       for number in list(self.processes))

    def hold(self, seconds):
        """Lets a fault last, and notices a node that ends meanwhile."""
        until = time.monotonic() + seconds
        self.await_that('time passes', lambda: time.monotonic() > until, seconds / self.slow + 60)

    def dial(self, number, protocol):
        connection = socket.create_connection((self.addresses[number], PORTS[protocol]),
                                              CLIENT_TIMEOUT_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def api(self, number, method, path, body=None, timeout=30):
        return call_api('http://guest:guest@%s:%d' % (self.addresses[number], self.management),
                        method, path, body, timeout)

    def run_ctl(self, number, *words, code=0):
        return self.ctl(number, *words, code=code, local=True)

    def wanted_replicas(self, queue):
        if queue['exclusive']:
            return 1
        if queue.get('policy') in POLICIES:
            wanted = POLICIES[queue['policy']].get('ha-params', len(self.members))
        else:
            wanted = 3 if queue['type'] == 'quorum' or 'mqtt' in queue['name'] else 1
        return min(wanted, len(self.members))

    def unhealthy(self):
        """Describes something that has not recovered yet, or returns None."""
        for number in self.members:
            try:
                nodes, queues = (self.api(number, 'GET', path) for path in ('nodes', 'queues'))
            except (OSError, Refused) as error:
                return 'node %d: %s' % (number, error)
            if sum(node['running'] for node in nodes) != len(self.members):
                return 'node %d does not see all nodes running' % number
            for queue in queues:
                if queue.get('trouble'):
                    return 'node %d lists %s as %s' % (number, queue['name'], queue['trouble'])
                mirrors, in_sync = (queue.get(key, []) for key in (
                    'slave_nodes', 'synchronised_slave_nodes'))
                if (queue.get('state') != 'running' or len(in_sync) < len(mirrors)
                        or len(in_sync) + 1 < self.wanted_replicas(queue)):
                    return 'node %d lists %s as %s on %s, with mirrors %s and %s in sync' % (
                        number, queue['name'], queue.get('state'), queue.get('node'), mirrors,
                        in_sync)
        return None

    def await_none(self, what, obstacle, seconds=60):
        """Waits until `obstacle()` is empty, and reports its last value otherwise."""
        found = None

        def gone():
            nonlocal found
            found = obstacle()
            if found:
                wait(0.3)
            return not found
        try:
            self.await_that(what, gone, seconds)
        except Wrong as error:
            raise Wrong('%s (%s)' % (error, found)) from None

    def await_healthy(self):
        self.await_none('the cluster heals', self.unhealthy)
