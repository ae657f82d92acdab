import { useRef } from 'preact/hooks';

import { api, ask, usePoll } from './lib/api.js';
import { Bind, BindingTable } from './bindings.jsx';
import { DelayedMessages } from './delayed_messages.jsx';
import { argumentsOf } from './lib/forms.js';
import { Listing } from './listing.jsx';
import { Publish } from './publish.jsx';
import { VhostSelect } from './queues.jsx';
import { go, href } from './lib/route.js';
import {
  Area,
  Arguments,
  Check,
  DialogButton,
  Facts,
  PollState,
  Field,
  notify,
  Select,
} from './ui.jsx';
import { count, delayQueue, exchangeKey, exchangeName, rate } from './lib/words.js';

function Add({ vhost, done }) {
  const { data: overview } = usePoll('overview?columns=exchange_types', 600);
  const submit = async (form) => {
    await ask('PUT', api`exchanges/${form.get('vhost')}/${form.get('name')}`, {
      type: form.get('type'),
      durable: form.has('durable'),
      internal: form.has('internal'),
      arguments: argumentsOf(form.get('arguments')),
    });
    notify(`Exchange ${form.get('name')} added.`);
    done();
  };
  return (
    <DialogButton label="Add an exchange" submit="Add" onSubmit={submit}>
      <Field label="Name" name="name" required autofocus />
      <VhostSelect initial={vhost} />
      <Select
        label="Type"
        name="type"
        options={(overview?.exchange_types ?? []).map(({ name }) => name)}
      />
      <Check label="Durable (survives a restart)" name="durable" defaultChecked />
      <Check label="Internal (clients cannot publish to it)" name="internal" />
      <Area
        label="Arguments"
        name="arguments"
        hint="One per line, e.g. alternate-exchange: unrouted"
      />
    </DialogButton>
  );
}

export function Exchanges({ query }) {
  const reload = useRef();
  const columns = [
    {
      title: 'Name',
      sort: 'name',
      cell: ({ vhost, name }) => (
        <a class="name" href={href(['exchanges', vhost, exchangeKey(name)])}>
          {exchangeName(name)}
          {vhost !== '/' && <small> in {vhost}</small>}
        </a>
      ),
    },
    { title: 'Type', sort: 'type', cell: ({ type }) => type },
    { title: 'Durable', cell: ({ durable }) => (durable ? 'yes' : 'no') },
    { title: 'Policy', cell: ({ policy }) => policy || '–' },
    {
      title: 'Delayed',
      sort: 'messages_delayed',
      number: true,
      cell: ({ messages_delayed: delayed }) => count(delayed),
    },
    {
      title: 'Message rate in',
      sort: 'message_stats.publish_in_details.rate',
      number: true,
      cell: ({ message_stats: stats }) => rate(stats?.publish_in_details?.rate),
    },
    {
      title: 'Message rate out',
      sort: 'message_stats.publish_out_details.rate',
      number: true,
      cell: ({ message_stats: stats }) => rate(stats?.publish_out_details?.rate),
    },
  ];
  return (
    <Listing
      place="exchanges"
      title="Exchanges"
      query={query}
      columns={columns}
      byVhost
      keyOf={({ vhost, name }) => `${vhost}\n${name}`}
      empty="No exchanges."
      reloadRef={reload}
      actions={<Add vhost={query.vhost} done={() => reload.current()} />}
    />
  );
}

export function Exchange({ names: [vhost, key] }) {
  const path = api`exchanges/${vhost}/${key}`;
  const poll = usePoll(path);
  const { data: exchange } = poll;
  if (poll.error?.status === 404)
    return (
      <>
        <h1>{key}</h1>
        <p>Exchange not found in virtual host {vhost}.</p>
      </>
    );
  if (!exchange) return <PollState poll={poll} />;
  const predeclared = exchange.name === '' || exchange.name.startsWith('amq.');
  const remove = async () => {
    await ask('DELETE', path);
    go(['exchanges']);
  };
  return (
    <>
      <div class="title">
        <h1>
          <small>Exchange{vhost !== '/' && ` in ${vhost}`}</small> {exchangeName(exchange.name)}
        </h1>
        {!predeclared && (
          <DialogButton label="Delete" danger title={`Delete ${exchange.name}?`} onSubmit={remove}>
            <p>Its bindings will be deleted. Channels that publish to it will be closed.</p>
            {exchange.type === 'x-delayed-message' && (
              <p>The messages that it is delaying will be deleted too.</p>
            )}
          </DialogButton>
        )}
      </div>
      <PollState poll={poll} />
      <Facts
        of={[
          ['Type', exchange.type],
          ['Durable', exchange.durable ? 'yes' : 'no'],
          ['Auto-delete', exchange.auto_delete && 'yes'],
          ['Internal', exchange.internal && 'yes'],
          ['Policy', exchange.policy],
          ['Arguments', <Arguments of={exchange.arguments} />],
          [
            'Messages delayed',
            exchange.type === 'x-delayed-message' && (
              <a href={href(['queues', vhost, delayQueue(exchange.name)])}>
                {count(exchange.messages_delayed)}
              </a>
            ),
          ],
        ]}
      />
      <BindingTable
        title="Bindings from this exchange"
        path={`${path}/bindings/source`}
        end="destination"
        empty="No bindings. Messages published to this exchange are unroutable."
        actions={
          exchange.name !== '' &&
          ((done) => <Bind vhost={vhost} exchange={exchange.name} done={done} />)
        }
      />
      {exchange.name !== '' && (
        <BindingTable
          title="Bindings to this exchange"
          path={`${path}/bindings/destination`}
          end="source"
          empty="No bindings."
        />
      )}
      {exchange.type === 'x-delayed-message' && <DelayedMessages key={path} path={path} />}
      <Publish vhost={vhost} exchange={exchange.name} />
    </>
  );
}
