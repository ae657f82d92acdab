#!/usr/bin/env python3
"""Operators' commands refuse to destroy messages unasked, and say what is lost."""
# run_all: group=outages

import json
import pathlib
import sys
import urllib.request

from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.fixtures import unpack
from support.http_api import Refused
from support.ports import free_ports
from support.reshaped import Reshaped, expect_in

MANUAL = {'ha-mode': 'all', 'ha-sync-mode': 'manual'}


class Monitored(Reshaped):
    def make_ports(self):
        amqp, cluster, self.management, self.metrics = free_ports(self.addresses.values(), 4)
        return amqp, cluster

    def start(self, number, *flags, together=False):
        super().start(number, '--metrics-port', str(self.metrics), *flags, together=together)


class Upgraded(Reshaped):
    def make_addresses(self):
        return {**super().make_addresses(), 1: '127.0.0.1'}  # a part of the stored node's name


def status_of(cluster, method, path, body=None):
    """Of a request that must fail."""
    try:
        cluster.api(method, path, body)
    except Refused as refusal:
        return refusal.status
    raise Wrong(f'{method} {path} has succeeded')


def possible_losses(cluster, number):
    url = f'http://{cluster.addresses[number]}:{cluster.metrics}/metrics'
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as reply:
        lines = reply.read().decode().splitlines()
    line, = [one for one in lines if one.startswith('ringtail_queues_with_possible_loss')]
    return float(line.split()[-1])


def strand_on_node_3(cluster):
    """`q` has its only complete replica there, and unsynchronised mirrors on the other nodes."""
    cluster.add(1, 2, 3)
    for name in ('q', 'single'):
        cluster.declare(3, name)
        cluster.publish(3, name, range(1, 21))
    cluster.ctl(1, 'set_policy', 'manual', '^q$', json.dumps(MANUAL))
    cluster.await_that('the mirrors join', lambda: len(cluster.queue('q')['slave_nodes']) == 2)


def await_down(cluster):
    cluster.await_that('q is down', lambda: cluster.queue('q').get('trouble') == 'down')


def forgetting_and_resetting_refuse_to_lose_mirrored_messages(arguments):
    with Reshaped(arguments, 3) as cluster:
        strand_on_node_3(cluster)
        node = cluster.name(3)
        cluster.ctl(3, 'stop_app')
        await_down(cluster)
        refusal = cluster.ctl(1, 'forget_cluster_node', node, code=69)
        for part in ("queue 'q' in vhost '/'", '--force', '/\tsingle\tfalse\tdeleted'):
            expect_in(part, refusal)
        expect(status_of(cluster, 'DELETE', f'nodes/{node}'), 409, 'the status')
        expect_in('only complete replica', cluster.ctl(3, 'reset', code=70))
        cluster.ctl(3, 'start_app')
        cluster.ctl(1, 'decommission', node)
        cluster.stop(3)
        expect(cluster.ctl(1, 'forget_cluster_node', node), '', 'the output')
        for name in ('q', 'single'):
            expect(cluster.drain(1, name), list(range(1, 21)), name)
        cluster.ctl(1, 'check_queues')


def a_forced_removal_promotes_nothing_and_the_loss_needs_acknowledging(arguments):
    with Monitored(arguments, 3) as cluster:
        strand_on_node_3(cluster)
        node = cluster.name(3)
        cluster.publish(3, 'q', range(21, 26))
        cluster.kill(3)
        await_down(cluster)
        cluster.ctl(1, 'decommission', node, '--no-wait')
        report = cluster.ctl(1, 'forget_cluster_node', node, '--force')
        for part in ('has not finished', "down until promote_replica: queue 'q'",
                     "deleted with the node: queue 'single'"):
            expect_in(part, report)
        expect(cluster.ctl(2, 'check_queues', code=69).split(), ['/', 'q', 'needs_promotion'],
               'after forgetting')
        expect_in('waits for promote_replica', cluster.ctl(1, 'acknowledge_loss', 'q', code=69))

        cluster.ctl(1, 'promote_replica', 'q')
        expect(cluster.drain(1, 'q'), list(range(21, 26)), 'what the mirror had')
        expect(cluster.ctl(2, 'check_queues', code=69).split(), ['/', 'q', 'possible_loss'],
               'after promoting')
        expect(possible_losses(cluster, 2), 1, 'the metric')
        expect(status_of(cluster, 'POST', 'queues/%2F/q/acknowledge-loss', {'lossy_epoch': 1}),
               409, 'acknowledging another loss')
        cluster.ctl(1, 'acknowledge_loss', code=64)
        expect(cluster.ctl(1, 'acknowledge_loss', '--all').split()[:2], ['/', 'q'], 'the list')
        expect(cluster.ctl(1, 'acknowledge_loss', 'q'), '', 'a second time')
        cluster.ctl(2, 'check_queues')
        expect(possible_losses(cluster, 2), 0, 'the metric')


