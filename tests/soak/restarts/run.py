#!/usr/bin/python3
"""Restarts each node by the manual's procedure, with a backlog and under Celery workers.

Fails if a task runs twice or is lost, a publish is nacked, a client of another node is
disconnected, the backlog changes, or 5% of it is copied. Prints the longest gaps between confirms
and between deliveries for clients of other nodes.
"""

import collections
import contextlib
import subprocess
import sys
import time
from pathlib import Path

from backlog import Backlog
from link_meter import LinkMeter
from load import PROBE_SECONDS, Probe, TaskSender, Workers, connect
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.replicated import QUORUM, Replicated
from support.waiting import poll, wait

KINDS = {'quorum': QUORUM, 'mirrored': {}}
POLICY = '{"ha-mode":"exactly","ha-params":3,"ha-min-in-sync":2}'
MAX_COPIED = 0.05
PATIENCE_SECONDS = 120
STEADY_SECONDS = 4

Phase = collections.namedtuple('Phase', 'name node start end link_bytes')


class Nodes(Replicated):
    def __init__(self, arguments):
        super().__init__(arguments, arguments.nodes)
        self.shards = arguments.shards

    def shard_flags(self, number):
        return ['--shards', str(self.shards)]

    def declare_spread(self, purpose, count):
        """Returns {queue: the node that declared it}. Each node gets both kinds."""
        homes = {f'{list(KINDS)[index % 2]}.{purpose}-{index}': index // 2 % self.size + 1
                 for index in range(count)}
        for node in self.addresses:
            with connect(self, node) as connection:
                channel = connection.channel()
                for queue in (queue for queue, home in homes.items() if home == node):
                    channel.queue_declare(queue, durable=True, auto_delete=False,
                                          arguments=KINDS[queue.partition('.')[0]])
        return homes

    def operate(self, node, *words):
        done = subprocess.run(
            [Path(self.binary).with_name('ringtailctl'), '--data-dir', self.data(node), *words,
             '-t', str(int(PATIENCE_SECONDS * self.slow))],
            capture_output=True, text=True, check=False)
        if done.returncode:
            raise Wrong(f'{words[0]} on node {node} failed: {done.stdout}{done.stderr}')

    def await_slowly(self, what, condition):
        """Polls rarely, to leave the CPU to the nodes."""
        if not poll(condition, PATIENCE_SECONDS * self.slow, 0.5):
            raise Wrong(f'timed out waiting until {what}')

    def await_in_sync(self):
        self.await_slowly('every queue has three replicas, all in sync', lambda: all(
            nodes.count('@') == 2
            for row in self.rows(1, 'name', 'slave_nodes', 'synchronised_slave_nodes').values()
            for nodes in row))


class Timeline:
    def __init__(self, meter):
        self.meter, self.phases = meter, []
        self.time, self.bytes = time.monotonic(), meter.total()

    def end_phase(self, name, node=None):
        """`node` is the one whose clients may be disturbed."""
        now, total = time.monotonic(), self.meter.total()
        self.phases.append(Phase(name, node, self.time, now, total - self.bytes))
        self.time, self.bytes = now, total

    def excuses(self, node, moment):
        return any(one.node == node and one.start <= moment <= one.end for one in self.phases)

    def link_bytes(self):
        """After the first phase: in all, and beyond that phase's steady rate."""
        steady, *rest = self.phases
        rate = steady.link_bytes / (steady.end - steady.start)
        return (sum(one.link_bytes for one in rest),
                sum(max(0, one.link_bytes - rate * (one.end - one.start)) for one in rest))

    def print_gaps(self, probes):
        """A gap belongs to the phase that contains its middle."""
        print(f'# Gaps include the {PROBE_SECONDS * 1000:.0f} ms between publishes.\n'
              '# phase      node  seconds  link MB  confirm gap ms  delivery gap ms')
        for phase in self.phases:
            confirm, delivery = (1000 * max(
                (end - start for probe in probes if probe.node != phase.node
                 for start, end in probe.gaps[event]
                 if phase.start <= (start + end) / 2 < phase.end), default=0)
                for event in ('confirm', 'delivery'))
            print(f'# {phase.name:10} {phase.node or "":>4} {phase.end - phase.start:8.1f}'
                  f' {phase.link_bytes / 1e6:8.1f} {confirm:15.0f} {delivery:16.0f}')


def await_confirms(cluster, clients):
    before = {client: len(client.confirmed) for client in clients}
    cluster.await_slowly('every publisher gets a confirm', lambda: all(
        len(client.confirmed) > count for client, count in before.items()))


def await_tasks(cluster, workers):
    before = len(workers.runs())
    cluster.await_slowly('every worker runs a task', lambda: {
        node for _, node in workers.runs()[before:]} == set(cluster.addresses))


