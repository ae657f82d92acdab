"""A virtual host follows one in another cluster. tests/soak/standby/ does the same under load."""
# run_all: needs="ringtail ringtailctl"

import random
import shutil

import pika
import pytest

from support import stream_moves as streams
from support.authority import Authority
from support.bridging import await_depth, channel_of, put_policy, put_shovel, refusal
from support.migrating import add_user, bind, declare
from support.replicated import MIRRORED, QUORUM, body_of
from support.sites import STANDBY, Site, now_ms

DEDUPLICATED = {'x-message-deduplication': True, 'x-cache-size': 100}


@pytest.fixture
def east(arguments):
    with Site(arguments, 'east', settings='max_message_size = 33554432\n') as site:
        yield site


@pytest.fixture
def west(arguments, east):
    """The standby of `east`."""
    with Site(arguments, 'west') as site:
        site.follow(east.uri())
        yield site


def fill(site, name, numbers, arguments=None, **properties):
    site.declare(1, name, arguments)
    site.publish(1, name, numbers, **properties)


def acknowledge(site, name, numbers):
    """Takes messages up to the last of `numbers`. The others return to the queue."""
    with channel_of(site) as channel:
        number = None
        while number != max(numbers):
            method, _, body = channel.basic_get(name)
            if (number := int(body[1:10])) in numbers:
                channel.basic_ack(method.delivery_tag)


def take(site, name):
    with channel_of(site) as channel:
        return channel.basic_get(name, auto_ack=True)


def definitions_of(site):
    exported = site.api('GET', 'definitions/%2F')
    return {kind: sorted(exported[kind], key=repr)
            for kind in ('exchanges', 'queues', 'bindings', 'policies')}


def replace_data(site, source=None):
    site.stop(1)
    shutil.rmtree(site.data(1))
    if source:
        shutil.copytree(source, site.data(1))
    site.restart(1)


def test_a_cluster_follows_over_tls_and_takes_over(arguments):
    authority = Authority()
    east = Site(arguments, 'east', 3)
    authority.issue('server', 'ca', ','.join(f'IP:{one}' for one in east.addresses.values()))
    east.add_settings(f'listeners.ssl.default = {east.spare_port}\n'
                      + authority.settings('ssl_options'))
    kinds = {'classic': None, 'mirrored': MIRRORED, 'quorum': QUORUM}
    with east, Site(arguments, 'west', 3) as west:
        add_user(east, 'app', 'secret', 'management,administrator', ['/'])
        put_policy(east, 'placed', '^classic$', {'ha-mode': 'nodes', 'ha-params': [east.name(1)]})
        for name, kind in kinds.items():
            fill(east, name, range(100), kind)
            acknowledge(east, name, range(1, 20, 2))
        west.follow(*(f'amqps://guest:guest@{one}:{east.spare_port}'
                      f'?cacertfile={authority.path("ca.pem")}' for one in east.addresses.values()))
        west.await_complete()
        for name in kinds:
            east.publish(2, name, range(100, 200))
            acknowledge(east, name, range(21, 40, 2))
        status = west.await_complete()
        assert (status['peer'], status['queues'], status['error']) == ('east', 3, '')
        assert 'guest:guest' not in str(status['uris'])
        assert [row['ssl'] for row in east.api('GET', 'connections')] == [True]
        west.await_replicas('quorum')
        east.kill_all()
        west.promote(force=True)

        for name in kinds:
            assert west.drain(2, name) == [*range(0, 40, 2), *range(40, 200)]
        west.connect(1, credentials=pika.PlainCredentials('app', 'secret')).close()
        assert west.api('GET', 'users/app')['tags'] == ['management']
        assert west.api('GET', 'policies/%2F/placed')['definition'] == {
            'ha-mode': 'exactly', 'ha-params': 1}


def test_definitions_follow_and_a_deleted_queue_is_kept(east, west):
    east.api('PUT', 'exchanges/%2F/events', {'type': 'topic', 'durable': True})
    put_policy(east, 'short', '^kept$', {'max-length': 1000})
    add_user(east, 'app', 'secret', '', ['/'])
    for name in 'kept', 'deleted':
        fill(east, name, range(5))
        bind(east, 'events', name, 'order.#')
    west.await_complete()
    assert definitions_of(west) == definitions_of(east)
    assert west.api('GET', 'users/app') == east.api('GET', 'users/app')

    for path in 'queues/%2F/deleted', 'exchanges/%2F/events', 'policies/%2F/short', 'users/app':
        east.api('DELETE', path)
    west.await_complete()
    assert definitions_of(west) == definitions_of(east)
    assert '404' in refusal(lambda: west.api('GET', 'users/app'))
    west.await_that('the deleted queue is kept', lambda: [
        (row['name'], row['messages']) for row in west.api('GET', 'deleted-queues')
    ] == [('deleted', 5)])


