"""What the workloads need from a three-node cluster, whichever broker it runs."""

import abc

import amqp

from support.cluster import Cluster

# Every replicated queue has this prefix, so that a policy can match it.
QUEUE_PREFIX = 'bench.'


class Broker(Cluster, abc.ABC):
    """A context manager: leaving it kills the nodes and removes their data."""

    # The arguments of queue.declare that put a replica on every node.
    queue_arguments: dict[str, str] = {}

    @abc.abstractmethod
    def boot(self) -> None:
        """Starts all nodes and waits until they form one cluster."""

    @abc.abstractmethod
    def version(self) -> str:
        """The release number, such as 4.2.5. The nodes must be running."""

    @abc.abstractmethod
    def await_leader(self, queue: str) -> int:
        """Waits until the queue has three replicas in sync; returns the node that leads it."""

    def endpoint(self, number: int) -> str:
        return f'{self.addresses[number]}:{self.port}'

    def connect_amqp(self, number: int, confirm: bool = False) -> amqp.Connection:
        """A py-amqp connection, opened by `with`. It costs less CPU per request than pika."""
        return amqp.Connection(self.endpoint(number), confirm_publish=confirm)

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]
