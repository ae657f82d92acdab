// What only a stream has: its offsets, the names that it tracks, and its retention.
import { api, usePoll } from './lib/api.js';
import { Facts, PollState, Section, Table } from './ui.jsx';
import { bytes, count } from './lib/words.js';

const NAMES_SHOWN = 100;

export const isStream = (queue) => queue.type === 'stream';

// A policy overrides the argument.
function retentionOf(queue) {
  const setting = (key) => queue.effective_policy_definition?.[key] ?? queue.arguments[`x-${key}`];
  const size = setting('max-length-bytes');
  const limits = [setting('max-age'), size !== undefined && bytes(size)].filter(Boolean);
  return limits.join(' or ') || 'unlimited';
}

export function Offsets({ queue }) {
  const { first_offset: first, next_offset: next, evicted_names: evicted } = queue;
  if (next === undefined) return null;
  return (
    <Section title="Stream">
      <Facts
        of={[
          ['First offset', first < next && count(first)],
          ['Last offset', first < next && count(next - 1)],
          ['Next offset', count(next)],
          ['Size on each replica', bytes(queue.disk_bytes)],
          ['Segments', count(queue.segments)],
          ['Retention', retentionOf(queue)],
          ['Largest consumer lag', queue.consumers > 0 && count(queue.max_offset_lag)],
          ['Names dropped for room', evicted > 0 && count(evicted)],
        ]}
      />
    </Section>
  );
}

function Names({ title, values, columns }) {
  const all = Object.entries(values);
  return (
    <Section title={title}>
      <Table
        label={title}
        columns={[{ title: 'Name', cell: ([name]) => <code>{name}</code> }, ...columns]}
        rows={all.slice(0, NAMES_SHOWN)}
        keyOf={([name]) => name}
        empty="None."
      />
      {all.length > NAMES_SHOWN && (
        <small>
          {NAMES_SHOWN} of {count(all.length)} are shown; list_stream_tracking lists all.
        </small>
      )}
    </Section>
  );
}

export function Tracking({ queue: { vhost, name, next_offset: next } }) {
  const poll = usePoll(next !== undefined && api`stream/${vhost}/${name}/tracking`);
  if (next === undefined) return null;
  if (!poll.data) return <PollState poll={poll} />;
  const number = (title, of) => ({ title, number: true, cell: ([, value]) => count(of(value)) });
  const same = (value) => value;
  const behind = (offset) => Math.max(0, next - 1 - offset);
  return (
    <>
      <Names
        title="Stored offsets"
        values={poll.data.offsets}
        columns={[number('Offset', same), number('Behind', behind)]}
      />
      <Names
        title="Named publishers"
        values={poll.data.writers}
        columns={[number('Last publishing id', same)]}
      />
    </>
  );
}
