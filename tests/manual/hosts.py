"""Hosts in Linux namespaces that look as if Ringtail's package were installed on them.

Each has its own address, name, /etc, /var/lib and /var/log, so examples run as they are written.
They reach only each other. bin/ has their stand-ins for systemctl and scp.
"""

import contextlib
import functools
import os
import subprocess
import sys
from pathlib import Path

from support.evidence import Scratch
from support.paths import TESTS

HERE = Path(__file__).resolve().parent
ADDRESSES = {name: f'10.78.0.{number}' for number, name in
             enumerate(['host1', 'host2', 'host3', 'host4', 'old', 'east'], 1)}
INTERPRETERS = {'sh': ['bash', '-e', '-o', 'pipefail', '-c'], 'python': [sys.executable, '-c'],
                'js': ['node', '--input-type=module', '-e']}
AS_ROOT = ['--map-root-user'] if os.geteuid() else []
NEW_NETWORK = ['unshare', *AS_ROOT, '--net', '--pid', '--fork', '--mount-proc']
BRIDGE = 'ip link add bridge up type bridge'


@functools.cache
def can_make_hosts():
    probe = f'{BRIDGE} && ip link add type veth'
    return subprocess.run([*NEW_NETWORK, 'sh', '-c', probe], capture_output=True).returncode == 0


class Hosts(contextlib.ExitStack):
    """Creates each host at its first use. Leaving the context ends all their processes."""

    def __init__(self, build, slow):
        super().__init__()
        self.deadline_s = 60 * slow
        self._root = Path(self.enter_context(Scratch('ringtail-manual-')))
        self._hosts = {}
        self._environment = {name: value for name, value in os.environ.items()
                             if not name.startswith(('RINGTAILCTL_', 'RABBITMQ_'))
                             and not name.lower().endswith('_proxy')}
        self._environment.update(
            PATH=f'{HERE}/bin:{build}:{Path(sys.executable).parent}:{os.environ["PATH"]}',
            HOSTS=str(self._root), SOURCE=str(TESTS.parent), BUILD=str(build))
        (self._root / 'hosts').write_text('127.0.0.1 localhost\n' + ''.join(
            f'{address} {name}\n' for name, address in ADDRESSES.items()))
        for name in ADDRESSES:
            (self._root / name / 'home').mkdir(parents=True)
        # This shell is process 1: it reaps stopped nodes, and its exit kills all that is left.
        self._network = self._hold([*NEW_NETWORK, 'bash', '-ec', f'{BRIDGE}; echo; cat; exit'])

    def _hold(self, command):
        """Starts a command that forks a child into new namespaces, and returns the child's pid.
        The child prints a line when it is ready, and ends when its input is closed."""
        parent = self.enter_context(subprocess.Popen(
            command, env=self._environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert parent.stdout.readline(), f'{command} failed'
        return Path(f'/proc/{parent.pid}/task/{parent.pid}/children').read_text().strip()

    @staticmethod
    def _enter(pid, *more):
        user = ['--user', '--preserve-credentials'] if AS_ROOT else []
        return ['nsenter', '--target', pid, *user, '--net', '--mount', '--pid', '--wd', *more]

    def attempt(self, code, host='host1', language='sh'):
        if host not in self._hosts:
            self._hosts[host] = self._hold([
                *self._enter(self._network), 'unshare', '--net', '--mount', '--uts',
                HERE / 'boot.sh', host, ADDRESSES[host]])
        return subprocess.run(
            [*self._enter(self._hosts[host], '--uts'), *INTERPRETERS[language], code],
            env=self._environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            timeout=self.deadline_s)

    def run(self, code, host='host1', language='sh'):
        """Returns the standard output of code that must succeed."""
        done = self.attempt(code, host, language)
        assert done.returncode == 0, f'on {host}:\n{code}\n{done.stdout}{done.stderr}'
        return done.stdout
