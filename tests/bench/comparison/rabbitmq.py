"""Three-node RabbitMQ clusters with default settings."""

import json

from .broker import QUEUE_PREFIX, Broker
from support.rabbitmq_cluster import RabbitCluster


class RabbitMQ(RabbitCluster, Broker):
    erlang_flags = ''
    # The columns of list_queues that name a queue's leader and its replicas that are in sync.
    leader_column: str
    replicas_column: str

    def __init__(self, directory: str) -> None:
        super().__init__(directory, 3, management=False)

    def version(self) -> str:
        with self.connect_amqp(1) as connection:
            return str(connection.server_properties['version'])

    def nodes_in(self, text: str) -> set[int]:
        """The nodes that a list of node names or Erlang pids mentions."""
        return {number for number in self.addresses if self.name(number) in text}

    def await_leader(self, queue: str) -> int:
        leader: set[int] = set()

        def in_sync() -> bool:
            nonlocal leader
            listing = self.ctl('list_queues', 'name', self.leader_column, self.replicas_column)
            for name, *cells in (line.split('\t') for line in listing.splitlines()):
                if name == queue and cells:
                    leader = self.nodes_in(cells[0])
                    return bool(leader) and len(self.nodes_in(' '.join(cells))) == self.size
            return False
        self.await_that(f'{queue} has {self.size} replicas in sync', in_sync, 60)
        return leader.pop()


class MirroredRabbitMQ(RabbitMQ):
    """RabbitMQ 3 with classic mirrored queues."""

    leader_column, replicas_column = 'pid', 'synchronised_slave_pids'

    def boot(self) -> None:
        super().boot()
        self.ctl('set_policy', '--apply-to', 'queues', 'mirror-all', '^' + QUEUE_PREFIX,
                 json.dumps({'ha-mode': 'all', 'ha-sync-mode': 'automatic'}))


class QuorumRabbitMQ(RabbitMQ):
    """RabbitMQ 4 with quorum queues."""

    leader_column, replicas_column = 'leader', 'online'
    queue_arguments = {'x-queue-type': 'quorum'}
