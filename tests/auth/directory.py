"""A private OpenLDAP server with a few users and groups."""

import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time

from cluster import Wrong, free_ports, wait

BASE = 'dc=example,dc=org'
PEOPLE = 'ou=people,' + BASE
GROUPS = 'ou=groups,' + BASE
SERVICE = 'cn=broker,' + BASE
# Each user's relative DN and departments.
USERS = {'admin': ('admin', []), 'writer': ('writer', ['sales', 'shop']), 'reader': ('reader', []),
         'nested': ('nested', []), 'outsider': ('outsider', ['sales']),
         'o,dd+(n*me)': (r'o\,dd\+(n*me)', []), 'jürgen': ('jürgen', [])}
MEMBERS = {'admins': ['uid=admin'], 'writers': ['uid=writer', 'uid=jürgen', 'cn=team'],
           'readers': ['uid=reader', 'uid=writer', r'uid=o\,dd\+(n*me)'],
           'team': ['uid=nested', 'cn=writers'], 'topic-eu': ['uid=writer']}


def password_of(user):
    return f'Pw-{len(user)}{user[:2]}-&=+ ü'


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
        yield '\n'.join([f'dn: cn={group},{GROUPS}', 'objectClass: groupOfNames', f'cn: {group}',
                         *(f'member: {one},{GROUPS if one.startswith("cn") else PEOPLE}'
                           for one in members)])


class Directory:
    """Like many real ones, it takes a name without a password for an anonymous login.

    With `authority` it speaks StartTLS on `port` and TLS on `tls_port`, as `certificate`.
    """

    def __init__(self, authority=None, certificate='server', more=''):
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
                  f'suffix {BASE}', f'directory {self.folder.name}']
        self.config = pathlib.Path(self.folder.name, 'slapd.conf')
        self.config.write_text('\n'.join(lines) + '\n', encoding='utf-8')
        subprocess.run(['/usr/sbin/slapadd', '-q', '-f', self.config], check=True,
                       input='\n\n'.join(entries()).encode() + b'\n')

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
