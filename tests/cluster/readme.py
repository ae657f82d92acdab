#!/usr/bin/python3
"""Runs the examples of README.md and docs/QUEUE-FEATURES.md, and compares what they print with the
output shown there.

  tests/cluster/readme.py --broker-binary build/ringtail [--only NAME] [--slow X]

In a section, each `sh` or `python` block is a step, and a `text` block is the output of the step
before it. The examples use the default ports, so they run in a network namespace of their own, and
are skipped where none can be made. The last line is `N passed, N failed`.
"""
import argparse
import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from support.checks import Wrong
from support.cluster import arguments_of, run_cases

ROOT = Path(__file__).resolve().parents[2]
INSIDE = 'RINGTAIL_TEST_NAMESPACE'
DEADLINE_S = 30
INTERPRETERS = {'sh': ['bash', '-e', '-o', 'pipefail', '-c'], 'python': ['python3', '-c']}
# The line that each make target prints when its nodes accept clients.
READY = {'make run': '[node] ready', 'make cluster': 'A three-node cluster is running'}


class Step(NamedTuple):
    language: str
    code: str
    output: str = ''


def steps_of(heading: str, page: str = 'README.md') -> list[Step]:
    content = (ROOT / page).read_text(encoding='utf-8')
    section = content.partition(f'\n## {heading}\n')[2].partition('\n## ')[0]
    steps: list[Step] = []
    for language, text in re.findall(r'^```(\w*)\n(.*?)^```$', section, re.MULTILINE | re.DOTALL):
        if language in INTERPRETERS:
            steps.append(Step(language, text.strip()))
        elif language == 'text' and steps:
            steps[-1] = steps[-1]._replace(output=text)
        else:
            raise Wrong(f'"{heading}" has a block that is neither a step nor its output: {text}')
    if not any(step.output for step in steps):
        raise Wrong(f'{page} has no section "{heading}" that shows an output')
    return steps


def final_command(make: str) -> list[str]:
    """What `make TARGET` executes once it has built the programs."""
    makefile = (ROOT / 'Makefile').read_text(encoding='utf-8')
    recipe = re.search(rf'^{make.split()[1]}:.*\n(?:\t.*\n)*?\t@exec (.*)', makefile, re.MULTILINE)
    if not recipe:
        raise Wrong(f'the recipe of "{make}" executes no program')
    return shlex.split(recipe[1].replace('$(BUILD)', 'build').replace('$(ARGS)', ''))


def words_by_line(text: str) -> list[list[str]]:
    """The README aligns with spaces where the programs print tabs."""
    return [line.split() for line in text.splitlines()]


class Checkout:
    """A temporary directory that stands in for a built checkout, and the nodes started in it."""

    def __init__(self, arguments: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
        self._cleanup = cleanup
        self._deadline_s = DEADLINE_S * arguments.slow
        self._path = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix='ringtail-')))
        (self._path / 'build').symlink_to(Path(arguments.broker_binary).parent)
        (self._path / 'tools').symlink_to(ROOT / 'tools')
        self._environment = {name: value for name, value in os.environ.items()
                             if not name.startswith(('RINGTAILCTL_', 'RABBITMQ_'))}
        # The examples' python3 must be the one that has pika.
        self._environment['PATH'] = (
            f'{Path(sys.executable).parent}:{self._path / "build"}:{os.environ["PATH"]}')

    def start(self, make: str) -> None:
        command = final_command(make)
        if make == 'make run':  # root's default would be an installed node's /var/lib/ringtail
            command += ['--data-dir', 'ringtail-data']
        process = self._cleanup.enter_context(self._running(command))
        assert process.stdout
        timer = threading.Timer(self._deadline_s, process.terminate)
        timer.start()
        try:
            printed = ''
            for line in process.stdout:
                if READY[make] in line:
                    return
                printed += line
            raise Wrong(f'"{make}" did not become ready:\n{printed}')
        finally:
            timer.cancel()

    def run(self, step: Step) -> None:
        if step.code in READY:
            self.start(step.code)
            return
        with self._running([*INTERPRETERS[step.language], step.code]) as process:
            try:
                printed = process.communicate(timeout=self._deadline_s)[0]
            except subprocess.TimeoutExpired:
                raise Wrong(f'this step did not finish:\n{step.code}') from None
        if process.returncode != 0 or words_by_line(printed) != words_by_line(step.output):
            raise Wrong(f'this step:\n{step.code}\nexited with {process.returncode} and printed:\n'
                        f'{printed}but the page shows:\n{step.output}')

    @contextlib.contextmanager
    def _running(self, command: list[str]) -> Iterator['subprocess.Popen[str]']:
        """Stops the process and its group on exit. The cluster script then stops its nodes."""
        with subprocess.Popen(command, cwd=self._path, env=self._environment, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, start_new_session=True) as process:
            try:
                yield process
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGTERM)
                    try:
                        process.communicate(timeout=self._deadline_s)
                    except subprocess.TimeoutExpired:
                        os.killpg(process.pid, signal.SIGKILL)
                        raise Wrong(f'{command[0]} did not stop') from None


def run_steps(arguments: argparse.Namespace, steps: list[Step]) -> None:
    with contextlib.ExitStack() as cleanup:
        checkout = Checkout(arguments, cleanup)
        for step in steps:
            checkout.run(step)


def a_message_is_published_and_consumed(arguments: argparse.Namespace) -> None:
    run_steps(arguments, [Step('sh', 'make run'), *steps_of('Publish and consume')])


def messages_survive_a_failover(arguments: argparse.Namespace) -> None:
    # The example's output would be the same if its kill had missed the master.
    master_has_changed = Step(
        'sh', 'build/ringtailctl -s --url 127.0.1.2 list_queues master | sed "s/[23]$/mirror/"',
        'ringtail@127.0.1.mirror')
    run_steps(arguments, [*steps_of('Try a failover'), master_has_changed])


def the_queue_features_work_as_their_guide_shows(arguments: argparse.Namespace) -> None:
    headings = ['Retry back-off', 'Message groups', 'Deduplication',
                'Consume and publish in a transaction', 'Consumer timeouts', 'Pause a queue',
                'Cancel delayed messages']
    steps = [step for heading in headings for step in steps_of(heading, 'docs/QUEUE-FEATURES.md')]
    run_steps(arguments, [Step('sh', 'make run'), *steps])


CASES = [a_message_is_published_and_consumed, messages_survive_a_failover,
         the_queue_features_work_as_their_guide_shows]
LOOPBACK_UP = ['ip', 'link', 'set', 'lo', 'up']


def main() -> int:
    arguments = arguments_of(__doc__)
    if os.environ.get(INSIDE):
        subprocess.run(LOOPBACK_UP, check=True)
        return int(run_cases(CASES, arguments))
    for flags in '-n', '-rn':
        if subprocess.run(['unshare', flags, *LOOPBACK_UP], check=False,
                          stderr=subprocess.DEVNULL).returncode == 0:
            os.execvpe('unshare', ['unshare', flags, sys.executable, *sys.argv],
                       {**os.environ, INSIDE: '1'})
    print(f'skip: no network namespaces here\n0 passed, 0 failed, {len(CASES)} skipped')
    return 0


if __name__ == '__main__':
    sys.exit(main())
