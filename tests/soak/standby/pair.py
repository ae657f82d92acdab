"""Two three-node clusters, the link between them, and the load that ringtail-perf adds."""

import argparse
import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

from soak.standby.link import Link, State
from support.checks import expect
from support.replicated import MIRRORED, QUORUM
from support.sites import Site

KINDS: dict[str, dict[str, str]] = {'classic': {}, 'mirrored': MIRRORED, 'quorum': QUORUM}
PATIENCE_S = 120


class PinnedSite(Site):
    def __init__(self, arguments: argparse.Namespace, name: str, cpus: str | None) -> None:
        super().__init__(arguments, name, 3)
        self._prefix = ['taskset', '--cpu-list', cpus] if cpus else []
        self._shards = arguments.shards

    def command(self, number: int) -> list[str]:
        return [*self._prefix, self.binary]

    def shard_flags(self, number: int) -> list[str]:
        return ['--shards', str(self._shards)]


class Pair(contextlib.ExitStack):
    """`primary` and `standby` change places with each promotion."""

    def __init__(self, arguments: argparse.Namespace) -> None:
        super().__init__()
        self.arguments = arguments
        self.primary = PinnedSite(arguments, 'east', arguments.primary_cpus)
        self.standby = PinnedSite(arguments, 'west', arguments.standby_cpus)
        self.link = Link([(one, self.primary.port) for one in self.primary.addresses.values()],
                         arguments.round_trip_ms)

    def __enter__(self) -> 'Pair':
        with contextlib.ExitStack() as started:
            started.enter_context(self.link)
            started.enter_context(self.primary)
            started.enter_context(self.standby)
            self.push(started.pop_all())
        return self

    def follow(self) -> None:
        self.standby.follow(*(f'amqp://guest:guest@{host}:{port}'
                              for host, port in self.link.addresses))
        self.await_complete()

    def await_complete(self) -> None:
        self.standby.await_complete(PATIENCE_S)

    def swap(self) -> None:
        self.primary, self.standby = self.standby, self.primary

    def force_promotion(self) -> int:
        """The link is cut from then on. Returns the time up to which the standby was complete."""
        self.link.set(State.CUT)
        status = self.standby.await_status(PATIENCE_S, error='the link to') \
            if self.standby.status()['uris'] else self.standby.status()
        expect(status['exempt'], [], 'the exempt queues')
        self.standby.promote(force=True, seconds=PATIENCE_S)
        self.swap()
        return int(status['complete_up_to_ms'])

    def replace_former_primary(self) -> None:
        self.standby.start_stopped()
        self.link.set(State.HEALTHY)
        self.standby.await_status(PATIENCE_S, state='superseded')
        self.standby.resume(replace=True)
        self.await_complete()

    def declare_load(self) -> None:
        for index in range(self.arguments.queues):
            self.primary.declare(1 + index % 3, f'load-{index}', KINDS[self.arguments.kind])

    @contextlib.contextmanager
    def load(self, seconds: float = 86_400) -> Iterator['subprocess.Popen[str]']:
        """Publishes to the primary and consumes, until that time is over or the context ends."""
        site, arguments = self.primary, self.arguments
        clients = str(min(arguments.queues, 10))
        with subprocess.Popen(
                [os.path.join(os.path.dirname(site.binary), 'ringtail-perf'), '--uri',
                 ','.join(f'{one}:{site.port}' for one in site.addresses.values()), '--existing',
                 '--queue', 'load', '--queues', str(arguments.queues), '--producers', clients,
                 '--consumers', clients, '--rate', str(arguments.rate), '--size', '1024',
                 '--persistent', '--confirm', '1000', '--prefetch', '200', '--duration',
                 str(seconds), '--warmup', str(min(seconds / 5, 5)), '--interval', '0', '--json'],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                text=True) as process:
            try:
                yield process
            finally:
                process.kill()


def report_of(load: 'subprocess.Popen[str]') -> dict[str, Any]:
    report: dict[str, Any] = json.loads(load.communicate()[0])
    expect(report['failures'], [], 'the failures of ringtail-perf')
    return report
