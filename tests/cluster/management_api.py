#!/usr/bin/python3
"""The management interface of three nodes with a mirrored queue: whichever is asked says what
RabbitMQ 3.10.8 has said of the same scene (recorded/management.json), to the number.

  tests/cluster/management_api.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]
  tests/cluster/management_api.py --record /usr/lib/rabbitmq/bin

The last line is `N passed, N failed`.
"""
import base64
import concurrent.futures
import contextlib
import functools
import http.client
import json
import sys

import pika

from command_steps import file_of, write_json
from operating import MANUAL, SLAVES
from record_commands import Rabbits
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.mirrored_load import declare
from support.operated import started
from support.waiting import wait

NODES = (1, 2, 3)
QUEUE = ('name,type,state,node,slave_nodes,synchronised_slave_nodes,recoverable_slaves,policy,'
         'effective_policy_definition,messages,message_bytes,consumers,head_message_timestamp,'
         'message_stats.publish')
PUBLISHED = ('message_stats.confirm,message_stats.drop_unroutable,'
             'message_stats.return_unroutable')
REQUESTS = (
    '/queues/%2F/orders?columns=' + QUEUE,
    '/queues?page=1&name=orders&columns=' + QUEUE,
    '/queues?disable_stats=true&enable_queue_totals=true&columns=name,node,messages',
    '/vhosts?columns=name,cluster_state,messages,messages_ready,' + PUBLISHED,
    '/vhosts/%2F?columns=messages,' + PUBLISHED,
    '/exchanges/%2F/amq.direct?columns=message_stats.publish_out',
    '/exchanges?page=1&name=amq.direct&columns=name,message_stats.publish_out',
    '/consumers?columns=consumer_tag,active,activity_status,channel_details.node',
    '/overview?columns=object_totals',
    '/nodes?columns=name,running,partitions,connection_created',
    '/health/checks/node-is-mirror-sync-critical')


class Api:
    """Of a cluster of either make: (host, port) and names of its nodes, by their numbers."""

    def __init__(self, places, names):
        self.places, self.names = places, names

    def __call__(self, number, target, method='GET', body=None, status=200):
        """The answer, with N1 to N3 for the names of the nodes."""
        with contextlib.closing(http.client.HTTPConnection(*self.places[number], 60)) as line:
            line.request(method, '/api' + target, body and json.dumps(body), {
                'Authorization': 'Basic ' + base64.b64encode(b'guest:guest').decode(),
                'Content-Type': 'application/json'})
            answer = line.getresponse()
            text = answer.read().decode()
        if answer.status != status:
            raise Wrong('%s %s: %d %s' % (method, target, answer.status, text))
        for one, name in self.names.items():
            text = text.replace(name, 'N%d' % one)
        return json.loads(text or 'null')


def api_of(cluster):
    return Api({one: (cluster.addresses[one], cluster.management) for one in NODES},
               {one: cluster.name(one) for one in NODES})


def unordered(value):
    if isinstance(value, dict):
        return {name: unordered(value[name]) for name in sorted(value)}
    return sorted(map(unordered, value), key=json.dumps) if isinstance(value, list) else value


@contextlib.contextmanager
def scene(api, connect):
    """The second node has the queues; a client on each node publishes, and consumes."""
    api(1, '/policies/%2F/all', 'PUT', {
        'pattern': '^orders$', 'definition': {'ha-mode': 'all', 'queue-mode': 'default'}}, 201)
    api(1, '/queues/%2F/orders', 'PUT', {'durable': True, 'node': api.names[2]}, 201)
    api(2, '/queues/%2F/single', 'PUT', {'arguments': {'x-single-active-consumer': True}}, 201)
    api(1, '/bindings/%2F/e/amq.direct/q/orders', 'POST', {'routing_key': 'key'}, 201)
    with contextlib.ExitStack() as clients:
        for number in NODES:
            channel = clients.enter_context(connect(number)).channel()
            channel.confirm_delivery()
            for _ in range(number):
                channel.basic_publish('amq.direct', 'key', b'12345',
                                      pika.BasicProperties(timestamp=1700000000 + number))
            channel.basic_publish('amq.topic', 'nobody', b'')
            with contextlib.suppress(pika.exceptions.UnroutableError):
                channel.basic_publish('amq.topic', 'nobody', b'', mandatory=True)
            channel.basic_consume('single', print, consumer_tag='on-%d' % number)
        yield


