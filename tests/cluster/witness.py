#!/usr/bin/python3
"""Two data nodes and a witness: what the witness may hold, and the loss of each node.

  tests/cluster/witness.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]
"""
# run_all: group=outages

import shutil
import sys
from typing import Any

import pika

from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.ordered_load import OrderedLoad
from support.replicated import QUORUM
from support.reshaped import Reshaped, expect_in

EXIT_CONFIG = 78


def any_one_node_may_be_lost(arguments: Any) -> None:
    with Reshaped(arguments, 3, {3: 'witness = true'}) as cluster:
        cluster.add(1, 2, 3)
        cluster.set_policy('all', {'ha-mode': 'all'})
        queues = cluster.fill(1, 'all-a', 4) + cluster.fill(2, 'all-b', 4)
        load = OrderedLoad(cluster, [1, 2], queues, queues[::2], tolerant=True)
        for victim in (1, 2, 3):
            load.await_progress()
            cluster.kill(victim)
            load.await_progress(f'confirms without node {victim}', 10)
            cluster.add(victim)
            cluster.await_in_sync(queues, 2)
        cluster.kill(2)  # for good, with its disk
        shutil.rmtree(cluster.data(2))
        load.await_progress('confirms without node 2', 10)
        load.check()


def a_witness_holds_nothing(arguments: Any) -> None:
    """It is the first node of the list, and so founds the cluster."""
    with Reshaped(arguments, 3) as cluster:
        cluster.start(1, '--witness', '--disk-free-limit', '1000TB', together=True)
        cluster.start(2, together=True)
        cluster.start(3, together=True)
        cluster.await_ready()
        witness = cluster.name(1)
        cluster.set_policy('all', {'ha-mode': 'all'})
        cluster.set_policy('three', {'ha-mode': 'exactly', 'ha-params': 3})
        cluster.set_policy('named', {'ha-mode': 'nodes', 'ha-params': [witness, cluster.name(3)]})
        for prefix in ('all', 'three', 'named'):
            cluster.fill(2, prefix, 1)
        cluster.fill(2, 'quorum', 1, arguments=QUORUM)
        for locator in ('random', 'min-masters'):
            cluster.fill(2, locator, 10, arguments={'x-queue-master-locator': locator})
        cluster.api('PUT', 'queues/%2F/by-http', {'durable': True})
        cluster.api('PUT', 'exchanges/%2F/later',
                    {'type': 'x-delayed-message', 'arguments': {'x-delayed-type': 'direct'}})
        cluster.api('GET', 'aliveness-test/%2F')
        cluster.ctl(2, 'rebalance', 'all')
        cluster.ctl(2, 'add_member', 'quorum0', witness, code=69)
        placed = cluster.replicas()
        expect([name for name, nodes in placed.items() if 1 in nodes], [], 'on the witness')
        expect([len(placed[name]) for name in ('all0', 'three0', 'named0', 'quorum0')],
               [2, 2, 1, 2], 'replicas')
        expect(cluster.api('GET', f'nodes/{witness}/decommission')['remaining'], 0, 'its queues')
        expect(list(cluster.data(1).glob('queues/*')), [], 'its files')
        try:
            cluster.connect(1).close()
            raise Wrong('the witness accepts AMQP clients')
        except pika.exceptions.AMQPConnectionError:
            pass

        cluster.await_that('its disk alarm',
                           lambda: cluster.api('GET', 'nodes/' + witness)['disk_free_alarm'])
        cluster.ctl(1, 'check_local_alarms', code=69)
        expect(cluster.api('GET', 'health/checks/alarms', number=2)['status'], 'ok', 'alarms')
        with cluster.connect(2, blocked_connection_timeout=2) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for name in ('all0', 'quorum0'):
                channel.basic_publish('', name, b'not blocked')
        expect(cluster.get(1, 'health/checks/ready-to-serve-clients'), None, 'ready for clients')
        cluster.ctl(1, 'check_if_node_is_quorum_critical')
        cluster.ctl(2, 'check_if_node_is_quorum_critical', code=69)  # quorum0 needs both disks
        expect_in(f'Witness Nodes\n\n{witness}\n', cluster.ctl(2, 'cluster_status'))
        cluster.kill(1)
        expect([row['witness'] for row in cluster.api('GET', 'nodes', number=2)],
               [True, False, False], 'roles')


def a_node_keeps_its_role(arguments: Any) -> None:
    with Reshaped(arguments, 3, {3: 'witness = true'}) as cluster:
        cluster.start(1, '--witness')
        cluster.await_end(1, 'needs data nodes', EXIT_CONFIG)
        cluster.add(1, 2, 3)
        cluster.fill(2, 'plain', 1, range(5))
        cluster.stop(2)
        cluster.start(2, '--witness')
        cluster.await_end(2, 'cannot become a witness', EXIT_CONFIG)
        cluster.data(2).rename(cluster.path('kept'))
        cluster.start(2, '--witness')
        cluster.await_end(2, 'cannot take over its queues', 1)
        shutil.rmtree(cluster.data(2))
        shutil.move(cluster.path('kept'), cluster.data(2))
        cluster.add(2)
        expect(cluster.drain(1, 'plain0'), list(range(5)), 'its queue')

        cluster.stop(3)
        cluster.start(3, '--witness=false')
        cluster.await_end(3, 'belongs to a witness', EXIT_CONFIG)
        expect_in('on a data node', cluster.ctl(1, 'force_boot', str(cluster.data(3)), code=69))
        shutil.rmtree(cluster.data(3))  # a witness may replace a witness
        cluster.add(3)
        expect([row['running'] for row in cluster.api('GET', 'nodes')], [True] * 3, 'nodes')


if __name__ == '__main__':
    sys.exit(run_cases([any_one_node_may_be_lost, a_witness_holds_nothing, a_node_keeps_its_role],
                       arguments_of(__doc__)))
