"""What an operator sees of a standby and may do with it: commands, routes and metrics."""
# run_all: needs="ringtail ringtailctl ringtail-perf"

import json
import re
import urllib.request

import pika
import pytest

from support.bridging import channel_of, put_shovel
from support.http_api import Refused
from support.migrating import add_user
from support.mqtt_wire import Mqtt
from support.paths import TESTS
from support.ports import free_ports
from support.replicated import QUORUM
from support.sites import STANDBY, Site, now_ms
from support.stomp_wire import Stomp

MIB = 1 << 20
LINK_LOGIN = 'link:link-secret'
# Requests that a standby must accept. The last two would end the test.
SITE_LOCAL = '''
    POST queues/{vhost}/{queue}/acknowledge-loss
    POST queues/{vhost}/{queue}/actions
    POST queues/{vhost}/{queue}/promote
    POST queues/quorum/{vhost}/{queue}/replicas/add
    DELETE queues/quorum/{vhost}/{queue}/replicas/delete
    DELETE queues/{vhost}/{queue}/moves/{id}
    DELETE deleted-queues/{vhost}/{queue}/{id}
    POST vhosts/{vhost}/deletion/protection
    DELETE vhosts/{vhost}/deletion/protection
    POST vhosts/{vhost}/start/{node}
    PUT standby/{vhost}
    DELETE standby/{vhost}
    POST standby/{vhost}/resume
    POST standby/{vhost}/promote
    DELETE vhosts/{vhost}'''.strip().split('\n    ')


class Watched(Site):
    """One node with metrics, MQTT and STOMP."""

    def __init__(self, arguments, name, settings=''):
        super().__init__(arguments, name, settings=settings)
        self.prometheus, self.mqtt, self.stomp = free_ports(self.addresses.values(), 3)
        self.add_settings(f'prometheus.tcp.port = {self.prometheus}\n'
                          f'mqtt.listeners.tcp.default = {self.mqtt}\n'
                          f'stomp.listeners.tcp.default = {self.stomp}\n')

    def metrics(self):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f'http://{self.addresses[1]}:{self.prometheus}/metrics') as reply:
            lines = reply.read().decode().splitlines()
        samples = (line.rpartition(' ') for line in lines if not line.startswith('#'))
        return {name: float(value) for name, _, value in samples}

    def gauge(self, name):
        return self.metrics().get(f'ringtail_standby_{name}{{vhost="/"}}')

    def error_of(self, method, path, body=None, login='guest:guest'):
        try:
            self.api(method, path, body, login=login)
        except Refused as refused:
            return str(refused)
        return ''


@pytest.fixture
def east(arguments):
    with Watched(arguments, 'east', 'vm_memory_high_watermark.absolute = 128MiB\n') as site:
        add_user(site, *LINK_LOGIN.split(':'), 'administrator', [])
        site.declare(1, 'orders', QUORUM)
        site.publish(1, 'orders', range(5))
        yield site


@pytest.fixture
def unpaired(arguments):
    with Watched(arguments, 'west', 'vhost_max = 2\n') as site:
        yield site


@pytest.fixture
def west(east, unpaired):
    unpaired.follow(east.uri(login=LINK_LOGIN))
    unpaired.await_complete()
    return unpaired


def test_invalid_requests_change_nothing(east, unpaired):
    uri = east.uri(login=LINK_LOGIN)
    anywhere = uri.removesuffix('/%2F')
    unpaired.api('PUT', 'vhosts/used')
    unpaired.api('PUT', 'queues/used/q', {})
    for method, path, body, reason in (
            ('PUT', STANDBY, {}, 'uris must be a list'),
            ('PUT', STANDBY, {'uris': uri}, 'uris must be a list'),
            ('PUT', STANDBY, {'uris': []}, 'uris must be a list'),
            ('PUT', STANDBY, {'uris': [uri, 1]}, 'uris must be a list'),
            ('PUT', STANDBY, {'uris': [f'{uri} {uri}']}, 'uris must be a list'),
            ('PUT', STANDBY, {'uris': [uri, '']}, 'must begin with amqp://'),
            ('PUT', STANDBY, {'uris': [uri], 'force': True}, "unknown key 'force'"),
            ('PUT', STANDBY, {'uris': [uri] * 100}, 'the limit is 4096'),
            ('PUT', STANDBY, {'uris': [anywhere + '/other']}, 'both sites must use the name'),
            ('PUT', 'standby/used', {'uris': [anywhere]}, 'has 1 queues'),
            ('PUT', 'standby/third', {'uris': [anywhere]}, 'vhost_limit_exceeded'),
            ('PUT', 'standby/' + 'v' * 256, {'uris': [anywhere]}, 'has 256 bytes'),
            ('PUT', 'standby/%FF', {'uris': [anywhere]}, 'UTF-8'),
            ('POST', STANDBY + '/promote', {'forced': True}, "unknown key 'forced'"),
            ('POST', STANDBY + '/promote', {'force': 1}, 'not_boolean'),
            ('POST', STANDBY + '/promote', {}, 'is not paired'),
            ('POST', STANDBY + '/resume', {'replace': 'yes'}, 'not_boolean'),
            ('DELETE', 'standby/absent', None, 'does not exist')):
        error = unpaired.error_of(method, path, body)
        assert ': 400 ' in error and reason in error and 'link-secret' not in error
    assert unpaired.api('GET', 'standby') == []
    assert 'is not paired' in unpaired.ctl(1, 'standby_status', '-p', '/', code=65)


