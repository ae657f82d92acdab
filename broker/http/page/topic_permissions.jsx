// Topic permissions: the routing keys that a user may use on a topic exchange.
import { api, ask, usePoll } from './lib/api.js';
import { refuseExisting, withEdits } from './lib/forms.js';
import { VhostSelect } from './queues.jsx';
import { DeleteButton, DialogButton, Field, notify, PollState } from './ui.jsx';
import { Section, Select, Table } from './ui.jsx';
import { exchangeName } from './lib/words.js';

const patternsOf = (form) => ({ write: form.get('write'), read: form.get('read') });

async function add(form) {
  const [user, vhost, exchange] = ['user', 'vhost', 'exchange'].map((name) => form.get(name));
  const exists = `${user} already has topic permissions for ${exchange}. Edit those instead.`;
  await refuseExisting('topic-permissions', { user, vhost, exchange }, exists);
  await ask('PUT', api`topic-permissions/${vhost}/${user}`, { exchange, ...patternsOf(form) });
}

async function update({ user, vhost, exchange }, form, initial) {
  const path = api`topic-permissions/${vhost}/${user}`;
  const current = (await ask('GET', path)).find((one) => one.exchange === exchange);
  if (!current) throw new Error('These topic permissions no longer exist.');
  await ask('PUT', path, withEdits(current, patternsOf(initial), patternsOf(form)));
}

function Edit({ permission, users, done }) {
  const submit = async (form, initial) => {
    await (permission ? update(permission, form, initial) : add(form));
    notify('Topic permissions saved.');
    done();
  };
  const label = permission ? 'Edit' : 'Add topic permissions';
  const field = (name, title, hint) => (
    <Field
      label={title}
      name={name}
      hint={hint}
      defaultValue={permission?.[name] ?? '.*'}
      class="code"
    />
  );
  return (
    <DialogButton
      label={label}
      quiet={Boolean(permission)}
      title={permission ? `Topic permissions of ${permission.user}` : label}
      submit="Save"
      onSubmit={submit}
    >
      {permission ? (
        <p>
          Exchange {exchangeName(permission.exchange)} in virtual host {permission.vhost}
        </p>
      ) : (
        <>
          <Select label="User" name="user" options={users} required />
          <VhostSelect />
          <Field label="Exchange" name="exchange" required defaultValue="amq.topic" class="wide" />
        </>
      )}
      {field('write', 'Write regexp', 'Routing keys that the user may publish with.')}
      {field('read', 'Read regexp', 'Routing keys that the user may bind with.')}
    </DialogButton>
  );
}

const Actions = ({ permission: { user, vhost, exchange }, permission, done }) => (
  <span class="buttons">
    <Edit permission={permission} done={done} />
    {/* Without an exchange name the path would address all of the user's topic permissions. */}
    {exchange !== '' && (
      <DeleteButton
        path={api`topic-permissions/${vhost}/${user}/${exchange}`}
        title="Delete these topic permissions?"
        notice="Topic permissions deleted."
        done={done}
      >
        {user} will be able to use any routing key on {exchange}.
      </DeleteButton>
    )}
  </span>
);

// `users`: the names of all users.
export function TopicPermissions({ users }) {
  const poll = usePoll('topic-permissions');
  const columns = [
    { title: 'User', cell: ({ user }) => <span class="name">{user}</span> },
    { title: 'Virtual host', cell: ({ vhost }) => vhost },
    { title: 'Exchange', cell: ({ exchange }) => exchangeName(exchange) },
    { title: 'Write regexp', cell: ({ write }) => <code>{write || '""'}</code> },
    { title: 'Read regexp', cell: ({ read }) => <code>{read || '""'}</code> },
    { title: '', cell: (one) => <Actions permission={one} done={poll.reload} /> },
  ];
  return (
    <Section title="Topic permissions" actions={<Edit users={users} done={poll.reload} />}>
      <PollState poll={poll} />
      {poll.data && (
        <Table
          label="Topic permissions"
          columns={columns}
          rows={poll.data.filter(({ user }) => users.includes(user))}
          keyOf={({ user, vhost, exchange }) => [user, vhost, exchange].join('\n')}
          empty="No topic permissions. Routing keys are not restricted."
        />
      )}
    </Section>
  );
}
