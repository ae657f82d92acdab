#!/usr/bin/python3
"""Rebalancing, zones and decommissioning on real clusters under load.

  tests/cluster/moves.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]
"""
# run_all: group=outages

import json
import sys
from typing import Any

from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.fixtures import unpack
from support.ordered_load import OrderedLoad
from support.replicated import MIRRORED, QUORUM
from support.reshaped import Reshaped, expect_in

PAIR = {'ha-mode': 'exactly', 'ha-params': 2}
MANUAL_PAIR = {**PAIR, 'ha-sync-mode': 'manual'}
BACKLOG = range(20)  # the first is a large message


def follow(cluster: Reshaped, words: list[str], path: str, limit: int,
           wanted: dict[str, int]) -> str:
    """Runs a command that moves queues, and watches the throttle and each queue's redundancy."""
    with cluster.spawn_ctl(*words, '--concurrency', str(limit)) as command:
        def finished() -> bool:
            running = cluster.api('GET', path)['running']
            if len(running) > limit:
                raise Wrong(f'more than {limit} moves at once: {running}')
            for name, nodes in cluster.replicas().items():
                if len(nodes) < wanted.get(name, 0):
                    raise Wrong(f'{name} has replicas on {nodes} only')
            return command.poll() is not None
        try:
            cluster.await_that(words[0], finished, 60)
        finally:
            command.kill()
        text = command.communicate()[0]
    expect(command.returncode, 0, text)
    return text


def a_fourth_node_gets_its_share(arguments: Any) -> None:
    with Reshaped(arguments, 4) as cluster:
        cluster.add(1, 2, 3)
        cluster.set_policy('pair', PAIR)
        cluster.set_policy('manual', MANUAL_PAIR)
        pairs = cluster.fill(1, 'pair', 28, BACKLOG) + cluster.fill(2, 'manual', 16, BACKLOG)
        quorum = cluster.fill(1, 'quorum', 16, BACKLOG, QUORUM)
        load = OrderedLoad(cluster, [2, 3], pairs + quorum, (pairs + quorum)[::2])
        cluster.add(4)
        expect_in('still unevenly placed', cluster.ctl(1, 'rebalance', 'all', '--masters-only'))
        expect([nodes for nodes in cluster.replicas().values() if 4 in nodes], [], 'on node 4')
        expect_in('not from 1 to 64',
                  cluster.ctl(1, 'rebalance', 'all', '--concurrency', '65', code=69))

        wanted = {**dict.fromkeys(pairs, 2), **dict.fromkeys(quorum, 3)}
        text = follow(cluster, ['rebalance', 'all'], 'rebalance/queues', 2, wanted)
        expect_in('queues moved', text)
        cluster.expect_even([1, 2, 3, 4])
        placed = cluster.replicas()
        expect({name: len(nodes) for name, nodes in placed.items()}, wanted, 'replicas')
        cluster.ctl(4, 'rebalance', 'all')
        expect(cluster.replicas(), placed, 'after a second rebalance')
        load.await_progress()
        load.check(BACKLOG)


def a_rebalance_survives_cancelling_and_a_failing_target(arguments: Any) -> None:
    with Reshaped(arguments, 3) as cluster:
        cluster.add(1, 2)
        cluster.set_policy('pair', MANUAL_PAIR)
        queues = cluster.fill(1, 'pair', 30, BACKLOG)
        load = OrderedLoad(cluster, [1, 2], queues, [])
        cluster.add(3)
        for interrupt in (lambda: cluster.api('DELETE', 'rebalance/queues'),
                          lambda: cluster.kill(3)):
            rows = cluster.api('POST', 'rebalance/queues', {'concurrency': 1})
            interrupt()
            expect(sum(row['pending_moves'] for row in rows) > 0, True, 'moves were under way')
            cluster.await_that('the moves end', lambda: cluster.api('GET', 'rebalance/queues') == {
                'running': [], 'waiting': 0})
        cluster.ctl(1, 'rebalance', 'all', '--cancel')
        cluster.add(3)
        for name in queues:  # mirrors that replaced those of node 3 wait for this
            cluster.api('POST', f'queues/%2F/{name}/actions', {'action': 'sync'})
        cluster.await_in_sync(queues, 2)
        cluster.ctl(2, 'rebalance', 'all')
        cluster.expect_even([1, 2, 3])
        load.check(BACKLOG)


