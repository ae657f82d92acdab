// Which queues of a list need attention, from GET /api/flow-problems.
import { stuckQueues } from './flow_troubles.js';

const CAUSE_LABELS = {
  confirms_waiting: 'confirms wait',
  keys_full: 'out of keys',
  names_full: 'out of names',
  discarding: 'discarding messages',
  retention: 'consumer lost messages',
  dropping: 'dropping messages',
  dead_letter_target: 'dead letters blocked',
  requeued: 'requeue loop',
  held: 'consumer stalled',
  not_reading: 'consumer stalled',
  no_credit: 'consumer stalled',
  single_active: 'consumer stalled',
  look_ahead: 'groups blocked',
  no_room: 'no disk for a replica',
  growing: 'backlog growing',
  incomplete: 'no answer',
};

// A hold without a queue covers every queue of its virtual host with a replica on its node.
const covers = (hold, { vhost, name, node, slave_nodes: mirrors }) =>
  hold.vhost === vhost &&
  (hold.queue === null ? [node, ...(mirrors ?? [])].includes(hold.node) : hold.queue === name);

// {level, label, summary}, or undefined if the queue is fine.
export function attentionOf(queue, flow) {
  const hold = flow?.holds?.find((one) => covers(one, queue));
  if (hold) return { level: 'bad', label: 'publishers held', summary: hold.summary };
  const problem = stuckQueues(flow).find(
    ({ vhost, name }) => vhost === queue.vhost && name === queue.name,
  );
  if (!problem) return undefined;
  const label = CAUSE_LABELS[problem.cause] ?? problem.cause.replaceAll('_', ' ');
  return { level: 'warn', label, summary: problem.summary };
}
