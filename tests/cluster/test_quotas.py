"""A backlog stops only its own publishers, and stays within its limit."""

import subprocess

import pytest

from support import raw
from support.bridging import add_vhost
from support.fixtures import unpack
from support.http_api import Refused
from support.quotas import PERSISTENT, SENDERS, Amqp091Sender, QuotaNodes
from support.waiting import wait

MIB = 1 << 20
QUOTA = 4 * MIB
BODY = bytes(32768)
BATCH = 4
# A node measures and decides in about 0.2 s, so a quota is exceeded by what arrives in that time.
BATCH_PAUSE_S = 0.025


class SmallDisk(QuotaNodes):
    """The data directory of one node is a file system of 200 MB."""

    small = 1

    def __init__(self, arguments, size):
        if subprocess.run(['unshare', '-rm', 'mount', '-t', 'tmpfs', 'none', '/mnt'],
                          capture_output=True, check=False).returncode != 0:
            pytest.skip('no namespaces here')
        super().__init__(arguments, size)

    def command(self, number):
        if number != self.small:
            return [self.binary]
        self.data(number).mkdir(exist_ok=True)
        return ['unshare', '-rm', 'sh', '-c', 'mount -t tmpfs -o size=200m none "$0" && exec "$@"',
                str(self.data(number)), self.binary]


class Upgraded(SmallDisk):
    """Node 1 can start from a fixture, whose node name has its address."""

    small = 2

    def make_addresses(self):
        return {**super().make_addresses(), 1: '127.0.0.1'}


@pytest.fixture
def node(arguments):
    with QuotaNodes(arguments) as one:
        one.start_stopped()
        yield one
        raw.close_all()


def publish_until_blocked(nodes, publish, most):
    """Calls publish(), which returns whether it was confirmed in a moment, at a steady pace."""
    for count in range(most):
        if not publish():
            return count
        if count % BATCH == 0:
            wait(BATCH_PAUSE_S * nodes.slow)
    pytest.fail(f'the publisher is not blocked after {most} messages')


def is_confirmed(nodes, sender, body=BODY):
    sender.send(body)
    while not sender.has_answer(0.1):
        if nodes.blocked():
            return False
    sender.confirm()
    return True


def stored_bytes(node):
    """Of the queues' own files."""
    return sum(path.stat().st_blocks * 512 for path in node.data(1).rglob('*')
               if path.is_file() and {'queues', 'streams'} & set(path.parts))


