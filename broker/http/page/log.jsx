// The last lines of the log of the node that serves the page.
import { usePoll } from './lib/api.js';
import { goInstead } from './lib/route.js';
import { PollState } from './ui.jsx';
import './styles/log.css';

const LINES = 500;

export function Log({ query: { text = '' } }) {
  const poll = usePoll(`app/log?count=${LINES}`);
  const lines = poll.data?.lines.filter((line) => line.toLowerCase().includes(text.toLowerCase()));
  return (
    <>
      <h1>Log</h1>
      <p>The last {LINES} lines of the connected node, the newest first.</p>
      <div class="filter" role="search">
        <input
          type="search"
          aria-label="Filter lines"
          placeholder="Filter lines"
          defaultValue={text}
          onInput={(event) => goInstead(['log'], { text: event.target.value })}
        />
      </div>
      <PollState poll={poll} />
      {lines?.length === 0 && <p class="empty">No lines.</p>}
      <ol class="log" aria-label="Log lines">
        {lines?.reverse().map((line, place) => (
          <li key={place}>{line}</li>
        ))}
      </ol>
    </>
  );
}
