// The forms that add a shovel or a federation upstream.
import { useState } from 'preact/hooks';

import { api, ask } from './lib/api.js';
import { argumentsOf, refuseExisting } from './lib/forms.js';
import { VhostSelect } from './queues.jsx';
import { Area, DialogButton, Field, notify, Select } from './ui.jsx';

const ACK_MODES = [
  ['on-confirm', 'on-confirm (loses nothing)'],
  ['on-publish', 'on-publish (may lose messages)'],
  ['no-ack', 'no-ack (may lose messages)'],
];
const END_KINDS = [
  ['queue', 'Queue'],
  ['exchange', 'Exchange'],
];
const URI_EXAMPLE = 'amqp://user:password@host/vhost';

// `what`: "Shovel" or "Upstream".
async function addParameter(component, what, form, value) {
  const [vhost, name] = [form.get('vhost'), form.get('name')];
  const exists = `${what} ${name} already exists in ${vhost}.`;
  await refuseExisting(`parameters/${component}`, { vhost, name }, exists);
  await ask('PUT', api`parameters/${component}/${vhost}/${name}`, {
    value: { ...value, 'ack-mode': form.get('ack-mode'), ...argumentsOf(form.get('others')) },
  });
  notify(`${what} ${name} added.`);
}

function shovelEndOf(form, side) {
  const field = (name) => form.get(`${side}-${name}`);
  const end = {
    [`${side}-uri`]: field('uri').trim() || api`amqp:///${form.get('vhost')}`,
    [`${side}-${field('kind')}`]: field('name'),
  };
  if (field('key')) end[`${side}-exchange-key`] = field('key');
  return end;
}

function ShovelEndFields({ side, title, keyHint }) {
  const [kind, setKind] = useState('queue');
  return (
    <fieldset>
      <legend>{title}</legend>
      <Field
        label="URI"
        name={`${side}-uri`}
        class="wide"
        autocomplete="off"
        placeholder={URI_EXAMPLE}
        hint="Leave empty for the shovel's virtual host in this cluster."
      />
      <Select
        label="Type"
        name={`${side}-kind`}
        options={END_KINDS}
        onChange={(event) => setKind(event.target.value)}
      />
      <Field label={kind === 'queue' ? 'Queue' : 'Exchange'} name={`${side}-name`} required />
      {kind === 'exchange' && <Field label="Routing key" name={`${side}-key`} hint={keyHint} />}
    </fieldset>
  );
}

const CommonFields = ({ example }) => (
  <>
    <Select label="Ack mode" name="ack-mode" options={ACK_MODES} />
    <Area label="Other keys" name="others" rows="2" hint={`One per line, e.g. ${example}`} />
  </>
);

export function AddShovel({ done }) {
  const submit = async (form) => {
    const ends = { ...shovelEndOf(form, 'src'), ...shovelEndOf(form, 'dest') };
    await addParameter('shovel', 'Shovel', form, ends);
    done();
  };
  return (
    <DialogButton label="Add a shovel" submit="Add and start" onSubmit={submit}>
      <Field label="Name" name="name" required autofocus />
      <VhostSelect />
      <ShovelEndFields side="src" title="Source" keyHint="The key to bind with." />
      <ShovelEndFields side="dest" title="Destination" keyHint="Empty keeps the message's key." />
      <CommonFields example="src-delete-after: queue-length" />
    </DialogButton>
  );
}

export function AddUpstream({ done }) {
  const submit = async (form) => {
    await addParameter('federation-upstream', 'Upstream', form, { uri: form.get('uri').trim() });
    done();
  };
  return (
    <DialogButton label="Add an upstream" submit="Add" onSubmit={submit}>
      <Field label="Name" name="name" required autofocus />
      <VhostSelect />
      <Field
        label="URI"
        name="uri"
        class="wide"
        autocomplete="off"
        placeholder={URI_EXAMPLE}
        required
      />
      <CommonFields example="max-hops: 2" />
      <p>To use the upstream, name it in a policy with the key federation-upstream.</p>
    </DialogButton>
  );
}
