"""Runs the examples of the README and the manual as they are written, against real nodes.

A new page is tried on one fresh node. Give it a test of its own if it needs more.
"""
# run_all: seconds=400 needs="ringtail ringtailctl ringtail-perf"

import re

import pytest

from manual.hosts import can_make_hosts
from manual.pages import GUIDES, MEMBERS, examples_of
from manual.reader import CLUSTER_URL, Reader
from support.npm_packages import installed_packages
from support.paths import TESTS

# These pages need a compiler or a container engine; see `make soak-container`.
NOT_RUN = {'start/building', 'start/containers'}
HAVE_OWN_TEST = set()


def covers(*pages):
    """Runs the test once for each `page`, instead of the default test."""
    HAVE_OWN_TEST.update(pages)
    return pytest.mark.parametrize('page', pages)


@pytest.fixture
def reader(build, slow):
    if not can_make_hosts():
        pytest.skip('no namespaces here')
    with Reader(build, slow) as hosts:
        yield hosts


@pytest.fixture
def single(reader):
    """host1 runs a fresh node."""
    reader.run('systemctl start ringtail')
    return reader


@pytest.fixture
def three(reader):
    """The cluster with TLS of the guide. Its quorum queue "hello" has one message."""
    reader.follow('start/cluster')
    await_replicas(reader)
    return reader


@pytest.fixture
def linked(single):
    """The host "east" runs another broker."""
    single.configure('default_user = mover\ndefault_pass = secret', 'east')
    single.run('systemctl start ringtail', 'east')
    return single


def await_replicas(reader):
    reader.await_output('ringtailctl -s list_queues master synchronised_slave_nodes | '
                        'grep -o "host." | sort', ' '.join(MEMBERS))


def make(reader, target, ready):
    """Starts what `make TARGET` executes once it has built the programs."""
    makefile = (TESTS.parent / 'Makefile').read_text(encoding='utf-8')
    recipe = re.search(rf'^{target}:.*\n(?:\t.*\n)*?\t@exec (.*)', makefile, re.M)[1]
    command = recipe.replace('$(BUILD)', 'build').replace('$(ARGS)', '')
    reader.run('rmdir /var/lib/ringtail; ln -s "$BUILD" build; ln -s "$SOURCE/tools" tools\n'
               f'{command} >make.log 2>&1 &')
    reader.await_output(f'grep -cF "{ready}" make.log', '1')


def install_certificates(reader):
    reader.follow('start/cluster', '1. Create the secrets')
    reader.run('cp ca.pem clients-ca.pem; cp *.pem node.key /etc/ringtail/')


def test_the_readme_publishes_and_consumes(reader):
    make(reader, 'run', '[node] ready')
    reader.follow('../README', 'Publish and consume')


def test_the_readme_survives_a_failover(reader):
    start, *rest = examples_of('../README', 'Try a failover')
    assert start.code == 'make cluster\n'
    make(reader, 'cluster', 'A three-node cluster is running')
    reader.try_out(*rest)
    # The example's output would be the same if its kill had missed the master.
    master = reader.run('ringtailctl -s --url 127.0.1.2 list_queues master').strip()
    assert master in ('ringtail@127.0.1.2', 'ringtail@127.0.1.3')


@covers('start/tutorial')
def test_the_tutorial_needs_only_the_programs(reader, page):
    *steps, stop = examples_of(page)
    reader.try_out(*steps)
    master = reader.run('ringtailctl -s --data-dir node1 list_queues master').strip()
    assert master in ('ringtail@127.0.1.2', 'ringtail@127.0.1.3')
    reader.try_out(stop)


@covers('start/cluster')
def test_the_cluster_is_encrypted(three, page):
    three.run('ringtailctl await_startup', 'host2')
    three.run('curl -fsS --cacert ca.pem -u admin:a-long-secret https://host2:15671/api/overview')
    assert 'TLS between nodes, certificate: CN=host2' in three.run('cat ../log', 'host2'), page
    for port in 5672, 15672:
        assert 'refused' in three.attempt(f': </dev/tcp/host2/{port}').stderr


@covers('concepts/partitions', 'concepts/replication', 'operate/upgrades')
def test_a_page_works_on_a_cluster(three, page):
    three.follow(page)


@covers('develop/reliable-clients')
@pytest.mark.parametrize('method', ['basic_publish', 'basic_ack'])
def test_the_reliable_client_survives_its_node(three, page, method):
    kill_at_the_50th_call = f'''
import itertools, os, pathlib
from pika.adapters.blocking_connection import BlockingChannel
os.environ.update(BROKERS="{' '.join(map(CLUSTER_URL.format, MEMBERS))}", SSL_CERT_FILE="ca.pem")
calls, original = itertools.count(1), BlockingChannel.{method}
def interrupted(*arguments, **keywords):
    if next(calls) == 50:
        os.kill(int(pathlib.Path("../pid").read_text()), 9)
    original(*arguments, **keywords)
BlockingChannel.{method} = interrupted
'''
    [client] = examples_of(page)
    done = three.attempt(kill_at_the_50th_call + client.code, language='python')
    assert (done.returncode, done.stdout) == (0, client.output), done.stderr
    assert 'reconnecting' in done.stderr