def await_answer(cluster, ask, wanted):
    try:
        cluster.await_that('the answer', lambda: unordered(ask()) == wanted, 5)
    except Wrong:
        raise Wrong('%r in the place of %r' % (ask(), wanted)) from None


def every_node_answers_as_rabbitmq(arguments):
    with open(file_of('management.json'), encoding='utf-8') as file:
        recorded = json.load(file)
    with started(arguments) as cluster:
        api = api_of(cluster)
        with scene(api, cluster.connect):
            for request in REQUESTS:
                for number in NODES:
                    await_answer(cluster, functools.partial(api, number, request),
                                 recorded[request])
            before = api(1, '/vhosts/%2F')
        # What clients have done stays when they have gone, and counts once.
        await_answer(cluster, lambda: api(1, '/connections'), [])
        after = api(3, '/vhosts/%2F')
        if after['message_stats']['confirm'] != before['message_stats']['confirm'] or not all(
                before[way] < after[way] < 2 * before[way] for way in ('recv_oct', 'send_oct')):
            raise Wrong('%r has become %r' % (before, after))


def a_queue_has_samples_once_it_was_asked_for_them(arguments):
    with started(arguments) as cluster:
        api = api_of(cluster)
        api(2, '/queues/%2F/q', 'PUT', status=201)

        def lengths(number):
            details = api(number, '/queues/%2F/q?lengths_age=60&lengths_incr=5')['messages_details']
            return [one['sample'] for one in details.get('samples', [])]
        await_answer(cluster, lambda: lengths(1), [0])
        with cluster.connect(1) as connection:
            connection.channel().basic_publish('', 'q', b'')
        cluster.await_that('the next sample', lambda: lengths(3)[:2] == [1, 0])
        row, = api(1, '/queues?msg_rates_age=60&msg_rates_incr=5')
        if row['message_stats']['publish_details'].get('avg_rate', 0) <= 0:
            raise Wrong('in a list: %r' % row)
        api(1, '/reset', 'DELETE', status=204)
        await_answer(cluster, lambda: lengths(2), [1])


def a_drained_node_is_not_ready_and_takes_no_queue(arguments):
    with started(arguments) as cluster:
        api = api_of(cluster)
        api(3, '/app/drain', 'POST')
        for check in ('is-in-service', 'ready-to-serve-clients'):
            api(1, '/health/checks/' + check)
            api(3, '/health/checks/' + check, status=503)
        for node in (cluster.name(3), 'no@where'):
            api(1, '/queues/%2F/q', 'PUT', {'node': node}, 400)


def persistent_messages_are_counted_wherever_they_are(arguments):
    with started(arguments) as cluster:
        def expect(persistent, transient):
            cluster.await_rows(
                3, ('name', 'messages', 'messages_persistent', 'message_bytes_persistent'),
                {'q': [str(persistent + transient), str(persistent), str(100 * persistent)]})
        declare(cluster, 1, 'q')
        for _ in range(2):  # more than stays in memory
            cluster.backlog(1, 'q', 20000, 100, '--persistent')
            cluster.backlog(1, 'q', 15000, 30)
        expect(40000, 30000)
        with cluster.connect(2) as connection:
            channel = connection.channel()
            channel.basic_get('q', auto_ack=True)
            channel.basic_get('q')
            expect(39999, 30000)
        cluster.backlog(1, 'q', 3, 100, '--persistent')
        cluster.await_rows(3, SLAVES, {'q': [cluster.names(2, 3), 'running']})
        cluster.kill(1)
        expect(40002, 30000)
        for number in (2, 3):
            cluster.kill(number)
        for number in NODES:
            cluster.start(number)
        cluster.await_ready()
        expect(40002, 0)
        cluster.await_one()
        with cluster.connect(2) as connection:
            channel = connection.channel()
            held = channel.basic_get('q')[0]
            channel.queue_purge('q')
            expect(1, 0)
            channel.basic_ack(held.delivery_tag)
            expect(0, 0)


