"""The HTTP server's transport: framing, slow clients, and its limits on connections and memory.

Starts nodes of its own, only where run.py was given a program.
"""
import base64
import contextlib
import http.client
import json
import os
import resource
import select
import signal
import socket
import ssl
import subprocess
import tempfile
import threading

from lasting import wait_for
from support.node import Node, free_port
from support.raw import BINARY, DEADLINE, SLOW, case, connect, equal, run_cases

HAVE = 'ringtail' if BINARY else 'no program'
CTL = os.path.abspath(os.path.join(os.environ.get('CONFORMANCE_BUILD', ''), 'ringtailctl'))
LOGIN = 'Basic ' + base64.b64encode(b'guest:guest').decode()
MIB = 1024 * 1024
COMMAND_LIMIT = 4 * MIB

_, FILES = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (min(FILES, 65536), FILES))
FEW_FILES = 'it needs 10,000 descriptors' if FILES < 10000 else ''


def head(line, *headers):
    return '\r\n'.join([line + ' HTTP/1.1', 'Host: x', 'Authorization: ' + LOGIN, *headers,
                        '', '']).encode()


def answer_on(sock):
    """Reads one answer; nothing may follow it yet."""
    answer = http.client.HTTPResponse(sock)
    answer.begin()
    return answer.status, answer.read()


def rest_of(sock):
    pieces = []
    with contextlib.suppress(ConnectionError):
        while piece := sock.recv(MIB):
            pieces.append(piece)
    return b''.join(pieces)


def readable(socks):
    poll = select.poll()
    for sock in socks:
        poll.register(sock, select.POLLIN)
    ready = {descriptor for descriptor, _ in poll.poll(0)}
    return [sock for sock in socks if sock.fileno() in ready]


class Server(Node):
    def __init__(self, config=''):
        super().__init__(BINARY, slow=SLOW, config=config)
        self.http_port = int(self.management_url().rsplit(':', 1)[1])
        self.sockets = []

    def dial(self, data=b'', local=False, port=None, narrow=False):
        sock = socket.socket(socket.AF_UNIX if local else socket.AF_INET)
        self.sockets.append(sock)
        sock.settimeout(DEADLINE * 4)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048 if narrow else 262144)
        if narrow:  # the kernel sizes the server's send buffer by the segment
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
        sock.connect(self._dir.name + '/ctl.sock' if local
                     else ('127.0.0.1', port or self.http_port))
        sock.sendall(data)
        return sock

    def ask(self, line, body=None, local=False):
        data = b'' if body is None else json.dumps(body).encode()
        with self.dial(head(line, 'Content-Length: %d' % len(data)) + data, local) as sock:
            status, text = answer_on(sock)
        return status, json.loads(text) if text else None

    def upload(self, size):
        """A connection whose body the server waits for."""
        sock = self.dial(head('PUT /api/queues/%2F/q', 'Content-Length: %d' % size,
                              'Expect: 100-continue'))
        equal(sock.recv(100), b'HTTP/1.1 100 Continue\r\n\r\n', 'interim answer')
        return sock

    def store(self, count, size):
        for number in range(count):
            equal(self.ask('PUT /api/global-parameters/p%d' % number, {'value': 'x' * size})[0],
                  201, 'status')

    def check_health(self):
        for local in (False, True):
            equal(self.ask('GET /api/health/checks/alarms', local=local), (200, {'status': 'ok'}),
                  'health check')

    def __exit__(self, *_):
        for sock in self.sockets:
            sock.close()
        super().__exit__()


@case(only=HAVE, lacks=FEW_FILES)
def health_checks_answer_beside_1000_slow_uploaders():
    with Server() as node:
        slow = []
        for number in range(1000):
            slow.append(node.upload(1000))
            if number % 100 == 99:
                for sock in slow:
                    sock.sendall(b' ')
                node.check_health()
        equal(readable(slow), [], 'uploads that were ended')
        slow[0].sendall(b'{}'.ljust(990))
        equal(answer_on(slow[0])[0], 201, 'status of the slowest upload')


@case(only=HAVE, lacks=FEW_FILES, slow=3)
def health_checks_answer_beside_1000_slow_readers():
    with Server() as node:
        node.store(1, 60000)
        # More answers than the sockets' buffers hold.
        requests = (head('GET /api/global-parameters/p0') * 4
                    + head('GET /api/global-parameters/p0', 'Connection: close'))
        slow = [node.dial(requests, narrow=True) for _ in range(1000)]
        for sock in slow:
            equal(sock.recv(12), b'HTTP/1.1 200', 'start of an answer')
        node.check_health()
        equal(rest_of(slow[-1]).count(b'x' * 60000), 5, 'answers for a reader that resumes')


