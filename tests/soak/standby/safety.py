"""Checks of what a standby promises to keep."""

import contextlib
import itertools
import random
import shutil
import time

from soak.standby.clients import Bookkeeper, Client, Republisher, await_steps, drain
from soak.standby.figures import report_time
from soak.standby.link import State
from soak.standby.pair import KINDS, PATIENCE_S, Pair
from support.checks import Wrong, expect
from support.migrating import bind
from support.sites import STANDBY, Site, now_ms
from support.waiting import wait


def declare_each_kind(site: Site) -> None:
    # With x-ha-policy, any failover requeues what basic.get holds and ignores its acknowledgement.
    site.api('PUT', 'policies/%2F/mirrored',
             {'pattern': '^mirrored$', 'definition': {'ha-mode': 'all'}})
    for number, (name, arguments) in enumerate({**KINDS, 'mirrored': {}}.items(), 1):
        site.declare(number, name, arguments)


def start_bookkeepers(stack: contextlib.ExitStack, sites: list[Site]) -> list[Bookkeeper]:
    keepers = [Bookkeeper(sites, name) for name in KINDS]
    for keeper in keepers:
        stack.enter_context(keeper)
    await_steps(sites[0], keepers, 30)
    return keepers


def kills(pair: Pair) -> None:
    """The primary site dies under load. It returns as the standby, and the other one is next."""
    pair.declare_load()
    declare_each_kind(pair.primary)
    pair.follow()
    for turn in range(1, pair.arguments.kills + 1):
        with pair.load(), contextlib.ExitStack() as stack:
            keepers = start_bookkeepers(stack, [pair.primary])
            pair.await_complete()
            wait(random.uniform(0, 2))
            killed_ms = now_ms()
            pair.primary.kill_all()
        complete_ms = pair.force_promotion()
        checked = sum(keeper.check(pair.primary, complete_ms) for keeper in keepers)
        print(f'# kill {turn}: complete up to {killed_ms - complete_ms} ms before it; '
              f'{checked} messages checked', flush=True)
        pair.replace_former_primary()


