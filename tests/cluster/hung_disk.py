#!/usr/bin/env python3
"""One node's file system, which also has its log file, is frozen. The other nodes confirm
and declare again within 10 s, and the node itself keeps answering. Needs root and loop devices."""
# run_all: group=soak

import fcntl
import os
import struct
import subprocess
import sys
import time

from support.checks import Wrong, expect
from support.cluster import ERRORS, arguments_of, run_cases
from support.confirmed_load import ConfirmedLoad
from support.replicated import MIRRORED, QUORUM, Replicated

FREEZE, THAW = 0xC0045877, 0xC0045878
INSIDE = 'RINGTAIL_OWN_MOUNTS'


class OwnDisks(Replicated):
    def __init__(self, arguments):
        super().__init__(arguments)
        self.frozen = None
        for number in self.addresses:
            image = self.path('image%d' % number)
            self.data(number).mkdir()
            subprocess.run(['mkfs.ext4', '-q', image, '400M'], check=True, capture_output=True)
            subprocess.run(['mount', '-o', 'loop', image, self.data(number)], check=True)

    def start(self, number, *flags, together=True):
        own = self.path('conf%d' % number)
        with open(self.path('cluster.conf')) as shared, open(own, 'w') as out:
            out.write('%slog.console = true\nlog.file = %s/log/node.log\n'
                      % (shared.read(), self.data(number)))
        super().start(number, '--config', own, together=False)

    def hang(self, number):
        self.frozen = os.open(self.data(number), os.O_RDONLY)
        expect(os.fstat(self.frozen).st_dev != os.stat(self.path('')).st_dev, True, 'its own disk')
        fcntl.ioctl(self.frozen, FREEZE, struct.pack('I', 0))

    def resume(self):
        fcntl.ioctl(self.frozen, THAW, struct.pack('I', 0))
        os.close(self.frozen)
        self.frozen = None

    def raft_leader(self):
        leads = [line for line in self.log(1).splitlines() if 'leads in term' in line][-1]
        return next(number for number in self.addresses if self.name(number) in leads)

    def __exit__(self, *reason):
        if self.frozen is not None:
            self.resume()
        for number in self.addresses:
            if self.processes.get(number) is not None:
                self.kill(number)
            subprocess.run(['umount', self.data(number)], check=False)
        super().__exit__(*reason)


def succeeds(action):
    try:
        action()
        return True
    except ERRORS:
        return False


def hang_one(arguments, leads_raft):
    """The node is the master of one queue and a slave of the others."""
    with OwnDisks(arguments) as cluster:
        cluster.start_stopped()
        load = ConfirmedLoad(cluster, {'classic': MIRRORED, 'quorum': QUORUM})
        victim = cluster.raft_leader() if leads_raft else cluster.raft_leader() % 3 + 1
        other = victim % 3 + 1
        cluster.declare(victim, 'led', MIRRORED)
        cluster.declare(other, 'followed', QUORUM)
        for name in ('led', 'followed'):
            cluster.await_replicas(name)
        cluster.hang(victim)
        began = time.monotonic()
        for what, action in (('a confirm', lambda: cluster.publish(other, 'led', [1])),
                             ('a confirm', lambda: cluster.publish(other, 'followed', [1])),
                             ('a declaration', lambda: cluster.declare(other, 'new', MIRRORED))):
            cluster.await_that(what, lambda: succeeds(action))
        took = time.monotonic() - began
        print('# confirms and declarations resumed after %.1f s' % took)
        if took > 10:
            raise Wrong('%.1f s' % took)
        cluster.await_log(victim, 'the disk has failed')
        # The node sets its health checks between these two lines of its log.
        cluster.await_log(victim, 'this node gives up its masters')
        expect('disk' in cluster.ctl(victim, 'check_local_alarms', code=69), True, 'the check')
        expect('ringtail' in cluster.ctl(victim, 'status').lower(), True, 'the status')
        cluster.resume()
        for name in ('led', 'followed', 'new'):
            cluster.await_replicas(name)
        load.await_progress()
        load.check()


def the_disk_of_the_raft_leader_hangs(arguments):
    hang_one(arguments, True)


def the_disk_of_a_raft_follower_hangs(arguments):
    hang_one(arguments, False)


if __name__ == '__main__':
    if INSIDE not in os.environ:
        if os.geteuid() != 0 or not os.path.exists('/dev/loop-control'):
            print('0 passed, 0 failed, 2 skipped')
            sys.exit(0)
        os.environ[INSIDE] = '1'
        os.execvp('unshare', ['unshare', '--mount', sys.executable, *sys.argv])
    sys.exit(run_cases([the_disk_of_the_raft_leader_hangs, the_disk_of_a_raft_follower_hangs],
                       arguments_of(__doc__)))