def test_what_a_queue_knows_about_its_messages_follows(east, west):
    for priority in 1, 3, 2:
        fill(east, 'priority', [priority], {'x-max-priority': 3}, priority=priority)
    fill(east, 'counted', [1], QUORUM)
    fill(east, 'keyed', [1], DEDUPLICATED, headers={'x-deduplication-header': 'first'})
    east.declare(1, 'large')
    large = random.Random(1).randbytes(20 << 20)
    with channel_of(east) as channel:
        channel.confirm_delivery()
        channel.basic_publish('', 'large', large, pika.BasicProperties(delivery_mode=2))
        for _ in range(3):
            channel.basic_reject(channel.basic_get('counted')[0].delivery_tag)
    assert east.drain(1, 'keyed') == [1]
    west.await_complete()
    west.promote(force=True)

    assert west.drain(1, 'priority') == [3, 2, 1]
    method, properties, _ = take(west, 'counted')
    assert (method.redelivered, properties.headers['x-delivery-count']) == (True, 3)
    for number, key in (2, 'first'), (3, 'second'):
        west.publish(1, 'keyed', [number], headers={'x-deduplication-header': key})
    assert west.drain(1, 'keyed') == [3]
    assert take(west, 'large')[2] == large


def test_delayed_messages_keep_their_time(east, west):
    east.api('PUT', 'exchanges/%2F/later', {'type': 'x-delayed-message', 'durable': True,
                                            'arguments': {'x-delayed-type': 'direct'}})
    east.declare(1, 'due')
    bind(east, 'later', 'due', 'due')
    due_ms = now_ms() + 2500
    east.publish(1, 'due', [1], 'later', headers={'x-delay': 2500})
    east.publish(1, 'due', [2], 'later', headers={'x-delay': 3_600_000})
    west.await_complete()
    west.promote()
    await_depth(west, 'due', 1)
    assert now_ms() >= due_ms - 250
    assert west.drain(1, 'due') == [1]
    assert len(west.ctl(1, 'list_delayed_messages', 'later').splitlines()) == 1


def test_a_stream_keeps_its_offsets(east, west):
    streams.create(east, 'log')
    streams.publish(east, 'log', range(1, 51), 'writer', 'red')
    streams.store_offset(east, 'log', 'reader', 7)
    west.await_complete()
    streams.publish(east, 'log', range(51, 101), 'writer', 'red')
    streams.store_offset(east, 'log', 'reader', 41)
    history = streams.read(east, 'log', 100)
    west.promote()

    assert streams.read(west, 'log', 100, options={'filter.0': 'red'}) == history
    assert streams.stored_offset(west, 'log', 'reader') == 41
    streams.publish(west, 'log', [100, 101], 'writer')
    east.await_status(state='standby')
    east.promote()
    assert [(one.offset, int(one.body)) for one in streams.read(east, 'log', 101)] == [
        (offset, offset + 1) for offset in range(101)]


def test_the_status_names_what_is_not_covered(arguments, east):
    declare(east, 'temporary', durable=False)
    east.declare(1, 'mqtt-subscription-sensorqos1')
    with Site(arguments, 'west') as west:
        west.follow(east.uri())
        sentences = ' '.join(west.await_complete()['not_covered'])
        for subject in 'Transient messages', 'non-durable queues', 'MQTT sessions', 'guest':
            assert subject in sentences
        assert west.lengths() == {}


def test_a_standby_serves_nobody_expires_nothing_and_runs_no_shovel(east, west):
    east.declare(1, 'dead')
    east.declare(1, 'out')
    west.await_complete()
    fill(east, 'in', range(3))
    put_shovel(east, 'mover', src_queue='in', dest_queue='out', src_predeclared=True)
    await_depth(east, 'out', 3)
    fill(east, 'expiring', range(4), {'x-dead-letter-exchange': '',
                                      'x-dead-letter-routing-key': 'dead'},
         expiration=str(int(2000 * east.slow)))
    expired_ms = now_ms() + 2000 * east.slow
    west.await_lengths({'dead': 0, 'out': 3, 'in': 0, 'expiring': 4})
    east.kill(1)

    assert 'its role is standby' in west.refusal()
    west.await_status(error='the link to')
    west.await_that('the messages are overdue', lambda: now_ms() > expired_ms + 500)
    assert west.lengths() == {'dead': 0, 'out': 3, 'in': 0, 'expiring': 4}
    assert [row['name'] for row in west.api('GET', 'parameters/shovel')] == ['mover']
    assert [row for row in west.api('GET', 'shovels') if row['state'] == 'running'] == []
    west.promote(force=True)
    west.publish(1, 'in', [3])
    west.await_lengths({'dead': 4, 'out': 4, 'in': 0, 'expiring': 0})


