#!/usr/bin/python3
"""Annotations in AMQP 1.0's outcome `modified`: who sees them, what they survive, their limits."""
import itertools
import json
import sys
import uuid

from proton import Described, symbol, uint, ulong
from support.amqp10_wire import (ACCEPTED, DETACH, MODIFIED, Amqp10, annotations_of, condition_of,
                                 data_section, described, encode)
from support.checks import expect, expect_part
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.protocols import Nodes

MIRRORED = {'x-ha-policy': 'all'}
TO_DEAD = {'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead'}
DURABLE = encode(described(0x70, True))


def linked(nodes, number, queue):
    """Handle 0 sends to the queue, and handle 1 receives from it."""
    client = Amqp10(nodes.at('amqp', number))
    client.attach(0, '/queues/' + queue)
    client.attach(1, '/queues/' + queue, receives=True)
    return client


def take(client, count=1):
    client.flow(1, count)
    return [client.receive() for _ in range(count)]


def modify(client, first, annotations, dead=False, last=None):
    keyed = {symbol(key): value for key, value in annotations.items()}
    client.settle(first, MODIFIED, False, dead, keyed, last=last)


def own(message):
    return {key: value for key, value in annotations_of(message).items() if key.startswith('x-my')}


def annotate_first(client, annotations):
    """The confirm at the end shows that all replicas have stored what came before it."""
    modify(client, take(client)[0][0], annotations)
    expect(annotations.items() <= own(take(client)[0][1]).items(), True, 'the annotations')
    expect(client.publish(0, DURABLE + data_section(b'later')).descriptor, ACCEPTED, 'the outcome')


def annotations_of_all(nodes, number, queue, count):
    with linked(nodes, number, queue) as client:
        return [own(message) for _, message in take(client, count)]


def every_reader_sees_them_and_the_bare_message_stays(arguments):
    given = encode(Described(ulong(0x72), {symbol('x-my-a'): 'given', symbol('x-my-b'): 'given'}))
    bare = encode(described(0x73, 'id')) + data_section(bytes(100_000))
    added = {'x-my-b': uuid.UUID(int=7), 'x-my-list': [{symbol('at'): uint(1)}]}
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'work', TO_DEAD | MIRRORED)
        for name in ('dead', 'moved', 'other'):
            nodes.declare(3, name)
        with linked(nodes, 2, 'work') as client, nodes.connect(3) as connection:
            client.publish(0, DURABLE + given + bare)
            client.publish(0, DURABLE + data_section(b'second'))
            modify(client, take(client)[0][0], added | {'x-routing-key': 'no', 'x-cc': ['other']})
            (first, message), = take(client)
            expect(own(message), added | {'x-my-a': 'given'}, 'the first annotations')
            expect(annotations_of(message)['x-routing-key'], 'work', 'the routing key')
            expect('x-cc' in annotations_of(message), False, 'further routing keys')
            modify(client, first, {'x-my-a': 2})
            nodes.await_that('it is requeued', lambda: nodes.queue('work')['messages_ready'] == 2)
            browsed = json.dumps(nodes.get(3, 'queues/%2F/work/messages'))
            expect(browsed.count('"x-my-a": 2'), 1, 'annotated messages in ' + browsed[:300])
            (first, message), (second, plain) = take(client, 2)
            expect((own(message), own(plain)), (added | {'x-my-a': 2}, {}), 'the merged ones')
            modify(client, first, {'x-my-c': 'why'}, dead=True, last=second)
            nodes.await_messages('dead', 2)
            with linked(nodes, 1, 'dead') as reader:
                (first, message), (_, plain) = take(reader, 2)
                expect((own(message), own(plain), message.endswith(bare)),
                       (added | {'x-my-a': 2, 'x-my-c': 'why'}, {'x-my-c': 'why'}, True), 'dead')
                modify(reader, first, {'x-my-c': 'again', 'x-first-death-queue': 'mine'})
                take(reader)
            nodes.await_that('both are back', lambda: nodes.queue('dead')['messages_ready'] == 2)
            channel = connection.channel()
            method, properties, _ = channel.basic_get('dead')
            expect((properties.headers['x-my-c'], properties.headers['x-first-death-queue'],
                    len(properties.headers['x-death'])), ('again', 'mine', 1), 'the headers')
            channel.basic_reject(method.delivery_tag)
            channel.queue_declare('dead', passive=True)
        nodes.ctl(1, 'move_messages', 'dead', '--to', 'moved')
        expect([one['x-my-c'] for one in annotations_of_all(nodes, 1, 'moved', 2)],
               ['again', 'why'], 'the moved messages')


