"""The firehose: copies of what is published and delivered in a vhost that is traced."""
import subprocess

from http_client import ADMIN, Vhost, admin, connect_to, enc, run
from lasting import wait_for
from support.node import Node
from support.raw import *


def trace(v, tracing=True):
    admin.ok('PUT', '/vhosts/' + enc(v.name), {'tracing': tracing})


def watcher(conn):
    """The connection, with a consumer of all copies."""
    conn.rpc(1, 'queue.declare', queue='copies', exclusive=True)
    conn.bind(1, 'copies', 'amq.rabbitmq.trace', '#')
    conn.consume(1, 'copies', no_ack=True)
    return conn


def plain_value(value):
    if isinstance(value, Typed):
        return plain_value(value.value)
    if isinstance(value, dict):
        return {name: plain_value(one) for name, one in value.items()}
    return [plain_value(one) for one in value] if isinstance(value, list) else value


def copy_of(watching, key, body, **wanted):
    got = watching.deliver(1, body, exchange='amq.rabbitmq.trace', routing_key=key)
    headers = plain_value(got.properties['headers'])
    equal({name: headers.get(name) for name in wanted}, wanted, 'headers of ' + key)
    return headers


@case
def publishes_gets_and_deliveries_are_copied_and_copies_are_not():
    with Vhost() as v:
        trace(v)
        watching, conn = watcher(connect_to(v.name)), connect_to(v.name, channels=2)
        conn.rpc(2, 'queue.declare', queue='q')
        conn.bind(2, 'q', 'amq.direct', 'k')
        own = {'content_type': 'text/plain', 'delivery_mode': 2, 'headers': {'CC': ['other']}}
        body = b'x' * 200000
        conn.publish(2, 'amq.direct', 'k', body, properties(**own))
        headers = copy_of(watching, 'publish.amq.direct', body, exchange_name='amq.direct',
                          routing_keys=['k', 'other'], routed_queues=['q'], properties=own,
                          vhost=v.name, user=ADMIN[0], channel=2,
                          node=admin.ok('GET', '/overview')['node'])
        assert ' -> ' in headers['connection'], headers
        conn.method(2, 'basic.get', queue='q')
        got = conn.expect('basic.get-ok', 2)
        copy_of(watching, 'deliver.q', body, redelivered=0, properties=own)
        conn.method(2, 'basic.reject', delivery_tag=got.delivery_tag, requeue=True)
        conn.consume(2, 'q', no_ack=True)
        copy_of(watching, 'deliver.q', body, redelivered=1)
        conn.publish(2, '', 'nowhere', b'lost')
        copy_of(watching, 'publish.', b'lost', routed_queues=on([], ['nowhere']))


@case(only='ringtail')
def open_channels_follow_the_switch_of_their_own_vhost():
    with Vhost() as v, Vhost() as other:
        trace(other)
        watching, conn = watcher(connect_to(v.name)), connect_to(v.name)
        for number, tracing in enumerate((False, True, False, True)):
            trace(v, tracing)
            admin.ok('PUT', '/vhosts/' + enc(v.name), {'description': 'leaves the switch alone'})
            equal(admin.ok('GET', '/vhosts/' + enc(v.name))['tracing'], tracing, 'shown')
            conn.publish(1, '', 'nowhere', b'%d' % number, mandatory=True)
            conn.expect('basic.return', 1)
        copy_of(watching, 'publish.', b'1')
        copy_of(watching, 'publish.', b'3')


@case(only='ringtail')
def the_switch_leaves_the_rest_of_the_vhost_alone():
    with Vhost() as v:
        settings = {'description': 'd', 'tags': ['a'], 'default_queue_type': 'quorum'}
        admin.ok('PUT', '/vhosts/' + enc(v.name), settings)
        trace(v)
        equal(admin.ok('GET', '/vhosts/' + enc(v.name))['metadata'], settings, 'settings')


@case(only='ringtail')
def copies_that_have_become_dead_letters_are_not_copied():
    with Vhost() as v:
        trace(v)
        watching, conn = watcher(connect_to(v.name)), connect_to(v.name)
        conn.rpc(1, 'queue.declare', queue='dead')
        conn.rpc(1, 'queue.declare', queue='short', arguments={
            'x-max-length': 0, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead'})
        conn.bind(1, 'short', 'amq.rabbitmq.trace', '#')
        conn.consume(1, 'dead', no_ack=True)
        for body in (b'1', b'2'):
            conn.publish(1, '', 'nowhere', body)
            conn.deliver(1, body)
            copy_of(watching, 'publish.', body)


@case(only='ringtail')
def what_is_too_long_or_too_deep_to_wrap_is_cut():
    with Vhost() as v:
        trace(v)
        watching, conn = watcher(connect_to(v.name)), connect_to(v.name)
        conn.rpc(1, 'exchange.declare', exchange='é' * 127, type='fanout')
        deep = {}
        for _ in range(62):
            deep = {'a': deep}
        for headers in ({'long': 'x' * 131000}, deep):
            conn.publish(1, 'é' * 127, '', b'1', properties(headers=headers))
            copy_of(watching, 'publish.' + 'é' * 123, b'1', truncated=True, properties=None,
                    exchange_name='é' * 127)


@case(only='ringtail')
def more_than_may_be_under_way_is_copied_in_time():
    with Vhost() as v:
        trace(v)
        watching, conn = watcher(connect_to(v.name)), connect_to(v.name)
        for _ in range(80):
            conn.publish(1, '', 'nowhere', bytes(1 << 20))
            watching.deliver(1)


@case(only='ringtail' if BINARY else 'no program')
def nothing_is_copied_under_an_alarm():
    with Node(BINARY, slow=SLOW) as node:
        def ctl(*words):
            subprocess.run([os.path.join(os.path.dirname(BINARY), 'ringtailctl'), '--url',
                            node.management_url(), *words], check=True, capture_output=True)
        publisher, conn = connect(port=node.port), connect(port=node.port)
        conn.rpc(1, 'queue.declare', queue='copies')
        conn.bind(1, 'copies', 'amq.rabbitmq.trace', 'deliver.#')
        conn.rpc(1, 'queue.declare', queue='q')
        publisher.publish(1, '', 'q', b'1')
        conn.counts(1, 'q', 1)
        ctl('trace_on')
        ctl('set_disk_free_limit', '900000GB')
        wait_for('no alarm', lambda: 'free space is low' in node.log())
        conn.consume(1, 'q', no_ack=True)
        conn.deliver(1, b'1')
        wait_for('no warning', lambda: 'not traced (1 so far): low on disk' in node.log())
        equal(conn.passive(1, 'copies'), (0, 0), 'counts')


run(run_cases)