def test_only_an_administrator_opens_the_link(arguments, east):
    add_user(east, 'app', 'secret', 'monitoring,policymaker', ['/'])
    fill(east, 'orders', range(3))
    with Site(arguments, 'west') as west:
        west.follow(east.uri(login='app:secret'))
        status = west.await_status(error='needs the administrator tag')
        assert (status['complete_up_to_ms'], west.lengths()) == (None, {})
        assert east.api('GET', 'standby') == []
        west.follow(east.uri())
        west.await_complete()
        west.await_lengths({'orders': 3})


def test_a_planned_switch_goes_there_and_back(east, west):
    kinds = {'classic': None, 'quorum': QUORUM}
    for name, kind in kinds.items():
        fill(east, name, range(10), kind)
    for turn, (old, new) in enumerate([(east, west), (west, east)], 1):
        new.await_complete()
        held = old.connect(1)
        for name in kinds:
            old.publish(1, name, range(10 * turn, 10 * turn + 10))
            acknowledge(old, name, [turn, turn + 5])
        held.channel().basic_get('classic')
        new.promote()
        assert old.await_status(state='standby')['generation'] == turn + 1
        assert 'its role is standby' in old.refusal()
        with pytest.raises(pika.exceptions.AMQPConnectionError):
            held.channel()
    for name in kinds:
        assert east.drain(1, name) == [one for one in range(30) if one not in (1, 2, 6, 7)]
    west.await_complete()
    west.await_lengths({'classic': 0, 'quorum': 0})


def test_a_superseded_primary_keeps_its_data_until_it_is_replaced(east, west):
    fill(east, 'orders', range(5))
    west.await_complete()
    west.stop(1)
    east.publish(1, 'orders', range(5, 8))
    east.kill(1)
    west.restart(1)
    west.promote(force=True)
    assert west.drain(1, 'orders') == list(range(5))
    west.publish(1, 'orders', [100])

    east.restart(1)
    east.await_status(state='superseded')
    assert 'its role is superseded' in east.refusal()
    west.await_status(error='resume_standby --replace')
    assert '--replace' in refusal(east.resume)
    east.await_lengths({'orders': 8})
    east.ctl(1, 'backup', east.path('backup'))

    east.resume(replace=True)
    east.await_complete()
    assert [row['messages'] for row in east.api('GET', 'deleted-queues')] == [8]
    east.promote()
    assert east.drain(1, 'orders') == [100]


def test_an_emptied_primary_removes_nothing(east, west):
    fill(east, 'orders', range(5))
    west.await_complete()
    replace_data(east)
    east.declare(1, 'orders')
    west.await_status(halt='no longer knows this pairing')
    west.promote(force=True)
    west.await_lengths({'orders': 5})

    west.api('DELETE', STANDBY)
    east.api('DELETE', 'queues/%2F/orders')
    east.follow(west.uri())
    east.promote()
    assert east.drain(1, 'orders') == list(range(5))


def test_a_restored_primary_removes_nothing_until_the_operator_agrees(east, west):
    fill(east, 'orders', range(5))
    west.await_complete()
    # A new link would move the checkpoint of the definitions, which would then give it away.
    east.freeze(1)
    shutil.copytree(east.data(1), east.path('copy'), ignore=shutil.ignore_patterns('*.sock'))
    east.thaw(1)
    east.publish(1, 'orders', range(5, 10))
    west.await_complete()
    west.stop(1)
    replace_data(east, east.path('copy'))
    # The restored queue uses the numbers of the lost messages again.
    east.publish(1, 'orders', range(100, 110))
    west.restart(1)
    west.await_status(halt="queue 'orders' at the primary lacks")
    west.await_lengths({'orders': 10})

    west.resume(replace=True)
    west.await_complete()
    west.promote()
    assert west.drain(1, 'orders') == [*range(5), *range(100, 110)]


def test_a_restored_primary_does_not_delete_a_newer_queue(east, west):
    west.await_complete()
    east.stop(1)
    shutil.copytree(east.data(1), east.path('copy'))
    east.restart(1)
    fill(east, 'newer', range(2))
    west.await_complete()
    replace_data(east, east.path('copy'))
    west.await_status(halt="the primary's definitions have gone back")
    west.await_lengths({'newer': 2})


def test_a_disk_alarm_stops_the_fetching(east, west):
    fill(east, 'orders', range(5))
    west.await_complete()
    west.ctl(1, 'set_disk_free_limit', '1000000GB')
    west.await_status(error='stopped fetching')
    published_ms = now_ms()
    east.publish(1, 'orders', range(5, 10))
    east.await_status(error='disk')
    status = west.await_status(lag_ms=lambda lag_ms: lag_ms > 2500)
    assert status['complete_up_to_ms'] < published_ms
    assert west.lengths() == {'orders': 5}

    west.ctl(1, 'set_disk_free_limit', '1MB')
    assert west.await_complete()['error'] == ''
    west.promote()
    assert [take(west, 'orders')[2] for _ in range(10)] == list(map(body_of, range(10)))