def messages_of_other_protocols_take_them_as_headers(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        node.declare(1, 'mixed')
        node.publish(1, 'mixed', [97], headers={'x-my-a': 'given', 'plain': 1})
        with node.connect(1) as connection, Mqtt(node.at('mqtt')) as device:
            channel = connection.channel()
            channel.queue_bind('mixed', 'amq.topic', 'from.device')
            device.publish('from/device', b'reading')
            with linked(node, 1, 'mixed') as client:
                (first, _), (last, _) = take(client, 2)
                modify(client, first, {'x-my-a': 'changed', 'x-my-n': 3}, last=last)
                expect([own(message) for _, message in take(client, 2)],
                       [{'x-my-a': 'changed', 'x-my-n': 3}] * 2, 'the annotations')
            node.await_that('both are back', lambda: node.queue('mixed')['messages_ready'] == 2)
            expect(channel.basic_get('mixed', True)[1].headers,
                   {'x-my-a': 'changed', 'plain': 1, 'x-my-n': 3}, 'the headers')
            expect(channel.basic_get('mixed', True)[2], b'reading', 'the MQTT payload')


def they_survive_failovers_syncs_and_restarts(arguments):
    def master():
        return int(nodes.queue('kept', 3)['node'].rsplit('.', 1)[1])

    def check(number, when):
        nodes.await_that('a master ' + when,
                         lambda: nodes.queue('kept', number).get('state') == 'running')
        expect(annotations_of_all(nodes, number, 'kept', 2), [wanted, {}], 'annotations ' + when)

    wanted = {'x-my-first': 1}
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'kept')
        nodes.publish(1, 'kept', [1])
        with linked(nodes, 2, 'kept') as client:
            annotate_first(client, wanted)
        nodes.ctl(1, 'set_policy', 'all', 'kept', '{"ha-mode":"all","ha-sync-mode":"automatic"}')
        nodes.await_replicas('kept')
        nodes.kill(1)
        check(2, 'from the synchronisation')
        nodes.start_stopped()
        nodes.await_replicas('kept')
        wanted['x-my-second'] = 2
        with linked(nodes, 1, 'kept') as client:
            annotate_first(client, {'x-my-second': 2})
        victim = master()
        nodes.kill(victim)
        check(victim % 3 + 1, 'from the ring')
        nodes.start_stopped()
        nodes.await_replicas('kept')
        nodes.backlog(1, 'kept', 1000, 65536, '--persistent')  # replaces every journal file
        for shards in (1, 4):
            nodes.kill_all()
            nodes.shard_flags = lambda _, count=shards: ['--shards', str(count)]
            nodes.start_stopped()
            nodes.await_replicas('kept')
            check(1, 'after a restart with %d shards' % shards)


def messages_that_were_paged_out_while_unsettled_take_them(arguments):
    bare = encode(described(0x73, 'i' * 1000)) + data_section(bytes(100_000))
    small = 'queue_memory_budget = 1MiB\nvm_memory_high_watermark.absolute = 16MiB\n'
    with Nodes(arguments, settings=small) as node:
        node.start_stopped()
        node.declare(1, 'large')
        with linked(node, 1, 'large') as client:
            found = []
            for _ in range(200):
                client.publish(0, DURABLE + bare)
                found += take(client)
            expect('publishers are blocked' in node.log(1), False, 'an alarm with 20 MB unsettled')
            modify(client, found[0][0], {'x-my-a': 2}, last=found[-1][0])
            node.await_that('all are back', lambda: node.queue('large')['messages_ready'] == 200)
            browsed = json.dumps(node.get(1, 'queues/%2F/large/messages?count=10'))
            expect(browsed.count('"x-my-a": 2'), 10, 'annotated messages in ' + browsed[:300])
            expect([(own(message), message.endswith(bare)) for _, message in take(client, 200)],
                   [({'x-my-a': 2}, True)] * 200, 'the redeliveries')


def a_waiting_dead_letter_keeps_them_across_a_restart(arguments):
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'work', TO_DEAD)
        nodes.declare(3, 'dead')
        nodes.publish(1, 'work', [1])
        nodes.stop(3)
        with linked(nodes, 2, 'work') as client:
            modify(client, take(client)[0][0], {'x-my-reason': 'poison'}, dead=True)
            nodes.await_messages('work', 0)
            client.publish(0, DURABLE + data_section(b'later'))
        nodes.kill(1)
        nodes.start_stopped()
        expect(annotations_of_all(nodes, 2, 'dead', 1), [{'x-my-reason': 'poison'}], 'dead letter')


