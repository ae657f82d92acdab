// The section of a queue's page that shows its master and mirrors.
import { useEffect, useRef, useState } from 'preact/hooks';

import { api, ask } from './lib/api.js';
import { awaitedBy, copiesOf, safetyOf, STATE_LABELS } from './lib/copies.js';
import { Ring } from './ring.jsx';
import { DialogButton, notify, Section, Status, Table } from './ui.jsx';
import { bytes, clock, count, many, moment } from './lib/words.js';

const LEVELS = {
  'in sync': 'ok',
  lagging: 'warn',
  joining: 'busy',
  waiting: 'warn',
  down: 'bad',
  'node down': 'bad',
  'no copy': 'warn',
};

// Describes what changed between two polls. A change has a time, `at`, only if the API tells it.
function changesOf(before, now) {
  const found = [];
  if (now.state === 'down' && before.state !== 'down') {
    found.push({ text: 'The queue has no master' });
  }
  if (before.epoch !== now.epoch) {
    found.push({ text: `${now.node} became master (epoch ${now.epoch})` });
  }
  for (const { node, state, downSince } of now.copies) {
    const last = before.copies.find((copy) => copy.node === node)?.state;
    if (last === state || node === now.node) continue;
    found.push({ text: `${node}: ${STATE_LABELS[state]}`, at: downSince });
  }
  return found;
}

function Changes({ now, at }) {
  const [changes, setChanges] = useState([]);
  const before = useRef(now);
  useEffect(() => {
    const found = changesOf(before.current, now).map((one) => ({ ...one, at: one.at ?? at }));
    if (found.length > 0) setChanges((last) => [...found.reverse(), ...last].slice(0, 8));
    before.current = now;
  }, [at]);
  return (
    <ol class="changes" aria-label="Changes since this page was opened" aria-live="polite">
      {changes.map(({ text, at: when }) => (
        <li key={text + when}>
          <time>{clock(when)}</time> {text}
        </li>
      ))}
    </ol>
  );
}

const LAG_CAUSES = {
  network: 'slow network or node',
  disk: 'slow disk',
  unresponsive: 'not responding',
};

function Lag({ lag }) {
  if (!lag) return '–';
  const amount = `${count(lag.delay_ms)} ms${lag.bytes > 0 ? `, ${bytes(lag.bytes)}` : ''}`;
  if (lag.cause === 'none') return amount;
  return <Status level="warn">{`${amount}: ${LAG_CAUSES[lag.cause] ?? lag.cause}`}</Status>;
}

function ReplicaTable({ queue, copies, mirrored, admin, act }) {
  const promote = (node) => act({ action: 'transfer', node }, `${node} is now the master.`);
  const columns = [
    { title: 'Node', cell: ({ node }) => <span class="name">{node}</span> },
    { title: 'Role', cell: ({ role }) => role },
    {
      title: 'State',
      cell: ({ state, downSince }) => (
        <Status level={LEVELS[state]}>
          {mirrored ? STATE_LABELS[state] : queue.state}
          {state === 'joining' &&
            `: ${count(queue.sync_messages)} of ${many(queue.messages, 'message')}`}
          {downSince && LEVELS[state] === 'bad' && ` since ${moment(downSince)}`}
        </Status>
      ),
    },
    ...(queue.replica_lag ? [{ title: 'Lag', cell: ({ lag }) => <Lag lag={lag} /> }] : []),
    {
      title: '',
      cell: ({ node, role, state }) =>
        admin &&
        role === 'mirror' &&
        state === 'in sync' && (
          <button type="button" class="quiet" onClick={() => promote(node)}>
            Promote to master
          </button>
        ),
    },
  ];
  return <Table label="Replicas" columns={columns} rows={copies} keyOf={({ node }) => node} />;
}

const SYNC_ACTIONS = [
  { state: 'waiting', action: 'sync', label: 'Synchronise', done: 'Synchronisation started.' },
  {
    state: 'joining',
    action: 'cancel_sync',
    label: 'Cancel synchronisation',
    done: 'Synchronisation cancelled.',
  },
];

const SyncButtons = ({ copies, act }) =>
  SYNC_ACTIONS.filter(({ state }) => copies.some((copy) => copy.state === state)).map(
    ({ action, label, done }) => (
      <button key={action} type="button" onClick={() => act({ action }, done)}>
        {label}
      </button>
    ),
  );

function AcknowledgeLoss({ queue: { vhost, name, lossy_epoch: epoch } }) {
  const acknowledge = async () => {
    await ask('POST', api`queues/${vhost}/${name}/acknowledge-loss`, { lossy_epoch: epoch });
    notify('Possible loss acknowledged.');
  };
  return (
    <DialogButton
      label="Acknowledge loss"
      title={`Acknowledge the possible loss in ${name}?`}
      submit="Acknowledge"
      onSubmit={acknowledge}
    >
      <p>
        The alert ends and the queue passes health checks again. No message is restored: check the
        nodes' set_aside and cut directories for messages to import.
      </p>
    </DialogButton>
  );
}

function Loss({ queue, admin }) {
  const { lossy_epoch: epoch, loss_acknowledged: acknowledged } = queue;
  return (
    <div>
      <p>
        <Status level={acknowledged ? 'plain' : 'bad'}>
          Confirmed messages may have been lost in epoch {epoch}
          {acknowledged && ' (acknowledged)'}.
        </Status>
      </p>
      {admin && !acknowledged && <AcknowledgeLoss key={epoch} queue={queue} />}
    </div>
  );
}

// `act(body, notice)` posts a queue action.
export function Replicas({ queue, nodes, at, admin, act }) {
  const { copies, inSync, wanted, minimum, mirrored } = copiesOf(queue, nodes);
  const { level, word } = safetyOf(queue, nodes);
  const needed = minimum > 1 ? `, ${minimum} required for publishing` : '';
  const running = mirrored ? `${inSync} of ${wanted} replicas synchronised${needed}` : word;
  const summary = queue.state === 'down' ? `down, waiting for ${awaitedBy(queue)}` : running;
  const share = queue.messages ? (queue.sync_messages ?? 0) / queue.messages : 0;
  const { epoch, node, state, lossy_epoch: lossy } = queue;
  return (
    <Section title="Replicas" actions={admin && <SyncButtons copies={copies} act={act} />}>
      <div class="ring-and-list">
        <Ring copies={copies} share={share} />
        <div>
          <p class="summary">
            <Status level={level}>{summary}</Status>
            {epoch !== undefined && (
              <span title="The epoch increases with each change of master."> (epoch {epoch})</span>
            )}
          </p>
          {lossy !== undefined && <Loss queue={queue} admin={admin} />}
          <ReplicaTable queue={queue} copies={copies} mirrored={mirrored} admin={admin} act={act} />
          {nodes && <Changes now={{ copies, epoch, node, state }} at={at} />}
        </div>
      </div>
    </Section>
  );
}
