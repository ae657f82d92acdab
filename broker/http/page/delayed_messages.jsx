// Lists and cancels the messages that an exchange is delaying.
import { useState } from 'preact/hooks';

import { ask } from './lib/api.js';
import { DialogButton, Field, InlineForm, notify, Section, Table } from './ui.jsx';
import { bytes, dateTime } from './lib/words.js';

const PAGE_SIZE = 20;

function Cancel({ path, message, done }) {
  const cancel = async () => {
    const { cancelled } = await ask('POST', `${path}/delayed/cancel`, { ids: [message.id] });
    if (cancelled.length > 0) notify('The delayed message was cancelled.');
    else notify('The message is already due or cancelled.', 'bad');
    done();
  };
  return (
    <DialogButton
      label="Cancel message"
      danger
      quiet
      title={`Cancel message ${message.message_id ?? message.id}?`}
      onSubmit={cancel}
    >
      <p>It will be removed and never delivered.</p>
    </DialogButton>
  );
}

export function DelayedMessages({ path }) {
  const [shown, setShown] = useState(null);
  const show = async (messageId, after) => {
    const query = new URLSearchParams({ count: PAGE_SIZE });
    if (messageId) query.set('message_id', messageId);
    if (after) query.set('after', after);
    setShown({ messageId, after, ...(await ask('GET', `${path}/delayed?${query}`)) });
  };
  const turnTo = (after) =>
    show(shown.messageId, after).catch((error) => notify(error.message, 'bad'));
  const columns = [
    { title: 'Message id', cell: (one) => <span class="name">{one.message_id ?? '–'}</span> },
    { title: 'Routing key', cell: (one) => one.routing_key },
    { title: 'Due', cell: (one) => dateTime(one.due_at) },
    { title: 'Size', number: true, cell: (one) => bytes(one.payload_bytes) },
    {
      title: 'Actions',
      cell: (one) => <Cancel path={path} message={one} done={() => turnTo(shown.after)} />,
    },
  ];
  return (
    <Section title="Delayed messages">
      <InlineForm submit="List" onSubmit={(form) => show(form.get('message_id'))}>
        <Field label="With message id" name="message_id" hint="Empty: all, oldest first" />
      </InlineForm>
      {shown && (
        <Table
          label="Delayed messages"
          columns={columns}
          rows={shown.messages}
          keyOf={(one) => one.id}
          empty={shown.next ? 'None found so far.' : 'No delayed messages.'}
        />
      )}
      {shown?.next && (
        <button type="button" onClick={() => turnTo(shown.next)}>
          Next
        </button>
      )}
    </Section>
  );
}