def the_guard_holds_before_the_feature_flag_is_enabled(arguments):
    with Upgraded(arguments, 3) as cluster:
        unpack(cluster, 'level-5')
        strand_on_node_3(cluster)
        node = cluster.name(3)
        cluster.ctl(3, 'stop_app')
        await_down(cluster)
        expect_in('only complete replica', cluster.ctl(3, 'reset', code=70))
        expect_in('--force', cluster.ctl(1, 'forget_cluster_node', node, code=69))
        expect_in('Run promote_replica',
                  cluster.ctl(1, 'forget_cluster_node', node, '--force', code=69))
        cluster.ctl(1, 'promote_replica', 'q', cluster.name(2))
        cluster.ctl(1, 'forget_cluster_node', node)
        expect_in('may have lost messages', cluster.ctl(1, 'check_queues'))
        expect_in('loss_protection', cluster.ctl(1, 'acknowledge_loss', 'q', code=69))
        cluster.ctl(1, 'enable_feature_flag', 'all')
        expect_in('possible_loss', cluster.ctl(1, 'check_queues', code=69))
        cluster.ctl(2, 'acknowledge_loss', 'q')
        cluster.ctl(1, 'check_queues')


def an_import_refuses_incomplete_records_before_it_changes_anything(arguments):
    with Reshaped(arguments, 1) as node:
        node.add(1)
        for name in ('q', 'copy'):
            node.declare(1, name)
        node.publish(1, 'q', (1, 97))
        browse = ('browse_queue', 'q', '--formatter', 'json_stream')
        text = node.ctl(1, *browse)
        expect_in('cannot be imported', text)
        small, cut = [line for line in text.splitlines() if line.startswith('{')]
        record = json.loads(small)
        file = pathlib.Path(node.path('export'))
        incomplete = {
            'truncated': json.loads(cut),
            'but payload_bytes is 500': {**record, 'payload': record['payload'][:-1]},
            'payload_bytes must be a number': {**record, 'payload_bytes': '500'},
            'payload must be a string': {**record, 'payload': None}}
        for one in incomplete.values():
            expect(status_of(node, 'POST', 'queues/%2F/copy/import', {'messages': [record, one]}),
                   400, 'the status')
        lines = {why: json.dumps(one) for why, one in incomplete.items()}
        for why, line in {**lines, 'cut short': small[:-9]}.items():
            file.write_text(f'{small}\n' * 600 + line)  # more than one batch
            refusal = node.ctl(1, 'import_messages', 'copy', str(file), code=65)
            expect_in('line 601', refusal)
            expect_in(why, refusal)
        expect(node.drain(1, 'copy'), [], 'imported from incomplete files')
        file.write_text(node.ctl(1, *browse, '--truncate', '536870912'))
        node.ctl(1, 'import_messages', 'copy', str(file))
        expect(node.drain(1, 'copy'), [1, 97], 'imported from the whole listing')


def destructive_commands_say_what_is_lost(arguments):
    with Reshaped(arguments, 3) as cluster:
        cluster.add(1, 2, 3)
        cluster.fill(3, 'q', 2, range(1, 6))

        def set_policy(definition):
            return cluster.ctl(1, 'set_policy', 'p', '^q', json.dumps(definition))
        expect_in("drops the oldest messages of queue 'q0' in vhost '/' and 1 more",
                  set_policy({'max-length': 4}))
        expect(set_policy({'max-length': 9}), '', 'a higher limit')
        expect(set_policy({'max-length': 1, 'overflow': 'reject-publish', 'ha-mode': 'all'}), '',
               'a limit that drops nothing')
        expect_in('mirroring has ended', cluster.ctl(1, 'clear_policy', 'p'))
        expect_in('only to quorum queues', set_policy({'dead-letter-strategy': 'at-least-once'}))
        expect_in('a shorter TTL', cluster.ctl(1, 'set_queue_arguments', 'q1',
                                               '{"x-message-ttl": 3600000}'))
        with cluster.connect(1) as connection:
            connection.channel().basic_get('q1')
            expect_in('1 unacknowledged', cluster.ctl(1, 'delete_queue', 'q1'))
        cluster.fill(2, 'down', 2, range(1, 3))
        cluster.stop(2)
        cluster.await_that('it is down', lambda: cluster.queue('down0').get('state') == 'down')
        expect_in('not counted', cluster.ctl(1, 'delete_queue', 'down0'))
        report = cluster.ctl(1, 'delete_vhost', '/')
        expect_in('hold 4 messages', report)
        expect_in('1 of its queues are down', report)


CASES = [forgetting_and_resetting_refuse_to_lose_mirrored_messages,
         a_forced_removal_promotes_nothing_and_the_loss_needs_acknowledging,
         the_guard_holds_before_the_feature_flag_is_enabled,
         an_import_refuses_incomplete_records_before_it_changes_anything,
         destructive_commands_say_what_is_lost]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
