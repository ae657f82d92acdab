"""ringtailctl on the node's own machine: through the socket in the data directory, without a login,
for root and the node's user and nobody else."""
import contextlib
import http.client
import json
import resource
import signal
import stat
import subprocess
import threading

from lasting import wait_for
from support.evidence import Scratch
from support.node import Node, free_port
from support.raw import *

CTL = os.path.abspath(os.path.join(os.environ.get('CONFORMANCE_BUILD', ''), 'ringtailctl'))
HAVE = 'ringtail' if BINARY else 'no program'
AS_ROOT = HAVE if os.geteuid() == 0 else 'only root can be somebody else'
# A node of the package would be found first.
ALONE = 'a node is installed' if os.path.exists('/var/lib/ringtail') else AS_ROOT
NOBODY = 65534


class Local:
    """A data directory, and the nodes that were started on it."""

    def __init__(self, name='ringtail-data'):
        self._home = Scratch('ringtail-local-')
        self.home = self._home.name
        self.data = os.path.join(self.home, name)
        self.socket = self.data + '/ctl.sock'
        self.nodes = []

    def spawn(self, *flags, config=''):
        self.nodes.append(Node(BINARY, *flags, config=config, slow=SLOW, data_dir=self.data))
        return self.nodes[-1]

    def start(self, *flags, config=''):
        node = self.spawn(*flags, config=config)
        self.ctl('await_startup')
        return node

    def ctl(self, *words, code=0, named=True):
        done = subprocess.run([CTL, '-s', *words], cwd=self.home, stdin=subprocess.DEVNULL,
                              env={'RINGTAILCTL_DATA_DIR': self.data if named else ''},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=20 * SLOW)
        text = done.stdout.decode()
        equal(done.returncode, code, 'exit code of %s, which printed %r' % (' '.join(words), text))
        return text

    def ask(self, method, path, body=None):
        """Status and text; 0 where the connection has ended with the app's state."""
        with contextlib.closing(http.client.HTTPConnection('localhost')) as line:
            line.sock = socket.socket(socket.AF_UNIX)
            line.sock.settimeout(DEADLINE)
            line.sock.connect(self.socket)
            try:
                line.request(method, '/api' + path, body and json.dumps(body))
                answer = line.getresponse()
                return answer.status, answer.read().decode()
            except ConnectionError:
                return 0, ''

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            node.__exit__()
        self._home.cleanup()


@case(only=HAVE)
def the_operator_needs_no_user_no_permission_and_no_port():
    with Local() as local:
        local.start('--management-port', 'none', config='management.path_prefix = /broker\n')
        local.ctl('delete_user', 'guest')
        local.ctl('add_user', 'rmq-internal', 'secret')  # gets nothing by his name
        local.ctl('add_vhost', 'shop')
        equal(local.ctl('list_permissions', '-p', 'shop'), '', 'permissions')
        with open(local.home + '/made.json', 'w', encoding='ascii') as file:
            json.dump({'queues': [{'vhost': 'shop', 'name': 'q', 'durable': True}]}, file)
        local.ctl('import_definitions', 'made.json')
        local.ctl('purge_queue', '-p', 'shop', 'q')
        local.ctl('delete_queue', '-p', 'shop', 'q')
        local.ctl('authenticate_user', 'rmq-internal', 'secret')
        local.ctl('authenticate_user', 'rmq-internal', 'wrong', code=65)
        for command in ('node_health_check', 'check_port_connectivity', 'report', 'stop_app',
                        'reset', 'ping', 'start_app'):
            local.ctl(command)
        equal(local.ctl('list_users'), 'guest\t[administrator]\n', 'users after the reset')


@case(only=HAVE)
def the_socket_follows_the_process_however_long_its_path():
    with Local('d' * 200) as local:
        node = local.start()
        equal(stat.S_IMODE(os.stat(local.socket).st_mode), 0o600, 'mode')
        node.process.kill()
        node.process.wait()
        assert local.socket + ': its node does not run any more' in local.ctl('ping', code=69)
        node = local.start()
        local.ctl('shutdown')
        equal(node.process.wait(DEADLINE), 0, 'exit code')
        assert not os.path.exists(local.socket), 'the socket is left'


@case(only=HAVE)
def a_second_process_does_not_take_the_directory_of_one_whose_app_is_stopped():
    with Local() as local:
        local.start()
        local.ctl('stop_app')
        second = local.spawn()
        equal(second.process.wait(DEADLINE), 1, 'exit code')
        assert 'is in use by another node' in second.log(), second.log()
        local.ctl('start_app')


