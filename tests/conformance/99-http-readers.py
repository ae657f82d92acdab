"""What monitoring and automation read of the management interface: their own requests, and answers
that their strict decoders (Go's, mostly) take. A member may be missing where they can do without;
one that is there has their type."""
import json

from http_client import User, Vhost, admin, connect_to, enc, run
from management import eventually
from support.raw import *

INT, FLOAT, TEXT, BOOL = 'int', 'float', 'text', 'bool'
STAMP = 1700000000


def takes(value, wanted, where=''):
    """As encoding/json decodes: null leaves what was there, an int has no fraction."""
    if value is None:
        return
    if isinstance(wanted, dict):
        assert isinstance(value, dict), '%s is no object: %r' % (where, value)
        for name, one in wanted.items():
            if name in value:
                takes(value[name], one, '%s.%s' % (where, name))
    elif isinstance(wanted, list):
        assert isinstance(value, list), '%s is no list: %r' % (where, value)
        for one in value:
            takes(one, wanted[0], where + '[]')
    else:
        good = {INT: type(value) is int, FLOAT: type(value) in (int, float),
                TEXT: isinstance(value, str), BOOL: isinstance(value, bool)}[wanted]
        assert good, '%s is no %s: %r' % (where, wanted, value)


def has(value, *names):
    """None of them may be missing."""
    for name in names:
        at = value
        for part in name.split('.'):
            assert isinstance(at, dict) and part in at, '%s is missing in %s' % (
                name, json.dumps(value)[:500])
            at = at[part]


def rated(*names):
    return [name + suffix for name in names for suffix in ('', '_details.rate')]


def row_of(kind, v, name):
    row, = [one for one in admin.ok('GET', kind) if (one['vhost'], one['name']) == (v.name, name)]
    return row


RATE = {'rate': FLOAT}
COUNTERS = ('ack', 'deliver', 'deliver_get', 'deliver_no_ack', 'get', 'get_no_ack', 'publish',
            'publish_in', 'publish_out', 'redeliver', 'return_unroutable', 'confirm')
STATS = {**{name: INT for name in COUNTERS}, **{name + '_details': RATE for name in COUNTERS}}
DEPTH = {name: INT for name in ('messages', 'messages_ready', 'messages_unacknowledged')}
QUEUE = {**DEPTH, 'message_stats': STATS, 'memory': INT, 'consumers': INT, 'name': TEXT,
         'consumer_utilisation': FLOAT, 'node': TEXT, 'vhost': TEXT, 'durable': BOOL,
         'auto_delete': BOOL, 'idle_since': TEXT, 'slave_nodes': [TEXT],
         'synchronised_slave_nodes': [TEXT], 'message_bytes': INT, 'message_bytes_ready': INT,
         'message_bytes_unacknowledged': INT, 'message_bytes_ram': INT,
         'message_bytes_persistent': INT, 'head_message_timestamp': INT, 'arguments': {},
         'policy': TEXT, 'state': TEXT, 'effective_policy_definition': {},
         'backing_queue_status': {'len': INT}, 'exclusive_consumer_tag': TEXT}
NODE = {'name': TEXT, 'disk_free': INT, 'disk_free_limit': INT, 'disk_free_alarm': BOOL,
        'fd_total': INT, 'fd_used': INT, 'mem_limit': INT, 'mem_used': INT, 'mem_alarm': BOOL,
        'proc_total': INT, 'proc_used': INT, 'run_queue': INT, 'sockets_total': INT,
        'sockets_used': INT, 'running': BOOL, 'uptime': INT, 'gc_num': INT, 'partitions': [TEXT],
        'io_read_avg_time': FLOAT, 'os_pid': TEXT, 'processors': INT}


class Busy:
    """A vhost with a queue that has a message, a consumer and counters."""

    def __enter__(self):
        self.v = Vhost()
        self.v.__enter__()
        admin.ok('PUT', self.v('queues', 'busy'), {'durable': True})
        self.conn = connect_to(self.v.name)
        self.conn.rpc(1, 'basic.qos', prefetch_count=1)
        self.conn.consume(1, 'busy')
        for later in range(3):
            self.conn.publish(1, '', 'busy', 'x', properties(timestamp=STAMP + later))
        self.conn.expect('basic.deliver', 1)
        eventually(lambda: admin.ok('GET', self.v('queues', 'busy')).get('messages_ready'), 2,
                   'messages')
        eventually(lambda: len(admin.ok('GET', '/consumers/' + enc(self.v.name))), 1, 'consumers')
        return self.v

    def __exit__(self, *_):
        self.conn.close()
        self.v.__exit__()


@case
def keda_scales_by_one_queue_or_by_those_of_an_expression():
    with Busy() as v:
        queue = admin.ok('GET', v('queues', 'busy'))
        has(queue, 'messages', 'message_stats.publish_details.rate')
        takes(queue, QUEUE)
        equal(admin('GET', v('queues', 'gone')).status, 404, 'a queue that is not there')
        for path in ('/queues/' + enc(v.name), '/queues'):
            page = admin.ok('GET', path + '?page=1&use_regex=true&pagination=false&name=%5Ebus.%24'
                            '&page_size=100')
            has(page, 'items', 'page_count', 'filtered_count')
            assert 'busy' in [one['name'] for one in page['items']], page
            takes(page['items'], [QUEUE])


