"""A Celery worker with late acknowledgements. Each task is recorded when it starts.

  tasks.py URI JOURNAL NODE QUEUE...
"""

import sys
import time

import celery
import kombu
from support.waiting import wait

CONCURRENCY = 3
TASK_SECONDS = 1


def application(uri, queues):
    app = celery.Celery('restarts', broker=uri, set_as_current=False)
    app.conf.update(
        task_queues=[kombu.Queue(name, no_declare=True) for name in queues],
        task_default_queue=queues[0], task_acks_late=True, task_ignore_result=True,
        worker_prefetch_multiplier=1, worker_enable_remote_control=False,
        broker_transport_options={'confirm_publish': True},
        task_publish_retry=False)  # A retry could send a task twice.
    return app


def main():
    uri, journal, node, *queues = sys.argv[1:]
    app = application(uri, queues)

    @app.task(name='work')
    def work(task):
        with open(journal, 'a', encoding='ascii') as file:
            file.write(f'{task} {node} {time.time():.3f}\n')
        wait(TASK_SECONDS)

    app.worker_main(['--quiet', 'worker', '--concurrency', str(CONCURRENCY), '--without-gossip',
                     '--without-mingle', '--without-heartbeat', '--loglevel', 'WARNING'])


if __name__ == '__main__':
    main()
