#!/usr/bin/env python3
"""Breaks the product's rules one at a time, and sees whether the tests notice.

usage: tests/mutants/run.py [--build build] [--list] [NAME ...]

The table (table.py) says of each mutant which line it breaks and which tests have to catch it. All
are built into the test programs at once, each behind a switch in the environment, so that there is
one build for all of them; the sources are put back before the tests run, also on Ctrl-C. The next
build makes the programs what they were. Not part of `make test`.

The last line is "N caught, N missed"; the exit code is 0 only if none was missed.
"""

import argparse
import os
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.dont_write_bytecode = True
sys.path.insert(0, HERE)
from table import MUTANTS  # noqa: E402

SECONDS = 300  # of one mutant's tests: one that hangs is caught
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


def mutate():
    """path: what was there."""
    former = {}
    changed = {}
    for mutant in MUTANTS:
        path = os.path.join(ROOT, mutant.path)
        if path not in former:
            with open(path, encoding='utf-8') as file:
                former[path] = changed[path] = file.read()
        here, instead = broken(mutant)
        if changed[path].count(here) != 1:
            raise SystemExit(f'{mutant.name}: {mutant.path} has its line '
                             f'{changed[path].count(here)} times')
        changed[path] = changed[path].replace(here, instead)
    try:
        for path, text in changed.items():
            write(path, SWITCH + text)
    except BaseException:
        restore(former)
        raise
    return former


def write(path, text):
    with open(path, 'w', encoding='utf-8') as file:
        file.write(text)


def restore(former):
    for path, text in former.items():
        write(path, text)


def build(directory):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    former = mutate()
    try:
        targets = sorted({mutant.program for mutant in MUTANTS})
        subprocess.run(['cmake', '--build', directory, '-j', str(os.cpu_count()), '--target',
                        *targets], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    finally:
        restore(former)


def run(directory, mutant, name):
    environment = dict(os.environ, RINGTAIL_MUTANT=name)
    command = [os.path.join(directory, mutant.program), *mutant.tests]
    try:
        done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True,
                              timeout=SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return 'hangs'
    if b'test cases: 0 ' in done.stdout.replace(b'  ', b' '):
        raise SystemExit(f'{mutant.name}: there are no such tests')
    return '' if done.returncode == 0 else 'fails'


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n', maxsplit=1)[0])
    parser.add_argument('--build', default='build')
    parser.add_argument('--list', action='store_true', help='the names')
    parser.add_argument('--built', action='store_true', help='the programs have them already')
    parser.add_argument('names', nargs='*')
    arguments = parser.parse_args()
    by_name = {one.name: one for one in MUTANTS}
    chosen = [one for one in by_name.values() if not arguments.names or one.name in arguments.names]
    if arguments.list:
        for mutant in chosen:
            print(f'{mutant.name:28} {mutant.rules}')
        return 0
    directory = os.path.abspath(arguments.build)
    if not arguments.built:
        build(directory)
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


if __name__ == '__main__':
    sys.exit(main())
