#!/usr/bin/env python3
"""Why a queue is stuck: explanations, the list of problems and consumer rows, on three nodes.

With --old-binary it instead tests a cluster in which one node runs a release without them.
"""

import re
import sys
from typing import Any, Callable

import pika

from support.amqp10_wire import Amqp10
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.http_api import Refused, call_api
from support.mqtt_wire import Mqtt
from support.protocols import Nodes
from support.replicated import MIRRORED, QUORUM
from support.stomp_wire import Stomp

Json = dict[str, Any]
SOON = '?stalled_after=1'
AGE = r'\d+ seconds?'
REJECTS = {'x-max-length': 3, 'x-overflow': 'reject-publish'}
EVERYTHING = {'configure': '.*', 'write': '.*', 'read': '.*'}


class Explained(Nodes):
    old_nodes: tuple[int, ...] = ()  # those that run --old-binary

    def __init__(self, arguments: Any) -> None:
        super().__init__(arguments, 3)
        self.old_binary = arguments.old_binary
        self.clients: list[Any] = []

    def command(self, number: int) -> list[str]:
        return [self.old_binary if number in self.old_nodes else self.binary]

    def upgrade_all_but_the_last(self) -> None:
        """New nodes would found a cluster at a feature level that the old release cannot join."""
        self.old_nodes = (1, 2, 3)
        self.start_stopped()
        self.old_nodes = (3,)
        for number in (1, 2):
            self.stop(number)
            self.start_stopped()

    def api(self, method: str, path: str, body: Any = None, node: int = 1,
            user: str = 'guest') -> Any:
        return call_api(f'http://{user}:guest@{self.addresses[node]}:{self.management}', method,
                        path, body)

    def client(self, node: int, name: str = '', user: str = 'guest', vhost: str = '/') -> Any:
        """A channel that stays open until the end of the case."""
        self.clients.append(self.connect(
            node, client_properties={'connection_name': name} if name else {}, virtual_host=vhost,
            credentials=pika.PlainCredentials(user, 'guest')))
        return self.clients[-1].channel()

    def hold(self, node: int, queue: str, prefetch: int, **who: Any) -> Any:
        """A consumer that never acknowledges."""
        channel = self.client(node, **who)
        channel.basic_qos(prefetch_count=prefetch)
        channel.basic_consume(queue, lambda *_: None, consumer_tag='same')
        return channel

    def send(self, queue: str, count: int, node: int = 1, size: int = 10) -> None:
        with self.connect(node) as connection:
            channel = connection.channel()
            for _ in range(count):
                channel.basic_publish('', queue, b'.' * size, pika.BasicProperties(delivery_mode=2))
            channel.queue_declare(queue, passive=True)

    def explanation(self, queue: str, query: str = SOON, **how: Any) -> Json:
        return self.api('GET', f'queues/%2F/{queue}/explanation{query}', **how)

    def await_finding(self, queue: str, cause: str, pattern: str, problem: bool = True,
                      **how: Any) -> Json:
        seen: list[Json] = []

        def matching() -> list[Json]:
            return [one for one in seen if (one['cause'], one['problem']) == (cause, problem)
                    and re.fullmatch(pattern, one['text'])]

        def found() -> bool:
            seen[:] = self.explanation(queue, **how)['findings']
            return bool(matching())
        try:
            self.await_that(f'{queue}: {cause}: {pattern}', found)
        except Wrong as error:
            raise Wrong(f'{error}; the findings are {seen}') from None
        return matching()[0]

    def problems(self, **how: Any) -> dict[str, Json]:
        return {row['name']: row
                for row in self.api('GET', 'flow-problems' + SOON, **how)['queues']}

    def clean_up(self) -> None:
        while self.clients:
            if (client := self.clients.pop()).is_open:
                client.close()
        self.start_stopped()
        for queue in self.api('GET', 'queues/%2F?disable_stats=true'):
            if not queue['name'].startswith('amq.'):
                self.api('DELETE', 'queues/%2F/' + queue['name'])


