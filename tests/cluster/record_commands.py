#!/usr/bin/python3
"""Records what the tools of RabbitMQ print on a cluster of three of its nodes, for commands.py.

  tests/cluster/record_commands.py [--rabbitmq /usr/lib/rabbitmq/bin]

It takes some minutes. The nodes have names, ports and files of their own; an epmd has to run, or
is started, and none that runs already is touched.
"""
# run_all: group=manual
import argparse
import base64
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import zipfile

import pika

from command_steps import SIZE, Clients, run_steps, write_json
from support.checks import Wrong
from support.cluster import COOKIE
from support.ports import free_ports
from support.waiting import wait

EPMD_PORT = 4369


class Tool:
    """One of the programs, which stays: see rabbitmq_tools.erl."""

    def __init__(self, rabbits, name):
        self.process = subprocess.Popen(
            ['erl', '-noshell', '-hidden', '+B', '-pa', rabbits.path('tools'), '-run',
             'rabbitmq_tools', 'main', '-extra', name],
            env=dict(rabbits.environment(1), ERL_LIBS=os.path.join(rabbits.home, 'plugins'),
                     RABBITMQ_HOME=rabbits.home), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, start_new_session=True)

    def run(self, words):
        # An empty word is one too.
        self.process.stdin.write(
            b' '.join(base64.b64encode(b'.' + word.encode()) for word in words) + b'\n')
        self.process.stdin.flush()
        for line in self.process.stdout:
            if line.startswith(b'=> '):
                code, out, err = line[3:-1].split(b' ')
                return int(code), base64.b64decode(out).decode(), base64.b64decode(err).decode()
        raise Wrong('the tool has ended at %r' % words)


class Rabbits:
    """Nodes n1 to n3 of this machine."""

    def __init__(self, programs):
        self.programs = programs
        self.home = os.path.dirname(os.path.dirname(os.path.realpath(
            os.path.join(programs, 'rabbitmqctl'))))
        self.dir = tempfile.mkdtemp(prefix='rabbits-')
        self.ports = {i: free_ports(['127.0.0.1'], 4) for i in range(1, SIZE + 1)}
        self.children, self.tools = [], {}
        self.facts = {'n%d' % i: 'n%d@localhost' % i for i in self.ports}
        self.facts.update(amqp=self.ports[1][0], dir=self.dir, joined=self.facts['n1'])
        with open(self.path('plugins'), 'w', encoding='ascii') as file:
            file.write('[rabbitmq_management,rabbitmq_prometheus].\n')
        with open(self.path('cookie'), 'w', encoding='ascii') as file:
            file.write(COOKIE)

    def path(self, name):
        return os.path.join(self.dir, name)

    def environment(self, number):
        amqp, between = self.ports[number][:2]
        return {'PATH': os.environ['PATH'], 'HOME': self.path('home%d' % number),
                'LC_ALL': 'C.UTF-8', 'RABBITMQ_NODENAME': self.facts['n%d' % number],
                'RABBITMQ_NODE_PORT': str(amqp), 'RABBITMQ_DIST_PORT': str(between),
                'RABBITMQ_MNESIA_BASE': self.path('data'), 'RABBITMQ_LOG_BASE': self.path('log'),
                'RABBITMQ_ENABLED_PLUGINS_FILE': self.path('plugins%d' % number),
                'RABBITMQ_PID_FILE': self.path('pid%d' % number),
                'RABBITMQ_CONF_ENV_FILE': self.path('none'),
                'RABBITMQ_CONFIG_FILE': self.path('node%d.conf' % number)}

    def start(self, number):
        shutil.copy(self.path('plugins'), self.path('plugins%d' % number))
        home = self.path('home%d' % number)
        os.mkdir(home)
        shutil.copy(self.path('cookie'), home + '/.erlang.cookie')
        os.chmod(home + '/.erlang.cookie', 0o400)
        with open(self.path('node%d.conf' % number), 'w', encoding='ascii') as file:
            file.write('management.tcp.port = %d\nprometheus.tcp.port = %d\n' % tuple(
                self.ports[number][2:]))
            for name in self.ports:
                file.write('cluster_formation.classic_config.nodes.%d = %s\n' % (
                    name, self.facts['n%d' % name]))
        self.run([os.path.join(self.programs, 'rabbitmq-server')], self.environment(number))

    def run(self, command, environment=None):
        with open(self.path('output'), 'ab') as output:
            self.children.append(subprocess.Popen(
                command, env=environment, stdin=subprocess.DEVNULL, stdout=output,
                stderr=subprocess.STDOUT, start_new_session=True))

    def unpack_tools(self):
        """All programs have the same code, an archive behind a line or two of text."""
        os.mkdir(self.path('tools'))
        with zipfile.ZipFile(os.path.join(self.home, 'escript', 'rabbitmqctl')) as archive:
            archive.extractall(self.path('tools'))
        source = os.path.join(os.path.dirname(os.path.abspath(__file__)), 'rabbitmq_tools.erl')
        subprocess.run(['erlc', '-o', self.path('tools'), source], check=True)

    def tool(self, number, words):
        name, *arguments = words
        if name not in self.tools:
            self.tools[name] = Tool(self, name)
            self.children.append(self.tools[name].process)
        return self.tools[name].run([self.facts['n%d' % number], *arguments])

    def connect(self, number, **parameters):
        return pika.BlockingConnection(pika.ConnectionParameters(
            '127.0.0.1', self.ports[number][0], heartbeat=0, **parameters))

    def __enter__(self):
        with socket.socket() as probe:
            if probe.connect_ex(('127.0.0.1', EPMD_PORT)) != 0:
                self.run(['epmd'])
        self.unpack_tools()
        for number in self.ports:
            self.start(number)
            # One after the other: the first is there to be joined.
            for _ in range(60):
                if self.tool(number, ['rabbitmqctl', 'await_startup'])[0] == 0:
                    break
                wait(1)
            else:
                raise Wrong('node %d does not start: see %s' % (number, self.path('log')))
        with open(self.path('pid1'), encoding='ascii') as file:
            self.facts['pid'] = int(file.read())
        return self

    def __exit__(self, kind, *_):
        for child in reversed(self.children):
            if child.poll() is None:
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()
        if kind is None:
            shutil.rmtree(self.dir)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--rabbitmq', default='/usr/lib/rabbitmq/bin')
    with Rabbits(parser.parse_args().rabbitmq) as rabbits:
        recorded = {}
        clients = Clients(rabbits.connect, rabbits.tool)
        for step, answer in run_steps(rabbits.tool, clients, rabbits.facts):
            recorded[step.key] = answer
            print(step.key, flush=True)
            write_json('commands.json', recorded)


if __name__ == '__main__':
    main()
