// Taking everything that is declared with one, and bringing it back. Files go as they are:
// JavaScript would round the 64-bit numbers of arguments.
import { api, send, usePoll } from './lib/api.js';
import { Field, InlineForm, notify, Section, Select } from './ui.jsx';
import { many } from './lib/words.js';

const pathOf = (vhost) => (vhost ? api`definitions/${vhost}` : 'definitions');

const KINDS = [
  ['queues', 'queue'],
  ['exchanges', 'exchange'],
  ['bindings', 'binding'],
  ['policies', 'policy', 'policies'],
  ['users', 'user'],
  ['vhosts', 'virtual host'],
];

function save(file, vhost) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(file);
  const date = new Date().toISOString().slice(0, 10);
  link.download = `ringtail-${vhost ? `${vhost.replace(/\W+/g, '_')}-` : ''}${date}.json`;
  link.click();
  URL.revokeObjectURL(link.href);
}

function Form({ title, text, submit, vhosts, work, children }) {
  const options = [['', 'All'], ...(vhosts ?? []).map(({ name }) => name)];
  return (
    <Section title={title}>
      <p>{text}</p>
      <InlineForm submit={submit} onSubmit={work}>
        {children}
        <Select label="Virtual host" name="vhost" options={options} />
      </InlineForm>
    </Section>
  );
}

export function Definitions() {
  const { data: vhosts } = usePoll('vhosts?columns=name&disable_stats=true', 60);
  const download = async (form) =>
    save(await (await send('GET', pathOf(form.get('vhost')))).blob(), form.get('vhost'));
  const upload = async (form) => {
    const text = await form.get('file').text();
    let definitions;
    try {
      definitions = JSON.parse(text);
    } catch {
      throw new Error('The file is not valid JSON.');
    }
    const answer = await send('POST', pathOf(form.get('vhost')), text);
    const warning = answer.headers.get('X-Warning');
    if (warning) throw new Error(`Imported, with warnings: ${warning}`);
    const found = KINDS.filter(([key]) => definitions[key]?.length > 0).map(([key, ...words]) =>
      many(definitions[key].length, ...words),
    );
    notify(`Imported: ${found.join(', ') || 'nothing'}.`);
  };
  return (
    <>
      <h1>Definitions</h1>
      <div class="halves">
        <Form
          title="Export definitions"
          submit="Download definitions"
          vhosts={vhosts}
          work={download}
          text="Saves the definitions as JSON in RabbitMQ's format. Messages are not included."
        />
        <Form
          title="Import definitions"
          submit="Upload definitions"
          vhosts={vhosts}
          work={upload}
          text="Merges a file exported from Ringtail or RabbitMQ. Nothing is deleted."
        >
          <Field label="Definitions file" name="file" type="file" accept=".json" required />
        </Form>
      </div>
    </>
  );
}
