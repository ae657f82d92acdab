// The list of channels and the page of one channel.
import { api, usePoll } from './lib/api.js';
import { Consumers, prefetch } from './consumers.jsx';
import { Listing } from './listing.jsx';
import { href } from './lib/route.js';
import { Facts, PollState, Section, Status } from './ui.jsx';
import { count, rate } from './lib/words.js';

const levelOf = (state) =>
  state === 'running' ? 'ok' : ['blocked', 'blocking', 'flow'].includes(state) ? 'warn' : 'plain';

// The state of a channel or a connection.
export const State = ({ of: { state } }) => <Status level={levelOf(state)}>{state}</Status>;

const modeOf = ({ confirm, transactional }) =>
  confirm ? 'confirm' : transactional ? 'transactional' : '–';

const counter = (title, field) => ({
  title,
  sort: field,
  number: true,
  cell: (channel) => count(channel[field]),
});

export const CHANNEL_COLUMNS = [
  {
    title: 'Channel',
    sort: 'name',
    cell: ({ name, link }) => (
      <a class="name" href={href(['channels', name])}>
        {name}
        {link && <small> {link}</small>}
      </a>
    ),
  },
  { title: 'State', sort: 'state', cell: (channel) => <State of={channel} /> },
  { title: 'User name', sort: 'user', cell: ({ user }) => user },
  { title: 'Mode', cell: modeOf },
  counter('Prefetch', 'prefetch_count'),
  counter('Consumers', 'consumer_count'),
  counter('Unacked', 'messages_unacknowledged'),
  counter('Unconfirmed', 'messages_unconfirmed'),
];

const CLIENT_COLUMN = {
  title: 'Client',
  sort: 'connection_details.user_provided_name',
  cell: ({ connection_details: connection }) => connection.user_provided_name ?? '–',
};

export const Channels = ({ query }) => (
  <Listing
    place="channels"
    title="Channels"
    filterLabel="Filter by client or address"
    query={query}
    columns={[CHANNEL_COLUMNS[0], CLIENT_COLUMN, ...CHANNEL_COLUMNS.slice(1)]}
    keyOf={({ name }) => name}
    empty="No channels."
  />
);

const RATES = [
  ['Publish', 'publish'],
  ['Publisher confirm', 'confirm'],
  ['Deliver / get', 'deliver_get'],
  ['Redelivered', 'redeliver'],
  ['Consumer ack', 'ack'],
  ['Unroutable (return)', 'return_unroutable'],
  ['Unroutable (drop)', 'drop_unroutable'],
];

function detailsOf(channel) {
  const connection = channel.connection_details.name;
  return [
    ['State', <State of={channel} />],
    [
      'Connection',
      <a class="long" href={href(['connections', connection])}>
        {connection}
      </a>,
    ],
    ['Client', channel.connection_details.user_provided_name],
    ['User name', channel.user],
    ['Virtual host', channel.vhost],
    ['Node', channel.node],
    ['Mode', modeOf(channel)],
    ['Prefetch count', prefetch(channel.prefetch_count)],
    ['Global prefetch count', prefetch(channel.global_prefetch_count)],
    ['Messages unacked', count(channel.messages_unacknowledged)],
    ['Messages unconfirmed', count(channel.messages_unconfirmed)],
    ['Messages uncommitted', channel.transactional && count(channel.messages_uncommitted)],
    ['Acks uncommitted', channel.transactional && count(channel.acks_uncommitted)],
  ];
}

export function Channel({ names: [name] }) {
  const poll = usePoll(api`channels/${name}`, 2);
  const { data: channel } = poll;
  const heading = (
    <h1>
      <small>Channel</small> {name}
    </h1>
  );
  if (poll.error?.status === 404) {
    return (
      <>
        {heading}
        <p>This channel is closed.</p>
      </>
    );
  }
  if (!channel) return <PollState poll={poll} />;
  const rateOf = (field) => rate(channel.message_stats?.[`${field}_details`]?.rate);
  return (
    <>
      {heading}
      <PollState poll={poll} />
      <Facts of={detailsOf(channel)} />
      <Section title="Message rates">
        <Facts of={RATES.map(([title, field]) => [title, rateOf(field)])} />
      </Section>
      <Consumers rows={channel.consumer_details ?? []} link="queue" />
    </>
  );
}