def holes(pair: Pair) -> None:
    """The first message of a paged backlog is held, and a random half is acknowledged."""
    count = pair.arguments.paged
    pair.primary.declare(1, 'paged', {**KINDS['mirrored'], 'x-queue-mode': 'lazy'})
    pair.follow()
    acknowledged = set(random.sample(range(1, count), count // 2))
    with Client(pair.primary, 1) as client:
        client.fill('paged', range(count), 256)
        pair.await_complete()
        tags = [one.tag for one in itertools.islice(client.consume('paged'), count)
                if one.number in acknowledged]
        random.shuffle(tags)
        client.acknowledge(tags)
        pair.primary.await_that('the acknowledgements arrive', lambda: pair.primary.lengths() == {
            'paged': count - len(tags)}, PATIENCE_S)
        pair.await_complete()
        pair.primary.kill_all()
    began = time.monotonic()
    pair.standby.promote(force=True, seconds=PATIENCE_S)
    with Client(pair.standby, 1) as client:
        expect(getattr(client.get('paged'), 'number', None), 0, 'the first message')
        report_time(pair, 'from the promotion to the first delivery', time.monotonic() - began, 5)
        expect(client.length('paged'), count - len(tags) - 1, 'the messages behind it')
        expect([one.number for one in drain(pair.standby, 'paged')],
               [number for number in range(1, count) if number not in acknowledged], 'the rest')


def collect_tokens(site: Site, wanted: range) -> int:
    """Returns the number of duplicates that came before the last token."""
    missing, received = set(wanted), 0
    with Client(site, 1) as client:
        client.socket.settimeout(20 * site.slow)
        with contextlib.suppress(TimeoutError):
            for delivery in client.consume('work', no_ack=True):
                received += delivery.number in wanted
                missing.discard(delivery.number)
                if not missing:
                    return received - len(wanted)
    raise Wrong(f'{len(missing)} tokens have vanished, first {min(missing)}')


def tokens(pair: Pair) -> None:
    """Tokens circulate between queues on different nodes, and the link is cut while some lag."""
    site, count = pair.primary, pair.arguments.tokens
    site.declare(1, 'work', KINDS['quorum'])
    site.declare(2, 'retry', {'x-message-ttl': 100, 'x-dead-letter-exchange': '',
                              'x-dead-letter-routing-key': 'work'})
    site.api('PUT', 'exchanges/%2F/later', {'type': 'x-delayed-message', 'durable': True,
                                            'arguments': {'x-delayed-type': 'direct'}}, 3)
    bind(site, 'later', 'work', 'work')
    pair.follow()
    for turn in range(pair.arguments.cuts):
        numbers = range(turn * count, (turn + 1) * count)
        with Client(pair.primary, 1) as client:
            client.fill('work', numbers, 8)
        mover = Republisher([pair.primary])
        with mover:
            pair.primary.await_that('the tokens circulate', lambda: mover.moves > count, 60)
            pair.await_complete()
            # Otherwise all copies advance within milliseconds of each other, even without rounds.
            stalled = 1 + turn % 3
            pair.standby.freeze(stalled)
            wait(random.uniform(0.5, 1.5))
            pair.link.set(State.CUT)
            pair.standby.thaw(stalled)
            pair.force_promotion()
        duplicates = collect_tokens(pair.primary, numbers)
        print(f'# cut {turn + 1}: all {count} tokens are there after {mover.moves} moves, '
              f'with {duplicates} duplicates or more', flush=True)
        pair.replace_former_primary()


def expect_one_primary(pair: Pair) -> bool:
    """Whether the switch has happened. The new site is asked first, because it is promoted last."""
    is_promoted = pair.standby.status()['state'] == 'primary'
    if is_promoted and not all(map(pair.primary.refusal, pair.primary.addresses)):
        raise Wrong('both sites serve clients')
    return bool(is_promoted)


def interrupt(pair: Pair) -> None:
    wait(random.uniform(0, 1.5))
    if random.random() < 0.5:
        pair.link.set(random.choice([State.CUT, State.FROZEN]))
        for _ in range(20):
            expect_one_primary(pair)
            wait(0.1)
        pair.link.set(State.HEALTHY)
    else:
        site, number = random.choice([pair.primary, pair.standby]), random.randint(1, 3)
        site.kill(number)
        site.restart(number)


def switch(pair: Pair, is_interrupted: bool) -> None:
    def has_switched() -> bool:
        if is_interrupted and pair.standby.status()['switch_error']:
            pair.standby.api('POST', STANDBY + '/promote', {})
        return expect_one_primary(pair)

    pair.standby.api('POST', STANDBY + '/promote', {})
    if is_interrupted:
        interrupt(pair)
    pair.standby.await_that('the switch', has_switched, PATIENCE_S)
    pair.swap()


def switches(pair: Pair) -> None:
    """Planned switches under load, and then as many with a fault in the middle."""
    pair.declare_load()
    declare_each_kind(pair.primary)
    pair.follow()
    pauses_ms = []
    with contextlib.ExitStack() as stack:
        keepers = start_bookkeepers(stack, [pair.primary, pair.standby])
        for is_interrupted in [False] * pair.arguments.switches + [True] * pair.arguments.switches:
            with pair.load():
                pair.await_complete()
                marks = [len(one.confirm_times_ms) - 1 for one in keepers]
                switch(pair, is_interrupted)
            await_steps(pair.primary, keepers)
            pause_ms = max(later - one for keeper, mark in zip(keepers, marks)
                           for one, later in itertools.pairwise(keeper.confirm_times_ms[mark:]))
            print(f'# {"interrupted" if is_interrupted else "planned"} switch: '
                  f'{pause_ms} ms without a confirm', flush=True)
            if not is_interrupted:
                pauses_ms.append(pause_ms)
    for keeper in keepers:
        pair.primary.await_replicas(keeper.queue, 1 if keeper.queue == 'classic' else 3)
        keeper.check(pair.primary, now_ms())
    report_time(pair, 'the longest pause of a planned switch', max(pauses_ms) / 1000, 5)


def emptied(pair: Pair) -> None:
    """The primary returns without its data, and applications declare their queues again."""
    declare_each_kind(pair.primary)
    with Client(pair.primary, 1) as client:
        for name in KINDS:
            client.fill(name, range(1000))
    pair.follow()
    pair.link.set(State.CUT)
    pair.primary.kill_all()
    for number in pair.primary.addresses:
        shutil.rmtree(pair.primary.data(number))
    pair.primary.start_stopped()
    declare_each_kind(pair.primary)
    pair.link.set(State.HEALTHY)
    pair.standby.await_status(PATIENCE_S, halt='no longer knows this pairing')
    pair.standby.promote(force=True)
    for name in KINDS:
        expect([one.number for one in drain(pair.standby, name)], list(range(1000)), name)
