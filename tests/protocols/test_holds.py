"""What clients of each protocol see while a queue is held."""

import argparse
import concurrent.futures
import struct

import pytest
from proton import uint

from support import amqp10_wire, mqtt_wire, raw, stomp_wire, stream_wire
from support.bridging import (add_vhost, await_depth, await_row, await_shovel, declare,
                              put_parameter, put_policy, put_shovel, receive_exactly, send)
from support.http_api import Refused
from support.quotas import SENDERS, Amqp091Sender, QuotaNodes

MIB = 1 << 20
WATERMARK = 64 * MIB  # so each of the node's three shards may keep a twelfth of this


@pytest.fixture(scope='module')
def running(build, slow):
    options = argparse.Namespace(broker_binary=str(build / 'ringtail'), slow=slow, keep=False)
    with QuotaNodes(options, settings=f'vm_memory_high_watermark.absolute = {WATERMARK}\n') as one:
        one.start_stopped()
        yield one


@pytest.fixture
def node(running):
    yield running
    raw.close_all()
    running.clear_quota()
    for queue in running.api('GET', 'queues'):
        if not queue['name'].startswith('amq.'):
            running.api('DELETE', 'queues/%2F/' + queue['name'])
    running.await_blocked(0)


def await_no_connection(node):
    node.await_equal(lambda: node.api('GET', 'connections'), [], 'the connections')


@pytest.mark.parametrize('kind', SENDERS)
def test_a_publish_waits_until_the_limit_is_raised(node, kind):
    node.add_queue('q', kind.arguments)
    sender = kind(node, 'q')
    node.hold_all()
    sender.send(b'kept')
    node.await_blocked()
    assert node.depth('q') == 0
    node.clear_quota()
    sender.confirm()
    sender.send(b'next')
    sender.confirm()
    assert (node.depth('q'), node.blocked()) == (2, 0)
    sender.leave()


def test_clients_that_reconnect_for_every_message_add_none_and_are_freed(node):
    for kind in SENDERS:
        node.add_queue(kind.__name__, kind.arguments)
    node.hold_all()
    for kind in SENDERS * 5:
        sender = kind(node, kind.__name__)
        sender.send(b'abandoned')
        sender.leave()
    await_no_connection(node)
    node.clear_quota()
    assert [node.depth(kind.__name__) for kind in SENDERS] == [0] * len(SENDERS)


def test_an_acknowledgement_and_a_close_wait_behind_the_message(node):
    for queue in 'input', 'full', 'other':
        node.add_queue(queue)
    node.fill('input', 1, 1)
    node.hold_only('full')
    worker = node.amqp(channels=2)
    worker.bind(1, 'other', 'amq.topic', 'full')
    worker.consume(2, 'input', arguments={'x-consumer-timeout': 1000})
    tag = worker.deliver().delivery_tag

    def method(channel, name, **fields):
        return raw.frame(raw.METHOD, channel, raw.encode_method(name, **fields))
    worker.send(method(1, 'basic.publish', exchange='amq.topic', routing_key='full')
                + raw.content(1, b'result') + method(2, 'basic.ack', delivery_tag=tag)
                + method(0, 'connection.close', reply_code=200))
    assert "queue 'full' in vhost '/' is held" in worker.expect('connection.blocked').reason
    # Two probes take longer than the consumer's timeout.
    assert [worker.read_frame(heartbeats=True)[0] for _ in range(2)] == [raw.HEARTBEAT] * 2
    assert (node.queue('input')['messages_unacknowledged'], node.depth('other')) == (1, 0)

    bystander = Amqp091Sender(node, 'other')
    bystander.send(b'passes')
    bystander.confirm()
    node.api('DELETE', 'queues/%2F/full/contents')
    worker.expect('connection.unblocked')
    worker.expect('connection.close-ok')
    assert [node.depth(queue) for queue in ('input', 'full', 'other')] == [0, 1, 2]


