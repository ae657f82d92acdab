// Shovels, federation upstreams and federation links. Their definitions need the policymaker tag
// and their states the monitoring tag, so each table shows what the user has of the two.
import { api, ask, isMonitor, isPolicymaker, usePoll } from './lib/api.js';
import { AddShovel, AddUpstream } from './link_forms.jsx';
import { href } from './lib/route.js';
import { DeleteButton, notify, PollState, Section, Status, Table } from './ui.jsx';
import { count, nodeName } from './lib/words.js';
import './styles/links.css';

const POLL_SECONDS = 2;
const LEVELS = { running: 'ok', starting: 'busy', blocked: 'warn', paused: 'plain' };

// A static shovel has no vhost, and each node runs its own.
const keyOf = ({ vhost, name, node }) => `${vhost ?? node}\n${name}`;

// Credentials and the query may hold passwords. A paused definition may be malformed.
function shownUri(uri) {
  const [, scheme, rest] = /^(amqps?:\/\/)(.*)$/s.exec(uri) ?? [];
  if (!scheme) return 'invalid URI';
  if (/\?.*@/s.test(rest)) return `${scheme}…`;
  return scheme + rest.slice(rest.lastIndexOf('@') + 1).split('?')[0];
}

const Uris = ({ of }) =>
  [of ?? []].flat().map((uri, i) => <small key={i}>{shownUri(uri)}</small>);

const Name = ({ name, vhost }) => (
  <span class="name">
    {name}
    {vhost && vhost !== '/' && <small> in {vhost}</small>}
  </span>
);

const State = ({ state, reason }) => (
  <>
    <Status level={LEVELS[state] ?? 'bad'}>{state}</Status>
    {reason && <small>{reason}</small>}
  </>
);

function Action({ label, method = 'POST', path, notice, done }) {
  const act = async () => {
    try {
      await ask(method, path);
      notify(notice);
    } catch (error) {
      notify(error.message, 'bad');
    }
    done();
  };
  return (
    <button type="button" class="quiet" onClick={act}>
      {label}
    </button>
  );
}

function StartOrPause({ paused, path, what, done }) {
  const [label, verb, result] = paused
    ? ['Start', 'start', 'started']
    : ['Pause', 'pause', 'paused'];
  const notice = `${what} ${result}.`;
  return <Action label={label} path={`${path}/${verb}`} notice={notice} done={done} />;
}

// `side`: "src" or "dest".
function ShovelEnd({ shovel: { value, status }, side }) {
  const field = (name) => value?.[`${side}-${name}`] ?? status?.[`${side}_${name}`];
  const kind = ['queue', 'exchange'].find((one) => field(one) !== undefined);
  return (
    <>
      {kind && `${kind} ${field(kind)}`}
      <Uris of={field('uri')} />
    </>
  );
}

function ShovelState({ shovel: { status, paused } }) {
  if (!status) return paused ? <State state="paused" /> : 'started';
  const blocked = status.state === 'running' && status.blocked_status === 'blocked';
  return <State state={blocked ? 'blocked' : status.state} reason={status.reason} />;
}

function ShovelActions({ shovel: { vhost, name, paused }, monitor, done }) {
  const path = api`shovels/vhost/${vhost}/${name}`;
  const what = `Shovel ${name}`;
  return (
    <span class="buttons">
      <StartOrPause paused={paused} path={path} what={what} done={done} />
      {monitor && !paused && (
        <Action
          label="Restart"
          method="DELETE"
          path={`${path}/restart`}
          notice={`${what} restarted.`}
          done={done}
        />
      )}
      <DeleteButton
        path={api`parameters/shovel/${vhost}/${name}`}
        title={`Delete shovel ${name}?`}
        notice={`${what} deleted.`}
        done={done}
      >
        Messages that it has not moved stay in its source queue.
      </DeleteButton>
    </span>
  );
}

const nodeColumn = (nodeOf) => ({
  title: 'Node',
  cell: (row) => (nodeOf(row) ? nodeName(nodeOf(row)) : '–'),
});

