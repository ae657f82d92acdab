#!/usr/bin/python3
"""Operating mirrored queues on a real cluster, with ringtailctl: what is listed, who leads, and
nodes that are taken out of service and back under load.

  tests/cluster/operating.py --broker-binary build/ringtail [--only NAME] [--slow X] [--keep]

The last line is `N passed, N failed`.
"""
import contextlib
import json
import signal
import sys
import time

import pika

from support.checks import Wrong
from support.cluster import DURABLE, ERRORS, arguments_of, run_cases
from support.mirrored_load import Consumer, Stream, check, declare, drained
from support.operated import SIZE, started
from support.waiting import wait


def copies_are_listed(arguments):
    columns = ('name', 'master', 'slave_nodes', 'synchronised_slave_nodes', 'epoch', 'state',
               'messages')
    with started(arguments) as cluster:
        declare(cluster, 1, 'all')
        declare(cluster, 1, 'plain', {})
        declare(cluster, 1, 'second', {'x-ha-policy': 'nodes',
                                       'x-ha-policy-params': [cluster.name(2)]})
        one, two = cluster.name(1), cluster.name(2)
        plain = [one, '[]', '[]', '', 'running', '0']
        for number in range(1, SIZE + 1):
            cluster.await_rows(number, columns, {
                'all': [one, cluster.names(2, 3), cluster.names(2, 3), '1', 'running', '0'],
                'plain': plain, 'second': [two, '[]', '[]', '1', 'running', '0']})
        slaves = cluster.rows(3, 'name', 'slave_pids', 'synchronised_slave_pids')
        if slaves['plain'] != ['', ''] or slaves['second'] != ['[]', '[]'] or not (
                slaves['all'][0].startswith('[<%s.' % two) and len(set(slaves['all'])) == 1):
            raise Wrong('processes of slaves: %r' % slaves)
        # Nobody who has all of it is there: it is listed, and down.
        cluster.kill(2)
        for number in (1, 3):
            cluster.await_rows(number, columns, {
                'all': [one, cluster.names(3), cluster.names(3), '1', 'running', '0'],
                'plain': plain, 'second': [two, '[]', '[]', '1', 'down', '']})
        if cluster.rows(1, 'name', 'recoverable_slaves')['second'] != [cluster.names(2)]:
            raise Wrong('who could lead a queue that is down is not listed')
        cluster.start(2)
        cluster.await_ready(2)
        cluster.await_rows(3, columns, {
            'all': [one, cluster.names(3, 2), cluster.names(3, 2), '1', 'running', '0'],
            'plain': plain, 'second': [two, '[]', '[]', '2', 'running', '0']})


def masters_are_moved(arguments):
    with started(arguments) as cluster:
        for at in range(7):
            declare(cluster, 1, 'q%d' % at)
        declare(cluster, 1, 'plain', {})
        cluster.ctl(2, 'transfer_queue', 'q0', cluster.name(3))
        if cluster.rows(1, 'name', 'master', 'epoch')['q0'] != [cluster.name(3), '2']:
            raise Wrong('q0 was not handed over')
        cluster.ctl(2, 'transfer_queue', 'q0', cluster.name(3))
        for queue, to in (('q0', 'nobody@nowhere'), ('plain', cluster.name(2)),
                          ('none', cluster.name(2))):
            cluster.ctl(2, 'transfer_queue', queue, to, code=69)
        cluster.ctl(2, 'sync_queue', 'q0')
        cluster.ctl(2, 'sync_queue', 'plain', code=69)
        cluster.ctl(3, 'rebalance', 'classic', '--queue-pattern', '^q[01]$')
        if cluster.masters() != [7, 0, 1]:
            raise Wrong('one queue on each of two nodes was not even: %r' % cluster.masters())
        text = cluster.ctl(3, 'rebalance', 'all', '--formatter', 'table')
        counts = sorted(line.split('\t')[2] for line in text.splitlines())
        if counts != ['2', '2', '3'] or sum(cluster.masters()) != 8:
            raise Wrong('masters were not spread: %r, %s' % (cluster.masters(), text))
        # All of them serve.
        for at in range(7):
            with cluster.connect(2) as connection:
                channel = connection.channel()
                channel.confirm_delivery()
                channel.basic_publish('', 'q%d' % at, b'x', mandatory=True)