def test_a_queue_with_reject_publish_nacks(node):
    node.add_queue('q', {'x-overflow': 'reject-publish'})
    node.hold_all()
    client = node.amqp()
    client.rpc(1, 'confirm.select')
    client.publish(1, '', 'q')
    client.expect('basic.nack')
    assert client.passive(1, 'q') == (0, 0)


@pytest.mark.parametrize('mandatory, answer', [(False, 'basic.ack'), (True, 'basic.nack')])
def test_deleting_the_queue_ends_the_wait(node, mandatory, answer):
    node.add_queue('q')
    node.hold_all()
    client = node.amqp()
    client.rpc(1, 'confirm.select')
    client.publish(1, '', 'q', mandatory=mandatory)
    client.expect('connection.blocked')
    node.api('DELETE', 'queues/%2F/q')
    assert {client.read().name, client.read().name} == {answer, 'connection.unblocked'}


def test_a_commit_waits_before_it_publishes_anything(node):
    node.add_queue('full')
    node.add_queue('other')
    node.hold_only('full')
    client = node.amqp()
    client.rpc(1, 'tx.select')
    with stomp_wire.Stomp(node.at('stomp')) as stomp:
        stomp.ask('BEGIN', transaction='t')
        for queue in 'other', 'full':
            client.publish(1, '', queue)
            stomp.send(stomp_wire.frame('SEND', destination='/amq/queue/' + queue, transaction='t'))
        client.method(1, 'tx.commit')
        stomp.send(stomp_wire.frame('COMMIT', transaction='t', receipt='c'))
        client.expect('connection.blocked')
        node.await_blocked(2)
        assert (node.depth('other'), node.depth('full')) == (0, 64)
        node.clear_quota()
        assert {client.read().name, client.read().name} == {'connection.unblocked', 'tx.commit-ok'}
        assert stomp.reply().headers == {'receipt-id': 'c'}
    assert (node.depth('other'), node.depth('full')) == (2, 66)