@case
def telegraf_and_the_exporters_read_everything():
    with Busy():
        overview = admin.ok('GET', '/overview')
        takes(overview, {'message_stats': STATS, 'queue_totals': DEPTH, 'listeners': [
            {'protocol': TEXT, 'port': INT, 'node': TEXT, 'ip_address': TEXT}], 'object_totals': {
                name: INT for name in ('channels', 'connections', 'consumers', 'exchanges',
                                       'queues')}, 'rabbitmq_version': TEXT, 'node': TEXT})
        has(overview, 'object_totals.queues', 'queue_totals.messages', 'cluster_name')
        nodes = admin.ok('GET', '/nodes')
        takes(nodes, [NODE])
        has(nodes[0], 'mem_used', 'mem_limit', 'fd_used', 'running', 'uptime', 'partitions')
        has(nodes[0], *rated('io_write_bytes', 'io_sync_count', 'io_sync_avg_time',
                             'connection_created', 'queue_declared'))
        memory = admin.ok('GET', '/nodes/%s/memory' % enc(nodes[0]['name']))['memory']
        takes({name: one for name, one in memory.items() if name not in ('total', 'strategy')},
              {name: INT for name in memory})
        takes(memory['total'], {'rss': INT, 'allocated': INT, 'erlang': INT})
        takes(admin.ok('GET', '/queues'), [QUEUE])
        takes(admin.ok('GET', '/exchanges'), [
            {'name': TEXT, 'vhost': TEXT, 'type': TEXT, 'internal': BOOL, 'durable': BOOL,
             'auto_delete': BOOL, 'message_stats': STATS}])
        takes(admin.ok('GET', '/connections'), [
            {'name': TEXT, 'user': TEXT, 'vhost': TEXT, 'state': TEXT, 'channels': INT,
             'recv_oct': INT, 'send_oct': INT, 'connected_at': INT, 'client_properties': {}}])
        # The exporter asks for Erlang's terms first, and goes by the type of the answer.
        answer = admin('GET', '/queues', headers={
            'Accept': 'application/bert, application/json;q=0.1'}.items())
        equal(answer.headers['Content-Type'], on('application/json', 'application/bert'),
              'type of the answer')


@case
def datadog_walks_through_what_is_there():
    with Busy() as v:
        for path in ('/overview', '/nodes', '/queues', '/exchanges', '/connections', '/vhosts',
                     '/channels', '/aliveness-test/' + enc(v.name)):
            assert admin.ok('GET', path), path
        row = [one for one in admin.ok('GET', '/vhosts') if one['name'] == v.name][0]
        takes(row, {**DEPTH, 'cluster_state': {}, 'tracing': BOOL, 'message_stats': STATS})
        # What is missing makes no error there, but a graph that stays empty.
        counters = ['message_stats.' + name
                    for name in ('ack', 'deliver', 'deliver_get', 'publish', 'redeliver')]
        queue = row_of('/queues', v, 'busy')
        has(queue, 'node', 'policy', 'consumer_utilisation', 'memory', 'message_bytes',
            *rated(*DEPTH, *counters))
        equal([queue[name] for name in (*DEPTH, 'consumers', 'head_message_timestamp')],
              [3, 2, 1, 1, STAMP], 'figures of the queue')
        has(row_of('/exchanges', v, '')['message_stats'], *rated('publish_in', 'publish_out'))
        has(admin.ok('GET', '/nodes')[0], 'fd_used', 'disk_free', 'mem_used', 'mem_limit',
            'run_queue', 'sockets_used', 'partitions', 'running', 'mem_alarm', 'disk_free_alarm')
        has(admin.ok('GET', '/overview'), *rated(
            *counters, 'message_stats.confirm', 'message_stats.drop_unroutable',
            *('queue_totals.' + name for name in DEPTH)))
        equal([one['state'] for one in admin.ok('GET', v('vhosts', 'connections'))], ['running'],
              'connections')
        equal(len(admin.ok('GET', v('queues', 'busy', 'bindings'))), 1, 'bindings')


@case
def spring_finds_the_node_of_a_queue():
    with Busy() as v:
        node = admin.ok('GET', v('queues', 'busy'))['node']
        assert node in [one['name'] for one in admin.ok('GET', '/nodes')], node


@case(only='ringtail')
def flower_asks_for_the_default_vhost_with_an_empty_segment():
    with Busy() as v:
        for path in ('/queues//', '//queues//', v('queues')):
            queue = row_of(path, v, 'busy')
            takes(queue, QUEUE)
            equal([queue[name] for name in (*DEPTH, 'consumers')], [3, 2, 1, 1], path)


