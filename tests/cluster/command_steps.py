"""The commands of operators, their scripts and configuration management, one after the other, and
how answers are made comparable. What runs them says where the nodes are."""
import difflib
import json
import os
import re
import shlex
import time

import pika

from support.checks import Wrong
from support.cluster import DURABLE
from support.waiting import wait

SIZE = 3

# A node's number, program and arguments. {n1} is the name of node 1, {joined} what others join it
# by, {amqp} its port, {dir} a directory of the test. `=`: only the shape is compared: titles and
# names of members, not numbers and lists that differ from machine to machine. `~`: in any order.
# `?`: only the exit code; `^`: and the first line. `!`: an action. {pid} is the process of node 1.
STEPS = r"""
1  rabbitmqctl await_startup
1= rabbitmqctl wait {dir}/pid1
1  rabbitmqctl -q wait -P {pid}
1  rabbitmqctl -q wait -P 4194304
1? rabbitmqctl -q wait {dir}/no-pid -t 1
1? rabbitmqctl -q wait {dir}/plugins
1? rabbitmqctl wait
1  rabbitmqctl await_online_nodes 3
1  rabbitmqctl -q await_online_nodes 3 -t 30
1  rabbitmqctl set_cluster_name a-name
1  rabbitmq-diagnostics ping
1  rabbitmq-diagnostics -q ping
1  rabbitmq-diagnostics ping --formatter json
1  rabbitmq-diagnostics check_running
1  rabbitmq-diagnostics -q check_running
1  rabbitmq-diagnostics check_local_alarms
1  rabbitmq-diagnostics -q check_local_alarms
1  rabbitmq-diagnostics check_alarms
1= rabbitmq-diagnostics check_port_connectivity
1= rabbitmq-diagnostics -q check_port_connectivity
1  rabbitmq-diagnostics check_port_listener {amqp}
1= rabbitmq-diagnostics check_port_listener 1
1  rabbitmq-diagnostics check_protocol_listener amqp
1= rabbitmq-diagnostics check_protocol_listener mqtt
1  rabbitmq-diagnostics check_virtual_hosts
1  rabbitmq-diagnostics check_certificate_expiration --within 2 --unit weeks
1  rabbitmq-diagnostics check_certificate_expiration --within 2 --unit eons
1  rabbitmq-diagnostics is_running
1  rabbitmq-diagnostics is_booting
1  rabbitmq-diagnostics is_running --formatter json
1  rabbitmq-diagnostics is_booting --formatter json
1  rabbitmq-diagnostics alarms
1  rabbitmq-diagnostics alarms --formatter json
1= rabbitmq-diagnostics listeners
1= rabbitmq-diagnostics listeners --formatter json
1= rabbitmq-diagnostics memory_breakdown
1= rabbitmq-diagnostics memory_breakdown --unit mb
1= rabbitmq-diagnostics memory_breakdown --formatter json
1  rabbitmq-diagnostics server_version
1= rabbitmq-diagnostics erlang_version
1= rabbitmq-diagnostics log_location
1  rabbitmq-diagnostics tls_versions
1^ rabbitmq-diagnostics command_line_arguments
1^ rabbitmq-diagnostics os_env
1= rabbitmq-diagnostics resolve_hostname localhost
1  rabbitmq-diagnostics resolve_hostname localhost --formatter json
1  rabbitmq-diagnostics resolve_hostname localhost --offline
1^ rabbitmq-diagnostics resolve_hostname no..name
1? rabbitmq-diagnostics resolve_hostname localhost --address-family ipv5
1^ rabbitmq-diagnostics resolver_info
1= rabbitmq-diagnostics resolver_info --formatter json
1? rabbitmq-diagnostics os_env --formatter json
1^ rabbitmq-diagnostics cipher_suites
1^ rabbitmq-diagnostics cipher_suites --format openssl --all
1  rabbitmq-diagnostics certificates
1  rabbitmq-diagnostics erlang_cookie_hash
1^ rabbitmq-diagnostics maybe_stuck
1^ rabbitmq-diagnostics runtime_thread_stats --sample-interval 1
1^ rabbitmq-diagnostics log_tail -N 2
1^ rabbitmq-diagnostics log_tail_stream --duration 1
1= rabbitmq-diagnostics log_location --formatter json
1  rabbitmq-diagnostics server_version --formatter json
1? rabbitmqctl status --unit mb
1? rabbitmqctl status --formatter erlang
1? rabbitmqctl cluster_status --formatter erlang
1  rabbitmqctl node_health_check
1  rabbitmqctl -q node_health_check
1= rabbitmqctl status
1= rabbitmqctl -q status
1= rabbitmqctl status --formatter json
1= rabbitmqctl cluster_status
1= rabbitmqctl -q cluster_status
1= rabbitmqctl cluster_status --formatter json
1? rabbitmqctl environment
1? rabbitmqctl environment --formatter json
1? rabbitmqctl report
1= rabbitmqctl version

1  rabbitmqctl set_disk_free_limit 900000GB
!  await_alarm
1  rabbitmq-diagnostics alarms
1  rabbitmq-diagnostics alarms --formatter json
1  rabbitmq-diagnostics check_local_alarms
1  rabbitmq-diagnostics -q check_alarms
1= rabbitmqctl -q status
1= rabbitmqctl -q cluster_status
1= rabbitmqctl cluster_status --formatter json
1  rabbitmqctl node_health_check
1  rabbitmqctl set_disk_free_limit 50MB
!  await_no_alarm

1  rabbitmqctl add_user alice secret
1  rabbitmqctl add_user alice secret
1  rabbitmqctl -q add_user bob secret
1  rabbitmqctl add_user bob secret --formatter json
1  rabbitmqctl -q add_user carol secret --formatter json
1  rabbitmqctl authenticate_user alice secret
1  rabbitmqctl -q authenticate_user alice wrong
1  rabbitmqctl change_password alice changed
1  rabbitmqctl -q authenticate_user alice changed
1  rabbitmqctl change_password nobody x
1  rabbitmqctl set_user_tags alice monitoring policymaker
1  rabbitmqctl set_user_tags bob
1~ rabbitmqctl list_users
1~ rabbitmqctl -q list_users
1~ rabbitmqctl -s list_users
1~ rabbitmqctl -q list_users --formatter json
1~ rabbitmqctl -q list_users --formatter csv
1~ rabbitmqctl -q list_users --formatter pretty_table
1  rabbitmqctl clear_password bob
1  rabbitmqctl delete_user carol
1  rabbitmqctl delete_user carol
1  rabbitmqctl set_user_limits alice '{{"max-connections":5}}'
1  rabbitmqctl list_user_limits --user alice
1  rabbitmqctl clear_user_limits alice all
1  rabbitmqctl -q list_user_limits --user alice
1  rabbitmqctl -q add_user dave ''
1  rabbitmqctl -q delete_user dave

1  rabbitmqctl add_vhost shop
1  rabbitmqctl add_vhost shop
1  rabbitmqctl -q add_vhost spare --description 'A spare' --tags one,two
1~ rabbitmqctl list_vhosts
1~ rabbitmqctl list_vhosts -q
1~ rabbitmqctl list_vhosts name tracing -q
1~ rabbitmqctl list_vhosts name description tags --formatter json
1  rabbitmqctl trace_on -p shop
1  rabbitmqctl trace_off -p shop
1  rabbitmqctl trace_off -p nowhere
1  rabbitmqctl set_vhost_tags spare three
1  rabbitmqctl set_vhost_limits -p spare '{{"max-queues":7}}'
1  rabbitmqctl list_vhost_limits -p spare
1  rabbitmqctl list_vhost_limits -p spare --formatter json
1  rabbitmqctl -q -p spare set_vhost_limits '{{"max-connections":3}}'
1  rabbitmqctl -q -p spare list_vhost_limits
1  rabbitmqctl -q -p spare set_vhost_limits '{{"max-connections": -1, "max-queues": 4}}'
1  rabbitmqctl -q -p spare list_vhost_limits
1  rabbitmqctl clear_vhost_limits -p spare
1  rabbitmqctl -q -p spare list_vhost_limits
1  rabbitmqctl restart_vhost -p spare
1  rabbitmqctl delete_vhost spare
1  rabbitmqctl delete_vhost spare

1  rabbitmqctl set_permissions -p shop alice '.*' '^a' ''
1  rabbitmqctl set_permissions -p shop guest '.*' '.*' '.*'
1  rabbitmqctl set_permissions -p shop nobody '.*' '.*' '.*'
1  rabbitmqctl set_permissions -p nowhere alice '.*' '.*' '.*'
1  rabbitmqctl set_permissions -p shop alice '.*' '.*' '.*' --formatter json
1  rabbitmqctl set_permissions -p shop alice '*' '.*' '.*'
1~ rabbitmqctl list_user_permissions alice
1  rabbitmqctl -q list_user_permissions alice
1~ rabbitmqctl list_user_permissions alice --formatter json
1  rabbitmqctl list_user_permissions alice --formatter erlang
1  rabbitmqctl list_user_permissions alice --formatter json_stream
1  rabbitmqctl list_user_permissions alice --formatter string
1  rabbitmqctl list_user_permissions alice --formatter inspect
1  rabbitmqctl -q list_user_topic_permissions alice --formatter json
1  rabbitmqctl set_permissions -p shop alice '^a\.' '' '.*'
1  rabbitmqctl list_user_permissions -q --no-table-headers alice
1~ rabbitmqctl list_user_permissions nobody
1~ rabbitmqctl list_user_permissions bob
1~ rabbitmqctl list_permissions -p shop
1  rabbitmqctl set_topic_permissions -p shop alice amq.topic '^a' '^b'
1  rabbitmqctl list_topic_permissions -p shop
1  rabbitmqctl clear_topic_permissions -p shop alice
1  rabbitmqctl clear_permissions -p shop alice

1  rabbitmqctl list_policies -p shop
1  rabbitmqctl list_policies -p shop --formatter json
1  rabbitmqctl set_policy -p shop ha '^m' '{{"ha-mode":"all"}}' --priority 1 --apply-to queues
1  rabbitmqctl -q set_policy -p shop ha '^m' 'no JSON'
1  rabbitmqctl -q set_policy -p shop ha '^m' '{{"no-such-key":1}}'
1  rabbitmqctl list_policies -p shop
1  rabbitmqctl list_policies -p shop --formatter json
1  rabbitmqctl set_operator_policy -p shop short '^s' '{{"max-length":9}}' --apply-to queues
1  rabbitmqctl list_operator_policies -p shop
1  rabbitmqctl clear_operator_policy -p shop short
1  rabbitmqctl -q set_policy two '^t\.' '{{"max-length": 1, "expires": 9000}}'
1  rabbitmqctl -q list_policies
1  rabbitmqctl -q clear_policy two
1  rabbitmqctl clear_policy -p shop nothing
1  rabbitmqctl set_parameter -p shop no-such-component a '{{}}'
1  rabbitmqctl list_parameters -p shop
1  rabbitmqctl list_parameters -p shop --formatter json
1  rabbitmqctl set_parameter -p shop vhost-limits limits '{{"max-queues":70}}'
1  rabbitmqctl list_parameters -p shop
1  rabbitmqctl list_parameters -p shop --formatter json
1  rabbitmqctl clear_parameter -p shop vhost-limits limits
1  rabbitmqctl set_global_parameter colour '"red"'
1= rabbitmqctl list_global_parameters
1  rabbitmqctl clear_global_parameter colour

1  rabbitmq-diagnostics enable_auth_attempt_source_tracking
1  rabbitmq-diagnostics reset_node_auth_attempt_metrics
!  declare
1  rabbitmq-diagnostics list_node_auth_attempt_stats
1  rabbitmq-diagnostics list_node_auth_attempt_stats --by-source
1  rabbitmq-diagnostics list_node_auth_attempt_stats --formatter json
1  rabbitmq-diagnostics disable_auth_attempt_source_tracking
1  rabbitmqctl suspend_listeners
1? rabbitmq-diagnostics check_port_connectivity
1? rabbitmq-diagnostics check_protocol_listener amqp
1  rabbitmqctl resume_listeners
1? rabbitmq-diagnostics check_protocol_listener amqp
1  rabbitmq-queues quorum_status -p shop plain
1  rabbitmq-queues quorum_status -p shop nothing
1~ rabbitmqctl -q list_queues -p shop name messages --formatter json_stream
1  rabbitmqctl list_queues
1~ rabbitmqctl list_queues -p shop
1~ rabbitmqctl -q list_queues -p shop name messages consumers
1~ rabbitmqctl -q list_queues -p shop name durable auto_delete arguments policy state
1~ rabbitmqctl -q list_queues -p shop name pid slave_pids synchronised_slave_pids
1~ rabbitmqctl list_queues -p shop name messages --formatter json
1= rabbitmqctl -q list_queues -p shop name messages consumers memory --formatter json
1  rabbitmqctl -q list_queues -p shop name bogus
1  rabbitmqctl -q list_queues -p nowhere
1~ rabbitmqctl -q list_exchanges -p shop
1~ rabbitmqctl -q list_bindings -p shop
1  rabbitmqctl list_unresponsive_queues -p shop
1  rabbitmqctl list_connections user state
1  rabbitmqctl list_connections user vhost channels --formatter json
1= rabbitmqctl -q list_connections
1  rabbitmqctl list_channels
1  rabbitmqctl -q list_channels connection number user messages_unacknowledged
1  rabbitmqctl list_consumers -p shop
1  rabbitmqctl sync_queue -p shop m
1  rabbitmqctl sync_queue -p shop plain
1  rabbitmqctl cancel_sync_queue -p shop m
1  rabbitmqctl purge_queue -p shop plain
1  rabbitmqctl delete_queue -p shop plain
1  rabbitmqctl delete_queue -p shop plain
1= rabbitmqctl export_definitions {dir}/definitions.json
1= rabbitmqctl import_definitions {dir}/definitions.json
!  declare_quorum
1^ rabbitmq-queues quorum_status -p shop three
1? rabbitmq-queues quorum_status -p shop three --formatter json
1  rabbitmqctl -q delete_queue -p shop three
1  rabbitmqctl close_all_connections -p shop enough
!  disconnect

1~ rabbitmq-queues rebalance all
1  rabbitmq-queues check_if_node_is_mirror_sync_critical
1  rabbitmq-queues check_if_node_is_quorum_critical
1  rabbitmq-plugins list -E -m
1  rabbitmq-plugins list -e -m
1  rabbitmq-plugins list -E -m -q
1  rabbitmq-plugins list -m rabbitmq_management
1= rabbitmq-plugins list rabbitmq_management
1= rabbitmq-plugins list rabbitmq_management --formatter json
1  rabbitmq-plugins is_enabled rabbitmq_management
1  rabbitmq-plugins is_enabled rabbitmq_management rabbitmq_mqtt
1  rabbitmq-plugins enable rabbitmq_management
1  rabbitmq-plugins enable rabbitmq_no_such_thing
1  rabbitmq-plugins set rabbitmq_management rabbitmq_prometheus
1  rabbitmq-plugins disable rabbitmq_mqtt
1? rabbitmq-plugins enable rabbitmq_random_exchange rabbitmq_shovel
1~ rabbitmq-plugins list -E -m
1? rabbitmq-plugins disable rabbitmq_random_exchange rabbitmq_shovel
1~ rabbitmq-plugins list -E -m
1= rabbitmq-plugins directories

1~ rabbitmqctl list_feature_flags
1~ rabbitmqctl -q list_feature_flags --formatter json
1  rabbitmqctl enable_feature_flag all
1  rabbitmqctl enable_feature_flag user_limits
1  rabbitmqctl enable_feature_flag no_such_flag
1  rabbitmqctl eval 'rabbit_nodes:reached_target_cluster_size().'
1  rabbitmqctl eval 'node().'
1~ rabbitmqctl eval 'rabbit_mnesia:cluster_nodes(running).'
1  rabbitmqctl eval 'rabbit_access_control:check_user_pass_login(<<"alice">>, <<"changed">>).'
1  rabbitmqctl eval 'rabbit_access_control:check_user_pass_login(<<"alice">>, <<"wrong">>).'
1  rabbitmqctl set_log_level debug
1  rabbitmqctl set_log_level loud
1  rabbitmqctl set_log_level info
1  rabbitmqctl rotate_logs
1  rabbitmqctl hipe_compile {dir}/x
1  rabbitmqctl force_gc
1= rabbitmqctl list_hashes
1  rabbitmqctl set_vm_memory_high_watermark 0.5

1  rabbitmq-upgrade await_online_quorum_plus_one -t 20
1  rabbitmq-upgrade await_online_synchronized_mirror -t 20
2  rabbitmq-upgrade drain -t 20
2  rabbitmq-upgrade revive
1  rabbitmq-upgrade post_upgrade

3? rabbitmqctl change_cluster_node_type disc
3  rabbitmqctl stop_app
3  rabbitmqctl stop_app
3  rabbitmq-diagnostics check_running
3  rabbitmq-diagnostics -q ping
3  rabbitmq-diagnostics is_running
3= rabbitmqctl -q status
3? rabbitmqctl -q cluster_status
3? rabbitmqctl -q list_users
3? rabbitmqctl -q add_vhost never
3? rabbitmq-diagnostics -q check_local_alarms
3  rabbitmqctl change_cluster_node_type disc
3? rabbitmqctl change_cluster_node_type tape
3  rabbitmqctl change_cluster_node_type ram
3  rabbitmqctl reset
3  rabbitmqctl join_cluster {joined}
3  rabbitmqctl join_cluster {joined}
3  rabbitmqctl start_app
3  rabbitmqctl start_app
3  rabbitmqctl reset
3  rabbitmqctl join_cluster {joined}
1  rabbitmqctl forget_cluster_node {n3}
1  rabbitmqctl forget_cluster_node no@where
3= rabbitmqctl shutdown
3? rabbitmq-diagnostics -q ping
3? rabbitmqctl status
1  rabbitmqctl forget_cluster_node {n3}
1  rabbitmqctl -q forget_cluster_node {n3}

1? rabbitmqctl no_such_command
1? rabbitmqctl add_vhost
1? rabbitmqctl list_users --no-such-option
1? rabbitmqctl
2= rabbitmqctl stop {dir}/pid2
2? rabbitmqctl stop --idempotent
"""

