#!/usr/bin/env python3
"""Random faults under confirmed load. After each one, every replica is in sync within 40 s."""
# run_all: group=soak

import random
import shutil
import sys

from support.cluster import arguments_of, run_cases
from support.confirmed_load import ConfirmedLoad
from support.replicated import MIRRORED, QUORUM, Replicated, flip
from support.waiting import wait


def inject(cluster, fault, victim, chance):
    if fault == 'pause':
        cluster.freeze(victim)
        wait(chance.uniform(0.5, 4))
        cluster.thaw(victim)
    elif fault == 'stop':
        cluster.stop(victim)
    elif fault in ('kill all', 'flip'):
        cluster.kill_all()
    else:
        cluster.kill(victim)
    if fault == 'wipe':
        shutil.rmtree(cluster.data(victim))
    if fault == 'flip':
        path = chance.choice(sorted(filter(lambda one: one.is_file(),
                                           cluster.data(victim).rglob('*'))))
        flip(path, chance.randint(0, len(path.read_bytes().rstrip(b'\0'))))


def random_faults_lose_nothing(arguments):
    chance = random.Random(arguments.seed)
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        load = ConfirmedLoad(cluster, {'classic': MIRRORED, 'quorum': QUORUM})
        for _ in range(arguments.rounds):
            fault = chance.choice(['kill', 'stop', 'pause', 'kill all', 'wipe', 'flip'])
            inject(cluster, fault, chance.randint(1, 3), chance)
            cluster.start_stopped()
            load.await_progress()
            for name in load.queues:
                cluster.await_replicas(name)
        load.check()


if __name__ == '__main__':
    sys.exit(run_cases([random_faults_lose_nothing], arguments_of(
        __doc__, lambda parser: parser.add_argument('--seed', type=int, default=1))))
