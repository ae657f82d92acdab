import { ask, isAdministrator, usePoll } from './lib/api.js';
import { ForgetNode } from './forget_node.jsx';
import { href } from './lib/route.js';
import { DialogButton, PollState, notify, Section, Status, Table } from './ui.jsx';
import { bytes, count, duration, many, moment } from './lib/words.js';

function stateOf(node) {
  if (!node.running) return { level: 'bad', word: 'down' };
  if (node.cut_off) return { level: 'bad', word: 'in minority' };
  if (node.partitions?.length > 0) return { level: 'bad', word: 'partitioned' };
  if (node.mem_alarm || node.disk_free_alarm) {
    return { level: 'bad', word: node.mem_alarm ? 'memory alarm' : 'disk alarm' };
  }
  if (node.being_decommissioned) return { level: 'warn', word: 'decommissioning' };
  return node.being_drained
    ? { level: 'warn', word: 'in maintenance' }
    : { level: 'ok', word: 'running' };
}

const since = ({ down_since: at }) => at && `since ${moment(at)}`;

export function NodeState({ node }) {
  const { level, word } = stateOf(node);
  return (
    <Status level={level}>
      {word} {since(node)}
    </Status>
  );
}

const linksOf = (nodes, more = () => '') =>
  nodes.map((node) => ({ parts: ['nodes', node.name], text: node.name, more: more(node) }));

export function nodeTroubles(nodes) {
  const down = nodes.filter(({ running }) => !running);
  const cut = nodes.filter((node) => node.running && (node.cut_off || node.partitions?.length > 0));
  const alarmed = nodes.filter(({ mem_alarm: memory, disk_free_alarm: disk }) => memory || disk);
  const blocking = alarmed.some(({ witness }) => !witness);
  const drained = nodes.filter(({ running, being_drained: drain }) => running && drain);
  const found = [
    [
      cut,
      'bad',
      `Network partition: ${many(cut.length, 'node')} cannot reach all peers`,
      'A node in the minority neither confirms nor delivers messages. Check the network.',
      ({ partitions }) => partitions?.length > 0 && `cannot reach ${partitions.join(', ')}`,
    ],
    [
      down,
      'bad',
      `${many(down.length, 'node is', 'nodes are')} down`,
      'A restarted node rejoins the cluster automatically.',
      since,
    ],
    [
      alarmed,
      'bad',
      `${many(alarmed.length, 'node has', 'nodes have')} a resource alarm`,
      blocking
        ? 'Publishers are blocked on all nodes until the alarm clears. Free memory or disk space.'
        : 'An alarm on a witness blocks no publishers. Free memory or disk space.',
      (node) =>
        node.mem_alarm
          ? `memory: ${bytes(node.mem_used)} of ${bytes(node.mem_limit)}`
          : `disk: ${bytes(node.disk_free)} free, ${bytes(node.disk_free_limit)} required`,
    ],
    [
      drained,
      'warn',
      `${many(drained.length, 'node is', 'nodes are')} in maintenance mode`,
      'A drained node hosts no queue masters and accepts no clients until it is revived.',
    ],
  ];
  return found
    .filter(([those]) => those.length > 0)
    .map(([those, level, title, advice, more]) => ({
      level,
      title,
      advice,
      links: linksOf(those, more),
    }));
}

const watermark = (node) => `High watermark: ${bytes(node.mem_limit)}`;

function Usage({ used, limit, title }) {
  if (used === undefined) return '–';
  return (
    <span class="usage" title={title}>
      <meter value={used} max={limit} high={0.8 * limit} optimum={0} aria-label={title} />{' '}
      {bytes(used)}
    </span>
  );
}

export function NodeTable({ nodes, queues }) {
  const led = new Map();
  for (const { node } of queues ?? []) led.set(node, (led.get(node) ?? 0) + 1);
  const columns = [
    {
      title: 'Name',
      cell: ({ name }) => (
        <a class="name" href={href(['nodes', name])}>
          {name}
        </a>
      ),
    },
    { title: 'State', cell: (node) => <NodeState node={node} /> },
    ...(nodes.some((node) => node.witness)
      ? [{ title: 'Role', cell: (node) => (node.witness ? 'witness' : 'data') }]
      : []),
    ...(nodes.some((node) => node.zone)
      ? [{ title: 'Zone', cell: (node) => node.zone || '–' }]
      : []),
    ...(nodes.some((node) => node.product_version)
      ? [{ title: 'Version', cell: (node) => node.product_version || '–' }]
      : []),
    ...(queues
      ? [{ title: 'Queue masters', number: true, cell: ({ name }) => count(led.get(name) ?? 0) }]
      : []),
    {
      title: 'Memory',
      number: true,
      cell: (node) => (
        <Usage used={node.mem_used} limit={node.mem_limit} title={watermark(node)} />
      ),
    },
    { title: 'Free disk space', number: true, cell: (node) => bytes(node.disk_free) },
    { title: 'File descriptors', number: true, cell: (node) => count(node.fd_used) },
    {
      title: 'Uptime',
      number: true,
      cell: (node) => (node.uptime === undefined ? '–' : duration(node.uptime)),
    },
  ];
  return <Table label="Nodes" columns={columns} rows={nodes} keyOf={({ name }) => name} />;
}

function Rebalance() {
  const rebalance = async () => {
    const rows = await ask('POST', 'rebalance/queues');
    const moves = rows.reduce((sum, row) => sum + row.pending_moves, 0);
    notify(
      moves > 0
        ? `The replicas of ${many(moves, 'queue')} are moving in the background.`
        : 'Queue masters rebalanced.',
    );
  };
  return (
    <DialogButton
      label="Rebalance queues"
      title="Rebalance queues?"
      submit="Rebalance"
      onSubmit={rebalance}
    >
      <p>
        Masters and replicas move to nodes that host fewer of them. A queue pauses briefly when its
        master moves. A replica is removed only after its replacement is synchronised.
      </p>
    </DialogButton>
  );
}

export function Nodes({ me }) {
  const poll = usePoll('nodes');
  const { data: queues } = usePoll('queues?columns=node&disable_stats=true');
  const nodes = poll.data;
  const admin = isAdministrator(me);
  return (
    <>
      <div class="title">
        <h1>Nodes</h1>
        {admin && nodes?.length > 1 && <Rebalance />}
      </div>
      <PollState poll={poll} />
      {nodes && <NodeTable nodes={nodes} queues={queues} />}
      {admin &&
        nodes
          ?.filter(({ running }) => !running)
          .map((node) => (
            <Section
              key={node.name}
              title={node.name}
              actions={<ForgetNode node={node} done={poll.reload} />}
            >
              <p>This node rejoins when it is restarted. Forget it only if it will not return.</p>
            </Section>
          ))}
    </>
  );
}
