#!/usr/bin/python3
"""A table of users and operations for each back end, against RabbitMQ's verdicts.

  tests/auth/verdicts.py --broker-binary build/ringtail [--record RABBITMQ_DIRECTORY]

--record asks that RabbitMQ (4.2.5) instead, and rewrites recorded/.
"""
import concurrent.futures
import contextlib
import json
import pathlib
import sys
import time

import jwt
import pika
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from support.auth import REFUSALS, basic, chain, connect, logs_in, reply_code, request
from support.bridging import Ringtail, add_vhost
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.directory import GROUPS, PEOPLE, Directory, account, password_of, query_settings
from support.issuer import EVERYTHING, Issuer
from support.rabbitmq_cluster import RabbitCluster
from support.web_backend import WebBackend

RECORDED = pathlib.Path(__file__).with_name('recorded')
PLUGINS = [f'rabbitmq_auth_backend_{name}' for name in ('ldap', 'oauth2', 'http', 'cache')]
DEAD_LETTERS = {'x-dead-letter-exchange': 'other.x'}


def publish(exchange, key, **properties):
    return lambda on: on.basic_publish(exchange, key, b'x', pika.BasicProperties(**properties))


OPERATIONS = {
    'declare app.q': lambda on: on.queue_declare('app.q', durable=True),
    'declare other.q': lambda on: on.queue_declare('other.q', durable=True),
    'declare own-writer': lambda on: on.queue_declare('own-writer', durable=True),
    'declare unnamed': lambda on: on.queue_declare('', exclusive=True),
    'declare with dlx': lambda on: on.queue_declare('app.dl', durable=True, arguments=DEAD_LETTERS),
    'declare passively': lambda on: on.queue_declare('other.q', passive=True),
    'declare app.x': lambda on: on.exchange_declare('app.x', 'direct', durable=True),
    'delete app.gone': lambda on: on.exchange_delete('app.gone'),
    'publish default': publish('', 'nowhere'),
    'publish app.x': publish('app.x', 'k'),
    'publish other.x': publish('other.x', 'k'),
    'publish topic eu': publish('app.topic', 'eu'),
    'publish topic us': publish('app.topic', 'us'),
    'publish as another': publish('app.x', 'k', user_id='another'),
    'get app.q': lambda on: on.basic_get('app.q'),
    'consume other.q': lambda on: on.basic_consume('other.q', print),
    'purge app.q': lambda on: on.queue_purge('app.q'),
    'bind direct': lambda on: on.queue_bind('app.q', 'app.x', 'unused'),
    'bind topic eu': lambda on: on.queue_bind('app.q', 'app.topic', 'eu'),
    'bind topic all': lambda on: on.queue_bind('app.q', 'app.topic', '#'),
}
REQUESTS = [
    ('GET', 'nodes', None), ('GET', 'users', None), ('GET', 'queues/shop', None),
    ('PUT', 'queues/%2F/app.q', {'durable': True}),
    ('PUT', 'queues/%2F/other.q', {'durable': True}),
    ('PUT', 'policies/shop/p', {'pattern': '^none$', 'definition': {'max-length': 1}}),
    ('POST', 'exchanges/%2F/other.x/publish',
     {'properties': {}, 'routing_key': 'k', 'payload': 'x', 'payload_encoding': 'string'}),
    ('POST', 'queues/%2F/app.q/get',
     {'count': 1, 'ackmode': 'ack_requeue_true', 'encoding': 'auto'}),
]


def verdicts_of(broker, user, password):
    found = {'vhost shop': logs_in(broker, user, password, 'shop'), 'vhost /': False}
    with contextlib.suppress(*REFUSALS), connect(broker, user, password) as connection:
        found['vhost /'] = True
        for name, operation in OPERATIONS.items():
            found[name] = reply_code(connection, operation)
            if name == 'declare with dlx':
                broker.api('PUT', 'queues/%2F/app.dl', {'durable': True, 'arguments': DEAD_LETTERS})
                broker.api('DELETE', 'queues/%2F/app.dl')
    login = basic(user, password)
    status, me = request(broker, login, 'whoami')
    found['whoami'] = [me['name'], *sorted(set(me['tags']))] if me else status
    if me:
        found['vhosts'] = [row['name'] for row in request(broker, login, 'vhosts')[1]]
        for method, path, body in REQUESTS:
            found[f'{method} {path}'] = request(broker, login, path, method, body)[0] < 300
    return found


