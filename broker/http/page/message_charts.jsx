// The message charts of a queue or of the whole cluster.
import { usePoll } from './lib/api.js';
import { Chart } from './charts.jsx';
import { axisOf, columnsOf, ratesOf, remember, samplesOf, samplesQuery } from './lib/history.js';
import { Gaps, HistorySection, POLL_SECONDS } from './history_section.jsx';
import { count, rate } from './lib/words.js';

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
const OUTCOMES = [
  { title: 'Confirm', field: 'confirm', colour: 'green' },
  { title: 'Unroutable (drop)', field: 'drop_unroutable', colour: 'orange', dash: [6, 3] },
  { title: 'Unroutable (return)', field: 'return_unroutable', colour: 'purple', dash: [2, 3] },
];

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

function Charts({ user, path, range, sampled, totals, stats }) {
  const query = sampled ? `?${samplesQuery(range, ['lengths', 'msg_rates'])}` : '';
  const { data, at } = usePoll(path + query, POLL_SECONDS);
  const source = sampled ? nodeSamples(range) : polledValues(at);
  const { maxIntervalMs } = source;
  const longest = sampled ? range.seconds : 3600;
  const history = (field, points) =>
    remember([user, path, source.name, field].join('\n'), points, longest);
  const lengths = LENGTHS.map(({ field }) =>
    history(field, source.lengths(data?.queue_totals ?? data, field)),
  );
  const rates = ({ field }) => history(field, source.rates(data?.message_stats, field));
  const axis = axisOf(lengths[0], range, at, maxIntervalMs);
  const rateChart = (title, series) => (
    <Chart
      title={title}
      series={series.map((one) => ({ ...one, now: rate(stats?.[`${one.field}_details`]?.rate) }))}
      columns={columnsOf(series.map(rates), maxIntervalMs)}
      axis={axis}
      minTop={1}
    />
  );
  // Only the overview has these counters, and only for monitoring users.
  const hasOutcomes = stats?.confirm !== undefined;
  return (
    <>
      <div class={hasOutcomes ? 'charts three' : 'charts'}>
        <Chart
          title="Queued messages"
          series={LENGTHS.map((one) => ({ ...one, now: count(totals?.[one.field]) }))}
          columns={columnsOf(lengths, maxIntervalMs)}
          axis={axis}
          minTop={5}
        />
        {rateChart('Message rates', RATES)}
        {hasOutcomes && rateChart('Confirms and unroutable messages', OUTCOMES)}
      </div>
      <Gaps gaps={axis.gaps} range={range} />
    </>
  );
}

// `path`: the object in the API. `sampled`: whether the API gives this user its samples.
// `totals` and `stats` are the current values, for the legends.
export const MessageCharts = ({ title, maxSeconds, children, ...props }) => (
  <HistorySection
    title={title}
    maxSeconds={maxSeconds}
    charts={(range) => <Charts key={range.seconds} range={range} {...props} />}
  >
    {children}
  </HistorySection>
);