def a_consumer_that_never_acknowledges_is_named_from_any_node(cluster: Explained) -> None:
    cluster.declare(2, 'invoices', MIRRORED)
    cluster.send('invoices', 20)
    worker = cluster.hold(3, 'invoices', 5, name='invoice-worker-7')
    sentence = rf'invoice-worker-7 has held its 5 of 5 messages for {AGE}\.'
    for node in (1, 2, 3):
        finding = cluster.await_finding('invoices', 'held', sentence, node=node)
        row = cluster.problems(node=node)['invoices']
        expect((bool(re.fullmatch(sentence, row['summary'])), row['messages']), (True, 20), row)
    expect([one['name'] for one in cluster.api('GET', 'connections')
            if one.get('user_provided_name') == 'invoice-worker-7'], [finding['connection']],
           'its connection')
    expect(cluster.explanation('invoices', '')['cause'], 'ok', 'before the default of a minute')
    for words in (['invoices'], []):
        text = cluster.ctl(1, 'explain_queue', *words, '--stalled-after', '1')
        expect(bool(re.search(sentence, text)), True, text)

    cluster.hold(1, 'invoices', 2)
    for node in (1, 2, 3):
        for rows in (cluster.api('GET', 'consumers', node=node),
                     cluster.api('GET', 'consumers/%2F', node=node),
                     cluster.queue('invoices', node)['consumer_details']):
            held = {row['messages_unacknowledged']: row['oldest_unacknowledged_ms'] for row in rows}
            expect((sorted(held), held[5] >= held[2] + 1000), ([2, 5], True), rows)
    worker.basic_cancel('same')


def holders_of_every_protocol_are_named(cluster: Explained) -> None:
    for queue in ('got', 'stomp', 'credit'):
        cluster.declare(2, queue)
        cluster.send(queue, 4)
    poller = cluster.client(3, 'poller')
    for _ in range(3):
        poller.basic_get('got')
    with Stomp(cluster.at('stomp', 3)) as stomp, Amqp10(cluster.at('amqp', 1)) as amqp10, \
            Mqtt(cluster.at('mqtt', 3), 'sensor-9', expiry=600) as mqtt:
        stomp.ask('SUBSCRIBE', destination='/amq/queue/stomp', id='1', ack='client',
                  prefetch_count=2)
        amqp10.attach(1, '/queues/credit', receives=True)
        mqtt.subscribe('readings')
        for _ in range(3):
            mqtt.publish('readings', b'x')
        cluster.await_finding('got', 'held',
                              rf'poller holds 3 messages from basic\.get, the oldest for {AGE}\.')
        cluster.await_finding('stomp', 'held', rf'The client at [\d.]+:'
                              rf'{stomp.socket.getsockname()[1]} has held its 2 of 2 messages.*')
        cluster.await_finding('credit', 'no_credit', 'test grants no credit.*')
        session, = (one['name'] for one in cluster.api('GET', 'queues?disable_stats=true')
                    if one['name'].startswith('mqtt-subscription-'))
        cluster.await_finding(session, 'held', 'sensor-9 holds 3 messages, the oldest for .*')
    cluster.await_finding(session, 'no_consumer', '.*its MQTT client is offline.', problem=False)


def consumers_that_stand_by_do_not_read_or_requeue(cluster: Explained) -> None:
    cluster.declare(1, 'single', {'x-single-active-consumer': True})
    cluster.send('single', 3)
    cluster.hold(2, 'single', 1, name='first')
    cluster.hold(3, 'single', 1, name='second')
    cluster.declare(2, 'unread')
    cluster.send('unread', 60, size=500_000)
    with Stomp(cluster.at('stomp', 2)) as stomp:
        stomp.ask('SUBSCRIBE', destination='/amq/queue/unread', id='1')
        cluster.await_finding('unread', 'not_reading', 'The client at .* does not read from .*')
    cluster.await_finding('single', 'single_active',
                          'first is the single active consumer, so 1 other consumer is sent .*')
    cluster.declare(3, 'poison')
    cluster.send('poison', 1)
    channel = cluster.client(1)

    def circles() -> bool:
        channel.basic_nack(channel.basic_get('poison')[0].delivery_tag)
        return cluster.explanation('poison')['cause'] == 'requeued'
    cluster.await_that('the redeliveries are named', circles)