def restart_in_turn(cluster, clients, timeline, down_seconds):
    wait(STEADY_SECONDS)
    timeline.end_phase('steady')
    for node in cluster.addresses:
        cluster.operate(node, 'await_node_may_stop')
        timeline.end_phase('check')
        cluster.operate(node, 'drain')
        cluster.operate(node, 'await_node_may_stop')
        timeline.end_phase('drain', node)
        cluster.stop(node, PATIENCE_SECONDS)
        wait(down_seconds)
        timeline.end_phase('stop', node)
        cluster.start(node)
        cluster.await_ready(node, seconds=PATIENCE_SECONDS)
        await_confirms(cluster, clients)
        timeline.end_phase('start', node)
    cluster.await_in_sync()
    timeline.end_phase('catch-up')
    cluster.operate(1, 'rebalance', 'all', '--masters-only')
    cluster.await_in_sync()
    timeline.end_phase('rebalance')


@contextlib.contextmanager
def running(clients):
    for client in clients:
        client.start()
    try:
        yield
    finally:
        for client in clients:
            client.ending.set()
    for client in clients:
        client.join(PATIENCE_SECONDS)
        if client.is_alive():
            raise Wrong(f'{client.name} hangs')


def delivery_faults(what, publishers, received):
    counts = collections.Counter(received)
    print(f'# {len(counts)} {what} arrived {len(received)} times')
    return {f'repeated {what}': [one for one, count in counts.items() if count > 1],
            f'lost {what}': [one for publisher in publishers for one in publisher.confirmed
                             if one not in counts],
            f'nacked {what}': [one for publisher in publishers for one in publisher.nacked]}


def run_under_load(cluster, meter, down_seconds):
    """Returns the timeline, and {kind of fault: its instances}."""
    queues = list(cluster.declare_spread('tasks', 2 * cluster.size))
    senders = [TaskSender(cluster, node, queues) for node in cluster.addresses]
    probes = [Probe(cluster, (home + index % 2) % cluster.size + 1, queue) for index, (queue, home)
              in enumerate(cluster.declare_spread('probe', 2 * cluster.size).items())]
    clients = senders + probes
    cluster.await_in_sync()
    with Workers(cluster, queues) as workers:
        with running(clients):
            await_tasks(cluster, workers)
            timeline = Timeline(meter)
            try:
                restart_in_turn(cluster, clients, timeline, down_seconds)
                await_tasks(cluster, workers)
            finally:
                timeline.print_gaps(probes)
        cluster.await_slowly('all tasks are acknowledged', lambda: all(
            cluster.queue(queue).get('messages') == 0 for queue in queues))
    return timeline, {
        **delivery_faults('tasks', senders, [task for task, _ in workers.runs()]),
        **delivery_faults('probes', probes, [one for probe in probes for one in probe.received]),
        'errors of clients of other nodes': [
            f'{client.name}: {error!r}' for client in clients for moment, error in client.errors
            if not timeline.excuses(client.node, moment)]}


def a_rolling_restart_repeats_no_work_and_copies_no_backlog(arguments):
    with Nodes(arguments) as cluster, LinkMeter(cluster) as meter:
        cluster.start_stopped()
        cluster.ctl(1, 'set_policy', 'mirrored', r'^mirrored\.', POLICY)
        backlog = Backlog(cluster, cluster.declare_spread('backlog', arguments.queues),
                          arguments.backlog_mb * 10**6, arguments.message_bytes)
        cluster.await_in_sync()
        backlog.fill()
        cluster.await_slowly('the meter has seen the backlog reach both mirrors',
                             lambda: meter.total() >= 2 * backlog.bytes)
        print(f'# {arguments.queues} queues hold {backlog.bytes / 1e6:.0f} MB', flush=True)
        timeline, faults = run_under_load(cluster, meter, arguments.down_seconds)
        total, copied = timeline.link_bytes()
        print(f'# The links carried {total / 1e6:.1f} MB. That is {copied / 1e6:.1f} MB, or '
              f'{copied / backlog.bytes:.1%} of the backlog, more than under the steady load.')
        faults['queues with a changed backlog'] = backlog.damaged_queues()
        complaints = [f'{len(found)} {kind}, such as {", ".join(found[:3])}'
                      for kind, found in faults.items() if found]
        if copied >= MAX_COPIED * backlog.bytes:
            complaints.append(f'{copied / backlog.bytes:.1%} of the backlog was copied')
        if complaints:
            raise Wrong('; '.join(complaints))


def add_options(parser):
    for name, default, text in (
            ('nodes', 5, 'nodes, at least 3'), ('shards', 1, 'shards per node'),
            ('queues', 1000, 'queues with a backlog'), ('backlog-mb', 2000, 'total backlog'),
            ('message-bytes', 32000, 'size of a message in the backlog'),
            ('down-seconds', 3, 'how long each node stays stopped')):
        parser.add_argument(f'--{name}', type=int, default=default, help=f'{text} ({default})')


if __name__ == '__main__':
    sys.exit(run_cases([a_rolling_restart_repeats_no_work_and_copies_no_backlog],
                       arguments_of(__doc__, add_options)))
