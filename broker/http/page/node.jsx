// The page of one node: its state, its resources over time, and what its memory is used for.
import { api, isAdministrator, usePoll } from './lib/api.js';
import { ForgetNode } from './forget_node.jsx';
import { NodeCharts } from './node_charts.jsx';
import { NodeState } from './nodes.jsx';
import { Facts, PollState, Section, Table } from './ui.jsx';
import { bytes, count, duration } from './lib/words.js';
import './styles/node.css';

// The API uses RabbitMQ's names for these.
const MEMORY_PARTS = [
  { field: 'queue_procs', title: 'Ready messages', covers: "Bodies in this node's queue masters" },
  {
    field: 'binary',
    title: 'Other messages and buffers',
    covers: 'Mirrors, unacknowledged messages, properties, network buffers',
  },
  { field: 'mnesia', title: 'Definitions', covers: 'Queues, exchanges, bindings, policies' },
  { field: 'connection_other', title: 'Connections', covers: 'Connections and their channels' },
  { field: 'other_proc', title: 'Other', covers: 'Program, stacks, memory kept by the allocator' },
];

function MemoryBreakdown({ path }) {
  const memory = usePoll(`${path}/memory`).data?.memory;
  const total = memory?.total?.rss;
  if (!total) return null;
  const columns = [
    { title: 'Use', cell: ({ title }) => <span class="name">{title}</span> },
    { title: 'Includes', cell: ({ covers }) => covers },
    { title: 'Size', number: true, cell: ({ field }) => bytes(memory[field]) },
    {
      title: 'Share',
      number: true,
      cell: ({ field, title }) => (
        <span class="usage share">
          <meter value={memory[field]} max={total} aria-label={title} />
          <span>{Math.round((100 * memory[field]) / total)}%</span>
        </span>
      ),
    },
  ];
  return (
    <Section title="Memory breakdown">
      <Table
        label="Memory breakdown"
        columns={columns}
        rows={MEMORY_PARTS}
        keyOf={({ field }) => field}
      />
      <p class="none">
        Estimated parts of {bytes(total)} resident. The first two count towards the memory alarm.
      </p>
    </Section>
  );
}

const ofLimit = (used, limit, format) =>
  used !== undefined && `${format(used)} of ${format(limit)}`;

const factsOf = (node) => [
  ['State', <NodeState node={node} />],
  ['Unreachable nodes', node.partitions?.join(', ')],
  ['Ringtail version', node.product_version],
  ['Uptime', node.uptime !== undefined && duration(node.uptime)],
  ['Counted memory', ofLimit(node.mem_counted, node.mem_limit, bytes)],
  ['Memory for definitions', ofLimit(node.mem_definitions, node.mem_definitions_limit, bytes)],
  ['Memory for connections', ofLimit(node.mem_connections, node.mem_connections_limit, bytes)],
  [
    'Free disk space',
    node.disk_free !== undefined &&
      `${bytes(node.disk_free)} (low watermark ${bytes(node.disk_free_limit)})`,
  ],
  ['File descriptors', ofLimit(node.fd_used, node.fd_total, count)],
  ['CPU cores', node.processors],
  ['OS process ID', node.os_pid],
  ['Data directory', node.db_dir],
  ['Config file', node.config_files?.join(', ')],
];

export function Node({ me, names: [name] }) {
  const path = api`nodes/${name}`;
  const poll = usePoll(path, 2);
  const missing = poll.error?.status === 404;
  const node = !missing && poll.data;
  return (
    <>
      <div class="title">
        <h1>
          <small>Node</small> {name}
        </h1>
        {node && !node.running && isAdministrator(me) && (
          <ForgetNode node={node} done={poll.reload} />
        )}
      </div>
      {missing ? <p>This node is not a member of the cluster.</p> : <PollState poll={poll} />}
      {node && (
        <>
          <Facts of={factsOf(node)} />
          <NodeCharts user={me.name} path={path} node={node} />
          <MemoryBreakdown path={path} />
        </>
      )}
    </>
  );
}
