"""A private OpenLDAP server with a few users and groups."""

import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time

from support.checks import Wrong
from support.ldap_relay import BIND, element, operation_of, read_message
from support.ports import free_ports
from support.waiting import wait

BASE = 'dc=example,dc=org'
PEOPLE = 'ou=people,' + BASE
GROUPS = 'ou=groups,' + BASE
SERVICE = 'cn=broker,' + BASE
ROOT = 'cn=root,' + BASE
# Each user's relative DN and departments.
USERS = {'admin': ('admin', []), 'writer': ('writer', ['sales', 'shop']), 'reader': ('reader', []),
         'nested': ('nested', []), 'outsider': ('outsider', ['sales']),
         'o,dd+(n*me)': (r'o\,dd\+(n*me)', []), 'jürgen': ('jürgen', [])}
MEMBERS = {'admins': ['uid=admin'], 'writers': ['uid=writer', 'uid=jürgen', 'cn=team'],
           'readers': ['uid=reader', 'uid=writer', r'uid=o\,dd\+(n*me)'],
           'team': ['uid=nested', 'cn=writers'], 'topic-eu': ['uid=writer']}


def password_of(user):
    return f'Pw-{len(user)}{user[:2]}-&=+ ü'


def group_entry(name, *members):
    return '\n'.join([f'dn: cn={name},{GROUPS}', 'objectClass: groupOfNames', f'cn: {name}',
                      *(f'member: {one},{GROUPS if one.startswith("cn") else PEOPLE}'
                        for one in members)])


def entries():
    yield f'dn: {BASE}\nobjectClass: domain\ndc: example'
    for unit in 'people', 'groups':
        yield f'dn: ou={unit},{BASE}\nobjectClass: organizationalUnit\nou: {unit}'
    yield f'dn: {SERVICE}\nobjectClass: person\ncn: broker\nsn: broker\nuserPassword: Service-Pw'
    for user, (rdn, departments) in USERS.items():
        yield '\n'.join([f'dn: uid={rdn},{PEOPLE}', 'objectClass: inetOrgPerson', f'uid: {user}',
                         f'cn: {user}', 'sn: same', f'userPassword: {password_of(user)}',
                         *(f'departmentNumber: {one}' for one in departments)])
    for group, members in MEMBERS.items():
        yield group_entry(group, *members)


class Directory:
    """Like many real ones, it takes a name without a password for an anonymous login.

    With `authority` it speaks StartTLS on `port` and TLS on `tls_port`, as `certificate`.
    `more` has global settings, `database` those of the database, and `extra` further entries.
    """

    def __init__(self, authority=None, certificate='server', more='', database='', extra=()):
        self.folder = tempfile.TemporaryDirectory(prefix='ringtail-ldap-')
        self.port, self.tls_port = free_ports(['127.0.0.1'], 2)
        self.urls = f'ldap://127.0.0.1:{self.port}'
        lines = [*(f'include /etc/ldap/schema/{name}.schema'
                   for name in ('core', 'cosine', 'inetorgperson')), 'allow bind_anon_dn', more]
        if authority:
            self.urls += f' ldaps://127.0.0.1:{self.tls_port}'
            lines += ['TLSCertificateFile ' + authority.path(certificate + '.pem'),
                      'TLSCertificateKeyFile ' + authority.path(certificate + '.key'),
                      'TLSCACertificateFile ' + authority.path('ca.pem')]
        lines += ['modulepath /usr/lib/ldap', 'moduleload back_mdb', 'database mdb', 'dbnosync',
                  f'suffix {BASE}', f'directory {self.folder.name}', f'rootdn {ROOT}',
                  'rootpw Root-Pw', database]
        self.config = pathlib.Path(self.folder.name, 'slapd.conf')
        self.config.write_text('\n'.join(lines) + '\n', encoding='utf-8')
        subprocess.run(['/usr/sbin/slapadd', '-q', '-f', self.config], check=True,
                       input='\n\n'.join([*entries(), *extra]).encode() + b'\n')

    def start(self):
        self.process = subprocess.Popen(
            ['/usr/sbin/slapd', '-d', '0', '-f', self.config, '-h', self.urls],
            stdin=subprocess.DEVNULL)
        deadline = time.monotonic() + 30
        while self.process.poll() is None and time.monotonic() < deadline:
            with socket.socket() as probe:
                if probe.connect_ex(('127.0.0.1', self.port)) == 0:
                    return
            wait(0.02)
        self.stop()
        raise Wrong('slapd does not start')

    def stop(self):
        self.process.kill()
        self.process.wait()

    def freeze(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def set_password(self, dn, password):
        """By the operation of RFC 3062, so connections to the server stay open."""
        bind = element(BIND, element(2, b'\3'), element(4, ROOT), element(0x80, 'Root-Pw'))
        change = element(0x77, element(0x80, '1.3.6.1.4.1.4203.1.11.1'),
                         element(0x81, element(0x30, element(0x80, dn), element(0x82, password))))
        with socket.create_connection(('127.0.0.1', self.port), 30) as server, \
                server.makefile('rb') as stream:
            for number, operation in enumerate((bind, change), 1):
                server.sendall(element(0x30, element(2, bytes([number])), operation))
                _, result = operation_of(read_message(stream))
                if result[0] != b'\0':
                    raise Wrong(f'the password of {dn} cannot be set: {result}')

    def settings(self, port=None):
        return (f'auth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {port or self.port}\n'
                f'auth_ldap.user_dn_pattern = uid=${{username}},{PEOPLE}\n')

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()
        self.folder.cleanup()


def account(key):
    return f'auth_ldap.{key}.user_dn = {SERVICE}\nauth_ldap.{key}.password = Service-Pw\n'


def query_settings(**queries):
    return ''.join(f"auth_ldap.queries.{key} = '''\n{text}\n'''\n" for key, text in queries.items())
