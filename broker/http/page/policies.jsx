// Policies, with a form that knows what mirrored queues need.
import { useState } from 'preact/hooks';

import {
  api, ask, isAdministrator, isPolicymaker, readExactly, useNodes, usePoll,
} from './lib/api.js';
import { argumentsOf, linesOf, refuseExisting, withEdits } from './lib/forms.js';
import { VhostSelect } from './queues.jsx';
import { hasSettings, policyFields, SettingFields, valuesIn } from './settings.jsx';
import {
  Area,
  Arguments,
  Check,
  DeleteButton,
  DialogButton,
  PollState,
  Field,
  notify,
  Section,
  Select,
  Table,
} from './ui.jsx';

const MODES = [
  ['', 'Not mirrored'],
  ['all', 'all: every node'],
  ['exactly', 'exactly: a number of replicas'],
  ['nodes', 'nodes: named nodes'],
];
const PROMOTE = [
  ['', 'when-synced'],
  ['always', 'always (may lose messages)'],
];
const APPLY_TO = [
  ['queues', 'Queues'],
  ['exchanges', 'Exchanges'],
  ['all', 'Exchanges and queues'],
  ['classic_queues', 'Classic queues'],
  ['quorum_queues', 'Quorum queues'],
  ['streams', 'Streams'],
];
// The fields of these keys depend on the mode, so they do not come from the table of settings.
const FORM_KEYS = [
  'ha-mode',
  'ha-params',
  'ha-min-in-sync',
  'ha-confirm',
  'ha-sync-mode',
  'ha-promote-on-failure',
  'ha-promote-on-shutdown',
];

function definitionOf(form) {
  const mode = form.get('ha-mode');
  const definition = {
    'ha-mode': mode,
    'ha-params':
      mode === 'exactly' ? Number(form.get('count')) : mode === 'nodes' ? form.getAll('node') : '',
  };
  for (const key of FORM_KEYS.slice(2)) {
    const value = form.get(key) ?? '';
    definition[key] = key === 'ha-min-in-sync' && value ? Number(value) : value;
  }
  const given = Object.entries(definition).filter(([, value]) => value !== '');
  return {
    ...Object.fromEntries(given),
    ...valuesIn(form, policyFields()),
    ...argumentsOf(form.get('others')),
  };
}

const settingsOf = (form) => ({
  pattern: form.get('pattern'),
  'apply-to': form.get('apply-to'),
  priority: Number(form.get('priority')),
});

async function add(kind, form) {
  const [vhost, name] = [form.get('vhost'), form.get('name')];
  await refuseExisting(kind, { vhost, name }, `Policy ${name} already exists in ${vhost}.`);
  await ask('PUT', api`${kind}/${vhost}/${name}`, {
    ...settingsOf(form),
    definition: definitionOf(form),
  });
}

async function update(kind, { vhost, name }, form, initial) {
  const path = api`${kind}/${vhost}/${name}`;
  const current = await readExactly(path);
  const definition = withEdits(current.definition, definitionOf(initial), definitionOf(form));
  // The form shows an explicit default, such as "when-synced", as no value: no edit removes it.
  if (initial.get('ha-mode') && !definition['ha-mode']) {
    for (const key of FORM_KEYS) delete definition[key];
  }
  await ask('PUT', path, {
    ...withEdits(current, settingsOf(initial), settingsOf(form)),
    definition,
  });
}

function Mirrors({ definition, nodes }) {
  const [mode, setMode] = useState(definition['ha-mode'] ?? '');
  const chosen =
    mode === 'nodes' && Array.isArray(definition['ha-params']) ? definition['ha-params'] : [];
  return (
    <fieldset>
      <legend>Mirroring</legend>
      <Select
        label="HA mode"
        name="ha-mode"
        options={MODES}
        value={mode}
        onChange={(event) => setMode(event.target.value)}
      />
      {mode === 'exactly' && (
        <Field
          label="Number of replicas"
          hint="ha-params. Includes the master."
          name="count"
          type="number"
          min="1"
          defaultValue={definition['ha-mode'] === 'exactly' ? definition['ha-params'] : 2}
        />
      )}
      {mode === 'nodes' && (
        <div class="field wide" role="group" aria-label="Nodes">
          {[...new Set([...chosen, ...nodes])].map((node) => (
            <Check
              key={node}
              label={node}
              name="node"
              value={node}
              defaultChecked={chosen.includes(node)}
            />
          ))}
        </div>
      )}
      {mode && (
        <>
          <Field
            label="Minimum synchronised replicas"
            hint="ha-min-in-sync. With fewer, publishes are rejected."
            name="ha-min-in-sync"
            type="number"
            min="1"
            placeholder="1"
            defaultValue={definition['ha-min-in-sync']}
          />
          <Select
            label="Confirms wait for"
            name="ha-confirm"
            defaultValue={definition['ha-confirm'] ?? ''}
            options={[
              ['', 'default (all)'],
              ['all', 'all synchronised replicas'],
              ['majority', 'a majority of the replicas'],
            ]}
          />
          <Select
            label="HA sync mode"
            name="ha-sync-mode"
            defaultValue={definition['ha-sync-mode'] ?? ''}
            options={[
              ['', 'automatic'],
              ['manual', 'manual'],
            ]}
          />
          <Select
            label="Mirror promotion on failure"
            name="ha-promote-on-failure"
            options={PROMOTE}
            defaultValue={definition['ha-promote-on-failure'] === 'always' ? 'always' : ''}
          />
          <Select
            label="Mirror promotion on shutdown"
            name="ha-promote-on-shutdown"
            options={PROMOTE}
            defaultValue={definition['ha-promote-on-shutdown'] === 'always' ? 'always' : ''}
          />
        </>
      )}
    </fieldset>
  );
}

