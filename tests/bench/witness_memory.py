#!/usr/bin/python3
"""The peak resident memory of a witness beside two loaded data nodes, through a failover.

  tests/bench/witness_memory.py --broker-binary build/ringtail [--queues 500] [--seconds 20]

Fails if the peak is above 32 MiB.
"""

import pathlib
import sys
import time
from typing import Any

from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.ordered_load import OrderedLoad
from support.reshaped import Reshaped
from support.waiting import wait

WITNESS = 3
LIMIT_MIB = 32


class WithWitness(Reshaped):
    def shard_flags(self, number: int) -> list[str]:
        return ['--witness'] if number == WITNESS else list(super().shard_flags(number))

    def peak_mib(self, number: int) -> float:
        status = pathlib.Path(f'/proc/{self.processes[number].pid}/status').read_text('ascii')
        return int(status.split('VmHWM:')[1].split()[0]) / 1024


def the_witness_stays_small(arguments: Any) -> None:
    with WithWitness(arguments, 3) as cluster:
        def report(moment: str) -> None:
            print(f'{moment}: witness {cluster.peak_mib(WITNESS):.1f} MiB, '
                  f'data node {cluster.peak_mib(2):.1f} MiB')
        cluster.add(1, 2, 3)
        report('empty')
        cluster.set_policy('q', {'ha-mode': 'all'})
        queues = cluster.fill(1, 'q', arguments.queues)
        load = OrderedLoad(cluster, [2, 1], queues, tolerant=True)
        end = time.monotonic() + arguments.seconds
        while time.monotonic() < end:
            for path in ('overview', 'nodes', 'queues'):  # as an open management UI does
                cluster.api('GET', path, number=2)
            wait(1)
        report(f'{len(queues)} queues under load')
        cluster.kill(1)
        load.await_progress()
        cluster.add(1)
        cluster.await_in_sync(queues, 2)
        cluster.ctl(1, 'rebalance', 'all')
        load.check()
        report('after a failover and a rebalance')
        if cluster.peak_mib(WITNESS) > LIMIT_MIB:
            raise Wrong(f'the witness has used more than {LIMIT_MIB} MiB')


def add_options(parser: Any) -> None:
    parser.add_argument('--queues', type=int, default=500)
    parser.add_argument('--seconds', type=float, default=20)


if __name__ == '__main__':
    sys.exit(run_cases([the_witness_stays_small], arguments_of(__doc__, add_options)))
