// Who has copies of a queue, who ought to, and whether that is safe.

// The columns that say so, for lists.
export const COPY_FIELDS = [
  'name',
  'vhost',
  'node',
  'type',
  'state',
  'arguments',
  'effective_policy_definition',
  'slave_nodes',
  'synchronised_slave_nodes',
  'recoverable_slaves',
  'members',
  'members_wanted',
  'members_required',
  'replicas_wanted',
];

// How the UI names the states of a replica.
export const STATE_LABELS = {
  'in sync': 'synchronised',
  lagging: 'lagging',
  joining: 'synchronising',
  waiting: 'unsynchronised',
  down: 'down',
  'node down': 'node down',
  'no copy': 'no replica',
};

// The names of the nodes that replicas are placed on.
export const replicaNodes = (nodes) =>
  nodes.filter((node) => !node.witness && !node.being_decommissioned).map(({ name }) => name);

function wish(queue, nodes) {
  const { arguments: own = {}, effective_policy_definition: policy = {}, members } = queue;
  // Only quorum queues have members. These include the ones that are down.
  if (members) return { count: queue.members_wanted ?? members.length, names: members };
  const mode = own['x-ha-policy'] ?? policy['ha-mode'];
  const parameters = own['x-ha-policy'] ? own['x-ha-policy-params'] : policy['ha-params'];
  if (mode === 'all') return { count: nodes.length, names: nodes };
  if (mode === 'nodes') return { count: parameters.length, names: parameters };
  if (mode === 'exactly') return { count: Math.min(parameters, nodes.length), names: [] };
  // The broker mirrors some queues without a policy, such as those of MQTT.
  return { count: queue.replicas_wanted ?? 1, names: [] };
}

// `nodes`: those of useNodes(), when they have come. Copies have {node, role, state}: first the
// master, then the slaves in the order of the ring, then nodes that ought to have one. `downSince`
// is when a copy's node failed, and `lag` its row of replica_lag, if those are known.
export function copiesOf(queue, nodes) {
  const slaves = queue.slave_nodes ?? [];
  const wanted = wish(queue, nodes ? replicaNodes(nodes) : [queue.node, ...slaves]);
  const inSync = new Set(queue.synchronised_slave_nodes);
  const down = queue.state === 'down';
  const syncing = queue.state === 'syncing';
  const lagOf = (node) => queue.replica_lag?.find((row) => row.node === node);
  // The master measures a mirror that was demoted, but not one that fetches older messages.
  const stateOf = (node) => {
    if (inSync.has(node)) return 'in sync';
    if (lagOf(node)) return 'lagging';
    return syncing ? 'joining' : 'waiting';
  };
  const copies = [
    { node: queue.node, role: 'master', state: down ? 'down' : 'in sync' },
    ...slaves.map((node) => ({ node, role: 'mirror', state: stateOf(node) })),
  ];
  const absent = [...wanted.names, ...(queue.recoverable_slaves ?? [])].filter(
    (node, i, all) => all.indexOf(node) === i && !copies.some((copy) => copy.node === node),
  );
  const rowOf = (node) => nodes?.find(({ name }) => name === node);
  const nodeIsDown = (node) => rowOf(node)?.running === false;
  for (const node of absent) {
    copies.push({ node, role: 'mirror', state: nodeIsDown(node) ? 'node down' : 'no copy' });
  }
  const configuredMinimum =
    queue.arguments?.['x-ha-min-in-sync'] ?? queue.effective_policy_definition?.['ha-min-in-sync'];
  return {
    copies: copies.map((copy) => ({
      ...copy,
      downSince: rowOf(copy.node)?.down_since,
      lag: lagOf(copy.node),
    })),
    mirrored: wanted.count > 1 || slaves.length > 0,
    wanted: Math.max(wanted.count, 1),
    inSync: copies.filter(({ state }) => state === 'in sync').length,
    minimum: Math.max(configuredMinimum ?? 1, queue.members_required ?? 1),
  };
}

// The worst that can be said of the queue's copies: {level, word}.
export function safetyOf(queue, nodes) {
  const { mirrored, wanted, inSync, minimum } = copiesOf(queue, nodes);
  if (queue.state === 'down') return { level: 'bad', word: 'down', kind: 'down' };
  if (inSync < minimum) return { level: 'bad', word: 'too few replicas', kind: 'refusing' };
  if (!mirrored) return { level: 'plain', word: 'not mirrored', kind: 'single' };
  if (inSync >= wanted) return { level: 'ok', word: 'synchronised', kind: 'safe' };
  if (inSync === 1) return { level: 'warn', word: 'one replica left', kind: 'last' };
  return {
    level: 'warn',
    word: queue.state === 'syncing' ? 'synchronising' : 'under-replicated',
    kind: 'lacking',
  };
}

// Who has to come back before a queue that is down can be used again.
export const awaitedBy = ({ node, recoverable_slaves: slaves }) =>
  [node, ...(slaves ?? [])].join(' or ');