def test_the_commands_lead_through_a_pairing(east, unpaired):
    west = unpaired
    refused = west.ctl(1, 'start_standby', east.uri(login='link:wrong-secret'), code=69)
    assert 'ACCESS_REFUSED' in refused and 'unencrypted' in refused
    assert [west.gauge(name) for name in ('error', 'complete_timestamp_seconds', 'lag_seconds')
            ] == [1, 0, None]
    assert 'Other site: east' in west.ctl(1, 'start_standby', east.uri(login=LINK_LOGIN))
    complete_ms = west.await_complete()['complete_up_to_ms']
    assert complete_ms <= west.gauge('complete_timestamp_seconds') * 1000 + 1 <= now_ms()
    assert west.metrics()['ringtail_standby_state{vhost="/",state="standby"}'] == 1
    assert (west.gauge('error'), west.gauge('halted'), west.gauge('exempt_queues')) == (0, 0, 0)
    assert re.search(r'complete up to 2\S+Z \(.* ago\)', west.ctl(1, 'standby_status'))

    assert 'at the standby' in east.ctl(1, 'promote_standby', code=65)
    assert 'is the primary' in west.ctl(1, 'promote_standby')
    assert west.refusal() == ''
    west.publish(1, 'orders', [5])
    east.await_complete()
    assert 'Nothing was changed' in east.ctl(1, 'promote_standby', '--force', code=64)
    assert east.status()['state'] == 'standby'
    assert 'may be missing' in east.ctl(1, 'promote_standby', '--force', '--yes')

    west.await_status(state='superseded')
    assert west.gauge('halted') == 1
    assert 'resume_standby --replace' in west.ctl(1, 'standby_status')
    west.ctl(1, 'resume_standby', code=65)
    assert 'Streams are lost' in west.ctl(1, 'resume_standby', '--replace', code=64)
    west.ctl(1, 'resume_standby', '--replace', '--yes')
    west.await_complete()
    west.await_lengths({'orders': 6})

    east.ctl(1, 'stop_standby')
    west.await_status(halt='no longer knows this pairing')
    assert west.gauge('halted') == 1
    assert 'Halted: ' in west.ctl(1, 'resume_standby', code=69)
    shown = [refused, west.log(1), east.log(1), west.ctl(1, 'report'),
             *(json.dumps(west.api('GET', path)) for path in ('standby', 'definitions', 'vhosts'))]
    assert f'PUT /api/{STANDBY} (204): connects to amqp://{east.addresses[1]}' in west.log(1)
    assert not any('-secret' in text for text in shown)


def test_a_standby_refuses_every_route_that_would_change_it(west):
    reference = (TESTS.parent / 'docs/reference/http-api.md').read_text(encoding='utf-8')
    routes = [f'{method} {path}' for method, path in
              re.findall(r'^- `([A-Z]+) /api/(\S*\{vhost\}\S*)`', reference, re.MULTILINE)]
    assert len(routes) > 100 and set(SITE_LOCAL) < set(routes)
    before = west.api('GET', 'definitions/%2F')
    for route in (one for one in routes if one not in SITE_LOCAL[-2:]):
        method, path = re.sub(r'\{\w+\}', 'orders', route.replace('{vhost}', '%2F')).split()
        reads = method == 'GET' and 'aliveness' not in path
        try:
            error = west.error_of(method, path)
        except ValueError:  # a binary page of a backup
            error = ''
        assert ('vhost_not_serving' in error) == (not reads and route not in SITE_LOCAL), route
    assert west.api('GET', 'definitions/%2F') == before
    assert len(west.api('GET', 'queues/%2F/orders/messages')['messages']) == 5
    assert 'its role is standby' in west.ctl(1, 'purge_queue', 'orders', code=69)
    west.ctl(1, 'backup', west.path('backup'))

    add_user(west, 'stranger', 'word', 'policymaker', [])
    assert ': 401 ' in west.error_of('PUT', 'parameters/shovel/%2F/s', {}, 'stranger:word')
    west.api('DELETE', 'vhosts/%2F')
    assert west.api('GET', 'standby') == []


