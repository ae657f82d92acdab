// Limits of virtual hosts and of users.
import { api, ask, isAdministrator, usePoll } from './lib/api.js';
import { DeleteButton, DialogButton, Field, notify, PollState } from './ui.jsx';
import { Section, Select, Table } from './ui.jsx';
import { bytes, count } from './lib/words.js';

const KINDS = [
  {
    title: 'Virtual host limits',
    path: 'vhost-limits',
    owner: 'vhost',
    ownerTitle: 'Virtual host',
    ownersPath: 'vhosts?columns=name&disable_stats=true',
    names: ['max-connections', 'max-queues', 'max-disk-bytes'],
  },
  {
    title: 'User limits',
    path: 'user-limits',
    owner: 'user',
    ownerTitle: 'User',
    ownersPath: 'users?columns=name',
    names: ['max-connections', 'max-channels'],
  },
];

// The API has one object per owner; the table has one row per limit.
const rowsOf = (kind, objects) =>
  objects.flatMap((object) =>
    Object.entries(object.value).map(([name, value]) => ({
      owner: object[kind.owner],
      name,
      value,
    })),
  );

const pathOf = (kind, { owner, name }) => kind.path + api`/${owner}/${name}`;

async function add(kind, form) {
  const limit = { owner: form.get('owner'), name: form.get('name') };
  const rows = rowsOf(kind, await ask('GET', kind.path));
  if (rows.some(({ owner, name }) => owner === limit.owner && name === limit.name)) {
    throw new Error(`${limit.owner} already has a ${limit.name} limit. Edit that instead.`);
  }
  await ask('PUT', pathOf(kind, limit), { value: Number(form.get('value')) });
}

function NewLimitFields({ kind }) {
  const { data } = usePoll(kind.ownersPath, 60);
  const owners = (data ?? []).map(({ name }) => name);
  return (
    <>
      <Select label={kind.ownerTitle} name="owner" options={owners} required />
      <Select label="Limit" name="name" options={kind.names} />
    </>
  );
}

function Edit({ kind, limit, done }) {
  const submit = async (form, initial) => {
    if (!limit) await add(kind, form);
    else if (form.get('value') !== initial.get('value')) {
      await ask('PUT', pathOf(kind, limit), { value: Number(form.get('value')) });
    }
    notify('Limit saved.');
    done();
  };
  const label = limit ? 'Edit' : `Add a ${kind.ownerTitle.toLowerCase()} limit`;
  return (
    <DialogButton
      label={label}
      quiet={Boolean(limit)}
      title={limit ? `${limit.name} of ${limit.owner}` : label}
      submit="Save"
      onSubmit={submit}
    >
      {!limit && <NewLimitFields kind={kind} />}
      <Field
        label="Value"
        name="value"
        type="number"
        required
        defaultValue={limit?.value}
        hint="0 allows none. A negative value means unlimited. Sizes are bytes on each node."
      />
    </DialogButton>
  );
}

const Actions = ({ kind, limit, done }) => (
  <span class="buttons">
    <Edit kind={kind} limit={limit} done={done} />
    <DeleteButton
      path={pathOf(kind, limit)}
      title={`Delete the ${limit.name} limit of ${limit.owner}?`}
      notice="Limit deleted."
      done={done}
    />
  </span>
);

function valueOf({ name, value }) {
  if (value < 0) return 'unlimited';
  return name.endsWith('-bytes') ? bytes(value) : count(value);
}

function LimitTable({ kind, admin }) {
  const poll = usePoll(kind.path);
  const columns = [
    { title: kind.ownerTitle, cell: ({ owner }) => <span class="name">{owner}</span> },
    { title: 'Limit', cell: ({ name }) => name },
    { title: 'Value', number: true, cell: valueOf },
    { title: '', cell: (row) => admin && <Actions kind={kind} limit={row} done={poll.reload} /> },
  ];
  return (
    <Section title={kind.title} actions={admin && <Edit kind={kind} done={poll.reload} />}>
      <PollState poll={poll} />
      {poll.data && (
        <Table
          label={kind.title}
          columns={columns}
          rows={rowsOf(kind, poll.data)}
          keyOf={({ owner, name }) => `${owner}\n${name}`}
          empty="No limits."
        />
      )}
    </Section>
  );
}

export const Limits = ({ me }) => (
  <>
    <h1>Limits</h1>
    {KINDS.map((kind) => (
      <LimitTable key={kind.path} kind={kind} admin={isAdministrator(me)} />
    ))}
  </>
);
