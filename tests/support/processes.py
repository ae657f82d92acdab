"""Starts and ends a node's process, for both a single node and a cluster."""

import subprocess


def launch(command, log_path):
    """Appends the output to the log. Returns the process and the offset where its output begins."""
    with open(log_path, 'ab') as log:
        offset = log.tell()
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log,
                                stderr=subprocess.STDOUT), offset


def read_log(log_path, offset):
    with open(log_path, 'rb') as log:
        log.seek(offset)
        return log.read().decode(errors='replace')


def exit_code(process, seconds):
    """None if the process still runs after that time."""
    try:
        return process.wait(seconds)
    except subprocess.TimeoutExpired:
        return None


def end(process):
    """Kills the process unless it has exited, and reaps it."""
    process.kill()
    process.wait()