def fill_table(broker, logins):
    add_vhost(broker, 'shop')
    broker.api('PUT', 'users/reader', {'password': 'unused', 'tags': 'management'})
    broker.api('PUT', 'permissions/%2F/reader', {'configure': '^app', 'write': '', 'read': '.*'})
    for queue in 'app.q', 'other.q':
        broker.api('PUT', 'queues/%2F/' + queue, {'durable': True})
    for name, kind in ('app.x', 'direct'), ('other.x', 'direct'), ('app.topic', 'topic'):
        broker.api('PUT', 'exchanges/%2F/' + name, {'type': kind, 'durable': True})
    # A refused login takes a second, so these go together.
    refused = {name: login for name, login in logins.items() if name.startswith('bad')}
    with concurrent.futures.ThreadPoolExecutor(len(refused)) as pool:
        pending = {name: pool.submit(verdicts_of, broker, *one) for name, one in refused.items()}
        return {name: pending[name].result() if name in pending else verdicts_of(broker, *login)
                for name, login in logins.items()}


def compare(arguments, name, settings, logins, queries=None):
    path = RECORDED / f'{name}.json'
    queries = queries or {}
    if arguments.record:
        with RabbitCluster(arguments.record, plugins=PLUGINS, settings=[settings]) as rabbit:
            terms = ', '.join(f'{{{"tag_queries" if key == "tags" else key + "_query"}, {text}}}'
                              for key, text in queries.items())
            pathlib.Path(rabbit.path('advanced.config')).write_text(
                f'[{{rabbitmq_auth_backend_ldap, [{terms}]}}].\n', encoding='utf-8')
            rabbit.boot()
            rows = (f' {json.dumps(user)}: {json.dumps(row)}'
                    for user, row in fill_table(rabbit, logins).items())
            path.write_text('{\n' + ',\n'.join(rows) + '\n}\n', encoding='ascii')
    with Ringtail(arguments, settings=settings + query_settings(**queries)) as node:
        found = fill_table(node, logins)
    wanted = json.loads(path.read_text(encoding='ascii'))
    differences = [f'{user}, {what}: {row.get(what)} instead of {wanted[user].get(what)}'
                   for user, row in found.items() for what in {*row, *wanted[user]}
                   if row.get(what) != wanted[user].get(what)]
    if differences:
        raise Wrong('; '.join(sorted(differences)))


def group(name, test='in_group', more=''):
    return f'{{{test}, "cn={name},{GROUPS}"{more}}}'


WRITERS = group('writers', 'in_group_nested', ', "member"')
QUERIES = {
    'vhost_access': f'''{{'or', [{group('missing')}, {group('admins')},
        {{equals, "${{vhost}}", {{attribute, "${{user_dn}}", "departmentNumber"}}}},
        {{'and', [{{equals, "${{vhost}}", "/"}}, {{'or', [{group('readers')}, {WRITERS}]}}]}}]}}''',
    'resource_access': f'''{{'or', [{group('admins')},
        {{match, {{string, "${{name}}"}}, {{string, "^own-${{username}}$"}}}},
        {{for, [{{permission, configure, {{'and', [{WRITERS}, {{match, "${{name}}", "^a"}}]}}}},
                {{permission, write,
                 {{for, [{{resource, queue, {{constant, true}}}},
                         {{resource, exchange, {{'and', [{WRITERS},
                             {{'not', {{match, "${{name}}", "^other\\\\."}}}}]}}}}]}}}},
                {{permission, read, {group('readers')}}}]}}]}}''',
    'topic_access': f'''{{for, [{{permission, write, {group('topic-${routing_key}')}}},
        {{permission, read, {{exists, "cn=topic-${{routing_key}},{GROUPS}"}}}}]}}''',
    'tags': f'''[{{administrator, {group('admins')}}}, {{impersonator, {group('admins')}}},
        {{policymaker, {group('writers')}}}, {{monitoring, {{'not', {{constant, true}}}}}},
        {{management, {group('readers')}}}]''',
}
LDAP_LOGINS = {**{user: (user, password_of(user))
                  for user in ('admin', 'writer', 'reader', 'nested', 'outsider')},
               'bad password': ('admin', 'wrong'), 'bad empty password': ('admin', ''),
               'bad name': ('nobody', 'x'), 'bad wildcard': ('adm*', password_of('admin'))}


def ldap_by_pattern(arguments):
    with Directory() as directory:
        settings = directory.settings() + f'auth_ldap.group_lookup_base = {GROUPS}\n'
        compare(arguments, 'ldap', chain('internal', 'ldap') + settings, LDAP_LOGINS, QUERIES)


