"""The rows of the table. Each round declares new queues, and impairs one host under load."""

import contextlib
import json
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from .brokers import OnHosts, RingtailOnHosts
from .hosts import SYNC_MS
from comparison.workloads import Figures, Run, Workload
from support.checks import Wrong
from support.processes import end
from support.waiting import wait

MASTER, MIRROR, OTHER = 1, 2, 3
PACED_PER_S = 500
PACED = f'--rate {PACED_PER_S} --confirm 10000'
# The impairment begins after ONSET_S of load. Latencies count from ADAPT_S later, gaps throughout.
ONSET_S = 0.5
ADAPT_S = 1.0
# A classic queue judges its mirrors by its own messages, so many queues take longer to adapt.
ADAPT_MESSAGES = 8
# A classic queue's master leaves a disk that has been slow for so long.
HANDOVER_S = 3.0
WARMUP_S = 0.5
# These hosts' disks stall one after another.
STALLING = (MASTER, MASTER, MIRROR, MASTER, OTHER, MASTER)
STALL_S = 0.5
STALL_INTERVAL_S = 2.0

Report = dict[str, Any]
Impairment = Callable[[OnHosts, int], None]


def nothing(*_: object) -> None:
    """The impairment of a healthy cluster."""


def slow_disk(broker: OnHosts, number: int) -> None:
    broker.hosts.set_sync(number, 50)


def stall_disks(broker: OnHosts, _: int) -> None:
    for number in STALLING:
        broker.hosts.set_sync(number, 100)
        wait(STALL_S)
        broker.hosts.set_sync(number, SYNC_MS)
        wait(STALL_INTERVAL_S - STALL_S)


def distant(broker: OnHosts, number: int) -> None:
    broker.hosts.set_round_trip(number, 20)


def freeze(seconds: float, broker: OnHosts, number: int) -> None:
    broker.freeze(number)
    wait(seconds)
    broker.thaw(number)


def kill(broker: OnHosts, number: int) -> None:
    broker.kill(number)


@dataclass(frozen=True)
class Condition:
    name: str
    title: str
    host: int
    impair: Impairment
    # How long a fault lasts. None for a lasting impairment, whose latency and rate are measured.
    outage_s: float | None = None


CONDITIONS = [
    Condition('healthy', 'Healthy', MIRROR, nothing),
    Condition('mirror-disk', 'One mirror syncs in 50 ms', MIRROR, slow_disk),
    Condition('master-disk', 'The master syncs in 50 ms', MASTER, slow_disk),
    Condition('disk-stalls', 'Disks stall in turn for 0.5 s', MASTER, stall_disks,
              len(STALLING) * STALL_INTERVAL_S),
    Condition('mirror-distant', 'One mirror is 20 ms away', MIRROR, distant),
    Condition('mirror-frozen-1', 'One mirror is frozen for 1 s', MIRROR, partial(freeze, 1), 1),
    Condition('mirror-frozen-5', 'One mirror is frozen for 5 s', MIRROR, partial(freeze, 5), 5),
    Condition('mirror-killed', 'One mirror is killed', MIRROR, kill, 0),
    Condition('master-frozen', 'The master is frozen for 10 s', MASTER, partial(freeze, 10), 10),
    Condition('master-killed', 'The master is killed', MASTER, kill, 0),
]