LINE = re.compile(r'(?P<node>\d)?(?P<compared>[=~^?!]?)\s+(?P<words>.+)')


class Step:
    """One command, or an action of this file."""

    def __init__(self, match):
        self.node = int(match['node'] or 0)
        self.compared = match['compared']
        self.words = match['words']
        self.key = ''  # its name in the recording

    def command(self, facts):
        return shlex.split(self.words.format(**facts))


def steps():
    found, seen = [], {}
    for line in STEPS.splitlines():
        if not line:
            continue
        step = Step(LINE.fullmatch(line))
        step.key = '%d %s' % (step.node, step.words)
        seen[step.key] = seen.get(step.key, 0) + 1
        if seen[step.key] > 1:
            step.key += ' (%d)' % seen[step.key]
        found.append(step)
    return found


class Clients:
    """What the lists have to show: queues, messages and a consumer, in the vhost `shop`."""

    def __init__(self, connect, tool):
        self.connect, self.tool = connect, tool
        self.connection = None

    def await_alarm(self, rings=True):
        begin = time.monotonic()
        while (self.tool(1, ['rabbitmq-diagnostics', 'check_alarms'])[0] != 0) != rings:
            if time.monotonic() - begin > 60:
                raise Wrong('the alarm of the disk is not %s' % ('on' if rings else 'off'))
            wait(0.1)

    def await_no_alarm(self):
        self.await_alarm(False)

    def declare(self):
        self.connection = self.connect(1, virtual_host='shop')
        channel = self.connection.channel()
        channel.confirm_delivery()
        for queue in ('m', 'plain'):
            channel.queue_declare(queue, durable=True, arguments={'x-max-length': 100})
            channel.queue_bind(queue, 'amq.topic', 'to.' + queue)
            for _ in range(3):
                channel.basic_publish('', queue, b'x', DURABLE, mandatory=True)
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume('m', lambda *_: None, consumer_tag='tag')
        self.connection.process_data_events(1)

    def declare_quorum(self):
        self.connection.channel().queue_declare('three', durable=True,
                                                arguments={'x-queue-type': 'quorum'})

    def disconnect(self):
        try:
            self.connection.close()
        except pika.exceptions.AMQPError:
            pass  # closed by a command


