"""RabbitMQ clusters with default settings, isolated from any installed node.

Each has its own ports, port mapper (epmd), Erlang cookie, configuration and data.
"""

import json
import os
import secrets
import shutil
import subprocess
from pathlib import Path

from cluster import ERRORS, Wrong, free_ports

from .broker import QUEUE_PREFIX, Broker

BOOT_SECONDS = 120
LOOPBACK_ONLY = '-kernel inet_dist_use_interface {127,0,0,1}'


def find_scripts(directory: str) -> Path | None:
    """The directory with rabbitmq-server and rabbitmqctl: this one, or one below a prefix."""
    for place in ('.', 'lib/rabbitmq/sbin', 'sbin', 'bin'):
        scripts = Path(directory, place)
        if all((scripts / name).exists() for name in ('rabbitmq-server', 'rabbitmqctl')):
            return scripts
    return None


def search_path(directory: str) -> str:
    """An Erlang that was installed with this RabbitMQ takes precedence over the one on PATH."""
    return os.pathsep.join([directory, os.path.join(directory, 'bin'), os.environ['PATH']])


def missing_part(directory: str) -> str | None:
    """Why no node can be started from this directory, if that is the case."""
    if find_scripts(directory) is None:
        return f'{directory} does not hold rabbitmq-server and rabbitmqctl'
    if not all(shutil.which(name, path=search_path(directory)) for name in ('erl', 'epmd')):
        return f"Erlang's erl and epmd are neither in {directory} nor on PATH"
    return None


class RabbitMQ(Broker):
    # The columns of list_queues that name a queue's leader and its replicas that are in sync.
    leader_column: str
    replicas_column: str

    def __init__(self, directory: str) -> None:
        super().__init__(f'{find_scripts(directory)}/rabbitmq-server', 3)
        self.directory = directory
        self.epmd: subprocess.Popen[bytes] | None = None
        self.epmd_port, *ports = free_ports(['127.0.0.1'], 1 + self.size)
        self.distribution_ports = dict(zip(self.addresses, ports))
        cookie = Path(self.path('.erlang.cookie'))
        cookie.touch(0o600)
        cookie.write_text(secrets.token_hex(16), encoding='ascii')

    def name(self, number: int) -> str:
        return f'n{number}@localhost'

    def environment(self, number: int) -> dict[str, str]:
        return {
            'PATH': search_path(self.directory),
            'HOME': self.path(''),
            'LANG': 'C.UTF-8',
            'ERL_EPMD_ADDRESS': '127.0.0.1',
            'ERL_EPMD_PORT': str(self.epmd_port),
            'RABBITMQ_NODENAME': self.name(number),
            'RABBITMQ_DIST_PORT': str(self.distribution_ports[number]),
            'RABBITMQ_CONFIG_FILE': self.path(f'node{number}.conf'),
            'RABBITMQ_ADVANCED_CONFIG_FILE': self.path('absent.config'),
            'RABBITMQ_CONF_ENV_FILE': self.path('absent-env.conf'),
            'RABBITMQ_ENABLED_PLUGINS_FILE': self.path('absent-plugins'),
            'RABBITMQ_MNESIA_BASE': self.path(f'data{number}'),
            'RABBITMQ_LOG_BASE': self.path(f'logs{number}'),
            'RABBITMQ_LOGS': '-',
            'RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS': LOOPBACK_ONLY,
            'RABBITMQ_CTL_ERL_ARGS': LOOPBACK_ONLY,
            # Makes the script exec the runtime, so that the child's pid is the node's.
            'RUNNING_UNDER_SYSTEMD': 'true',
        }

    def configure(self, number: int) -> None:
        """Each node joins those with lower numbers."""
        lines = [f'listeners.tcp.1 = {self.endpoint(number)}']
        if number > 1:
            lines.append('cluster_formation.peer_discovery_backend = classic_config')
            lines += [f'cluster_formation.classic_config.nodes.{peer} = {self.name(peer)}'
                      for peer in range(1, number + 1)]
        Path(self.path(f'node{number}.conf')).write_text('\n'.join(lines) + '\n', encoding='ascii')

    def start(self, number: int) -> None:
        with open(self.path(f'log{number}'), 'wb') as log:
            self.processes[number] = subprocess.Popen(
                [self.binary], env=self.environment(number), cwd=self.path(''),
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    def log(self, number: int) -> str:
        return Path(self.path(f'log{number}')).read_text(encoding='utf-8', errors='replace')

    def ready(self, number: int) -> bool:
        if 'Server startup complete' not in self.log(number):
            return False
        try:
            self.connect(number).close()
        except ERRORS:
            return False
        return True

    def ctl(self, *words: str) -> str:
        done = subprocess.run(
            [Path(self.binary).with_name('rabbitmqctl'), '--quiet', *words],
            env=self.environment(1), cwd=self.path(''), stdin=subprocess.DEVNULL,
            capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise Wrong(f'rabbitmqctl {words[0]} failed: {done.stderr}{done.stdout}')
        return done.stdout

    def boot(self) -> None:
        # Otherwise the first node starts epmd as a daemon, which outlives the run.
        self.epmd = subprocess.Popen(['epmd'], env=self.environment(1), stdin=subprocess.DEVNULL,
                                     stderr=subprocess.DEVNULL)
        for number in self.addresses:
            self.configure(number)
            self.start(number)
            self.await_ready(number, seconds=BOOT_SECONDS)
        running = json.loads(self.ctl('cluster_status', '--formatter', 'json'))['running_nodes']
        if len(running) != self.size:
            raise Wrong(f'the nodes did not form one cluster: node 1 sees {running}')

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

    def __exit__(self, *exception: object) -> None:
        try:
            super().__exit__(*exception)
        finally:
            if self.epmd is not None:
                self.epmd.kill()
                self.epmd.wait()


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
