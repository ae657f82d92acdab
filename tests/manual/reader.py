"""Follows the manual's examples on simulated hosts, and checks their effects."""

import shlex

from manual.hosts import Hosts
from manual.pages import examples_of
from support.waiting import await_equal

CHECK_CONFIG = 'ringtail --check-config --config /etc/ringtail/ringtail.conf'
# The login that docs/start/cluster.md creates.
CLUSTER_URL = 'amqps://app:another-secret@{}'


def words_by_line(text):
    """Pages align with spaces where programs print tabs."""
    return [line.split() for line in text.splitlines()]


class Reader(Hosts):
    def follow(self, page, heading=None):
        self.try_out(*examples_of(page, heading))

    def try_out(self, *examples):
        for example in examples:
            for host in example.hosts:
                if example.language == 'ini':
                    self.configure(example.code, host)
                    self.run('systemctl restart ringtail', host)
                    continue
                # A shell ignores a failure inside an && list, so keep those at the end of a block.
                printed = self.run(example.code, host, example.language)
                if example.output or example.language != 'sh':
                    assert words_by_line(printed) == words_by_line(example.output or ''), \
                        f'{example.code}printed:\n{printed}but the page shows:\n{example.output}'

    def configure(self, lines, host='host1'):
        self.run(f'echo {shlex.quote(lines)} >>/etc/ringtail/conf.d/page.conf; {CHECK_CONFIG}',
                 host)

    def use_channel(self, code, host='host1', url='amqp://localhost'):
        """Runs Python code that has a pika `channel` in confirm mode."""
        self.run('import os, pika\n'
                 'os.environ["SSL_CERT_FILE"] = "ca.pem"\n'
                 f'connection = pika.BlockingConnection(pika.URLParameters({url!r}))\n'
                 'channel = connection.channel()\n'
                 f'channel.confirm_delivery()\n{code}\nconnection.close()', host, 'python')

    def fill(self, queue, count, arguments=None, **where):
        self.use_channel(
            f'channel.queue_declare({queue!r}, durable=True, arguments={arguments})\n'
            f'for n in range({count}): channel.basic_publish('
            f'"", {queue!r}, f"body {{n}}", pika.BasicProperties(delivery_mode=2))', **where)

    def await_output(self, command, wanted, host='host1'):
        await_equal(lambda: self.attempt(command, host).stdout.split(), wanted.split(),
                    self.deadline_s, command, pause=0.1)

    def await_queues(self, wanted, host='host1'):
        """`wanted` has each queue's name and its number of messages, in the order of the names."""
        self.await_output('ringtailctl -s list_queues name messages | LC_ALL=C sort', wanted, host)