# --- what is compared ---

def shape_of_json(value, path=''):
    """Its members, without what they hold."""
    if isinstance(value, dict):
        lines = [shape_of_json(item, '%s.%s' % (path, key)) for key, item in value.items()]
        return sorted(set(sum(lines, []))) or [path + ' {}']
    if isinstance(value, list):
        return sorted(set(sum((shape_of_json(item, path + '[]') for item in value), [])))
    kind = 'number' if isinstance(value, (int, float)) and not isinstance(value, bool) else \
        type(value).__name__
    return ['%s %s' % (path, kind)]


# What xterm draws tables with, and the characters that these are.
DRAWN = str.maketrans('lqwkxtnumvj', '\u250c\u2500\u252c\u2510\u2502\u251c\u253c\u2524\u2514'
                                     '\u2534\u2518')


def plain(text, facts):
    """Without what differs from run to run: names, processes, times, paths, colours."""
    text = re.sub(r'http://[\d.]+:\d+', 'URL', text)
    text = re.sub(r'rabbitmq-cluster-id-[\w-]+', 'ID', text)
    text = text.replace('::ffff:127.', '127.')  # of a listener for both kinds of addresses
    text = re.sub('\x1b\\(0(.*?)\x1b\\(B', lambda drawn: drawn[1].translate(DRAWN), text)
    text = re.sub('\x1b\\[\\d*m', '', text)
    text = text.replace(facts['joined'], facts['n1'])
    for number in range(1, SIZE + 1):
        name, letter = facts['n%d' % number], 'ABC'[number - 1]
        text = re.sub(r"<%s(\.\d+){3}>" % re.escape(name), '<process on %s>' % letter, text)
        text = re.sub("'?%s'?" % re.escape(name), 'NODE_' + letter, text)
    text = re.sub(r'^\d\d:\d\d:\d\d\.\d+ ', '', text.replace(facts['dir'], 'DIR'), flags=re.M)
    return [undrawn(line) for line in text.splitlines() if line.strip()]


