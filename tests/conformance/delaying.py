"""A node of the script's own with an exchange that delays, and what it tells operators."""
import json
import os
import subprocess
import urllib.request
from base64 import b64encode
from urllib.error import HTTPError
from urllib.parse import urlsplit

from lasting import Lasting, durable, publish_all
from support.raw import BINARY, DEADLINE, SLOW, equal, properties

CTL = os.path.join(os.environ.get('CONFORMANCE_BUILD', ''), 'ringtailctl')
OWN = {'lacks': '' if BINARY and os.path.exists(CTL) else 'no binaries are given'}
LONG, SOON = 3600 * 1000, 200


class Delaying(Lasting):
    """A node with the exchange `later` and the queue `q`, which is bound to it."""

    def begin(self, **options):
        conn = self.connect(**options)
        conn.rpc(1, 'exchange.declare', exchange='later', type='x-delayed-message', durable=True,
                 arguments={'x-delayed-type': 'direct'})
        durable(conn, 1, 'q')
        conn.bind(1, 'q', 'later', 'k')
        return conn

    def ask(self, method, path, port=None):
        """(status, the answer's text)"""
        if port is None:
            port, path = urlsplit(self.node.management_url()).port, '/api' + path
        request = urllib.request.Request('http://127.0.0.1:%d%s' % (port, path), method=method)
        request.add_header('Authorization', 'Basic ' + b64encode(b'guest:guest').decode())
        try:
            with urllib.request.urlopen(request, timeout=DEADLINE * 4) as answer:
                return answer.status, answer.read().decode()
        except HTTPError as refusal:
            return refusal.code, refusal.read().decode()

    def get(self, path):
        status, text = self.ask('GET', path)
        equal(status, 200, path)
        return json.loads(text)

    def delayed(self):
        return self.get('/exchanges/%2F/later')['messages_delayed']

    def ctl(self, *words, code=0):
        done = subprocess.run([CTL, '--url', self.node.management_url(), '-q', *words],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=20 * SLOW)
        equal(done.returncode, code, 'exit code of %s, which printed %r' % (words, done.stdout))
        return done.stdout.decode()

    def metrics(self, path):
        port, = {one['port'] for one in self.get('/overview')['listeners']
                 if one['protocol'] == 'http/prometheus'}
        return self.ask('GET', path, port)[1].splitlines()


def delay(conn, count, milliseconds, more=''):
    """Messages 0 to count - 1; milliseconds: of all, or a function of the number."""
    publish_all(conn, 1, [
        ('later', 'k', '%d%s' % (at, more), properties(delivery_mode=2, headers={
            'x-delay': milliseconds(at) if callable(milliseconds) else milliseconds}))
        for at in range(count)])
