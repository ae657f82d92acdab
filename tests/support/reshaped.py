"""Clusters whose nodes differ in role and zone, and where their queues are."""

import collections
import json
import os
import subprocess
from typing import Any, Iterable

from support.checks import Wrong
from support.http_api import call_api
from support.replicated import Replicated


class Reshaped(Replicated):
    """Nodes join node 1 one by one. `settings` holds configuration lines for each node."""

    def __init__(self, arguments: Any, size: int, settings: dict[int, str] | None = None) -> None:
        super().__init__(arguments, size)
        self.settings = settings or {}

    def start(self, number: int, *flags: str, together: bool = False) -> None:
        path = self.path(f'node{number}.conf')
        with open(path, 'w', encoding='ascii') as out:
            out.write('loopback_users.guest = false\n' + self.settings.get(number, '') + '\n')
            if together:
                out.writelines(f'cluster_formation.classic_config.nodes.{at} = {self.name(at)}\n'
                               for at in self.addresses)
            elif number != 1:
                out.write(f'join = {self.addresses[1]}:{self.cluster_port}\n')
        super().start(number, '--config', path, *flags, together=False)

    def add(self, *numbers: int) -> None:
        for number in numbers:
            self.start(number)
            self.await_ready(number)

    def url(self, number: int) -> str:
        return f'http://guest:guest@{self.addresses[number]}:{self.management}'

    def api(self, method: str, path: str, body: Any = None, number: int = 1) -> Any:
        return call_api(self.url(number), method, path, body)

    def spawn_ctl(self, *words: str) -> 'subprocess.Popen[str]':
        """With its progress lines; the caller ends it."""
        program = os.path.join(os.path.dirname(self.binary), 'ringtailctl')
        return subprocess.Popen([program, '--url', self.url(1), *words], stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def set_policy(self, prefix: str, definition: dict[str, Any]) -> None:
        self.ctl(1, 'set_policy', prefix, '^' + prefix, json.dumps(definition))

    def fill(self, node: int, prefix: str, count: int, backlog: Iterable[int] = (),
             arguments: dict[str, Any] | None = None) -> list[str]:
        """Declares so many queues through that node, each with these messages."""
        names = [f'{prefix}{at}' for at in range(count)]
        with self.connect(node) as connection:
            channel = connection.channel()
            for name in names:
                channel.queue_declare(name, durable=True, arguments=arguments)
        for name in names if backlog else ():
            self.publish(node, name, backlog)
        return names

    def replicas(self, number: int = 1, demoted: bool = True) -> dict[str, list[int]]:
        """Each queue's master, then its synchronised mirrors by number. Down queues have none.
        `demoted` includes mirrors that have left the in-sync set, which a busy machine can cause
        at any time. A new mirror does not count until it is synchronised."""
        numbers = {self.name(one): one for one in self.addresses}
        found = {}
        for row in self.api('GET', 'queues', number=number):
            mirrors = set(row['synchronised_slave_nodes'])
            if demoted:
                former = {one['node'] for one in row.get('former_replicas', ())}
                mirrors |= former.intersection(row['slave_nodes'])
            names = [row['node'], *sorted(mirrors, key=numbers.__getitem__)]
            found[row['name']] = [] if row['state'] == 'down' else [numbers[one] for one in names]
        return found

    def await_in_sync(self, queues: Iterable[str], count: int, number: int = 1) -> None:
        def reached() -> bool:
            found = self.replicas(number, demoted=False)
            return all(len(found[name]) == count for name in queues)
        self.await_that(f'{count} replicas in sync', reached, 40)

    def expect_even(self, nodes: Iterable[int]) -> None:
        """Masters and replicas are within 10% of the mean."""
        found = self.replicas().values()
        for what, held in (('masters', [one[0] for one in found]),
                           ('replicas', [node for one in found for node in one])):
            counts = [collections.Counter(held)[node] for node in nodes]
            print(f'# {what}: {counts}')
            mean = len(held) / len(counts)
            if any(abs(count - mean) > 0.1 * mean for count in counts):
                raise Wrong(f'{what} are uneven: {counts}')


def expect_in(part: str, text: str) -> None:
    if part not in text:
        raise Wrong(f'{part!r} is not in {text!r}')