def connections_of_all_nodes_are_seen_from_each(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1, 'all')
        clients = {number: cluster.connect(number) for number in cluster.addresses}
        for client in clients.values():
            client.channel().basic_consume('all', lambda *_: None)
        everybody = sorted(cluster.name(number) for number in cluster.addresses)

        def nodes_of(number, command, column):
            lines = cluster.ctl(number, command, column, local=number == 1).splitlines()
            return sorted(line.strip('<').rsplit('.', 3)[0] for line in lines)
        for number in cluster.addresses:
            for command, column in (('list_connections', 'pid'), ('list_channels', 'pid'),
                                    ('list_consumers', 'channel_pid')):
                found = nodes_of(number, command, column)
                if found != everybody:
                    raise Wrong('%s at node %d shows %r' % (command, number, found))
        name = '127.'
        for line in cluster.ctl(2, 'list_connections', 'name', 'pid').splitlines():
            if cluster.name(1) in line:
                name = line.split('\t')[0]
        cluster.ctl(3, 'close_connection', name, 'no more')
        try:
            clients[1].process_data_events(10)
            raise Wrong('the connection at node 1 was not closed from node 3')
        except pika.exceptions.ConnectionClosed as closed:
            if 'no more' not in closed.reply_text:
                raise Wrong('closed with %r' % closed.reply_text) from None
        # One that hangs is left out, and nobody waits for it for long.
        cluster.freeze(2)
        begin = time.monotonic()
        found = nodes_of(3, 'list_connections', 'pid')
        late = time.monotonic() - begin
        cluster.thaw(2)
        if found != [cluster.name(3)] or late > 8 * cluster.slow:
            raise Wrong('with a node that hangs: %r after %.1f s' % (found, late))


def a_node_that_is_needed_says_so(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1, 'all')
        check_ = 'check_if_node_is_mirror_sync_critical'
        for number in (1, 2):
            cluster.ctl(number, check_)
            cluster.ctl(number, 'await_online_synchronized_mirror', '-t', '5')
        declare(cluster, 2, 'second', {'x-ha-policy': 'nodes',
                                       'x-ha-policy-params': [cluster.name(2)]})
        cluster.ctl(1, check_)
        text = cluster.ctl(2, check_, code=69)
        if "queue 'second' in vhost '/' would lose its only synchronised replica" not in text:
            raise Wrong('what is critical is not said: ' + text)
        cluster.ctl(2, 'await_online_synchronized_mirror', '-t', '1', code=75)
        # Slaves go, and with them what made the first node needless, until one is back in sync.
        cluster.stop(2)
        cluster.ctl(1, check_)
        cluster.stop(3)
        cluster.await_that('node 1 is needed', lambda: 'all' in critical(cluster, 1))
        cluster.start(3)
        cluster.ctl(1, 'await_online_synchronized_mirror', '-t', '30')


def a_node_that_is_needed_for_a_majority_says_so(arguments):
    with started(arguments) as cluster:
        check_ = 'check_if_node_is_quorum_critical'
        cluster.ctl(1, check_)
        cluster.stop(3)  # in order: the others are a majority of those who vote then
        cluster.ctl(1, check_)
        cluster.start(3)
        cluster.await_ready(3)
        cluster.kill(3)
        cluster.await_that('a majority hangs on node 1',
                           lambda: 'lose its majority' in critical(cluster, 1, check_))
        cluster.ctl(1, 'await_online_quorum_plus_one', '-t', '1', code=75)
        cluster.start(3)
        cluster.ctl(1, 'await_online_quorum_plus_one', '-t', '10')


def a_lost_majority_shows(arguments):
    with started(arguments) as cluster:
        declare(cluster, 3, 'of-3', {})
        if 'cannot communicate' in cluster.ctl(1, 'cluster_status'):
            raise Wrong('a whole cluster is said to be parted')
        cluster.ctl(1, 'check_ready')
        cluster.kill(2)
        cluster.kill(3)
        parted = 'Node %s cannot communicate with' % cluster.name(1)
        cluster.await_that('the status says who is not reached',
                           lambda: parted in cluster.ctl(1, 'cluster_status'))
        cluster.await_that('the status says that node 1 is cut off', lambda: (
            'Node %s reaches no majority' % cluster.name(1) in cluster.ctl(1, 'cluster_status')))
        cluster.ctl(1, 'check_ready', code=69)

        def refusal():
            try:
                with cluster.connect(1) as connection:
                    connection.channel().queue_declare('of-3', passive=True)
            except ERRORS as error:
                return str(error)
            return ''
        cluster.await_that('clients hear why', lambda: 'no majority of the cluster' in refusal())