@case(only=HAVE)
def a_first_start_that_waits_can_be_asked_and_ended():
    with Local() as local:
        absent = '127.0.0.1:%d' % free_port()
        node = local.spawn('--join', absent, '--node-name', 'late@127.0.0.1')
        wait_for('no socket', lambda: 'ringtailctl on' in node.log())
        local.ctl('ping')
        local.ctl('check_running', code=69)
        assert 'starting' in local.ctl('status', code=69)
        local.ctl('stop_app')
        assert 'reset it first' in local.ctl('join_cluster', absent, code=70)
        local.ctl('shutdown')
        equal(node.process.wait(DEADLINE), 0, 'exit code')


@case(only=HAVE)
def only_the_node_that_is_named_is_reached():
    with Local() as local:
        local.start('--node-name', 'ringtail@127.0.0.9', '--bind', '127.0.0.9')
        local.ctl('-n', 'ringtail@127.0.0.9', 'check_port_connectivity')
        assert 'not ringtail@127.0.0.8' in local.ctl('-n', 'ringtail@127.0.0.8', 'ping', code=69)
        local.ctl('-n', 'rabbit', 'ping', code=64)
        local.ctl('--script-name', 'rabbitmqctl', '-n', 'rabbit', 'ping')
        local.ctl('--script-name', 'rabbitmqctl', '-n', 'hare', 'ping', code=64)
        local.ctl('--data-dir', local.data, '--url', 'localhost', 'ping', code=64)


@case(only=HAVE)
def the_operator_gets_in_when_clients_have_taken_all_descriptors():
    with Local() as local:
        node = local.start()
        most = len(os.listdir('/proc/%d/fd' % node.pid)) + 50
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (most, most))
        for _ in range(60):
            dial(port=node.port)
        wait_for('no warning', lambda: 'accepts no connections until' in node.log())
        local.ctl('-t', str(DEADLINE), 'list_connections')


@case(only=HAVE)
def probes_of_ports_leave_no_warning_and_clients_that_vanish_do():
    with Local() as local:
        node = local.start('--shards', '1')
        equal(local.ctl('check_port_connectivity').count(str(node.port)), 1, 'times it is named')
        conn = connect(port=node.port)
        name = '%s:%d: client unexpectedly' % conn.socket.getsockname()
        conn.close_socket()
        wait_for('no warning', lambda: name in node.log())
        equal(node.log().count('client unexpectedly'), 1, 'warnings')


@case(only=HAVE)
def a_start_can_be_ended_at_any_moment():
    with Local() as local:
        local.start()

        def stopped():
            local.ask('POST', '/app/stop')
            return '"stopped"' in local.ask('GET', '/app')[1]
        for looks in range(30):
            wait_for('the app does not stop', stopped)
            wait_for('it does not start', lambda: local.ask('POST', '/app/start')[0] == 202)
            for _ in range(looks):
                local.ask('GET', '/app')
        local.ctl('await_startup')


@case(only=HAVE)
def clients_of_the_port_do_not_hold_the_operator_up():
    with Local() as local:
        url = local.start().management_url()
        port = int(url.rsplit(':', 1)[1])
        for _ in range(120):  # are answered, and do not go
            dial(port=port).send(b'GET /none HTTP/1.0\r\n\r\n')
        local.ctl('-t', str(DEADLINE), '--url', url, 'ping')
        for _ in range(24):  # owe their bodies
            dial(port=port).send(b'PUT /api/vhosts/v HTTP/1.1\r\nContent-Length: 9\r\n'
                                 b'Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n\r\n')
        local.ctl('-t', str(DEADLINE), 'ping')


@case(only=HAVE)
def sighup_does_no_harm_while_the_node_ends():
    with Local() as local:
        for _ in range(3):
            process = local.start().process
            process.terminate()
            while process.poll() is None:
                process.send_signal(signal.SIGHUP)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(0.0005)
            equal(process.returncode, 0, 'exit code')


@case(only=HAVE)
def checks_know_when_the_port_of_amqp_is_closed():
    with Local() as local:
        port = local.start().port
        checks = ('ready-to-serve-clients', 'port-listener/%d' % port, 'protocol-listener/amqp')

        def verdicts():
            return {local.ask('GET', '/health/checks/' + check)[0] for check in checks}
        for closing in ('suspend_listeners', 'drain'):
            local.ctl(closing)
            with socket.create_server(('127.0.0.1', port)):
                assert str(port) in local.ctl('revive', code=69)
                equal(verdicts(), {503}, 'checks after ' + closing)
            local.ctl('revive')
            equal(verdicts(), {200}, 'checks')


