// Which virtual hosts and queues take the most disk, memory or load, and whose publishers are held.
import { api, usePoll } from './lib/api.js';
import { VhostFilter } from './listing.jsx';
import { goInstead, href } from './lib/route.js';
import { PollState, Section, Select, Status, Table } from './ui.jsx';
import { bytes, count, nodeName, rate } from './lib/words.js';

const RANKED = 20;
const RANKINGS = [
  ['disk', 'Disk'],
  ['memory', 'Memory'],
  ['load', 'Load'],
];
// By cause: what it is called, and what a hold's usage and limit mean.
const HOLD_CAUSES = {
  vhost_disk_limit: ['Virtual host disk limit', 'used', 'allowed'],
  disk_reserve: ['Node low on disk', 'free', 'required'],
  memory: ['Node low on memory', 'used', 'allowed'],
};
const wordsOf = ({ cause }) => HOLD_CAUSES[cause] ?? [cause, '', ''];

export const QueueLink = ({ vhost, name }) => (
  <a class="name" href={href(['queues', vhost, name])}>
    {name}
    {vhost !== '/' && <small> in {vhost}</small>}
  </a>
);

const NodeName = ({ node }) => <span title={node}>{nodeName(node)}</span>;

function DiskLimit({ disk_bytes: used, disk_limit: limit }) {
  if (limit === null) return '–';
  return (
    <span class="usage">
      {limit > 0 && `${Math.floor((100 * used) / limit)}% of `}
      {bytes(limit)}
      <meter
        value={limit > 0 ? used / limit : 1}
        low={0.8}
        high={0.9}
        optimum={0}
        aria-label="Share of the limit"
      />
    </span>
  );
}

const DISK = { title: 'Disk', number: true, cell: (row) => bytes(row.disk_bytes) };
const FIGURES = [
  {
    title: 'Largest on',
    cell: (row) => (row.disk_bytes ? <NodeName node={row.disk_node} /> : '–'),
  },
  { title: 'Memory', number: true, cell: (row) => bytes(row.memory_bytes) },
  { title: 'Incoming', number: true, cell: (row) => rate(row.publish_rate) },
  { title: 'Deliver / get', number: true, cell: (row) => rate(row.deliver_rate) },
];
const VHOST_COLUMNS = [
  {
    title: 'Name',
    cell: ({ name }) => (
      <a class="name" href={href(['queues'], { vhost: name })}>
        {name}
      </a>
    ),
  },
  DISK,
  { title: 'Disk limit', number: true, cell: (row) => <DiskLimit {...row} /> },
  ...FIGURES,
];
const QUEUE_COLUMNS = [{ title: 'Name', cell: (row) => <QueueLink {...row} /> }, DISK, ...FIGURES];
const HOLD_COLUMNS = [
  {
    title: 'Queue',
    cell: ({ vhost, queue }) =>
      queue === null ? `All queues in ${vhost}` : <QueueLink vhost={vhost} name={queue} />,
  },
  {
    title: 'Cause',
    cell: (hold) => (
      <span title={hold.advice}>
        <Status level="bad">{wordsOf(hold)[0]}</Status>
        {hold.feeds !== null && <small class="problem">feeds {hold.feeds}</small>}
      </span>
    ),
  },
  { title: 'Node', cell: ({ node }) => <NodeName node={node} /> },
  { title: 'Usage', number: true, cell: (hold) => `${bytes(hold.usage)} ${wordsOf(hold)[1]}` },
  { title: 'Limit', number: true, cell: (hold) => `${bytes(hold.limit)} ${wordsOf(hold)[2]}` },
];

const Holds = ({ holds, hold_count: all }) => (
  <Section title="Held publishers">
    <Table
      label="Held publishers"
      columns={HOLD_COLUMNS}
      rows={holds}
      keyOf={({ vhost, queue, node, cause }) => [vhost, queue, node, cause].join('\n')}
      empty="No queue is held."
    />
    {all > holds.length && <p>{`${count(holds.length)} of ${count(all)} holds are shown.`}</p>}
  </Section>
);

export function Usage({ query }) {
  const { vhost, by = 'disk' } = query;
  const poll = usePoll(`usage${vhost ? api`/${vhost}` : ''}${api`?by=${by}&count=${RANKED}`}`);
  const change = (changed) => goInstead(['usage'], { ...query, ...changed });
  const { data } = poll;
  return (
    <>
      <h1>Usage</h1>
      <div class="filter">
        <Select
          label="Rank by"
          value={by}
          options={RANKINGS}
          onChange={(event) => change({ by: event.target.value })}
        />
        <VhostFilter value={vhost} change={change} />
      </div>
      <PollState poll={poll} />
      {data && (
        <>
          <p>
            The top {RANKED} are shown. Sizes are those on the node where they are largest.{' '}
            {!data.complete && (
              <Status level="warn">A node did not report, so figures may be too low.</Status>
            )}
          </p>
          <Holds {...data} />
          <Section title="Virtual hosts">
            <Table
              label="Virtual hosts by usage"
              columns={VHOST_COLUMNS}
              rows={data.vhosts}
              keyOf={({ name }) => name}
              empty="No virtual hosts."
            />
          </Section>
          <Section title="Queues">
            <Table
              label="Queues by usage"
              columns={QUEUE_COLUMNS}
              rows={data.queues}
              keyOf={(row) => `${row.vhost}\n${row.name}`}
              empty="No queues."
            />
          </Section>
        </>
      )}
    </>
  );
}
