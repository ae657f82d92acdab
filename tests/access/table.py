#!/usr/bin/python3
"""Users and operations of every protocol and HTTP route, against RabbitMQ's verdicts.

  tests/access/table.py --broker-binary build/ringtail [--only SECTION] [--record DIRECTORY]

Ringtail must give the verdicts in recorded/, except for the refusals that differences.py explains.
--record first asks the RabbitMQ (4.2.5) in that directory, and rewrites recorded/.
"""
import collections
import pathlib
import re
import sys

from scene import Outcome, Scene
from people import ROOT
from differences import STRICTER
import http_rows
import protocol_rows
from support.cases import selected
from support.checks import Wrong
from support.cluster import arguments_of, run_cases
from support.ports import free_ports
from support.protocols import LISTENER_KEYS, Nodes
from support.rabbitmq_cluster import NO_BUSY_WAIT, RabbitCluster

RECORDED = pathlib.Path(__file__).with_name('recorded')
SECTIONS = protocol_rows.SECTIONS | http_rows.SECTIONS
PLUGINS = [f'rabbitmq_{name}' for name in (
    'mqtt', 'stomp', 'stream', 'shovel', 'shovel_management', 'federation',
    'federation_management')]
SHOWS = ' shows '


def users_for(row, users):
    return list(filter(row.only, users))


def fill(scene, users, rows):
    """For each row, and each "row shows marker", the users for whom it holds."""
    table = collections.defaultdict(set)
    messages = {}
    for row in rows:
        scene.current, changed = row.name, True
        table[row.name] = set()
        for user in users_for(row, users):
            if changed and row.prepare:
                row.prepare(scene)
            outcome = row.attempt(scene, user)
            changed, shown = outcome if isinstance(outcome, Outcome) else (outcome, ())
            if changed is None:
                messages[scene.message(user).decode()] = row, user
            elif changed:
                table[row.name].add(user)
            for marker in shown:
                table[row.name + SHOWS + marker].add(user)
    scene.close_connections()

    def have_arrived():
        for row, user in map(messages.get, filter(messages.get, scene.take_arrivals())):
            table[row.name].add(user)
        return all(user in table[row.name] for row, user in messages.values()
                   if user == ROOT and not row.nobody)
    # ROOT has sent last, so the messages of the others are ahead of its own.
    scene.broker.await_that("the administrator's messages arrive", have_arrived)
    return table


def write_table(section, users, table):
    """Markers that a row shows to the same users share a line."""
    lines = collections.defaultdict(list)
    for name, allowed in table.items():
        row, _, marker = name.partition(SHOWS)
        verdicts = ''.join('+' if user in allowed else '-' for user in users)
        lines[f'{verdicts} {row}' + SHOWS * bool(marker)].append(marker)
    (RECORDED / f'{section}.txt').write_text(
        ' '.join(user.name for user in users) + '\n'
        + ''.join(start + ' '.join(markers) + '\n' for start, markers in lines.items()),
        encoding='ascii')


def read_table(section, users):
    header, *lines = (RECORDED / f'{section}.txt').read_text(encoding='ascii').splitlines()
    if header.split() != [user.name for user in users]:
        raise Wrong(f'recorded/{section}.txt has other users: record it again')
    table = {}
    for line in lines:
        verdicts, _, name = line.partition(' ')
        row, _, markers = name.partition(SHOWS)
        for one in [row + SHOWS + marker for marker in markers.split()] or [row]:
            table[one] = {user for user, verdict in zip(users, verdicts) if verdict == '+'}
    return table


def record_section(scene, section):
    users, rows = SECTIONS[section]
    rows = [row for row in rows if not row.rule]
    write_table(section, users, fill(scene, users, rows))