def critical(cluster, number, check_='check_if_node_is_mirror_sync_critical'):
    try:
        return cluster.ctl(number, check_, code=69)
    except Wrong:
        return ''


def takes_clients(cluster, number):
    try:
        cluster.connect(number).close()
        return True
    except ERRORS:
        return False


def a_drained_node_has_neither_clients_nor_masters(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1, 'mirrored')
        declare(cluster, 1, 'other')
        stream, own = Stream(cluster, 2, 'mirrored'), Stream(cluster, 1, 'other')
        consumer = Consumer(cluster, 3, 'mirrored')
        for one in (stream, own, consumer):
            one.start()
        cluster.await_that('messages flow', lambda: len(consumer.got) > 200 and own.confirmed)
        before = stream.closed
        if cluster.ctl(1, 'drain'):
            raise Wrong('the node leads queues still')
        if cluster.masters()[0] != 0 or takes_clients(cluster, 1):
            raise Wrong('node 1 is not drained')
        # Its client was told, and has not come back.
        cluster.await_that('the client is gone', lambda: cluster.name(1) not in cluster.ctl(
            2, 'list_connections', 'node'))
        status = cluster.ctl(3, 'cluster_status')
        if 'Node: %s, status: marked for maintenance' % cluster.name(1) not in status:
            raise Wrong('the others do not say so: ' + status)
        count = len(consumer.got)
        cluster.await_that('messages flow', lambda: len(consumer.got) > count + 200)
        # Its copies stay in step, and nothing new comes to it.
        cluster.await_that('its mirrors are in sync', lambda: all(
            cluster.name(1) in row[0]
            for row in cluster.rows(2, 'name', 'synchronised_slave_nodes').values()))
        declare(cluster, 3, 'new')
        if cluster.rows(2, 'name', 'slave_nodes')['new'] != [cluster.names(2)]:
            raise Wrong('a new queue got a copy on the drained node')
        cluster.ctl(2, 'transfer_queue', 'new', cluster.name(1), code=69)
        cluster.ctl(1, 'revive')
        cluster.await_that('it takes clients', lambda: takes_clients(cluster, 1))
        cluster.await_that('the new queue has a mirror there', lambda: cluster.rows(
            3, 'name', 'synchronised_slave_nodes')['new'][0] in (cluster.names(2, 1),
                                                                 cluster.names(1, 2)))
        count = len(own.confirmed)
        cluster.await_that('its client is back', lambda: len(own.confirmed) > count + 50)
        stream.finish()
        own.finish()
        if stream.closed != before:
            raise Wrong('a connection to another node was closed')
        wanted = set(stream.confirmed)
        cluster.await_that('all is delivered',
                           lambda: wanted <= {number for number, _ in list(consumer.got)})
        consumer.finish()
        # The client of the drained node did not wait: what it sent last it has sent again.
        found = set(drained(cluster, 2, 'other'))
        if not set(own.confirmed) <= found:
            raise Wrong('what was confirmed is lost')
        print('longest gap in confirms %.0f ms' % (stream.longest * 1000))


def nodes_stop_in_order_one_after_the_other(arguments):
    """A rolling restart, as its tools do it: wait, drain, stop, start."""
    with started(arguments) as cluster:
        for at in range(1, SIZE + 1):
            declare(cluster, at, 'q%d' % at)
        stream = Stream(cluster, 3, 'q1')
        stream.start()
        for number in (1, 2):
            cluster.await_that('confirms come', lambda: len(stream.confirmed) > 100)
            cluster.ctl(number, 'await_online_synchronized_mirror', '-t', '30')
            cluster.ctl(number, 'drain')
            cluster.stop(number)
            if cluster.masters(3)[number - 1] != 0:
                raise Wrong('a node that has stopped has masters')
            cluster.start(number)
            cluster.await_ready(number)
        cluster.ctl(3, 'await_online_synchronized_mirror', '-t', '30')
        begin = time.monotonic()
        cluster.ctl(3, 'rebalance', 'all')
        print('rebalanced in %.0f ms' % ((time.monotonic() - begin) * 1000))
        count = len(stream.confirmed)
        cluster.await_that('confirms go on', lambda: len(stream.confirmed) > count + 100)
        stream.finish()
        check(drained(cluster, 2, 'q1'), stream)
        print('longest gap in confirms %.0f ms' % (stream.longest * 1000))


