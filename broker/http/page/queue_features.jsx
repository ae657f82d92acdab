// Retry back-off, message groups, deduplication and pausing: their form fields and figures.
import { ask } from './lib/api.js';
import { count, many } from './lib/words.js';
import { Field, notify, Select } from './ui.jsx';

const NOT_SET = ['', 'Not set'];
const whole = { type: 'number', min: '1' };
const fraction = { type: 'number', step: 'any' };

// By policy key. The argument has "x-" before it.
const SETTINGS = {
  'delayed-retry-type': {
    label: 'Delay retries of',
    options: [
      NOT_SET,
      ['all', 'all requeued messages'],
      ['failed', 'failed deliveries (reject)'],
      ['returned', 'returned deliveries (nack)'],
      ['disabled', 'no messages'],
    ],
  },
  'delayed-retry-min': { label: 'First delay (ms)', ...whole },
  'delayed-retry-max': { label: 'Longest delay (ms)', hint: 'The first unless set.', ...whole },
  'delayed-retry-multiplier': {
    label: 'Delay multiplier',
    hint: 'Without it, delays grow linearly.',
    min: '1',
    max: '100',
    ...fraction,
  },
  'delayed-retry-jitter': { label: 'Jitter', hint: '0 to 1.', min: '0', max: '1', ...fraction },
  'message-group-header': { label: 'Group header', hint: 'Keeps the order within each value.' },
  'message-group-look-ahead': { label: 'Group look-ahead', placeholder: '10000', ...whole },
  'message-deduplication': {
    label: 'Drop duplicates',
    options: [NOT_SET, ['true', 'yes'], ['false', 'no']],
  },
  'deduplication-header': { label: 'Key header', placeholder: 'x-deduplication-header' },
  'cache-ttl': { label: 'Remember keys for (ms)', ...whole },
  'cache-size': { label: 'Keys to remember', ...whole },
};

export const FEATURE_KEYS = Object.keys(SETTINGS);

// The value that the API takes for the text of a field.
export function featureValue(key, text) {
  if (key === 'message-deduplication') return text === 'true';
  return SETTINGS[key].type === 'number' ? Number(text) : text;
}

// The settings in the form's fields that are not empty. `prefix` is that of FeatureFields.
export const featuresIn = (form, prefix) =>
  Object.fromEntries(
    FEATURE_KEYS.filter((key) => form.get(prefix + key)).map((key) => [
      prefix + key,
      featureValue(key, form.get(prefix + key)),
    ]),
  );

// `prefix`: "x-" for arguments, and empty for a policy.
export function FeatureFields({ prefix, current = {} }) {
  return (
    <details class="wide" open={FEATURE_KEYS.some((key) => prefix + key in current) || undefined}>
      <summary>Retries, groups and deduplication</summary>
      <fieldset>
        {Object.entries(SETTINGS).map(([key, input]) => {
          const Input = input.options ? Select : Field;
          const name = prefix + key;
          return <Input key={key} name={name} defaultValue={`${current[name] ?? ''}`} {...input} />;
        })}
      </fieldset>
    </details>
  );
}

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
