#!/usr/bin/python3
"""The commands of operators, scripts and configuration management on a cluster of three nodes: they
answer what the tools of RabbitMQ 3.10.8 have answered (recorded/commands.json, which
record_commands.py makes), but for the differences that are wanted.

  tests/cluster/commands.py --broker-binary build/ringtail [--accept] [--slow X] [--keep]

recorded/differences.json has them: for each reason the commands, and the lines that only RabbitMQ
prints (-) and only we (+). Any other difference fails, and one that is gone too. --accept writes
what was seen; new ones come under the reason "", which fails until there is one.

The last line is `N passed, N failed`.
"""
# run_all: group=outages
import os
import subprocess
import sys

from command_steps import SIZE, Clients, difference, read_json, run_steps, write_json
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.operated import Operated

PROGRAMS = ('rabbitmqctl', 'rabbitmq-diagnostics', 'rabbitmq-plugins', 'rabbitmq-queues',
            'rabbitmq-upgrade')
NO_REASON = ''


class Linked(Operated):
    """ringtailctl under the names of RabbitMQ's tools."""

    def link(self):
        for name in PROGRAMS:
            os.symlink(os.path.join(os.path.dirname(self.binary), 'ringtailctl'), self.path(name))
        with open(self.path('plugins'), 'w', encoding='ascii') as file:
            file.write('[rabbitmq_management,rabbitmq_prometheus].\n')

    def command(self, number):
        return ['env', 'RABBITMQ_PID_FILE=' + self.path('pid%d' % number), self.binary]

    def tool(self, number, words):
        environment = {
            'RINGTAILCTL_URL': 'http://guest:guest@%s:%d' % (self.addresses[number],
                                                             self.management),
            'RABBITMQ_NODENAME': self.name(number),
            'RABBITMQ_ENABLED_PLUGINS_FILE': self.path('plugins')}
        done = subprocess.run([self.path(words[0]), *words[1:]], env=environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, timeout=90 * self.slow, check=False)
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    def facts(self):
        facts = {'n%d' % number: self.name(number) for number in self.addresses}
        return dict(facts, amqp=self.port, dir=os.path.dirname(self.path('x')),
                    pid=self.processes[1].pid,
                    joined='%s:%d' % (self.addresses[1], self.cluster_port))


def differences_seen(arguments, recorded):
    """By step; none where both print the same."""
    found = {}
    with Linked(arguments.broker_binary, SIZE, arguments.slow, arguments.keep) as cluster:
        cluster.link()
        for number in range(1, SIZE + 1):
            cluster.start(number)
        cluster.await_ready()
        clients = Clients(cluster.connect, cluster.tool)
        for step, answer in run_steps(cluster.tool, clients, cluster.facts()):
            if step.key not in recorded:
                raise Wrong('not recorded: ' + step.key)
            lines = difference(recorded[step.key], answer)
            if lines:
                found[step.key] = lines
    return found


def accept(found, wanted):
    """What is seen, under the reasons that are known."""
    reasons = {step: reason for reason, steps in wanted.items() for step in steps}
    accepted = {}
    for step, lines in found.items():
        accepted.setdefault(reasons.get(step, NO_REASON), {})[step] = lines
    write_json('differences.json', accepted)
    return accepted


def commands_answer_as_those_of_rabbitmq(arguments):
    wanted = read_json('differences.json')
    found = differences_seen(arguments, read_json('commands.json'))
    if arguments.accept:
        wanted = accept(found, wanted)
    expected = {step: lines for reason, steps in wanted.items() if reason != NO_REASON
                for step, lines in steps.items()}
    wrong = ['%s\n  %s' % (step, '\n  '.join(found.get(step, ['prints what RabbitMQ does now'])))
             for step in {**expected, **found} if found.get(step) != expected.get(step)]
    if wrong:
        raise Wrong('%d commands differ in what nobody wants:\n%s' % (
            len(wrong), '\n'.join(wrong)))


def main():
    arguments = arguments_of(__doc__, lambda parser: parser.add_argument(
        '--accept', action='store_true', help='write the differences that are seen'))
    return run_cases([commands_answer_as_those_of_rabbitmq], arguments)


if __name__ == '__main__':
    sys.exit(main())
