#!/usr/bin/env python3
"""Compares what ordinary clients see on three nodes with what they saw on RabbitMQ.

The records are of RabbitMQ 4.2.5's quorum queues and 3.10.8's mirrored queues; clients.py explains
their notation. Ringtail may differ only by the rules in differences.py.

  compare.py --broker-binary build/ringtail [--scenario TEXT]
  compare.py --broker-binary build/ringtail --record DIRECTORY_OF_RABBITMQ
"""

import sys
from pathlib import Path

from differences import Rule
from lockstep import Lockstep
from model import matches, predict
from records import VERSIONS, read_record, record
from scenarios import scenarios_of
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.operated import started
from support.waiting import poll

MANUAL = Path(__file__).resolve().parents[2] / 'docs' / 'DIFFERENCES.md'
SCENARIOS = [scenario for kind in VERSIONS for scenario in scenarios_of(kind)]
STEP_SECONDS = 15
RESTART_SECONDS = 60


def describe_fault(scenario, index, outcome, predicted):
    return (f'\n  {scenario.name}, step {index + 1} ({scenario.steps()[index]}):'
            f'\n    seen      {outcome}\n    predicted {predicted}')


def the_model_without_rules_reproduces_rabbitmq(_):
    recorded = {name: lines for kind in VERSIONS for name, lines in read_record(kind).items()}
    expect(list(recorded), [scenario.name for scenario in SCENARIOS], 'the recorded scenarios')
    for scenario in SCENARIOS:
        steps, outcomes = zip(*recorded[scenario.name])
        expect(list(steps), scenario.steps(), f'the recorded steps of {scenario.name}')
        for index, pair in enumerate(zip(outcomes, predict(scenario, set()))):
            if not matches(*pair):
                raise Wrong(describe_fault(scenario, index, *pair))


def each_rule_has_an_effect_and_is_in_the_manual(_):
    manual, rules = MANUAL.read_text(encoding='utf-8'), set(Rule)
    for rule in Rule:
        if all(predict(one, rules) == predict(one, rules - {rule}) for one in SCENARIOS):
            raise Wrong(f'no scenario needs the rule {rule.name}')
        if f'| {rule.value} |' not in manual:
            raise Wrong(f'{MANUAL.name} has no row for: {rule.value}')


def await_outcomes(predicted, seconds):
    """Returns {Clients: outcome} for those that never match. An unpredicted event that arrives
    after a match fails the next step."""
    differing = dict.fromkeys(predicted)

    def all_match():
        for clients in list(differing):
            differing[clients] = clients.outcome()
            if matches(differing[clients], predicted[clients]):
                clients.events.clear()
                del differing[clients]
        return not differing
    poll(all_match, seconds)
    return differing


def ringtail_differs_only_by_the_rules(arguments):
    scenarios = [scenario for scenario in SCENARIOS if arguments.scenario in scenario.name]
    remaining = {one.name: enumerate(predict(one, set(Rule))) for one in scenarios}
    faults = []
    with started(arguments) as cluster:
        lockstep = Lockstep(cluster, scenarios, RESTART_SECONDS)
        for stepped in lockstep.rounds():
            indexes, predicted = {}, {}
            for clients in stepped:
                indexes[clients], predicted[clients] = next(remaining[clients.scenario.name])
            # A run that has failed goes on only to report more.
            seconds = (1 if faults else STEP_SECONDS) * arguments.slow
            for clients, outcome in await_outcomes(predicted, seconds).items():
                faults.append(
                    describe_fault(clients.scenario, indexes[clients], outcome, predicted[clients]))
                lockstep.running.remove(clients)
    print(f'# {len(scenarios)} scenarios of {sum(len(one.steps()) for one in scenarios)} steps')
    if faults or not scenarios:
        raise Wrong(''.join(faults) or 'no scenario was run')


def main():
    def more(parser):
        parser.add_argument('--record', metavar='DIRECTORY', help='ask the RabbitMQ found there')
        parser.add_argument('--scenario', default='', help='only scenarios with this in their name')

    arguments = arguments_of(__doc__, more)
    cases = [the_model_without_rules_reproduces_rabbitmq,
             each_rule_has_an_effect_and_is_in_the_manual, ringtail_differs_only_by_the_rules]
    return run_cases([record] if arguments.record else cases, arguments)


if __name__ == '__main__':
    sys.exit(main())
