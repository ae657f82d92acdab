"""Measurements of what a standby costs."""

import statistics
import time

from soak.standby.clients import Client
from soak.standby.link import State
from soak.standby.pair import KINDS, Pair, report_of
from support.checks import Wrong
from support.node import rss_kib
from support.sites import now_ms
from support.waiting import wait

EXTRA_MEMORY_MIB_MAX = 64
CATCH_UP_FACTOR_MAX = 1.2


def report_speed(pair: Pair, text: str, is_met: bool) -> None:
    """Speed depends on the machine, so a missed target fails only with --strict."""
    print(f'# {text}: {"met" if is_met else "MISSED"}', flush=True)
    if pair.arguments.strict and not is_met:
        raise Wrong(text)


def report_time(pair: Pair, what: str, seconds: float, target: float) -> None:
    report_speed(pair, f'{what}: {seconds:.2f} s; target under {target} s', seconds < target)


def median_confirm_ms(pair: Pair, lags_ms: list[int] | None = None) -> float:
    with pair.load(pair.arguments.seconds) as load:
        while lags_ms is not None and load.poll() is None:
            lags_ms.append(-pair.standby.status()['complete_up_to_ms'] + now_ms())
            wait(0.05)
        report = report_of(load)
    print(f'# {report["confirm_rate"]:.0f} confirms/s, in ms: {report["confirm_latency_ms"]}')
    return float(report['confirm_latency_ms']['p50'])


def lag(pair: Pair) -> None:
    """How far the standby trails, and what it adds to the primary's confirms."""
    pair.declare_load()
    alone_ms = median_confirm_ms(pair)
    pair.follow()
    lags_ms: list[int] = []
    medians_ms = {State.HEALTHY: median_confirm_ms(pair, lags_ms)}
    for state in State.FROZEN, State.CUT:
        pair.link.set(state)
        medians_ms[state] = median_confirm_ms(pair)
        pair.link.set(State.HEALTHY)
        pair.await_complete()
    report_time(pair, f'lag at p99 (median {statistics.median(lags_ms) / 1000:.2f} s)',
                statistics.quantiles(lags_ms, n=100, method='inclusive')[98] / 1000, 2)
    for state, median_ms in medians_ms.items():
        rise = median_ms / alone_ms - 1
        report_speed(pair, f'median confirm with the link {state.name.lower()}: {median_ms} ms, '
                     f'{rise:+.0%} on {alone_ms} ms; target under +10%', rise < 0.1)


def peaks_mib(pair: Pair, seconds: float) -> list[float]:
    """The resident memory of each node of the primary, under load."""
    samples = []
    with pair.load(seconds) as load:
        while load.poll() is None:
            samples.append([rss_kib(one.pid) / 1024 for one in pair.primary.processes.values()])
            wait(0.2)
        report_of(load)
    return list(map(max, zip(*samples)))


def outage(pair: Pair) -> None:
    """The link goes silent under load. Afterwards only the missing backlog crosses it."""
    count = pair.arguments.backlog
    pair.declare_load()
    pair.primary.declare(1, 'backlog', KINDS[pair.arguments.kind])
    with Client(pair.primary, 1) as client:
        client.fill('backlog', range(count))
    alone = peaks_mib(pair, pair.arguments.seconds)
    pair.follow()
    pair.link.set(State.FROZEN)
    extra = max(now - before
                for now, before in zip(peaks_mib(pair, pair.arguments.outage_seconds), alone))
    with Client(pair.primary, 1) as client:
        client.fill('backlog', range(count, 2 * count))
    carried, began = pair.link.carried_bytes(), time.monotonic()
    pair.link.set(State.HEALTHY)
    pair.await_complete()
    factor = (pair.link.carried_bytes() - carried) / (count * 1024)
    print(f'# {extra:.1f} MiB of extra memory on a node of the primary; the catch-up took '
          f'{time.monotonic() - began:.1f} s and {factor:.3f} times the missing bodies', flush=True)
    pair.standby.await_lengths(
        {'backlog': 2 * count, **{f'load-{index}': 0 for index in range(pair.arguments.queues)}})
    if extra >= EXTRA_MEMORY_MIB_MAX or factor >= CATCH_UP_FACTOR_MAX:
        raise Wrong(f'the limits are {EXTRA_MEMORY_MIB_MAX} MiB and {CATCH_UP_FACTOR_MAX} times')
