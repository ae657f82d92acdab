"""Unusable TLS files never replace working ones, and the expiry of those in use is visible."""
import datetime
import os
import re
import signal
import ssl
import subprocess
import tempfile
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from configured import HAVE, Configured, until
from support import raw
from support.node import free_port
from support.raw import case, equal

DAY = 86400
PEM = serialization.Encoding.PEM
LISTENERS = {'ssl_options': 'listeners.ssl.default', 'management.ssl': 'management.ssl.port',
             'prometheus.ssl': 'prometheus.ssl.port', 'web_mqtt.ssl': 'web_mqtt.ssl.port'}
LINKS = 'cluster_ssl_options'
ALL = (*LISTENERS, LINKS)


def date(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc)


class Certificate:
    """Valid from `begin` to `end`, in seconds from now."""

    def __init__(self, name, issuer=None, begin=-DAY, end=90 * DAY, like=None, usage=None):
        now = int(time.time())
        self.begin, self.end = now + begin, now + end
        self.key = like.key if like else ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        signer = issuer or self
        builder = x509.CertificateBuilder(
            signer.name, self.name, self.key.public_key(), x509.random_serial_number()
        ).not_valid_before(date(self.begin)).not_valid_after(date(self.end)).add_extension(
            x509.BasicConstraints(name != 'node', None), True)
        if usage:
            builder = builder.add_extension(x509.ExtendedKeyUsage([usage]), False)
        self.pem = builder.sign(signer.key, hashes.SHA256()).public_bytes(PEM)
        self.key_pem = self.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8,
                                              serialization.NoEncryption())

    def revocation_list(self, end):
        builder = x509.CertificateRevocationListBuilder(self.name).last_update(
            date(time.time() - 2 * DAY)).next_update(date(time.time() + end))
        return builder.sign(self.key, hashes.SHA256()).public_bytes(PEM)


ROOT = Certificate('root', end=900 * DAY)
MIDDLE = Certificate('middle', ROOT, end=400 * DAY)
GOOD = Certificate('node', MIDDLE)
FILES = {'certfile': GOOD.pem + MIDDLE.pem, 'keyfile': GOOD.key_pem, 'cacertfile': ROOT.pem}


def leaf(issuer=MIDDLE, **options):
    return Certificate('node', issuer, like=GOOD, **options)


class Secured(Configured):
    """All listeners and the links between nodes use the same files."""

    def __init__(self, more='', **files):
        self.folder = tempfile.TemporaryDirectory(prefix='ringtail-reload-')
        self.install(**{**FILES, **files})
        self.ports = {prefix: free_port() for prefix in LISTENERS}
        self.config = ''.join('%s = %d\n' % (LISTENERS[prefix], port)
                              for prefix, port in self.ports.items())
        self.config += ''.join('%s.%s = %s/current/%s\n' % (prefix, name, self.folder.name, name)
                               for prefix in ALL for name in FILES)
        self.config += 'ssl_options.verify = verify_peer\n' + more.format(self.folder.name)
        super().__init__(self.config)

    def install(self, **files):
        """Replaces all files at once. Those that are not given are the good ones."""
        directory = tempfile.mkdtemp(dir=self.folder.name)
        os.mkdir(directory + '/lists')
        for name, content in {**FILES, **files}.items():
            with open(os.path.join(directory, name.replace('crl', 'lists/crl')), 'wb') as out:
                out.write(content)
        os.symlink(directory, self.folder.name + '/next')
        os.replace(self.folder.name + '/next', self.folder.name + '/current')

    def reload(self, **files):
        self.install(**files)
        self.process.send_signal(signal.SIGHUP)

    def shown(self):
        """The certificates that the listeners show."""
        return {ssl.get_server_certificate(('127.0.0.1', port)).encode()
                for port in self.ports.values()}

    def refusals(self):
        """By protocol; '' where the files are in use."""
        self.shown()  # after SIGHUP, HTTP looks at its files when a client comes
        return {row['protocol']: row.get('refused', '') for row in self.get('/app/certificates')}

    def await_refusal(self, reason, *protocols):
        def refused():
            found = self.refusals()
            return all(reason in found[name] for name in protocols or found)
        until('refused: ' + reason, refused)

    def await_in_use(self, certificate):
        until('the files are in use',
              lambda: not any(self.refusals().values()) and self.shown() == {certificate.pem})

    def samples(self, name):
        lines = re.findall(r'^%s\{(.*)\} (\S+)$' % name, self.metrics()[1].decode(), re.MULTILINE)
        return {tuple(re.findall(r'"(.*?)"', labels)): float(value) for labels, value in lines}

    def expiries(self, file='certfile'):
        samples = self.samples('ringtail_tls_certificate_expiry_timestamp_seconds')
        return {labels[0]: value for labels, value in samples.items() if labels[1] == file}

    def check_config(self):
        return subprocess.run([raw.BINARY, '--check-config', '--config',
                               self.data_dir + '/test.conf'], text=True, capture_output=True,
                              check=False)


