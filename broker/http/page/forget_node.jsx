// The dialog that removes a node from the cluster. It names the queues that lose messages with it.
import { api, ask, usePoll } from './lib/api.js';
import { Check, DialogButton, notify, PollState, Status, Table } from './ui.jsx';
import { many } from './lib/words.js';

const LISTED = 100;

const CONSEQUENCES = {
  deleted: 'Deleted with its messages',
  needs_promotion: 'Down until an incomplete replica is promoted',
  promotes_unsynchronised: 'Promote a replica or delete the queue first',
};

const COLUMNS = [
  { title: 'Queue', cell: ({ name }) => <span class="name">{name}</span> },
  { title: 'Virtual host', cell: ({ vhost }) => vhost },
  { title: 'Mirrored', cell: ({ mirrored }) => (mirrored ? 'yes' : 'no') },
  { title: 'Consequence', cell: ({ consequence }) => CONSEQUENCES[consequence] },
];

function Consequences({ node }) {
  const poll = usePoll(api`nodes/${node.name}/removal`);
  if (!poll.data) return <PollState poll={poll} />;
  const { queues, needs_force: needsForce, unfinished_decommission: unfinished } = poll.data;
  const mirrored = queues.filter((queue) => queue.mirrored);
  const rows = [...mirrored, ...queues.filter((queue) => !queue.mirrored)];
  return (
    <>
      {unfinished && (
        <p>
          <Status level="warn">The decommission of this node has not finished.</Status>
        </p>
      )}
      <Table
        label="Queues that lose messages"
        columns={COLUMNS}
        rows={rows.slice(0, LISTED)}
        keyOf={({ vhost, name }) => `${vhost}\n${name}`}
        empty="No queue loses messages."
      />
      {rows.length > LISTED && <p>And {many(rows.length - LISTED, 'more queue')}.</p>}
      {needsForce && (
        <Check
          label={`Accept the loss of messages in ${many(mirrored.length, 'mirrored queue')}`}
          name="force"
          required
        />
      )}
    </>
  );
}

export function ForgetNode({ node, done }) {
  const forget = async (form) => {
    await ask('DELETE', api`nodes/${node.name}` + (form.has('force') ? '?force=true' : ''));
    notify(`${node.name} was removed from the cluster.`);
    done();
  };
  return (
    <DialogButton label="Forget node" danger title={`Forget ${node.name}?`} onSubmit={forget}>
      <p>
        Do this only if the node will never return. A repaired node rejoins the cluster
        automatically.
      </p>
      <Consequences node={node} />
    </DialogButton>
  );
}
