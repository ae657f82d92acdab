"""The two clusters, with the operator's actions that differ between them."""

import json

from support.bridging import Ringtail
from support.rabbitmq_cluster import RabbitCluster

RINGTAIL_LIMIT = 1 << 20
RABBITMQ_LIMIT = 4 * RINGTAIL_LIMIT
NORMAL_DISK_LIMIT, UNREACHABLE_DISK_LIMIT = '50MB', '1000000GB'


class RingtailSide(Ringtail):
    title = 'Ringtail'

    def __init__(self, arguments, size, limit=RINGTAIL_LIMIT):
        super().__init__(arguments, size, f'max_message_size = {limit}\n')

    def set_disk_limit(self, limit):
        self.api('PUT', f'nodes/{self.name(1)}/disk-free-limit', {'absolute': limit})


class RabbitSide(RabbitCluster):
    title = 'RabbitMQ'

    def __init__(self, arguments):
        super().__init__(arguments.rabbitmq, arguments.rabbitmq_nodes, slow=arguments.slow,
                         keep=arguments.keep, settings=[f'max_message_size = {RABBITMQ_LIMIT}'])

    def set_disk_limit(self, limit):
        self.ctl('set_disk_free_limit', limit)

    def set_message_limit(self, size):
        """For new channels. RabbitMQ 3 reads the first setting, and RabbitMQ 4 the second."""
        self.ctl('eval', f'rpc:multicall(application, set_env, [rabbit, max_message_size, {size}]),'
                 f'rpc:multicall(persistent_term, put, [max_message_size, {size}]).')


def has_disk_alarm(broker):
    return any(node.get('disk_free_alarm') for node in broker.api('GET', 'nodes'))


def leftovers(broker):
    """The shovels, and whatever bears or mentions a name of the migration."""
    found = [f'shovel {row["name"]}' for row in broker.api('GET', 'parameters')
             if row['component'] == 'shovel']
    for kind in ('queues', 'exchanges', 'bindings', 'policies', 'operator-policies', 'parameters',
                 'global-parameters'):
        found += [f'{kind}: {row.get("name", row)}' for row in broker.api('GET', kind)
                  if any(mark in json.dumps(row)
                         for mark in ('ringtail-migrate.', 'ringtail_migration'))]
    return found
