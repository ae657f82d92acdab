#!/usr/bin/env python3
"""A mirror that stops for a moment, on three nodes: the policy key ha-confirm, which queues go on
confirming, and what the API, ringtailctl and the metrics say about that mirror."""
# run_all: group=outages

import argparse
import concurrent.futures
import contextlib
import json
import re
import sys
import threading
import urllib.request
from typing import Any, Callable, Iterator

from support.checks import Wrong, expect, expect_in
from support.cluster import Publisher, arguments_of, run_cases
from support.fixtures import Single, unpack
from support.ports import free_ports
from support.replicated import QUORUM
from support.reshaped import Reshaped
from support.waiting import poll

Json = dict[str, Any]
MAJORITY = {'ha-mode': 'all', 'ha-confirm': 'majority'}
CAUSE = '(network|disk|unresponsive)'
SLOW_NODE = 3
# A node that is silent for 2 s is declared down, so --slow does not lengthen a pause.
PAUSE_S = 1.4
PAUSES_MAX = 5


class Lagging(Reshaped):
    """Queues have their master on node 1, which answers all questions."""

    def make_ports(self) -> tuple[int, int]:
        amqp, cluster, self.management, self.metrics_port = free_ports(self.addresses.values(), 4)
        return amqp, cluster

    def start(self, number: int, *flags: str, together: bool = True) -> None:
        self.settings[number] = f'prometheus.tcp.port = {self.metrics_port}'
        super().start(number, *flags, together=together)

    def metrics(self, path: str) -> str:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f'http://{self.addresses[1]}:{self.metrics_port}/{path}'
        with direct.open(url, timeout=30) as response:
            return response.read().decode()

    def slow_replica(self, queue: str) -> Json:
        rows = self.queue(queue).get('replica_lag', [])
        return next((row for row in rows if row['node'] == self.name(SLOW_NODE)), {})

    def await_no_lag(self, queue: str) -> None:
        self.await_replicas(queue)
        self.await_that(f'no replica of {queue} lags', lambda: [
            (row['in_sync'], row['cause']) for row in self.queue(queue).get('replica_lag', [])
        ] == [(True, 'none')] * 3, 60)

    @contextlib.contextmanager
    def publishing(self, queue: str, arguments: Json | None = None) -> Iterator[Publisher]:
        """Declares the queue. Afterwards it must hold every message that was confirmed."""
        self.declare(1, queue, arguments)
        self.await_replicas(queue)
        publisher = Publisher(self, 1, queue)
        publisher.start()
        try:
            self.await_that('the first confirms', lambda: len(publisher.confirmed) > 20)
            yield publisher
        finally:
            publisher.finish()
        expect(self.queue(queue)['messages'], len(publisher.confirmed), f'the messages of {queue}')
        self.api('DELETE', f'queues/%2F/{queue}')

    @contextlib.contextmanager
    def paused(self) -> Iterator[Callable[[], bool]]:
        """Stops the slow node for at most PAUSE_S. The result says whether it is still stopped."""
        over = threading.Event()

        def resume() -> None:
            over.set()
            self.thaw(SLOW_NODE)
        timer = threading.Timer(PAUSE_S, resume)
        self.freeze(SLOW_NODE)
        timer.start()
        try:
            yield lambda: not over.is_set()
        finally:
            timer.cancel()
            timer.join()
            resume()

    def see_in_a_pause(self, queue: str, checks: dict[str, Callable[[], Any]]) -> None:
        """Each check must be true within a pause. A busy machine may need several pauses."""
        def seen(check: Callable[[], Any], stopped: Callable[[], bool]) -> bool:
            return bool(poll(lambda: not stopped() or check(), 2 * PAUSE_S)) and stopped()

        for _ in range(PAUSES_MAX):
            self.await_no_lag(queue)
            with self.paused() as stopped, concurrent.futures.ThreadPoolExecutor(8) as pool:
                results = {what: pool.submit(seen, one, stopped) for what, one in checks.items()}
            checks = {what: one for what, one in checks.items() if not results[what].result()}
            if not checks:
                return
        raise Wrong(f'{queue}: not seen while a mirror was stopped: {", ".join(checks)}')


