// The form that changes the arguments of a queue.
import { useState } from 'preact/hooks';

import { send } from './lib/api.js';
import { argumentFields, hasSettings, SettingFields, valuesIn } from './settings.jsx';
import { isStream } from './stream.jsx';
import { Arguments, Check, DialogButton, notify } from './ui.jsx';

// Only edited fields are sent, so that values which the form cannot show are left alone.
function changeOf(form, initial, fields) {
  const edited = fields.filter(({ name }) => form.get(name) !== initial.get(name));
  return {
    set: valuesIn(form, edited),
    unset: edited.map(({ name }) => name).filter((name) => form.get(name) === ''),
    forget_former: form.has('forget'),
  };
}

function ArgumentFields({ queue }) {
  // A poll must not change the fields while the form is open.
  const [{ arguments: current, former_arguments: former }] = useState(queue);
  return (
    <>
      {isStream(queue) ? (
        <p>Empty fields are not set. Lowering a maximum deletes the excess messages for good.</p>
      ) : (
        <p>
          Empty fields are not set. Under drop-head, lowering a maximum drops or dead-letters the
          excess messages at once.
        </p>
      )}
      <SettingFields fields={argumentFields('edit', queue.type)} current={current} />
      {!isStream(queue) && (
        <p>A lower length limit also removes messages that are already in the queue.</p>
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
    const change = changeOf(form, initial, argumentFields('edit', queue.type));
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
      disabled={!hasSettings()}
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
