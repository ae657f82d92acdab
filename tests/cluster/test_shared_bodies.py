"""A large body that is routed to many queues is stored once on each node, and each queue still
behaves as if it had its own."""

import contextlib
import json
from pathlib import Path


import shutil

import pytest

from support.queue_files import directory_name
from support.quotas import QuotaNodes
from support.replicated import MIRRORED, QUORUM, body_of
from support.shared_bodies import (BODY_BYTES, FILLED, body_files, declare_fan_out, fan_out,
                                   fill_body_files, flip_bodies, large)

QUEUES = {f'q{one}': QUORUM if one % 2 else MIRRORED for one in range(16)}
NUMBERS = large(0, 100)
BACKLOG_BYTES = len(NUMBERS) * BODY_BYTES


class OneShard(QuotaNodes):
    """Each shard stores a body once."""

    def shard_flags(self, number):
        return ['--shards', '1']

    def used_bytes(self, number):
        blocks = {}
        for path in self.data(number).rglob('*'):
            with contextlib.suppress(FileNotFoundError):
                facts = path.stat()
                blocks[facts.st_ino] = facts.st_blocks
        return 512 * sum(blocks.values())


def check_stored_once(nodes):
    for name in QUEUES:
        nodes.await_replicas(name)
    for number in nodes.addresses:
        nodes.await_that('body files', lambda number=number: all(
            body_files(nodes, number, name) for name in QUEUES))
        # A journal file that a start has replaced still counts while some of its bodies are live.
        assert nodes.used_bytes(number) < 4 * BACKLOG_BYTES


