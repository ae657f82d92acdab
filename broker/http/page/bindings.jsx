// Bindings of a queue or an exchange: a table, a form, and taking them away.
import { api, ask, usePoll } from './lib/api.js';
import { argumentsOf } from './lib/forms.js';
import { href } from './lib/route.js';
import { Area, Arguments, DialogButton, Field, notify, Section, Select, Table } from './ui.jsx';
import { exchangeKey, exchangeName } from './lib/words.js';

const pathOf = ({ vhost, source, destination, destination_type: type }) =>
  api`bindings/${vhost}/e/${exchangeKey(source)}/${type[0]}/${destination}`;

const End = ({ vhost, name, type }) => (
  <a href={href([`${type}s`, vhost, type === 'queue' ? name : exchangeKey(name)])}>
    {type === 'queue' ? name : exchangeName(name)}
  </a>
);

function Unbind({ binding, done }) {
  const remove = async () => {
    await ask('DELETE', `${pathOf(binding)}${api`/${binding.properties_key}`}`);
    notify('Binding removed.');
    done();
  };
  return (
    <DialogButton
      label="Unbind"
      danger
      quiet
      title="Remove this binding?"
      submit="Unbind"
      onSubmit={remove}
    >
      <p>
        The binding from {exchangeName(binding.source)} to {binding.destination} with routing
        key <code>{binding.routing_key || '""'}</code> will be removed.
      </p>
    </DialogButton>
  );
}

// `ends`: what stands in the first column, 'source' or 'destination'.
export function BindingTable({ title, path, end, actions, empty }) {
  const { data, reload } = usePoll(path);
  if (!data) return null;
  const from = end === 'source';
  const columns = [
    {
      title: from ? 'From exchange' : 'To',
      cell: (binding) => (
        <End
          vhost={binding.vhost}
          name={binding[end]}
          type={from ? 'exchange' : binding.destination_type}
        />
      ),
    },
    { title: 'Routing key', cell: ({ routing_key: key }) => <code>{key || '""'}</code> },
    { title: 'Arguments', cell: ({ arguments: given }) => <Arguments of={given} /> },
    {
      title: '',
      cell: (binding) => binding.source !== '' && <Unbind binding={binding} done={reload} />,
    },
  ];
  return (
    <Section title={title} actions={actions && actions(reload)}>
      <Table
        label={title}
        columns={columns}
        rows={data}
        empty={empty}
        keyOf={(one) =>
          [one.source, one.destination_type, one.destination, one.properties_key].join('\n')
        }
      />
    </Section>
  );
}

// From `exchange` to what one names, or from an exchange that one names to `queue`.
export function Bind({ vhost, exchange, queue, done }) {
  const submit = async (form) => {
    const type = queue === undefined ? form.get('type') : 'queue';
    await ask(
      'POST',
      pathOf({
        vhost,
        source: exchange ?? form.get('other'),
        destination: queue ?? form.get('other'),
        destination_type: type,
      }),
      { routing_key: form.get('key'), arguments: argumentsOf(form.get('arguments')) },
    );
    notify('Binding added.');
    done();
  };
  return (
    <DialogButton label="Add a binding" submit="Bind" onSubmit={submit}>
      {queue === undefined && (
        <Select label="Destination type" name="type" options={['queue', 'exchange']} />
      )}
      <Field
        label={queue === undefined ? 'Destination name' : 'From exchange'}
        name="other"
        required
        autofocus
      />
      <Field label="Routing key" name="key" />
      <Area label="Arguments" name="arguments" hint="One per line, e.g. x-match: any" />
    </DialogButton>
  );
}
