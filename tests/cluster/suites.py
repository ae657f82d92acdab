#!/usr/bin/python3
"""The test suites of public client libraries against a node of a cluster whose policy mirrors every
queue: a mirrored queue is to be as good as any other to them.

  tests/cluster/suites.py --broker-binary build/ringtail --suites DIR [--only NAME]
      [--nodes 3] [--restless]

DIR has a script for each suite, beside common.sh; it tests the broker on 127.0.0.1:5672 and ends
with 0 when it passed. --nodes 1: one node without mirrors, to compare with. --restless: slaves are
killed and come back while a suite runs, and so does the node that it tests between two of them. Not
a part of `make test`: the suites are not ours to ship. The last line is `N passed, N failed`.
"""
# run_all: group=manual
import glob
import os
import subprocess
import sys
import threading

from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.operated import Operated
from support.ports import free_ports
from support.waiting import wait

HOME = 1  # where the suites are connected


class Home(Operated):
    """Its first node is where clients look for a broker on this machine; some suites ask for its
    name."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as out:
            out.write('product.name = RabbitMQ\n')

    def make_ports(self):
        cluster, self.management = free_ports(self.addresses.values(), 2)
        return 5672, cluster

    def start(self, number, *flags, together=True):
        if number == HOME:
            flags += ('--bind', self.addresses[number] + ',127.0.0.1,::1')
        super().start(number, '--shards', '3', *flags, together=together)


class Restless(threading.Thread):
    """Kills the slaves in turn."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.ending = cluster, threading.Event()
        self.killed, self.wrong = 0, None

    def run(self):
        while not self.ending.is_set():
            victim = 2 + self.killed % (self.cluster.size - 1)
            self.cluster.kill(victim)
            self.killed += 1
            wait(0.5)
            self.cluster.start(victim)
            try:
                self.cluster.await_ready(victim)
            except Wrong as error:
                self.wrong = error
                return
            wait(1)

    def finish(self):
        self.ending.set()
        self.join()
        if self.wrong:
            raise self.wrong


def suite(cluster, script, arguments):
    restless = Restless(cluster) if arguments.restless else None
    if restless:
        restless.start()
    done = subprocess.run([script], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    print(done.stdout.decode(errors='replace').rstrip())
    if restless:
        restless.finish()
        print('  slaves killed: %d' % restless.killed)
        cluster.kill(HOME)
        cluster.start(HOME)
        cluster.await_ready(HOME)
    for queue in cluster.rows(HOME, 'name'):
        cluster.ctl(HOME, 'delete_queue', queue)
    if done.returncode != 0:
        raise Wrong('it has ended with %d' % done.returncode)


def cases(cluster, arguments):
    for script in sorted(glob.glob(os.path.join(arguments.suites, '*.sh'))):
        if os.path.basename(script) != 'common.sh':
            def case(_, script=script):
                suite(cluster, script, arguments)
            case.__name__ = os.path.basename(script)[:-3]
            yield case


def more(parser):
    parser.add_argument('--suites', required=True)
    parser.add_argument('--nodes', type=int, default=3)
    parser.add_argument('--restless', action='store_true')


def main():
    arguments = arguments_of(__doc__, more)
    with Home(arguments.broker_binary, arguments.nodes, arguments.slow, arguments.keep) as cluster:
        for number in cluster.addresses:
            cluster.start(number)
        cluster.await_ready()
        if arguments.nodes > 1:
            cluster.ctl(HOME, 'set_policy', 'all', '.*', '{"ha-mode":"all"}')
        return run_cases(cases(cluster, arguments), arguments)


if __name__ == '__main__':
    sys.exit(main())