def only_queues_with_a_problem_are_listed(cluster: Explained) -> None:
    queues = {'empty': {}, 'busy': QUORUM, 'polled': {}, 'job': {}, 'abandoned': {},
              'retry': {'x-message-ttl': 600_000, 'x-dead-letter-exchange': 'amq.direct'}}
    for at, (name, arguments) in enumerate(queues.items()):
        cluster.declare(1 + at % 3, name, arguments)
    cluster.hold(1, 'job', 1)
    for name, count in (('job', 1), ('retry', 5), ('busy', 500), ('polled', 500), ('abandoned', 2)):
        cluster.send(name, count)
    channel = cluster.client(2)
    channel.basic_qos(prefetch_count=1)
    deliveries = channel.consume('busy')
    listed: Json = {}

    def lists_the_abandoned() -> bool:
        channel.basic_ack(next(deliveries)[0].delivery_tag)
        channel.basic_get('polled', auto_ack=True)
        listed.update(cluster.api('GET', 'flow-problems?stalled_after=3'))
        return listed['queue_count'] > 0
    cluster.await_that('a queue is listed', lists_the_abandoned)
    expect(([(row['name'], row['cause']) for row in listed['queues']], listed['complete']),
           ([('abandoned', 'no_consumer')], True), 'the list')
    expect(cluster.explanation('empty')['summary'], 'The queue is empty.', 'an empty queue')
    cluster.await_finding('job', 'held', '.* has held its 1 of 1 message for .*', problem=False)


def limits_and_dead_letter_targets_are_explained(cluster: Explained) -> None:
    def source(name: str, exchange: str, key: str = '', waits: bool = False) -> None:
        cluster.declare(3, name, {'x-message-ttl': 0, 'x-dead-letter-exchange': exchange,
                                  'x-dead-letter-routing-key': key,
                                  **(QUORUM | {'x-dead-letter-strategy': 'at-least-once'}
                                     if waits else {})})
        cluster.send(name, 2)
    for name, arguments in (('full', REJECTS), ('mirrored', REJECTS | MIRRORED),
                            ('ring', {'x-max-length': 3})):
        cluster.declare(2, name, arguments)
        cluster.send(name, 10)
    for name in ('full', 'mirrored'):
        cluster.await_finding(name, 'rejecting', 'The queue is at its limit of 3 messages and has '
                              'rejected 7 publishes in the last .*', query='')
    cluster.await_finding('ring', 'dropping', '.* has dropped 7 messages from its head .*')
    source('lost', 'absent')
    source('refused', '', 'full')
    source('unrouted', 'amq.direct', waits=True)
    source('waiting', '', 'full', waits=True)
    for name, text in (
            ('lost', "The queue has dropped 2 dead letters .* exchange 'absent' does not exist."),
            ('refused', "The queue has dropped 2 dead letters .* queue 'full' is full or damaged."),
            ('unrouted', "2 dead letters are waiting because exchange 'amq.direct' has no route.*"),
            ('waiting', "2 dead letters are waiting because queue 'full' is full or damaged.")):
        cluster.await_finding(name, 'dead_letter_target', text)
    cluster.api('DELETE', 'queues/%2F/full/contents')
    cluster.await_finding('waiting', 'ok', 'The queue is empty.', problem=False)