function Edit({ me, kind, policy, label, done }) {
  const { data: nodes } = useNodes(me, 60);
  const definition = policy?.definition ?? {};
  const shown = [...FORM_KEYS, ...policyFields().map(({ name }) => name)];
  const others = Object.fromEntries(
    Object.entries(definition).filter(([key]) => !shown.includes(key)),
  );
  const submit = async (form, initial) => {
    await (policy ? update(kind, policy, form, initial) : add(kind, form));
    notify(`Policy ${policy?.name ?? form.get('name')} saved.`);
    done();
  };
  return (
    <DialogButton
      label={label}
      quiet={Boolean(policy)}
      title={policy ? `Policy ${policy.name}` : label}
      submit="Save"
      disabled={!hasSettings()}
      onSubmit={submit}
    >
      {!policy && <Field label="Name" name="name" required autofocus />}
      {!policy && <VhostSelect />}
      <Field
        label="Pattern"
        hint="A regular expression for queue or exchange names."
        name="pattern"
        class="wide"
        required={policy?.pattern !== ''}
        defaultValue={policy?.pattern}
        placeholder="^orders"
      />
      <Select
        label="Apply to"
        name="apply-to"
        defaultValue={policy?.['apply-to'] ?? 'queues'}
        options={APPLY_TO}
      />
      <Field
        label="Priority"
        name="priority"
        type="number"
        defaultValue={policy?.priority ?? 0}
        hint="Only the matching policy with the highest priority applies."
      />
      <Mirrors definition={definition} nodes={(nodes ?? []).map(({ name }) => name)} />
      <SettingFields fields={policyFields()} current={definition} />
      <Area
        label="Definition (other keys)"
        name="others"
        defaultValue={linesOf(others)}
        hint='One per line, e.g. max-length: 10000. Quote text that looks like a number: "123".'
      />
      <p>
        A policy also applies to existing queues. A lower length limit removes messages that
        are in them, and <code>expires</code> deletes those that are unused.
      </p>
    </DialogButton>
  );
}

const Remove = ({ kind, policy, done }) => (
  <DeleteButton
    path={api`${kind}/${policy.vhost}/${policy.name}`}
    title={`Delete policy ${policy.name}?`}
    notice={`Policy ${policy.name} deleted.`}
    done={done}
  >
    Its queues and exchanges will use the matching policy with the next highest priority, if any.
    {policy.definition['ha-mode'] && ' Queues without a mirroring policy lose their mirrors.'}
  </DeleteButton>
);

function List({ me, kind, title, may, empty }) {
  const poll = usePoll(kind);
  const columns = [
    {
      title: 'Name',
      cell: ({ name, vhost }) => (
        <span class="name">
          {name}
          {vhost !== '/' && <small> in {vhost}</small>}
        </span>
      ),
    },
    { title: 'Pattern', cell: ({ pattern }) => <code>{pattern}</code> },
    { title: 'Apply to', cell: (policy) => policy['apply-to'].replace('_', ' ') },
    { title: 'Definition', cell: ({ definition }) => <Arguments of={definition} /> },
    { title: 'Priority', number: true, cell: ({ priority }) => priority },
    ...(may
      ? [
          {
            title: '',
            cell: (policy) => (
              <span class="buttons">
                <Edit me={me} kind={kind} policy={policy} label="Edit" done={poll.reload} />
                <Remove kind={kind} policy={policy} done={poll.reload} />
              </span>
            ),
          },
        ]
      : []),
  ];
  return (
    <Section
      title={title}
      heading={kind === 'policies' ? 'h1' : 'h2'}
      actions={
        may && (
          <Edit
            me={me}
            kind={kind}
            label={`Add ${title === 'Policies' ? 'a policy' : 'an operator policy'}`}
            done={poll.reload}
          />
        )
      }
    >
      <PollState poll={poll} />
      {poll.data && (
        <Table
          label={title}
          columns={columns}
          rows={poll.data}
          empty={empty}
          keyOf={({ vhost, name }) => `${vhost}\n${name}`}
        />
      )}
    </Section>
  );
}

export function Policies({ me }) {
  const admin = isAdministrator(me);
  return (
    <>
      <List
        me={me}
        kind="policies"
        title="Policies"
        may={isPolicymaker(me)}
        empty="No policies. Policies configure mirroring, length limits, TTLs and dead-lettering."
      />
      <List
        me={me}
        kind="operator-policies"
        title="Operator policies"
        may={admin}
        empty="No operator policies. They set limits that clients and policies cannot exceed."
      />
    </>
  );
}
