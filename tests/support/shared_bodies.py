"""Large messages that fan out to several queues, and the body files that hold them."""

import re

from support.checks import expect
from support.queue_files import directory_name
from support.replicated import body_of, flip

BODY_BYTES = len(body_of(0))


def large(begin, end):
    """The numbers of large messages."""
    return list(range(97 * begin, 97 * end, 97))


FILLED = large(0, 8) + [1] + large(8, 16)


def declare_fan_out(cluster, queues):
    """`queues`: the arguments of each, by name. They get what is published to amq.fanout."""
    with cluster.connect(1) as connection:
        channel = connection.channel()
        for name, arguments in queues.items():
            channel.queue_declare(name, durable=True, arguments=arguments)
            channel.queue_bind(name, 'amq.fanout')


def fan_out(cluster, numbers, node=1):
    cluster.publish(node, '', numbers, 'amq.fanout')


def body_files(cluster, node, queue=None):
    return sorted(cluster.data(node).glob(
        'queues/%s/*.bodies' % ('*' if queue is None else directory_name(queue))))


def distinct(paths):
    """One name of each file."""
    return list({path.stat().st_ino: path for path in paths}.values())


def restart_to_link(cluster, queues, files):
    """A start links the recovered bodies, which takes far fewer than filling journal files.
    Afterwards each replica has at least that many body `files`."""
    journals = [path for node in cluster.addresses for path in cluster.data(node).glob('journal/*')]
    for node in sorted(cluster.addresses, reverse=True):
        cluster.stop(node)
    cluster.start_stopped()
    cluster.await_that('the old journals go', lambda: not any(path.exists() for path in journals))
    cluster.await_that('%d body files for each replica' % files, lambda: all(
        len(body_files(cluster, node, name)) >= files
        for node in cluster.addresses for name in queues))


def fill_body_files(cluster, queues):
    """Publishes FILLED. The first body file of each queue gets the first 8 of them, in order."""
    fan_out(cluster, FILLED[:8])
    fan_out(cluster, FILLED[8:9])  # a start does not link the bodies of a journal's last batch
    restart_to_link(cluster, queues, 1)
    for name in queues if cluster.size > 1 else ():
        cluster.await_replicas(name)
    fan_out(cluster, FILLED[9:])
    restart_to_link(cluster, queues, 2)
    paths = body_files(cluster, 1)
    expect(len(distinct(paths)) < len(paths), True, 'queues share body files')


def flip_bodies(path, numbers=None):
    """Damages these bodies in the file, or all."""
    for found in re.finditer(rb'<(\d{9})>', path.read_bytes()):
        if numbers is None or int(found[1]) in numbers:
            flip(path, found.end())
