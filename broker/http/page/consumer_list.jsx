// All consumers, and the clients that hold unacknowledged messages.
import { api, usePoll } from './lib/api.js';
import { Consumers, prefetch } from './consumers.jsx';
import { VhostFilter } from './listing.jsx';
import { goInstead, href } from './lib/route.js';
import { PollState, Section, Table } from './ui.jsx';
import { QueueLink } from './usage.jsx';
import { count, duration } from './lib/words.js';

const HOLDERS_SHOWN = 20;
const CONSUMERS_SHOWN = 100;
const HOLDERS = {
  consumer: 'Consumer',
  cancelled_consumer: 'Cancelled consumer',
  get: 'basic.get',
  move: 'Move',
};

const HOLDER_COLUMNS = [
  { title: 'Queue', cell: ({ vhost, queue }) => <QueueLink vhost={vhost} name={queue} /> },
  {
    title: 'Held by',
    cell: ({ held_by: kind, consumer_tag: tag }) => (
      <>
        {HOLDERS[kind] ?? kind} {tag && <code>{tag}</code>}
      </>
    ),
  },
  {
    title: 'Connection',
    cell: ({ connection }) =>
      connection ? <a href={href(['connections', connection])}>{connection}</a> : '–',
  },
  { title: 'Messages', number: true, cell: ({ messages }) => count(messages) },
  {
    title: 'Prefetch count',
    number: true,
    cell: (row) => (row.held_by === 'consumer' ? prefetch(row.prefetch) : '–'),
  },
  {
    title: 'Oldest',
    number: true,
    cell: ({ oldest_ms: ms }) => (ms === null ? '–' : duration(ms)),
  },
];

const includes = (text, names) =>
  names.some((name) => (name ?? '').toLowerCase().includes(text.toLowerCase()));

function Unacknowledged({ scope }) {
  const poll = usePoll(`unacknowledged${scope}?count=${HOLDERS_SHOWN}`);
  const holders = poll.data?.holders.map((row, place) => ({ ...row, place }));
  return (
    <Section title="Unacknowledged messages">
      <PollState poll={poll} />
      {holders && (
        <div class="consumers">
          <Table
            label="Unacknowledged messages"
            columns={HOLDER_COLUMNS}
            rows={holders}
            keyOf={({ place }) => place}
            empty="No message is unacknowledged."
          />
          {holders.length === HOLDERS_SHOWN && <p>The {HOLDERS_SHOWN} oldest are shown.</p>}
          {!poll.data.complete && <p>A node did not report, so some may be missing.</p>}
        </div>
      )}
    </Section>
  );
}

export function ConsumerList({ query }) {
  const { vhost, name = '' } = query;
  const scope = vhost ? api`/${vhost}` : '';
  const poll = usePoll(`consumers${scope}`);
  const change = (changed) => goInstead(['consumers'], { ...query, ...changed });
  const found = poll.data?.filter((one) =>
    includes(name, [one.consumer_tag, one.queue.name, one.channel_details.user_provided_name]),
  );
  const filter = (
    <input
      type="search"
      aria-label="Filter by tag, queue or client"
      placeholder="Tag, queue or client"
      defaultValue={name}
      onInput={(event) => change({ name: event.target.value })}
    />
  );
  return (
    <>
      <h1>Consumers</h1>
      <div class="filter">
        <VhostFilter value={vhost} change={change} />
      </div>
      <Unacknowledged scope={scope} />
      <PollState poll={poll} />
      {found && (
        <Consumers
          title="All consumers"
          rows={found.slice(0, CONSUMERS_SHOWN)}
          link="both"
          empty={name ? 'No consumers match the filter.' : undefined}
          actions={filter}
        />
      )}
      {found?.length > CONSUMERS_SHOWN && (
        <p>{`${CONSUMERS_SHOWN} of ${count(found.length)} are shown. Filter to see the others.`}</p>
      )}
    </>
  );
}