def ldap_by_lookup_with_internal_permissions_and_a_cache(arguments):
    with Directory() as directory:
        settings = (
            'auth_backends.1 = internal\nauth_backends.2.authn = ldap\n'
            'auth_backends.2.authz = internal\nauth_backends.3 = cache\n'
            'auth_cache.cached_backend = ldap\nauth_ldap.servers.1 = 127.0.0.1\n'
            f'auth_ldap.port = {directory.port}\nauth_ldap.dn_lookup_attribute = uid\n'
            f'auth_ldap.dn_lookup_base = {PEOPLE}\nauth_ldap.group_lookup_base = {GROUPS}\n'
            + account('dn_lookup_bind') + account('other_bind'))
        compare(arguments, 'ldap_lookup', settings, LDAP_LOGINS, QUERIES)


def oauth2(arguments):
    stranger = rsa.generate_private_key(65537, 2048).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    claims = {'sub': 'app', 'aud': 'rabbitmq', 'scope': EVERYTHING, 'exp': time.time() + 3600}
    with Issuer(arguments) as issuer:
        issuer.ask('add_key', 'curve', 'ES256')
        scopes = ['rabbitmq.configure:%2F/app.*', 'rabbitmq.write:%2F/app.*/e*',
                  'rabbitmq.read:%2F/app.*', 'rabbitmq.tag:management', 'other.read:*/*']
        tokens = {
            'admin': issuer.token(EVERYTHING + ['rabbitmq.tag:administrator'], 'curve'),
            'limited': issuer.token(scopes, aud=['other', 'rabbitmq'], user_name='named'),
            'scopes in one text': issuer.token(' '.join(scopes)),
            'no routing keys': issuer.token(['rabbitmq.write:*/*', 'rabbitmq.read:*/*']),
            'variables': issuer.token(['rabbitmq.configure:*/own-{sub}',
                                       'rabbitmq.tag:impersonator', 'rabbitmq.write:*/app.x'],
                                      sub='writer'),
            'alias in a nested claim': issuer.token([], access={'roles': ['developer']}),
            'one vhost': issuer.token(['rabbitmq.read:sh*/*', 'rabbitmq.tag:policymaker']),
            'no scopes': issuer.token([]),
            'bad expired': issuer.token(exp=int(time.time()) - 1),
            'bad audience': issuer.token(aud='other'),
            'bad unsigned': jwt.encode(claims, None, 'none', {'kid': 'first'}),
            'bad signature': jwt.encode(claims, stranger, 'RS256', {'kid': 'first'}),
            'bad algorithm': jwt.encode(claims, 's' * 32, 'HS256', {'kid': 'first'}),
            'bad key id': jwt.encode(claims, stranger, 'RS256', {'kid': 'absent'}),
            'bad text': 'a.b.c',
        }
        settings = (
            'auth_oauth2.preferred_username_claims.1 = user_name\n'
            'auth_oauth2.preferred_username_claims.2 = sub\n'
            'auth_oauth2.additional_scopes_key = access.roles\nauth_oauth2.scope_aliases.developer'
            ' = rabbitmq.tag:monitoring rabbitmq.read:*/*/*\n')
        compare(arguments, 'oauth2', chain('internal', 'oauth2') + issuer.settings() + settings,
                {name: ('ignored', token) for name, token in tokens.items()})


def decide(kind, fields):
    user = fields['username']
    if kind == 'user':
        answers = {'admin': 'allow administrator impersonator', 'writer': 'allow policymaker',
                   'a&b=c d': 'ALLOW management', 'plain': 'allow'}
        return answers.get(user, 'deny') if fields['password'] == 'p&w=+ %' else 'deny no'
    allowed = 'administrator' in fields['tags'].split() or {
        'vhost': lambda: fields['vhost'] == '/' or user == 'writer',
        'resource': lambda: fields['name'].startswith('a') and (
            user == 'writer' or (fields['resource'], fields['permission']) == ('queue', 'read')),
        'topic': lambda: fields['routing_key'] == 'eu' and fields['variable_map.username'] == user,
    }[kind]()
    return 'allow' if allowed else 'deny'


def http(arguments):
    logins = {user: (user, 'p&w=+ %')
              for user in ('admin', 'writer', 'a&b=c d', 'plain', 'bad name')}
    with WebBackend(decide) as service:
        compare(arguments, 'http', chain('internal', 'http') + service.settings(),
                {**logins, 'bad password': ('admin', 'wrong')})


CASES = [ldap_by_pattern, ldap_by_lookup_with_internal_permissions_and_a_cache, oauth2, http]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__, lambda p: p.add_argument('--record'))))
