"""Ringtail and RabbitMQ clusters with one node on each simulated host."""

import json
import re
import subprocess

from .hosts import NUMBERS, Hosts, address
from comparison.broker import QUEUE_PREFIX
from comparison.rabbitmq import QuorumRabbitMQ
from comparison.ringtail import Ringtail
from support.checks import Wrong
from support.processes import end
from support.replicated import QUORUM

# The policy of each queue type. A quorum queue needs none.
POLICIES = {
    'quorum': None,
    'classic': {'ha-mode': 'all'},
    'classic-majority': {'ha-mode': 'all', 'ha-confirm': 'majority'},
}
REMOTE_GUEST = 'loopback_users.guest = false'
SETTLE_SECONDS = 120


class OnHosts:
    """What both brokers share. It comes first among the base classes."""

    hosts: Hosts

    def make_addresses(self) -> dict[int, str]:
        return {number: address(number) for number in NUMBERS}

    def make_ports(self) -> tuple[int, int]:
        return 5672, 25672

    def name(self, number: int) -> str:
        return f'n@{address(number)}'

    def command(self, number: int) -> list[str]:
        return [*self.hosts.enter_with_disk(number), self.binary]

    def await_placement(self, names: list[str], master: int) -> None:
        """Waits until each queue has its master on that node and all its replicas in sync."""
        def placed() -> bool:
            masters = self.masters_in_sync()
            return all(masters.get(name) == self.name(master) for name in names)
        self.await_that(f'all queues are in sync, with their master on node {master}', placed,
                        SETTLE_SECONDS)


class RingtailOnHosts(OnHosts, Ringtail):
    management = 15672

    def __init__(self, binary: str, hosts: Hosts, queue_type: str) -> None:
        super().__init__(binary)
        self.hosts = hosts
        self.policy = POLICIES[queue_type]
        self.queue_arguments = {} if self.policy else QUORUM
        with open(self.path('cluster.conf'), 'a', encoding='ascii') as config:
            config.write(REMOTE_GUEST + '\n')

    def boot(self) -> None:
        super().boot()
        if self.policy:
            self.ctl(1, 'set_policy', '--apply-to', 'queues', 'mirror-all', '^' + QUEUE_PREFIX,
                     json.dumps(self.policy))

    def restart(self, number: int) -> None:
        self.start(number)
        self.await_ready(number, seconds=SETTLE_SECONDS)

    def masters_in_sync(self) -> dict[str, str]:
        rows = self.rows(1, 'name', 'master', 'synchronised_slave_nodes')
        return {name: master for name, (master, mirrors) in rows.items()
                if mirrors.count('@') == self.size - 1}

    def master_moves(self) -> int:
        """How often the existing queues have changed their masters."""
        return sum(int(epoch) - 1 for epoch, in self.rows(1, 'name', 'epoch').values())

    def raft_leader(self) -> int | None:
        """The node that the logs of all nodes name as the current leader, if they agree."""
        def latest(number: int) -> str:
            changes = re.findall(r'(?:node (\S+) leads|no cluster leader is known) in term',
                                 self.log(number))
            return changes[-1] if changes else ''
        named = set(map(latest, NUMBERS))
        return next((number for number in NUMBERS if named == {self.name(number)}), None)

    def arrange_raft_leader(self, wanted: int) -> None:
        """Forces an election that only `wanted` can win: the other voter's log is shorter."""
        self.await_that('the nodes agree on a Raft leader', self.raft_leader)
        leader = self.raft_leader()
        if leader in (wanted, None):
            return
        third, = set(NUMBERS) - {leader, wanted}
        self.kill(third)
        with self.connect(wanted) as connection:
            connection.channel().exchange_declare('log-entry', durable=True)
            connection.channel().exchange_delete('log-entry')
        self.kill(leader)
        self.restart(third)
        self.restart(leader)
        self.await_one()

    def check_raft_leader(self, wanted: int) -> None:
        if (leader := self.raft_leader()) != wanted:
            raise Wrong(f'the Raft leader is node {leader}, not node {wanted}')


class RabbitMQOnHosts(OnHosts, QuorumRabbitMQ):
    def __init__(self, directory: str, hosts: Hosts) -> None:
        super().__init__(directory)
        self.hosts = hosts
        self.settings.append(REMOTE_GUEST)
        self.port_mappers: list[subprocess.Popen[bytes]] = []

    def environment(self, number: int) -> dict[str, str]:
        environment = {**super().environment(number), 'RABBITMQ_USE_LONGNAME': 'true'}
        for loopback_only in ('ERL_EPMD_ADDRESS', 'RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS'):
            del environment[loopback_only]
        return environment

    def boot(self) -> None:
        # Otherwise each node starts epmd as a daemon, which outlives the run.
        for number in NUMBERS:
            self.port_mappers.append(subprocess.Popen(
                [*self.hosts.enter(number), 'epmd'], env=self.environment(number),
                stdin=subprocess.DEVNULL))
        super().boot()

    def start(self, number: int) -> None:
        with open(self.path(f'log{number}'), 'wb') as log:
            self.processes[number] = subprocess.Popen(
                self.command(number), env=self.environment(number), cwd=self.path(''),
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    def masters_in_sync(self) -> dict[str, str]:
        """Only queues led by node 1: the other nodes cannot connect to rabbitmqctl to answer."""
        rows = json.loads(self.ctl('list_queues', '--local', '--formatter', 'json', 'name',
                                   'leader', 'online'))
        return {row['name']: row['leader'] for row in rows if len(row['online']) == self.size}

    def __exit__(self, *exception: object) -> None:
        try:
            super().__exit__(*exception)
        finally:
            for process in self.port_mappers:
                end(process)
