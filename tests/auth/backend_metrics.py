#!/usr/bin/python3
"""The Prometheus metrics of the LDAP, HTTP and OAuth 2 back ends."""
import concurrent.futures
import re
import sys
import tempfile
import urllib.request

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from support.auth import basic, chain, connect, reply_code, request
from support.bridging import Ringtail
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.directory import Directory, password_of, query_settings
from support.ports import free_ports
from support.web_backend import WebBackend


def measured_node(arguments, settings):
    node = Ringtail(arguments, settings=settings)
    node.metrics, = free_ports(node.addresses.values(), 1)
    with open(node.path('cluster.conf'), 'a', encoding='utf-8') as out:
        out.write(f'prometheus.tcp.port = {node.metrics}\n')
    return node


def samples(node, family):
    """Those that are not 0, by their labels' values."""
    url = f'http://{node.addresses[1]}:{node.metrics}/metrics'
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as reply:
        found = re.findall(rf'^ringtail_auth_backend_{family}{{(.*)}} (\S+)$',
                           reply.read().decode(), re.MULTILINE)
    return {' '.join(re.findall('"(.*?)"', labels)): float(value)
            for labels, value in found if float(value)}


def requests_are_counted_by_back_end_kind_and_result(arguments):
    key = ec.generate_private_key(ec.SECP256R1())
    token = jwt.encode({'sub': 'app', 'aud': 'r', 'scope': 'r.tag:management'}, key, 'ES256',
                       {'kid': 'k'})
    with tempfile.NamedTemporaryFile() as pem, Directory() as directory, \
            WebBackend(lambda *_: (500, '')) as service:
        pem.write(key.public_key().public_bytes(serialization.Encoding.PEM,
                                                serialization.PublicFormat.SubjectPublicKeyInfo))
        pem.flush()
        with measured_node(arguments, (
                chain('ldap', 'http', 'oauth2') + directory.settings() + service.settings() +
                query_settings(topic_access='{constant, false}') +
                f'auth_oauth2.resource_server_id = r\nauth_oauth2.signing_keys.k = {pem.name}\n'
        )) as node:
            with connect(node, 'admin', password_of('admin')) as connection:
                expect(reply_code(connection, lambda on: on.basic_publish('amq.topic', 'k', b'')),
                       403, 'a publish')
            expect(request(node, basic('admin', 'wrong'), 'whoami')[0], 503, 'a wrong password')
            expect(request(node, 'Bearer ' + token, 'whoami')[0], 200, 'a token')
            expect(samples(node, 'requests_total'),
                   {'ldap login allowed': 1, 'ldap vhost allowed': 1, 'ldap resource allowed': 1,
                    'ldap topic denied': 1, 'ldap login denied': 1, 'http login failed': 1,
                    'oauth2 login denied': 1, 'oauth2 login allowed': 1}, 'the requests')
            expect(samples(node, 'request_duration_seconds_count'),
                   {'ldap': 5, 'http': 1, 'oauth2': 2}, 'the timed requests')
            expect(sorted(samples(node, 'request_duration_seconds_sum')),
                   ['http', 'ldap', 'oauth2'], 'the back ends that took time')


def waiting_requests_and_cache_hits_are_shown(arguments):
    with WebBackend(lambda *_: 'allow management') as service, measured_node(arguments, (
            chain('cache') + service.settings() + 'auth_cache.cached_backend = http\n'
            'auth_cache.cache_ttl = 600000\nauth_http.request_timeout = 30000\n')) as node, \
            concurrent.futures.ThreadPoolExecutor(3) as pool:
        def log_in(user):
            return request(node, basic(user, 'p'), 'whoami')[0]
        service.answering.clear()
        statuses = pool.map(log_in, 'abc')
        node.await_that('three requests wait',
                        lambda: samples(node, 'requests_waiting') == {'http': 3})
        service.answering.set()
        expect([*statuses, log_in('a')], [200] * 4, 'the logins')
        expect(samples(node, 'requests_waiting'), {}, 'the waiting requests')
        expect(samples(node, 'cache_hits_total'), {'http': 1}, 'the cache hits')
        expect(samples(node, 'requests_total'), {'http login allowed': 4}, 'the requests')


CASES = [requests_are_counted_by_back_end_kind_and_result,
         waiting_requests_and_cache_hits_are_shown]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
