"""rabbitmqadmin, RabbitMQ's own client of the management interface, as Debian has it."""
import glob
import json
import os
import subprocess
import tempfile

from http_client import ADMIN, HTTP_HOST, HTTP_PORT, Vhost, admin, connect_to, enc, run
from management import eventually
from support.raw import *

IN_PACKAGE = 'usr/lib/rabbitmq/lib/*/plugins/rabbitmq_management-*/priv/www/cli/rabbitmqadmin'


def find_program():
    """On this machine, or taken out of the package, which is not installed for it."""
    home = os.path.join(os.environ.get('CONFORMANCE_BUILD') or 'build', 'rabbitmqadmin')
    for root in ('/', home):
        found = glob.glob(os.path.join(root, IN_PACKAGE))
        if found:
            return found[0]
    os.makedirs(home, exist_ok=True)
    for command in (['apt-get', 'download', 'rabbitmq-server'],
                    ['sh', '-c', 'dpkg-deb --extract rabbitmq-server_*.deb .']):
        subprocess.run(command, cwd=home, check=True, capture_output=True, timeout=DEADLINE * 10)
    return glob.glob(os.path.join(home, IN_PACKAGE))[0]


class Program:
    def __init__(self, vhost):
        self.vhost = vhost

    def __call__(self, *words, code=0):
        done = subprocess.run(
            ['/usr/bin/python3', PROGRAM, '-H', HTTP_HOST, '-P', str(HTTP_PORT), '-u', ADMIN[0],
             '-p', ADMIN[1], '-V', self.vhost, *words], stdin=subprocess.DEVNULL,
            capture_output=True, timeout=DEADLINE * 3)
        text = (done.stdout + done.stderr).decode()
        equal(done.returncode, code, 'exit code of %r, which said %r' % (words, text))
        return text.strip()

    def rows(self, *words):
        return json.loads(self('-f', 'raw_json', *words))


@case
def queues_are_declared_listed_purged_and_deleted():
    with Vhost() as v:
        run_it = Program(v.name)
        equal(run_it('declare', 'queue', 'name=q', 'durable=true', 'queue_type=classic',
                     'arguments={"x-max-length": 5}'), 'queue declared', 'said')
        run_it('publish', 'routing_key=q', 'payload=hello')
        wanted = {'name': 'q', 'durable': True, 'messages': 1,
                  'arguments': {'x-max-length': 5, 'x-queue-type': 'classic'}}
        eventually(lambda: run_it.rows('list', 'queues', *wanted), [wanted], 'the list')
        assert '| q ' in run_it('list', 'queues', 'name', 'messages'), 'the table lacks the queue'
        equal(run_it('purge', 'queue', 'name=q'), 'queue purged', 'said')
        eventually(lambda: run_it.rows('list', 'queues', 'messages'), [{'messages': 0}],
                   'the list after the purge')
        equal(run_it('delete', 'queue', 'name=q'), 'queue deleted', 'said')
        assert 'Not found' in run_it('delete', 'queue', 'name=q', code=1)


@case
def exchanges_and_bindings_are_declared_listed_and_deleted():
    with Vhost() as v:
        run_it = Program(v.name)
        run_it('declare', 'exchange', 'name=x', 'type=topic')
        run_it('declare', 'queue', 'name=q')
        run_it('declare', 'binding', 'source=x', 'destination=q', 'routing_key=a.#')
        assert [row for row in run_it.rows('list', 'exchanges', 'name', 'type')
                if row == {'name': 'x', 'type': 'topic'}], 'the exchange is not listed'
        equal([row['properties_key'] for row in run_it.rows('list', 'bindings')
               if row['source'] == 'x'], ['a.%23'], 'bindings')
        equal(run_it('publish', 'exchange=x', 'routing_key=a.b', 'payload=1'), 'Message published',
              'said')
        equal(run_it('publish', 'exchange=x', 'routing_key=b', 'payload=2'),
              'Message published but NOT routed', 'said')
        run_it('delete', 'binding', 'source=x', 'destination_type=queue', 'destination=q',
               'properties_key=a.%23')
        run_it('delete', 'exchange', 'name=x')


@case
def messages_are_published_and_got():
    with Vhost() as v:
        run_it = Program(v.name)
        run_it('declare', 'queue', 'name=q')
        run_it('publish', 'routing_key=q', 'payload=hello',
               'properties={"delivery_mode": 2, "headers": {"a": 1}}')
        with tempfile.NamedTemporaryFile() as out:
            run_it('get', 'queue=q', 'payload_file=' + out.name)
            equal(out.read(), b'hello', 'the payload in a file')
        got = run_it.rows('get', 'queue=q', 'ackmode=ack_requeue_false')[0]
        equal((got['payload'], got['properties']), ('hello', {'delivery_mode': 2,
                                                              'headers': {'a': 1}}), 'got')
        equal(run_it.rows('get', 'queue=q'), [], 'an empty queue')


@case
def definitions_are_exported_and_imported():
    with Vhost() as v, Vhost() as other, tempfile.NamedTemporaryFile() as file:
        run_it = Program(v.name)
        run_it('declare', 'queue', 'name=q', 'durable=true')
        run_it('declare', 'policy', 'name=p', 'pattern=^q', 'definition={"max-length": 3}')
        run_it('export', file.name)
        equal([one['name'] for one in json.load(file)['queues']], ['q'], 'exported')
        Program(other.name)('import', file.name)
        eventually(lambda: admin.ok('GET', other('queues', 'q')).get('policy'), 'p', 'its policy')


@case
def the_overview_users_permissions_and_nodes_are_shown():
    with Vhost() as v:
        run_it = Program(v.name)
        equal(len(run_it.rows('show', 'overview')), 1, 'overview')
        assert 'rabbitmq_version' in run_it('show', 'overview')
        for what in ('users', 'permissions', 'nodes', 'vhosts', 'connections', 'channels',
                     'consumers', 'parameters', 'policies', 'operator_policies', 'vhost_limits'):
            run_it('list', what)
        user = 'conf.admin.%s' % os.urandom(4).hex()
        run_it('declare', 'user', 'name=' + user, 'password=x', 'tags=management')
        run_it('declare', 'permission', 'vhost=' + v.name, 'user=' + user, 'configure=', 'write=.*',
               'read=.*')
        run_it('declare', 'vhost_limit', 'vhost=' + v.name, 'name=max-queues', 'value=7')
        run_it('delete', 'user', 'name=' + user)


@case
def a_connection_is_closed():
    with Vhost() as v:
        run_it = Program(v.name)
        conn = connect_to(v.name)
        names = []
        while not names:  # the referee lists it with a delay
            names = [row['name'] for row in admin.ok('GET', v('vhosts', 'connections'))]
        equal(run_it('close', 'connection', 'name=' + names[0]), 'connection closed', 'said')
        conn.expect('connection.close', 0, seconds=DEADLINE, reply_code=320)


if MANAGEMENT:
    PROGRAM = find_program()
run(run_cases)
