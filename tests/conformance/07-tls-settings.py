"""The TLS settings, on every kind of listener: each keeps someone out."""
import contextlib
import http.client
import ssl

from configured import HAVE, Configured, log_in, request, until
from support import raw
from support.authority import Authority
from support.node import free_port
from support.raw import case, equal

PREFIXES = ('ssl_options', 'management.ssl', 'prometheus.ssl')
VERIFY = ('verify = verify_peer', 'fail_if_no_peer_cert = true')
PKI = Authority()
PKI.issue('upper', 'ca')
PKI.issue('lower', 'upper')
PKI.issue('deep', 'lower', 'DNS:deep.test')
PKI.issue('revoked', 'ca', 'DNS:revoked.test')
PKI.issue('client', 'ca', 'DNS:one.test,email:a@example.test,DNS:two.test,IP:192.0.2.7,'
          'URI:urn:app,otherName:1.2.3.4;UTF8:other')


def tls_connection(port, context):
    conn = raw.dial(host='127.0.0.1', port=port)
    conn.socket = context.wrap_socket(conn.socket, server_hostname='localhost')
    return conn


def serves_https(port, context):
    try:
        return request(http.client.HTTPSConnection('localhost', port, context=context),
                       'GET', '/')[0] < 500
    except (OSError, http.client.HTTPException):
        return False


@contextlib.contextmanager
def listeners(*settings):
    """Yields a function that says, for each listener, whether a client gets in."""
    amqp, management, metrics = ports = [free_port() for _ in PREFIXES]
    config = ('listeners.ssl.default = 127.0.0.1:%d\nmanagement.ssl.port = %d\n'
              'prometheus.ssl.port = %d\n' % tuple(ports))

    def admits(context):
        try:
            by_amqp = log_in(tls_connection(amqp, context))
        except OSError:
            by_amqp = False
        return [by_amqp, serves_https(management, context), serves_https(metrics, context)]
    with Configured(config + ''.join(PKI.settings(prefix, *settings) for prefix in PREFIXES)):
        yield admits


ALL, NONE = [True] * 3, [False] * 3


def tls12(ciphers='DEFAULT'):
    context = PKI.client()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(ciphers)
    return context


@case(only=HAVE)
def a_later_versions_line_replaces_an_earlier_one():
    with listeners('versions.1 = tlsv1.2', 'versions.1 = tlsv1.3') as admits:
        equal(admits(PKI.client()), ALL, 'TLS 1.3')
        equal(admits(tls12()), NONE, 'TLS 1.2')


@case(only=HAVE)
def ciphers_by_either_name_beside_unavailable_ones():
    with listeners('ciphers.1 = ECDH-RSA-AES128-GCM-SHA256',
                   'ciphers.2 = TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384') as admits:
        equal(admits(tls12('ECDHE-ECDSA-AES256-GCM-SHA384')), ALL, 'a listed cipher')
        equal(admits(tls12('ECDHE-ECDSA-AES128-GCM-SHA256')), NONE, 'another cipher')


@case(only=HAVE)
def verification_and_depth():
    with listeners(*VERIFY) as admits:
        equal(admits(PKI.client('deep')), ALL, 'two intermediates')
        equal(admits(PKI.client()), NONE, 'no certificate')
    with listeners(*VERIFY, 'depth = 1') as admits:
        equal(admits(PKI.client('client')), ALL, 'no intermediate')
        equal(admits(PKI.client('deep')), NONE, 'two intermediates')


def revocation(mode, directory):
    return listeners(*VERIFY, 'crl_check = ' + mode, 'crl_sources.0 = dir',
                     'crl_sources.0.path = ' + directory)


@case(only=HAVE)
def revoked_certificates_are_refused():
    lists = PKI.revoke('ca', 'some', 'revoked')
    for mode, without_list in (('true', NONE), ('peer', NONE), ('best_effort', ALL)):
        with revocation(mode, lists) as admits:
            equal(admits(PKI.client('client')), ALL, mode + ': a good certificate')
            equal(admits(PKI.client('revoked')), NONE, mode + ': a revoked one')
            equal(admits(PKI.client('deep')), without_list, mode + ': an issuer without a list')


@case(only=HAVE)
def a_revoked_intermediate_counts_unless_only_the_peer_is_checked():
    PKI.revoke('ca', 'chain')
    PKI.revoke('lower', 'chain')
    lists = PKI.revoke('upper', 'chain', 'lower')
    for mode, admitted in (('true', NONE), ('best_effort', NONE), ('peer', ALL)):
        with revocation(mode, lists) as admits:
            equal(admits(PKI.client('deep')), admitted, mode)


@case(only=HAVE)
def a_new_list_counts_without_a_restart():
    with revocation('true', PKI.revoke('ca', 'changing')) as admits:
        equal(admits(PKI.client('revoked')), ALL, 'before')
        PKI.revoke('ca', 'changing', 'revoked')
        until('the list is read', lambda: admits(PKI.client('revoked')) == NONE)


@case(only=HAVE)
def the_chosen_alternative_name_is_the_user():
    for kind, index, name in (('dns', 1, 'two.test'), ('email', 0, 'a@example.test'),
                              ('ip', 0, '192.0.2.7'), ('uri', 0, 'urn:app'),
                              ('other_name', 0, 'other'), ('dns', 2, None)):
        port = free_port()
        config = ('listeners.ssl.default = %d\nauth_mechanisms.1 = EXTERNAL\n'
                  'ssl_cert_login_from = subject_alternative_name\nssl_cert_login_san_type = %s\n'
                  'ssl_cert_login_san_index = %d\n' % (port, kind, index))
        with Configured(config + PKI.settings('ssl_options', *VERIFY)) as node:
            for user in {'one.test', name or 'two.test'}:
                node.add_user(user)
            admitted = log_in(tls_connection(port, PKI.client('client')), 'EXTERNAL', '')
            equal(admitted, name is not None, 'the login by %s %d' % (kind, index))
            if name:
                node.await_log("logged in with EXTERNAL (user '%s', vhost '/')" % name)


@case(only=HAVE)
def the_older_listener_keys_serve_https():
    port = free_port()
    config = 'management.listener.port = %d\nmanagement.listener.ssl = true\n' % port
    with Configured(config + PKI.settings('management.listener.ssl_opts', *VERIFY)):
        equal(serves_https(port, PKI.client('client')), True, 'with a certificate')
        equal(serves_https(port, PKI.client()), False, 'without one')


raw.run_cases()
