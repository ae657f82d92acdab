"""The vhost limit max-disk-bytes as an operator sets it, and the usage that it is compared with."""

import json

import pytest

from support.fixtures import Single, unpack
from support.http_api import Refused, call_api
from support.protocols import Nodes
from support.replicated import QUORUM, body_of
from support.stream_replicas import STREAM

LIMIT = 'vhost-limits/%2F/max-disk-bytes'


def api(node, method, path, body=None):
    return call_api(f'http://guest:guest@{node.addresses[1]}:{node.management}', method, path, body)


def refusal(node, method, path, body):
    with pytest.raises(Refused) as refused:
        api(node, method, path, body)
    assert refused.value.status == 400
    return str(refused.value)


def limits(node):
    return [row['value'] for row in api(node, 'GET', 'vhost-limits/%2F')]


@pytest.fixture
def single(arguments):
    with Nodes(arguments, settings='event_exchange.enabled = true\n') as node:
        node.start_stopped()
        yield node


def test_the_limit_is_set_stored_exported_and_imported(single):
    wanted = {'max-disk-bytes': 5_000_000_000, 'max-queues': 7}
    single.ctl(1, 'set_vhost_limits', json.dumps(wanted))
    single.kill(1)
    single.start_stopped()
    assert limits(single) == [wanted]
    definitions = api(single, 'GET', 'definitions')
    single.ctl(1, 'clear_vhost_limits')
    assert limits(single) == []
    api(single, 'POST', 'definitions', definitions)
    assert limits(single) == [wanted]
    single.ctl(1, 'set_parameter', 'vhost-limits', 'limits', '{"max-disk-bytes": -1}')
    assert limits(single) == [{'max-disk-bytes': -1}]
    assert api(single, 'GET', 'usage')['holds'] == []
    for value in ('10GB', 1.5, None):
        assert 'a whole number of bytes' in refusal(single, 'PUT', LIMIT, {'value': value})


def test_the_limit_needs_its_feature_flag(arguments):
    with Single(arguments) as node:
        unpack(node, 'level-9')
        node.start_stopped()
        assert 'delivery_safety' in refusal(node, 'PUT', LIMIT, {'value': 1})
        assert 'delivery_safety' in refusal(node, 'PUT', 'parameters/vhost-limits/%2F/limits',
                                            {'value': {'max-disk-bytes': 1}})
        api(node, 'POST', 'definitions', {
            'vhosts': [{'name': '/', 'limits': {'max-disk-bytes': 1, 'max-queues': 99}}]})
        node.await_log(1, 'set without a disk limit')
        assert limits(node) == [{'max-queues': 99}]
        node.ctl(1, 'enable_feature_flag', 'all')
        api(node, 'PUT', LIMIT, {'value': 1})
        assert limits(node) == [{'max-disk-bytes': 1, 'max-queues': 99}]


def test_events_report_the_start_and_the_end_of_a_hold(single):
    single.declare(1, 'backlog')
    single.publish(1, 'backlog', [0] * 5)
    with single.connect(1) as connection:
        channel = connection.channel()
        channel.queue_declare('events', exclusive=True)
        for key in ('queue.held', 'queue.released'):
            channel.queue_bind('events', 'amq.rabbitmq.event', key)
        events = channel.consume('events', auto_ack=True, inactivity_timeout=20 * single.slow)
        api(single, 'PUT', LIMIT, {'value': 1_050_000})
        method, properties, _ = next(events)
        assert method.routing_key == 'queue.held'
        assert properties.headers.items() >= {
            'name': 'backlog', 'vhost': '/', 'cause': 'vhost_disk_limit', 'limit': 1_050_000,
            'node': single.name(1)}.items()
        assert 1_000_000 <= properties.headers['usage'] < 1_010_000
        api(single, 'DELETE', LIMIT)
        assert next(events)[0].routing_key == 'queue.released'


def test_usage_matches_the_files_of_every_queue_type(single):
    small = [number for number in range(6400) if len(body_of(number)) <= 4096]  # never shared
    for name, declared in {'classic': None, 'quorum': QUORUM, 'stream': STREAM}.items():
        single.declare(1, name, declared)
        single.publish(1, name, small, headers={'padding': 'x' * 500})

    def reported():
        return sum(row['disk_bytes'] for row in api(single, 'GET', 'usage')['vhosts'])

    def files():
        return sum(path.stat().st_size for folder in ('queues', 'streams')
                   for path in (single.data(1) / folder).rglob('*') if path.is_file())

    payload = sum(len(body_of(number)) + 500 for number in small)
    single.await_that('every message is counted', lambda: [
        row['disk_bytes'] > payload for row in api(single, 'GET', 'usage')['queues']] == [True] * 3)
    before = reported()
    single.kill(1)  # a start moves the messages from the journals to their queues' files
    single.start_stopped()
    single.await_that('the files are written', lambda: before == pytest.approx(files(), 0.05))
    single.await_that('the files are counted', lambda: reported() == pytest.approx(files(), 0.05))
    single.ctl(1, 'purge_queue', 'classic')
    single.ctl(1, 'delete_queue', 'stream')
    single.await_that('the usage has fallen', lambda: before / 2 > reported()
                      == pytest.approx(files(), 0.05))