def undrawn(line):
    """Columns of drawn tables are as wide as the names of nodes."""
    if not line.startswith(('\u250c', '\u251c', '\u2502', '\u2514')):
        return line.rstrip()
    return re.sub('\u2500+|  +', lambda run: run[0][0], line).strip()


def as_json(text):
    try:
        return json.loads(text)
    except ValueError:
        return None


def lines_of(text, compared, facts):
    value = as_json(text)
    if compared == '=':
        if value is not None:
            return sorted(set(plain('\n'.join(shape_of_json(value)), facts)))
        text = re.sub(r'(OpenSSL \S+ \d+) [A-Z][a-z]{2} ', r'\1 0 ', text)  # its release month
        return sorted({re.sub(r'\[::\]|\d+(\.\d+)*', 'N', line) for line in plain(text, facts)})
    if isinstance(value, (dict, list)):
        rows = value if isinstance(value, list) else [value]
        text = '\n'.join(json.dumps(row, sort_keys=True) for row in rows)
    lines = plain(text.replace(str(facts['amqp']), 'AMQP'), facts)
    if compared != '~':
        return lines
    return sorted(re.sub(r'\[([^][]*)\]', lambda items: '[%s]' % ', '.join(
        sorted(re.split(', ?', items[1]))), line) for line in lines)