@case(only=HAVE)
def unusable_files_leave_the_working_ones_in_use():
    new = leaf(end=200 * DAY).pem
    chain_faults = (
        ("'CN=middle' expired at",
         new + Certificate('middle', ROOT, begin=-2 * DAY, end=-DAY, like=MIDDLE).pem),
        ('has signed it', new + Certificate('middle', ROOT).pem),
        ("intermediate certificate 'CN=middle' is missing", new),
        ("intermediate certificate 'CN=middle' is missing", new + MIDDLE.pem[:8]))
    faults = (
        ("'CN=node' expired at", {'certfile': leaf(begin=-2 * DAY, end=-DAY).pem + MIDDLE.pem}),
        ('is not valid before', {'certfile': leaf(begin=DAY).pem + MIDDLE.pem}),
        ('does not allow a TLS server',
         {'certfile': leaf(usage=ExtendedKeyUsageOID.CLIENT_AUTH).pem + MIDDLE.pem}),
        ('does not belong', {'certfile': new + MIDDLE.pem, 'keyfile': ROOT.key_pem}),
        ('bad end line', {'certfile': new + MIDDLE.pem[:200]}),
        ('no certificate in PEM form', {'certfile': new + MIDDLE.pem, 'cacertfile': b''}),
        ('no private key', {'certfile': new + MIDDLE.pem, 'keyfile': b''}),
        ("certfile': there is no certificate", dict.fromkeys(FILES, b'')))
    with Secured() as node:
        def keeps_the_good_one(reason):
            equal(node.shown(), {GOOD.pem}, 'the certificate after: ' + reason)
            equal(node.expiries(), dict.fromkeys(ALL, GOOD.end), 'the expiries after: ' + reason)
            equal(node.samples('ringtail_tls_files_refused'), {(one,): 1 for one in ALL}, reason)
            node.reload()
            node.await_in_use(GOOD)

        for reason, files in faults:
            node.reload(**files)
            node.await_refusal(reason)
            node.await_log(reason)
            keeps_the_good_one(reason)
        for reason, chain in chain_faults:
            node.reload(certfile=chain)
            node.await_refusal(reason, 'amqp/ssl', 'https', 'https/prometheus', 'https/web-mqtt')
            node.await_refusal('do not verify the certificate', 'clustering')
            keeps_the_good_one(reason)
        equal(node.samples('ringtail_tls_files_refused'), {(one,): 0 for one in ALL}, 'at the end')


@case(only=HAVE)
def links_need_a_certificate_that_other_nodes_accept():
    stranger = Certificate('stranger')
    with Secured() as node:
        for reason, certificate, chain in (
                ('do not verify', leaf(stranger), b''),
                ('does not allow a TLS client', leaf(usage=ExtendedKeyUsageOID.SERVER_AUTH),
                 MIDDLE.pem)):
            node.reload(certfile=certificate.pem + chain)
            node.await_refusal(reason, 'clustering')
            until('the listeners take it', lambda c=certificate: node.shown() == {c.pem})


