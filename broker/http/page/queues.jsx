import { useRef, useState } from 'preact/hooks';

import { api, ask, useNodes, usePoll } from './lib/api.js';
import { attentionOf } from './lib/attention.js';
import { COPY_FIELDS, copiesOf, safetyOf } from './lib/copies.js';
import { Features } from './features.jsx';
import { argumentsOf, TYPES_HINT } from './lib/forms.js';
import { Listing } from './listing.jsx';
import { argumentFields, hasSettings, SettingFields, valuesIn } from './settings.jsx';
import { Area, Check, DialogButton, Field, notify, Select, Status } from './ui.jsx';
import { QueueLink } from './usage.jsx';
import { bytes, count, nodeName, rate } from './lib/words.js';
import './styles/queues.css';

const FIELDS = [
  ...COPY_FIELDS,
  'messages',
  'messages_ready',
  'messages_unacknowledged',
  'message_bytes',
  'consumers',
  'message_stats',
  'durable',
  'auto_delete',
  'exclusive',
  'paused',
  'policy',
  'operator_policy',
].join(',');

export function VhostSelect({ initial }) {
  const { data } = usePoll('vhosts?columns=name&disable_stats=true', 60);
  const offered = initial || '/';
  return (
    <Select
      label="Virtual host"
      name="vhost"
      options={data?.map(({ name }) => name) ?? [offered]}
      defaultValue={offered}
    />
  );
}

const TYPES = [
  ['classic', 'Classic (mirrored by policy)'],
  ['quorum', 'Quorum (replicated)'],
  ['stream', 'Stream (replicated log)'],
];

function TypeFields() {
  const [type, setType] = useState('classic');
  return (
    <>
      <Select label="Type" name="type" options={TYPES} onChange={(e) => setType(e.target.value)} />
      {type !== 'stream' && (
        <>
          <Check label="Durable (survives a restart)" name="durable" defaultChecked />
          <Check label="Auto-delete (when its last consumer is cancelled)" name="auto_delete" />
        </>
      )}
      <SettingFields fields={argumentFields('add', type)} />
    </>
  );
}

function Add({ vhost, done }) {
  const submit = async (form) => {
    const type = form.get('type');
    await ask('PUT', api`queues/${form.get('vhost')}/${form.get('name')}`, {
      durable: type === 'stream' || form.has('durable'),
      auto_delete: form.has('auto_delete'),
      arguments: {
        ...argumentsOf(form.get('arguments')),
        ...valuesIn(form, argumentFields('add', type)),
        ...(type !== 'classic' && { 'x-queue-type': type }),
      },
    });
    notify(`Queue ${form.get('name')} added.`);
    done();
  };
  return (
    <DialogButton label="Add a queue" submit="Add" disabled={!hasSettings()} onSubmit={submit}>
      <Field label="Name" name="name" required autofocus />
      <VhostSelect initial={vhost} />
      <TypeFields />
      <Area label="Arguments" name="arguments" hint={TYPES_HINT} />
    </DialogButton>
  );
}

function Health({ queue, nodes }) {
  const { level, word, kind } = safetyOf(queue, nodes);
  const { inSync, wanted } = copiesOf(queue, nodes);
  if (kind === 'single' || kind === 'down') return <Status level={level}>{word}</Status>;
  return (
    <span title={`${inSync} of ${wanted} replicas synchronised`}>
      <Status level={level}>
        {inSync} of {wanted}
      </Status>
      {kind !== 'safe' && <small class="problem">{word}</small>}
    </span>
  );
}

function Name({ queue, flow }) {
  const attention = attentionOf(queue, flow);
  return (
    <>
      <QueueLink vhost={queue.vhost} name={queue.name} />
      {attention && (
        <small class="problem attention" title={attention.summary}>
          <Status level={attention.level}>{attention.label}</Status>
        </small>
      )}
    </>
  );
}

const columnsOf = (nodes, flow) => [
  { title: 'Name', sort: 'name', cell: (queue) => <Name queue={queue} flow={flow} /> },
  { title: 'Type', sort: 'type', cell: ({ type }) => type },
  { title: 'Features', cell: (queue) => <Features queue={queue} /> },
  {
    title: 'Policy',
    sort: 'policy',
    cell: (queue) => [queue.policy, queue.operator_policy].filter(Boolean).join(', ') || '–',
  },
  { title: 'Replicas', sort: 'state', cell: (queue) => <Health queue={queue} nodes={nodes} /> },
  {
    title: 'Node',
    sort: 'node',
    cell: ({ node }) => <span title={node}>{nodeName(node)}</span>,
  },
  {
    title: 'Ready',
    sort: 'messages_ready',
    number: true,
    cell: (queue) => count(queue.messages_ready),
  },
  {
    title: 'Unacked',
    sort: 'messages_unacknowledged',
    number: true,
    cell: (queue) => count(queue.messages_unacknowledged),
  },
  {
    title: 'Size',
    sort: 'message_bytes',
    number: true,
    cell: (queue) => bytes(queue.message_bytes),
  },
  {
    title: 'Incoming',
    sort: 'message_stats.publish_details.rate',
    number: true,
    cell: ({ message_stats: stats }) => rate(stats?.publish_details?.rate),
  },
  {
    title: 'Deliver / get',
    sort: 'message_stats.deliver_get_details.rate',
    number: true,
    cell: ({ message_stats: stats }) => rate(stats?.deliver_get_details?.rate),
  },
  {
    title: 'Ack',
    sort: 'message_stats.ack_details.rate',
    number: true,
    cell: ({ message_stats: stats }) => rate(stats?.ack_details?.rate),
  },
  {
    title: 'Consumers',
    sort: 'consumers',
    number: true,
    cell: ({ consumers }) => count(consumers),
  },
];

export function Queues({ me, query }) {
  const { data: nodes } = useNodes(me);
  const flow = usePoll(query.vhost ? api`flow-problems/${query.vhost}` : 'flow-problems');
  const reload = useRef();
  return (
    <Listing
      place="queues"
      title="Queues"
      query={query}
      fields={FIELDS}
      columns={columnsOf(nodes, flow.error ? undefined : flow.data)}
      byVhost
      keyOf={({ vhost, name }) => `${vhost}\n${name}`}
      empty="No queues."
      reloadRef={reload}
      actions={<Add vhost={query.vhost} done={() => reload.current()} />}
    />
  );
}
