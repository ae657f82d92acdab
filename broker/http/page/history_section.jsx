// What all groups of charts share: the choice of a time range, and the list of missing samples.
import { useState } from 'preact/hooks';

import { RANGES } from './lib/history.js';
import { Section, Select } from './ui.jsx';
import { clock, dateTime } from './lib/words.js';

export const POLL_SECONDS = 5;
const RANGE_KEY = 'ringtail-chart-range';
const GAPS_LISTED = 3;

export function Gaps({ gaps, range }) {
  if (gaps.length === 0) return null;
  const time = range.seconds > 3600 ? dateTime : clock;
  const listed = gaps.slice(-GAPS_LISTED).map(([from, to]) => `${time(from)} to ${time(to)}`);
  return (
    <p class="gaps">
      No samples: {gaps.length > GAPS_LISTED && '…, '}
      {listed.join(', ')}
    </p>
  );
}

// `charts(range)` renders the charts for one of RANGES.
export function HistorySection({ title, maxSeconds, charts, children }) {
  const [seconds, setSeconds] = useState(Number(localStorage.getItem(RANGE_KEY)) || 600);
  const ranges = RANGES.filter((one) => one.seconds <= maxSeconds);
  const range = ranges.find((one) => one.seconds === seconds) ?? ranges.at(-1);
  const choose = ({ target: { value } }) => {
    localStorage.setItem(RANGE_KEY, value);
    setSeconds(Number(value));
  };
  const options = ranges.map((one) => [one.seconds, one.title]);
  return (
    <Section
      title={title}
      class="history"
      actions={
        <Select label="Chart range" value={range.seconds} options={options} onChange={choose} />
      }
    >
      {charts(range)}
      {children}
    </Section>
  );
}
