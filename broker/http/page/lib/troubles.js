// What is wrong with queues, said once for all that have the same.
import { awaitedBy, copiesOf, safetyOf } from './copies.js';
import { clock, many } from './words.js';

const progress = ({ sync_messages: has, messages }) =>
  has === undefined || !messages ? '' : `${Math.floor((100 * has) / messages)}% synchronised`;

// How each kind of trouble is told, the worst first.
const KINDS = {
  down: {
    title: (n) => `${many(n, 'queue is', 'queues are')} down`,
    advice: 'Publishing and consuming resume when a node with a synchronised replica returns.',
    more: (queue) => `waiting for ${awaitedBy(queue)}`,
  },
  refusing: {
    title: (n) => `${many(n, 'queue is', 'queues are')} not confirming publishes`,
    advice: "Fewer replicas are synchronised than ha-min-in-sync, or a quorum queue's majority.",
    more: (_, { inSync, minimum }) => `${inSync} synchronised, ${minimum} required`,
  },
  last: {
    title: (n) => `${many(n, 'mirrored queue has', 'mirrored queues have')} no synchronised mirror`,
    advice: 'If the master fails, no mirror can take over without losing messages.',
    more: (queue) => progress(queue) || `only on ${queue.node}`,
  },
  lacking: {
    title: (n) => `${many(n, 'queue is', 'queues are')} under-replicated`,
    advice: 'Fewer replicas are synchronised than configured. Do not stop another node.',
    more: (queue, { inSync, wanted }) => progress(queue) || `${inSync} of ${wanted} synchronised`,
  },
};

function trouble(kind, queues, nodes) {
  const { title, advice, more } = KINDS[kind];
  return {
    level: kind === 'down' || kind === 'refusing' ? 'bad' : 'warn',
    title: title(queues.length),
    advice,
    links: queues.map((queue) => ({
      parts: ['queues', queue.vhost, queue.name],
      text: queue.name,
      more: more(queue, copiesOf(queue, nodes)),
    })),
  };
}

// Queues that have grown without a consumer; those that delay are to have none, and a stream grows
// either way. `lows`: when each had the fewest messages, and how many.
function growing(queues, lows, at) {
  const found = [];
  for (const { vhost, name, type, messages = 0, consumers, delayed_exchange: delays } of queues) {
    if (delays !== undefined || type === 'stream') continue;
    const key = `${vhost}\n${name}`;
    const low = lows.get(key);
    if (consumers !== 0 || !low || messages < low.messages) lows.set(key, { messages, at });
    else if (messages > low.messages)
      found.push({ vhost, name, gained: messages - low.messages, since: low.at });
  }
  return found.sort((a, b) => b.gained - a.gained);
}

// `isExplained`: whether the overview already says why a queue is not draining.
export function queueTroubles(queues, nodes, isExplained, lows, at) {
  const kinds = new Map();
  for (const queue of queues) {
    const { kind } = safetyOf(queue, nodes);
    if (!kinds.has(kind)) kinds.set(kind, []);
    kinds.get(kind).push(queue);
  }
  const present = Object.keys(KINDS).filter((kind) => kinds.has(kind));
  const troubles = present.map((kind) => trouble(kind, kinds.get(kind), nodes));
  const lossy = queues.filter((queue) => queue.lossy_epoch && !queue.loss_acknowledged);
  if (lossy.length > 0) {
    troubles.push({
      level: 'bad',
      title: `${many(lossy.length, 'queue')} may have lost confirmed messages`,
      advice: "Recover what you can, then acknowledge the loss on the queue's page.",
      links: lossy.map(({ vhost, name, lossy_epoch: epoch }) => ({
        parts: ['queues', vhost, name],
        text: name,
        more: `in epoch ${epoch}`,
      })),
    });
  }
  const grown = growing(queues, lows, at).filter((queue) => !isExplained(queue));
  if (grown.length > 0) {
    troubles.push({
      level: 'warn',
      title: `${many(grown.length, 'queue is', 'queues are')} growing without consumers`,
      advice: 'Check that the consuming applications are running.',
      links: grown.map(({ vhost, name, gained, since }) => ({
        parts: ['queues', vhost, name],
        text: name,
        more: `+${many(gained, 'message')} since ${clock(since)}`,
      })),
    });
  }
  return {
    troubles,
    lossy: lossy.length,
    unsafe: present.reduce((sum, kind) => sum + kinds.get(kind).length, 0),
    single: queues.filter((queue) => !copiesOf(queue, nodes).mirrored).length,
  };
}