def answer(step, code, out, err, facts):
    """As it is recorded, and compared."""
    lines = ['exit code %d' % code]
    if step.compared == '?':
        return lines
    if step.compared == '^':
        return lines + plain(out, facts)[:1]
    lines += lines_of(out, step.compared, facts)
    errors = lines_of(err, step.compared, facts)
    return lines + ['--- errors'] + errors if errors else lines


def difference(recorded, seen):
    """The lines that are only in one of them: `-` recorded, `+` seen."""
    return [line for line in difflib.ndiff(recorded, seen) if line[0] in '-+']


def run_steps(tool, clients, facts):
    """Gives each step's key and answer; `tool(node, words)` gives exit code, output and errors."""
    for step in steps():
        if step.compared == '!':
            getattr(clients, step.words)()
            continue
        code, out, err = tool(step.node, step.command(facts))
        yield step, answer(step, code, out, err, facts)


def file_of(name):
    return os.path.join(os.path.dirname(os.path.abspath(__file__)), 'recorded', name)


def read_json(name):
    try:
        with open(file_of(name), encoding='utf-8') as file:
            return json.load(file)
    except FileNotFoundError:
        raise Wrong('%s is missing' % file_of(name)) from None


def write_json(name, value):
    with open(file_of(name), 'w', encoding='utf-8') as file:
        json.dump(value, file, indent=1, ensure_ascii=False)
        file.write('\n')
