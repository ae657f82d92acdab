#!/usr/bin/env python3
"""The messages of deleted queues: what is kept, its limits, and how it is restored."""
# run_all: group=outages

import base64
import json
import sys
import urllib.error
import urllib.request

import pika

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.replicated import MIRRORED, QUORUM, Replicated, body_of


class Keeping(Replicated):
    def configure(self, *lines):
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as out:
            out.writelines(line + '\n' for line in lines)

    def request(self, method, path, body=None, user='guest', number=1):
        """The status and the JSON of the reply. The password is the user's name."""
        login = base64.b64encode(('%s:%s' % (user, user)).encode()).decode()
        request = urllib.request.Request(
            'http://%s:%d/api/%s' % (self.addresses[number], self.management, path),
            None if body is None else json.dumps(body).encode(),
            {'Authorization': 'Basic ' + login, 'Content-Type': 'application/json'}, method=method)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            reply = direct.open(request, timeout=20 * self.slow)
        except urllib.error.HTTPError as refusal:
            reply = refusal
        with reply:
            return reply.status, json.loads(reply.read() or 'null')

    def kept(self, number=1):
        return self.get(number, 'deleted-queues') or []

    def await_kept(self, wanted, number=1):
        """`wanted`: (name, cause, messages) of each, sorted."""
        self.await_that('the list is %r' % wanted, lambda: wanted == sorted(
            (one['name'], one['cause'], one['messages']) for one in self.kept(number)))

    def fill_and_delete(self, name, numbers, arguments=None):
        self.declare(1, name, arguments)
        self.publish(1, name, numbers)
        self.ctl(1, 'delete_queue', name)

    def acknowledge(self, number, name, count):
        """They are on the disk when it returns."""
        with self.connect(number) as connection:
            channel = connection.channel()
            for _ in range(count):
                channel.basic_ack(channel.basic_get(name)[0].delivery_tag)
        self.publish(number, name, [1000])

    def entries(self, number):
        return list(self.data(number).glob('deleted/*'))

    def await_entries(self, number, count):
        self.await_that('%d entries on node %d' % (count, number),
                        lambda: len(self.entries(number)) == count)


def each_cause_is_listed_and_restored(arguments):
    with Keeping(arguments, 1) as node:
        node.start_stopped()
        node.ctl(1, 'add_vhost', 'shop')
        node.ctl(1, 'set_permissions', '-p', 'shop', 'guest', '.*', '.*', '.*')
        persistent = pika.BasicProperties(delivery_mode=2, headers={'raw': b'\xff'})
        with node.connect(1) as root, node.connect(1, virtual_host='shop') as shop:
            channel, other = root.channel(), shop.channel()
            for one, name in ((channel, 'client'), (channel, 'auto'), (channel, 'idle'),
                              (channel, 'transient'), (other, 'orders')):
                one.queue_declare(name, durable=True, auto_delete=name == 'auto')
                one.confirm_delivery()
                one.basic_publish('', name, body_of(1), None if name == 'transient' else persistent)
            channel.queue_delete('client')
            channel.basic_consume('auto', lambda *_: None)
        node.ctl(1, 'delete_queue', 'transient')
        node.ctl(1, 'set_policy', 'idle', '^idle$', '{"expires": 1}')
        node.ctl(1, 'delete_vhost', 'shop')
        node.declare(1, 'q', {'x-max-length': 500})
        node.publish(1, 'q', range(200))
        node.acknowledge(1, 'q', 50)
        node.ctl(1, 'delete_queue', 'q')
        node.await_kept([('auto', 'auto_delete', 1), ('idle', 'expired', 1),
                         ('orders', 'vhost_deleted', 1), ('q', 'operator', 151)])
        row = node.ctl(1, 'list_deleted_queues', '-p', 'shop').strip().split('\t')
        expect(row[:2] + row[4:], ['shop', 'orders', 'vhost_deleted', '1', '500', '0',
                                   node.name(1)], 'the row')

        expect(node.ctl(1, 'restore_deleted_queue', 'q'),
               "Restored 151 of 151 messages to queue 'q'\n", 'the report')
        expect(node.queue('q')['arguments']['x-max-length'], 500, 'the argument')
        expect(node.drain(1, 'q'), [*range(50, 200), 1000], 'the messages')
        node.ctl(1, 'restore_deleted_queue', 'q', code=65)
        refusal = node.ctl(1, 'restore_deleted_queue', '-p', 'shop', 'orders', code=69)
        expect('add it first' in refusal, True, refusal)
        node.ctl(1, 'add_vhost', 'shop')
        node.ctl(1, 'restore_deleted_queue', '-p', 'shop', 'orders', local=True)
        node.ctl(1, 'restore_deleted_queue', 'idle', '--to', 'missing', code=69)
        node.ctl(1, 'restore_deleted_queue', 'idle', '--to', 'q')
        with node.connect(1) as connection:
            method, properties, _ = connection.channel().basic_get('q')
        expect((method.routing_key, properties), ('idle', persistent), 'key and properties')
        node.ctl(1, 'discard_deleted_queue', 'auto')
        expect(node.kept(), [], 'the list')
        node.await_entries(1, 0)