@case
def terraform_reads_back_what_it_has_written():
    with Vhost() as v:
        policy = {'pattern': '^x', 'definition': {'max-length': 5, 'dead-letter-exchange': 'd'},
                  'priority': 2, 'apply-to': 'queues'}
        admin.ok('PUT', v('policies', 'p'), {**policy, 'vhost': v.name, 'name': 'p'}, 201)
        equal({name: one for name, one in admin.ok('GET', v('policies', 'p')).items()
               if name in policy}, policy, 'policy')
        queue = {'durable': True, 'auto_delete': False,
                 'arguments': {'x-max-length': 7, 'x-message-ttl': 5000}}
        admin.ok('PUT', v('queues', 'q'), queue, 201)
        equal({name: one for name, one in admin.ok('GET', v('queues', 'q')).items()
               if name in queue}, queue, 'queue')
        admin.ok('PUT', v('exchanges', 'x'), {'type': 'headers', 'durable': True}, 201)
        path = '/bindings/%s/e/x/q/q' % enc(v.name)
        answer = admin('POST', path, {'routing_key': 'a b', 'arguments': {'x-match': 'any'}})
        key = answer.headers['Location'].rsplit('/', 1)[1]
        equal(admin.ok('GET', path + '/' + key)['arguments'], {'x-match': 'any'}, 'binding')
        equal(admin('DELETE', path + '/' + key).status, 204, 'deleted')
        equal(admin('GET', path + '/' + key).status, 404, 'afterwards')
        equal(admin.ok('GET', '/bindings/%s/' % enc(v.name))[0]['destination'], 'q', 'with a slash')


@case
def terraform_finds_no_drift_in_access_and_limits():
    with Vhost() as v, User() as user:
        for path, written in (
                (v('vhosts'), {'description': 'shop', 'tags': ['a', 'b']}),
                (v('permissions', user.name), {'configure': '', 'write': '^w', 'read': '.*'}),
                (v('topic-permissions', user.name),
                 {'exchange': 'amq.topic', 'write': '^a', 'read': ''}),
                (v('operator-policies', 'o'), {'pattern': '.*', 'definition': {'expires': 10000},
                                               'priority': 0, 'apply-to': 'queues'}),
                ('/parameters' + v('vhost-limits', 'limits'), {'value': {'max-queues': 9}})):
            admin.ok('PUT', path, written)
            read = admin.ok('GET', path)
            read = read[0] if isinstance(read, list) else read
            equal({name: read[name] for name in written}, written, path)
            if path != v('vhosts'):
                admin.ok('DELETE', path, status=204)
                equal(admin('GET', path).status, 404, 'after the deletion of ' + path)


@case(only='ringtail')
def limits_as_a_parameter_are_checked_and_for_administrators():
    with Vhost() as v, User('policymaker', {v.name: ('.*',) * 3}) as maker:
        path = '/parameters' + v('vhost-limits', 'limits')
        for value in ({'max-queue': 1}, {'max-queues': 'one'}, 7, [1]):
            equal(admin('PUT', path, {'value': value}).status, 400, repr(value))
        admin.ok('PUT', path, {'value': {'max-queues': 0}})
        equal(maker('DELETE', path).status, 401, 'a policymaker')
        equal(admin('PUT', v('queues', 'q'), {}).status, 400, 'a queue too many')


@case
def a_header_chooses_the_vhost_of_a_list():
    with Busy() as v, Busy():
        for path, count in (('/queues', 1), ('/connections', 1), ('/consumers', 1)):
            equal(len(admin.ok('GET', path, headers={'X-Vhost': v.name})), count, path)
        page = admin.ok('GET', '/queues?page=1', headers={'X-Vhost': v.name})
        equal((page['total_count'], page['items'][0]['messages']), (1, 3), 'a page')


@case
def a_feature_flag_is_enabled_if_there_is_one():
    admin.ok('PUT', '/feature-flags/quorum_queue/enable', {})
    equal(admin('PUT', '/feature-flags/none/enable', {}).status, 400, 'an unknown one')


@case(only='ringtail')
def the_detailed_list_tells_modes_and_members():
    with Vhost() as v:
        admin.ok('PUT', v('queues', 'lazy'), {'arguments': {'x-queue-mode': 'lazy'}})
        admin.ok('PUT', v('queues', 'quorum'), {
            'durable': True, 'arguments': {'x-queue-type': 'quorum', 'x-delivery-limit': 4}})
        equal(row_of('/queues/detailed', v, 'lazy')['backing_queue_status']['mode'], 'lazy', 'mode')
        queue = row_of('/queues/detailed', v, 'quorum')
        equal((queue['delivery_limit'], sorted(queue['open_files'])), (4, sorted(queue['members'])),
              'a quorum queue')


@case
def scripts_synchronise_every_queue_mirrored_or_not():
    with Busy() as v:
        for action in ('sync', 'cancel_sync'):
            admin.ok('POST', v('queues', 'busy', 'actions'), {'action': action}, 204)


@case(only='ringtail')
def an_upstream_needs_a_uri():
    with Vhost() as v:
        for value, status in (({}, 400), ({'uri': None}, 400), ({'uri': 'amqp://other'}, 201)):
            admin.ok('PUT', '/parameters' + v('federation-upstream', 'u'), {'value': value}, status)


run(run_cases)
