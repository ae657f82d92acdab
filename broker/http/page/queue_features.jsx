// Retry back-off, message groups, deduplication and pausing: their figures and buttons.
import { ask } from './lib/api.js';
import { count, many } from './lib/words.js';
import { notify } from './ui.jsx';

// Rows for <Facts>. The API omits the figures of features that the queue does not have.
export function featureFacts(queue) {
  const positive = (number) => number > 0 && count(number);
  const groups =
    queue.groups_active !== undefined &&
    `${count(queue.groups_active)} active, ${count(queue.groups_blocked)} blocked with ` +
      many(queue.messages_blocked, 'message');
  const deduplicates = queue.deduplication_keys !== undefined;
  return [
    ['Waiting for a retry', positive(queue.messages_delayed)],
    ['Limit of waiting retries', queue.retry_limit_reached && 'reached'],
    ['Message groups', groups],
    ['Look-ahead', queue.look_ahead_exhausted && 'exhausted'],
    ['Deduplication keys', deduplicates && count(queue.deduplication_keys)],
    ['Duplicates dropped', deduplicates && count(queue.duplicates_dropped)],
    ['Keys evicted', positive(queue.deduplication_keys_evicted)],
    ['Keys refused', positive(queue.deduplication_keys_refused)],
  ];
}

export function PauseButton({ queue: { paused }, path, reload }) {
  const toggle = async () => {
    try {
      await ask('PUT', `${path}/${paused ? 'resume' : 'pause'}`);
      notify(paused ? 'Deliveries resumed.' : 'Deliveries paused.');
    } catch (error) {
      notify(error.message, 'bad');
    }
    reload();
  };
  return (
    <button type="button" onClick={toggle}>
      {paused ? 'Resume' : 'Pause'}
    </button>
  );
}
