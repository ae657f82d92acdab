// The two charts of a queue or of the whole cluster, with their time range.
import { useState } from 'preact/hooks';

import { usePoll } from './api.js';
import { Chart } from './charts.jsx';
import { columnsOf, gapsOf, RANGES, ratesOf, remember } from './history.js';
import { samplesOf, samplesQuery } from './history.js';
import { Section, Select } from './ui.jsx';
import { clock, count, dateTime, rate } from './words.js';

const LENGTHS = [
  { title: 'Ready', field: 'messages_ready', colour: 'blue' },
  { title: 'Unacked', field: 'messages_unacknowledged', colour: 'orange', dash: [6, 3] },
];
const RATES = [
  { title: 'Publish', field: 'publish', colour: 'blue' },
  { title: 'Deliver / get', field: 'deliver_get', colour: 'orange', dash: [6, 3] },
  { title: 'Ack', field: 'ack', colour: 'green', dash: [2, 3] },
  { title: 'Redelivered', field: 'redeliver', colour: 'purple', dash: [8, 3, 2, 3] },
];
const POLL_SECONDS = 5;
const RANGE_KEY = 'ringtail-chart-range';
const GAPS_LISTED = 3;

// Where points come from: the nodes' samples, or the current values at each poll.
const nodeSamples = ({ step }) => ({
  name: `every ${step}`,
  maxIntervalMs: 1500 * step,
  lengths: (totals, field) => samplesOf(totals?.[`${field}_details`]),
  rates: (stats, field) => ratesOf(samplesOf(stats?.[`${field}_details`]), 1500 * step),
});
const polledValues = (at) => ({
  name: 'polled',
  maxIntervalMs: 3000 * POLL_SECONDS,
  lengths: (totals, field) => (totals ? [[at, totals[field]]] : []),
  rates: (stats, field) => (stats ? [[at, stats[`${field}_details`]?.rate]] : []),
});

function Gaps({ gaps, range }) {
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

function Charts({ user, path, range, sampled, totals, stats }) {
  const { data, at } = usePoll(sampled ? `${path}?${samplesQuery(range)}` : path, POLL_SECONDS);
  const source = sampled ? nodeSamples(range) : polledValues(at);
  const { maxIntervalMs } = source;
  const longest = sampled ? range.seconds : 3600;
  const history = (field, points) =>
    remember([user, path, source.name, field].join('\n'), points, longest);
  const lengths = LENGTHS.map(({ field }) =>
    history(field, source.lengths(data?.queue_totals ?? data, field)),
  );
  const rates = RATES.map(({ field }) => history(field, source.rates(data?.message_stats, field)));
  // The newest sample rather than the time: the browser's clock may differ from the nodes'.
  const end = lengths[0].at(-1)?.[0] ?? at ?? Date.now();
  const start = end - 1000 * range.seconds;
  const gaps = data ? gapsOf(lengths[0], start, end, maxIntervalMs) : [];
  const axis = { start, end, gaps };
  return (
    <>
      <div class="charts">
        <Chart
          title="Queued messages"
          series={LENGTHS.map((one) => ({ ...one, now: count(totals?.[one.field]) }))}
          columns={columnsOf(lengths, maxIntervalMs)}
          axis={axis}
          minTop={5}
        />
        <Chart
          title="Message rates"
          series={RATES.map((one) => ({
            ...one,
            now: rate(stats?.[`${one.field}_details`]?.rate),
          }))}
          columns={columnsOf(rates, maxIntervalMs)}
          axis={axis}
          minTop={1}
        />
      </div>
      <Gaps gaps={gaps} range={range} />
    </>
  );
}

// `path`: the object in the API. `sampled`: whether the API gives this user its samples.
// `totals` and `stats` are the current values, for the legends.
export function MessageCharts({ title, maxSeconds, children, ...charts }) {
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
      <Charts key={range.seconds} range={range} {...charts} />
      {children}
    </Section>
  );
}
