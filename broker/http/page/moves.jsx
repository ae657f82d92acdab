// Moves messages out of a queue, redrives its dead letters, and shows how both are going.
import { useState } from 'preact/hooks';

import { api, ask, usePoll } from './lib/api.js';
import { href } from './lib/route.js';
import { DialogButton, Field, notify, Section, Status, Table } from './ui.jsx';
import { count, dateTime, many } from './lib/words.js';
import './styles/message.css';

const SHOWN_MOVES = 5;
const SUGGESTIONS = 20;
const STATES = {
  running: ['busy', 'Running'],
  blocked: ['warn', 'Blocked by a resource alarm'],
  finished: ['ok', 'Finished'],
  cancelled: ['plain', 'Cancelled'],
  failed: ['bad', 'Failed'],
};

const Limit = () => (
  <Field label="Limit" name="limit" type="number" min="1" hint="Leave empty for all messages." />
);

function Destination({ vhost, source }) {
  const [typed, setTyped] = useState('');
  const query = `page=1&page_size=${SUGGESTIONS}&columns=name&disable_stats=true`;
  const { data } = usePoll(`${api`queues/${vhost}?name=${typed}`}&${query}`, 60);
  return (
    <>
      <Field
        label="Destination queue"
        name="destination"
        list="destinations"
        autocomplete="off"
        required
        autofocus
        onInput={(event) => setTyped(event.target.value)}
      />
      <datalist id="destinations">
        {data?.items
          .filter(({ name }) => name !== source)
          .map(({ name }) => (
            <option key={name} value={name} />
          ))}
      </datalist>
    </>
  );
}

function Result({ move }) {
  const [level, word] = STATES[move.state];
  return (
    <>
      <Status level={level === 'ok' && move.kept > 0 ? 'warn' : level}>{word}</Status>
      {move.ended_at === null && (
        <progress aria-label="Progress" max={move.total || 1} value={move.moved + move.kept} />
      )}
      <ul>
        {move.error && <li>{move.error}</li>}
        {move.kept_details.map(({ description, messages }) => (
          <li key={description}>
            {count(messages)} kept: {description}
          </li>
        ))}
      </ul>
    </>
  );
}

function MoveTable({ moves, cancel }) {
  const target = ({ vhost, destination }) => (
    <>
      Move to <a href={href(['queues', vhost, destination])}>{destination}</a>
    </>
  );
  const columns = [
    { title: 'Operation', cell: (move) => (move.type === 'move' ? target(move) : 'Redrive') },
    { title: 'Started', cell: (move) => `${dateTime(move.started_at)} by ${move.user}` },
    {
      title: 'Moved',
      cell: ({ moved, total }) => count(moved) + (total === null ? '' : ` of ${count(total)}`),
    },
    { title: 'State', cell: (move) => <Result move={move} /> },
    {
      title: '',
      cell: (move) =>
        move.ended_at === null && (
          <button type="button" class="quiet" onClick={() => cancel(move)}>
            Stop
          </button>
        ),
    },
  ];
  return (
    <Table
      label="Moves"
      columns={columns}
      rows={moves.slice(0, SHOWN_MOVES)}
      keyOf={({ id }) => id}
      empty="Move messages to another queue, or redrive dead letters to the queues they died in."
    />
  );
}

export function Moves({ vhost, queue, path }) {
  const [running, setRunning] = useState(false);
  const [denied, setDenied] = useState(false);
  const poll = usePoll(!denied && `${path}/moves`, running ? 0.5 : 5);
  const { data: moves = [], reload } = poll;
  if (!denied && poll.error?.status === 401) setDenied(true);
  const anyRunning = moves.some((move) => move.ended_at === null);
  if (running !== anyRunning) setRunning(anyRunning);
  const start = (route) => async (form) => {
    await ask('POST', `${path}/${route}`, {
      destination: form.get('destination') ?? undefined,
      limit: form.get('limit') ? Number(form.get('limit')) : undefined,
    });
    reload();
  };
  const cancel = async ({ id }) => {
    await ask('DELETE', `${path}/moves/${id}`).catch((error) => notify(error.message, 'bad'));
    reload();
  };
  if (denied)
    return (
      <Section title="Move messages">
        <p class="empty">Moving messages needs the read permission on this queue.</p>
      </Section>
    );
  const ready = many(queue.messages_ready ?? 0, 'ready message');
  const buttons = (
    <div class="buttons">
      <DialogButton
        label="Move"
        title={`Move messages from ${queue.name}`}
        disabled={running}
        onSubmit={start('move')}
      >
        <p>The queue has {ready}. Moved messages keep their order, route and properties.</p>
        <Destination vhost={vhost} source={queue.name} />
        <Limit />
      </DialogButton>
      <DialogButton
        label="Redrive"
        title={`Redrive dead letters from ${queue.name}`}
        disabled={running}
        onSubmit={start('redrive')}
      >
        <p>
          The queue has {ready}. Each returns to the queue it last died in. It stays here if it has
          no x-death header, or if that queue is full or no longer exists.
        </p>
        <Limit />
      </DialogButton>
    </div>
  );
  return (
    <Section title="Move messages" class="moves" actions={buttons}>
      <MoveTable moves={moves} cancel={cancel} />
    </Section>
  );
}