def test_an_import_skips_only_the_standby(west):
    definitions = {
        'vhosts': [{'name': '/', 'description': 'changed'}, {'name': 'local'}],
        'queues': [{'vhost': vhost, 'name': 'new', 'durable': True} for vhost in ('/', 'local')],
        'policies': [{'vhost': '/', 'name': 'p', 'pattern': '', 'definition': {'max-length': 1}}]}
    assert west.error_of('POST', 'definitions', definitions).count('its role is standby') == 1
    assert [(row['vhost'], row['name']) for row in west.api('GET', 'queues')] == [
        ('/', 'orders'), ('local', 'new')]
    assert west.api('GET', 'policies') == []
    assert west.api('GET', 'vhosts/%2F')['description'] != 'changed'


def test_a_standby_raises_no_false_alarm_and_tells_clients_why(east, west):
    east.declare(1, 'idle')
    put_shovel(east, 'mover', src_queue='idle', dest_queue='orders', src_predeclared=True)
    problems = 'flow-problems?stalled_after=1'
    east.await_that('the primary reports the backlog', lambda: east.api('GET', problems)['queues'])
    stalled_ms = west.await_complete()['complete_up_to_ms'] + 2000
    west.await_status(complete_up_to_ms=lambda time_ms: time_ms > stalled_ms)
    assert west.api('GET', problems)['queues'] == []
    assert west.api('GET', 'queues/%2F/orders/explanation')['cause'] == 'standby'
    assert [row['state'] for row in west.api('GET', 'shovels')] == ['paused']
    assert west.metrics()['ringtail_bridges_stalled'] == 0
    for check in 'queues', 'virtual-hosts', 'ready-to-serve-clients', 'alarms':
        assert west.api('GET', 'health/checks/' + check)['status'] == 'ok'

    address = west.addresses[1]
    with Mqtt((address, west.mqtt), login=('guest', 'guest'), code=0x88) as client:
        assert b'its role is standby' in client.connack
    with Mqtt((address, west.mqtt), 'old', version=4, login=('guest', 'guest'), code=3):
        pass
    with Stomp((address, west.stomp), login='guest', passcode='guest') as client:
        assert b'its role is standby' in client.connected.body


def test_a_switch_ends_a_move_and_says_so(east, west):
    """The move would take many times as long as the switch."""
    for name in 'source', 'destination':
        east.declare(1, name)
    east.backlog(1, 'source', 400_000, 20, '--persistent')
    west.await_complete(60)
    move = east.api('POST', 'queues/%2F/source/move', {'destination': 'destination'})
    west.promote(seconds=60)
    path = f'queues/%2F/source/moves/{move["id"]}'
    east.await_that('the move ends', lambda: east.api('GET', path)['ended_at'])
    assert 'serves no clients at this site' in east.api('GET', path)['error']
    west.await_that('every message is there', lambda: sum(west.lengths().values()) >= 400_005)


def test_a_frozen_standby_takes_only_its_budget_of_the_primarys_memory(east, west):
    """The budget is 16 MiB, and so is the window of the catch-up."""
    body = b'.' * (MIB // 4)
    east.declare(1, 'busy')
    west.await_complete()
    west.freeze(1)
    with channel_of(east) as channel:
        channel.confirm_delivery()
        for number in range(400):
            channel.basic_publish('', 'busy', body, pika.BasicProperties(delivery_mode=2))
            if number < 300:
                assert channel.basic_get('busy', auto_ack=True)[2] == body
            if number == 299:
                assert east.metrics()['ringtail_counted_memory_bytes'] < 32 * MIB
    west.thaw(1)
    west.await_complete(60)
    west.await_lengths({'orders': 5, 'busy': 100})