def unroutable_publishes_are_summed_over_nodes(cluster: Explained) -> None:
    def summed():
        row, = (one for one in cluster.api('GET', 'flow-problems')['unroutable']
                if one['exchange'] == 'amq.topic')
        return row

    for node in (1, 2, 3):
        if node == 3:
            # Each node measures ages when it answers, so they must differ by more than a request.
            cluster.await_that('the others are older', lambda: summed()['last_ms_ago'] > 2000)
        channel = cluster.client(node)
        for _ in range(4):
            channel.basic_publish('amq.topic', f'typo.{node}', b'', mandatory=node == 2)
        channel.exchange_declare('amq.topic', passive=True)
    row = summed()
    expect((row['dropped'], row['returned'], row['routing_key']), (8, 4, 'typo.3'), row)
    expect("were returned (4) or dropped (8). The latest had routing key 'typo.3'."
           in cluster.ctl(2, 'explain_queue'), True, 'the command')


def lists_are_limited(cluster: Explained) -> None:
    cluster.api('PUT', 'vhosts/many')
    cluster.api('POST', 'definitions/many', {
        'queues': [{'name': f'q{at}', 'durable': True,
                    'arguments': REJECTS | {'x-max-length': 0}} for at in range(120)],
        'exchanges': [{'name': f'x{at}', 'type': 'direct', 'durable': True} for at in range(40)]})
    channel = cluster.client(1, vhost='many')
    for at in range(40):
        channel.basic_publish(f'x{at}', 'k', b'')
    channel.exchange_declare('x0', passive=True)
    channel.connection.close()
    answer = cluster.api('GET', 'flow-problems/many', node=2)
    expect((len(answer['queues']), answer['queue_count'], len(answer['unroutable'])), (50, 120, 32),
           'the lengths')
    cluster.api('DELETE', 'vhosts/many')


def users_see_only_their_vhosts_and_clients(cluster: Explained) -> None:
    cluster.api('PUT', 'vhosts/hidden')
    for user, tags in (('ann', 'management'), ('bob', 'management'), ('mon', 'monitoring')):
        cluster.api('PUT', f'users/{user}', {'password': 'guest', 'tags': tags})
        cluster.api('PUT', f'permissions/%2F/{user}', EVERYTHING)
    hidden = cluster.client(2, vhost='hidden')
    hidden.queue_declare('secret', durable=True, arguments=REJECTS | {'x-max-length': 0})
    hidden.basic_publish('amq.direct', 'secret', b'')
    hidden.connection.close()
    cluster.declare(2, 'shared')
    cluster.send('shared', 3)
    channel = cluster.hold(3, 'shared', 1, name='ann\x1b[2J', user='ann')
    channel.basic_publish('amq.fanout', 'private-key', b'')
    for user, subject in (('ann', 'ann.*'), ('mon', 'ann.*'), ('bob', "Another user's client")):
        for node in (1, 3):
            finding = cluster.await_finding('shared', 'held', subject + ' has held .*', user=user,
                                            node=node)
            text = str(cluster.api('GET', 'flow-problems' + SOON, user=user, node=node))
            expect((finding['connection'] is None, 'ann' in text, 'private-key' in text,
                    'hidden' in text), (user == 'bob', user != 'bob', user == 'mon', False), text)
    expect('secret' in cluster.problems(), True, "an administrator's list")
    expect('\x1b' in cluster.ctl(1, 'explain_queue', 'shared', '--stalled-after', '1'), False,
           'control characters')
    cluster.api('DELETE', 'vhosts/hidden')


def bad_requests_are_refused(cluster: Explained) -> None:
    for path, status in (('queues/%2F/absent/explanation', 404), ('flow-problems/absent', 404),
                         *((f'flow-problems?stalled_after={value}', 400)
                           for value in ('', '0', '-1', '1s', '86401'))):
        try:
            raise Wrong(f'{path} gives {cluster.api("GET", path)}')
        except Refused as refusal:
            expect(refusal.status, status, path)
    for words, code, text in ((['absent'], 65, "queue 'absent'"), (['-p', 'absent'], 65, 'absent'),
                              (['--stalled-after', 'soon'], 64, "not 'soon'"),
                              (['--formatter', 'csv'], 64, 'JSON')):
        output = cluster.ctl(1, 'explain_queue', *words, code=code)
        expect(text in output, True, output)


