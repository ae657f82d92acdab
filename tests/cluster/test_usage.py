"""Who uses what: rankings, holds, lost messages and searches, in the API, CLI and metrics."""

import argparse
import concurrent.futures
import json
import re
import urllib.request

import pika
import pytest

from support.http_api import Refused, call_api
from support.replicated import QUORUM, Replicated

MIB = 1 << 20
PERSISTENT = pika.BasicProperties(delivery_mode=2)
EVERYTHING = {'configure': '.*', 'write': '.*', 'read': '.*'}


class Shared(Replicated):
    """Three nodes for all tests, each of which has a vhost of its own."""

    def api(self, method, path, body=None, node=1, user='guest'):
        url = f'http://{user}:guest@{self.addresses[node]}:{self.management}'
        return call_api(url, method, path, body)

    def channel(self, node=1, vhost='v'):
        self.clients.append(self.connect(node, virtual_host=vhost))
        return self.clients[-1].channel()

    def fill(self, name, count, size, node=1, arguments=None, vhost='v'):
        channel = self.channel(node, vhost)
        channel.queue_declare(name, durable=True, arguments=arguments)
        channel.confirm_delivery()
        for _ in range(count):
            channel.basic_publish('', name, b'.' * size, PERSISTENT)
        return channel

    def until(self, path, condition, **how):
        """The first response that meets the condition."""
        seen = []

        def met():
            seen[:] = [self.api('GET', path, **how)]
            return condition(seen[0])
        try:
            self.await_that(path, met)
        except Exception as late:
            raise AssertionError(seen) from late
        return seen[0]

    def problems(self, query=''):
        rows = self.api('GET', 'flow-problems/v' + query, node=3)['queues']
        return {row['name']: row for row in rows}

    def metrics(self, node, path=''):
        address = re.findall(r'metrics on (\S+)', self.log(node))[-1]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f'http://{address}/metrics{path}', timeout=20) as reply:
            lines = reply.read().decode().splitlines()
        samples = (line.rpartition(' ') for line in lines if not line.startswith('#'))
        return {name: float(value) for name, _, value in samples}


@pytest.fixture(scope='module')
def running(build, slow):
    options = argparse.Namespace(broker_binary=str(build / 'ringtail'), slow=slow, keep=False)
    with Shared(options) as started:
        for number in started.addresses:
            started.start(number, '--metrics-port', '0')
        started.await_ready()
        for user, tag in ('tenant', 'management'), ('monitor', 'monitoring'):
            started.api('PUT', f'users/{user}', {'password': 'guest', 'tags': tag})
        yield started


@pytest.fixture
def nodes(running):
    running.clients = []
    running.api('PUT', 'vhosts/v', {})
    running.api('PUT', 'permissions/v/tenant', EVERYTHING)
    # The last measurement may still include the previous test's queues.
    running.until('usage/v', lambda seen: not seen['queues'])
    yield running
    for client in running.clients:
        if client.is_open:
            client.close()
    running.api('DELETE', 'vhosts/v')


def names(rows):
    return [row['name'] for row in rows]


def test_queues_and_vhosts_are_ranked_across_nodes(nodes):
    nodes.fill('replicated', 3, MIB, node=1, arguments=QUORUM)
    nodes.fill('single', 2, MIB, node=2)
    busy = nodes.fill('busy', 0, 0, node=3)
    usage = nodes.until('usage/v?count=2', lambda seen: seen['queues'][1]['disk_bytes'] >= 2 * MIB,
                        node=3)
    assert names(usage['queues']) == ['replicated', 'single'] and usage['complete']
    replicated, single = usage['queues']
    assert 3 * MIB <= replicated['disk_bytes'] < 4 * MIB, 'one replica is counted, not three'
    assert single['disk_node'] == nodes.name(2)
    usage = nodes.until('usage/v', lambda seen: seen['vhosts'][0]['disk_bytes'] >= 5 * MIB)
    vhost, = usage['vhosts']
    assert (vhost['disk_node'], vhost['disk_limit']) == (nodes.name(2), None)

    def busiest():
        for _ in range(20):
            busy.basic_publish('', 'busy', b'.')
        return names(nodes.api('GET', 'usage?by=load&count=1')['queues']) == ['busy']
    nodes.await_that('the busy queue ranks first by load', busiest)
    assert names(nodes.api('GET', 'usage/v?by=memory')['queues'])[-1] == 'busy'

    rows = json.loads(nodes.ctl(2, 'list_usage', '--limit', '2', '--formatter', 'json'))
    assert names(rows) == ['replicated', 'single']
    assert nodes.ctl(2, 'list_usage', 'vhosts', '-p', 'v').split('\t')[3] == nodes.name(2)
    assert nodes.metrics(2)['ringtail_vhost_disk_bytes{vhost="v"}'] >= 5 * MIB
    mirror = nodes.metrics(3, '/per-object?vhost=v')
    assert mirror['ringtail_queue_disk_bytes{vhost="v",queue="replicated"}'] >= 3 * MIB
    assert 'ringtail_vhost_disk_bytes{vhost="/"}' not in mirror