@case(only=HAVE)
def samples_are_made_for_the_first_rows_that_are_shown():
    with Local() as local:
        local.start()
        local.ask('POST', '/definitions/%2F', {
            'queues': [{'name': 'q%d' % number, 'durable': True} for number in range(110)]})
        for page, count in (('', 100), ('&page=2', 10)):
            rows = local.ask('GET', '/queues?lengths_age=60&lengths_incr=5&columns=messages_details'
                             + page)[1]
            equal(rows.count('"samples"'), count, 'rows with samples')


@case(only=HAVE)
def a_monitor_does_not_read_the_shovels_of_other_vhosts():
    with Local() as local:
        url = local.start().management_url()
        local.ctl('add_vhost', 'other')
        local.ctl('set_parameter', '-p', 'other', 'federation-upstream', 'u',
                  '{"uri":"amqp://a:hidden@x"}')
        for tags, sees in ((['administrator'], True), (['monitoring', 'policymaker'], False)):
            local.ctl('set_user_tags', 'guest', *tags)
            line = dial(port=int(url.rsplit(':', 1)[1]))
            line.send(b'GET /api/parameters HTTP/1.0\r\n'
                      b'Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n\r\n')
            equal(b'hidden' in line.socket.makefile('rb').read(), sees, 'shown to %s' % tags)


@case(only=HAVE)
def what_was_set_up_can_be_set_up_again():
    with Local() as local:
        local.start()
        local.ctl('set_vhost_limits', '{"max-queues":-1}')
        local.ctl('export_definitions', 'saved.json')
        local.ctl('clear_vhost_limits')
        local.ctl('import_definitions', 'saved.json')
        assert '-1' in local.ctl('list_vhost_limits')
        equal(local.ask('PUT', '/queues/%2F/q')[0], 201, 'status')
        equal(local.ask('PUT', '/queues/%2F/q', {'node': 'gone@since'})[0], 204, 'status again')


@case(only=HAVE)
def the_log_goes_on_behind_a_link_and_after_a_reset():
    with Local() as local:
        link, target = local.home + '/link.log', local.data + '/node.log'
        os.mkdir(local.data)
        os.symlink(target, link)
        local.start(config='log.file = %s\nlog.file.rotation.size = 500\n' % link)
        local.ctl('stop_app')
        local.ctl('reset')
        assert os.path.islink(link) and os.path.getsize(target) > 0


@case(only=HAVE)
def a_connection_that_ends_under_a_request_is_an_error_and_no_signal():
    with Local() as local, socket.socket(socket.AF_UNIX) as door:
        os.mkdir(local.data)
        door.bind(local.socket)
        door.listen()
        lines = []

        def stop_reading():
            with contextlib.suppress(OSError):
                while True:
                    lines.append(door.accept()[0])
                    lines[-1].shutdown(socket.SHUT_RD)
                    while lines[-1].recv(1 << 20):
                        pass
        threading.Thread(target=stop_reading, daemon=True).start()
        with open(local.home + '/long.json', 'w', encoding='ascii') as file:
            json.dump({'queues': [], 'more than a socket holds': 'x' * 4000000}, file)
        assert ': no response.' in local.ctl('import_definitions', 'long.json', code=69)


ASK = '''import socket, sys
line = socket.socket(socket.AF_UNIX)
line.connect(sys.argv[1])
try:
    line.sendall(b"GET /api/users HTTP/1.1\\r\\n\\r\\n")
    print(line.recv(12).decode())
except ConnectionError:
    print()'''


@case(only=AS_ROOT)
def another_user_is_not_heard_whatever_the_mode_of_the_file():
    with Local() as local:
        local.start()
        for path in (local.home, local.data, local.socket):
            os.chmod(path, 0o777)
        for user, answer in ((0, b'HTTP/1.1 200\n'), (NOBODY, b'\n')):
            equal(subprocess.check_output(['/usr/bin/python3', '-c', ASK, local.socket], user=user,
                                          cwd='/', timeout=DEADLINE), answer, 'answer to %d' % user)


@case(only=ALONE)
def the_current_directory_is_tried_unless_the_socket_is_anothers():
    with Local() as local:
        local.start('--node-name', 'ringtail@127.0.0.9')
        local.ctl('ping', named=False)
        os.chown(local.socket, NOBODY, NOBODY)
        said = local.ctl('-n', 'ringtail@127.0.0.9', 'ping', named=False, code=69)
        assert "another user's" in said, said


run_cases()
