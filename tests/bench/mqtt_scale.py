#!/usr/bin/python3
"""The broker's CPU time for each filter of one MQTT session, each member of one shared subscription
and each persistent session, at several sizes. Cost is linear if a row's figures are about equal.
Each measurement starts its own node."""
import argparse
import pathlib
import resource
from collections.abc import Callable, Iterator

from support.cases import selected
from support.checks import expect
from support.cluster import arguments_of
from support.mqtt_wire import CONNACK, SUBACK, UNSUBACK, Mqtt, connect_packet, packet
from support.protocols import Nodes, Wire

WINDOW = 100  # requests in progress at once
DELIVERIES = 20_000

Address = tuple[str, int]
# After each phase, a scenario yields its name and the number of its operations.
Phases = Iterator[tuple[str, int]]


class Client(Mqtt):
    """Sends CONNECT and does not wait for the answer."""

    def __init__(self, where: Address, name: str, clean: bool) -> None:
        Wire.__init__(self, where)
        self.version, self.last_id, self.early = 4, 0, []
        self.send(connect_packet(name, 4, clean))


def windows(items: list) -> Iterator[list]:
    return (items[first:first + WINDOW] for first in range(0, len(items), WINDOW))


def connect(where: Address, count: int, clean: bool) -> list[Client]:
    clients = []
    for numbers in windows(list(range(count))):
        clients += [Client(where, 'c%d' % number, clean) for number in numbers]
        for client in clients[numbers[0]:]:
            expect(client.reply(CONNACK)[1], 0, 'CONNACK')
    return clients


def subscribe(clients: list[Client], filter_of: Callable[[int], str]) -> None:
    for window in windows(list(enumerate(clients))):
        for number, client in window:
            client.send(client.filters_packet([filter_of(number)]))
        for _, client in window:
            expect(client.reply(SUBACK)[-1], 1, 'SUBACK')


def disconnect(clients: list[Client]) -> None:
    for window in windows(clients):
        for client in window:
            client.send(packet(0xe0))
        for client in window:
            client.rest()
            client.socket.close()


def filters(where: Address, count: int) -> Phases:
    names = ['device/%d/+' % number for number in range(count)]
    with Mqtt(where) as client, Mqtt(where) as sender:
        for window in windows(names):
            client.send(client.filters_packet(window, 0))
            expect(client.reply(SUBACK)[3:], bytes(len(window)), 'SUBACK')
        yield 'subscribe', count
        for window in windows(list(range(DELIVERIES))):
            sender.send(b''.join(sender.publish_packet('device/%d/t' % (number % count), b'', 0)
                                 for number in window))
            for _ in window:
                client.receive()
        yield 'deliver a message', DELIVERIES
        for window in windows(names):
            client.send(client.filters_packet(window, None))
            expect(client.reply(UNSUBACK)[3:], bytes(len(window)), 'UNSUBACK')
        yield 'unsubscribe', count


def members(where: Address, count: int) -> Phases:
    clients = connect(where, count, True)
    subscribe(clients, lambda _: '$share/group/jobs')
    yield 'connect and join', count
    disconnect(clients)
    yield 'leave', count


def sessions(where: Address, count: int) -> Phases:
    clients = connect(where, count, False)
    subscribe(clients, lambda number: 'device/%d/in' % number)
    disconnect(clients)
    yield 'create', count
    disconnect(connect(where, count, False))
    yield 'resume', count
    disconnect(connect(where, count, True))
    yield 'discard', count


def measure(arguments: argparse.Namespace, scenario: Callable[[Address, int], Phases],
            count: int) -> dict[str, float]:
    """Microseconds for one operation of each phase."""
    with Nodes(arguments) as node:
        node.start_stopped()
        threads = pathlib.Path('/proc/%d/task' % node.processes[1].pid)

        def cpu_us() -> float:
            return sum(int(path.read_text(encoding='ascii').split()[0])
                       for path in threads.glob('*/schedstat')) / 1000
        costs, before = {}, cpu_us()
        for phase, operations in scenario(node.at('mqtt'), count):
            now = cpu_us()
            costs[phase], before = (now - before) / operations, now
        return costs


def main() -> None:
    arguments = arguments_of(__doc__, lambda parser: parser.add_argument(
        '--counts', type=int, nargs='+', default=[1000, 10_000]))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print('%-32s' % 'µs of CPU each' + ''.join('%10d' % count for count in arguments.counts))
    for scenario in selected((filters, members, sessions), arguments.only, lambda f: f.__name__):
        columns = [measure(arguments, scenario, count) for count in arguments.counts]
        for phase in columns[0]:
            print('%-32s' % ('%s: %s' % (scenario.__name__, phase))
                  + ''.join('%10.1f' % column[phase] for column in columns), flush=True)


if __name__ == '__main__':
    main()
