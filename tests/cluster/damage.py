#!/usr/bin/env python3
"""The damage matrix: one kind of file on one of three nodes is damaged. Nothing may be lost, and
the cluster must heal without an operator, also if a third replica lacks the last confirmed
messages. Runs a sample, or with --all every cell."""

import itertools
import sys
from concurrent.futures import ThreadPoolExecutor

from support.checks import Wrong, expect
from support.cluster import ERRORS, arguments_of
from support.queue_files import directory_name
from support.replicated import MIRRORED, QUORUM, Replicated, flip

FILES = {'journal': 'journal/*', 'marks': 'journal_oldest/*', 'segment': 'queues/*/*.seg',
         'index': 'queues/*/index', 'queue': 'queues/*/queue', 'node': 'node',
         'log': 'raft/log-*', 'snapshot': 'raft/snapshot-*', 'ballot': 'raft/ballot'}
DAMAGES = ('flip', 'truncate', 'delete', 'stale')
ROLES = {'master': 1, 'slave': 2}
MOMENTS = ('running', 'one-stopped', 'all-killed', 'all-stopped')
THIRD_REPLICA = ('in-step', 'lagging')
LAGGARD = 3
QUEUES = {'classic': MIRRORED, 'quorum': QUORUM}


def damage(cluster, victim, kind, how, earlier):
    paths = list(cluster.data(victim).glob(FILES[kind]))
    if not paths:
        raise Wrong('there is no %s file to damage' % kind)
    for path in paths:
        middle = len(path.read_bytes().rstrip(b'\0')) // 2
        if how == 'flip':
            flip(path, middle)
        elif how == 'truncate':
            path.write_bytes(path.read_bytes()[:middle])
        elif how == 'stale' and path in earlier:
            path.write_bytes(earlier[path])
        else:
            path.unlink()


def make_snapshots(cluster):
    """Raft takes one after 2 MiB of commands."""
    with cluster.connect(1) as connection:
        channel = connection.channel()
        for _ in range(24):
            channel.exchange_declare('large', durable=True, arguments={'text': 'x' * 100_000})
            channel.exchange_delete('large')
    cluster.await_that('snapshots', lambda: all(
        any(cluster.data(number).glob(FILES['snapshot'])) for number in cluster.addresses))


def fill(cluster, victim, kind, lagging):
    """Long enough for segments and indexes. Returns earlier contents of the victim's files."""
    cluster.start_stopped()
    for name, arguments in QUEUES.items():
        cluster.declare(1, name, arguments)
        cluster.publish(1, name, range(100))
    if kind == 'snapshot':
        make_snapshots(cluster)
    if FILES[kind].startswith('queues'):
        flush_journals(cluster, victim)
    earlier = {path: path.read_bytes() for path in cluster.data(victim).glob(FILES[kind])}
    for name in QUEUES:
        cluster.publish(1, name, range(100, 200))
    if FILES[kind].startswith('queues'):
        flush_journals(cluster, victim)
    for name in QUEUES:
        cluster.publish(1, name, range(200, 205))
        cluster.await_replicas(name)
    if lagging:
        cluster.freeze(LAGGARD)
    for name in QUEUES:
        cluster.publish(1, name, range(205, 210))
    return earlier


def flush_journals(cluster, victim):
    """Other traffic pushes the queues' messages out of the victim's journals."""
    def indexes():
        return {path.read_bytes() for path in cluster.data(victim).glob(FILES['index'])}
    before = indexes()
    directories = {directory_name(name) for name in QUEUES}
    fillers = ['filler%d' % one for one in range(4)]
    for _ in range(5):  # how much it takes depends on how the writes were batched
        for name in fillers:
            cluster.declare(victim, name)
        for name in fillers:
            cluster.backlog(victim, name, 40, 1_000_000, '--persistent', '--consumers', '1')
            cluster.ctl(victim, 'delete_queue', name)
        cluster.await_that('the fillers are gone', lambda: directories >= {
            path.name for path in cluster.data(victim).glob('queues/*')})
        if len(indexes() - before) >= len(QUEUES):
            return
    raise Wrong('the indexes are not written')


def run_cell(arguments, kind, how, role, moment, third):
    victim, lagging = ROLES[role], third == 'lagging'
    with Replicated(arguments) as cluster:
        earlier = fill(cluster, victim, kind, lagging)
        if moment == 'all-killed':
            cluster.kill_all()
        elif lagging:  # before it can read what it has missed
            cluster.kill(LAGGARD)
        for number in {'one-stopped': [victim], 'all-stopped': [3, 2, 1]}.get(moment, []):
            if not (lagging and number == LAGGARD):
                cluster.stop(number)
        damage(cluster, victim, kind, how, earlier)
        if moment == 'running':  # it goes on writing, and must still be right at its next start
            for name in QUEUES:
                cluster.publish(2 if lagging else 3, name, [210])
            cluster.kill(victim)
        cluster.start_stopped()
        for name in QUEUES:
            cluster.await_replicas(name)
            cluster.ctl(victim, 'transfer_queue', name, cluster.name(victim))
            expect(cluster.drain(3, name), list(range(211 if moment == 'running' else 210)), name)
            expect(cluster.queue(name).get('lossy_epoch'), None, 'a reported loss')


def main():
    def more(parser):
        parser.add_argument('--all', action='store_true')
        parser.add_argument('--jobs', type=int, default=2)
    arguments = arguments_of(__doc__, more)
    cells = list(itertools.product(FILES, DAMAGES, ROLES, MOMENTS, THIRD_REPLICA))
    cells = [cell for cell in (cells if arguments.all else cells[6::53])
             if arguments.only in ' '.join(cell)]

    def passes(cell):
        try:
            run_cell(arguments, *cell)
        except (Wrong, *ERRORS) as error:
            print('not ok %s: %r' % (' '.join(cell), error), flush=True)
            return False
        print('ok ' + ' '.join(cell), flush=True)
        return True
    with ThreadPoolExecutor(arguments.jobs) as pool:
        passed = sum(pool.map(passes, cells))
    print('%d passed, %d failed' % (passed, len(cells) - passed))
    return 0 if passed == len(cells) else 1


if __name__ == '__main__':
    sys.exit(main())
