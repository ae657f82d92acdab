"""The PROXY protocol: behind HAProxy, and with headers written by hand."""
import contextlib
import shutil
import socket
import subprocess
import tempfile

from configured import HAVE, Configured, log_in, until
from support import raw
from support.authority import Authority
from support.node import free_port
from support.raw import case, equal

ON = 'proxy_protocol = true\n'


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(('127.0.0.1', port)) == 0


@contextlib.contextmanager
def haproxy(target, option):
    """Yields its port. It presents every client as 192.0.2.9."""
    port = free_port()
    with tempfile.NamedTemporaryFile('w') as settings:
        settings.write('listen amqp\n mode tcp\n bind 127.0.0.1:%d\n timeout client 1m\n'
                       ' timeout server 1m\n timeout connect 1m\n'
                       ' tcp-request connection set-src ipv4(192.0.2.9)\n'
                       ' server node 127.0.0.1:%d %s\n' % (port, target, option))
        settings.flush()
        program = shutil.which('haproxy') or '/usr/sbin/haproxy'
        process = subprocess.Popen([program, '-db', '-q', '-n', '50', '-f', settings.name])
        try:
            until('HAProxy listens', lambda: listens(port))
            yield port
        finally:
            process.kill()
            process.wait()


@case(only=HAVE)
def behind_haproxy_the_clients_address_counts():
    pki, tls_port = Authority(), free_port()
    config = ON + 'listeners.ssl.default = %d\n' % tls_port + pki.settings('ssl_options')

    def dial(port, secure):
        conn = raw.dial(host='127.0.0.1', port=port)
        if secure:
            conn.socket = pki.client().wrap_socket(conn.socket, server_hostname='localhost')
        return conn
    with Configured(config) as node:
        node.add_user('app')
        for option in ('send-proxy', 'send-proxy-v2'):
            for secure in (False, True):
                with haproxy(tls_port if secure else node.port, option) as port:
                    assert not log_in(dial(port, secure)), 'guest logs in from afar'
                    conn = dial(port, secure)
                    assert log_in(conn, response=raw.plain('app', 'secret'))
                    queue = conn.queue(1)
                    conn.publish(1, '', queue, b'x' * 300000)
                    equal(conn.drain(1, queue), [b'x' * 300000], 'the message')
                    equal({one['peer_host'] for one in node.get('/connections')}, {'192.0.2.9'},
                          'the listed address')
                    conn.close()
        node.await_log('user can only connect via localhost')
        node.await_log('[connection] 192.0.2.9:')


@case(only=HAVE)
def only_a_header_that_names_loopback_admits_guest():
    with Configured(ON) as node:
        for header, admitted in ((b'PROXY TCP4 127.0.0.5 127.0.0.1 1 2\r\n', True),
                                 (b'PROXY TCP6 ::1 ::1 1 2\r\n', True),
                                 (b'PROXY TCP6 2001:db8::1 ::1 1 2\r\n', False),
                                 (b'PROXY UNKNOWN\r\n', False), (b'', False)):
            conn = raw.dial(host='127.0.0.1', port=node.port)
            for octet in header:
                conn.send(bytes([octet]))
            equal(log_in(conn), admitted, 'the login after %r' % header)
        node.await_log('no PROXY header, which proxy_protocol = true requires')


@case(only=HAVE)
def without_the_setting_a_header_is_refused():
    with Configured() as node:
        conn = raw.dial(host='127.0.0.1', port=node.port)
        conn.send(b'PROXY TCP4 127.0.0.5 127.0.0.1 1 2\r\n')
        equal(conn.rest(), raw.HEADER, 'the answer')


raw.run_cases()
