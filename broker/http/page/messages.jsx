// The form that gets messages from a queue.
import { useState } from 'preact/hooks';

import { api, ask } from './lib/api.js';
import { Message } from './message.jsx';
import { Field, InlineForm, Section, Select } from './ui.jsx';
import { many } from './lib/words.js';

const ACK_MODES = [
  ['ack_requeue_true', 'Nack message, requeue true'],
  ['ack_requeue_false', 'Automatic ack (removes the message)'],
  ['reject_requeue_true', 'Reject, requeue true'],
  ['reject_requeue_false', 'Reject, requeue false (dead-letters or drops it)'],
];
const ENCODINGS = [
  ['auto', 'Auto: string or Base64'],
  ['base64', 'Base64'],
];
const SHOWN_BYTES = 50000;

export function Get({ vhost, queue }) {
  const [messages, setMessages] = useState(null);
  const get = async (form) =>
    setMessages(
      await ask('POST', api`queues/${vhost}/${queue}/get`, {
        count: Number(form.get('count')),
        ackmode: form.get('mode'),
        encoding: form.get('encoding'),
        truncate: SHOWN_BYTES,
      }),
    );
  return (
    <Section title="Get messages">
      <InlineForm submit="Get messages" onSubmit={get}>
        <Select
          label="Ack mode"
          name="mode"
          options={ACK_MODES}
          hint="Requeued messages are marked as redelivered."
        />
        <Select label="Encoding" name="encoding" options={ENCODINGS} />
        <Field label="Messages" name="count" type="number" min="1" max="100" defaultValue="1" />
      </InlineForm>
      <div role="status">
        {messages && (
          <>
            <p>
              {messages.length === 0
                ? 'The queue has no ready messages.'
                : `${many(messages.at(-1).message_count, 'message')} remaining in the queue.`}
            </p>
            <ol class="messages">
              {messages.map((message, i) => (
                <Message key={i} number={i + 1} message={message} shownBytes={SHOWN_BYTES} />
              ))}
            </ol>
          </>
        )}
      </div>
    </Section>
  );
}