def replicas_are_spread_across_zones(arguments: Any) -> None:
    zones = {1: 'east', 2: 'east', 3: 'west', 4: 'west'}
    with Reshaped(arguments, 4, {node: f'node_tags.zone = {zone}'
                                 for node, zone in zones.items()}) as cluster:
        def in_one_zone() -> list[str]:
            return [name for name, nodes in cluster.replicas().items()
                    if {zones[node] for node in nodes} != {'east', 'west'}]
        cluster.add(1, 2)
        cluster.set_policy('pair', PAIR)
        early = cluster.fill(1, 'pair-early', 12, BACKLOG)
        cluster.add(3, 4)
        cluster.fill(3, 'pair-late', 8)
        expect(sorted(in_one_zone()), sorted(early), 'queues in one zone')
        cluster.ctl(1, 'rebalance', 'all')
        expect(in_one_zone(), [], 'queues in one zone')
        cluster.expect_even(zones)

        expect_in(f'Node: {cluster.name(3)}, zone: west', cluster.ctl(1, 'cluster_status'))
        expect(cluster.api('GET', 'overview')['node_tags'], {'zone': 'east'}, 'tags')
        cluster.kill(4)
        expect([row['zone'] for row in cluster.api('GET', 'nodes')], list(zones.values()), 'zones')
        cluster.settings[4] = ''
        cluster.add(4)
        expect(cluster.api('GET', 'nodes/' + cluster.name(4))['zone'], None, 'a removed zone')


def decommissioning_keeps_every_message_in_order(arguments: Any) -> None:
    with Reshaped(arguments, 4) as cluster:
        cluster.add(1, 2, 3, 4)
        cluster.set_policy('pair', MANUAL_PAIR)
        cluster.set_policy('all', {'ha-mode': 'all'})
        plain = cluster.fill(4, 'plain', 12, BACKLOG)
        plain += cluster.fill(4, 'priority', 2, BACKLOG, {'x-max-priority': 3})
        pairs = cluster.fill(4, 'pair', 6, BACKLOG)
        triples = cluster.fill(4, 'quorum', 3, BACKLOG, QUORUM) + cluster.fill(4, 'all', 3, BACKLOG)
        with cluster.connect(4) as connection:
            connection.channel().queue_declare('transient')
        cluster.publish(4, 'transient', BACKLOG)
        queues = plain + pairs + triples
        load = OrderedLoad(cluster, [1, 4], queues, queues[::2])
        load.add_publisher_without_confirms(2, plain[:4])
        load.await_progress()

        node = cluster.name(4)
        expect_in('not being decommissioned', cluster.ctl(1, 'decommission_status', node, code=69))
        wanted = {**dict.fromkeys(plain, 1), **dict.fromkeys(pairs, 2), **dict.fromkeys(triples, 3)}
        text = follow(cluster, ['decommission', node], f'nodes/{node}/decommission', 3, wanted)
        expect_in('is safe to forget', text)
        expect_in('Nodes Being Decommissioned', cluster.ctl(1, 'cluster_status'))
        cluster.declare(4, 'late')
        load.await_progress()
        placed = cluster.replicas()
        expect([name for name, nodes in placed.items() if 4 in nodes], [], 'on node 4')
        expect({name: len(placed[name]) for name in queues}, wanted, 'replicas')
        for publisher in load.publishers:
            publisher.finish()
        expect(cluster.drain(1, 'transient'), list(BACKLOG), 'a queue that is not durable')

        cluster.stop(4)
        expect(cluster.ctl(1, 'forget_cluster_node', node), '', 'queues deleted with the node')
        cluster.ctl(1, 'check_if_node_is_mirror_sync_critical')
        load.consumer.tolerant = True
        cluster.kill(2)  # the moved queues are on their new disks
        cluster.add(2)
        load.check(BACKLOG)


