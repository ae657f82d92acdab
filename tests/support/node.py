"""Broker processes of our own: start one on a free port, stop it by its process id."""
import re
import signal
import socket
import time

from support.evidence import Scratch
from support.ports import free_ports
from support.processes import end, exit_code, launch, read_log
from support.waiting import poll


def _has_ipv6():
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_STREAM) as probe:
            probe.bind(('::1', 0))
        return True
    except OSError:
        return False


IPV6 = _has_ipv6()
READY = re.compile(r'\[node\] ready|"ready"')  # as text or as JSON


def free_port():
    return free_ports(('127.0.0.1', '::1') if IPV6 else ('127.0.0.1',), 1)[0]


class Node:
    """`with Node(binary, *flags) as node:` lives until SIGKILL at the latest."""

    def __init__(self, binary, *flags, port=None, config='', slow=1.0, logs_to=None,
                 data_dir=None):
        self.port, self.slow = port or free_port(), slow
        self._dir = Scratch('ringtail-conformance-')
        # Two, so that letters cross between threads whatever the machine has.
        shards = () if '--shards' in flags else ('--shards', '2')
        command = [binary, *shards, '--amqp-port', str(self.port), '--management-port', '0',
                   '--metrics-port', '0', '--cluster-port', '0',
                   '--data-dir', data_dir or self._dir.name,
                   '--bind', '127.0.0.1,::1' if IPV6 else '127.0.0.1', *flags]
        if config:
            path = self._dir.name + '/test.conf'
            with open(path, 'w', encoding='utf-8') as out:
                out.write(config)
            command += ['--config', path]
        self.log_path = logs_to or self._dir.name + '/output'
        self.process, self._log_begins = launch(command, self.log_path)
        self.pid = self.process.pid

    def log(self):
        with open(self.log_path, encoding='utf-8', errors='replace') as log:
            return log.read()

    def await_log(self, text, path=None):
        """The log, or the file at `path`, once it has the text. Another thread writes the log."""
        deadline = time.monotonic() + 10 * self.slow
        while text not in (log := path.read_text('utf-8') if path else self.log()):
            assert time.monotonic() < deadline, 'not in the log: %s\n%s' % (text, log[-1500:])
            self._pause()
        return log

    def _pause(self):
        """Waits 10 ms; fails with the end of the log if the node has exited."""
        code = exit_code(self.process, 0.01)
        assert code is None, 'the node ended with exit code %d: %s' % (code, self.log()[-1500:])

    def management_url(self):
        """Where its HTTP listener is, as its log says, for it was told to take any free port."""
        def output():
            return read_log(self.log_path, self._log_begins)
        poll(lambda: READY.search(output()), 20 * self.slow, self._pause)
        found = re.search(r'HTTP on 127\.0\.0\.1:(\d+)', output())
        return 'http://guest:guest@127.0.0.1:' + found[1] if found else ''

    def wait_accepting(self):
        """Seconds from here to the first accepted connection."""
        begin = time.monotonic()
        while time.monotonic() - begin < 20 * self.slow:
            try:
                socket.create_connection(('127.0.0.1', self.port), 1).close()
                return time.monotonic() - begin
            except OSError:
                pass
            self._pause()
        raise AssertionError('the node does not accept: %s' % self.log()[-1500:])

    def stop(self, seconds=10):
        """SIGTERM; the exit code, or None if it did not end in time."""
        self.process.send_signal(signal.SIGTERM)
        return exit_code(self.process, seconds * self.slow)

    def rss_kib(self, field='VmRSS'):
        return rss_kib(self.pid, field)

    def __enter__(self):
        try:
            self.wait_accepting()
        except AssertionError:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        end(self.process)
        self._dir.cleanup()


def rss_kib(pid, field='VmRSS'):
    with open('/proc/%d/status' % pid, encoding='ascii') as status:
        for line in status:
            if line.startswith(field + ':'):
                return int(line.split()[1])
    raise AssertionError('process %d is gone' % pid)
