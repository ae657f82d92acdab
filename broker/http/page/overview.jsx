// The first screen: whether everything is safe, and what is not.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';

import { isMonitor, useNodes, usePoll } from './lib/api.js';
import { COPY_FIELDS } from './lib/copies.js';
import { flowTroubles, isPartial, stuckQueues } from './lib/flow_troubles.js';
import { MessageCharts } from './message_charts.jsx';
import { NodeTable, nodeTroubles } from './nodes.jsx';
import { queueTroubles } from './lib/troubles.js';
import { href } from './lib/route.js';
import { standbyTroubles, vhostsWithoutClients } from './lib/standby.js';
import { Facts, PollState, Mark, Section } from './ui.jsx';
import { clock, count, many } from './lib/words.js';
import './styles/overview.css';

const QUEUE_FIELDS = [
  ...COPY_FIELDS,
  'messages',
  'consumers',
  'sync_messages',
  'exclusive',
  'delayed_exchange',
  'lossy_epoch',
  'loss_acknowledged',
].join(',');

const FIRST = 5;
const MORE = 50;

function Trouble({ level, title, advice, links }) {
  const [shown, setShown] = useState(FIRST);
  return (
    <li class={`trouble ${level}`}>
      <Mark level={level} />
      <div>
        <h2>{title}</h2>
        <p>{advice}</p>
        {links && (
          <ul class="links">
            {links.slice(0, shown).map(({ parts, query, text, more }) => (
              <li key={href(parts, query) + text}>
                <a href={href(parts, query)}>{text}</a> {more}
              </li>
            ))}
          </ul>
        )}
        {links?.length > shown && (
          <button type="button" class="quiet" onClick={() => setShown(shown + MORE)}>
            {links.length - shown > MORE
              ? `Show ${MORE} more of ${count(links.length)}`
              : `Show all ${count(links.length)}`}
          </button>
        )}
      </div>
    </li>
  );
}

function headline({ unsafe, lossy }, troubles, queues, flow) {
  const all = many(queues.length, 'queue');
  if (unsafe > 0) return `${count(unsafe)} of ${all} ${unsafe === 1 ? 'is' : 'are'} at risk`;
  if (lossy > 0) return `${count(lossy)} of ${all} may have lost messages`;
  if (flow?.holds?.length > 0) return 'The cluster needs attention; publishers are blocked';
  if (troubles.some(({ level }) => level === 'bad'))
    return 'The cluster needs attention; no queue is at risk';
  const stuck = stuckQueues(flow).length;
  if (stuck > 0) {
    const verb = stuck === 1 ? 'needs' : 'need';
    return `${isPartial(flow) ? 'At least ' : ''}${count(stuck)} of ${all} ${verb} attention`;
  }
  if (queues.length === 0) return 'No queues';
  return 'All queues are healthy';
}

// What there is to say of queues that ask for no copies.
function singles(queues, alone, single) {
  const all = many(queues.length, 'queue');
  if (single === 0) return `${all}, ${queues.length === 1 ? 'mirrored' : 'all mirrored'}.`;
  if (alone) return 'Single-node cluster: queues are unavailable while the node is down.';
  const [verb, whose] = single === 1 ? ['is', 'its'] : ['are', 'their'];
  return `${count(single)} of ${all} ${verb} not mirrored and will be down if ${whose} node fails.`;
}

function Safety({ me, queues, nodes, flow }) {
  const grown = useRef(new Map());
  const sites = usePoll(isMonitor(me) && 'standby').data;
  const found = useMemo(() => {
    const [stuck, idle] = [stuckQueues(flow), vhostsWithoutClients(sites ?? [])];
    const isExplained = ({ vhost, name }) =>
      idle.includes(vhost) || stuck.some((one) => one.vhost === vhost && one.name === name);
    return queueTroubles(queues.data, nodes.data, isExplained, grown.current, queues.at);
  }, [queues.data, nodes.data, flow, sites]);
  const troubles = [
    ...(isMonitor(me) ? nodeTroubles(nodes.data) : []),
    ...found.troubles,
    ...flowTroubles(flow, !isMonitor(me)),
    ...standbyTroubles(sites ?? []),
  ].sort((a, b) => (a.level === 'bad' ? 0 : 1) - (b.level === 'bad' ? 0 : 1));
  // What was so when the node last answered says little of now.
  const silent = Boolean(queues.error);
  const level = silent ? 'warn' : (troubles.find((one) => one.level !== 'plain')?.level ?? 'ok');
  return (
    <div class={`safety ${level}`}>
      <div class="verdict">
        <Mark level={level} />
        <div>
          <h1>
            {silent
              ? `Status unknown since ${clock(queues.at)}`
              : headline(found, troubles, queues.data, flow)}
          </h1>
          <p>
            {!silent &&
              found.unsafe === 0 &&
              queues.data.length > 0 &&
              singles(queues.data, nodes.data?.length === 1, found.single)}{' '}
            <time>Updated at {clock(queues.at)}.</time>
          </p>
        </div>
      </div>
      {troubles.length > 0 && (
        <ul class="troubles">
          {troubles.map((one) => (
            <Trouble key={one.title} {...one} />
          ))}
        </ul>
      )}
    </div>
  );
}

export function Overview({ me }) {
  const queues = usePoll(`queues?columns=${QUEUE_FIELDS}`, 2);
  const nodes = useNodes(me, 2);
  const overview = usePoll('overview');
  const flow = usePoll('flow-problems');
  // A long list is asked for seldom, but at once when a node has come or gone.
  const running = nodes.data?.filter((node) => node.running).length;
  useEffect(() => {
    if (queues.data) queues.reload();
  }, [running]);
  const {
    object_totals: objects,
    queue_totals: totals,
    message_stats: stats,
  } = overview.data ?? {};
  return (
    <>
      <PollState poll={queues} />
      {queues.data && nodes.data && (
        <Safety me={me} queues={queues} nodes={nodes} flow={flow.error ? undefined : flow.data} />
      )}
      {overview.data && (
        <MessageCharts
          title="Totals"
          user={me.name}
          path="overview"
          sampled={isMonitor(me)}
          maxSeconds={isMonitor(me) ? 86400 : 3600}
          totals={totals}
          stats={stats}
        >
          <Facts
            of={[
              ['Messages', count(totals.messages)],
              ['Connections', <a href="#/connections">{count(objects.connections)}</a>],
              ['Channels', <a href="#/channels">{count(objects.channels)}</a>],
              ['Exchanges', <a href="#/exchanges">{count(objects.exchanges)}</a>],
              ['Queues', <a href="#/queues">{count(objects.queues)}</a>],
              ['Consumers', count(objects.consumers)],
            ]}
          />
        </MessageCharts>
      )}
      {nodes.data && isMonitor(me) && (
        <Section title="Nodes">
          <NodeTable nodes={nodes.data} queues={queues.data} />
        </Section>
      )}
    </>
  );
}