def a_sync_that_is_cancelled_stops_and_can_be_begun_again(arguments):
    count, policy = 300000, {'pattern': '', 'definition': json.loads(MANUAL)}
    with started(arguments) as cluster:
        api = api_of(cluster)

        def queue():
            return api(1, '/queues/%2F/q')

        def cancelled_midway():
            api(1, '/policies/%2F/ha', 'PUT', policy, 201)
            await_answer(cluster, lambda: queue()['slave_nodes'], ['N2', 'N3'])
            for action in ('sync', 'cancel_sync'):
                api(1, '/queues/%2F/q/actions', 'POST', {'action': action}, 204)
            await_answer(cluster, lambda: queue()['state'], 'running')
            if not queue()['synchronised_slave_nodes']:
                return True
            api(1, '/policies/%2F/ha', 'DELETE', status=204)  # the sync was quicker than we
            await_answer(cluster, lambda: queue()['slave_nodes'], [])
            return False
        declare(cluster, 1, 'q', {})
        cluster.backlog(1, 'q', count, 100, '--persistent')
        if not any(cancelled_midway() for _ in range(5)):
            raise Wrong('every sync has gone on to its end')
        cluster.backlog(2, 'q', 5, 100, '--persistent')
        cluster.ctl(2, 'sync_queue', 'q')
        cluster.kill(1)
        cluster.await_rows(3, ('name', 'messages', 'messages_persistent'),
                           {'q': [str(count + 5)] * 2})


def record(programs):
    with Rabbits(programs) as rabbits:
        api = Api({one: ('127.0.0.1', rabbits.ports[one][2]) for one in NODES},
                  {one: rabbits.facts['n%d' % one] for one in NODES})
        with scene(api, rabbits.connect):
            wait(20)  # its figures come every 5 s, and nothing says that they are complete
            write_json('management.json', {one: unordered(api(1, one)) for one in REQUESTS})


def large_and_small_changes_reach_a_node_that_was_down(arguments):
    """On a link, a small message can overtake a large one."""
    # A sanitizer needs seconds for 3 MB of JSON, and the node's deadline for a change is fixed.
    # A link treats anything above 64 KiB as large.
    large = 3_000_000 if arguments.slow <= 2 else 100_000
    values = {'p%d' % one: str(one % 10) * (large if one % 3 == 0 else 10) for one in range(24)}

    def put(name):
        number = 1 + int(name[1:]) % 2
        api(number, '/global-parameters/' + name, 'PUT', {'value': values[name]}, 201)

    with started(arguments) as cluster:
        api = api_of(cluster)
        cluster.kill(3)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            list(pool.map(put, values))
        cluster.start(3)
        cluster.await_ready(3)
        cluster.kill(1)
        api(3, '/global-parameters/last', 'PUT', {'value': 1}, 201)
        for number in (2, 3):
            for name, value in values.items():
                if api(number, '/global-parameters/' + name)['value'] != value:
                    raise Wrong('node %d has another value for %s' % (number, name))


CASES = [every_node_answers_as_rabbitmq, a_queue_has_samples_once_it_was_asked_for_them,
         a_drained_node_is_not_ready_and_takes_no_queue,
         persistent_messages_are_counted_wherever_they_are,
         a_sync_that_is_cancelled_stops_and_can_be_begun_again,
         large_and_small_changes_reach_a_node_that_was_down]

if __name__ == '__main__':
    if len(sys.argv) == 3 and sys.argv[1] == '--record':
        record(sys.argv[2])
    else:
        sys.exit(run_cases(CASES, arguments_of(__doc__)))
