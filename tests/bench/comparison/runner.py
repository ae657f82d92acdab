"""Runs workloads on one broker, and turns failures and timeouts into results."""

import contextlib
import resource
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .broker import Broker
from .workloads import Run, Workload

# Enough for 1,000 queues and publishers. Erlang sizes its tables by the limit, so it is capped.
OPEN_FILES = 65536


@dataclass(frozen=True)
class Settings:
    perf_binary: str
    rounds: int
    seconds: float
    timeout: float


class TimedOut(Exception):
    """Not a TimeoutError, which client libraries would handle as a socket's."""


@contextlib.contextmanager
def deadline(seconds: float) -> Iterator[None]:
    """Interrupts whatever blocks. It repeats, since closing a connection can block again."""
    def expire(*_: object) -> None:
        raise TimedOut(f'not finished within {seconds:g} s')

    signal.signal(signal.SIGALRM, expire)
    signal.setitimer(signal.ITIMER_REAL, seconds, 2)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def unwind_on_signals() -> None:
    """The first SIGINT, SIGTERM or SIGHUP raises KeyboardInterrupt, so that the nodes are stopped.

    Later ones do nothing, because they would interrupt the cleanup.
    """
    received = []

    def interrupt(number: int, _: object) -> None:
        received.append(number)
        if len(received) == 1:
            raise KeyboardInterrupt

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # nohup ignores SIGHUP
            signal.signal(number, interrupt)


def raise_open_files_limit() -> None:
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard_limit), hard_limit))


def progress(text: str) -> None:
    print(time.strftime('%H:%M:%S'), text, file=sys.stderr, flush=True)


def failure(label: str, error: Exception) -> dict[str, Any]:
    status = 'timed out' if isinstance(error, TimedOut) else 'failed'
    reason = f'{type(error).__name__}: {error}'
    progress(f'{label} {status}: {reason}')
    return {'status': status, 'reason': reason}


def measure(label: str, broker: Broker, workload: Workload, settings: Settings) -> dict[str, Any]:
    run = Run(broker, settings.perf_binary, workload.queue, settings.rounds, settings.seconds)
    rounds = []
    try:
        with deadline(settings.timeout):
            for figures in workload.measure(run):
                rounds.append(figures)
                progress(f'{label} {len(rounds)}/{settings.rounds}: '
                         + ', '.join(f'{name} {value:.2f}' for name, value in figures.items()))
    except Exception as error:  # whatever one broker does, the others are still measured
        return {**failure(label, error), 'rounds': rounds}
    median = {name: statistics.median(one[name] for one in rounds) for name in rounds[0]}
    return {'status': 'ok', 'seconds': settings.seconds, 'rounds': rounds, 'median': median}


def measure_broker(key: str, make: Callable[[], Broker], workloads: list[Workload],
                   settings: Settings) -> dict[str, Any]:
    """A failed workload leaves the cluster in an unknown state, so the next gets a new one."""
    version, results, pending = '', {}, list(workloads)
    while pending:
        progress(f'{key}: starting three nodes')
        with make() as broker:
            try:
                with deadline(settings.timeout):
                    broker.boot()
                    version = broker.version()
            except Exception as error:  # as in measure()
                results.update(dict.fromkeys((one.name for one in pending), failure(key, error)))
                break
            while pending:
                workload = pending.pop(0)
                result = measure(f'{key}: {workload.name}', broker, workload, settings)
                results[workload.name] = result
                if result['status'] != 'ok':
                    break
    return {'version': version, 'workloads': results}