def test_a_hold_is_named_everywhere_until_it_ends(nodes):
    nodes.fill('large', 2, MIB, node=2)
    nodes.fill('elsewhere', 0, 0, node=3)
    nodes.api('PUT', 'vhost-limits/v/max-disk-bytes', {'value': MIB})
    hold, = nodes.until('flow-problems/v', lambda seen: seen['holds'], user='tenant')['holds']
    assert (hold['queue'], hold['node'], hold['cause'], hold['limit']) == (
        None, nodes.name(2), 'vhost_disk_limit', MIB)
    explanation = nodes.api('GET', 'queues/v/large/explanation')
    assert [one['cause'] for one in explanation['findings']].count('publishers_held') == 1
    assert re.fullmatch(r'Publishers to the queue are held: the vhost uses [12]\.\d MiB on node '
                        + nodes.name(2) + r', and its max-disk-bytes is 1\.0 MiB\.',
                        explanation['summary'])
    assert nodes.api('GET', 'queues/v/elsewhere/explanation')['cause'] == 'ok'
    listed = nodes.ctl(1, 'explain_queue', '-p', 'v')
    assert "Publishers to vhost 'v' are held" in listed and 'No queue has' not in listed
    assert nodes.ctl(1, 'explain_queue') == 'No queue has a problem.\n'
    assert nodes.ctl(1, 'list_holds').startswith(f'v\t(all)\t{nodes.name(2)}\tvhost_disk_limit\t')
    metrics = nodes.metrics(2)
    assert metrics['ringtail_hold_limit_bytes{vhost="v",queue="",cause="vhost_disk_limit"}'] == MIB
    assert metrics['ringtail_vhost_disk_limit_bytes{vhost="v"}'] == MIB
    assert (metrics['ringtail_holds'], nodes.metrics(1)['ringtail_holds']) == (1, 0)
    assert nodes.api('GET', 'usage', user='monitor')['holds'] == []
    nodes.api('DELETE', 'vhost-limits/v/max-disk-bytes')
    nodes.until('usage', lambda seen: seen['hold_count'] == 0)


def test_an_alarm_is_listed(nodes):
    nodes.ctl(2, 'set_disk_free_limit', '1000000GB')
    try:
        alarm, = nodes.until('flow-problems', lambda seen: seen['alarms'])['alarms']
        assert (alarm['node'], alarm['resource']) == (nodes.name(2), 'disk')
        listed = nodes.ctl(1, 'explain_queue')
        assert listed.startswith('A disk alarm on node') and 'No queue has' not in listed
    finally:
        nodes.ctl(2, 'set_disk_free_limit', '50MB')
    for node in nodes.addresses:
        nodes.until('flow-problems', lambda seen: not seen['alarms'], node=node)


def test_users_see_only_their_vhosts_and_clients(nodes):
    nodes.api('PUT', 'vhosts/secret', {})
    for vhost in 'v', 'secret':
        channel = nodes.fill('of-' + vhost, 3, 1000, node=2, vhost=vhost)
        channel.basic_get('of-' + vhost)
    channel = nodes.channel(3)
    channel.basic_consume('of-v', lambda *_: None, consumer_tag='private')
    holders = nodes.until('unacknowledged/v', lambda seen: len(seen['holders']) == 2)['holders']
    assert {(one['held_by'], one['messages'], one['consumer_tag']) for one in holders} == {
        ('get', 1, ''), ('consumer', 2, 'private')}
    assert all(one['connection'] for one in holders)
    for path in 'usage', 'unacknowledged':
        assert 'of-secret' in str(nodes.api('GET', path))
        seen = str(nodes.api('GET', path, user='tenant'))
        assert 'of-v' in seen and not re.search('secret|private|->', seen)
    totals = nodes.api('GET', 'usage', user='monitor')
    assert totals['queues'] == [] and 'secret' in names(totals['vhosts'])
    nodes.clients.pop(1).close()
    nodes.api('DELETE', 'vhosts/secret')


@pytest.mark.parametrize('path, status, text', [
    ('usage?by=cpu', 400, "not 'cpu'"), ('usage?count=0', 400, 'from 1 to 1000'),
    ('unacknowledged?count=1001', 400, "not '1001'"), ('usage/absent', 404, '')])
def test_bad_requests_are_refused(running, path, status, text):
    with pytest.raises(Refused, match=text or None) as refusal:
        running.api('GET', path)
    assert refusal.value.status == status


