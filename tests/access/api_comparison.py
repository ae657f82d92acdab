#!/usr/bin/python3
"""The management API's routes, methods, statuses, fields and types, against RabbitMQ 4.2.5's.

  tests/access/api_comparison.py --broker-binary build/ringtail [--record DIRECTORY]

RabbitMQ's answers are in tests/conformance/recorded/management-4.json. Each difference must match a
pattern in differences-4.json beside it, whose keys are items of docs/DIFFERENCES.md, and each
pattern must match a difference. Fields and methods that only Ringtail has are not compared.
--record first asks the RabbitMQ in that directory, also for its routes, and rewrites the answers.
"""
import collections
import json
import re
import sys

from scene import Scene
from table import PLUGINS, rabbitmq_scene
import api_requests
from support.checks import Wrong, expect
from support.cluster import arguments_of, run_cases
from support.paths import TESTS
from support.protocols import Nodes
from support.rabbitmq_cluster import RabbitCluster
from support.recording import differences, kind, load, save, unexplained

ANSWERS, REASONS = 'management-4.json', 'differences-4.json'
LIST_ROUTES = '''io:format("~s", [lists:join(" ", [element(1, Route)
    || Module <- rabbit_mgmt_dispatcher:modules([]), Route <- Module:dispatcher()])]).'''
# Members whose values are compared as well as their types, by request.
VALUES = re.compile(r'.* (error|status|(.*\.)?protected_from_deletion)$'
                    r'|GET bindings/%2F/e/.* .*properties_key$'
                    r'|GET queues/%2F/\w+ (type|state|\w*policy|messages(_ready)?|consumers)$'
                    r'|GET connections/{\w+} (protocol|type|state)$'
                    r'|GET .*definitions.* rabbitmq_definition_format$')
# Tables whose keys are the user's, a client's or the Erlang runtime's.
OPAQUE = re.compile(r'(.*\.)?(arguments|client_properties|value|ets_tables_memory)$'
                    r'|.*(garbage_collection|socket_opts|cowboy_opts|metrics_gc_queue_length)$')


def collect(request, value, path, found):
    """Adds the type, or the value, of everything in `value`. All elements of a list share paths."""
    settled = VALUES.match(f'{request} {path}') and not isinstance(value, (dict, list))
    found[path or '.'].add(json.dumps(value) if settled else kind(value))
    if isinstance(value, dict) and not OPAQUE.match(path):
        for name, member in value.items():
            collect(request, member, f'{path}.{name}' if path else name, found)
    elif isinstance(value, list) and not OPAQUE.match(path):
        for element in value:
            collect(request, element, path + '[]', found)


def answer_to(scene, request, body):
    method, path = request.split()[:2]
    status, text = scene.request(('guest', 'guest'), method, path.format(**scene.names), body)
    found = collections.defaultdict(set)
    try:
        value = json.loads(text.replace(scene.names['node'], 'NODE'))
    except ValueError:
        return {'HTTP': status}
    collect(request, value, '', found)
    return {'HTTP': status} | {path: ' or '.join(sorted(kinds)) for path, kinds in found.items()}


def methods_of(scene, route):
    """A method that no route has gets the list of those that this one has."""
    path = re.sub(r':\w+', 'x', route.replace(':dtype', 'q'))
    connection = scene.web[scene.ports['http']]
    connection.request('PATCH', '/api' + path)
    response = connection.getresponse()
    response.read()
    return dict.fromkeys(re.findall(r'\w+', response.headers.get('Allow', '')), 'allowed')


