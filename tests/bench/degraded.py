#!/usr/bin/python3
"""Measures queues with three replicas while one host is slow, distant, frozen or killed.

Each node runs in a network namespace of its own. A round trip between hosts takes 1 ms, and 2 ms
are added to each disk sync. Messages have 1 KiB and are persistent and confirmed. Latencies and
gaps are measured at 500 messages a second. Clients run on the master's host, or on a mirror's if
the master is frozen or killed. The row with short disk stalls also counts cancelled consumers and
changes of master, which should both be 0.

Needs root, /dev/net/tun and a C++ compiler. Prints a Markdown table on stdout and progress on
stderr. Nodes keep their data under $TMPDIR. The exit code is 1 if a row failed or timed out.
"""

import argparse
import contextlib
import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from comparison import system, table
from comparison.broker import Broker
from comparison.results import Results
from comparison.runner import Settings, measure_broker, raise_open_files_limit, unwind_on_signals
from comparison.workloads import Workload
from impaired.brokers import POLICIES, RabbitMQOnHosts, RingtailOnHosts
from impaired.conditions import CONDITIONS, Scenario
from impaired.hosts import Hosts, simulated_hosts
from support.checks import Wrong
from support.rabbitmq_cluster import missing_part


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add, path = parser.add_argument, os.path.abspath
    add('--broker-binary', type=path, metavar='FILE', help='Ringtail')
    add('--old-binary', type=path, metavar='FILE', help='an earlier build of Ringtail')
    add('--rabbitmq4', type=path, metavar='DIR', help='RabbitMQ 4, always with quorum queues')
    add('--perf-binary', type=path, metavar='FILE',
        help='the load generator (default: ringtail-perf beside the first Ringtail binary)')
    add('--type', choices=POLICIES, default='quorum',
        help="Ringtail's queues; classic ones have ha-mode: all (default: quorum)")
    add('--queues', type=int, default=1, metavar='N',
        help='queues that share the load, all with their master on one host (default: 1)')
    add('--leader', choices=('master', 'impaired', 'other'), default='master',
        help="the node that leads Ringtail's Raft cluster when a round starts: the master's, the "
        'impaired one (a mirror if none is), or one that is neither (default: master)')
    add('--only', default='', metavar='TEXT', help='rows with this text in their title or name: '
        + ', '.join(condition.name for condition in CONDITIONS))
    add('--rounds', type=int, default=3, metavar='N', help='the median is reported (default: 3)')
    add('--seconds', type=float, default=3, metavar='S',
        help='length of a measurement, and of the load after a fault (default: 3)')
    add('--timeout', type=float, default=900, metavar='S',
        help='limit for all rounds of one row, with setup and cleanup (default: 900)')
    add('--json', type=Path, metavar='FILE', help='write every round and the hardware')
    return parser


def chosen_rows(arguments: argparse.Namespace) -> list[Workload]:
    text = arguments.only.lower()
    return [Scenario(condition, arguments.queues, arguments.leader).workload()
            for condition in CONDITIONS
            if text in condition.name or text in condition.title.lower()]


def chosen_brokers(arguments: argparse.Namespace, hosts: Hosts) -> dict[str, Callable[[], Broker]]:
    ringtail = partial(RingtailOnHosts, queue_type=arguments.type)
    choices = [('ringtail', ringtail, arguments.broker_binary),
               ('old', ringtail, arguments.old_binary),
               ('rabbitmq4', RabbitMQOnHosts, arguments.rabbitmq4)]
    return {key: partial(kind, location, hosts) for key, kind, location in choices if location}


def usage_error(arguments: argparse.Namespace) -> str | None:
    if not (arguments.broker_binary or arguments.old_binary or arguments.rabbitmq4):
        return 'give --broker-binary, --old-binary or --rabbitmq4'
    if not arguments.perf_binary:
        return 'give --broker-binary or --perf-binary'
    for option in ('queues', 'rounds', 'seconds', 'timeout'):
        if not (value := getattr(arguments, option)) > 0:
            return f'--{option} must be positive, not {value}'
    if not chosen_rows(arguments):
        return f'--only {arguments.only!r} matches no row'
    if arguments.json and not arguments.json.parent.is_dir():
        return f'{arguments.json.parent} is not a directory'
    for binary in (arguments.broker_binary, arguments.old_binary, arguments.perf_binary):
        if binary and not (os.path.isfile(binary) and os.access(binary, os.X_OK)):
            return f'{binary} is not an executable file'
    return missing_part(arguments.rabbitmq4) if arguments.rabbitmq4 else None


def measure(arguments: argparse.Namespace, rows: list[Workload]) -> Results:
    unwind_on_signals()
    raise_open_files_limit()
    settings = Settings(arguments.perf_binary, arguments.rounds, arguments.seconds,
                        arguments.timeout)
    options = {'type': arguments.type, 'queues': arguments.queues, 'leader': arguments.leader}
    results = Results(system.hardware())
    with simulated_hosts() as hosts, contextlib.redirect_stdout(sys.stderr):
        for key, make in chosen_brokers(arguments, hosts).items():
            hosts.restore()
            results.add(key, measure_broker(key, make, rows, settings))
            if key != 'rabbitmq4':
                results.brokers[key]['options'] = options
            if arguments.json:  # an interrupted run keeps the brokers that have finished
                results.save(arguments.json)
    return results


def main() -> int:
    parser = make_parser()
    arguments = parser.parse_args()
    if (binary := arguments.broker_binary or arguments.old_binary) and not arguments.perf_binary:
        arguments.perf_binary = str(Path(binary).with_name('ringtail-perf'))
    if error_text := usage_error(arguments):
        parser.error(error_text)
    rows = chosen_rows(arguments)
    results = measure(arguments, rows)
    print(table.render(results, rows))
    print(f'Options: --type {arguments.type} --queues {arguments.queues} '
          f'--leader {arguments.leader}.')
    return 0 if results.all_ok() else 1


if __name__ == '__main__':
    try:
        sys.exit(main())
    except (Wrong, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f'degraded.py: {error}')
    except KeyboardInterrupt:
        sys.exit(130)