def a_node_that_stops_hands_over_first(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1, 'q')
        # It never answers connection.close: the node waits for it, and serves its queues.
        silent = cluster.connect(1)
        cluster.processes[1].send_signal(signal.SIGTERM)
        cluster.await_that('another node leads', lambda: cluster.masters(2)[0] == 0)
        if 'did not close in time' in cluster.log(1):
            raise Wrong('it has waited for its clients before it handed over')
        cluster.stop(1)
        with contextlib.suppress(*ERRORS):
            silent.close()
        cluster.ctl(2, 'stop')
        cluster.await_end(2, "stopping at an operator's request", 0)
        if cluster.masters(3) != [0, 0, 1]:
            raise Wrong('the last node does not lead')


def blocked(connection):
    """Publishes until the broker says that it takes nothing, and what the reason is."""
    reasons = []
    connection.add_on_connection_blocked_callback(
        lambda _, frame: reasons.append(frame.method.reason))
    channel = connection.channel()
    channel.queue_declare('any')
    for _ in range(500):
        channel.basic_publish('', 'any', b'x')
        connection.process_data_events(0.01)
        if reasons:
            return reasons[0]
    return None


def a_node_that_is_short_of_disk_blocks_all_publishers(arguments):
    with started(arguments) as cluster:
        cluster.ctl(1, 'set_disk_free_limit', '8000000TB')
        with cluster.connect(2) as connection:
            if blocked(connection) != 'low on disk':
                raise Wrong('who publishes on another node is not blocked')
            ended = []
            connection.add_on_connection_unblocked_callback(lambda *_: ended.append(True))
            cluster.ctl(1, 'set_disk_free_limit', '1MB')
            cluster.await_that('it ends', lambda: connection.process_data_events(0.01) or ended)
        # A node that comes hears of it, and it ends with the node that has the alarm.
        cluster.ctl(1, 'set_disk_free_limit', '8000000TB')
        cluster.stop(3)
        cluster.start(3)
        cluster.await_ready(3)
        with cluster.connect(3) as connection:
            if blocked(connection) != 'low on disk':
                raise Wrong('a node that has started does not know of the alarm')
            ended = []
            connection.add_on_connection_unblocked_callback(lambda *_: ended.append(True))
            # Not killed: node 3 may not vote yet, and the others would not be a majority.
            cluster.stop(1)
            cluster.await_that('it ends', lambda: connection.process_data_events(0.01) or ended)


def publish(cluster, number, queue, numbers):
    with cluster.connect(number) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for one in numbers:
            channel.basic_publish('', queue, str(one).encode(), DURABLE)


MANUAL = ('{"ha-mode": "all", "ha-sync-mode": "manual", "ha-sync-batch-size": 100,'
          ' "ha-promote-on-failure": "always"}')
SLAVES = ('name', 'synchronised_slave_nodes', 'state')


