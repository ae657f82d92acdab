"""Selects, runs and counts the cases of a script."""

import sys
import time
import traceback

from support.checks import Wrong
from support.evidence import note_failure

NOTHING_SELECTED = 5  # pytest's exit code for the same mistake


def selected(items, text, name_of=str):
    """The items that have `text` in their name. Ends the script if there are none."""
    found = [item for item in items if text in name_of(item)]
    if not found:
        print(f'no case has {text!r} in its name', file=sys.stderr)
        sys.exit(NOTHING_SELECTED)
    return found


def passes(name, case, *arguments):
    """Runs one case and prints its result. Any exception fails that case only."""
    begin = time.monotonic()
    try:
        case(*arguments)
    except Exception as error:
        note_failure()
        if not isinstance(error, Wrong):
            traceback.print_exc(file=sys.stdout)
        print(f'not ok {name}: {type(error).__name__}: {error}', flush=True)
        return False
    print(f'ok {name} ({time.monotonic() - begin:.1f} s)', flush=True)
    return True


def summarize(results):
    """Prints `N passed, N failed` for these results of passes(), and returns the exit code."""
    print(f'{results.count(True)} passed, {results.count(False)} failed', flush=True)
    return 0 if all(results) else 1
