// The overview's entries for GET /api/flow-problems: alarms, holds, queues with a problem and
// unroutable publishes.
import { exchangeKey, exchangeName, many } from './words.js';

// The overview lists these with the queues' replicas.
const REPLICA_CAUSES = ['down', 'needs_promotion', 'below_minimum'];

const inVhost = (name, vhost) => (vhost === '/' ? name : `${name} in ${vhost}`);

// The queues whose problem is not one of replicas.
export const stuckQueues = (flow) =>
  flow?.queues.filter(({ cause }) => !REPLICA_CAUSES.includes(cause)) ?? [];

// The API lists only the most serious problems.
export const isPartial = (flow) => flow.queue_count > flow.queues.length;

const LOSS_CAUSES = ['discarding', 'retention'];
const QUEUE_GROUPS = [
  { what: 'losing messages', has: ({ cause }) => LOSS_CAUSES.includes(cause) },
  { what: 'not draining or not accepting', has: ({ cause }) => !LOSS_CAUSES.includes(cause) },
];

// A node of an earlier release reports neither alarms nor holds here.
function blockTroubles({ alarms = [], holds = [], hold_count: all }, withAlarms) {
  const troubles = withAlarms
    ? alarms.map(({ summary, advice }) => ({ level: 'bad', title: summary, advice }))
    : [];
  if (holds.length === 0) return troubles;
  // Several nodes may hold one queue.
  const distinct = new Map(holds.map((hold) => [`${hold.vhost}\n${hold.queue ?? ''}`, hold]));
  troubles.push({
    level: 'bad',
    title: all > holds.length ? 'Publishers to many queues are held' : 'Some publishers are held',
    advice: [...new Set(holds.map(({ advice }) => advice))].join(' '),
    links: [...distinct.values()].map(({ vhost, queue, summary }) => ({
      ...(queue === null
        ? { parts: ['usage'], query: { vhost }, text: vhost }
        : { parts: ['queues', vhost, queue], text: inVhost(queue, vhost) }),
      more: `– ${summary}`,
    })),
  });
  return troubles;
}

// `withAlarms`: the user does not see them with the nodes.
export function flowTroubles(flow, withAlarms) {
  if (!flow) return [];
  const troubles = blockTroubles(flow, withAlarms);
  for (const { what, has } of QUEUE_GROUPS) {
    const stuck = stuckQueues(flow).filter(has);
    if (stuck.length === 0) continue;
    const queues = many(stuck.length, 'queue is', 'queues are');
    troubles.push({
      level: 'warn',
      title: `${isPartial(flow) ? 'At least ' : ''}${queues} ${what}`,
      advice: "A queue's page has the details and what to do.",
      links: stuck.map(({ vhost, name, summary }) => ({
        parts: ['queues', vhost, name],
        text: inVhost(name, vhost),
        more: `– ${summary}`,
      })),
    });
  }
  if (flow.unroutable.length > 0) {
    const exchanges = many(flow.unroutable.length, 'exchange has', 'exchanges have');
    troubles.push({
      level: 'warn',
      title: `${exchanges} unroutable messages`,
      advice: "Check the publishers' routing keys and the exchange's bindings.",
      links: flow.unroutable.map(({ vhost, exchange, summary }) => ({
        parts: ['exchanges', vhost, exchangeKey(exchange)],
        text: inVhost(exchangeName(exchange), vhost),
        more: `– ${summary}`,
      })),
    });
  }
  if (!flow.complete) {
    troubles.push({
      level: 'plain',
      title: 'Some stuck queues may not be listed',
      advice: 'A node did not respond, or runs a version before 0.3.0.',
    });
  }
  return troubles;
}