@dataclass(frozen=True)
class Scenario:
    condition: Condition
    queues: int
    leader: str  # the role of the Raft leader's node: master, impaired or other

    def workload(self) -> Workload:
        return Workload(self.condition.name, self.condition.title, self.rounds)

    def rounds(self, run: Run) -> Iterator[Figures]:
        measure = self.steady if self.condition.outage_s is None else self.outage
        if self.condition.impair is stall_disks:
            measure = self.stalls
        for _ in range(run.rounds):
            with self.prepared(run):
                figures = measure(run)
            yield figures

    @contextlib.contextmanager
    def prepared(self, run: Run) -> Iterator[None]:
        broker = run.broker
        leader = {'master': MASTER, 'impaired': self.condition.host, 'other': OTHER}[self.leader]
        broker.hosts.restore()  # a failed round leaves its impairment behind
        if isinstance(broker, RingtailOnHosts):
            broker.arrange_raft_leader(leader)
        with run.queues(self.queues) as names:
            broker.await_placement(names, MASTER)
            if isinstance(broker, RingtailOnHosts):
                broker.check_raft_leader(leader)
            yield
            broker.hosts.restore()
            if broker.processes[self.condition.host] is None:
                broker.restart(self.condition.host)
            broker.await_one()

    def steady(self, run: Run) -> Figures:
        adapt_s = ADAPT_S
        if isinstance(run.broker, RingtailOnHosts) and run.broker.policy:
            adapt_s = max(ADAPT_S, ADAPT_MESSAGES * self.queues / PACED_PER_S)
            if self.condition.host == MASTER:
                adapt_s += HANDOVER_S
        paced = self.load(run, MASTER, PACED, ONSET_S + adapt_s, self.condition.impair)
        latency = paced['confirm_latency_ms']
        if latency['samples'] == 0:
            raise Wrong('no confirm arrived after the warm-up')
        saturated = self.load(run, MASTER, '--confirm 1000', WARMUP_S, nothing)
        return {'p50_ms': latency['p50'], 'p99_ms': latency['p99'],
                'gap_ms': paced['longest_confirm_gap_ms'],
                'window_per_s': saturated['confirm_rate']}

    def outage(self, run: Run) -> Figures:
        client = OTHER if self.condition.host == MASTER else MASTER
        report = self.load(run, client, PACED, 0, self.condition.impair,
                           ONSET_S + self.condition.outage_s)
        figures = {'gap_ms': report['longest_confirm_gap_ms'],
                   'delivery_gap_ms': report['longest_delivery_gap_ms']}
        if self.queues > 1:  # one queue's confirms hide another's gap
            figures['max_ms'] = report['confirm_latency_ms']['max']
        return figures

    def stalls(self, run: Run) -> Figures:
        """The consumer asks to be cancelled whenever its queue gets a new master."""
        flags = PACED + ' --consumer-arg x-cancel-on-ha-failover=true'
        report = self.load(run, MASTER, flags, 0, self.condition.impair,
                           ONSET_S + self.condition.outage_s)
        figures = {'p99_ms': report['confirm_latency_ms']['p99'],
                   'gap_ms': report['longest_confirm_gap_ms'], 'cancels': report['cancels']}
        if isinstance(run.broker, RingtailOnHosts):
            figures['master_moves'] = run.broker.master_moves()
        return figures

    def load(self, run: Run, host: int, flags: str, warmup_s: float, impair: Impairment,
             extra_s: float = 0) -> Report:
        """One publisher and one consumer on that host. A lost or refused message fails it."""
        broker = run.broker
        flags += (f' --uri {broker.endpoint(host)} --queue {run.queue} --queues {self.queues}'
                  ' --existing --persistent --size 1024 --prefetch 1000 --resubscribe --json'
                  f' --allow duplicated,reordered --drain 30 --interval {ONSET_S}'
                  f' --warmup {warmup_s:f} --duration {warmup_s + extra_s + run.seconds:f}')
        process = subprocess.Popen([*broker.hosts.enter(host), run.perf_binary, *flags.split()],
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, bufsize=0)
        try:
            first_line = process.stderr.readline()
            if b'published' in first_line:  # a progress line, ONSET_S after the first message
                impair(broker, self.condition.host)
            output, errors = process.communicate()
        finally:
            end(process)
        if b'published' not in first_line or not output.startswith(b'{'):
            raise Wrong('ringtail-perf failed: ' + (first_line + errors[-500:]).decode())
        report: Report = json.loads(output)
        if not report['passed']:
            raise Wrong('; '.join(report['failures'][:3]))
        if report['nacked']:
            raise Wrong(f'{report["nacked"]} messages were refused')
        return report
