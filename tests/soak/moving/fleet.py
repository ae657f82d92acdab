"""Starts, stops and watches the application processes."""

import json
import os
import pathlib
import subprocess
import sys
import time

from journal import Journal, Ledger
from role import PAUSE, POLL_SECONDS, SETTINGS_VARIABLE, STOP
from support.checks import Wrong
from support.waiting import wait

LOGIN = 'app:app'
CELERY_ROLES = ('worker', 'client', 'monitor')
# In the order in which they move. A role's second process moves later than its first, so that for
# a while both brokers have one.
CONSUMERS = ('worker-1', 'server-1', 'subscriber-1', 'worker-2', 'server-2', 'subscriber-2',
             'reader-1')
SENDERS = ('client-1', 'private_caller-1', 'direct_caller-1', 'publisher-1', 'monitor-1',
           'client-2', 'private_caller-2', 'direct_caller-2', 'publisher-2')
START_SECONDS = 60
BEGIN = time.monotonic()


def note(text):
    print(f'{time.monotonic() - BEGIN:6.1f} {text}', flush=True)


class Fleet:
    """A context manager: leaving it kills the processes that still run."""

    def __init__(self, arguments, directory, queue_arguments):
        self.arguments, self.directory = arguments, pathlib.Path(directory)
        self.directory.mkdir()
        self.journal = Journal(str(self.directory / 'journal'), 'operator')
        self.ledger = Ledger(self.journal.path)
        self.patience = arguments.patience * arguments.slow
        self.settings = {
            'journal': self.journal.path, 'rate': arguments.rate,
            'timeout': self.patience + arguments.hold, 'queue_arguments': queue_arguments}
        self.runs = {}  # how often each has been started
        self.running = {}
        self.watched = {}  # other processes that must not exit, by name

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()
            process.wait()

    def run_name(self, name):
        return f'{name}.{self.runs[name]}'

    def output(self, name):
        return self.directory / f'{self.run_name(name)}.log'

    def failure(self, name, what):
        return Wrong(f'{name} {what}: {self.output(name).read_text(errors="replace")[-2000:]}')

    def holds_within(self, seconds, condition):
        deadline = time.monotonic() + seconds
        while True:
            self.ledger.update()
            for name, process in self.running.items():
                if process.poll() is not None:
                    raise self.failure(name, f'has exited with {process.returncode}')
            for name, process in self.watched.items():
                if process.poll() is not None:
                    raise Wrong(f'{name} has exited with {process.returncode}')
            if condition():
                return True
            if time.monotonic() > deadline:
                return False
            wait(POLL_SECONDS)

    def await_that(self, what, condition, seconds=START_SECONDS):
        if not self.holds_within(seconds * self.arguments.slow, condition):
            raise Wrong(f'{what}: not within {seconds * self.arguments.slow:g} s')

    def run_for(self, seconds):
        self.holds_within(seconds, lambda: False)

    def start(self, name, broker):
        self.runs[name] = self.runs.get(name, 0) + 1
        role = name.partition('-')[0]
        script = 'celery_roles.py' if role in CELERY_ROLES else 'pika_roles.py'
        node = 1 + (CONSUMERS + SENDERS).index(name) % broker.size
        settings = {**self.settings, 'name': self.run_name(name),
                    'uri': broker.uri(node, login=LOGIN)}
        with open(self.output(name), 'wb') as output:
            self.running[name] = subprocess.Popen(
                [sys.executable, '-B', pathlib.Path(__file__).with_name(script), role],
                env={**os.environ, SETTINGS_VARIABLE: json.dumps(settings), 'C_FORCE_ROOT': '1'},
                stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
        self.await_that(f'{name} is ready', lambda: self.run_name(name) in self.ledger.ready)

    def stop(self, name):
        """The process first gets the broadcasts and replies that it is owed."""
        run_name = self.run_name(name)
        if name in SENDERS:
            self.running[name].send_signal(PAUSE)
        else:
            self.journal.write('leaving', process=run_name)
        self.await_that(f'{name} is leaving', lambda: run_name not in self.ledger.ready,
                        START_SECONDS + self.settings['timeout'])
        self.await_deliveries(receiver=run_name)
        process = self.running[name]
        process.send_signal(STOP)
        try:
            process.wait(START_SECONDS * self.arguments.slow)
        except subprocess.TimeoutExpired:
            raise self.failure(name, 'does not stop') from None
        del self.running[name]
        if process.returncode != 0:
            raise self.failure(name, f'has stopped with {process.returncode}')

    def await_sending(self, but=()):
        before = self.ledger.sent.copy()
        senders = [self.run_name(name) for name in SENDERS if name not in but]
        self.await_that('every sender gets its confirms', lambda: all(
            self.ledger.sent[name] > before[name] for name in senders),
            START_SECONDS + self.settings['timeout'])

    def await_deliveries(self, receiver=None, but=()):
        """Awaits what is owed now. What stays away fails the run at its end, which then shows all
        flows that are broken, and whether their messages were lost or late."""
        ledger = self.ledger
        ledger.update()
        awaited = {one for one in ledger.owed - ledger.overdue
                   if receiver in (None, one.receiver) and one.flow not in but}
        while not self.holds_within(self.patience, lambda: awaited.isdisjoint(ledger.owed)):
            before = len(awaited)
            awaited &= ledger.owed
            if len(awaited) > before // 2:  # a backlog that drains well gets more time
                ledger.overdue |= awaited
                note('overdue: ' + ', '.join(sorted({one.flow for one in awaited})))
                return

    def check_service(self):
        self.run_for(self.arguments.dwell)
        self.await_sending()
        self.await_deliveries()