def test_a_backlog_on_a_small_disk_raises_no_alarm(arguments):
    with SmallDisk(arguments, size=3) as nodes:
        nodes.start_stopped()
        add_vhost(nodes, 'other')
        local = {'x-queue-master-locator': 'client-local'}
        nodes.add_queue('forgotten', local)
        bystanders = []
        for vhost, number in ('other', 2), ('/', 1):
            nodes.add_queue('small', local, vhost, number)
            bystanders.append(Amqp091Sender(nodes, 'small', number, vhost))
        culprit = Amqp091Sender(nodes, 'forgotten', 3)
        count = publish_until_blocked(nodes, lambda: is_confirmed(nodes, culprit, bytes(MIB // 6)),
                                      1200)
        assert nodes.holds(2) == {'forgotten'} and not nodes.has_alarm()
        for bystander in bystanders:
            bystander.send(b'passes')
            bystander.confirm()
        assert nodes.depth('forgotten') == count

        nodes.api('DELETE', 'queues/%2F/forgotten/contents')
        culprit.confirm()


def test_below_level_10_the_reserve_holds_and_a_quota_is_refused(arguments):
    with Upgraded(arguments, size=2) as nodes:
        unpack(nodes, 'level-9')
        nodes.start(1)
        nodes.await_ready(1)
        nodes.start(2, '--join', f'127.0.0.1:{nodes.cluster_port}')
        nodes.await_ready(2)
        with pytest.raises(Refused, match='400 .*needs the feature flag delivery_safety'):
            nodes.set_quota(0)
        for name in 'forgotten', 'small':
            nodes.add_queue(name, {'x-queue-master-locator': 'client-local'}, number=2)
        culprit, bystander = Amqp091Sender(nodes, 'forgotten'), Amqp091Sender(nodes, 'small')
        count = publish_until_blocked(nodes, lambda: is_confirmed(nodes, culprit, bytes(MIB // 6)),
                                      1200)
        assert nodes.holds() == {'forgotten'} and not nodes.has_alarm()
        bystander.send(b'passes')
        bystander.confirm()

        nodes.ctl(1, 'enable_feature_flag', 'delivery_safety')
        assert (nodes.holds(), nodes.depth('forgotten')) == ({'forgotten'}, count)
        nodes.api('DELETE', 'queues/%2F/forgotten/contents')
        culprit.confirm()
        nodes.hold_all()


@pytest.mark.parametrize('kind', SENDERS)
def test_a_quota_bounds_the_files_whatever_the_protocol(node, kind):
    node.add_queue('q', kind.arguments)
    node.set_quota(QUOTA)
    sender = kind(node, 'q')
    count = publish_until_blocked(node, lambda: is_confirmed(node, sender),
                                  2 * QUOTA // len(BODY))
    assert count * len(BODY) > 0.8 * QUOTA and stored_bytes(node) < 2 * QUOTA
    assert node.depth('q') == count
    if kind.arguments is None:
        node.api('DELETE', 'queues/%2F/q/contents')
    else:
        node.set_quota(4 * QUOTA)
    sender.confirm()
    sender.leave()


@pytest.mark.parametrize('load', ['many queues', 'headers', 'unacknowledged', 'dead letters'])
def test_a_quota_counts_all_that_is_stored(node, load):
    queues = [f'q{one}' for one in range(40 if load == 'many queues' else 1)]
    expiring = {'x-message-ttl': 0, 'x-dead-letter-exchange': '',
                'x-dead-letter-routing-key': 'dead'}
    node.add_queue('dead')
    for queue in queues:
        node.add_queue(queue, expiring if load == 'dead letters' else None)
    if load == 'unacknowledged':
        node.amqp().consume(1, 'q0')
    node.set_quota(QUOTA)
    client = node.amqp()
    client.rpc(1, 'confirm.select')
    body, properties = BODY, PERSISTENT
    if load == 'headers':
        body, properties = b'', raw.properties(delivery_mode=2, headers={'padding': BODY})

    def publish():
        queues.append(queues.pop(0))
        client.publish(1, '', queues[0], body, properties)
        return client.read().name == 'basic.ack'
    count = publish_until_blocked(node, publish, 2 * QUOTA // len(BODY))
    assert count * len(BODY) > 0.8 * QUOTA and node.blocked() == 1


def test_a_worker_that_publishes_results_drains_a_held_queue(node):
    node.add_queue('jobs')
    node.add_queue('results')
    node.hold_only('jobs')
    producer = Amqp091Sender(node, 'jobs')
    producer.send(b'late')
    node.await_blocked()
    worker = node.amqp()
    worker.rpc(1, 'basic.qos', prefetch_count=1)
    worker.consume(1, 'jobs')
    for _ in range(65):
        job = worker.deliver(seconds=20 * node.slow)
        worker.publish(1, '', 'results', b'done', PERSISTENT)
        worker.method(1, 'basic.ack', delivery_tag=job.delivery_tag)
    producer.confirm()
    assert job.body == b'late'
    node.await_depth('results', 65)


@pytest.mark.parametrize('how', ['drain', 'stop'])
def test_a_held_connection_does_not_delay_maintenance(node, how):
    node.add_queue('q')
    node.hold_all()
    client = node.amqp()
    client.rpc(1, 'confirm.select')
    client.publish(1, '', 'q', b'kept', PERSISTENT)
    client.expect('connection.blocked')
    if how == 'drain':
        node.api('POST', 'app/drain', {'grace_period': 3600})
    else:
        node.processes[1].terminate()
    client.expect('connection.close', reply_code=320)
