"""A cluster in network namespaces, whose links can be cut."""

import os
import subprocess
import sys

from support.cluster import Cluster

SIZE = 3
INSIDE = 'RINGTAIL_TEST_NAMESPACE'
NOBODY = '02:00:00:00:00:fe'  # a hardware address that no interface has


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


class CutCluster(Cluster):
    """Nodes in namespaces. A cut loses what one node sends to another, in silence, as a broken
    switch does: the sender's neighbour table names a hardware address that nobody has."""

    def __init__(self, arguments, size=SIZE):
        self._holders = {}
        super().__init__(arguments.broker_binary, size, arguments.slow, arguments.keep)
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as out:
            out.write('loopback_users.guest = false\n')  # clients come over the bridge
        run('ip', 'link', 'set', 'lo', 'up')
        run('ip', 'link', 'add', 'bridge', 'type', 'bridge')
        run('ip', 'addr', 'add', '10.77.0.254/24', 'dev', 'bridge')
        run('ip', 'link', 'set', 'bridge', 'up')
        for number in self.addresses:
            self._attach(number)

    def _attach(self, number):
        # The namespace lives as long as this process, which says when it is in it.
        holder = subprocess.Popen(['unshare', '-n', 'sh', '-c', 'echo; exec cat'],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._holders[number] = holder
        holder.stdout.readline()
        run('ip', 'link', 'add', 'port%d' % number, 'type', 'veth', 'peer', 'name', 'eth0',
            'netns', str(holder.pid))
        run('ip', 'link', 'set', 'port%d' % number, 'master', 'bridge', 'up')
        self.run_in(number, 'ip', 'link', 'set', 'lo', 'up')
        self.run_in(number, 'ip', 'addr', 'add', self.addresses[number] + '/24', 'dev', 'eth0')
        self.run_in(number, 'ip', 'link', 'set', 'eth0', 'up')

    def run_in(self, number, *command):
        """In that node's network namespace."""
        run('nsenter', '-t', str(self._holders[number].pid), '-n', *command)

    def make_addresses(self):
        return {i: '10.77.0.%d' % i for i in range(1, self.size + 1)}

    def make_ports(self):
        return 5672, 25672

    def command(self, number):
        # -n changes the namespace of this very process, which becomes the node.
        return ['nsenter', '-t', str(self._holders[number].pid), '-n', self.binary]

    def cut(self, sender, receiver):
        self.run_in(sender, 'ip', 'neigh', 'replace', self.addresses[receiver], 'lladdr', NOBODY,
                    'dev', 'eth0', 'nud', 'permanent')

    def heal(self):
        for sender in self.addresses:
            for receiver in self.addresses:
                if sender != receiver:
                    subprocess.run(['nsenter', '-t', str(self._holders[sender].pid), '-n', 'ip',
                                    'neigh', 'del', self.addresses[receiver], 'dev', 'eth0'],
                                   check=False, stderr=subprocess.DEVNULL)

    def __exit__(self, *reason):
        super().__exit__(*reason)
        for holder in self._holders.values():
            holder.stdin.close()
            holder.wait()
        for number in self._holders:
            subprocess.run(['ip', 'link', 'del', 'port%d' % number], check=False,
                           stderr=subprocess.DEVNULL)
        run('ip', 'link', 'del', 'bridge')


def in_a_namespace():
    """Begins again in a network namespace; returns when there are none."""
    for flags in '-nm', '-rnm':
        if subprocess.run(['unshare', flags, 'ip', 'link', 'add', 'bridge', 'type', 'bridge'],
                          check=False, stderr=subprocess.DEVNULL).returncode == 0:
            os.execvpe('unshare', ['unshare', flags, sys.executable, *sys.argv],
                       dict(os.environ, **{INSIDE: '1'}))