def rabbitmq_scene(rabbit):
    ports = dict(zip(('mqtt', 'stomp', 'stream'), free_ports(rabbit.addresses.values(), 3)))
    rabbit.settings += [f'{LISTENER_KEYS[name]} = {{address}}:{port}'
                        for name, port in ports.items()] + ['collect_statistics_interval = 500']
    rabbit.erlang_flags = NO_BUSY_WAIT + ' +S 1:1'
    rabbit.boot()
    return Scene(rabbit, ports | {'amqp': rabbit.port, 'http': rabbit.management})


def record(arguments):
    with RabbitCluster(arguments.record, plugins=PLUGINS, slow=arguments.slow) as rabbit:
        scene = rabbitmq_scene(rabbit)
        scene.populate()
        for section in selected(SECTIONS, arguments.only):
            record_section(scene, section)


def wanted_table(section, found):
    """RabbitMQ's verdicts, completed by the rules."""
    users, rows = SECTIONS[section]
    recorded = read_table(section, users)
    wanted = dict(recorded)
    for row in rows:
        if row.rule:
            wanted[row.name] = {user for user in users_for(row, users)
                                if row.rule(user, lambda name, user=user: user in recorded[name])}
        elif row.name not in recorded:
            raise Wrong(f'{row.name} is not in recorded/{section}.txt: record it again')
        if not row.nobody and ROOT not in wanted[row.name]:
            raise Wrong(f'{row.name} tests nothing: it fails even with every right')
    # Where a response of RabbitMQ has a marker for nobody, the brokers differ in form and not in
    # access. Then a user may see the marker whom RabbitMQ shows it anywhere.
    for name in found.keys() - wanted.keys():
        marker = SHOWS + name.partition(SHOWS)[2]
        wanted[name] = {user for user in found[name] if any(
            user in seers for other, seers in recorded.items() if other.endswith(marker))}
        # RabbitMQ shows monitors all client names in "GET connections", which only one section has.
        if marker.endswith('-client'):
            wanted[name] |= {user for user in found[name] if user.monitor}
    return wanted


def compare(section, found):
    faults = []
    unused = {reason for reason, pattern, _ in STRICTER if pattern.startswith(section + ':')}
    for name, wanted in wanted_table(section, found).items():
        more, fewer = found[name] - wanted, wanted - found[name]
        row = name.partition(SHOWS)[0]
        if row != name:
            fewer &= found[row]
        for reason, pattern, applies in STRICTER:
            excused = set(filter(applies, fewer))
            if excused and re.fullmatch(pattern, f'{section}: {name}'):
                fewer -= excused
                unused.discard(reason)
        for what, users in ('ALLOWED to', more), ('refused to', fewer):
            if users:
                faults.append(f'{name}: {what} {" ".join(sorted(user.name for user in users))}')
    faults += [f'differences.py has an entry that is not needed: {reason}' for reason in unused]
    if faults:
        raise Wrong('\n  '.join(['', *faults]))


def case_of(section):
    def case(scene):
        compare(section, fill(scene, *SECTIONS[section]))
    case.__name__ = section
    return case


def every_route_has_a_row(_scene):
    covered = {row.route for _, rows in http_rows.SECTIONS.values() for row in rows}
    registered = http_rows.registered_routes()
    if covered != registered:
        raise Wrong(f'routes without a row: {sorted(registered - covered)}; '
                    f'rows without a route: {sorted(covered - registered)}')


def main():
    arguments = arguments_of(__doc__, lambda parser: parser.add_argument('--record'))
    if arguments.record:
        record(arguments)
    with Nodes(arguments) as node:
        metrics, = free_ports(node.addresses.values(), 1)
        node.configure(f'prometheus.tcp.port = {metrics}\n'
                       'prometheus.authentication.enabled = true\n')
        node.start_stopped()
        scene = Scene(node, node.ports | {'http': node.management, 'metrics': metrics})
        scene.populate()
        scene.only = arguments.only
        return run_cases([every_route_has_a_row, *map(case_of, SECTIONS)], scene)


if __name__ == '__main__':
    sys.exit(main())