def answers(scene, routes, ctl):
    scene.populate()
    clients = api_requests.complete(scene)
    found = {f'ROUTE {route}': methods_of(scene, route) for route in routes}
    for request, body in api_requests.READS + api_requests.CHECKS + api_requests.CHANGES:
        if request in found:
            raise Wrong(f'{request} is asked twice')
        found[request] = answer_to(scene, request, body)
    clients['stream'] = api_requests.add_stream_client(scene)
    for request, body in api_requests.STREAMS:
        found[request] = answer_to(scene, request, body)
    for client in clients.values():
        client.socket.close()
    ctl('set_vm_memory_high_watermark', '0')
    scene.broker.await_that('the alarm is raised', lambda: scene.request(
        ('guest', 'guest'), 'GET', 'health/checks/alarms')[0] == 503)
    return found | {f'{request} with an alarm': answer_to(scene, request, None)
                    for request, _ in api_requests.CHECKS if 'aliveness' not in request}


def record(arguments):
    with RabbitCluster(arguments.record, plugins=[*PLUGINS, 'rabbitmq_stream_management'],
                       slow=arguments.slow) as rabbit:
        scene = rabbitmq_scene(rabbit)
        routes = re.findall(r'/\S*', rabbit.ctl('eval', LIST_ROUTES).removesuffix('ok\n'))
        save(ANSWERS, answers(scene, routes, rabbit.ctl))


def recorded_routes():
    return [key.split()[1] for key in load(ANSWERS) if key.startswith('ROUTE ')]


def accept_fewer_types(theirs, ours):
    """Where RabbitMQ's rows have several types, ours need not have all. Null alone is too few."""
    for request, members in ours.items():
        for path, kinds in members.items():
            wanted = theirs.get(request, {}).get(path)
            if isinstance(wanted, str) and kinds != 'null' and (
                    set(kinds.split(' or ')) <= set(wanted.split(' or '))):
                members[path] = wanted


def every_route_is_asked(_node):
    """Except for the methods that Ringtail is known to lack."""
    recorded, reasons = load(ANSWERS), load(REASONS)
    asked = [re.split('[ ?]', key)[:2] for key in recorded]
    for route in recorded_routes():
        pattern = re.sub(r':\w+', '[^/]+', route.strip('/')) + '/?'
        for method in recorded[f'ROUTE {route}'].keys() - {'HEAD', 'OPTIONS'}:
            is_lacking = not unexplained([f'ROUTE {route} {method}: '], reasons)[0]
            if not is_lacking and not any(
                    one == method and re.fullmatch(pattern, path) for one, path in asked):
                raise Wrong(f'api_requests.py has no {method} request for {route}')


def answers_are_those_of_rabbitmq_4(node):
    scene = Scene(node, node.ports | {'http': node.management})
    theirs = load(ANSWERS)
    ours = answers(scene, recorded_routes(), lambda *words: node.ctl(1, *words))
    expect(sorted(ours.keys() ^ theirs.keys()), [], 'requests to record again')
    accept_fewer_types(theirs, ours)
    # Whether it is there depends on how long the requests have taken.
    for members in ours.values():
        for path in 'idle_since', '[].idle_since':
            members.pop(path, None)
    new, gone = unexplained(differences(theirs, ours), load(REASONS))
    if new or gone:
        raise Wrong('\n'.join([*(f'not listed: {line}' for line in new),
                               *(f'no longer different: {pattern}' for pattern in gone)]))


def the_manual_lists_the_same_differences(_node):
    manual = (TESTS.parent / 'docs' / 'DIFFERENCES.md').read_text(encoding='utf-8')
    section = manual.split('\n## HTTP API\n')[1].partition('\n## ')[0]
    items = set(re.findall(r'^\| (.*?) \|', section, re.M)[1:])
    expect(sorted(items ^ load(REASONS).keys()), [], f'items in only the manual or {REASONS}')


def main():
    arguments = arguments_of(__doc__, lambda parser: parser.add_argument('--record'))
    if arguments.record:
        record(arguments)
    with Nodes(arguments) as node:
        node.start_stopped()
        node.only = arguments.only
        return run_cases([every_route_is_asked, answers_are_those_of_rabbitmq_4,
                          the_manual_lists_the_same_differences], node)


if __name__ == '__main__':
    sys.exit(main())
