import { api, ask, usePoll } from './lib/api.js';
import { refuseExisting, withEdits } from './lib/forms.js';
import { VhostSelect } from './queues.jsx';
import { TopicPermissions } from './topic_permissions.jsx';
import {
  Check,
  DeleteButton,
  DialogButton,
  PollState,
  Field,
  notify,
  Section,
  Table,
} from './ui.jsx';

const TAGS = [
  ['administrator', 'full access'],
  ['monitoring', 'can view all nodes, connections and queues'],
  ['policymaker', 'can manage policies'],
  ['management', 'can use the management UI for permitted virtual hosts'],
];

async function addUser(form) {
  const name = form.get('name');
  await refuseExisting('users', { name }, `User ${name} already exists.`);
  await ask('PUT', api`users/${name}`, {
    tags: form.getAll('tag'),
    password: form.get('password'),
  });
}

async function updateUser({ name }, form, initial) {
  const path = api`users/${name}`;
  const current = await ask('GET', path);
  const password = form.get('password');
  const [before, after] = [initial.getAll('tag'), form.getAll('tag')];
  const kept = current.tags.filter((tag) => after.includes(tag) || !before.includes(tag));
  const added = after.filter((tag) => !before.includes(tag) && !kept.includes(tag));
  await ask('PUT', path, {
    tags: [...kept, ...added],
    // A request with neither a password nor a hash would remove the password.
    ...(password
      ? { password }
      : { password_hash: current.password_hash, hashing_algorithm: current.hashing_algorithm }),
  });
}

function Edit({ user, done }) {
  const otherTags = (user?.tags ?? []).filter((tag) => !TAGS.some(([known]) => known === tag));
  const submit = async (form, initial) => {
    await (user ? updateUser(user, form, initial) : addUser(form));
    notify(`User ${user?.name ?? form.get('name')} saved.`);
    done();
  };
  return (
    <DialogButton
      label={user ? 'Edit' : 'Add a user'}
      quiet={Boolean(user)}
      title={user ? `User ${user.name}` : 'Add a user'}
      submit="Save"
      onSubmit={submit}
    >
      {!user && <Field label="Username" name="name" required autofocus autocomplete="off" />}
      <Field
        label={user ? 'New password' : 'Password'}
        name="password"
        type="password"
        required={!user}
        autocomplete="new-password"
        hint={user && 'Leave empty to keep the current password.'}
      />
      <fieldset>
        <legend>Tags (access to the management UI and HTTP API)</legend>
        {[...TAGS, ...otherTags.map((tag) => [tag, 'no effect on the UI'])].map(([tag, means]) => (
          <Check
            key={tag}
            label={`${tag}: ${means}`}
            name="tag"
            value={tag}
            defaultChecked={user?.tags.includes(tag)}
          />
        ))}
      </fieldset>
    </DialogButton>
  );
}

const patternsOf = (form) => ({
  configure: form.get('configure'),
  write: form.get('write'),
  read: form.get('read'),
});

async function addPermission(user, form) {
  const vhost = form.get('vhost');
  const exists = `${user} already has permissions in ${vhost}. Edit those instead.`;
  await refuseExisting('permissions', { user, vhost }, exists);
  await ask('PUT', api`permissions/${vhost}/${user}`, patternsOf(form));
}

async function updatePermission({ user, vhost }, form, initial) {
  const path = api`permissions/${vhost}/${user}`;
  await ask('PUT', path, withEdits(await ask('GET', path), patternsOf(initial), patternsOf(form)));
}

function Permit({ permission, user, done }) {
  const submit = async (form, initial) => {
    await (permission ? updatePermission(permission, form, initial) : addPermission(user, form));
    notify(`Permissions of ${user} saved.`);
    done();
  };
  const field = (name, label) => (
    <Field label={label} name={name} defaultValue={permission?.[name] ?? '.*'} class="code" />
  );
  return (
    <DialogButton
      label={permission ? 'Edit' : 'Add permissions'}
      quiet
      title={`Permissions of ${user}`}
      submit="Save"
      onSubmit={submit}
    >
      {permission ? <p>Virtual host {permission.vhost}</p> : <VhostSelect />}
      <p>Regular expressions for queue and exchange names. An empty one matches nothing.</p>
      {field('configure', 'Configure regexp (declare, delete)')}
      {field('write', 'Write regexp (publish, bind)')}
      {field('read', 'Read regexp (consume)')}
    </DialogButton>
  );
}

const userColumns = (me, permissions, reload) => [
  { title: 'Name', cell: ({ name }) => <span class="name">{name}</span> },
  { title: 'Tags', cell: ({ tags }) => tags.join(', ') || '–' },
  {
    title: 'Can access virtual hosts',
    cell: ({ name }) =>
      permissions
        .filter(({ user }) => user === name)
        .map(({ vhost }) => vhost)
        .join(', ') || 'No access',
  },
  {
    title: '',
    cell: (user) => (
      <span class="buttons">
        <Edit user={user} done={reload} />
        <Permit user={user.name} done={reload} />
        {user.name !== me.name && (
          <DeleteButton
            path={api`users/${user.name}`}
            title={`Delete user ${user.name}?`}
            notice={`User ${user.name} deleted.`}
            done={reload}
          >
            The user's connections will be closed.
          </DeleteButton>
        )}
      </span>
    ),
  },
];

const permissionColumns = (reload) => [
  { title: 'User', cell: ({ user }) => <span class="name">{user}</span> },
  { title: 'Virtual host', cell: ({ vhost }) => vhost },
  ...['configure', 'write', 'read'].map((name) => ({
    title: `${name[0].toUpperCase()}${name.slice(1)} regexp`,
    cell: (one) => <code>{one[name] || '""'}</code>,
  })),
  {
    title: '',
    cell: (one) => (
      <span class="buttons">
        <Permit permission={one} user={one.user} done={reload} />
        <DeleteButton
          path={api`permissions/${one.vhost}/${one.user}`}
          title="Delete these permissions?"
          notice={`Permissions of ${one.user} in ${one.vhost} deleted.`}
          done={reload}
        >
          {one.user} will lose access to virtual host {one.vhost}.
        </DeleteButton>
      </span>
    ),
  },
];

export function Users({ me }) {
  const users = usePoll('users');
  const permissions = usePoll('permissions');
  const reload = () => {
    users.reload();
    permissions.reload();
  };
  return (
    <>
      <div class="title">
        <h1>Users</h1>
        <Edit done={reload} />
      </div>
      <PollState poll={users} />
      {users.data && (
        <Table
          label="Users"
          columns={userColumns(me, permissions.data ?? [], reload)}
          rows={users.data}
          keyOf={({ name }) => name}
        />
      )}
      <Section title="Permissions">
        {permissions.data && (
          <Table
            label="Permissions"
            columns={permissionColumns(reload)}
            rows={permissions.data}
            keyOf={({ user, vhost }) => `${user}\n${vhost}`}
            empty="No permissions."
          />
        )}
      </Section>
      {users.data && <TopicPermissions users={users.data.map(({ name }) => name)} />}
    </>
  );
}
