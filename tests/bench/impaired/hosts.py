"""Three simulated hosts: network namespaces with adjustable network and disk delays.

The namespaces have no names, so each disappears with its last process.
"""

import contextlib
import ctypes
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from support.checks import Wrong
from support.processes import end

NUMBERS = (1, 2, 3)
CONTROLLER = 4  # this process, which reaches the nodes through the same switch
ROUND_TRIP_MS = 1
SYNC_MS = 2
# Large packets stand in for segmentation offload, and keep the switch's CPU time small.
MTU = 65000
CLONE_NEWNET = 0x40000000


def address(number: int) -> str:
    return f'10.78.0.{number}'


def leave_network() -> None:
    """Moves this process, and those that it starts, to an empty network namespace."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        reason = os.strerror(ctypes.get_errno())
        raise Wrong(f'cannot create a network namespace: {reason}; run this as root')


def compile_to(output: Path, *flags: str) -> None:
    source = Path(__file__).with_name(output.stem + '.cc')
    compiler = os.environ.get('CXX', 'c++').split()
    subprocess.run([*compiler, '-std=c++20', '-O2', '-o', output, source, *flags], check=True,
                   env={**os.environ, 'TMPDIR': str(output.parent)})


class Hosts:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._stack = stack
        self._directory = Path(stack.enter_context(
            tempfile.TemporaryDirectory(prefix='ringtail-hosts-')))
        self._library = self._directory / 'sync_delay.so'
        switch = self._directory / 'packet_delay'
        compile_to(self._library, '-shared', '-fPIC', '-ldl')
        compile_to(switch)
        self._switch = self._start(str(switch), str(CONTROLLER))
        self._holders = {number: self._start('unshare', '--net', 'sh', '-c', 'echo; exec cat')
                         for number in NUMBERS}
        for number, holder in self._holders.items():
            subprocess.run(['ip', 'link', 'set', f'port{number}', 'netns', str(holder.pid)],
                           check=True)
            self._configure(number, self.enter(number))
        self._configure(CONTROLLER, [])
        self.restore()

    def _start(self, *command: str) -> subprocess.Popen[bytes]:
        """Starts a program that prints a line when it is ready."""
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   bufsize=0)
        self._stack.callback(end, process)
        if not process.stdout.readline():
            raise Wrong(f'{command[0]} exited with {process.wait()}')
        return process

    @staticmethod
    def _configure(number: int, prefix: list[str]) -> None:
        commands = ['link set lo up', f'address add {address(number)}/24 dev port{number}',
                    f'link set port{number} mtu {MTU} up']
        subprocess.run([*prefix, 'ip', '-batch', '-'], input='\n'.join(commands) + '\n',
                       text=True, check=True)

    def _sync_file(self, number: int) -> Path:
        return self._directory / f'sync{number}'

    def enter(self, number: int) -> list[str]:
        """The prefix of a command that runs on this host. The command keeps the pid."""
        return ['nsenter', '--target', str(self._holders[number].pid), '--net']

    def enter_with_disk(self, number: int) -> list[str]:
        """Like enter(), and the command's syncs are delayed."""
        return [*self.enter(number), 'env', f'LD_PRELOAD={self._library}',
                f'SYNC_DELAY_FILE={self._sync_file(number)}']

    def set_sync(self, number: int, milliseconds: float) -> None:
        draft = self._directory / 'draft'
        draft.write_text(str(round(milliseconds * 1000)), encoding='ascii')
        draft.replace(self._sync_file(number))

    def set_round_trip(self, number: int, milliseconds: float) -> None:
        """Between this host and one at the normal distance. It passes each cable twice."""
        cable_ms = milliseconds / 2 - ROUND_TRIP_MS / 4
        self._switch.stdin.write(f'{number} {round(cable_ms * 1000)}\n'.encode())
        if not self._switch.stdout.readline():
            raise Wrong(f'packet_delay exited with {self._switch.wait()}')

    def restore(self) -> None:
        for number in NUMBERS:
            self.set_sync(number, SYNC_MS)
            self.set_round_trip(number, ROUND_TRIP_MS)


@contextlib.contextmanager
def simulated_hosts() -> Iterator[Hosts]:
    """This process stays cut off from the machine's network afterwards."""
    leave_network()
    with contextlib.ExitStack() as stack:
        yield Hosts(stack)
