"""Restarts copy no replica, and replicas go only where they fit."""

import re
import shutil

import pytest

from support.replicated import QUORUM
from support.reshaped import Reshaped
from support.stream_replicas import STREAM

LARGE = range(0, 97 * 8, 97)  # 200 kB each


def holders(cluster, number=1):
    return {name: sorted(nodes) for name, nodes in cluster.replicas(number).items()}


def test_a_rolling_restart_and_a_rebalance_move_only_masters(arguments):
    with Reshaped(arguments, 4) as cluster:
        cluster.add(1, 2, 3, 4)
        cluster.set_policy('classic', {'ha-mode': 'exactly', 'ha-params': 2,
                                       'ha-sync-mode': 'automatic'})
        kinds = {'classic': None, 'quorum': QUORUM, 'stream': STREAM}
        queues = [name for kind, declared in kinds.items()
                  for name in cluster.fill(1, kind, 4, range(5), declared)]
        cluster.ctl(1, 'rebalance', 'all')
        placed = holders(cluster)
        cluster.ctl(2, 'drain')
        cluster.ctl(2, 'revive')
        for number in cluster.addresses:
            other = number % 4 + 1
            cluster.ctl(number, 'drain')
            cluster.stop(number)
            for name in queues:
                cluster.publish(other, name, [4 + number])
            waiting = next(name for name in queues if number in placed[name])
            assert 'replica_grace_period' in str(
                cluster.get(other, f'queues/%2F/{waiting}/explanation'))
            cluster.add(number)
            cluster.await_in_sync(queues[:4], 2, other)
            cluster.await_in_sync(queues[4:], 3, other)
            since_start = cluster.log(number)
            copied = re.findall(r'\[mirror\].*[ (](\d+) bytes', since_start)
            assert copied and sum(map(int, copied)) < 100_000  # each queue holds 200 kB
            assert 'rebuilt in new files' not in since_start
        cluster.ctl(1, 'rebalance', 'all')
        assert holders(cluster) == placed
        assert cluster.drain(1, 'quorum0') == list(range(9))


@pytest.mark.parametrize('declared', [QUORUM, STREAM], ids=['quorum', 'stream'])
def test_a_replica_that_does_not_fit_is_explained_and_placed_later(arguments, declared):
    with Reshaped(arguments, 4, {3: 'replica_grace_period = 1'}) as cluster:
        cluster.add(1, 2, 3)
        queues = cluster.fill(1, 'q', 2, LARGE, declared)
        cluster.settings[4] = f'disk_free_limit = {shutil.disk_usage(cluster.data(1)).total}'
        cluster.add(4)
        cluster.await_that('the sizes are known', lambda: ['no_room'] * 2 == [
            one['reason'] for one in
            cluster.api('GET', f'nodes/{cluster.name(3)}/decommission')['blocked_queues']])
        reason = f'{cluster.name(4)} has room for 0.0 MB'
        assert reason in cluster.ctl(1, 'add_member', 'q0', cluster.name(4), code=69)
        assert 'lack disk space' in cluster.ctl(1, 'rebalance', 'all')

        cluster.stop(3)
        cluster.await_that('a warning', lambda: reason in cluster.log(1) + cluster.log(2))
        assert reason in str(cluster.get(2, 'queues/%2F/q0/explanation'))
        assert 'q0\tno_room' in cluster.ctl(2, 'check_queues', code=69)
        assert holders(cluster) == dict.fromkeys(queues, [1, 2])

        cluster.ctl(4, 'set_disk_free_limit', '1MB')
        cluster.await_in_sync(queues, 3)
        cluster.ctl(2, 'check_queues')
