"""Certificates and revocation lists, made on the spot by the program `openssl`."""
import os
import ssl
import subprocess
import tempfile


class Authority:
    """Has the root `ca` and the certificate `server`."""

    def __init__(self):
        self._folder = tempfile.TemporaryDirectory(prefix='ringtail-authority-')
        self.issue('ca', None)
        self.issue('server', 'ca', 'DNS:localhost')

    def path(self, name):
        return os.path.join(self._folder.name, name)

    def _openssl(self, *arguments):
        subprocess.run(['openssl', *arguments], check=True, cwd=self._folder.name,
                       stdin=subprocess.DEVNULL, capture_output=True)

    def issue(self, name, issuer, alternative_names=None):
        """Without alternative names it is an authority. NAME.chain has it and its issuers."""
        signer = ('-CA', issuer + '.pem', '-CAkey', issuer + '.key') if issuer else ()
        extension = ('subjectAltName=' + alternative_names if alternative_names
                     else 'basicConstraints=critical,CA:TRUE')
        # Since Python 3.13, clients refuse an authority that does not state its key's usage.
        usage = () if alternative_names else ('-addext', 'keyUsage=critical,keyCertSign,cRLSign')
        self._openssl('req', '-x509', '-config', '/dev/null', '-newkey', 'ec', '-pkeyopt',
                      'ec_paramgen_curve:P-256', '-nodes', '-days', '2', '-subj', '/CN=' + name,
                      '-addext', extension, '-keyout', name + '.key', '-out', name + '.pem',
                      *usage, *signer)
        with open(self.path(name + '.chain'), 'wb') as chain:
            for part in [name + '.pem'] + [issuer + '.chain' for _ in signer[:1]]:
                with open(self.path(part), 'rb') as source:
                    chain.write(source.read())

    def revoke(self, issuer, directory, *names):
        """Puts the issuer's list, with these certificates on it, into the directory."""
        os.makedirs(self.path(directory), exist_ok=True)
        with open(self.path('index'), 'wb'), open(self.path('ca.cnf'), 'wb') as settings:
            settings.write(b'[ca]\ndefault_ca=x\n[x]\ndatabase=index\ndefault_md=sha256\n')
        signer = ('ca', '-config', 'ca.cnf', '-cert', issuer + '.pem', '-keyfile', issuer + '.key')
        for name in names:
            self._openssl(*signer, '-revoke', name + '.pem')
        self._openssl(*signer, '-gencrl', '-crldays', '2', '-out', 'list')
        os.rename(self.path('list'), self.path('%s/%s.crl' % (directory, issuer)))
        return self.path(directory)

    def settings(self, prefix, *more):
        lines = ['certfile = ' + self.path('server.pem'), 'keyfile = ' + self.path('server.key'),
                 'cacertfile = ' + self.path('ca.pem'), *more]
        return ''.join('%s.%s\n' % (prefix, line) for line in lines)

    def client(self, name=None):
        context = ssl.create_default_context(cafile=self.path('ca.pem'))
        if name:
            context.load_cert_chain(self.path(name + '.chain'), self.path(name + '.key'))
        return context