def test_discarded_messages_are_reported(nodes):
    nodes.fill('ttl', 4, 1, arguments={'x-message-ttl': 0})
    nodes.fill('kept', 0, 1)
    nodes.fill('dead-lettering', 4, 1, arguments={
        'x-message-ttl': 0, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'kept'})
    channel = nodes.fill('poison', 1, 1, arguments={**QUORUM, 'x-delivery-limit': 1})
    for _, (method, _, _) in zip(range(2), channel.consume('poison')):
        channel.basic_reject(method.delivery_tag)
    nodes.await_that('both queues are listed', lambda: set(nodes.problems()) == {'ttl', 'poison'})
    problems = nodes.problems()
    assert 'discarded 4 messages whose TTL expired' in problems['ttl']['summary']
    assert 'discarded 1 message at its delivery limit' in problems['poison']['summary']
    assert nodes.metrics(1)['ringtail_queue_messages_discarded{reason="expired"}'] == 4
    assert nodes.metrics(1, '/per-object')[
        'ringtail_queue_messages_discarded{vhost="v",queue="poison",reason="delivery_limit"}'] == 1


def test_retention_that_overtakes_a_consumer_is_reported(nodes):
    channel = nodes.fill('log', 1, 1, arguments={
        'x-queue-type': 'stream', 'x-max-length-bytes': MIB,
        'x-stream-max-segment-size-bytes': MIB // 2})
    reader = nodes.channel(2)
    reader.basic_qos(prefetch_count=1)
    reader.basic_consume('log', lambda *_: None, arguments={'x-stream-offset': 'first'})

    def overtaken():
        channel.basic_publish('', 'log', b'.' * (MIB // 4))
        return 'log' in nodes.problems()
    nodes.await_that('the stream is listed', overtaken)
    assert nodes.problems()['log']['cause'] == 'retention'


def test_a_requeue_loop_and_a_growing_backlog_are_reported(nodes):
    channel = nodes.fill('loop', 1, 1)
    for _ in range(60):
        channel.basic_reject(channel.basic_get('loop')[0].delivery_tag)
    nodes.await_that('the loop is listed', nodes.problems)
    assert nodes.problems()['loop']['summary'].startswith('Messages are in a requeue loop')

    channel = nodes.fill('growing', 0, 0)

    def growing():
        for _ in range(10):
            channel.basic_publish('', 'growing', b'.')
        channel.basic_get('growing', auto_ack=True)
        return nodes.problems('?stalled_after=2').get('growing', {}).get('cause') == 'growing'
    nodes.await_that('the backlog is listed', growing)


@pytest.fixture
def patient(arguments):
    """Nodes that wait for a frozen one, so that requests to its queues last."""
    with Shared(arguments) as started:
        for number in started.addresses:
            started.start(number, '--node-down-ms', '30000')
        started.await_ready()
        yield started


def test_searches_that_wait_for_a_frozen_node_leave_workers_for_other_requests(patient):
    nodes = patient
    nodes.api('PUT', 'vhosts/v', {})
    nodes.api('PUT', 'exchanges/v/later', {
        'type': 'x-delayed-message', 'arguments': {'x-delayed-type': 'direct'}})
    home = nodes.api('GET', 'queues/v/amq.delayed.later')['node']
    frozen, = (number for number in nodes.addresses if nodes.name(number) == home)
    asked = frozen % 3 + 1
    nodes.declare(asked, 'bystander')

    def search():
        try:
            return nodes.api('GET', 'exchanges/v/later/delayed?message_id=x', node=asked)
        except Refused as refusal:
            return str(refusal)

    nodes.freeze(frozen)
    with concurrent.futures.ThreadPoolExecutor(70) as pool:
        try:
            searches = [pool.submit(search) for _ in range(70)]
            # Two run and 64 wait, so the first answers are the refusals of the others.
            first = next(concurrent.futures.as_completed(searches)).result()
            assert '503' in first and '64 per vhost' in first
            page = nodes.api('GET', 'queues/%2F/bystander/messages', node=asked)
            assert page['messages'] == []
            assert nodes.api('GET', 'health/checks/local-alarms', node=asked)['status'] == 'ok'
            assert sum(one.done() for one in searches) <= 4
        finally:
            nodes.thaw(frozen)
    assert any(isinstance(one.result(), dict) for one in searches)


def test_listings_that_wait_for_a_frozen_node_leave_workers_for_other_requests(patient):
    nodes = patient
    nodes.freeze(2)
    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        try:
            paths = ['connections', 'channels', 'consumers'] * 8
            listings = [pool.submit(nodes.api, 'GET', path) for path in paths]
            for _ in range(30):
                assert nodes.api('GET', 'health/checks/local-alarms')['status'] == 'ok'
                assert nodes.api('GET', 'whoami')['name'] == 'guest'
            assert sum(one.done() for one in listings) < len(paths) // 2
        finally:
            nodes.thaw(2)
    assert [one.result() for one in listings] == [[]] * len(paths)