def decommissioning_resumes_after_kills(arguments: Any) -> None:
    with Reshaped(arguments, 3) as cluster:
        cluster.add(1, 2, 3)
        queues = cluster.fill(3, 'plain', 40, BACKLOG)
        load = OrderedLoad(cluster, [1], queues, [], tolerant=True)
        node = cluster.name(3)
        path = f'nodes/{node}/decommission'
        with cluster.spawn_ctl('decommission', node, '--concurrency', '1') as command:
            cluster.await_that('a move runs', lambda: cluster.api('GET', path)['running'])
            command.kill()
        for victim in (3, 2):
            expect(cluster.api('GET', path)['remaining'] > 0, True, 'moves were under way')
            cluster.kill(victim)
            if victim == 3:
                expect_in('it is down', cluster.ctl(1, 'decommission', node, code=69))
            cluster.add(victim)
        cluster.await_that('the moves continue unasked',
                           lambda: cluster.api('GET', path)['safe_to_forget'], 40)
        cluster.stop(3)
        expect(cluster.ctl(1, 'forget_cluster_node', node), '', 'queues deleted with the node')
        load.await_progress()
        load.check(BACKLOG)


def decommissioning_names_what_cannot_move(arguments: Any) -> None:
    with Reshaped(arguments, 3) as cluster:
        cluster.add(1)
        expect_in('add a node first', cluster.ctl(1, 'decommission', cluster.name(1), code=69))
        expect_in('not in the cluster', cluster.ctl(1, 'decommission', 'n@nowhere', code=69))
        cluster.add(2)
        node = cluster.name(2)
        cluster.set_policy('pair', PAIR)
        cluster.set_policy('named', {'ha-mode': 'nodes', 'ha-params': [node]})
        for prefix in ('pair', 'named', 'plain'):
            cluster.fill(2, prefix, 1, BACKLOG)
        cluster.fill(2, 'all', 1, BACKLOG, {**MIRRORED, 'x-ha-min-in-sync': 2})
        with cluster.connect(2) as connection:
            connection.channel().queue_declare('mine', exclusive=True)
            expect_in("queue 'pair0' in vhost '/': it needs 2 other nodes",
                      cluster.ctl(1, 'decommission', node, code=69))
            state = json.loads(
                cluster.ctl(1, 'decommission_status', node, '--formatter', 'json', code=69))
            expect({row['name']: row['reason'] for row in state['blocked_queues']},
                   {'pair0': 'too_few_nodes', 'all0': 'too_few_nodes', 'named0': 'named_nodes',
                    'mine': 'exclusive'}, 'blocked queues')
        expect(cluster.replicas()['plain0'], [1], 'the queue that could move')

        cluster.ctl(1, 'decommission', node, '--cancel')
        cluster.declare(2, 'after-cancel')
        expect(cluster.replicas()['after-cancel'], [2], 'a new queue')
        cluster.ctl(1, 'decommission', node, '--no-wait')
        cluster.add(3)
        cluster.set_policy('named', {'ha-mode': 'nodes', 'ha-params': [cluster.name(3)]})
        cluster.await_that('the rest moves', lambda: cluster.api(
            'GET', f'nodes/{node}/decommission')['safe_to_forget'])
        cluster.kill(2)
        for name in ('pair0', 'named0', 'plain0', 'all0'):
            expect(cluster.drain(1, name), list(BACKLOG), name)


class FromFixture(Reshaped):
    def make_addresses(self) -> dict[int, str]:
        return {**super().make_addresses(), 1: '127.0.0.1'}  # a part of the fixture's node name


def new_features_wait_for_their_flag(arguments: Any) -> None:
    with FromFixture(arguments, 3, {2: 'node_tags.zone = west', 3: 'witness = true'}) as cluster:
        unpack(cluster, 'level-2')
        cluster.add(1, 2)
        flag = 'feature flag relocation'
        cluster.await_log(2, flag)
        expect(cluster.api('GET', 'nodes/' + cluster.name(2))['zone'], None, 'the zone')
        expect_in(flag, cluster.ctl(1, 'decommission', cluster.name(2), code=69))
        expect_in(flag, cluster.ctl(1, 'rebalance', 'all', '--concurrency', '2', code=69))
        cluster.ctl(1, 'rebalance', 'all')
        cluster.start(3)
        cluster.await_end(3, flag, 1)

        cluster.ctl(1, 'enable_feature_flag', 'all')
        cluster.add(3)
        cluster.await_that('the zone takes effect', lambda: cluster.api(
            'GET', 'nodes/' + cluster.name(2))['zone'] == 'west')


CASES = [a_fourth_node_gets_its_share, a_rebalance_survives_cancelling_and_a_failing_target,
         replicas_are_spread_across_zones, decommissioning_keeps_every_message_in_order,
         decommissioning_resumes_after_kills, decommissioning_names_what_cannot_move,
         new_features_wait_for_their_flag]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