@case(only=HAVE)
def http_clients_leave_descriptors_for_amqp():
    with Server() as node:
        most = len(os.listdir('/proc/%d/fd' % node.pid)) + 200
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (most, FILES))
        silent = [node.dial() for _ in range(400)]
        node.check_health()
        equal(silent[0].recv(1), b'', 'the least active connection')
        equal(readable(silent[-10:]), [], 'new connections that were closed')
        for conn in [connect(port=node.port) for _ in range(100)]:
            conn.close()


@case(only=HAVE)
def buffered_bodies_are_limited():
    with Server() as node:
        uploads = [node.upload(19_000_000) for _ in range(10)]
        for _ in range(18):
            for sock in uploads:
                sock.sendall(b' ' * 1_000_000)
        wait_for('no upload is refused', lambda: readable(uploads))
        refused, = readable(uploads)
        status, text = answer_on(refused)
        equal((status, b'160000000 bytes' in text), (503, True), 'refusal')
        equal(node.ask('PUT /api/queues/%2F/small', {})[0], 201, 'status of a small request')
        uploads.remove(refused)
        uploads[0].sendall(b'{}'.ljust(1_000_000))
        equal(answer_on(uploads[0])[0], 201, 'status of another upload')


@case(only=HAVE, slow=3)  # the node parses and writes 200 MB of JSON
def buffered_answers_are_limited():
    with Server() as node:
        node.store(8, 4_000_000)
        readers = []
        for _ in range(6):
            readers.append(node.dial(head('GET /api/global-parameters', 'Connection: close')))
            equal(readers[-1].recv(12), b'HTTP/1.1 200', 'start of an answer')
        node.check_health()
        assert len(rest_of(readers[0])) < 32_000_000, 'the least active reader was kept'
        assert len(rest_of(readers[-1])) > 32_000_000, 'the newest reader was dropped'


@case(only=HAVE)
def stalled_clients_are_disconnected():
    with Server() as node:
        for sock in (node.dial(b'GET /api/who'), node.upload(10)):
            equal(rest_of(sock), b'', 'answer to a stalled client')


@case(only=HAVE)
def a_connection_is_closed_after_10000_requests():
    with Server() as node:
        sock = node.dial()
        sender = threading.Thread(target=sock.sendall, args=[head('GET /api/version') * 10_001])
        sender.start()
        equal(rest_of(sock).count(b'HTTP/1.1 200'), 10_000, 'answers')
        sender.join()


@case(only=HAVE)
def a_body_belongs_to_its_request_whatever_the_method():
    with Server() as node:
        sock = node.dial()
        for framing, body in (('Content-Length: 2', b'{}'),
                              ('Transfer-Encoding: chunked', b'1\r\n{\r\n1\r\n}\r\n0\r\n\r\n')):
            for line, status in (('GET /api/whoami', 200), ('PUT /api/queues/%2F/q', 201),
                                 ('DELETE /api/queues/%2F/q', 204)):
                sock.sendall(head(line, framing) + body)
                equal(answer_on(sock)[0], status, line)
        sock.sendall(head('HEAD /api/whoami') + head('GET /api/whoami', 'Connection: close'))
        first, second, body = rest_of(sock).split(b'\r\n\r\n')
        assert b'Content-Length: %d\r\n' % len(body) in first + b'\r\n', first
        assert second.startswith(b'HTTP/1.1 200'), second


@case(only=HAVE)
def header_values_arrive_as_sent_and_may_be_long():
    with Server('management.cors.allow_origins.1 = *\n') as node:
        origin = 'http://a%2Fb%0A' + 'x' * 60000
        got = rest_of(node.dial(head('GET /api/whoami', 'Origin: ' + origin, 'Connection: close')))
        assert got.startswith(b'HTTP/1.1 200') and origin.encode() in got, got[:200]
        equal(answer_on(node.dial(head('GET /api/whoami', 'A: ' + 'x' * 99000)))[0], 431, 'status')


@case(only=HAVE)
def a_name_with_a_zero_byte_can_be_addressed():
    with Server() as node:
        conn = connect(port=node.port)
        conn.rpc(1, 'queue.declare', queue='jobs\0', durable=True)
        conn.close()
        equal(node.ask('GET /api/queues/%2F/jobs%00')[1]['name'], 'jobs\0', 'name')
        equal(node.ask('DELETE /api/queues/%2F/jobs%00')[0], 204, 'status')
        equal(node.ask('PUT /api/vhosts/a%00')[0], 400, 'status of a new name')
        equal(node.ask('GET /page/index.html%00.js')[0], 404, 'status of a file')


