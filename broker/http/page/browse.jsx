// Pages through the ready messages of a queue without changing them.
import { useState } from 'preact/hooks';

import { api, ask } from './lib/api.js';
import { Message } from './message.jsx';
import { Section } from './ui.jsx';
import { count } from './lib/words.js';

const PAGE_SIZE = 10;
const SHOWN_BYTES = 50000;
const FIRST_PAGE = { after: '0', before: 0 };

export function Browse({ vhost, queue }) {
  // `trail` has the start of each page up to the one that is shown.
  const [shown, setShown] = useState(null);
  const [failure, setFailure] = useState('');
  const show = async (trail) => {
    const path = api`queues/${vhost}/${queue}/messages`;
    const query = `after=${trail.at(-1).after}&count=${PAGE_SIZE}&truncate=${SHOWN_BYTES}`;
    try {
      setShown({ trail, page: await ask('GET', `${path}?${query}`) });
      setFailure('');
    } catch (error) {
      setFailure(error.message);
    }
  };
  const button = (
    <button type="button" onClick={() => show([FIRST_PAGE])}>
      {shown ? 'Reload from the start' : 'Browse'}
    </button>
  );
  return (
    <Section title="Browse messages" actions={button}>
      <p class="failure" role="alert">
        {failure}
      </p>
      {shown ? (
        <BrowsedPage {...shown} show={show} />
      ) : (
        <p class="empty">Shows ready messages in delivery order, without changing them.</p>
      )}
    </Section>
  );
}

function BrowsedPage({ trail, page: { messages, next, messages_ready: ready }, show }) {
  const { before } = trail.at(-1);
  const last = before + messages.length;
  return (
    <>
      <div class="pager">
        <span role="status">
          {messages.length === 0
            ? 'No ready messages.'
            : `Messages ${count(before + 1)} to ${count(last)} of ${count(ready)} ready`}
        </span>
        <nav aria-label="Message pages">
          <button
            type="button"
            disabled={trail.length === 1}
            onClick={() => show(trail.slice(0, -1))}
          >
            Previous
          </button>
          <button
            type="button"
            disabled={next === null}
            onClick={() => show([...trail, { after: next, before: last }])}
          >
            Next
          </button>
        </nav>
      </div>
      <div>
        {messages.map((message, i) => (
          <details class="browsed" key={message.position}>
            <summary>
              <span class="name">{count(before + i + 1)}</span>
              <span>{message.routing_key}</span>
              <code>{message.payload.slice(0, 200)}</code>
            </summary>
            <ol>
              <Message number={before + i + 1} message={message} shownBytes={SHOWN_BYTES} />
            </ol>
          </details>
        ))}
      </div>
    </>
  );
}
