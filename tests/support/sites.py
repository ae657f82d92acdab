"""Clusters whose virtual host `/` is the primary or the standby of another cluster's."""

import argparse
import contextlib
import time
from typing import Any

from support.checks import Wrong
from support.cluster import ERRORS
from support.http_api import Refused
from support.stream_moves import StreamRingtail

STANDBY = 'standby/%2F'


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Site(StreamRingtail):
    """Running nodes. Requests go to node 1."""

    def __init__(self, arguments: argparse.Namespace, name: str, size: int = 1,
                 settings: str = '') -> None:
        super().__init__(arguments, size, f'cluster_name = {name}\n{settings}')

    def status(self) -> dict[str, Any]:
        status: dict[str, Any] = self.api('GET', STANDBY)
        return status

    def await_status(self, seconds: float = 20, **wanted: Any) -> dict[str, Any]:
        """A wanted value may be a predicate. A text other than '' matches any that contains it."""
        status: dict[str, Any] = {}

        def matches(key: str, value: Any) -> bool:
            if callable(value):
                return bool(value(status[key]))
            return bool(value in status[key] if value and isinstance(value, str)
                        else value == status[key])

        def is_met() -> bool:
            with contextlib.suppress(OSError, Refused):
                status.update(self.status())
            return bool(status) and all(matches(key, value) for key, value in wanted.items())
        try:
            self.await_that(f'the status has {wanted}', is_met, seconds)
        except Wrong as late:
            raise Wrong(f'{late}; it is {status}') from None
        return status

    def await_complete(self, seconds: float = 20) -> dict[str, Any]:
        """Until this standby has everything that the primary has done so far."""
        asked_ms = now_ms()
        return self.await_status(seconds, state='standby', exempt_count=0,
                                 complete_up_to_ms=lambda time_ms: (time_ms or 0) > asked_ms)

    def follow(self, *uris: str) -> None:
        self.api('PUT', STANDBY, {'uris': uris})

    def promote(self, force: bool = False, seconds: float = 20) -> None:
        self.api('POST', STANDBY + '/promote', {'force': force})
        self.await_status(seconds, state='primary')
        # The other nodes may learn of it a moment later.
        self.await_that('clients are served', lambda: not any(map(self.refusal, self.addresses)))

    def resume(self, replace: bool = False) -> None:
        self.api('POST', STANDBY + '/resume', {'replace': replace})

    def refusal(self, number: int = 1) -> str:
        """Why a client cannot connect, or '' if it can."""
        try:
            self.connect(number).close()
        except ERRORS as error:
            return repr(error)
        return ''

    def lengths(self) -> dict[str, int]:
        rows = self.rows(1, 'name', 'messages')
        return {name: int(count or 0) for name, (count,) in rows.items()}

    def await_lengths(self, wanted: dict[str, int]) -> None:
        self.await_rows(1, ('name', 'messages'),
                        {name: [str(count)] for name, count in wanted.items()})