def check_quota(nodes):
    def charged():
        return nodes.api('GET', 'usage/%2F?count=100')['vhosts'][0]['disk_bytes']
    nodes.await_that('the usage', lambda: charged() >= len(QUEUES) * BACKLOG_BYTES)
    assert charged() < 1.1 * len(QUEUES) * BACKLOG_BYTES
    nodes.set_quota(len(QUEUES) * BACKLOG_BYTES // 2)
    nodes.await_that('a hold', nodes.holds)
    nodes.clear_quota()


def test_a_fan_out_takes_the_disk_once_and_survives(arguments):
    with OneShard(arguments, 3) as nodes, OneShard(arguments) as other:
        nodes.start_stopped()
        declare_fan_out(nodes, QUEUES)
        for begin in range(0, len(NUMBERS), 10):
            fan_out(nodes, NUMBERS[begin:begin + 10], node=1 + begin % 3)
        check_stored_once(nodes)
        nodes.kill_all()
        nodes.start_stopped()
        check_stored_once(nodes)
        check_quota(nodes)

        for name in list(QUEUES)[2:]:
            nodes.ctl(1, 'delete_queue', name)
        nodes.ctl(1, 'backup', nodes.path('backup'))
        other.start_stopped()
        other.ctl(1, 'restore_backup', nodes.path('backup'))
        for name in 'q0', 'q1':
            assert other.drain(1, name) == NUMBERS
            assert nodes.drain(2, name) == NUMBERS
        nodes.await_that('the body files go', lambda: not any(
            body_files(nodes, number) for number in nodes.addresses))

        nodes.await_that('the deleted queues are listed',
                         lambda: len(nodes.api('GET', 'deleted-queues')) == len(QUEUES) - 2)
        assert any(any(nodes.data(one).glob('deleted/*/*.bodies')) for one in nodes.addresses)
        nodes.ctl(1, 'restore_deleted_queue', 'q2')
        assert nodes.drain(3, 'q2') == NUMBERS


@pytest.fixture
def stopped(arguments):
    """A node whose queues a and b have the messages FILLED, most of them in body files."""
    with OneShard(arguments) as node:
        node.start_stopped()
        declare_fan_out(node, {'a': None, 'b': None})
        fill_body_files(node, ['a', 'b'])
        node.stop(1)
        yield node


def exported(node, queue, code=0):
    lines = node.ctl(1, 'export_messages', str(node.data(1)), queue, code=code).splitlines()
    bodies = [json.loads(line)['payload'].encode() for line in lines if line.startswith('{')]
    assert all(body == body_of(int(body[1:10])) for body in bodies)
    return [int(body[1:10]) for body in bodies]


def test_offline_commands_read_shared_bodies(stopped):
    assert '34 messages: no damage' in stopped.ctl(1, 'check_data', str(stopped.data(1)))
    assert exported(stopped, 'a') == FILLED
    lost = large(3, 4)
    flip_bodies(body_files(stopped, 1, 'a')[0], lost)
    report = stopped.ctl(1, 'check_data', str(stopped.data(1)), code=1)
    assert report.count('.bodies is damaged at offset') == 2
    assert exported(stopped, 'b', code=1) == FILLED[:3] + FILLED[4:]


def test_a_directory_that_was_set_aside_is_imported_with_its_bodies(stopped):
    flip_bodies(body_files(stopped, 1, 'a')[0], large(0, 1))
    stopped.ctl(1, 'salvage_queue', str(stopped.data(1)), 'a')
    aside, = stopped.data(1).glob('set_aside/*')
    stopped.start_stopped()
    stopped.declare(1, 'again')
    stopped.ctl(1, 'import_messages', 'again', str(aside))
    assert stopped.drain(1, 'again') == FILLED[1:]


class ShortOfMemory(OneShard):
    """The second node pages out what the others keep in memory, and scrubs it every second."""

    def start(self, number, *flags, together=True):
        if number != 2:
            return super().start(number, *flags, together=together)
        own = Path(self.path('second.conf'))
        own.write_text(Path(self.path('cluster.conf')).read_text(encoding='utf-8')
                       + 'queue_memory_budget = 1MB\nscrub.interval = 1\n', encoding='utf-8')
        return super().start(number, *flags, '--config', str(own), together=False)


def test_a_mirror_does_not_heal_from_its_damaged_journal_file(arguments):
    """The master sends the bodies with the ids by which that file knows them."""
    numbers = large(0, 25)  # they leave room in the journal file
    with ShortOfMemory(arguments, 3) as nodes:
        nodes.start_stopped()
        declare_fan_out(nodes, {'q': QUORUM})
        nodes.await_replicas('q')
        fan_out(nodes, numbers)
        nodes.await_that('a body file', lambda: body_files(nodes, 2, 'q'))
        damaged = Path(nodes.path('damaged'))
        damaged.hardlink_to(body_files(nodes, 2, 'q')[0])
        assert any(damaged.samefile(one) for one in nodes.data(2).glob('journal/*'))
        flip_bodies(damaged)
        nodes.await_log(2, '.bodies is damaged')

        def has_intact_files():
            with contextlib.suppress(FileNotFoundError):
                files = list(nodes.data(2).glob('queues/*/*'))
                return (sum(one.stat().st_size for one in files) > len(numbers) * BODY_BYTES / 2
                        and not any(map(damaged.samefile, files)))
            return False
        nodes.await_that('the mirror has intact files', has_intact_files, 10)
        nodes.await_replicas('q')
        nodes.ctl(1, 'transfer_queue', 'q', nodes.name(2))
        assert nodes.drain(2, 'q') == numbers


def test_a_start_deletes_no_directory_that_it_cannot_account_for(arguments, stopped):
    with OneShard(arguments) as node:
        node.start_stopped()
        node.stop(1)
        queues = node.data(1) / 'queues'
        shutil.copytree(stopped.data(1) / 'queues' / directory_name('b'),
                        queues / directory_name('b'))
        for name in 'lost+found', 'NOTES':
            (queues / name).mkdir()
            (queues / name / 'file').write_text('kept')
        node.start_stopped()
        assert sorted(path.parent.name for path in queues.glob('*/*')) == ['NOTES', 'lost+found']
        [aside] = node.data(1).glob('set_aside/*')
        declare_fan_out(node, {'recovered': None})
        node.ctl(1, 'import_messages', 'recovered', str(aside))
        assert node.drain(1, 'recovered') == FILLED


def test_a_new_replica_sets_the_files_of_an_earlier_one_aside(arguments, stopped):
    with OneShard(arguments) as node:
        node.start_stopped()
        earlier = stopped.data(1) / 'queues' / directory_name('b')
        shutil.copytree(earlier, node.data(1) / 'queues' / earlier.name)
        declare_fan_out(node, {'b': None})
        fan_out(node, large(100, 400))
        node.await_that('the directory is set aside', lambda: any(node.data(1).glob('set_aside/*')))
        [aside] = node.data(1).glob('set_aside/*')
        assert (aside / 'index').read_bytes() == (earlier / 'index').read_bytes()
        assert node.drain(1, 'b') == large(100, 400)


def test_a_queue_that_was_empty_at_a_start_keeps_its_directory(stopped):
    stopped.start_stopped()
    assert stopped.drain(1, 'a') == FILLED
    stopped.await_that('the body files go', lambda: not body_files(stopped, 1, 'a'))
    for _ in range(2):
        journals = list(stopped.data(1).glob('journal/*'))
        stopped.stop(1)
        stopped.start_stopped()
        stopped.await_that('the old journals go',
                           lambda old=journals: not any(path.exists() for path in old))
    fan_out(stopped, large(100, 400))
    stopped.await_that('new body files', lambda: body_files(stopped, 1, 'a'))
    assert not list(stopped.data(1).glob('set_aside/*'))


def test_a_start_without_journals_and_index_leaves_the_bodies_for_salvage(stopped):
    data = stopped.data(1)
    for path in [*data.glob('journal/*'), data / 'queues' / directory_name('a') / 'index']:
        path.unlink()
    before = body_files(stopped, 1, 'a')
    stopped.start_stopped()
    assert stopped.drain(1, 'b') == FILLED
    stopped.stop(1)
    assert body_files(stopped, 1, 'a') == before
