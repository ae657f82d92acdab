#!/usr/bin/env python3
"""A cluster of the first release is upgraded node by node under load, rolled back, upgraded again
and enabled."""
# run_all: group=soak

import json
import os
import shutil
import sys

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.confirmed_load import ConfirmedLoad
from support.replicated import MIRRORED, QUORUM, Replicated


class Mixed(Replicated):
    release = None  # the program of nodes that start from here on

    def command(self, number):
        return [self.release]


def replace_node(cluster, load, number):
    cluster.stop(number)
    cluster.start_stopped()
    load.await_progress()
    for name, count in (('classic', 3), ('quorum', 2), ('pair', 2)):
        cluster.await_replicas(name, count)


def files_of(directory):
    return {path: path.read_bytes() for path in directory.rglob('*') if path.is_file()}


def upgrade_roll_back_and_enable(arguments):
    old, new = os.path.abspath(arguments.old_binary), arguments.broker_binary
    with Mixed(arguments) as cluster:
        cluster.release = old
        cluster.start_stopped()
        load = ConfirmedLoad(cluster, {'classic': MIRRORED, 'quorum': QUORUM,
                                       'pair': {**QUORUM, 'x-quorum-initial-group-size': 2}})
        cluster.declare(1, 'source', MIRRORED)
        cluster.publish(1, 'source', range(10))
        cluster.ctl(1, 'set_parameter', 'shovel', 'stored', json.dumps(
            {'src-uri': 'amqp://', 'src-queue': 'source',
             'dest-uri': 'amqp://', 'dest-queue': 'moved'}))
        for cluster.release in (new, old, new):
            for number in (1, 2, 3):
                replace_node(cluster, load, number)
                if cluster.release == new and number == 2:
                    refusal = cluster.ctl(1, 'enable_feature_flag', 'all', code=69, local=True)
                    expect(cluster.name(3) + ' runs an earlier' in refusal, True, refusal)
        cluster.ctl(2, 'enable_feature_flag', 'all', local=True)
        cluster.await_replicas('quorum', 3)
        cluster.await_replicas('pair', 2)
        load.await_progress()
        cluster.kill_all()
        cluster.start_stopped()
        load.await_progress()
        load.check()
        expect((cluster.get(1, 'shovels')[0]['state'], cluster.queue('source')['messages']),
               ('paused', 10), 'the shovel that the first release stored')
        cluster.ctl(1, 'start_shovel', 'stored')
        cluster.await_that('the shovel runs', lambda: cluster.queue('moved').get('messages') == 10)

        cluster.stop(3)
        before = files_of(cluster.data(3))
        cluster.release = old
        cluster.start(3)
        cluster.await_end(3, 'cannot start', 1)
        expect(files_of(cluster.data(3)) == before, True, 'the files are unchanged')
        shutil.rmtree(cluster.data(3))
        cluster.start(3)
        cluster.await_end(3, 'upgrade it first', 1)


if __name__ == '__main__':
    sys.exit(run_cases([upgrade_roll_back_and_enable], arguments_of(
        __doc__, lambda parser: parser.add_argument('--old-binary', required=True))))