def a_restore_stops_at_a_length_limit_and_continues(arguments):
    with Keeping(arguments, 1) as node:
        node.start_stopped()
        node.fill_and_delete('q', range(30))
        node.fill_and_delete('q', range(30, 32))
        node.await_kept([('q', 'operator', 2), ('q', 'operator', 30)])
        expect('--id' in node.ctl(1, 'restore_deleted_queue', 'q', code=65), True, 'the advice')
        node.declare(1, 'small', {'x-max-length': 20})
        restore = (1, 'restore_deleted_queue', 'q', '--id', node.kept()[1]['id'], '--to', 'small')
        expect('length limit' in node.ctl(*restore, code=69), True, 'the reason')
        expect(node.drain(1, 'small'), list(range(20)), 'the first part')
        node.stop(1)
        node.start_stopped()
        node.ctl(*restore)
        expect(node.drain(1, 'small'), list(range(20, 30)), 'the rest')
        node.ctl(1, 'import_messages', 'small', str(
            next(path for path in node.entries(1) if path.name.endswith(node.kept()[0]['id']))))
        expect(node.drain(1, 'small'), [30, 31], 'imported')


def a_kill_during_the_deletion_loses_nothing(arguments):
    """The queues are on all shards, and one message is larger than an HTTP request may be."""
    large = bytes(range(256)) * 100_000
    names = ['q%d' % number for number in range(6)]
    with Keeping(arguments, 1) as node:
        node.start_stopped()
        for name in names:
            node.declare(1, name)
            node.publish(1, name, range(40))
            node.acknowledge(1, name, 10)
        node.declare(1, 'large')
        with node.connect(1) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish('', 'large', large, pika.BasicProperties(delivery_mode=2))
        expect(node.request('DELETE', 'vhosts/%2F')[0], 204, 'the deletion')
        node.kill(1)
        node.start(1, '--shards', '2')
        node.await_ready(1)
        node.await_kept([('large', 'vhost_deleted', 1)]
                        + [(name, 'vhost_deleted', 31) for name in names])
        node.ctl(1, 'add_vhost', '/')
        node.ctl(1, 'set_permissions', 'guest', '.*', '.*', '.*')
        for name in names:
            node.ctl(1, 'restore_deleted_queue', name)
            expect(node.drain(1, name), [*range(10, 40), 1000], name)
        node.ctl(1, 'restore_deleted_queue', 'large')
        with node.connect(1) as connection:
            expect(connection.channel().basic_get('large')[2] == large, True, 'the large message')


def a_cluster_keeps_and_lists_each_deletion_once(arguments):
    with Keeping(arguments) as cluster:
        cluster.start_stopped()
        for name, options in (('mirrored', MIRRORED), ('quorum', QUORUM), ('emptied', MIRRORED),
                              ('client', MIRRORED), ('plain', None)):
            cluster.declare(3 if name in ('plain', 'emptied') else 2, name, options)
            cluster.publish(2, name, range(20))
        cluster.await_replicas('emptied')
        cluster.acknowledge(2, 'mirrored', 5)
        cluster.ctl(1, 'delete_queue', 'mirrored')
        with cluster.connect(1) as connection:
            connection.channel().queue_delete('client')
        cluster.kill(3)
        cluster.drain(1, 'emptied')
        for name in ('quorum', 'emptied', 'plain'):
            cluster.await_that(name + ' is deleted', lambda name=name: cluster.request(
                'DELETE', 'queues/%2F/' + name)[0] == 204)
        cluster.start_stopped()
        for number in cluster.addresses:
            cluster.await_kept([('mirrored', 'operator', 16), ('plain', 'operator', 20),
                                ('quorum', 'operator', 20)], number)
        expect(sum(len(cluster.entries(number)) for number in cluster.addresses), 3, 'the copies')
        for name, wanted in (('mirrored', [*range(5, 20), 1000]), ('plain', list(range(20)))):
            cluster.ctl(1, 'restore_deleted_queue', name)
            expect(cluster.drain(1, name), wanted, name)
        cluster.await_replicas('mirrored')
        cluster.ctl(3, 'discard_deleted_queue', 'quorum')
        expect(cluster.kept(), [], 'the list')


