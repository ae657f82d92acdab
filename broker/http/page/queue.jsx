// One queue: where its copies are, what is in it, and what can be done to it.
import { useEffect, useState } from 'preact/hooks';

import { api, ask, isAdministrator, useNodes, usePoll } from './lib/api.js';
import { Bind, BindingTable } from './bindings.jsx';
import { Browse } from './browse.jsx';
import { Consumers } from './consumers.jsx';
import { Explanation } from './explanation.jsx';
import { MessageCharts } from './message_charts.jsx';
import { Get } from './messages.jsx';
import { Moves } from './moves.jsx';
import { Publish } from './publish.jsx';
import { EditArguments, FormerArguments } from './queue_arguments.jsx';
import { featureFacts, PauseButton } from './queue_features.jsx';
import { Replicas } from './replicas.jsx';
import { go, href } from './lib/route.js';
import { isStream, Offsets, Tracking } from './stream.jsx';
import { Arguments, DialogButton, Facts, PollState, notify, Section } from './ui.jsx';
import { bytes, count, dateTime, many } from './lib/words.js';

const CAPACITY_READINGS = 20;
const RESTORABLE =
  'Persistent messages can be restored only while they are listed under Deleted queues.';
const CONFIRM_MODES = { all: 'all synchronised replicas', majority: 'a majority of the replicas' };

// The API reports 0 or 1 for the present moment. The mean of recent polls estimates the share of
// time in which the queue could deliver immediately, which is what RabbitMQ shows.
function ConsumerCapacity({ queue, at }) {
  const [readings, setReadings] = useState([queue.consumer_capacity]);
  useEffect(() => {
    setReadings((last) => [...last, queue.consumer_capacity].slice(-CAPACITY_READINGS));
  }, [at]);
  const mean = readings.reduce((sum, one) => sum + one, 0) / readings.length;
  return (
    <span title="Share of recent readings at which consumers could take a new message at once.">
      {Math.round(100 * mean)}%
    </span>
  );
}

function Details({ vhost, queue, at, actions }) {
  const { delayed_exchange: delays, former_arguments: former, idle_since: idle, policy } = queue;
  const measured = queue.consumer_capacity !== undefined && !isStream(queue);
  return (
    <Section title="Details" actions={actions}>
      <Facts
        of={[
          ['Messages', count(queue.messages)],
          ['Message bytes', !isStream(queue) && bytes(queue.message_bytes)],
          ['Waiting dead letters', queue.messages_dlx > 0 && count(queue.messages_dlx)],
          ...featureFacts(queue),
          ['Consumers', count(queue.consumers)],
          ['Consumer capacity', measured && <ConsumerCapacity queue={queue} at={at} />],
          ['Type', queue.type],
          ['Confirms wait for', CONFIRM_MODES[queue.confirm_mode]],
          ['Delayed exchange', delays && <a href={href(['exchanges', vhost, delays])}>{delays}</a>],
          ['Durable', queue.durable ? 'yes' : 'no'],
          ['Auto-delete', queue.auto_delete && 'yes'],
          ['Exclusive', queue.exclusive && 'yes'],
          ['Arguments', <Arguments of={queue.arguments} />],
          ['Former arguments (still accepted)', former && <FormerArguments sets={former} />],
          ['Policy', policy && <a href="#/policies">{policy}</a>],
          ['Operator policy', queue.operator_policy],
          [
            'Effective policy definition',
            (policy || queue.operator_policy) && (
              <Arguments of={queue.effective_policy_definition} />
            ),
          ],
          ['Idle since', idle && dateTime(idle)],
        ]}
      />
    </Section>
  );
}

