"""Builds copies of programs with some source files replaced.

The commands come from a finished CMake build, made with Ninja or Makefiles. Only the library units
that include a replaced file are compiled again. The sources and the build tree are not changed.
"""

import functools
import json
import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


@functools.cache
def direct_includes(path):
    if not path.is_file():
        return []
    return re.findall(r'^#include "(.+)"', path.read_text(encoding='utf-8'), re.MULTILINE)


def included_files(root, source):
    found, pending = set(), [source]
    while pending:
        path = pending.pop()
        if path not in found:
            found.add(path)
            pending += [root / name for name in direct_includes(path)]
    return found


def link_command(build, program):
    if (build / 'build.ninja').exists():
        text = subprocess.check_output(['ninja', '-t', 'commands', '-s', program], cwd=build,
                                       text=True)
    else:
        text = (build / f'CMakeFiles/{program}.dir/link.txt').read_text(encoding='utf-8')
    words = next(words for words in map(shlex.split, text.split(' && ')) if '-o' in words)
    return [word for word in words if not word.startswith('-Wl,--dependency-file')]


def with_output(command, path):
    at = command.index('-o') + 1
    return [*command[:at], str(path), *command[at + 1:]]


class Unit:
    """One entry of compile_commands.json."""

    def __init__(self, entry, output):
        self.source = Path(entry['file'])
        self.command = shlex.split(entry['command'])
        self.object = self.command[self.command.index('-o') + 1]
        target = Path(self.object).parts[1].removesuffix('.dir')
        self.library = f'lib{target}.a'
        self.replacement = output / self.object.replace('/', '_')

    def compile_command(self, overlay, replaced):
        command = [str(replaced.get(Path(word), word)) for word in self.command]
        return [*with_output(command, self.replacement), '-iquote', str(overlay), '-w']

    def link_into(self, command):
        if self.object in command:
            command[command.index(self.object)] = str(self.replacement)
        elif self.library in command:
            command.insert(1, str(self.replacement))


def build_programs(root, build, texts, programs, output, flags):
    """Links `programs` into `output`. `texts` maps paths below `root` to their new contents."""
    overlay = output / 'sources'
    for path, text in texts.items():
        (overlay / path).parent.mkdir(parents=True, exist_ok=True)
        (overlay / path).write_text(text, encoding='utf-8')
    replaced = {root / path: overlay / path for path in texts}
    links = [with_output(link_command(build, name), output / name) for name in programs]
    compiles = []
    for entry in json.loads((build / 'compile_commands.json').read_text(encoding='utf-8')):
        unit = Unit(entry, output)
        linked = any(unit.library in link for link in links)
        if linked and included_files(root, unit.source) & replaced.keys():
            compiles.append([*unit.compile_command(overlay, replaced), *flags])
            for link in links:
                unit.link_into(link)
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for commands in (compiles, links):
            list(pool.map(functools.partial(subprocess.check_call, cwd=build), commands))
