#!/usr/bin/python3
"""Two data nodes and a witness lose nothing confirmed in a partition.

  tests/cluster/witness_cuts.py --broker-binary build/ringtail [--partitions N] [--slow X]

Three nodes have six directed links, and so 63 partitions. The first seven cut both directions;
the first three of those, which are the default, separate the data nodes.
"""
# run_all: group=outages

import itertools
import os
import sys
import time
from typing import Any

from support.cluster import arguments_of, run_cases
from support.http_api import call_api
from support.namespaces import INSIDE, CutCluster, in_a_namespace
from support.ordered_load import OrderedLoad

WITNESS = 3
MANAGEMENT_PORT = 15672
# Longer than a lease, the verdict on a silent node and an election together.
HOLD_SECONDS = 5
Links = frozenset[tuple[int, int]]


def both_ways(*pairs: tuple[int, int]) -> Links:
    return frozenset(link for a, b in pairs for link in ((a, b), (b, a)))


# Each leaves a data node that reaches another node, so queues must keep confirming.
SURVIVABLE = [both_ways((1, 2), (1, 3)), both_ways((1, 2), (2, 3)), both_ways((1, 2)),
              both_ways((1, 3), (2, 3)), both_ways((1, 3)), both_ways((2, 3))]


def partitions() -> list[Links]:
    links = sorted(both_ways((1, 2), (1, 3), (2, 3)))
    every = [frozenset(chosen) for size in range(len(links), 0, -1)
             for chosen in itertools.combinations(links, size)]
    return SURVIVABLE + [one for one in every if one not in SURVIVABLE]


def nothing_confirmed_is_lost(arguments: Any) -> None:
    with CutCluster(arguments) as cluster:
        for number in cluster.addresses:
            cluster.start(number, '--management-port', str(MANAGEMENT_PORT),
                          f'--witness={str(number == WITNESS).lower()}')
        cluster.await_ready()
        urls = [f'http://guest:guest@{address}:{MANAGEMENT_PORT}'
                for address in cluster.addresses.values()]
        url = urls[0]
        call_api(url, 'PUT', 'policies/%2F/all', {'pattern': '', 'definition': {'ha-mode': 'all'}})
        queues = [f'q{at}' for at in range(4)]
        for name in queues:
            call_api(url, 'PUT', 'queues/%2F/' + name, {'durable': True})

        def healed() -> bool:
            """Asks every node: one that was cut off answers from its old metadata at first."""
            return all(row['state'] == 'running' and len(row['synchronised_slave_nodes']) == 1
                       for each in urls for row in call_api(each, 'GET', 'queues'))
        load = OrderedLoad(cluster, [1, 2], queues, queues[:2], tolerant=True)
        load.publish_to_each_queue_separately()
        load.publishers[0].pause_s = load.publishers[1].pause_s = 0.1
        for links in partitions()[:arguments.partitions]:
            call_api(url, 'POST', 'rebalance/queues')  # both data nodes have masters
            for sender, receiver in links:
                cluster.cut(sender, receiver)
            until = time.monotonic() + HOLD_SECONDS
            if links in SURVIVABLE:
                took = load.await_progress(f'confirms without {sorted(links)}', 30)
                print(f'# without {sorted(links)}: confirms after {took:.1f} s')
            cluster.await_that('the partition lasts', lambda end=until: time.monotonic() > end)
            cluster.heal()
            load.await_progress(f'confirms after {sorted(links)}', 30)
            cluster.await_that(f'both replicas are in sync after {sorted(links)}', healed, 40)
        load.check()


if __name__ == '__main__':
    PARSED = arguments_of(
        __doc__, lambda parser: parser.add_argument('--partitions', type=int, default=3))
    if not os.environ.get(INSIDE):
        in_a_namespace()
        print('skip: no network namespaces here\n0 passed, 0 failed, 1 skipped')
        sys.exit(0)
    sys.exit(run_cases([nothing_confirmed_is_lost], PARSED))
