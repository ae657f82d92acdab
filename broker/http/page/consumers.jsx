// The consumers of a queue, of a channel or of the cluster.
import { href } from './lib/route.js';
import { Arguments, Section, Table } from './ui.jsx';
import { count, duration } from './lib/words.js';
import './styles/consumers.css';

const yesNo = (value) => (value ? 'yes' : 'no');

export const prefetch = (limit) => (limit ? count(limit) : 'unlimited');

const LINKS = {
  channel: {
    title: 'Channel',
    cell: ({ channel_details: { name } }) => <a href={href(['channels', name])}>{name}</a>,
  },
  queue: {
    title: 'Queue',
    cell: ({ queue: { vhost, name } }) => <a href={href(['queues', vhost, name])}>{name}</a>,
  },
};
const CLIENT = {
  title: 'Client',
  cell: ({ channel_details: channel }) => channel.user_provided_name ?? '–',
};
const MODES = [
  { title: 'Ack required', cell: (one) => yesNo(one.ack_required) },
  { title: 'Exclusive', cell: (one) => yesNo(one.exclusive) },
];
// Only the queue knows what a consumer holds, and whether it waits behind a single active consumer.
const UNACKED = {
  title: 'Unacked',
  number: true,
  cell: (one) => count(one.messages_unacknowledged),
};
const OLDEST = {
  title: 'Oldest unacked',
  number: true,
  cell: ({ oldest_unacknowledged_ms: ms }) => (typeof ms === 'number' ? duration(ms) : '–'),
};
const ACTIVITY = {
  title: 'Activity status',
  cell: (one) => (one.activity_status ?? 'up').replace('_', ' '),
};
const PROGRESS = [
  { title: 'Next offset', number: true, cell: (one) => count(one.offset) },
  { title: 'Offset lag', number: true, cell: (one) => count(one.offset_lag) },
];

// `link`: the end of each consumer to show, 'channel', 'queue' or 'both'.
export function Consumers({ rows, link, title = 'Consumers', actions, empty = 'No consumers.' }) {
  const ofStream = link === 'channel' && rows.some((one) => one.offset !== undefined);
  const columns = [
    { title: 'Consumer tag', cell: ({ consumer_tag: tag }) => <code>{tag}</code> },
    ...(link === 'channel' ? [] : [LINKS.queue]),
    ...(link === 'queue' ? [] : [CLIENT, LINKS.channel]),
    ...(ofStream || link === 'both' ? [] : MODES),
    { title: 'Prefetch count', number: true, cell: (one) => prefetch(one.prefetch_count) },
    ...(link === 'queue' ? [] : [UNACKED, ...(ofStream ? PROGRESS : [OLDEST]), ACTIVITY]),
    { title: 'Arguments', cell: (one) => <Arguments of={one.arguments} /> },
  ];
  return (
    <Section title={title} actions={actions}>
      <div class="consumers">
        <Table
          label="Consumers"
          columns={columns}
          rows={rows}
          keyOf={(one) => `${one.channel_details.name}\n${one.consumer_tag}`}
          empty={empty}
        />
      </div>
    </Section>
  );
}