def confirms_go_on(publisher: Publisher) -> bool:
    before = len(publisher.confirmed)
    return poll(lambda: len(publisher.confirmed) >= before + 10, 0.5)


def lag_reports(cluster: Lagging, queue: str) -> dict[str, Callable[[], Any]]:
    """The places that must name the slow node and a cause without asking that node."""
    node = re.escape(cluster.name(SLOW_NODE))

    def sample(path: str, name: str, *labels: str) -> bool:
        return any(line.startswith(name + '{') and float(line.rsplit(' ', 1)[1]) > 0 and all(
            re.search(label, line) for label in (f'replica_node="{node}"', f'cause="{CAUSE}"',
                                                 *labels))
                   for line in cluster.metrics(path).splitlines())

    def in_api() -> bool:
        row = cluster.slow_replica(queue)
        return row.get('role') == 'mirror' and row['cause'] != 'none' and row['delay_ms'] > 0
    return {
        'replica_lag': in_api,
        'explain_queue': lambda: re.search(
            rf'The mirror on node {node} lags by [\d,]+ ms because .*confirms do not wait for it\.'
            r'\n  Check ', cluster.ctl(1, 'explain_queue', queue)),
        'the total': lambda: sample('metrics', 'ringtail_replicas_lagging'),
        'the longest delay': lambda: sample('metrics', 'ringtail_replicas_lag_max_seconds'),
        'the metric of the queue': lambda: sample(
            'metrics/per-object', 'ringtail_queue_replica_lag_seconds', f'queue="{queue}"')}


def policies_are_validated(cluster: Lagging) -> None:
    for command, definition, text in (
            ('set_policy', {'ha-confirm': 'most'}, 'is not a valid ha-confirm value'),
            ('set_policy', {'ha-promote-on-failure': 'always'}, 'with ha-promote-on-failure'),
            ('set_policy', {'ha-promote-on-shutdown': 'always'}, 'with ha-promote-on-shutdown'),
            ('set_operator_policy', {}, 'in an operator policy')):
        expect_in(text, cluster.ctl(1, command, 'bad', '^bad', json.dumps(MAJORITY | definition),
                                    code=69))
    expect(cluster.api('GET', 'policies') + cluster.api('GET', 'operator-policies'), [], 'policies')


def ha_confirm_needs_the_feature_flag(cluster: Lagging) -> None:
    words = ('set_policy', 'p', '^p', json.dumps(MAJORITY))
    with Single(argparse.Namespace(broker_binary=cluster.binary, slow=cluster.slow,
                                   keep=cluster.keep)) as node:
        unpack(node, 'release-0.2.0')
        node.start_stopped()
        node.ctl(1, 'enable_feature_flag', 'loss_protection')
        expect_in('needs the feature flag majority_confirms', node.ctl(1, *words, code=69))
        node.ctl(1, 'enable_feature_flag', 'majority_confirms')
        node.ctl(1, *words)


def every_node_shows_the_replicas(cluster: Lagging) -> None:
    cluster.set_policy('shown', MAJORITY)
    cluster.declare(1, 'shown')
    cluster.declare(1, 'plain')
    cluster.await_no_lag('shown')
    wanted = [(cluster.name(1), 'master'), (cluster.name(2), 'mirror'), (cluster.name(3), 'mirror')]
    for node in cluster.addresses:
        listed = {row['name']: row for row in cluster.get(node, 'queues?replica_lag=true')}
        for queue in (cluster.queue('shown', node), listed['shown']):
            expect(sorted((row['node'], row['role']) for row in queue['replica_lag']), wanted,
                   f'the replicas on node {node}')
        expect({'replica_lag', 'confirm_mode'} & set(listed['plain']), set(), 'fields of mirrors')
        mode, lag = cluster.rows(node, 'name', 'confirm_mode', 'replica_lag')['shown']
        expect((mode, [name in lag for name, _ in wanted]), ('majority', [True] * 3), lag)