function Shovels({ monitor, maker }) {
  const states = usePoll(monitor && 'shovels', POLL_SECONDS);
  const definitions = usePoll(maker && 'parameters/shovel', POLL_SECONDS);
  const done = () => [states, definitions].forEach(({ reload }) => reload());
  const statusByKey = new Map(states.data?.map((status) => [keyOf(status), status]));
  const definitionByKey = new Map(definitions.data?.map((one) => [keyOf(one), one]));
  const poll = maker ? definitions : states;
  const isStatic = ({ type }) => type === 'static';
  const staticRows = (states.data ?? []).filter(isStatic).map((status) => ({ ...status, status }));
  const rows = poll.data
    ?.filter((one) => !isStatic(one))
    .map(({ vhost, name }) => {
      const key = keyOf({ vhost, name });
      return { vhost, name, ...definitionByKey.get(key), status: statusByKey.get(key) };
    })
    .concat(staticRows);
  const columns = [
    { title: 'Name', cell: Name },
    { title: 'Source', cell: (shovel) => <ShovelEnd shovel={shovel} side="src" /> },
    { title: 'Destination', cell: (shovel) => <ShovelEnd shovel={shovel} side="dest" /> },
    { title: 'State', cell: (shovel) => <ShovelState shovel={shovel} /> },
    monitor && nodeColumn(({ status }) => status?.node),
    monitor && { title: 'Forwarded', number: true, cell: ({ status }) => count(status?.forwarded) },
    maker && {
      title: '',
      cell: (shovel) =>
        shovel.component && <ShovelActions shovel={shovel} monitor={monitor} done={done} />,
    },
  ].filter(Boolean);
  const empty = 'No shovels. A shovel continuously moves messages to another queue or broker.';
  return (
    <Section title="Shovels" class="link-table" actions={maker && <AddShovel done={done} />}>
      <PollState poll={poll} />
      {rows && <Table label="Shovels" columns={columns} rows={rows} keyOf={keyOf} empty={empty} />}
    </Section>
  );
}

function UpstreamActions({ upstream: { vhost, name, paused }, done }) {
  const path = api`federation-upstreams/${vhost}/${name}`;
  return (
    <span class="buttons">
      <StartOrPause paused={paused} path={path} what={`Upstream ${name}`} done={done} />
      <DeleteButton
        path={api`parameters/federation-upstream/${vhost}/${name}`}
        title={`Delete upstream ${name}?`}
        notice={`Upstream ${name} deleted.`}
        done={done}
      >
        Its links stop. Connected exchange links delete their queues at the upstream, with any
        messages that are waiting there.
      </DeleteButton>
    </span>
  );
}

function Upstreams({ changed }) {
  const poll = usePoll('parameters/federation-upstream', POLL_SECONDS);
  const done = () => {
    poll.reload();
    changed();
  };
  const columns = [
    { title: 'Name', cell: Name },
    { title: 'URI', cell: ({ value }) => <Uris of={value?.uri} /> },
    { title: 'State', cell: ({ paused }) => (paused ? <State state="paused" /> : 'started') },
    { title: '', cell: (upstream) => <UpstreamActions upstream={upstream} done={done} /> },
  ];
  const title = 'Federation upstreams';
  const empty = 'No upstreams. An upstream is a broker that federation gets messages from.';
  return (
    <Section title={title} class="link-table" actions={<AddUpstream done={done} />}>
      <PollState poll={poll} />
      {poll.data && (
        <Table label={title} columns={columns} rows={poll.data} keyOf={keyOf} empty={empty} />
      )}
    </Section>
  );
}

function FederationLinks({ poll, maker }) {
  const target = (link) => (
    <>
      {link.type}{' '}
      <a href={href([`${link.type}s`, link.vhost, link[link.type]])}>
        <Name name={link[link.type]} vhost={link.vhost} />
      </a>
    </>
  );
  const restart = ({ vhost, id, node, status }) =>
    node &&
    status !== 'paused' && (
      <Action
        label="Restart"
        method="DELETE"
        path={api`federation-links/vhost/${vhost}/${id}/${node}/restart`}
        notice="Link restarted."
        done={poll.reload}
      />
    );
  const columns = [
    { title: 'Federated', cell: target },
    { title: 'Upstream', cell: ({ upstream }) => upstream },
    { title: 'State', cell: ({ status, error }) => <State state={status} reason={error} /> },
    nodeColumn(({ node }) => node),
    { title: 'Forwarded', number: true, cell: ({ forwarded }) => count(forwarded) },
    maker && { title: '', cell: restart },
  ].filter(Boolean);
  const title = 'Federation links';
  const empty = 'No links. A policy with federation-upstream links its exchanges and queues.';
  return (
    <Section title={title} class="link-table">
      <PollState poll={poll} />
      {poll.data && (
        <Table
          label={title}
          columns={columns}
          rows={poll.data}
          keyOf={({ id }) => id}
          empty={empty}
        />
      )}
    </Section>
  );
}

export const maySeeLinks = (me) => isMonitor(me) || isPolicymaker(me);

export function Links({ me }) {
  const [monitor, maker] = [isMonitor(me), isPolicymaker(me)];
  const links = usePoll(monitor && 'federation-links', POLL_SECONDS);
  return (
    <>
      <h1>Shovels and federation</h1>
      {maySeeLinks(me) ? (
        <Shovels monitor={monitor} maker={maker} />
      ) : (
        <p>This page needs the monitoring or policymaker tag.</p>
      )}
      {maker && <Upstreams changed={links.reload} />}
      {monitor && <FederationLinks poll={links} maker={maker} />}
    </>
  );
}