def alarms_and_replicas_are_explained(cluster: Explained) -> None:
    third = re.escape(cluster.name(3))
    cluster.declare(3, 'alone')
    cluster.declare(1, 'spare', MIRRORED)
    cluster.declare(2, 'strict', MIRRORED | {'x-ha-min-in-sync': 3})
    for queue in ('spare', 'strict'):
        cluster.await_replicas(queue)
    cluster.ctl(3, 'set_disk_free_limit', '900000GB')
    cluster.await_finding('spare', 'alarm', f'A disk alarm on node {third} blocks publishers.*')
    expect(cluster.problems(), {}, 'an alarm lists no queue')
    cluster.kill(3)
    cluster.await_finding('alone', 'down', f'The queue is down until node {third} is running.')
    cluster.await_finding('strict', 'below_minimum', 'The queue rejects publishes because only 2 '
                          'of the 3 replicas that it needs are in sync.')
    cluster.await_finding('spare', 'replica_down', f'The replica on {third} is down.*', False)
    expect({name: row['cause'] for name, row in cluster.problems().items()},
           {'alone': 'down', 'strict': 'below_minimum'}, 'the list')

    publisher = cluster.client(1)
    cluster.freeze(2)
    try:
        publisher.basic_publish('', 'spare', b'')
        cluster.await_finding('spare', 'confirms_waiting',
                              f'A publish has waited {AGE} for its confirm, which needs .*')
        cluster.await_finding('spare', 'no_majority', 'Node .* reaches no majority .*')
    finally:
        cluster.thaw(2)
    cluster.clients.clear()


def an_older_master_gives_fewer_facts(cluster: Explained) -> None:
    cluster.declare(3, 'old', REJECTS)
    cluster.declare(1, 'new')
    for queue in ('old', 'new'):
        cluster.send(queue, 3)
    cluster.hold(3, 'new', 1, name='unknown')
    cluster.await_finding('old', 'rejecting', 'The queue is at its limit of 3 messages and .*')
    cluster.await_finding('old', 'no_consumer', '.* 3 ready messages and no consumer.', False)
    cluster.await_finding('new', 'held', 'A client has held its 1 of 1 message for .*')
    expect((cluster.explanation('old')['complete'], cluster.api('GET', 'flow-problems')['complete'],
            list(cluster.problems())), (False, False, ['new']), 'what is known')
    for node in (1, 3):
        expect(len(cluster.api('GET', 'consumers', node=node)), 1, 'the consumers')
    expect('0.3.0' in cluster.ctl(3, 'explain_queue', 'old', code=69), True, 'the old node')
    for path in ('usage', 'unacknowledged'):
        expect(cluster.api('GET', path)['complete'], False, path + ' beside an old node')
    expect('new' in cluster.ctl(1, 'list_usage'), True, 'the usage on the new nodes')
    expect('Upgrade' in cluster.ctl(3, 'list_usage', code=69), True, 'the usage of the old node')


CASES = [a_consumer_that_never_acknowledges_is_named_from_any_node,
         holders_of_every_protocol_are_named, consumers_that_stand_by_do_not_read_or_requeue,
         only_queues_with_a_problem_are_listed, limits_and_dead_letter_targets_are_explained,
         unroutable_publishes_are_summed_over_nodes, lists_are_limited,
         users_see_only_their_vhosts_and_clients, bad_requests_are_refused,
         alarms_and_replicas_are_explained]


def main() -> int:
    arguments = arguments_of(__doc__, lambda parser: parser.add_argument('--old-binary'))

    def bound(case: Callable[[Explained], None]) -> Callable[[Any], None]:
        def run(_: Any) -> None:
            cluster.clean_up()
            case(cluster)
        run.__name__ = case.__name__
        return run
    with Explained(arguments) as cluster:
        if arguments.old_binary:
            cluster.upgrade_all_but_the_last()
        cases = [an_older_master_gives_fewer_facts] if arguments.old_binary else CASES
        return run_cases([bound(case) for case in cases], arguments)


if __name__ == '__main__':
    sys.exit(main())