def test_the_newest_connections_are_closed_before_kept_messages_raise_an_alarm(node):
    node.add_queue('q')
    node.hold_all()
    kept, closed = [], 0
    for _ in range(WATERMARK // (3 * MIB) + 3):
        client = node.amqp()
        client.publish(1, '', 'q', bytes(3 * MIB))
        client.expect('connection.blocked')
        kind, channel, payload = client.read_frame(heartbeats=True)
        if kind == raw.HEARTBEAT:
            kept.append(client)
        else:
            assert 'too many blocked publishers' in raw.Method(channel, payload).reply_text
            closed += 1
    assert 0 < len(kept) <= 3 and closed > 0 and not node.has_alarm()
    node.clear_quota()
    node.await_depth('q', len(kept))


def test_amqp10_stops_only_the_link(node):
    node.add_queue('full')
    node.add_queue('other')
    node.hold_only('full')
    message = amqp10_wire.data_section(b'x')
    with amqp10_wire.Amqp10(node.at('amqp')) as client:
        client.attach(0, '/queues/full')
        client.attach(1, '/queues/other')
        for _ in range(300):  # more than half of the link's credit
            client.transfer(0, message)
        for _ in range(2):
            client.transfer(1, message)
            answer = client.next()
            assert (answer.kind, answer.fields[4].descriptor) == (amqp10_wire.DISPOSITION,
                                                                  amqp10_wire.ACCEPTED)
        assert node.depth('full') == 64
        node.clear_quota()
        while (found := client.next()).kind != amqp10_wire.FLOW or found.fields[4] != 0:
            pass
        node.await_depth('full', 364)


def test_an_amqp10_detach_waits_for_settled_messages(node):
    node.add_queue('q')
    node.hold_all()
    with amqp10_wire.Amqp10(node.at('amqp')) as client:
        client.attach(0, '/queues/q', settled=True)
        client.transfer(0, amqp10_wire.data_section(b'x'))
        client.put(amqp10_wire.DETACH, uint(0), True)
        node.await_blocked()
        node.clear_quota()
        client.reply(amqp10_wire.DETACH)
    node.await_depth('q', 1)


@pytest.mark.parametrize('farewell, wills', [(b'', [b'will']), (mqtt_wire.packet(0xe0), [])])
def test_a_held_mqtt_client_is_answered_and_its_will_follows_the_rules(node, farewell, wills):
    node.add_queue('q')
    node.hold_all()
    with mqtt_wire.Mqtt(node.at('mqtt'), 'device', will=('q', b'will', 0, b'')) as client:
        client.send(client.publish_packet('q', b'kept', 0) + mqtt_wire.packet(0xc0))
        client.reply(mqtt_wire.PINGRESP)
        client.send(farewell)
    await_no_connection(node)
    node.await_depth('q', len(wills))
    assert node.amqp().drain(1, 'q') == wills


def test_a_stored_mqtt_session_publishes_exactly_once_through_a_hold(node):
    node.add_queue('q')
    node.hold_all()
    first = mqtt_wire.Mqtt(node.at('mqtt'), 'meter', expiry=60)
    first.subscribe('unused')
    first.send(first.publish_packet('q', b'once', 2, b'\0\1'))
    node.await_blocked()
    with mqtt_wire.Mqtt(node.at('mqtt'), 'meter', expiry=60) as second:
        assert second.present and first.disconnect_reason() == 0x8e
        first.socket.close()
        second.send(second.publish_packet('q', b'once', 2, b'\0\1', flags=8))
        node.await_blocked()
        node.clear_quota()
        second.reply(mqtt_wire.PUBREC)
        second.send(mqtt_wire.packet(0x62, b'\0\1'))
        second.reply(mqtt_wire.PUBCOMP)
    node.await_depth('q', 1)
    assert node.amqp().drain(1, 'q') == [b'once']


def test_a_retained_message_can_be_cleared_but_not_added(node):
    with mqtt_wire.Mqtt(node.at('mqtt')) as client:
        client.publish('old', b'x', retain=True)
        node.hold_all()
        assert client.publish('old', b'', retain=True) in (0, 16)
        client.send(client.publish_packet('new', b'x', 1, client.new_id(), flags=1))
        node.await_blocked()
        node.clear_quota()
        client.reply(mqtt_wire.PUBACK)
        client.publish('new', b'', retain=True)


def test_a_reader_of_a_held_stream_continues_and_stores_offsets(node):
    with stream_wire.Stream(node.at('stream')) as client:
        client.create('s')
        client.declare(0, 's')
        client.publish(0, [1])
        node.hold_all()
        client.subscribe(0, 's')
        assert client.numbers(1) == [1]
        client.store('reader', 's', 0)
        assert client.query(stream_wire.QUERY_OFFSET, 'reader', 's') == (stream_wire.OK, 0)


def form_group(first, second):
    """`first` consumes the second partition, and is told to leave it to `second`."""
    first.create_super('orders', ['orders-0', 'orders-1'])
    first.declare(0, 'orders-0')
    first.join(0, 'orders-1', 'g', 'orders')
    first.answer(first.update()[0])
    second.join(0, 'orders-1', 'g', 'orders')
    correlation, _, active = first.update()
    assert not active
    return correlation


def activity(node):
    return sorted(one['activity_status'] for one in node.api('GET', 'stream/consumers'))


def await_read_ahead(client):
    """Credit for an unknown subscription is answered even behind a publish that waits."""
    client.credit(9, 1)
    client.receive(stream_wire.CREDIT | stream_wire.RESPONSE)


@pytest.mark.parametrize('stores', [True, False])
def test_a_handover_waits_only_for_an_offset_behind_a_held_publish(node, stores):
    with (stream_wire.Stream(node.at('stream')) as first,
          stream_wire.Stream(node.at('stream')) as second):
        correlation = form_group(first, second)
        node.hold_all()
        first.send(stream_wire.publish_frame(0, [(1, stream_wire.entry(b'result'))]))
        node.await_blocked()
        if stores:
            first.store('g', 'orders-1', 7)
        first.answer(correlation)
        await_read_ahead(first)
        if stores:
            code, _ = second.query(stream_wire.QUERY_OFFSET, 'g', 'orders-1')
            assert code == stream_wire.NO_OFFSET
            assert activity(node) == ['deactivating', 'waiting']
            node.clear_quota()
        assert second.update()[2]
        assert second.query(stream_wire.QUERY_OFFSET, 'g', 'orders-1') == (
            (stream_wire.OK, 7) if stores else (stream_wire.NO_OFFSET, 0))
    node.api('DELETE', 'exchanges/%2F/orders')


def test_a_member_leaves_behind_the_offsets_that_wait_in_a_disk_alarm(node):
    with (stream_wire.Stream(node.at('stream')) as first,
          stream_wire.Stream(node.at('stream')) as second):
        first.create('s')
        first.join(0, 's', 'g')
        first.answer(first.update()[0])
        second.join(0, 's', 'g')
        node.ctl(1, 'set_disk_free_limit', '1000TB')
        try:
            node.await_that('the alarm is raised', node.has_alarm)
            for offset in range(12_000):
                first.store('g', 's', offset)
            first.send(stream_wire.frame(stream_wire.UNSUBSCRIBE, struct.pack('>IB', 900, 0)))
            await_read_ahead(first)
            assert second.query(stream_wire.QUERY_OFFSET, 'g', 's')[1] < 11_000
            assert activity(node) == ['single_active', 'waiting']
        finally:
            node.ctl(1, 'set_disk_free_limit', '1MB')
        assert second.update()[2]
        assert second.query(stream_wire.QUERY_OFFSET, 'g', 's') == (stream_wire.OK, 11_999)


def test_a_held_queue_gets_no_traces_and_blocks_nobody(node):
    node.add_queue('traces')
    node.add_queue('q')
    node.amqp().bind(1, 'traces', 'amq.rabbitmq.trace', 'publish.#')
    node.hold_only('traces')
    node.ctl(1, 'trace_on')
    sender = Amqp091Sender(node, 'q')
    sender.send(b'not traced')
    sender.confirm()
    node.clear_quota()
    sender.send(b'traced')
    sender.confirm()
    node.ctl(1, 'trace_off')
    assert node.amqp().drain(1, 'traces')[64:] == [b'traced']


def test_http_publishes_and_imports_are_refused(node):
    node.add_queue('q')
    node.hold_all()
    message = {'exchange': '', 'routing_key': 'q', 'properties': {}, 'payload': 'x',
               'payload_encoding': 'string', 'payload_bytes': 1}
    requests = [('exchanges/%2F/amq.default/publish', message),
                ('queues/%2F/q/import', {'messages': [message]})]
    for path, body in requests:
        with pytest.raises(Refused, match="503 .*queue 'q' in vhost '/' is held"):
            node.api('POST', path, body)
    node.clear_quota()
    for path, body in requests:
        node.api('POST', path, body)
    assert node.depth('q') == 2


def test_moves_and_shovels_wait(node):
    for queue in 'full', 'moved', 'shovelled':
        node.add_queue(queue)
    node.fill('moved', 5, 1)
    node.fill('shovelled', 5, 1)
    node.hold_only('full')
    move = node.api('POST', 'queues/%2F/moved/move', {'destination': 'full'})
    put_shovel(node, 'shovel', src_queue='shovelled', dest_queue='full')

    def state():
        return node.api('GET', f'queues/%2F/moved/moves/{move["id"]}')['state']
    node.await_equal(state, 'blocked', 'the move')
    await_shovel(node, 'shovel', reason='holds a queue')
    assert node.depth('full') == 64
    node.clear_quota()
    node.await_equal(state, 'finished', 'the move')
    node.await_depth('full', 74)
    node.api('DELETE', 'parameters/shovel/%2F/shovel')


@pytest.mark.parametrize('kind', ['exchange', 'queue'])
def test_a_federation_link_waits_and_loses_nothing(node, kind):
    add_vhost(node, 'up')
    declare(node, 'q', bind=('amq.direct', 'q'))
    declare(node, 'q', vhost='up')
    put_parameter(node, 'federation-upstream', 'up', {'uri': 'amqp:///up', 'prefetch-count': 10})
    put_policy(node, 'federate', '^q$' if kind == 'queue' else '^amq.direct$',
               {'federation-upstream': 'up'})
    await_row(node, 'federation-links', type=kind, status='running')
    if kind == 'exchange':
        await_row(node, 'exchanges/up/amq.direct/bindings/source', routing_key='q')
    node.hold_all()
    send(node, 'q', range(100), 'amq.direct' if kind == 'exchange' else '', vhost='up')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        received = pool.submit(receive_exactly, node, 'q', range(100))
        try:
            await_row(node, 'federation-links', error='holds a queue', forwarded=0)
            assert sum(one['messages'] for one in node.api('GET', 'queues/up')) == 100
        finally:
            node.clear_quota()
        received.result()
    await_depth(node, 'q', 0, 'up')
    node.api('DELETE', 'policies/%2F/federate')
    node.api('DELETE', 'vhosts/up')
    await_no_connection(node)


def test_restores_stop_and_can_be_repeated(node):
    backup = node.path('held.backup')
    node.add_queue('saved')
    send(node, 'saved', range(20))
    node.ctl(1, 'backup', backup)
    node.ctl(1, 'delete_queue', 'saved')
    await_row(node, 'deleted-queues', name='saved', messages=20)
    node.add_queue('undeleted')
    node.hold_all()
    restores = {'undeleted': ('restore_deleted_queue', 'saved', '--to', 'undeleted'),
                'saved': ('restore_backup', backup, '--vhost', '/', 'saved', '--patience', '0')}
    for queue, words in restores.items():
        assert 'is held' in node.ctl(1, *words, code=69)
        assert node.depth(queue) == 0
    node.clear_quota()
    for queue, words in restores.items():
        node.ctl(1, *words)
        assert node.depth(queue) == 20
        receive_exactly(node, queue, range(20))


def test_stored_offsets_wait_during_a_disk_alarm(node):
    def store(offset):
        return stream_wire.frame(stream_wire.STORE_OFFSET, stream_wire.string('reader')
                                 + stream_wire.string('s') + struct.pack('>Q', offset))
    with stream_wire.Stream(node.at('stream')) as client:
        client.create('s')
        client.declare(0, 's')
        client.publish(0, [1])
        client.subscribe(0, 's', credit=0)
        node.ctl(1, 'set_disk_free_limit', '1000TB')
        try:
            node.await_that('the alarm is raised', node.has_alarm)
            client.send(b''.join(map(store, range(12_000))))
            node.await_blocked()
            client.credit(0, 1)
            assert client.numbers(1) == [1]
            assert client.query(stream_wire.QUERY_OFFSET, 'reader', 's')[1] < 11_000
        finally:
            node.ctl(1, 'set_disk_free_limit', '1MB')
        node.await_equal(lambda: client.query(stream_wire.QUERY_OFFSET, 'reader', 's')[1], 11_999,
                         'the stored offset')


def test_pipelined_requests_are_all_answered_in_order_across_slices(node):
    with stream_wire.Stream(node.at('stream')) as client:
        client.create_super('orders', [f'orders-{one}' for one in range(20)])
        client.send(b''.join(
            stream_wire.frame(stream_wire.PARTITIONS,
                              struct.pack('>I', one) + stream_wire.string('orders'))
            for one in range(3000)))
        answers = [client.receive(stream_wire.PARTITIONS | stream_wire.RESPONSE).numbers('IHI')
                   for _ in range(3000)]
    assert answers == [(one, stream_wire.OK, 20) for one in range(3000)]
