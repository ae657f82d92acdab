import { api, ask, usePoll } from './lib/api.js';
import { CHANNEL_COLUMNS, State } from './channels.jsx';
import { Listing } from './listing.jsx';
import { go, href } from './lib/route.js';
import { Arguments, DialogButton, Facts, PollState, Field, Section, Table } from './ui.jsx';
import { bytes, count, duration, nodeName, rate } from './lib/words.js';

const octets = (connection, field) =>
  rate(connection[`${field}_details`]?.rate).replace('/s', ' B/s');

export function Connections({ query }) {
  const columns = [
    {
      title: 'Name',
      sort: 'name',
      cell: ({ name, user_provided_name: given }) => (
        <a class="name" href={href(['connections', name])}>
          {given ?? name}
          {given && <small> {name}</small>}
        </a>
      ),
    },
    { title: 'State', sort: 'state', cell: (connection) => <State of={connection} /> },
    { title: 'User name', sort: 'user', cell: ({ user }) => user },
    { title: 'Virtual host', sort: 'vhost', cell: ({ vhost }) => vhost },
    { title: 'Node', sort: 'node', cell: ({ node }) => <span title={node}>{nodeName(node)}</span> },
    { title: 'Protocol', sort: 'protocol', cell: ({ protocol }) => protocol },
    { title: 'TLS', cell: ({ ssl }) => (ssl ? 'yes' : 'no') },
    { title: 'Channels', sort: 'channels', number: true, cell: ({ channels }) => count(channels) },
    {
      title: 'From client',
      sort: 'recv_oct_details.rate',
      number: true,
      cell: (one) => octets(one, 'recv_oct'),
    },
    {
      title: 'To client',
      sort: 'send_oct_details.rate',
      number: true,
      cell: (one) => octets(one, 'send_oct'),
    },
  ];
  return (
    <Listing
      place="connections"
      title="Connections"
      filterLabel="Filter by client or address"
      query={query}
      columns={columns}
      keyOf={({ name }) => name}
      empty="No connections."
    />
  );
}

function Close({ path, name }) {
  const close = async (form) => {
    await ask('DELETE', path, undefined, undefined, { 'X-Reason': form.get('reason') });
    go(['connections']);
  };
  return (
    <DialogButton label="Force close" danger title="Close this connection?" onSubmit={close}>
      <p>
        Unacknowledged messages of {name} will be requeued. Most clients reconnect automatically.
      </p>
      <Field label="Reason" name="reason" defaultValue="Closed by an operator" />
    </DialogButton>
  );
}

export function Connection({ names: [name] }) {
  const path = api`connections/${name}`;
  const poll = usePoll(path);
  const { data: channels } = usePoll(`${path}/channels`);
  const { data: connection } = poll;
  if (poll.error?.status === 404)
    return (
      <>
        <h1>{name}</h1>
        <p>This connection is closed.</p>
      </>
    );
  if (!connection) return <PollState poll={poll} />;
  const { product, version, platform, capabilities, ...others } =
    connection.client_properties ?? {};
  return (
    <>
      <div class="title">
        <h1>
          <small>Connection</small> {connection.user_provided_name ?? name}
        </h1>
        <Close path={path} name={name} />
      </div>
      <PollState poll={poll} />
      <Facts
        of={[
          ['State', <State of={connection} />],
          ['Name', <span class="long">{name}</span>],
          ['Protocol', connection.protocol],
          ['Sessions', connection.sessions !== undefined && count(connection.sessions)],
          ['User name', connection.user],
          ['Virtual host', connection.vhost],
          ['Node', connection.node],
          ['Connected for', duration(Date.now() - connection.connected_at)],
          ['Client', [product, version, platform].filter(Boolean).join(' ')],
          ['TLS', connection.ssl ? `${connection.ssl_protocol}, ${connection.ssl_cipher}` : 'no'],
          ['Heartbeat', connection.timeout ? `${connection.timeout} s` : 'none'],
          ['From client', bytes(connection.recv_oct)],
          ['To client', bytes(connection.send_oct)],
          ['Client properties', Object.keys(others).length > 0 && <Arguments of={others} />],
        ]}
      />
      <Section title={connection.sessions === undefined ? 'Channels' : 'Links'}>
        <Table
          label="Channels"
          columns={CHANNEL_COLUMNS}
          rows={channels ?? []}
          keyOf={(one) => one.name}
          empty="No channels."
        />
      </Section>
    </>
  );
}