@case(only=HAVE)
def wide_json_is_refused_and_deep_tables_are_exported_and_imported():
    with Server() as node:
        status, error = node.ask('PUT /api/queues/%2F/q', {'x': [0] * 200_000})
        equal((status, error['reason']),
              (400, 'the JSON has 200001 values: at most 200000 are read'), 'answer')
        status, error = node.ask('POST /api/definitions', {'queues': [0] * 100_001})
        assert status == 400 and 'more than 100000 definitions' in error['reason'], status
        table = 1
        for _ in range(64):
            table = {'a': table}
        equal(node.ask('PUT /api/queues/%2F/q', {'arguments': {'a': table}})[0], 400, 'too deep')
        equal(node.ask('PUT /api/queues/%2F/q', {'arguments': table})[0], 201, 'status')
        definitions = node.ask('GET /api/definitions')[1]
        equal(node.ask('DELETE /api/queues/%2F/q')[0], 204, 'status')
        equal(node.ask('POST /api/definitions', definitions)[0], 204, 'status of the import')
        equal(node.ask('GET /api/queues/%2F/q')[1]['arguments'], table, 'arguments')


@case(only=HAVE)
def a_metadata_change_has_a_size_limit_and_an_import_has_not():
    with Server() as node:
        large = {'x': 'x' * COMMAND_LIMIT}
        limit = 'bytes; the limit is %d' % COMMAND_LIMIT
        for line, body in (('PUT /api/queues/%2F/q', {'arguments': large}),
                           ('PUT /api/global-parameters/p', {'value': large})):
            status, error = node.ask(line, body)
            assert status == 400 and error['reason'].endswith(limit), (status, error)
        queues = [{'vhost': '/', 'name': 'q%d' % number, 'durable': False, 'auto_delete': False,
                   'arguments': {'x': 'x' * 200_000} if number else large} for number in range(100)]
        status, error = node.ask('POST /api/definitions', {'queues': queues})
        assert status == 400 and "queue 'q0'" in error['reason'], (status, error)
        assert error['reason'].endswith(limit), error
        equal(len(node.ask('GET /api/queues?columns=name')[1]), 99, 'imported queues')


@case(only=HAVE)
def a_stopping_node_answers_an_upload_in_progress():
    with Server() as node:
        idle, upload = node.dial(), node.upload(2)
        node.process.send_signal(signal.SIGTERM)
        equal(rest_of(idle), b'', 'answer on an idle connection')
        upload.sendall(b'{}')
        equal(answer_on(upload)[0], 201, 'status')
        equal(node.process.wait(DEADLINE * 4), 0, 'exit code')


@contextlib.contextmanager
def tls_server():
    """A node with a certificate for localhost, its TLS port, and the certificate's file."""
    with tempfile.TemporaryDirectory(prefix='ringtail-transport-') as folder:
        cert, key, port = folder + '/cert.pem', folder + '/key.pem', free_port()
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt',
                        'ec_paramgen_curve:P-256', '-nodes', '-keyout', key, '-out', cert, '-subj',
                        '/CN=test', '-addext', 'subjectAltName=DNS:localhost'],
                       check=True, stdin=subprocess.DEVNULL, capture_output=True)
        with Server('management.ssl.port = %d\nmanagement.ssl.certfile = %s\n'
                    'management.ssl.keyfile = %s\n' % (port, cert, key)) as node:
            yield node, port, cert


@case(only=HAVE)
def a_refusal_over_tls_outlasts_the_unread_body_and_stalled_handshakes():
    with tls_server() as (node, port, cert):
        for _ in range(50):
            node.dial(b'\x16\x03\x01', port=port)
        trust = ssl.create_default_context(cafile=cert)
        with trust.wrap_socket(node.dial(port=port), server_hostname='localhost',
                               suppress_ragged_eofs=False) as sock:
            sock.sendall(head('PUT /api/queues/%2F/q', 'Content-Length: 21000000'))
            sock.sendall(b' ' * 21_000_000)
            assert rest_of(sock).startswith(b'HTTP/1.1 413'), 'no refusal'


@case(only=HAVE)
def ringtailctl_verifies_the_certificate():
    with tls_server() as (_, port, cert):
        def ctl(host, **env):
            done = subprocess.run([CTL, '--url', 'https://%s:%d' % (host, port), 'list_users'],
                                  env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, timeout=DEADLINE * 4, text=True)
            return done.returncode == 0, done.stdout

        worked, text = ctl('localhost', SSL_CERT_FILE=cert)
        assert worked and 'guest' in text, text
        for worked, text in (ctl('localhost'), ctl('127.0.0.1', SSL_CERT_FILE=cert)):
            assert not worked and 'certificate is refused' in text, text
            assert 'SSL_CERT_FILE' in text and ': no response.' not in text, text


run_cases()
