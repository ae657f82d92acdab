"""Polling with a deadline, for conditions that no event announces."""

import threading
import time


def wait(seconds):
    """A sleep. Use it between attempts or to pace a load, never to await a result."""
    threading.Event().wait(seconds)


def poll(look, seconds, pause=0.02):
    """The first true result of look(), or its last result once the time is up.

    `pause` is the number of seconds between attempts, or a function to call between them.
    """
    deadline = time.monotonic() + seconds
    while not (result := look()) and time.monotonic() < deadline:
        if callable(pause):
            pause()
        else:
            wait(pause)
    return result


def await_true(look, seconds, complaint, pause=0.02):
    """Like poll(), but fails with `complaint` once the time is up."""
    result = poll(look, seconds, pause)
    assert result, complaint
    return result


def await_equal(look, wanted, seconds, what, pause=0.02):
    """Waits until look() returns `wanted`. A failure shows its last result."""
    found = None

    def matches():
        nonlocal found
        found = look()
        return found == wanted
    assert poll(matches, seconds, pause), '%s is %r, not %r' % (what, found, wanted)
