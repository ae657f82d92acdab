"""Changing the cookie node by node, and what a node with a wrong cookie says."""

import json
import subprocess
import pathlib

from support.cluster import COOKIE, Publisher, check_published
from support.replicated import QUORUM, Replicated

NEW = 'NEWSECRETOFTESTS'


def secret_file(cluster, secret, mode=0o600):
    path = pathlib.Path(cluster.path('secret-' + secret))
    path.write_text(secret + '\n')
    path.chmod(mode)
    return str(path)


def flags(cluster, cookie, previous=None):
    more = ['--previous-cookie-file', secret_file(cluster, previous)] if previous else []
    return ['--cookie-file', secret_file(cluster, cookie), *more]


def await_state(cluster, state):
    cluster.await_that('the rotation is ' + state, lambda: state == json.loads(
        cluster.ctl(1, 'cookie_status', '--formatter', 'json'))['state'])


def test_a_rotation_keeps_a_quorum_queue_confirming(cluster):
    cluster.declare(1, 'q', QUORUM)
    publishers = []

    def restart(number, *cookies):
        publisher = Publisher(cluster, number % 3 + 1, 'q', pause=0.01)
        publisher.next = 1_000_000 * len(publishers)
        publishers.append(publisher)
        cluster.ctl(number, 'await_node_may_stop')
        cluster.stop(number)
        publisher.start()
        cluster.await_that('the other two nodes confirm', lambda: publisher.confirmed)
        cluster.start(number, *flags(cluster, *cookies))
        cluster.await_ready(number)
        publisher.finish()

    for number, state in (1, 'rotating'), (2, 'rotating'), (3, 'previous_unused'):
        restart(number, NEW, COOKIE)
        await_state(cluster, state)
    text = cluster.ctl(1, 'cookie_status')
    assert 'Remove the previous cookie' in text and COOKIE not in text
    for number, state in (1, 'previous_unused'), (2, 'previous_unused'), (3, 'single'):
        restart(number, NEW)
        await_state(cluster, state)
    publishers[0].confirmed.update(*(one.confirmed for one in publishers[1:]))
    check_published(cluster, publishers[:1])


def test_a_wrong_cookie_is_named_and_force_boot_is_not(cluster):
    cluster.stop(3)
    await_state(cluster, 'unknown')
    for cookies in (NEW,), (NEW, 'ANOTHER'):
        cluster.start(3, *flags(cluster, *cookies))
        cluster.await_log(3, 'another cookie')
        status = cluster.ctl(3, 'status', code=69, local=True)
        assert "to accept this node's cookie" in status
        assert 'the cookies differ' in cluster.ctl(3, 'cookie_status', code=69, local=True)
        waited = cluster.ctl(3, 'await_startup', '-t', str(int(cluster.slow)), code=75, local=True)
        warning, error = waited.split('Error:')
        assert 'same cookie file' in warning and 'same cookie file' in error
        assert 'its cookie differs' in cluster.ctl(1, 'cookie_status')
        assert 'force_boot' not in status + cluster.log(3)
        cluster.kill(3)


def test_a_new_node_joins_with_its_previous_cookie(arguments):
    with Replicated(arguments, 2) as cluster:
        cluster.start(1)
        cluster.start(2, *flags(cluster, NEW, COOKIE))
        cluster.await_ready()
        cluster.await_one()
        await_state(cluster, 'rotating')


def test_unusable_cookie_files_are_refused(arguments):
    with Replicated(arguments, 1) as single:
        absent = single.path('absent')
        for words, complaint in (([absent], 'previous_cookie_file'),
                                 ([secret_file(single, '')], 'is empty'),
                                 ([secret_file(single, 'OPEN', 0o644)], 'chmod 600'),
                                 ([secret_file(single, NEW), '--cookie-file', absent], absent)):
            check = subprocess.run([single.binary, '--check-config', '--data-dir', single.data(1),
                                    '--previous-cookie-file', *words],
                                   capture_output=True, text=True, check=False)
            assert check.returncode == 78 and complaint in check.stderr
            single.start(1, '--previous-cookie-file', *words)
            single.await_end(1, complaint, 1)
