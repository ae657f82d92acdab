#!/usr/bin/python3
"""Compares publishers that an external back end authorises with an internal one, and measures an
established client while 1,000 logins wait for a hung back end."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import re
import resource
import statistics
import subprocess
import urllib.parse
from collections.abc import Callable

from support.auth import chain, start_login
from support.bridging import Ringtail
from support.cases import selected
from support.cluster import arguments_of
from support.directory import GROUPS, Directory, password_of, query_settings
from support.issuer import Issuer
from support.waiting import wait
from support.web_backend import WebBackend, allow

WAITING_LOGINS = 1000
ROUTES = {'direct exchange': ['--exchange-type', 'direct'],
          'topic exchange, one key': ['--exchange-type', 'topic'],
          'topic exchange, 8 keys in turn': ['--exchange-type', 'topic', '--queues', '8']}


class Counted(Ringtail):
    def command(self, number: int) -> list[str]:
        return ['valgrind', '--tool=cachegrind', '--cache-sim=no', '--branch-sim=no',
                '--cachegrind-out-file=' + self.path('counts'), self.binary]

    def shard_flags(self, number: int) -> list[str]:
        return ['--shards', '1']


def perf(node: Ringtail, login: tuple[str, str], *options: str) -> float:
    """Messages per second."""
    uri = node.uri(login=':'.join(urllib.parse.quote(part, safe='') for part in login))
    done = subprocess.run(
        [os.path.join(os.path.dirname(node.binary), 'ringtail-perf'), '--json', '--uri', uri,
         '--size', '16', '--auto-ack', '--confirm', '1000', '--exchange', 'bench', *options],
        capture_output=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f'ringtail-perf failed: {done.stdout!r} {done.stderr!r}')
    return float(json.loads(done.stdout)['consume_rate'])


def instructions(arguments: argparse.Namespace, settings: str, login: tuple[str, str],
                 route: list[str]) -> float:
    """Per message: the difference between a long and a short run."""
    totals = []
    for count in 1000, 201_000:
        with Counted(arguments, settings=settings) as node:
            perf(node, login, '--count', str(count), *route)
            node.stop(1)
            with open(node.path('counts'), encoding='utf-8') as counts:
                totals.append(int(re.findall(r'^summary: (\d+)', counts.read(), re.MULTILINE)[0]))
    return (totals[1] - totals[0]) / 200_000


def paired(rounds: int, measure: Callable[[], float], reference: Callable[[], float]) -> str:
    ratios = [measure() / reference() for _ in range(rounds)]
    return f'{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})'


def rate_while_hung(node: Ringtail, login: tuple[str, str], service: WebBackend,
                    hung: bool) -> float:
    """Of the last two seconds of three. The logins come in the first."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as clients:
        rate = pool.submit(perf, node, login, '--duration', '3', '--warmup', '1', '--keep')
        wait(0.4)
        if hung:
            service.answering.clear()
            clients.callback(service.answering.set)
            for number in range(WAITING_LOGINS):
                clients.enter_context(start_login(node, f'u{number}', 'p'))
        result = rate.result()
    node.await_that('the logins have ended', lambda: not node.api('GET', 'connections'))
    return result


def main() -> None:
    arguments = arguments_of(__doc__, lambda parser: parser.set_defaults(slow=10.0, rounds=5))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with Directory() as directory, Issuer(arguments) as issuer, WebBackend(allow) as service:
        settings = (chain('internal', 'oauth2', 'ldap', 'http') + directory.settings() +
                    query_settings(resource_access=f'{{in_group, "cn=admins,{GROUPS}"}}') +
                    issuer.settings() + service.settings())
        logins = {'internal': ('guest', 'guest'), 'oauth2': ('token', issuer.token()),
                  'ldap': ('admin', password_of('admin')), 'http': ('web', 'p')}
        parts = selected(('instructions', 'hung'), arguments.only)
        for kind, route in ROUTES.items() if 'instructions' in parts else ():
            counts = {name: instructions(arguments, settings, login, route)
                      for name, login in logins.items()}
            print(f'{kind}, instructions per message:', ', '.join(
                f'{name} {count:.0f} ({count / counts["internal"]:.3f})'
                for name, count in counts.items()), flush=True)
        if 'hung' not in parts:
            return
        with Ringtail(arguments, settings=settings) as node:
            rate_while_hung(node, logins['http'], service, False)
            before = node.peak_mib()
            ratio = paired(arguments.rounds,
                           lambda: rate_while_hung(node, logins['http'], service, True),
                           lambda: rate_while_hung(node, logins['http'], service, False))
            print(f'rate while {WAITING_LOGINS} logins wait, against none: {ratio}; '
                  f'peak RSS {before:.0f} MiB before, {node.peak_mib():.0f} MiB after')


if __name__ == '__main__':
    main()
