"""Settings that restrict access, and the log's record of logins and changes."""
import re

from configured import HAVE, Configured, log_in
from support import raw
from support.raw import case, equal

VALIDATOR = 'credential_validator.validation_backend = rabbit_credential_validator_'


@case(only=HAVE)
def validators_refuse_a_password_on_every_path():
    for rule in ('min_password_length\ncredential_validator.min_length = 8',
                 'password_regexp\ncredential_validator.regexp = ^[a-z]+\\d$'):
        with Configured(VALIDATOR + rule) as node:
            weak = {'name': 'app', 'password': 'short', 'tags': ''}
            equal(node.api('PUT', '/users/app', weak)[0], 400, 'a PUT')
            equal(node.api('POST', '/definitions', {'users': [weak]})[0], 400, 'an import')
            assert node.ctl('add_user', 'app', 'short').returncode != 0
            equal(node.api('GET', '/users/app')[0], 404, 'the user')
            node.add_user('app', 'longenough1')
            assert node.ctl('change_password', 'app', 'short').returncode != 0
            node.connect(user='app', password='longenough1').close()


@case(only=HAVE)
def new_passwords_use_the_configured_hash():
    with Configured('password_hashing_module = rabbit_password_hashing_sha512') as node:
        node.add_user('app')
        node.api('POST', '/definitions', {'users': [{'name': 'b', 'password': 'x', 'tags': ''}]})
        equal({user['hashing_algorithm'] for user in node.get('/users')},
              {'rabbit_password_hashing_sha512'}, 'the algorithms')
        node.connect(user='app', password='secret').close()


@case(only=HAVE)
def anonymous_logins_are_those_of_the_configured_user():
    for setting, admitted in (('', True), ('anonymous_login_user = none', False),
                              ('anonymous_login_pass = wrong', False)):
        with Configured('auth_mechanisms.1 = ANONYMOUS\n' + setting) as node:
            equal(log_in(raw.dial(host='127.0.0.1', port=node.port), 'ANONYMOUS', ''), admitted,
                  'the login with "%s"' % setting)


@case(only=HAVE)
def metrics_can_need_a_monitor():
    with Configured('prometheus.authentication.enabled = true') as node:
        node.add_user('app', tags='management')
        node.add_user('watcher', tags='monitoring')
        for user, status in ((None, 401), (('app', 'secret'), 401), (('watcher', 'secret'), 200)):
            equal(node.metrics(user)[0], status, 'the status for %s' % (user,))


@case(only=HAVE)
def restrictions_bind_the_api_but_not_the_local_operator():
    with Configured('management.restrictions.operator_policy_changes.disabled = true\n'
                    'management.restrictions.quorum_queue_replica_operations.disabled = true\n'
                    'management.hsts.policy = max-age=60') as node:
        policy = {'pattern': '.*', 'definition': {'max-length': 1}}
        status, _, headers = node.api('PUT', '/operator-policies/%2F/p', policy)
        equal((status, headers['Strict-Transport-Security']), (405, 'max-age=60'), 'a PUT')
        imported = {'vhost': '/', 'name': 'p', 'component': 'operator_policy', 'value': policy}
        equal(node.api('POST', '/definitions', {'parameters': [imported]})[0], 400, 'an import')
        equal(node.api('PUT', '/parameters/operator_policy/%2F/p', {'value': policy})[0] >= 400,
              True, 'the refusal of a parameter')
        equal(node.api('DELETE', '/queues/quorum/replicas/on/n/shrink')[0], 405, 'a shrink')
        equal(node.get('/operator-policies'), [], 'the policies')
        equal(node.ctl('set_operator_policy', 'p', '.*', '{"max-length":1}').returncode, 0, 'ctl')


@case(only=HAVE)
def the_cluster_port_can_have_an_address_of_its_own():
    with Configured('distribution.listener.interface = 127.0.0.7') as node:
        equal(re.findall(r'other nodes on (\S+):', node.log()), ['127.0.0.7'], 'the addresses')


@case(only=HAVE)
def logins_and_changes_are_logged_with_their_actor():
    with Configured() as node:
        node.add_user('eve', 'never-logged', 'administrator')
        conn = raw.dial(host='127.0.0.1', port=node.port)
        assert log_in(conn, response=raw.plain('eve', 'never-logged'),
                      properties={'connection_name': 'billing\nforged'})
        node.ctl('add_vhost', 'shop')
        node.api('DELETE', '/vhosts/shop', user=('eve', 'never-logged'))
        for line in ("user 'guest' from 127.0.0.1: PUT /api/users/eve (201): tags [administrator]",
                     "user 'eve' may configure '.*'",
                     "logged in with PLAIN (user 'eve', vhost '/', name 'billing?forged')",
                     'the local operator: PUT /api/vhosts/shop (201)',
                     "user 'eve' from 127.0.0.1: DELETE /api/vhosts/shop (204)"):
            node.await_log(line)
        assert 'never-logged' not in node.log()


raw.run_cases()
