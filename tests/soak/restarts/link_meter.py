"""Counts the bytes between nodes with the kernel's counters, independently of the broker."""

import re
import subprocess
import threading

SAMPLE_SECONDS = 0.2


class LinkMeter:
    """A socket's counters end with it, so a thread samples them. What a link carries between its
    last sample and its end is missed."""

    def __init__(self, cluster):
        self.filter = ' or '.join(f'{end} {address}:{cluster.cluster_port}'
                                  for address in cluster.addresses.values()
                                  for end in ('src', 'dst'))
        self.received = {}  # by socket cookie
        self.lock, self.ending = threading.Lock(), threading.Event()
        self.thread = threading.Thread(target=self.sample, daemon=True)

    def total(self):
        with self.lock:
            text = subprocess.check_output(['ss', '-HOtine', self.filter], text=True)
            self.received.update(re.findall(r' sk:(\w+).* bytes_received:(\d+)', text))
            return sum(map(int, self.received.values()))

    def sample(self):
        while not self.ending.wait(SAMPLE_SECONDS):
            self.total()

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.thread.join()
