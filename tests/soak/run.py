#!/usr/bin/python3
"""Runs every feature at once on real nodes, under random faults or through an upgrade, and checks
that nothing confirmed is gone without a true reason.

  tests/soak/run.py --broker-binary build/ringtail [--seconds N] [--seed N] [--old-binary PATH]

The seed fixes the faults and the clients' choices, but not their timing. With --old-binary, a
cluster of that release is upgraded, rolled back and upgraded again before the faults begin.
"""

import contextlib
import os
import random
import sys
import time

import lifetime_features  # noqa: F401
import message_features  # noqa: F401
import protocol_features  # noqa: F401
from faults import FAULTS, restart_node
from ledger import Ledger, note
from soak_cluster import SoakCluster
from workload import FEATURES, Workload
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.namespaces import INSIDE, in_a_namespace


class Run:
    def __init__(self, arguments, cluster):
        self.arguments, self.cluster, self.ledger = arguments, cluster, Ledger()
        self.chance = random.Random(arguments.seed)
        self.workload = Workload(cluster, self.ledger, arguments.seed, 1 / arguments.rate)

    def recover(self):
        self.cluster.start_stopped()
        self.cluster.await_healthy()
        self.ledger.healed()
        self.workload.await_progress()

    def inject_faults(self):
        """Every fault occurs once before any is repeated."""
        names = [name for name in self.arguments.faults if FAULTS[name][1] <= self.arguments.nodes]
        expect(bool(names), True, 'a fault that suits %d nodes' % self.arguments.nodes)
        until, remaining = time.monotonic() + self.arguments.seconds, []
        while time.monotonic() < until and not self.ledger.violations:
            remaining = remaining or self.chance.sample(names, len(names))
            name = remaining.pop()
            note(name)
            FAULTS[name][0](self)
            self.recover()


@contextlib.contextmanager
def audited(arguments):
    note('seed %d' % arguments.seed)
    with SoakCluster(arguments) as cluster:
        run = Run(arguments, cluster)
        try:
            yield run
            run.workload.finish()
        finally:
            run.workload.ending.set()
        if run.ledger.violations:
            raise Wrong('%d violations with seed %d, the first: %s' % (
                len(run.ledger.violations), arguments.seed, run.ledger.violations[0]))


def random_faults_remove_nothing_without_a_reason(arguments):
    with audited(arguments) as run:
        if arguments.clock_skew:
            offsets = [-arguments.clock_skew, 0, arguments.clock_skew]
            run.chance.shuffle(offsets)
            run.cluster.clock_offsets_s = {n: offsets[n % 3] for n in run.cluster.addresses}
            note('clock offsets in seconds: %s' % run.cluster.clock_offsets_s)
        run.cluster.form()
        run.workload.add(arguments.features)
        run.recover()
        run.inject_faults()


def install(run, binary, refuses_flags):
    cluster = run.cluster
    cluster.binary = binary
    order = run.chance.sample(cluster.members, len(cluster.members))
    for number in order:
        note('node %d restarts with %s' % (number, binary))
        restart_node(run, number)
        run.recover()
        if refuses_flags and number != order[-1]:
            refusal = cluster.run_ctl(number, 'enable_feature_flag', 'all', code=69)
            expect(cluster.name(order[-1]) in refusal, True, refusal)


def upgrade_and_rollback_remove_nothing(arguments):
    old, new = os.path.abspath(arguments.old_binary), arguments.broker_binary
    later = [name for name in arguments.features if FEATURES[name][0].needs_flag]
    with audited(arguments) as run:
        run.cluster.binary = old
        run.cluster.form()
        run.workload.add([name for name in arguments.features if name not in later])
        run.recover()
        for binary in (new, old, new):
            install(run, binary, refuses_flags=binary == new)
        note('enable_feature_flag all')
        run.cluster.run_ctl(1, 'enable_feature_flag', 'all')
        expect('disabled' in run.cluster.run_ctl(2, 'list_feature_flags'), False, 'a disabled flag')
        run.cluster.run_ctl(1, 'rebalance', 'all')
        run.workload.add(later)
        run.recover()
        run.inject_faults()


def add_options(parser):
    parser.add_argument('--old-binary', help='the ringtail of the release to upgrade from')
    parser.add_argument('--seconds', type=float, default=300, help='how long to inject faults')
    parser.add_argument('--seed', type=int, default=random.randrange(1_000_000))
    parser.add_argument('--nodes', type=int, default=3, choices=(1, 3, 5))
    parser.add_argument('--shards', type=int, help='of each node; by default they have 1 to 3')
    parser.add_argument('--rate', type=float, default=10, help='steps of each client per second')
    parser.add_argument('--clock-skew', type=int, default=0, metavar='SECONDS',
                        help="sets the nodes' clocks this far apart")
    for name, table in (('--features', FEATURES), ('--faults', FAULTS)):
        parser.add_argument(name, nargs='+', choices=table, default=list(table), metavar='NAME',
                            help='by default all: ' + ', '.join(table))


if __name__ == '__main__':
    PARSED = arguments_of(__doc__, add_options)
    if PARSED.old_binary and (PARSED.clock_skew or PARSED.nodes == 1):
        sys.exit('--old-binary needs at least three nodes and no --clock-skew')
    if not os.environ.get(INSIDE):
        in_a_namespace()
        sys.exit('cannot create a network namespace: run this as root, or allow user namespaces')
    sys.exit(run_cases([upgrade_and_rollback_remove_nothing if PARSED.old_binary else
                        random_faults_remove_nothing_without_a_reason], PARSED))
