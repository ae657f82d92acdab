"""A node of its own with a given configuration, for the scripts that test settings."""
import base64
import http.client
import json
import os
import re
import subprocess
from urllib.parse import urlsplit

from support import raw
from support.node import Node
from support.waiting import await_true

HAVE = 'ringtail' if raw.BINARY else 'no program'
GUEST = ('guest', 'guest')


def until(what, condition):
    await_true(condition, 4 * raw.DEADLINE, 'timed out: ' + what)


def request(connection, method, path, body=None, user=GUEST):
    """(status, the body as JSON if it is that, headers)."""
    headers = {'Content-Type': 'application/json'}
    if user:
        headers['Authorization'] = 'Basic ' + base64.b64encode(':'.join(user).encode()).decode()
    connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers)
    response = connection.getresponse()
    data = response.read()
    connection.close()
    return response.status, json.loads(data) if data[:1] in (b'{', b'[') else data, response.headers


class Configured(Node):
    def __init__(self, config='', *flags):
        super().__init__(raw.BINARY, '--shards', '3', *flags, config=config, slow=raw.SLOW)
        self.data_dir = os.path.dirname(self.log_path)

    def wait_accepting(self):
        self.http_port = urlsplit(self.management_url()).port
        assert self.http_port, self.log()[-1500:]

    def api(self, method, path, body=None, user=GUEST):
        connection = http.client.HTTPConnection('127.0.0.1', self.http_port,
                                                timeout=12 * raw.DEADLINE)
        return request(connection, method, '/api' + path, body, user)

    def get(self, path):
        status, body, _ = self.api('GET', path)
        raw.equal(status, 200, 'the status of ' + path)
        return body

    def add_user(self, name, password='secret', tags=''):
        assert self.api('PUT', '/users/' + name, {'password': password, 'tags': tags})[0] < 300
        everything = dict.fromkeys(('configure', 'write', 'read'), '.*')
        assert self.api('PUT', '/permissions/%2F/' + name, everything)[0] < 300

    def ctl(self, *words):
        program = os.path.join(os.path.dirname(raw.BINARY), 'ringtailctl')
        return subprocess.run([program, '--data-dir', self.data_dir, *words], text=True,
                              capture_output=True, check=False)

    def connect(self, **options):
        return raw.connect(host='127.0.0.1', port=self.port, **options)

    def metrics(self, user=None):
        port = int(re.search(r'metrics on 127.0.0.1:(\d+)', self.log())[1])
        return request(http.client.HTTPConnection('127.0.0.1', port), 'GET', '/metrics', user=user)

    def await_metric(self, line):
        until(line, lambda: line.encode() in self.metrics()[1].splitlines())

    def await_log(self, text):
        until('"%s" in the log' % text, lambda: text in self.log())


def log_in(conn, mechanism='PLAIN', response=None, properties=None):
    """Opens the connection and channel 1. False: the client is refused."""
    try:
        conn.send(raw.HEADER)
        conn.start = conn.expect('connection.start', 0)
        conn.method(0, 'connection.start-ok', mechanism=mechanism, locale='en_US',
                    client_properties={'capabilities': raw.CAPABILITIES, **(properties or {})},
                    response=raw.plain(*GUEST) if response is None else response)
        tune = conn.read()
    except raw.Eof:
        return False
    if tune.name != 'connection.tune':
        return False
    conn.method(0, 'connection.tune-ok', channel_max=tune.channel_max, frame_max=tune.frame_max)
    conn.method(0, 'connection.open', virtual_host='/')
    conn.expect('connection.open-ok', 0)
    conn.open_channel(1)
    return True