def expect_majority_confirms(cluster: Lagging, queue: str, arguments: Json | None = None) -> None:
    with cluster.publishing(queue, arguments) as publisher:
        expect(cluster.queue(queue)['confirm_mode'], 'majority', 'the confirm mode')
        cluster.see_in_a_pause(queue, {'confirms': lambda: confirms_go_on(publisher),
                                       **lag_reports(cluster, queue)})
        cluster.await_no_lag(queue)


def a_quorum_queue_goes_on_confirming(cluster: Lagging) -> None:
    expect_majority_confirms(cluster, 'quorum', QUORUM)


def a_majority_queue_goes_on_confirming(cluster: Lagging) -> None:
    cluster.set_policy('majority', MAJORITY)
    expect_majority_confirms(cluster, 'majority')


def a_lagging_mirror_is_demoted_and_readmitted(cluster: Lagging) -> None:
    cluster.set_policy('demoting', {'ha-mode': 'all'})
    with cluster.publishing('demoting') as publisher:
        before = cluster.queue('demoting')
        expect(before['confirm_mode'], 'all', 'the confirm mode')
        cluster.see_in_a_pause('demoting', {
            'confirms without the mirror': lambda: (
                cluster.slow_replica('demoting').get('in_sync') is False
                and confirms_go_on(publisher)),
            **lag_reports(cluster, 'demoting')})

        # replica_lag leaves out a mirror that fetches older messages.
        def readmitted() -> bool:
            row = cluster.slow_replica('demoting')
            expect(bool(row), True, 'whether the mirror keeps its messages')
            return row['in_sync']
        cluster.await_that('the mirror is in sync again', readmitted, 60)
        cluster.await_replicas('demoting')
        for text in ('lags and has left the in-sync set', 'is in the in-sync set again'):
            cluster.await_log(SLOW_NODE, f"queue 'demoting' in vhost '/' {text}")
        expect(cluster.queue('demoting')['epoch'], before['epoch'], 'the epoch')


def the_minimum_prevents_a_demotion(cluster: Lagging) -> None:
    cluster.set_policy('strict', {'ha-mode': 'all', 'ha-min-in-sync': 3})
    with cluster.publishing('strict') as publisher:
        rows = []
        with cluster.paused() as stopped:
            # The confirm of a publish that the mirror has written may still be on its way.
            limit = len(publisher.confirmed) + 1

            def pause_is_over() -> bool:
                row, confirmed = cluster.slow_replica('strict'), len(publisher.confirmed)
                if stopped():
                    rows.append((row['in_sync'], confirmed <= limit))
                return not stopped()
            cluster.await_that('the end of the pause', pause_is_over)
        expect(set(rows), {(True, True)}, 'in sync, and without confirms')
        cluster.await_that('confirms resume', lambda: confirms_go_on(publisher))
    expect(len(publisher.confirmed), publisher.next, 'the publishes that were confirmed')


def check_queues_fails_without_a_majority(cluster: Lagging) -> None:
    def passes() -> bool:
        return cluster.get(1, 'health/checks/queues') is not None
    cluster.await_that('the check passes', passes)
    for number in (2, 3):
        cluster.freeze(number)
    for number in (2, 3):
        cluster.kill(number)
    cluster.await_that('the check fails', lambda: not passes())
    expect_in('not in contact with a majority', cluster.ctl(1, 'check_queues', code=69))
    cluster.start_stopped()
    cluster.await_that('the check passes again', passes, 60)


CASES = [policies_are_validated, ha_confirm_needs_the_feature_flag, every_node_shows_the_replicas,
         a_quorum_queue_goes_on_confirming, a_majority_queue_goes_on_confirming,
         a_lagging_mirror_is_demoted_and_readmitted, the_minimum_prevents_a_demotion,
         check_queues_fails_without_a_majority]


def main() -> int:
    arguments = arguments_of(__doc__)

    def bound(case: Callable[[Lagging], None]) -> Callable[[Any], None]:
        def run(_: Any) -> None:
            case(cluster)
        run.__name__ = case.__name__
        return run
    with Lagging(arguments, 3) as cluster:
        cluster.start_stopped()
        return run_cases([bound(case) for case in CASES], arguments)


if __name__ == '__main__':
    sys.exit(main())
