#!/usr/bin/env python3
"""Forming a cluster from a common --join list, and what imports and forgetting a node report."""

import collections
import json
import shutil
import sys

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.replicated import Replicated


class Joining(Replicated):
    """Every node has the same --join list."""

    def __init__(self, arguments, listed):
        super().__init__(arguments)
        self.join = ','.join('%s:%d' % (self.addresses[one], self.cluster_port) for one in listed)

    def start(self, number, *flags, together=False):
        super().start(number, '--join', self.join, *flags, together=together)

    def await_members(self):
        self.await_that('one cluster of three', lambda: all(
            sum(node['running'] for node in self.get(number, 'nodes') or []) == 3
            for number in self.addresses))


def the_same_list_forms_one_cluster_which_an_emptied_founder_rejoins(arguments):
    for listed in ((3, 1, 2), (1,)):
        with Joining(arguments, listed) as cluster:
            cluster.start_stopped()
            cluster.await_members()
            cluster.declare(2, 'kept')
            cluster.kill(1)
            shutil.rmtree(cluster.data(1))
            cluster.start_stopped()
            cluster.await_members()
            expect(cluster.queue('kept', 1).get('name'), 'kept', 'the queue')


def an_import_spreads_masters_and_forgetting_names_the_deleted_queues(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.await_one()
        with open(cluster.path('d.json'), 'w', encoding='ascii') as out:
            json.dump({'queues': [{'vhost': '/', 'name': 'q%d' % one, 'durable': True}
                                  for one in range(30)]}, out)
        cluster.ctl(1, 'import_definitions', cluster.path('d.json'))
        homes = {queue['name']: queue['node'] for queue in cluster.get(1, 'queues')}
        expect(sorted(collections.Counter(homes.values()).values()), [10] * 3, 'masters by node')
        cluster.stop(3)
        cluster.ctl(1, 'forget_cluster_node', cluster.name(3))
        named = {name for name in homes if "queue '%s' in vhost '/' was deleted" % name
                 in cluster.log(1)}
        expect(named, {name for name in homes if homes[name] == cluster.name(3)}, 'the log')


if __name__ == '__main__':
    sys.exit(run_cases([the_same_list_forms_one_cluster_which_an_emptied_founder_rejoins,
                        an_import_spreads_masters_and_forgetting_names_the_deleted_queues],
                       arguments_of(__doc__)))
