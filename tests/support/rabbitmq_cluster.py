"""Private RabbitMQ clusters for tests and benchmarks, isolated from any installed node.

Each has its own loopback addresses, ports, port mapper (epmd), Erlang cookie and data.

    with RabbitCluster(size=3, plugins=['rabbitmq_shovel']) as rabbit:
        rabbit.boot()
        rabbit.api('PUT', 'vhosts/shop')
        rabbit.kill(2)
        rabbit.restart(2)
"""

import json
import os
import secrets
import shutil
import subprocess
import urllib.parse
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from support.checks import Wrong
from support.cluster import ERRORS, Cluster
from support.http_api import call_api
from support.ports import free_ports

# Where Debian's package has the scripts that do not switch to the user rabbitmq.
DEBIAN_SCRIPTS = '/usr/lib/rabbitmq/bin'
BOOT_SECONDS = 180
LOOPBACK_ONLY = '-kernel inet_dist_use_interface {127,0,0,1}'
# Idle schedulers otherwise spin, and take the CPU from the other programs of a test.
NO_BUSY_WAIT = '+sbwt none +sbwtdcpu none +sbwtdio none'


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


def missing_part(directory: str = DEBIAN_SCRIPTS) -> str | None:
    """Why no node can be started from this directory, if that is the case."""
    if find_scripts(directory) is None:
        return f'{directory} does not hold rabbitmq-server and rabbitmqctl'
    if not all(shutil.which(name, path=search_path(directory)) for name in ('erl', 'epmd')):
        return f"Erlang's erl and epmd are neither in {directory} nor on PATH"
    return None


class RabbitCluster(Cluster):
    """A context manager: leaving it kills the nodes and removes their data.

    `directory` holds RabbitMQ's scripts or is a prefix such as a conda environment. `settings` are
    lines of rabbitmq.conf, in which {address} stands for each node's address.
    """

    erlang_flags = NO_BUSY_WAIT

    def __init__(self, directory: str = DEBIAN_SCRIPTS, size: int = 1, *,
                 plugins: Iterable[str] = (), management: bool = True,
                 settings: Iterable[str] = (), slow: float = 1.0, keep: bool = False) -> None:
        if problem := missing_part(directory):
            raise Wrong(problem)
        super().__init__(f'{find_scripts(directory)}/rabbitmq-server', size, slow, keep)
        self.directory = directory
        self.settings = list(settings)
        self.epmd: subprocess.Popen[bytes] | None = None
        self.epmd_port, *ports = free_ports(['127.0.0.1'], 1 + size)
        self.distribution_ports = dict(zip(self.addresses, ports))
        self.management = free_ports(self.addresses.values(), 1)[0] if management else None
        enabled = [*plugins, *(['rabbitmq_management'] if management else [])]
        Path(self.path('plugins')).write_text(f'[{",".join(enabled)}].\n', encoding='ascii')
        cookie = Path(self.path('.erlang.cookie'))
        cookie.touch(0o600)
        cookie.write_text(secrets.token_hex(16), encoding='ascii')

    def name(self, number: int) -> str:
        return f'n{number}@localhost'

    def uri(self, number: int = 1, vhost: str = '/', login: str = 'guest:guest') -> str:
        path = urllib.parse.quote(vhost, safe='')
        return f'amqp://{login}@{self.addresses[number]}:{self.port}/{path}'

    def url(self, number: int = 1, login: str = 'guest:guest') -> str:
        return f'http://{login}@{self.addresses[number]}:{self.management}'

    def api(self, method: str, path: str, body: Any = None, number: int = 1) -> Any:
        """A request below /api/; see call_api()."""
        return call_api(self.url(number), method, path, body, 60 * self.slow)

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
            'RABBITMQ_ADVANCED_CONFIG_FILE': self.path('advanced.config'),
            'RABBITMQ_CONF_ENV_FILE': self.path('absent-env.conf'),
            'RABBITMQ_ENABLED_PLUGINS_FILE': self.path('plugins'),
            'RABBITMQ_MNESIA_BASE': self.path(f'data{number}'),
            'RABBITMQ_LOG_BASE': self.path(f'logs{number}'),
            'RABBITMQ_LOGS': '-',
            'RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS': f'{LOOPBACK_ONLY} {self.erlang_flags}',
            'RABBITMQ_CTL_ERL_ARGS': LOOPBACK_ONLY,
            # Makes the script exec the runtime, so that the child's pid is the node's.
            'RUNNING_UNDER_SYSTEMD': 'true',
        }

    def configure(self, number: int) -> None:
        """Each node joins those with lower numbers."""
        address = self.addresses[number]
        lines = [f'listeners.tcp.1 = {address}:{self.port}']
        if self.management:
            lines += [f'management.tcp.ip = {address}', f'management.tcp.port = {self.management}']
        if number > 1:
            lines.append('cluster_formation.peer_discovery_backend = classic_config')
            lines += [f'cluster_formation.classic_config.nodes.{peer} = {self.name(peer)}'
                      for peer in range(1, number + 1)]
        lines += [line.replace('{address}', address) for line in self.settings]
        Path(self.path(f'node{number}.conf')).write_text('\n'.join(lines) + '\n', encoding='utf-8')

    def start(self, number: int) -> None:
        with open(self.path(f'log{number}'), 'wb') as log:
            self.processes[number] = subprocess.Popen(
                [self.binary], env=self.environment(number), cwd=self.path(''),
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    def restart(self, number: int) -> None:
        """Starts a node that kill() or stop() has ended, and waits until it serves clients."""
        self.start(number)
        self.await_ready(number, seconds=BOOT_SECONDS)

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

    def ctl(self, *words: str, number: int = 1) -> str:
        """Runs rabbitmqctl, which takes seconds: prefer api()."""
        done = subprocess.run(
            [Path(self.binary).with_name('rabbitmqctl'), '--quiet', *words],
            env=self.environment(number), cwd=self.path(''), stdin=subprocess.DEVNULL,
            capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise Wrong(f'rabbitmqctl {words[0]} failed: {done.stderr}{done.stdout}')
        return done.stdout

    def boot(self) -> None:
        """Starts all nodes and waits until they form one cluster."""
        # Otherwise the first node starts epmd as a daemon, which outlives the run.
        self.epmd = subprocess.Popen(['epmd'], env=self.environment(1), stdin=subprocess.DEVNULL,
                                     stderr=subprocess.DEVNULL)
        for number in self.addresses:
            self.configure(number)
            self.restart(number)
        if self.size == 1:
            return
        running = json.loads(self.ctl('cluster_status', '--formatter', 'json'))['running_nodes']
        if len(running) != self.size:
            raise Wrong(f'the nodes did not form one cluster: node 1 sees {running}')

    def __exit__(self, *exception: object) -> None:
        try:
            super().__exit__(*exception)
        finally:
            if self.epmd is not None:
                self.epmd.kill()
                self.epmd.wait()
