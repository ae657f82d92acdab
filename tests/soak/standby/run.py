#!/usr/bin/env python3
"""Checks a standby's promises and costs, with two three-node clusters and a slow link."""

import argparse
import sys
from collections.abc import Callable

from soak.standby.figures import lag, outage
from soak.standby.pair import KINDS, Pair
from soak.standby.safety import emptied, holes, kills, switches, tokens
from support.cases import passes, summarize

CHECKS = {check.__name__: check for check in (lag, kills, holes, tokens, outage, switches, emptied)}
SIZES = [
    ('--round-trip-ms', 50, 'between the sites'),
    ('--shards', 1, 'of each node'),
    ('--queues', 100, 'of the load, at least 2'),
    ('--rate', 5000, 'of the load, in messages of 1 KiB per second'),
    ('--seconds', 60, 'lag, outage: the length of each measurement'),
    ('--kills', 20, 'kills: how often the primary site dies'),
    ('--paged', 1_000_000, 'holes: messages'),
    ('--tokens', 1000, 'tokens: how many circulate'),
    ('--cuts', 10, 'tokens: how often the link is cut'),
    ('--outage-seconds', 600, 'outage: its length'),
    ('--backlog', 100_000, 'outage: messages that the standby has, and as many that it misses'),
    ('--switches', 10, 'switches: how many without a fault, and how many with one'),
]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument('--broker-binary', required=True)
    parser.add_argument('--only', nargs='+', choices=CHECKS, default=list(CHECKS), help='checks')
    parser.add_argument('--kind', choices=KINDS, default='quorum', help="of the load's queues")
    for name, default, text in SIZES:
        parser.add_argument(name, type=int, default=default, help=text)
    for site in 'primary', 'standby':
        parser.add_argument(f'--{site}-cpus', help=f'for the first {site}, such as 0-3')
    parser.add_argument('--strict', action='store_true', help='fail if a speed target is missed')
    parser.add_argument('--slow', type=float, default=1.0, help='factor for all deadlines')
    parser.add_argument('--keep', action='store_true', help="leave the nodes' files, print logs")
    return parser.parse_args()


def run(check: Callable[[Pair], None], arguments: argparse.Namespace) -> None:
    with Pair(arguments) as pair:
        check(pair)


def main() -> int:
    arguments = parse_arguments()
    return int(summarize([passes(name, run, CHECKS[name], arguments) for name in arguments.only]))


if __name__ == '__main__':
    sys.exit(main())
