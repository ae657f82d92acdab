#!/usr/bin/python3
"""Keeps 1,000 replicated queues busy on three nodes while other processes take most of the CPU.

No message may be lost, and all replicas must be in sync soon after the load ends.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys

from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.replicated import Replicated

QUEUE_TYPES = {'quorum': 'x-queue-type=quorum', 'mirrored': 'x-ha-policy=all'}
RECOVERY_SECONDS = 10


@contextlib.contextmanager
def started(commands):
    processes = [subprocess.Popen(command, stdout=subprocess.PIPE) for command in commands]
    try:
        yield processes
    finally:
        for process in processes:
            process.kill()
            process.communicate()


def perf(cluster, name, queues, flags):
    brokers = ','.join(f'{address}:{cluster.port}' for address in cluster.addresses.values())
    return [os.path.join(os.path.dirname(cluster.binary), 'ringtail-perf'), *(
        f'--json --interval 0 --uri {brokers} --queue {name} --queues {queues} --durable --keep '
        f'--queue-arg {QUEUE_TYPES[name]} --persistent --size 1024 {flags}').split()]


def masters_if_in_sync(cluster):
    queues = cluster.get(1, 'queues?columns=name,node,synchronised_slave_nodes') or [{}]
    if all(len(queue.get('synchronised_slave_nodes', [])) == 2 for queue in queues):
        return {(queue['name'], queue['node']) for queue in queues}
    return None


def a_cluster_short_of_cpu_recovers_by_itself(arguments):
    each = arguments.queues // len(QUEUE_TYPES)
    with Replicated(arguments) as cluster:
        cluster.start_stopped()
        for name in QUEUE_TYPES:
            subprocess.run(perf(cluster, name, each, f'--count {each} --confirm 1'),
                           stdout=subprocess.DEVNULL, check=True)
        cluster.await_that('all replicas are in sync', lambda: masters_if_in_sync(cluster), 60)
        before = masters_if_in_sync(cluster)
        load = (f'--existing --producers {each} --consumers {each} --confirm 20 --prefetch 100 '
                f'--duration {arguments.seconds} --resubscribe --allow duplicated,reordered')
        with started([[sys.executable, '-c', 'while True: pass']] * arguments.hogs):
            with started([perf(cluster, name, each, load) for name in QUEUE_TYPES]) as clients:
                reports = [json.loads(client.stdout.read()) for client in clients]
        for name, report in zip(QUEUE_TYPES, reports):
            print(name, {key: report[key] for key in (
                'confirmed', 'nacked', 'lost', 'duplicated', 'cancels', 'longest_confirm_gap_ms')})
        took = cluster.await_that('all replicas are in sync again',
                                  lambda: masters_if_in_sync(cluster), RECOVERY_SECONDS)
        print(f'in sync after {took:.1f} s; '
              f'{len(before - masters_if_in_sync(cluster))} masters have moved')
        expect([report['failures'] for report in reports], [[], []], "the clients' failures")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--queues', type=int, default=1000, help='half quorum, half mirrored')
    parser.add_argument('--hogs', type=int, default=8, help='processes that only use the CPU')
    parser.add_argument('--seconds', type=int, default=300)


if __name__ == '__main__':
    sys.exit(run_cases([a_cluster_short_of_cpu_recovers_by_itself],
                       arguments_of(__doc__, add_options)))