@covers('operate/restarts')
def test_rolling_restarts_rotate_the_cookie_and_keep_messages(three, page):
    pids = 'cat "$HOSTS"/*/pid'
    create, *changes = examples_of(page, 'Rotating the cookie')
    old_hash = three.run('ringtailctl -s erlang_cookie_hash')
    three.try_out(create)
    for change in changes:
        before = set(three.run(pids).split())
        three.try_out(change)
        three.follow(page, 'Rolling restart')
        assert len(set(three.run(pids).split()) - before) == 3
        assert 'same cookie' in three.run('ringtailctl cookie_status')
    assert three.run('ringtailctl -s erlang_cookie_hash') != old_hash
    three.await_queues('hello 1')


@covers('operate/nodes')
def test_a_node_is_added_and_removed(three, page):
    three.run('scp host1:/etc/ringtail/{ca.pem,node.pem,node.key} /etc/ringtail/', 'host4')
    three.follow(page, 'Adding a node')
    three.run('curl -fsS --cacert ca.pem -u admin:a-long-secret -X PUT '
              '-d \'{"durable":true,"node":"ringtail@host4"}\' '
              'https://host1:15671/api/queues/%2F/unmirrored')
    three.fill('unmirrored', 3, url=CLUSTER_URL.format('host1'))
    three.follow(page, 'Rebalancing')
    three.follow(page, 'Removing a node')
    assert 'host4' not in three.run('ringtailctl cluster_status')
    three.await_queues('hello 1 unmirrored 3')


@covers('operate/node-recovery')
def test_a_disk_is_replaced_and_a_survivor_is_forced(three, page):
    stop, *rest = examples_of(page, 'Replace a disk')
    three.try_out(stop)
    three.run('cd ../var/lib/ringtail; rm -r ./*; mkdir lost+found', 'host3')
    three.try_out(*rest)
    await_replicas(three)
    three.run('ringtailctl check_queues; kill -9 $(cat "$HOSTS"/host[23]/pid)')
    three.follow(page, 'Majority lost permanently')
    three.run('for n in 2 3; do ringtailctl forget_cluster_node ringtail@host$n; done')
    three.await_queues('hello 1')


@covers('operate/troubleshooting')
def test_blocked_publishers_are_explained(single, page):
    single.run('ringtailctl set_disk_free_limit 1000000GB')
    single.await_output('ringtailctl check_alarms >&2 || echo raised', 'raised')
    single.run('ringtail-perf --count 1 --confirm 1 >perf.log 2>&1 &')
    diagnosis = examples_of(page, 'Publishers are blocked')[0].code
    single.await_output(f'({diagnosis}) | grep -ow blocked', 'blocked')
    found = single.attempt(diagnosis)
    assert re.search('disk.*ringtail@host1', found.stdout + found.stderr)
    single.follow(page)
    single.await_output('ringtailctl check_alarms >&2 && echo cleared', 'cleared')


@covers('operate/queue-recovery')
def test_messages_are_exported_and_imported(single, page):
    single.fill('orders', 3)
    single.fill('orders.recovered', 0)
    single.follow(page)
    single.await_queues('orders 3 orders.recovered 3')


@covers('operate/backup')
def test_a_backup_is_restored_into_an_empty_node(single, page):
    single.fill('orders', 3)
    backup, *rest = examples_of(page)
    single.try_out(backup)
    single.run('systemctl stop ringtail; rm -r ../var/lib/ringtail/*; systemctl start ringtail')
    single.try_out(*rest)
    single.await_queues('orders 3')


def test_a_stream_can_be_restored_before_the_rest(single):
    single.fill('events', 3, {'x-queue-type': 'stream'})
    single.fill('orders', 2)
    single.run('ringtailctl backup file; systemctl stop ringtail; rm -r ../var/lib/ringtail/*\n'
               'systemctl start ringtail\n'
               'ringtailctl restore_backup file events; ringtailctl restore_backup file')
    single.await_queues('events 3 orders 2')


def test_the_stream_benchmark_runs(reader):
    reader.configure('stream.listeners.tcp.default = 5552')
    printed = reader.run('systemctl start ringtail; PYTHONPATH=$SOURCE/tests '
                         '"$SOURCE"/tests/bench/stream_rates.py 127.0.0.1 5552 '
                         '--messages 2000 --rounds 1')
    assert len(printed.splitlines()) == 5
    assert reader.run('ringtailctl -s list_queues') == ''