function Remove({ queue, path, reload }) {
  const content =
    queue.messages === undefined ? 'all its messages' : many(queue.messages, 'message');
  const { messages_ready: ready } = queue;
  const purged = ready === undefined ? 'All ready messages' : many(ready, 'ready message');
  const purge = async () => {
    await ask('DELETE', `${path}/contents`);
    notify('Queue purged.');
    reload();
  };
  const remove = async () => {
    await ask('DELETE', path);
    go(['queues']);
  };
  return (
    <div class="buttons">
      {!isStream(queue) && !queue.internal && !queue.exclusive && (
        <PauseButton queue={queue} path={path} reload={reload} />
      )}
      {!isStream(queue) && (
        <DialogButton label="Purge" danger title={`Purge ${queue.name}?`} onSubmit={purge}>
          <p>{purged} will be deleted permanently.</p>
        </DialogButton>
      )}
      {queue.delayed_exchange === undefined && (
        <DialogButton label="Delete" danger title={`Delete ${queue.name}?`} onSubmit={remove}>
          <p>
            The queue, its bindings and {content} will be deleted.{' '}
            {isStream(queue)
              ? 'A deleted stream cannot be restored.'
              : RESTORABLE}
            {queue.consumers > 0 && ` ${many(queue.consumers, 'consumer')} will be cancelled.`}
          </p>
        </DialogButton>
      )}
    </div>
  );
}

// What clients do with a queue; they have no business with one that delays.
function Use({ vhost, queue, path }) {
  const { consumers } = queue;
  return (
    <>
      <Consumers
        rows={queue.consumer_details ?? []}
        link="channel"
        empty={consumers > 0 ? `${many(consumers, 'consumer')} on other nodes.` : 'No consumers.'}
      />
      {isStream(queue) && <Tracking queue={queue} />}
      <BindingTable
        title="Bindings"
        path={`${path}/bindings`}
        end="source"
        empty="No bindings."
        actions={(done) => <Bind vhost={vhost} queue={queue.name} done={done} />}
      />
      {!queue.exclusive && (
        <>
          <Browse vhost={vhost} queue={queue.name} />
          {!isStream(queue) && <Moves vhost={vhost} queue={queue} path={path} />}
        </>
      )}
      <Publish vhost={vhost} queue={queue.name} />
      {!isStream(queue) && <Get vhost={vhost} queue={queue.name} />}
    </>
  );
}

export function Queue({ me, names: [vhost, name] }) {
  const path = api`queues/${vhost}/${name}`;
  const poll = usePoll(path, 0.7);
  const { data: nodes } = useNodes(me, 2);
  const { data: queue, at, reload } = poll;
  const act = async (body, done) => {
    try {
      await ask('POST', `${path}/actions`, body);
      notify(done);
    } catch (error) {
      notify(error.message, 'bad');
    }
    reload();
  };
  if (poll.error?.status === 404)
    return (
      <>
        <h1>{name}</h1>
        <p>Queue not found in virtual host {vhost}.</p>
      </>
    );
  if (!queue) return <PollState poll={poll} />;
  const { delayed_exchange: delays } = queue;
  const edit = delays === undefined && !queue.exclusive && (
    <EditArguments queue={queue} path={path} reload={reload} />
  );
  return (
    <>
      <div class="title">
        <h1>
          <small>
            {isStream(queue) ? 'Stream' : 'Queue'}
            {vhost !== '/' && ` in ${vhost}`}
          </small>{' '}
          {name}
        </h1>
        <Remove queue={queue} path={path} reload={reload} />
      </div>
      <PollState poll={poll} />
      <Explanation path={path} />
      <Replicas queue={queue} nodes={nodes} at={at} admin={isAdministrator(me)} act={act} />
      {queue.messages !== undefined && (
        <MessageCharts
          title="Messages"
          user={me.name}
          path={path}
          sampled
          maxSeconds={3600}
          totals={queue}
          stats={queue.message_stats}
        />
      )}
      {isStream(queue) && <Offsets queue={queue} />}
      <Details vhost={vhost} queue={queue} at={at} actions={edit} />
      {delays === undefined && <Use vhost={vhost} queue={queue} path={path} />}
    </>
  );
}