def copies_wait_until_somebody_wants_them(arguments):
    with started(arguments) as cluster:
        both = cluster.names(2, 3)
        for queue in ('q', 'drained'):
            declare(cluster, 1, queue, {})
            publish(cluster, 1, queue, range(500))
        cluster.ctl(2, 'set_policy', 'ha', '.*', MANUAL)
        waiting = ['[]', 'running']
        for _ in range(3):
            cluster.await_rows(2, SLAVES, {'q': waiting, 'drained': waiting})
            wait(0.3)
        cluster.ctl(2, 'cancel_sync_queue', 'q')
        cluster.ctl(2, 'sync_queue', 'q')
        cluster.await_rows(3, SLAVES, {'q': [both, 'running'], 'drained': waiting})
        if drained(cluster, 3, 'drained') != list(range(500)):
            raise Wrong('messages are missing')
        cluster.await_rows(3, SLAVES, {'q': [both, 'running'], 'drained': [both, 'running']})
        # A policy that has them synchronised begins that.
        publish(cluster, 1, 'drained', range(10))
        cluster.kill(3)
        cluster.start(3)
        cluster.await_ready(3)
        one = [cluster.names(2), 'running']
        cluster.await_rows(1, SLAVES, {'q': one, 'drained': one})
        cluster.ctl(1, 'set_policy', 'ha', '.*', '{"ha-mode": "all"}')
        cluster.await_rows(1, SLAVES, {'q': [both, 'running'], 'drained': [both, 'running']})


def a_copy_that_lacks_messages_leads_where_it_may(arguments):
    with started(arguments) as cluster:
        declare(cluster, 1, 'q', {})
        publish(cluster, 1, 'q', range(10))
        cluster.ctl(1, 'set_policy', 'ha', '.*', MANUAL)
        cluster.await_rows(1, SLAVES, {'q': ['[]', 'running']})
        publish(cluster, 2, 'q', range(10, 20))
        wait(1)
        cluster.kill(1)
        columns = ('name', 'master', 'epoch', 'lossy_epoch', 'state', 'messages')
        cluster.await_rows(3, columns, {'q': [cluster.name(2), '2', '2', 'running', '10']})
        cluster.await_log(2, 'others are lost (epoch 2)')
        cluster.start(1)
        cluster.await_ready(1)
        cluster.ctl(3, 'sync_queue', 'q')
        cluster.await_rows(3, SLAVES, {'q': [cluster.names(3, 1), 'running']})
        if drained(cluster, 1, 'q') != list(range(10, 20)):
            raise Wrong('the queue has something else than the mirror had')
        cluster.await_that('what was lost is kept aside',
                           lambda: 'diverged messages were saved' in cluster.log(1))


def what_a_former_copy_has_outlives_starts_without_a_master(arguments):
    """It may be all that is left: the slave had died before the master did."""
    with started(arguments) as cluster:
        declare(cluster, 1, 'q', {})
        nodes = [cluster.name(1), cluster.name(2)]
        cluster.ctl(1, 'set_policy', 'ha', '.*',
                    json.dumps({'ha-mode': 'nodes', 'ha-params': nodes}))
        cluster.await_rows(1, SLAVES, {'q': [cluster.names(2), 'running']})
        publish(cluster, 1, 'q', range(10))
        cluster.kill(2)
        cluster.await_rows(1, SLAVES, {'q': ['[]', 'running']})
        publish(cluster, 1, 'q', range(10, 15))
        cluster.kill(1)
        for _ in range(2):
            cluster.start(2)
            cluster.await_ready(2)
            cluster.await_rows(2, ('name', 'state'), {'q': ['down']})
            cluster.stop(2)
            lines = cluster.ctl(3, 'export_messages', cluster.path('data2'), 'q').splitlines()
            if [json.loads(line)['payload'] for line in lines] != [str(one) for one in range(10)]:
                raise Wrong('the files have %r' % lines)
        cluster.start(1)
        cluster.start(2)
        cluster.await_ready(1, 2)
        cluster.await_rows(3, SLAVES, {'q': [cluster.names(2), 'running']})
        cluster.kill(1)
        cluster.await_rows(3, ('name', 'master'), {'q': [cluster.name(2)]})
        if drained(cluster, 3, 'q') != list(range(15)):
            raise Wrong('the new master has something else')


CASES = [copies_are_listed, masters_are_moved, connections_of_all_nodes_are_seen_from_each,
         a_node_that_is_needed_says_so,
         a_node_that_is_needed_for_a_majority_says_so, a_lost_majority_shows,
         copies_wait_until_somebody_wants_them, a_copy_that_lacks_messages_leads_where_it_may,
         what_a_former_copy_has_outlives_starts_without_a_master,
         a_node_that_stops_hands_over_first, a_drained_node_has_neither_clients_nor_masters,
         nodes_stop_in_order_one_after_the_other,
         a_node_that_is_short_of_disk_blocks_all_publishers]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
