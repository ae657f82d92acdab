"""What every application process has: its settings, its journal and two signals."""

import itertools
import json
import os
import signal
import time

from journal import Journal

SETTINGS_VARIABLE = 'MOVING_SOAK_SETTINGS'
# A sender stops sending, but still takes replies.
PAUSE = signal.SIGUSR1
# The process finishes what it has begun, closes its connections and exits.
STOP = signal.SIGUSR2
POLL_SECONDS = 0.2


class Role:
    def __init__(self):
        settings = json.loads(os.environ[SETTINGS_VARIABLE])
        self.name, self.uri = settings['name'], settings['uri']
        self.rate, self.timeout = settings['rate'], settings['timeout']
        self.queue_arguments = settings['queue_arguments']
        self.journal = Journal(settings['journal'], self.name)
        self.signals = set()
        for number in PAUSE, STOP:
            signal.signal(number, lambda received, _: self.signals.add(received))

    @property
    def stopping(self):
        return STOP in self.signals

    def serve(self, poll):
        """`poll(seconds)` handles deliveries for at most that long."""
        while not self.stopping:
            poll(POLL_SECONDS)

    def send_steadily(self, send, poll, rate=None):
        """Calls `send(message)` at the rate, whether or not replies arrive."""
        self.journal.write('ready')
        for number in itertools.count():
            if self.signals:
                break
            send(f'{self.name}/{number}')
            due = time.monotonic() + 1 / (rate or self.rate)
            while (left := due - time.monotonic()) > 0:
                poll(left)
        self.journal.write('leaving')
        self.serve(poll)
