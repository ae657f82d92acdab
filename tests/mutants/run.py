#!/usr/bin/env python3
"""Breaks the product's rules one at a time, and sees whether the tests notice.

usage: tests/mutants/run.py [--build build] [--list] [--sample N [--seed TEXT]] [NAME ...]

The table (table.py) says of each mutant which line it breaks and which tests have to catch it. All
chosen mutants are built into temporary copies of the test programs at once, each behind a switch in
the environment. Tests run without the modes of released feature levels. Not part of `make test`.

The last line is "N caught, N missed"; the exit code is 0 only if none was missed.
"""

import argparse
import os
import random
import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.dont_write_bytecode = True
sys.path.insert(0, HERE)
from overlay_build import build_programs  # noqa: E402
from table import MUTANTS  # noqa: E402

SECONDS = 300  # of one mutant's tests: one that hangs is caught
TOP_LEVEL = '-sce=released level*'  # see tests/sim/replication_modes.h
# Several files may be compiled as one.
SWITCH = """#ifndef RINGTAIL_MUTANTS
#define RINGTAIL_MUTANTS
#include <cstdlib>
#include <cstring>
// Whether this broken variant is the one that runs.
static bool mutant(const char* name) {
  static const char* const chosen = std::getenv("RINGTAIL_MUTANT");
  return chosen != nullptr && std::strcmp(chosen, name) == 0;
}
#endif
#line 1
"""


def broken(mutant):
    """What stands in the place of the part between the marks: an expression, or a statement that
    is left out."""
    begin, end = mutant.where.index('«'), mutant.where.index('»')
    part = mutant.where[begin + 1:end]
    if mutant.instead is None:
        text = f'if (!mutant("{mutant.name}")) {part}'
    else:
        text = f'(mutant("{mutant.name}") ? ({mutant.instead}) : ({part}))'
    return (mutant.where[:begin] + part + mutant.where[end + 1:],
            mutant.where[:begin] + text + mutant.where[end + 1:])


def mutate(mutants):
    """Returns the text of each file that has one of the mutants, by path."""
    texts = {}
    for mutant in mutants:
        text = texts.get(mutant.path) or Path(ROOT, mutant.path).read_text(encoding='utf-8')
        here, instead = broken(mutant)
        if text.count(here) != 1:
            raise SystemExit(f'{mutant.name}: {mutant.path} has its line {text.count(here)} times')
        texts[mutant.path] = text.replace(here, instead)
    return {path: SWITCH + text for path, text in texts.items()}


def choose(names, sample, seed):
    """Returns the table's entries with these names, or all; of these, `sample` mutants."""
    known = {mutant.name for mutant in MUTANTS}
    if unknown := set(names) - known:
        raise SystemExit(f'no such mutant: {", ".join(sorted(unknown))}; see --list')
    names = sorted(set(names) or known)
    if sample is not None:
        names = random.Random(seed).sample(names, min(sample, len(names)))
    return [mutant for mutant in MUTANTS if mutant.name in names]


def run(directory, mutant, name):
    environment = dict(os.environ, RINGTAIL_MUTANT=name)
    command = [os.path.join(directory, mutant.program), TOP_LEVEL, '--abort-after=1', *mutant.tests]
    try:
        done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True,
                              timeout=SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return 'hangs'
    if re.search(rb'test cases: +0 ', done.stdout):
        raise SystemExit(f'{mutant.name}: there are no such tests')
    return '' if done.returncode == 0 else 'fails'


def judge(directory, chosen):
    missed = 0
    sound = set()
    for mutant in chosen:
        tests = (mutant.program, *mutant.tests)
        if tests not in sound and run(directory, mutant, ''):
            raise SystemExit(f'{mutant.name}: its tests fail without it')
        sound.add(tests)
        how = run(directory, mutant, mutant.name)
        missed += not how
        print(f'{"caught" if how else "MISSED"}  {mutant.name:30} {mutant.rules:16} {how}',
              flush=True)
    print(f'{len(chosen) - missed} caught, {missed} missed')
    return 1 if missed else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n', maxsplit=1)[0])
    parser.add_argument('--build', default='build')
    parser.add_argument('--list', action='store_true', help='the names')
    parser.add_argument('--built', action='store_true', help='the test programs are up to date')
    parser.add_argument('--sample', type=int, metavar='N', help='run N mutants, drawn at random')
    parser.add_argument('--seed', default=str(random.randrange(10**6)), help='of the sample')
    parser.add_argument('-O', dest='optimize', default='1', metavar='LEVEL',
                        help='optimisation of the mutated units (default: 1)')
    parser.add_argument('names', nargs='*')
    arguments = parser.parse_args()
    if arguments.sample is not None:
        if arguments.sample < 1:
            parser.error('--sample must be at least 1')
        print(f'to repeat: --sample {arguments.sample} --seed {arguments.seed}', flush=True)
    entries = choose(arguments.names, arguments.sample, arguments.seed)
    chosen = {mutant.name: mutant for mutant in entries}.values()
    if arguments.list:
        for mutant in chosen:
            print(f'{mutant.name:28} {mutant.rules}')
        return 0
    texts = mutate(entries)
    build = Path(arguments.build).resolve()
    programs = sorted({mutant.program for mutant in chosen})
    if not arguments.built:
        subprocess.run(['cmake', '--build', build, '-j', str(len(os.sched_getaffinity(0))),
                        '--target', *programs], check=True)
    with tempfile.TemporaryDirectory(prefix='mutants-', dir=build) as directory:
        build_programs(Path(ROOT), build, texts, programs, Path(directory),
                       [f'-O{arguments.optimize}', '-g0'])
        return judge(directory, chosen)


if __name__ == '__main__':
    sys.exit(main())
