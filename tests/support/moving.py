"""What the tests of browsing, moving and argument changes share."""

import argparse
import contextlib
import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pika

from support.checks import Wrong, expect
from support.cluster import run_cases
from support.http_api import Refused, call_api, path_of
from support.replicated import Replicated

Json = dict[str, Any]


def dead_letters_to(queue: str) -> Json:
    return {'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue}


class Moving(Replicated):
    """Queues have 4 MB of memory together, so that a few thousand messages are paged out."""

    def __init__(self, arguments: argparse.Namespace, size: int = 3) -> None:
        super().__init__(arguments, size)
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as config:
            config.write('queue_memory_budget = 4MB\n')

    def url(self, node: int, user: str = 'guest') -> str:
        return f'http://{user}:guest@{self.addresses[node]}:{self.management}'

    def api(self, method: str, path: str, body: Any = None, node: int = 1,
            user: str = 'guest') -> Any:
        return call_api(self.url(node, user), method, path, body)

    def on(self, queue: str, method: str, rest: str, body: Any = None, **how: Any) -> Any:
        """A request to a route below the queue."""
        return self.api(method, f'{path_of("queues", "/", queue)}/{rest}', body, **how)

    def refuses(self, status: int, text: str, *request: Any, **how: Any) -> None:
        try:
            self.on(*request, **how)
        except Refused as refusal:
            if refusal.status != status or text not in str(refusal):
                raise Wrong(f'expected {status} with {text!r}: {refusal}') from None
        else:
            raise Wrong(f'{request} was accepted')

    def add_user(self, name: str, configure: str = '', write: str = '', read: str = '') -> None:
        self.api('PUT', f'users/{name}', {'password': 'guest', 'tags': 'management'})
        self.api('PUT', f'permissions/%2F/{name}',
                 {'configure': configure, 'write': write, 'read': read})

    @contextlib.contextmanager
    def channel(self, node: int = 1) -> Iterator[Any]:
        with self.connect(node) as connection:
            yield connection.channel()

    def send(self, key: str, numbers: Iterable[int], exchange: str = '', size: int = 10,
             **properties: Any) -> None:
        """Persistent messages whose bodies begin with their numbers."""
        with self.channel() as channel:
            channel.tx_select()
            for number in numbers:
                channel.basic_publish(exchange, key, (b'%09d' % number).ljust(size, b'.'),
                                      pika.BasicProperties(delivery_mode=2, **properties))
            channel.tx_commit()

    def browse(self, queue: str, count: int = 1000, node: int = 1) -> list[Json]:
        """All pages, with bodies truncated to their numbers."""
        messages, after = [], '0'
        while after is not None:
            page = self.on(queue, 'GET', f'messages?after={after}&count={count}&truncate=9',
                           node=node)
            messages += page['messages']
            after = page['next']
        return messages

    def numbers(self, queue: str, **how: Any) -> list[int]:
        return [int(message['payload']) for message in self.browse(queue, **how)]

    def depth(self, queue: str, node: int = 1) -> tuple[Any, Any]:
        """Ready and unacknowledged messages."""
        state = self.get(node, path_of('queues', '/', queue)) or {}
        return state.get('messages_ready'), state.get('messages_unacknowledged')

    def await_depth(self, queue: str, ready: int, node: int = 1) -> None:
        self.await_that(f'{queue} has {ready} messages',
                        lambda: self.depth(queue, node) == (ready, 0))

    def await_move(self, move: Json, node: int = 1, seconds: int = 60) -> Json:
        def ended() -> bool:
            move.update(self.on(move['source'], 'GET', f'moves/{move["id"]}', node=node))
            return move['ended_at'] is not None
        self.await_that('the move ends', ended, seconds)
        return move

    def move(self, source: str, destination: str, **more: Any) -> Json:
        return self.await_move(
            self.on(source, 'POST', 'move', {'destination': destination, **more}))

    def redrive(self, source: str, **more: Any) -> Json:
        return self.await_move(self.on(source, 'POST', 'redrive', more))

    def ctl_json(self, *words: str) -> Any:
        return json.loads(self.ctl(1, '--formatter', 'json', *words))


def expect_move(move: Json, state: str, moved: int, kept: int = 0) -> None:
    expect((move['state'], move['moved'], move['kept']), (state, moved, kept), move)


def expect_text(text: str, part: str) -> None:
    if part not in text:
        raise Wrong(f'{part!r} is not in {text[-600:]!r}')


def run_on_one_cluster(cases: list[Callable[[Any], None]], arguments: argparse.Namespace,
                       kind: type[Moving] = Moving) -> int:
    """Nodes that a case has stopped are started for the next one."""
    def bound(case: Callable[[Moving], None]) -> Callable[[Any], None]:
        def run(_: Any) -> None:
            cluster.start_stopped()
            case(cluster)
        run.__name__ = case.__name__
        return run
    with kind(arguments) as cluster:
        return run_cases([bound(case) for case in cases], arguments)
