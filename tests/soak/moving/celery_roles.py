"""A Celery application: its worker, a client that sends tasks and a monitor that pings.

  celery_roles.py ROLE
"""

import contextlib
import os
import signal
import socket
import sys
import time

import celery
import kombu
from amqp.exceptions import MessageNacked
from celery import bootsteps, signals
from kombu.common import Broadcast
from kombu.transport import pyamqp

from journal import Ledger
from role import POLL_SECONDS, Role

role = Role()
journal = role.journal
app = celery.Celery('moving', broker=role.uri, backend='rpc://')
app.conf.update(
    task_queues=[kombu.Queue('celery', kombu.Exchange('celery'), routing_key='celery',
                             queue_arguments=role.queue_arguments),
                 Broadcast('announcements')],
    task_routes={'announce': {'queue': 'announcements', 'exchange': 'announcements'}},
    task_acks_late=True, broker_transport_options={'confirm_publish': True},
    # A retry would hide a lost connection, and could send a task twice.
    task_publish_retry=False, broker_connection_retry=False)

if role.queue_arguments:
    # RabbitMQ's quorum queues refuse the prefetch limit per channel that Celery sets before 5.5.
    pyamqp.Transport.qos_semantics_matches_spec = lambda *_: True


@app.task(name='work')
def work(message):
    journal.write('received', message, 'task')
    return message


@app.task(name='announce', ignore_result=True)
def announce(message):
    journal.write('received', message, 'announcement')


class FinishOnRequest(bootsteps.StartStopStep):
    """Celery's warm shutdown can drop the last acknowledgements, and those tasks then run twice.
    This step cancels the consumers first, and shuts down once the acknowledgements are sent."""

    requires = ('celery.worker.consumer.tasks:Tasks',)

    def start(self, consumer):
        consumer.timer.call_after(POLL_SECONDS, self.check, (consumer,))

    def check(self, consumer):
        if not role.stopping:
            self.start(consumer)
            return
        consumer.task_consumer.cancel()
        # The next turn sends the acknowledgements of tasks that ran meanwhile. The callbacks of a
        # turn run in any order, so the shutdown waits for the turn after that.
        consumer.call_soon(consumer.call_soon, os.kill, os.getpid(), signal.SIGTERM)


def worker():
    app.steps['consumer'].add(FinishOnRequest)
    signals.worker_ready.connect(lambda **_: journal.write('ready', 'announcement', 'ping'),
                                 weak=False)
    app.worker_main(['--quiet', 'worker', '--pool', 'solo', '--concurrency', '1',
                     '--hostname', f'{role.name}@soak', '--loglevel', 'WARNING'])


def client():
    def send(message):
        journal.write('sending', message, 'task', 'result', 'announcement')
        work.delay(message)
        with journal.broadcasting(message, 'announcement', MessageNacked):
            announce.delay(message)

    def poll(seconds):
        with contextlib.suppress(socket.timeout):
            results.drain_events(timeout=seconds)

    # AsyncResult.get() would wait for one result at a time, and would hide a second copy.
    results = app.backend.result_consumer
    results.on_message = lambda meta: journal.write('received', meta['result'], 'result')
    results.start(None)
    role.send_steadily(send, poll)
    results.stop()


def monitor():
    ledger = Ledger(journal.path)

    def send(message):
        journal.write('sending', message, 'ping')
        ledger.update()
        workers = [f'{one.receiver}@soak' for one in ledger.owed if one[:2] == ('ping', message)]
        with journal.broadcasting(message, 'ping', MessageNacked):
            for hostname, in app.control.ping(workers, timeout=role.timeout):
                journal.write('received', message, 'ping', process=hostname.partition('@')[0])

    role.send_steadily(send, time.sleep, rate=1)


if __name__ == '__main__':
    with app:
        {'worker': worker, 'client': client, 'monitor': monitor}[sys.argv[1]]()
