// The form that changes the arguments of a queue.
import { useState } from 'preact/hooks';

import { parseExactly, send } from './lib/api.js';
import { FEATURE_KEYS, FeatureFields, featureValue } from './queue_features.jsx';
import { isStream, RetentionFields } from './stream.jsx';
import { Arguments, Check, DialogButton, Field, notify, Select } from './ui.jsx';

const NUMBERS = {
  'x-message-ttl': ['Message TTL (ms)', 'Applies to new messages.'],
  'x-expires': ['Delete when unused for (ms)'],
  'x-max-length': ['Maximum length'],
  'x-max-length-bytes': ['Maximum size (bytes)'],
  'x-delivery-limit': ['Delivery limit'],
  'x-ha-min-in-sync': ['Minimum replicas in sync'],
};
const OVERFLOWS = [['', 'Not set'], 'drop-head', 'reject-publish', 'reject-publish-dlx'];
const MIRRORING = [
  ['', 'Not set (by policy)'],
  ['all', 'All nodes'],
  ['nodes', 'Named nodes'],
];
const DEAD_LETTER_EXCHANGE = 'x-dead-letter-exchange';
const NODES = 'x-ha-policy-params';
// An empty field means "not set", so the nameless exchange goes by its name in the API.
const DEFAULT_EXCHANGE = 'amq.default';

function valueOfField(name, text) {
  if (FEATURE_KEYS.includes(name.slice(2))) return featureValue(name.slice(2), text);
  if (name in NUMBERS || name === 'x-stream-max-segment-size-bytes') {
    return /^-?\d+$/.test(text) ? parseExactly(String(BigInt(text))) : text;
  }
  if (name === NODES) return text.split(',').map((node) => node.trim());
  return name === DEAD_LETTER_EXCHANGE && text === DEFAULT_EXCHANGE ? '' : text;
}

// Only edited fields are sent, so that values which the form cannot show are left alone.
function changeOf(form, initial) {
  const change = { set: {}, unset: [], forget_former: form.has('forget') };
  for (const [name, text] of form) {
    if (name === 'forget' || text === initial.get(name)) continue;
    if (text === '') change.unset.push(name);
    else change.set[name] = valueOfField(name, text);
  }
  return change;
}

function QueueFields({ queue, current }) {
  const exchange = current[DEAD_LETTER_EXCHANGE];
  const bound = (name) => ({ name, defaultValue: current[name] });
  return (
    <>
      <p>
        Empty fields are not set. Under drop-head, lowering a maximum drops or dead-letters the
        excess messages at once.
      </p>
      {Object.entries(NUMBERS).map(([name, [label, hint]]) => (
        <Field key={name} label={label} hint={hint} type="number" {...bound(name)} />
      ))}
      <Field
        label="Dead-letter exchange"
        name={DEAD_LETTER_EXCHANGE}
        defaultValue={exchange === '' ? DEFAULT_EXCHANGE : exchange}
        hint={`${DEFAULT_EXCHANGE} is the default exchange.`}
      />
      <Field label="Dead-letter routing key" {...bound('x-dead-letter-routing-key')} />
      {queue.type !== 'quorum' && (
        <>
          <Select label="Mirroring" options={MIRRORING} {...bound('x-ha-policy')} />
          <Field label="Named nodes" hint="Separated by commas." {...bound(NODES)} />
        </>
      )}
      <Select label="Overflow" options={OVERFLOWS} {...bound('x-overflow')} />
      <FeatureFields prefix="x-" current={current} />
      <p>A lower length limit or TTL also removes messages that are already in the queue.</p>
    </>
  );
}

function ArgumentFields({ queue }) {
  // A poll must not change the fields while the form is open.
  const [{ arguments: current, former_arguments: former }] = useState(queue);
  return (
    <>
      {isStream(queue) ? (
        <>
          <p>Empty fields are not set. Lowering a maximum deletes the excess messages for good.</p>
          <RetentionFields current={current} />
        </>
      ) : (
        <QueueFields queue={queue} current={current} />
      )}
      {former ? (
        <Check label="Refuse clients that declare former arguments" name="forget" />
      ) : (
        <p>Clients can still declare the queue with its former arguments.</p>
      )}
    </>
  );
}

export function EditArguments({ queue, path, reload }) {
  const save = async (form, initial) => {
    const change = changeOf(form, initial);
    if (Object.keys(change.set).length + change.unset.length === 0 && !change.forget_former) return;
    const response = await send('POST', `${path}/arguments`, JSON.stringify(change));
    const warning = response.headers.get('X-Warning');
    if (warning) notify(`Arguments changed. Warning: ${warning}.`, 'warn');
    else notify('Arguments changed.');
    reload();
  };
  return (
    <DialogButton
      label="Edit arguments"
      title={`Arguments of ${queue.name}`}
      submit="Save"
      onSubmit={save}
    >
      <ArgumentFields queue={queue} />
    </DialogButton>
  );
}

export const FormerArguments = ({ sets }) => (
  <ol class="former">
    {sets.map((set, i) => (
      <li key={i}>
        <Arguments of={set} />
      </li>
    ))}
  </ol>
);