@covers('operate/standby')
def test_two_sites_switch_and_fail_over(reader, page):
    reader.follow(page)
    reader.await_output('ringtailctl --data-dir west standby_status | grep -o "is complete"',
                        'is complete')
    for site in 'east', 'west':
        reader.await_output(f'ringtailctl -s --data-dir {site} list_queues name messages',
                            'orders 100')
    assert 'orders\t100' in reader.run('ringtailctl verify_backup west.backup --list')


@covers('operate/messages')
def test_messages_are_moved_and_undeleted(single, page):
    for queue in 'jobs', 'orders.dead', 'orders.parked':
        single.fill(queue, 0)
    single.fill('orders', 5,
                {'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'orders.dead'})
    single.use_channel('for _ in range(5): '
                       'channel.basic_reject(channel.basic_get("orders")[0].delivery_tag, False)')
    single.await_queues('jobs 0 orders 0 orders.dead 5 orders.parked 0')
    *steps, restore = examples_of(page)
    single.try_out(*steps)
    single.await_output('ringtailctl -s list_deleted_queues | grep -c orders', '1')
    single.try_out(restore)
    single.await_queues('jobs 0 orders 3 orders.dead 0 orders.parked 2')


@covers('operate/shovels')
def test_a_shovel_forwards(linked, page):
    linked.fill('orders', 3)
    dynamic, static = examples_of(page)
    linked.try_out(dynamic)
    linked.await_queues('orders 3', 'east')
    linked.run('ringtailctl delete_shovel orders-out\n'
               f"cat >/etc/ringtail/advanced.config <<'END'\n{static.code}END\n"
               'systemctl restart ringtail')
    linked.fill('orders', 2)
    linked.await_queues('orders 5', 'east')


@covers('operate/federation')
def test_an_exchange_is_federated(linked, page):
    linked.fill('copies', 0)
    linked.use_channel('channel.exchange_declare("events"); channel.queue_bind("copies", "events")')
    linked.follow(page)
    linked.await_output('ringtailctl -s federation_status | grep -ow running', 'running')
    linked.use_channel('channel.basic_publish("events", "copies", "")',
                       url='amqp://mover:secret@east')
    linked.await_queues('copies 1')


@covers('start/migration')
def test_messages_migrate_in_and_back(single, page):
    single.run('systemctl start ringtail', 'old')
    single.fill('orders', 3, host='old')
    *steps, back = examples_of(page)
    single.try_out(*steps)
    single.await_queues('orders 3')
    single.try_out(back)
    single.await_queues('orders 3', 'old')


@covers('start/migration-limits')
def test_a_dry_run_names_streams(single, page):
    single.run('systemctl start ringtail', 'old')
    single.fill('events', 3, {'x-queue-type': 'stream'}, host='old')
    single.follow('start/migration', '1. Prepare')
    [dry_run] = examples_of(page)
    assert "'events'" in single.run(dry_run.code)


@covers('start/migration-streams')
def test_a_stream_is_copied(single, page):
    single.configure('stream.listeners.tcp.default = 5552\n', 'old')
    single.run('systemctl start ringtail', 'old')
    single.fill('events', 3, {'x-queue-type': 'stream'}, host='old')
    single.follow('start/migration', '1. Prepare')
    single.follow(page)
    single.await_queues('events 3')


@covers('operate/tls')
def test_a_client_needs_a_certificate(reader, page):
    install_certificates(reader)
    reader.follow(page)
    connect = 'openssl s_client -tls1_2 -connect host1:5671 -CAfile ca.pem'
    reader.run(f'{connect} -cert node.pem -key node.key')
    assert 'handshake failure' in reader.attempt(connect).stderr


@covers('operate/authentication', 'operate/oauth2')
def test_the_settings_of_back_ends_are_valid(reader, page):
    """tests/auth/examples.py logs in with the main ones."""
    install_certificates(reader)
    for example in examples_of(page):
        reader.configure(example.code)


@covers('develop/stream-filters')
def test_a_stream_is_filtered(single, page):
    single.fill('orders', 0, {'x-queue-type': 'stream'})
    single.follow(page)


@covers('develop/stream-protocol')
def test_the_stream_client_works(reader, build, page):
    packages = installed_packages(TESTS / 'protocols', build / 'manual-tests')
    reader.run(f'ln -s "{packages}" node_modules')
    reader.follow(page)


# This test must stay last, because the others add to HAVE_OWN_TEST.
@pytest.mark.parametrize('page', sorted(set(GUIDES) - HAVE_OWN_TEST - NOT_RUN))
def test_a_page_works_on_a_fresh_node(single, page):
    single.follow(page)
