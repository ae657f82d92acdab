import { api, ask, isAdministrator, isMonitor, usePoll } from './lib/api.js';
import { refuseExisting } from './lib/forms.js';
import { href } from './lib/route.js';
import { completeUpTo, standbyProblem } from './lib/standby.js';
import { DialogButton, PollState, Field, notify, Section, Status, Table } from './ui.jsx';
import { count, many } from './lib/words.js';

const PROTECTED = 'Protected from deletion. Run ringtailctl disable_vhost_deletion_protection.';

function Add({ done }) {
  const submit = async (form) => {
    const name = form.get('name');
    await refuseExisting('vhosts', { name }, `Virtual host ${name} already exists.`);
    await ask('PUT', api`vhosts/${name}`, { description: form.get('description') });
    notify(`Virtual host ${name} added. You have full permissions; other users have none.`);
    done();
  };
  return (
    <DialogButton label="Add a virtual host" submit="Add" onSubmit={submit}>
      <Field label="Name" name="name" required autofocus />
      <Field label="Description" name="description" />
    </DialogButton>
  );
}

function Remove({ vhost, done }) {
  const remove = async () => {
    await ask('DELETE', api`vhosts/${vhost.name}`);
    notify(`Virtual host ${vhost.name} deleted.`);
    done();
  };
  return (
    <DialogButton
      label="Delete"
      danger
      quiet
      disabled={vhost.protected_from_deletion}
      why={vhost.protected_from_deletion ? PROTECTED : undefined}
      title={`Delete virtual host ${vhost.name}?`}
      submit="Delete"
      onSubmit={remove}
    >
      <p>
        All its queues, messages, exchanges, bindings, policies and permissions will be deleted. Its
        connections will be closed.
        {vhost.messages > 0 && ` It holds ${many(vhost.messages, 'message')}.`}
      </p>
      <Field
        label={`Type ${vhost.name} to confirm`}
        name="confirm"
        required
        autocomplete="off"
        pattern={vhost.name.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&')}
      />
    </DialogButton>
  );
}

function StandbyProgress({ site }) {
  const { level, label, detail } = standbyProblem(site) ?? { level: 'ok', label: 'up to date' };
  return (
    <div>
      <Status level={level}>{label}</Status>
      {detail && <div>{detail}</div>}
    </div>
  );
}

const STANDBY_COLUMNS = [
  { title: 'Virtual host', cell: ({ vhost }) => vhost },
  { title: 'This site', cell: ({ state }) => state },
  { title: 'Other site', cell: ({ peer, uris }) => peer || uris.join(', ') },
  { title: 'Standby', cell: (site) => <StandbyProgress site={site} /> },
  { title: 'Complete up to', cell: completeUpTo },
  { title: 'Queues behind', number: true, cell: (site) => count(site.queues_behind) },
  { title: 'Not covered', cell: (site) => site.not_covered.join(' ') || '–' },
];

// Only ringtailctl changes the roles.
function Standbys() {
  const { data } = usePoll('standby', 2);
  if (!data?.length) return null;
  return (
    <Section title="Standby sites">
      <Table
        label="Standby sites"
        columns={STANDBY_COLUMNS}
        rows={data}
        keyOf={({ vhost }) => vhost}
      />
    </Section>
  );
}

export function Vhosts({ me }) {
  const poll = usePoll('vhosts');
  const admin = isAdministrator(me);
  const columns = [
    {
      title: 'Name',
      cell: ({ name }) => (
        <a class="name" href={href(['queues'], { vhost: name })}>
          {name}
        </a>
      ),
    },
    { title: 'Description', cell: ({ description }) => description || '–' },
    { title: 'Tracing', cell: ({ tracing }) => (tracing ? 'yes' : 'no') },
    { title: 'Protected', cell: (vhost) => (vhost.protected_from_deletion ? 'yes' : 'no') },
    { title: 'Messages', number: true, cell: ({ messages }) => count(messages) },
    ...(admin ? [{ title: '', cell: (vhost) => <Remove vhost={vhost} done={poll.reload} /> }] : []),
  ];
  return (
    <>
      <div class="title">
        <h1>Virtual hosts</h1>
        {admin && <Add done={poll.reload} />}
      </div>
      <PollState poll={poll} />
      {poll.data && (
        <Table
          label="Virtual hosts"
          columns={columns}
          rows={poll.data}
          keyOf={({ name }) => name}
        />
      )}
      {isMonitor(me) && <Standbys />}
    </>
  );
}
