"""Records what the clients of each scenario see on RabbitMQ, and reads those records."""

import collections
from pathlib import Path

from lockstep import Lockstep
from scenarios import scenarios_of
from support.checks import Wrong
from support.rabbitmq_cluster import BOOT_SECONDS, RabbitCluster
from support.waiting import wait

VERSIONS = {'quorum': '4.2.5', 'mirrored': '3.10.8'}
QUIET_SECONDS = 0.3


def path_of(kind):
    return Path(__file__).resolve().with_name(f'rabbitmq-{VERSIONS[kind]}-{kind}.txt')


def read_record(kind):
    """{scenario name: [(step, outcome)]}"""
    blocks = (block.splitlines() for block in path_of(kind).read_text('ascii').split('\n\n'))
    return {name: [tuple(line.split(' > ')) for line in lines] for name, *lines in blocks}


def settled_outcomes(stepped, slow):
    """A recording expects nothing, so it waits until the outcomes stop changing."""
    previous = None
    while (outcomes := [clients.outcome() for clients in stepped]) != previous:
        previous = outcomes
        wait(QUIET_SECONDS * slow)
    return outcomes


def transcribe(cluster, scenarios):
    seen = collections.defaultdict(list)
    for stepped in Lockstep(cluster, scenarios, BOOT_SECONDS).rounds():
        for clients, outcome in zip(stepped, settled_outcomes(stepped, cluster.slow)):
            seen[clients.scenario.name].append(outcome)
            clients.events.clear()
    return '\n'.join(
        f'{scenario.name}\n' + ''.join(
            f'{step} > {outcome}\n' for step, outcome in zip(scenario.steps(), seen[scenario.name]))
        for scenario in scenarios)


def record(arguments):
    with RabbitCluster(arguments.record, 3, slow=arguments.slow, keep=arguments.keep) as rabbit:
        rabbit.boot()
        version = rabbit.api('GET', 'overview')['rabbitmq_version']
        kind = next((kind for kind, wanted in VERSIONS.items() if wanted == version), None)
        if kind is None:
            raise Wrong(f'this is RabbitMQ {version}, not {" or ".join(VERSIONS.values())}')
        path_of(kind).write_text(transcribe(rabbit, scenarios_of(kind)), 'ascii')
