#!/usr/bin/env python3
"""Compares every queue, consumer, exchange, binding and policy argument with RabbitMQ 4.2.5.

The probes run against three nodes. Each must end as recorded.json says that it ended on RabbitMQ,
unless differences.py lists it; and each difference listed there must exist and be in the manual.

  compare.py --broker-binary build/ringtail [--subject TEXT]
  compare.py --broker-binary build/ringtail --record DIRECTORY_OF_RABBITMQ [--subject TEXT]
"""

import collections
import json
import sys
from pathlib import Path


import acceptance
import effects
from client import Client
from differences import DIFFERENCES
from support import raw
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.operated import started
from support.rabbitmq_cluster import RabbitCluster

HERE = Path(__file__).resolve().parent
RECORDED = HERE / 'recorded.json'
MANUAL = HERE.parents[1] / 'docs' / 'DIFFERENCES.md'
VERSION = '4.2.5'
PLUGINS = ['rabbitmq_consistent_hash_exchange', 'rabbitmq_random_exchange', 'rabbitmq_sharding',
           'rabbitmq_recent_history_exchange', 'rabbitmq_federation', 'rabbitmq_jms_topic_exchange']
# RabbitMQ acts on some arguments only from timers that take minutes by default.
SHORT_TIMERS = """[{rabbit, [
  {channel_tick_interval, 100}, {quorum_tick_interval, 500}, {collect_statistics_interval, 500},
  {dead_letter_worker_publisher_confirm_timeout, 500},
  {quorum_membership_reconciliation_enabled, true},
  {quorum_membership_reconciliation_interval, 1000},
  {quorum_membership_reconciliation_trigger_interval, 500}]}].
"""


def run_probes(cluster, arguments):
    """{(subject, variant): outcome}"""
    raw.DEADLINE = 20 * arguments.slow
    client = Client(cluster, arguments.slow)
    outcomes = {}
    for subject, variant, probe in (*acceptance.probes(), *effects.probes()):
        if arguments.subject not in subject:
            continue
        try:
            outcomes[subject, variant] = client.run(probe)
        except (AssertionError, raw.Eof) as error:
            raise Wrong(f'{subject} [{variant}]: {error}') from error
    return outcomes


def read_recording():
    return {(subject, variant): outcome
            for subject, outcomes in json.loads(RECORDED.read_text(encoding='utf-8')).items()
            for outcome, variants in outcomes.items() for variant in variants.split()}


def record(arguments):
    outcomes = read_recording() if arguments.subject else {}
    with RabbitCluster(arguments.record, 3, plugins=PLUGINS, slow=arguments.slow) as rabbit:
        Path(rabbit.path('advanced.config')).write_text(SHORT_TIMERS, encoding='ascii')
        rabbit.boot()
        if (version := rabbit.api('GET', 'overview')['rabbitmq_version']) != VERSION:
            raise Wrong(f'this is RabbitMQ {version}, not {VERSION}')
        outcomes.update(run_probes(rabbit, arguments))
    grouped = collections.defaultdict(lambda: collections.defaultdict(list))
    for (subject, variant), outcome in outcomes.items():
        grouped[subject][outcome].append(variant)
    RECORDED.write_text(json.dumps(
        {subject: {outcome: ' '.join(variants) for outcome, variants in by_outcome.items()}
         for subject, by_outcome in grouped.items()}, indent=1) + '\n', encoding='utf-8')


def listed_outcomes(recorded):
    """{(subject, variant): (item, Ringtail's outcome)}; the variant * stands for all."""
    listed = {}
    for item, entries in DIFFERENCES.items():
        for subject, variants, outcome in entries:
            names = variants.split() if variants != '*' else [
                variant for (one, variant), theirs in recorded.items()
                if one == subject and theirs != outcome]
            if not names or any(recorded.get((subject, one), outcome) == outcome for one in names):
                raise Wrong(f'{item}: in {subject} [{variants}] RabbitMQ does not differ')
            listed.update({(subject, name): (item, outcome) for name in names})
    return listed


def only_listed_differences_exist(arguments):
    recorded = read_recording()
    listed = listed_outcomes(recorded)
    with started(arguments) as cluster:
        outcomes = run_probes(cluster, arguments)
    faults = collections.defaultdict(list)
    for subject, variant in [*outcomes, *(one for one in recorded if one not in outcomes)]:
        ours, theirs = outcomes.get((subject, variant)), recorded.get((subject, variant))
        item, expected = listed.get((subject, variant), (None, theirs))
        if ours != expected and arguments.subject in subject:
            note = f', listed as {expected} under {item}' if item else ''
            faults[f'{subject}: RabbitMQ {theirs}, Ringtail {ours}{note}'].append(variant)
    print(f'# {len(outcomes)} probes, {len(listed.keys() & outcomes)} with a listed difference')
    if faults or not outcomes:
        raise Wrong(''.join(f'\n  {fault} [{" ".join(variants)}]'
                            for fault, variants in faults.items()) or 'no probe was run')


def the_manual_has_each_difference(_):
    manual = MANUAL.read_text(encoding='utf-8') if MANUAL.exists() else ''
    if missing := [item for item in DIFFERENCES if f'| {item} |' not in manual]:
        raise Wrong(f'{MANUAL.name} has no row for: {"; ".join(missing)}')


def main():
    def more(parser):
        parser.add_argument('--record', metavar='DIRECTORY', help='ask the RabbitMQ found there')
        parser.add_argument('--subject', default='', help='only probes with this in their subject')

    arguments = arguments_of(__doc__, more)
    cases = [only_listed_differences_exist, the_manual_has_each_difference]
    return run_cases([record] if arguments.record else cases, arguments)


if __name__ == '__main__':
    sys.exit(main())
