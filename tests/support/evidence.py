"""Temporary directories that are kept if a test fails."""

import os
import shutil
import subprocess
import sys
import tempfile
import weakref

VARIABLE = 'RINGTAIL_TEST_EVIDENCE'

_failures = 0


def note_failure():
    """Keeps every Scratch that exists now, such as that of a cluster which several cases share."""
    global _failures
    _failures += 1


def preserve(path, folder):
    """Moves `path` into `folder` if one is given and that works. Returns where it is then."""
    if folder:
        os.makedirs(folder, exist_ok=True)
        # Unlike shutil.move(), mv can take a node's socket to another file system.
        if subprocess.run(['mv', '--', path, folder], check=False).returncode == 0:
            return os.path.join(folder, os.path.basename(path))
    return path


def _dispose(path, keep, earlier_failures):
    is_failing = isinstance(sys.exc_info()[1], Exception)
    if keep or is_failing or _failures > earlier_failures:
        print(f'# data and logs are kept in {preserve(path, os.environ.get(VARIABLE))}', flush=True)
    else:
        shutil.rmtree(path, ignore_errors=True)


class Scratch:
    """Like TemporaryDirectory, but cleanup() keeps the files during an exception, or if a case has
    failed since they were made. It then moves them to $RINGTAIL_TEST_EVIDENCE, if that is set."""

    def __init__(self, prefix, keep=False):
        self.name = tempfile.mkdtemp(prefix=prefix)
        self.cleanup = weakref.finalize(self, _dispose, self.name, keep, _failures)

    def __enter__(self):
        return self.name

    def __exit__(self, *_):
        self.cleanup()