@case(only=HAVE)
def expired_authorities_and_lists_are_refused_where_clients_are_verified():
    lists = ('ssl_options.crl_check = peer\nssl_options.crl_sources.0 = dir\n'
             'ssl_options.crl_sources.0.path = {}/current/lists\n')
    current = ROOT.revocation_list(DAY)
    with Secured(lists, crl=current) as node:
        node.reload(crl=current, cacertfile=Certificate('root', begin=-2 * DAY, end=-DAY,
                                                        like=ROOT).pem)
        node.await_refusal('no authority is valid', 'amqp/ssl')
        node.await_refusal('certificate has expired', 'clustering')
        node.reload(crl=ROOT.revocation_list(-DAY))
        node.await_refusal('no revocation list is current', 'amqp/ssl')


@case(only=HAVE)
def expired_certificates_that_no_client_needs_do_not_count():
    old_root = Certificate('root', begin=-2 * DAY, end=-DAY, like=ROOT)
    old_middle = Certificate('middle', ROOT, begin=-2 * DAY, end=-DAY, like=MIDDLE)
    with Secured() as node:
        for files in ({'certfile': MIDDLE.pem + old_middle.pem + old_root.pem},
                      {'certfile': MIDDLE.pem, 'cacertfile': ROOT.pem + Certificate(
                          'retired', begin=-2 * DAY, end=-DAY).pem},
                      {'certfile': b'', 'cacertfile': ROOT.pem + MIDDLE.pem}):
            new = leaf()
            node.reload(**{**files, 'certfile': new.pem + files['certfile']})
            node.await_in_use(new)


@case(only=HAVE)
def a_certificate_is_taken_when_it_becomes_valid():
    with Secured() as node:
        new = leaf(begin=int(3 * raw.SLOW), end=200 * DAY)
        node.reload(certfile=new.pem + MIDDLE.pem)

        def taken():  # without a signal, and without a client at the TLS ports
            expiries = node.expiries()
            assert new.end not in expiries.values() or time.time() >= new.begin, 'taken too early'
            return expiries == dict.fromkeys(ALL, new.end)
        until('the certificate is in use', taken)
        equal(node.shown(), {new.pem}, 'the certificate')


@case(only=HAVE)
def the_check_sees_the_certificate_in_use_behind_a_refused_renewal():
    ageing = leaf(end=3 * DAY)
    with Secured(certfile=ageing.pem + MIDDLE.pem) as node:
        equal(node.expiries('cacertfile'), dict.fromkeys(ALL, ROOT.end), 'the authorities')
        node.reload(keyfile=ROOT.key_pem)
        node.await_refusal('does not belong')
        status, body, _ = node.api('GET', '/health/checks/certificate-expiration/1/weeks')
        equal((status, {row['protocol'] for row in body['expired']}),
              (503, set(node.refusals())), 'the check')
        done = node.ctl('check_certificate_expiration')
        assert done.returncode == 69 and 'clustering port' in done.stdout + done.stderr, done
        node.reload()
        node.await_in_use(GOOD)
        equal(node.ctl('check_certificate_expiration').returncode, 0, 'after the renewal')


@case(only=HAVE)
def an_expired_certificate_fails_the_config_check_but_not_the_start():
    with Secured(certfile=leaf(begin=-2 * DAY, end=-DAY).pem + MIDDLE.pem) as node:
        node.await_log('ssl_options: handshakes may fail')
        done = node.check_config()
        assert done.returncode == 78 and "'CN=node' expired at" in done.stderr, done
        node.reload()
        node.await_in_use(GOOD)
        equal(node.check_config().returncode, 0, 'after the renewal')


raw.run_cases()
