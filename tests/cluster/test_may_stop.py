"""check_if_node_may_stop, await_node_may_stop and RabbitMQ's checks on real nodes."""

import json

from support.checks import Wrong
from support.replicated import MIRRORED, QUORUM, Replicated

CHECK, AWAIT = 'check_if_node_may_stop', 'await_node_may_stop'
WEEK = '604800'


def refusal(cluster, number):
    return json.loads(cluster.ctl(number, CHECK, '--formatter', 'json', code=69))


def await_refusal(cluster, number, text, command=CHECK):
    def refused():
        try:
            return text in cluster.ctl(number, command, code=69)
        except Wrong:
            return False
    cluster.await_that(f'{command} says {text!r}', refused)


def test_nothing_waits_for_a_minimum_that_cannot_be_met(cluster):
    policy = {'ha-mode': 'exactly', 'ha-params': 2, 'ha-min-in-sync': 2}
    cluster.ctl(1, 'set_policy', 'ha', '^q$', json.dumps(policy))
    cluster.declare(1, 'q')
    cluster.await_replicas('q', 2)
    mirror, spare = (2, 3) if cluster.name(2) in cluster.queue('q')['slave_nodes'] else (3, 2)
    cluster.ctl(spare, CHECK)
    for command in AWAIT, 'await_online_synchronized_mirror':
        text = cluster.ctl(mirror, command, '-t', WEEK, code=69)
        assert 'would keep 1 of the 2 synchronised replicas that ha-min-in-sync needs' in text
        assert 'Give it 3 replicas' in text
    assert 'ha-min-in-sync' in cluster.ctl(1, 'check_if_node_is_mirror_sync_critical', code=69)
    cluster.ctl(mirror, 'check_if_node_is_quorum_critical')
    cluster.ctl(mirror, 'set_policy', 'ha', '^q$', json.dumps({**policy, 'ha-params': 3}))
    cluster.ctl(mirror, AWAIT)


def test_a_drained_node_counts_as_stopped_for_every_kind_of_queue(cluster):
    cluster.ctl(1, 'set_policy', 'ha', 'later', '{"ha-mode": "all", "ha-min-in-sync": 2}')
    with cluster.connect(1) as connection:
        connection.channel().exchange_declare('later', 'x-delayed-message', durable=True,
                                              arguments={'x-delayed-type': 'direct'})
    for name, kind in ('q', QUORUM), ('s', {'x-queue-type': 'stream'}), ('m', MIRRORED), ('u', {}):
        cluster.declare(1, name, kind)
    assert "queue 'u' in vhost '/' has no mirror, and is unavailable" in cluster.ctl(1, AWAIT)
    cluster.ctl(3, 'drain')
    await_refusal(cluster, 1, 'Restart or revive ' + cluster.name(3))
    found = {one['name'].split('.')[-1]: one['obstacle'] for one in refusal(cluster, 1)['queues']}
    assert found == {'q': 'majority', 's': 'majority', 'later': 'min_in_sync'}
    assert 'time is up' in cluster.ctl(1, AWAIT, '-t', '1', code=75)
    cluster.ctl(3, AWAIT)
    cluster.ctl(3, 'revive')
    cluster.ctl(1, AWAIT)


def test_a_paused_replica_needs_sync_queue(cluster):
    cluster.declare(1, 'q')
    cluster.publish(1, 'q', range(5))
    cluster.ctl(1, 'set_policy', 'ha', '^q$', '{"ha-mode": "all", "ha-sync-mode": "manual"}')
    await_refusal(cluster, 1, 'Run sync_queue')
    cluster.ctl(1, 'sync_queue', 'q')
    cluster.ctl(1, AWAIT)


def test_a_cut_off_node_does_not_trust_its_metadata(cluster):
    cluster.freeze(2)
    cluster.freeze(3)
    await_refusal(cluster, 1, 'not in contact', 'check_if_node_is_mirror_sync_critical')
    assert refusal(cluster, 1)['waiting_helps']
    cluster.thaw(2)
    cluster.thaw(3)
    cluster.ctl(1, AWAIT)


def test_a_single_node_may_always_stop(arguments):
    with Replicated(arguments, 1) as single:
        single.start_stopped()
        single.declare(1, 'q', QUORUM)
        assert "queue 'q' in vhost '/' has no mirror" in single.ctl(1, AWAIT, '-t', WEEK)
        for command in 'await_online_quorum_plus_one', 'await_online_synchronized_mirror':
            single.ctl(1, command, '-t', WEEK)


def test_a_long_list_of_queues_is_cut_short_except_in_json(arguments):
    with Replicated(arguments, 1) as single:
        single.start_stopped()
        for number in range(25):
            single.declare(1, f'q{number}')
        text = single.ctl(1, CHECK)
        assert text.count('has no mirror') == 20
        assert 'and 5 more; --formatter json lists all' in text
        answer = json.loads(single.ctl(1, CHECK, '--formatter', 'json'))
        assert len(answer['unmirrored_queues']) == 25