def every_replica_of_a_down_queue_keeps_it(arguments):
    with Keeping(arguments, 5) as cluster:
        cluster.start_stopped()
        cluster.declare(4, 'q', {'x-ha-policy': 'nodes',
                                 'x-ha-policy-params': [cluster.name(4), cluster.name(5)]})
        cluster.await_replicas('q', 2)
        cluster.publish(4, 'q', range(20))
        for act in (cluster.freeze, cluster.kill):
            act(4)
            act(5)
        cluster.await_that('q is deleted',
                           lambda: cluster.request('DELETE', 'queues/%2F/q')[0] == 204)
        cluster.start_stopped()
        for number in (4, 5):
            cluster.await_entries(number, 1)
        cluster.await_kept([('q', 'operator', 20)], 4)
        cluster.await_kept([('q', 'operator', 20)], 5)
        cluster.ctl(1, 'restore_deleted_queue', 'q')
        expect(cluster.kept(), [], 'the list')
        expect(cluster.drain(1, 'q'), list(range(20)), 'the messages')


def the_limits_remove_the_oldest(arguments):
    with Keeping(arguments, 1) as node:
        node.configure('deleted_queues.max_size = 1MB', 'deleted_queues.max_count = 3')
        node.start_stopped()
        kept = []
        for name, numbers, remaining in (('a', [1], 1), ('b', [1], 2), ('c', [0] * 3, 3),
                                         ('d', [1], 3), ('e', [0] * 2, 2)):
            node.fill_and_delete(name, numbers)
            kept = (kept + [(name, 'operator', len(numbers))])[-remaining:]
            node.await_kept(kept)
        node.fill_and_delete('too large', [0] * 6)
        node.await_log(1, 'deleted_queues.max_size is 1000000')
        node.await_kept(kept)
        node.await_entries(1, 2)
        node.stop(1)
        node.configure('deleted_queues.retention = 0')
        node.start_stopped()
        node.fill_and_delete('f', [1])
        node.await_that('the files are gone', lambda: not any(node.data(1).glob('queues/*')))
        node.await_entries(1, 0)
        expect(node.kept(), [], 'the list')


def the_space_is_given_up_before_the_disk_alarm(arguments):
    with Keeping(arguments, 1) as node:
        node.start_stopped()
        node.fill_and_delete('q', range(10))
        node.await_kept([('q', 'operator', 10)])
        free = node.get(1, 'nodes')[0]['disk_free']
        node.ctl(1, 'set_disk_free_limit', str(free - min(free // 4, 500_000_000)))
        node.await_kept([])
        node.fill_and_delete('q', range(10))
        node.await_that('the second is not kept', lambda: 'are not kept' in node.log(1))
        expect(node.log(1).count('removed early'), 1, 'evictions')
        node.await_entries(1, 0)
        expect('publishers are blocked' in node.log(1), False, 'an alarm')


def a_lowered_disk_limit_makes_room_for_them(arguments):
    with Keeping(arguments, 1) as node:
        node.configure('disk_free_limit.absolute = 900000GB')
        node.start_stopped()
        node.ctl(1, 'set_disk_free_limit', '1MB')
        node.fill_and_delete('q', range(10))
        node.await_kept([('q', 'operator', 10)])


def only_administrators_restore_and_discard(arguments):
    with Keeping(arguments, 1) as node:
        node.start_stopped()
        node.fill_and_delete('q', [1])
        node.await_kept([('q', 'operator', 1)])
        path = 'deleted-queues/%2F/q/' + node.kept()[0]['id']
        for user, tag, sees in (('member', 'management', 1), ('stranger', 'management', 0),
                                ('monitor', 'monitoring', 0)):
            node.request('PUT', 'users/' + user, {'password': user, 'tags': tag})
            if user == 'member':
                node.ctl(1, 'set_permissions', user, '.*', '.*', '.*')
            for listing in ('deleted-queues', 'deleted-queues/%2F'):
                expect(len(node.request('GET', listing, user=user)[1]), sees, user + "'s list")
            expect(node.request('GET', path, user=user)[0], 200 if sees else 404, user)
            expect(node.request('POST', path + '/restore', {}, user)[0], 401, user)
            expect(node.request('DELETE', path, user=user)[0], 401, user)
        for body in ({'destination': ''}, {'to': 'q'}):
            expect(node.request('POST', path + '/restore', body)[0], 400, repr(body))
        for wrong in (path + 'x', path + '0', 'deleted-queues/%2F/' + 'q' * 300 + '/1'):
            expect(node.request('DELETE', wrong)[0], 404, wrong)
        expect(len(node.kept()), 1, 'the list')


CASES = [each_cause_is_listed_and_restored, a_restore_stops_at_a_length_limit_and_continues,
         a_kill_during_the_deletion_loses_nothing, a_cluster_keeps_and_lists_each_deletion_once,
         every_replica_of_a_down_queue_keeps_it, the_limits_remove_the_oldest,
         the_space_is_given_up_before_the_disk_alarm, a_lowered_disk_limit_makes_room_for_them,
         only_administrators_restore_and_discard]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
