#!/usr/bin/env python3
"""What an operator does after a disk fault, and to the replicas of quorum queues."""
# run_all: group=outages

import datetime
import pathlib
import shutil
import sys

import amqp

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.replicated import MIRRORED, QUORUM, Replicated, body_of, flip


def move_to_segments(cluster):
    """Of node 1, which is stopped afterwards."""
    cluster.stop(1)
    journals = list(cluster.data(1).glob('journal/*'))
    cluster.start(1)
    cluster.await_ready(1)
    cluster.await_that('the journals go', lambda: not any(path.exists() for path in journals))
    cluster.stop(1)


def any_node_reports_a_damaged_queue(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.declare(1, 'q')
        cluster.publish(1, 'q', range(200))
        move_to_segments(cluster)
        index, = cluster.data(1).glob('queues/*/index')
        index.unlink()
        cluster.start_stopped()
        cluster.await_that('node 2 reports it', lambda: not cluster.get(2, 'health/checks/queues')
                           and cluster.queue('q', 2).get('state') != 'down')
        expect(cluster.ctl(2, 'check_queues', code=69).split(), ['/', 'q', 'damaged'], 'the list')


def a_data_directory_that_is_emptied_is_a_failed_disk(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.declare(3, 'q', MIRRORED)
        cluster.await_replicas('q')
        cluster.await_that('the disk is watched', (cluster.data(3) / 'disk_probe').exists)
        cluster.data(3).rename(cluster.path('removed'))
        cluster.await_that('the node notices', lambda: 'the disk has failed' in cluster.log(3))
        cluster.await_that('another node leads', lambda: cluster.queue('q').get('node') in (
            cluster.name(1), cluster.name(2)))


def salvage_loses_only_the_damaged_record(arguments):
    for loses_index in (False, True):
        with Replicated(arguments, 1) as node:
            node.start_stopped()
            node.declare(1, 'q')
            node.publish(1, 'q', range(200))
            move_to_segments(node)
            salvage = (1, 'salvage_queue', str(node.data(1)), 'q')
            expect('No damage' in node.ctl(*salvage), True, 'an intact queue')
            segment, = node.data(1).glob('queues/*/*.seg')
            flip(segment, segment.read_bytes().index(body_of(50)))
            if loses_index:
                flip(segment, 3)
                segment.with_name('index').unlink()
            node.start_stopped()
            node.await_that('the check fails', lambda: not node.get(1, 'health/checks/queues'))
            expect(node.ctl(1, 'check_queues', code=69).split(), ['/', 'q', 'damaged'], 'the list')
            node.ctl(*salvage, code=2)
            node.stop(1)
            expect('Kept 199 messages' in node.ctl(*salvage), True, 'the report')
            node.start_stopped()
            node.ctl(1, 'check_queues')
            node.publish(1, 'q', [200])
            expect(node.drain(1, 'q'), [one for one in range(201) if one != 50], 'salvaged')


def an_export_is_imported_as_it_was(arguments):
    headers = {'when': datetime.datetime(2020, 1, 2), 'raw': b'\xff\0'}
    with Replicated(arguments, 1) as node:
        node.start_stopped()
        node.declare(1, 'q')
        node.publish(1, 'q', range(700), headers=headers, user_id='guest')
        node.stop(1)
        text = node.ctl(1, 'export_messages', str(node.data(1)), 'q')
        export = pathlib.Path(node.path('export'))
        node.start_stopped()
        node.declare(1, 'copy', QUORUM)
        export.write_text(text.split('\n')[0] + '\n{"exchange": 1}\n')
        refusal = node.ctl(1, 'import_messages', 'copy', str(export), code=65)
        expect('line 2: exchange must be a string' in refusal, True, refusal)
        export.write_text(text, encoding='utf-8-sig', newline='\r\n')
        node.ctl(1, 'import_messages', 'missing', str(export), code=65)
        node.ctl(1, 'import_messages', '--skip', '5', 'copy', str(export), local=True)
        with node.connect(1) as connection:
            channel = connection.channel()
            copy, original = channel.basic_get('copy'), channel.basic_get('q')
        expect((copy[0].routing_key, copy[1]), ('q', original[1]), 'key and properties')
        expect(node.drain(1, 'copy'), list(range(5, 700)), 'imported')
        node.declare(1, 'small', {'x-max-length': 3, 'x-overflow': 'reject-publish'})
        refusal = node.ctl(1, 'import_messages', 'small', str(export), code=69)
        expect('took 3 of' in refusal, True, refusal)


def promotion_reports_the_loss_and_import_recovers_it(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.declare(1, 'q', MIRRORED)
        cluster.publish(1, 'q', range(100))
        cluster.ctl(1, 'promote_replica', 'q', code=69)
        cluster.stop(3)
        cluster.stop(2)
        cluster.publish(1, 'q', range(100, 110))
        move_to_segments(cluster)
        next(cluster.data(1).glob('queues/*/index')).unlink()
        cluster.start_stopped()
        cluster.await_that('positions are known', lambda: [
            one['position'] for one in cluster.queue('q').get('former_replicas', [])
            if one['state'] == 'outdated'] == [100, 100])
        expect('needs_promotion' in cluster.ctl(2, 'check_queues', code=69), True, 'the check')
        report = cluster.ctl(3, 'promote_replica', 'q')
        expect(cluster.name(2) in report and 'position is 100' in report, True, report)
        cluster.await_replicas('q')
        expect(cluster.drain(1, 'q'), list(range(100)), 'the promoted replica')
        cluster.ctl(1, 'import_messages', 'q', *map(str, cluster.data(1).glob('set_aside/*')))
        expect(cluster.drain(1, 'q'), list(range(110)), 'the damaged replica')


def quorum_queues_grow_and_shrink(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.declare(1, 'q', {**QUORUM, 'x-quorum-initial-group-size': 1})
        cluster.publish(1, 'q', range(50))
        cluster.ctl(1, 'delete_member', 'q', cluster.name(1), code=69)
        for words, members in ((('grow', cluster.name(3), 'even'), [1]),
                               (('add_member', 'q', cluster.name(3)), [1, 3]),
                               (('grow', cluster.name(2), 'even'), [1, 2, 3]),
                               (('shrink', cluster.name(1)), [2, 3])):
            cluster.ctl(2, *words)
            cluster.await_replicas('q', len(members))
            expect(sorted(cluster.queue('q')['members']), list(map(cluster.name, members)), words)
        cluster.ctl(3, 'check_if_node_is_quorum_critical', code=69)
        expect(cluster.drain(1, 'q'), list(range(50)), 'the messages')


def two_nodes_lose_their_disks_one_after_the_other(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        cluster.declare(3, 'q', MIRRORED)
        cluster.publish(3, 'q', range(10))
        for victim in (2, 1):
            cluster.await_replicas('q')
            cluster.kill(victim)
            shutil.rmtree(cluster.data(victim))
            cluster.start_stopped()
        expect(cluster.drain(1, 'q'), list(range(10)), 'the messages')


def is_confirmed(channel, queue, seconds):
    try:
        channel.basic_publish_confirm(amqp.Message(b'one', delivery_mode=2), routing_key=queue,
                                      confirm_timeout=seconds)
    except amqp.exceptions.MessageNacked:
        return False
    return True


def a_channel_follows_a_queue_to_another_shard_or_disk(arguments):
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        for name in ('first', 'second'):
            cluster.declare(2, name)  # on different shards
        for replaces_disk in (False, True):
            cluster.stop(2)
            with amqp.Connection('%s:%d' % (cluster.addresses[1], cluster.port),
                                 read_timeout=10 * cluster.slow) as connection:
                channel, seconds = connection.channel(), 10 * cluster.slow
                for name in ('first', 'second'):
                    expect(is_confirmed(channel, name, seconds), False, 'a confirm while down')
                if replaces_disk:
                    shutil.rmtree(cluster.data(2))
                cluster.start(2, '--shards', '1')
                cluster.await_ready()
                for name in ('first', 'second'):
                    cluster.await_that('a confirm from ' + name,
                                       lambda queue=name: is_confirmed(channel, queue, seconds))
                    expect(channel.basic_get(name, no_ack=True).body, b'one', 'the message')


CASES = [salvage_loses_only_the_damaged_record, an_export_is_imported_as_it_was,
         promotion_reports_the_loss_and_import_recovers_it, quorum_queues_grow_and_shrink,
         any_node_reports_a_damaged_queue, a_data_directory_that_is_emptied_is_a_failed_disk,
         two_nodes_lose_their_disks_one_after_the_other,
         a_channel_follows_a_queue_to_another_shard_or_disk]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
