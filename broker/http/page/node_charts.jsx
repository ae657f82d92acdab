// The charts of one node's resources.
import { usePoll } from './lib/api.js';
import { Chart } from './charts.jsx';
import { axisOf, columnsOf, ratesOf, remember, samplesOf, samplesQuery } from './lib/history.js';
import { Gaps, HistorySection, POLL_SECONDS } from './history_section.jsx';
import { bytes, count, rate } from './lib/words.js';

const FIRST = { colour: 'blue' };
const SECOND = { colour: 'orange', dash: [6, 3] };

// With `rates`, the fields are counters and the chart shows their increase per second.
const CHARTS = [
  {
    title: 'Memory',
    inBytes: true,
    format: bytes,
    series: [
      { title: 'Resident', field: 'mem_used', ...FIRST },
      { title: 'Counted for the alarm', field: 'mem_counted', ...SECOND },
    ],
  },
  {
    title: 'Disk space',
    inBytes: true,
    format: bytes,
    series: [{ title: 'Free', field: 'disk_free', ...FIRST }],
  },
  {
    title: 'Descriptors',
    format: count,
    series: [
      { title: 'File descriptors', field: 'fd_used', ...FIRST },
      { title: 'Connections', field: 'sockets_used', ...SECOND },
    ],
  },
  {
    title: 'Connection churn',
    rates: true,
    format: rate,
    series: [
      { title: 'Opened', field: 'connection_created', ...FIRST },
      { title: 'Closed', field: 'connection_closed', ...SECOND },
    ],
  },
  {
    title: 'Journal writes',
    rates: true,
    inBytes: true,
    format: (perSecond) => (perSecond === undefined ? '–' : `${bytes(perSecond)}/s`),
    series: [{ title: 'Written', field: 'io_write_bytes', ...FIRST }],
  },
  {
    title: 'Journal syncs',
    rates: true,
    format: rate,
    series: [{ title: 'Syncs', field: 'io_sync_count', ...FIRST }],
  },
];

function Charts({ user, path, range, node }) {
  const { data, at } = usePoll(`${path}?${samplesQuery(range, ['node_stats'])}`, POLL_SECONDS);
  const maxIntervalMs = 1500 * range.step;
  const samples = (field) =>
    remember(
      [user, path, range.step, field].join('\n'),
      samplesOf(data?.[`${field}_details`]),
      range.seconds + range.step,
    );
  // Nodes of every version sample this counter.
  const axis = axisOf(samples('connection_created'), range, at, maxIntervalMs);
  const chart = ({ title, series, rates, inBytes, format }) => {
    const now = (field) => (rates ? node[`${field}_details`]?.rate : node[field]);
    const points = ({ field }) => (rates ? ratesOf(samples(field), maxIntervalMs) : samples(field));
    return (
      <Chart
        key={title}
        title={title}
        series={series.map((one) => ({ ...one, now: format(now(one.field)) }))}
        columns={columnsOf(series.map(points), maxIntervalMs)}
        axis={axis}
        minTop={inBytes ? 1024 : 1}
        inBytes={inBytes}
      />
    );
  };
  return (
    <>
      <div class="charts">{CHARTS.map(chart)}</div>
      <Gaps gaps={axis.gaps} range={range} />
    </>
  );
}

// `path`: the node in the API. `node`: its current values, for the legends.
export const NodeCharts = (props) => (
  <HistorySection
    title="History"
    maxSeconds={86400}
    charts={(range) => <Charts key={range.seconds} range={range} {...props} />}
  />
);
