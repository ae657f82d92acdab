"""Faults and operator procedures. Each returns with its cause removed; stopped nodes are started
by the caller."""

from ledger import note

FAULTS = {}
# Longer than a failover and the x-expires of the workload together.
LONG_S = (11, 14)


def fault(nodes=3):
    """Adds a function to the faults of clusters that have at least so many nodes."""
    def register(function):
        FAULTS[function.__name__.replace('_', '-')] = function, nodes
        return function
    return register


def pick(run, count=1):
    victims = run.chance.sample(run.cluster.members, count)
    run.ledger.disturb(*victims)
    note('  node ' + ', '.join(map(str, victims)))
    return victims


def pick_all(run):
    return pick(run, len(run.cluster.members))


def hold(run, shortest_s, longest_s):
    run.cluster.hold(run.chance.uniform(shortest_s, longest_s))


def cut_both_ways(cluster, number, others):
    for other in others:
        cluster.cut(number, other)
        cluster.cut(other, number)


@fault(nodes=1)
def kill(run):
    run.cluster.kill(*pick(run))
    hold(run, 0, 4)


@fault()
def kill_all(run):
    victims = pick_all(run)
    for act in (run.cluster.freeze, run.cluster.kill):
        for victim in victims:
            act(victim)


@fault(nodes=1)
def stop(run):
    run.cluster.stop(*pick(run))
    hold(run, 0, 4)


@fault()
def stop_all(run):
    for victim in pick_all(run):
        run.cluster.stop(victim)


def freeze_for(run, *seconds):
    victim, = pick(run)
    run.cluster.freeze(victim)
    hold(run, *seconds)
    run.cluster.thaw(victim)


@fault(nodes=1)
def short_freeze(run):
    freeze_for(run, 1, 4)


@fault()
def long_freeze(run):
    freeze_for(run, *LONG_S)


@fault()
def isolate(run):
    victim, = pick(run)
    cut_both_ways(run.cluster, victim, run.cluster.others(victim))
    hold(run, *LONG_S)
    run.cluster.heal()


@fault()
def cut_one_link(run):
    one, other = pick(run, 2)
    cut_both_ways(run.cluster, one, [other])
    hold(run, 3, 12)
    run.cluster.heal()


@fault()
def cut_one_way(run):
    """A node either hears nobody or is not heard."""
    victim, = pick(run)
    direction = run.chance.choice((1, -1))
    for other in run.cluster.others(victim):
        run.cluster.cut(*(victim, other)[::direction])
    hold(run, 3, 12)
    run.cluster.heal()


@fault()
def kill_during_partition(run):
    """The node that took over dies, and three nodes then have no majority."""
    isolated, killed, *_ = pick_all(run)
    cut_both_ways(run.cluster, isolated, run.cluster.others(isolated))
    hold(run, 1, 5)
    run.cluster.kill(killed)
    hold(run, 0, 4)
    run.cluster.heal()
    hold(run, 0, 3)


def restart_node(run, number):
    """docs/operate/restarts.md, "Rolling restart", with the checks that older releases have."""
    run.ledger.disturb(number)
    run.cluster.run_ctl(number, 'await_online_synchronized_mirror', '-t', '50')
    run.cluster.run_ctl(number, 'await_online_quorum_plus_one', '-t', '50')
    run.cluster.run_ctl(number, 'drain')
    run.cluster.stop(number)
    run.cluster.start_stopped()
    run.cluster.run_ctl(number, 'await_startup')


@fault()
def rolling_restart(run):
    restart_node(run, *pick(run))


@fault()
def drain_and_revive(run):
    victim, = pick(run)
    run.cluster.run_ctl(victim, 'drain')
    hold(run, 0, 3)
    run.cluster.run_ctl(victim, 'revive')


@fault()
def rebalance(run):
    run.cluster.run_ctl(run.chance.choice(run.cluster.members), 'rebalance', 'all')


def unmirrored_queues(cluster, number):
    return [queue['name'] for queue in cluster.api(number, 'GET', 'queues')
            if queue['node'] == cluster.name(number) and cluster.wanted_replicas(queue) == 1]


@fault()
def replace_disk(run):
    """docs/operate/node-recovery.md, "Replace a disk"."""
    victim, = pick(run)
    run.ledger.disk_lost(unmirrored_queues(run.cluster, victim))
    run.chance.choice((run.cluster.stop, run.cluster.kill))(victim)
    run.cluster.wipe(victim)


@fault()
def stop_all_and_lose_disk(run):
    """The clients pause first, since the last node would confirm their messages alone."""
    with run.workload.paused():
        run.cluster.hold(4)  # for delays and TTLs to run out
        run.cluster.await_healthy()
        victims = pick_all(run)
        run.ledger.disk_lost(unmirrored_queues(run.cluster, victims[-1]))
        for victim in victims:
            run.cluster.stop(victim)
        run.cluster.wipe(victims[-1])
        run.cluster.start_stopped()


@fault()
def replace_node(run):
    """docs/operate/nodes.md, "Adding a node" and "Removing a node"."""
    cluster = run.cluster
    victim, = pick(run)
    spare, = set(cluster.addresses) - set(cluster.members)
    run.ledger.disturb(spare)
    cluster.set_members([*cluster.members, spare])
    cluster.start_stopped()
    cluster.run_ctl(victim, 'drain')  # ends its exclusive queues
    cluster.run_ctl(spare, 'decommission', cluster.name(victim))
    cluster.stop(victim)
    cluster.set_members(cluster.others(victim))
    cluster.run_ctl(spare, 'forget_cluster_node', cluster.name(victim))
    cluster.wipe(victim)