def a_quorum_queue_counts_deliveries_across_a_failover(arguments):
    with Nodes(arguments, 3) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'counted', {'x-queue-type': 'quorum'})
        nodes.await_replicas('counted')
        nodes.publish(1, 'counted', [1])
        with linked(nodes, 2, 'counted') as client:
            for count in (None, 1, 2):
                (first, message), = take(client)
                expect(annotations_of(message).get('x-delivery-count'), count, 'the count')
                modify(client, first, {'x-delivery-count': 7})
            nodes.await_that('it is requeued', lambda: nodes.queue('counted')['messages_ready'])
            client.publish(0, DURABLE + data_section(b'later'))
        nodes.kill(1)
        with nodes.connect(3) as connection:
            expect(connection.channel().basic_get('counted')[1].headers, {'x-delivery-count': 3},
                   'the headers after the failover')


def refusal_of(client, queue):
    """The condition and the text with which link 1 is detached. It is attached again."""
    error = client.reply(DETACH)[2]
    client.put(DETACH, uint(1), True)
    client.early.clear()
    client.attach(1, '/queues/' + queue, receives=True)
    return condition_of(error), error.value[1]


def a_refusal_ends_the_link_and_requeues_the_message(arguments):
    with Nodes(arguments, 2) as nodes:
        nodes.start_stopped()
        nodes.declare(1, 'dead')
        nodes.declare(1, 'work', TO_DEAD)
        nodes.publish(1, 'work', [1])
        kept = {'x-my-kept': 'k' * 10_000}
        with linked(nodes, 2, 'work') as client:
            modify(client, take(client)[0][0], kept)
            for annotations, condition, text in (
                    ({symbol('reason'): 1}, 'invalid-field', "unlike 'reason'"),
                    ({ulong(1): 1}, 'invalid-field', 'must be a symbol'),
                    ({symbol('x-' + 'k' * 254): 1}, 'invalid-field', 'at most 255'),
                    (['x-a', 1], 'invalid-field', 'not a well-formed map'),
                    ({symbol('x-a'): 'a' * 17_000}, 'resource-limit-exceeded', '16384 bytes'),
                    ({symbol('x-a'): 'a' * 7000}, 'resource-limit-exceeded', '16384 bytes')):
                (first, message), = take(client)
                expect(own(message), kept, 'the earlier annotations')
                client.settle(first, MODIFIED, False, True, annotations)
                found = refusal_of(client, 'work')
                expect(found[0], 'amqp:' + condition, 'the condition for %.50r' % annotations)
                expect_part(text, found[1], 'the description')
            expect((own(take(client)[0][1]), nodes.queue('dead')['messages']), (kept, 0), 'at last')


def dead_lettering_does_not_lift_the_limit(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        node.declare(1, 'dead', TO_DEAD)
        node.publish(1, 'dead', [1])
        with linked(node, 1, 'dead') as client:
            for number in range(7):
                modify(client, take(client)[0][0], {'x-my-%d' % number: 'a' * 10_000}, dead=True)
            expect_part('64 KiB', refusal_of(client, 'dead')[1], 'the description')
            expect(len(own(take(client)[0][1])), 6, 'annotations')


def full_queues_refuse_more_and_their_journal_comes_to_rest(arguments):
    large = {'x-my-large': 'a' * 16_000}
    with Nodes(arguments) as node:
        node.shard_flags = lambda _: ['--shards', '1']
        node.start_stopped()
        for name in ('a', 'b', 'c', 'd'):
            node.declare(1, name)
            node.backlog(1, name, 1100, 20, '--persistent')
            with linked(node, 1, name) as client:
                found = take(client, 1100)
                modify(client, found[0][0], large, last=found[-1][0])
                expect(refusal_of(client, name)[0], 'amqp:resource-limit-exceeded', 'a full queue')
        node.ctl(1, 'purge_queue', 'd')
        node.publish(1, 'd', [1])
        with linked(node, 1, 'd') as client:
            annotate_first(client, large)
        # Each confirm takes a write to the journal, which must soon carry nothing else.
        rounds, newest = itertools.count(), []

        def rests():
            node.publish(1, 'd', [next(rounds)])
            newest.append(max(node.data(1).glob('journal/0*')))
            return len(newest) > 30 and newest[-1] == newest[-30]
        node.await_that('the journal stays in one file', rests)
        node.kill(1)
        node.start_stopped()
        expect(annotations_of_all(node, 1, 'a', 1100).count(large), 1038, 'annotated messages')


if __name__ == '__main__':
    sys.exit(run_cases([
        every_reader_sees_them_and_the_bare_message_stays,
        messages_of_other_protocols_take_them_as_headers, they_survive_failovers_syncs_and_restarts,
        messages_that_were_paged_out_while_unsettled_take_them,
        a_waiting_dead_letter_keeps_them_across_a_restart,
        a_quorum_queue_counts_deliveries_across_a_failover,
        a_refusal_ends_the_link_and_requeues_the_message, dead_lettering_does_not_lift_the_limit,
        full_queues_refuse_more_and_their_journal_comes_to_rest], arguments_of(__doc__)))
