// The overview's entries for GET /api/flow-problems: stuck queues and unroutable publishes.
import { exchangeKey, exchangeName, many } from './words.js';

// The overview lists these with the queues' replicas.
const REPLICA_CAUSES = ['down', 'needs_promotion', 'below_minimum'];

const inVhost = (name, vhost) => (vhost === '/' ? name : `${name} in ${vhost}`);

// The queues whose problem is not one of replicas.
export const stuckQueues = (flow) =>
  flow?.queues.filter(({ cause }) => !REPLICA_CAUSES.includes(cause)) ?? [];

// The API lists only the most serious problems.
export const isPartial = (flow) => flow.queue_count > flow.queues.length;

export function flowTroubles(flow) {
  if (!flow) return [];
  const troubles = [];
  const stuck = stuckQueues(flow);
  if (stuck.length > 0) {
    const queues = many(stuck.length, 'queue is', 'queues are');
    troubles.push({
      level: 'warn',
      title: `${isPartial(flow) ? 'At least ' : ''}${queues} not draining or not accepting`,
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
