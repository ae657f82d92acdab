"""What operators see of messages that are delayed: how many each exchange has at any time, and the
queue in which they wait. The nodes are the script's own."""
from delaying import *
from support.raw import *


@case(**OWN)
def the_count_follows_publishes_deliveries_and_purges():
    with Delaying() as node:
        conn = node.begin()
        equal(node.delayed(), 0, 'at first')
        conn.consume(1, 'q', no_ack=True)
        delay(conn, 3, SOON)
        for _ in range(3):
            conn.deliver(1)
        equal(node.delayed(), 0, 'after the deliveries')
        delay(conn, 5, LONG)
        equal(node.delayed(), 5, 'after the publishes')
        equal(node.ask('DELETE', '/queues/%2F/amq.delayed.later/contents')[0], 204, 'purge')
        equal(node.delayed(), 0, 'after the purge')
        delay(conn, 2, LONG)
        node.ctl('purge_queue', 'amq.delayed.later')
        equal(node.delayed(), 0, 'after purge_queue')


@case(**OWN)
def the_count_is_right_at_once_after_a_restart():
    for kill in (False, True):
        with Delaying() as node:
            conn = node.begin()
            delay(conn, 2, SOON)
            conn.counts(1, 'q', 2)
            delay(conn, 700, LONG)
            for _ in range(2):
                conn = node.again(kill=kill)
                equal((node.delayed(), conn.passive(1, 'q')), (700, (2, 0)), 'counts')


@case(**OWN)
def what_is_delayed_goes_with_its_exchange():
    with Delaying() as node:
        conn = node.begin()
        delay(conn, 4, LONG)
        conn.rpc(1, 'exchange.delete', exchange='later')
        equal(node.ask('GET', '/exchanges/%2F/later')[0], 404, 'the exchange')
        equal([one['name'] for one in node.get('/queues')], ['q'], 'queues')
        node.begin()
        equal(node.delayed(), 0, 'of its successor')


@case(**OWN)
def lists_and_metrics_have_the_count():
    with Delaying() as node:
        delay(node.begin(), 4, LONG)
        rows = node.ctl('list_exchanges', 'name', 'type', 'messages_delayed').splitlines()
        assert 'later\tx-delayed-message\t4' in rows and 'amq.direct\tdirect\t' in rows, rows
        equal({one['name']: one['messages_delayed'] for one in node.get('/exchanges')
               if 'messages_delayed' in one}, {'later': 4}, 'exchanges')
        for path, line in (('/metrics', 'ringtail_exchange_messages_delayed 4'),
                           ('/metrics', 'rabbitmq_queue_messages_ready 0'),
                           ('/metrics/per-object', 'ringtail_exchange_messages_delayed'
                                                   '{vhost="/",exchange="later"} 4'),
                           ('/metrics/detailed?family=delayed_message_metrics',
                            'ringtail_detailed_exchange_messages_delayed'
                            '{vhost="/",exchange="later"} 4')):
            assert line in node.metrics(path), '%s lacks %s' % (path, line)


@case(**OWN)
def the_queue_is_listed_but_is_nobodys():
    with Delaying() as node:
        delay(node.begin(), 1, LONG)
        equal(node.ctl('list_queues', 'name', 'messages', 'delayed_exchange'),
              'name\tmessages\tdelayed_exchange\namq.delayed.later\t1\tlater\nq\t0\t\n',
              'list_queues')
        equal(node.get('/overview')['queue_totals']['messages'], 0, 'messages for consumers')
        equal([one['name'] for one in node.get('/definitions')['queues']], ['q'], 'exported')
        equal(sorted(one['source'] for one in node.get('/bindings')), ['', 'later'], 'bindings')
        refusal = node.ctl('delete_queue', 'amq.delayed.later', code=69)
        assert "exchange 'later'" in refusal, refusal
        equal(node.delayed(), 1, 'after that')


run_cases()
