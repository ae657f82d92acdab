// Charts of the last minutes. Counters and gauges are kept here while the page is open, but where
// the node has samples of its own these count.
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';

import { clock, count, rate } from './words.js';

const KEPT_MS = 600000;
const histories = new Map();

function samplesOf(details) {
  return (details?.samples ?? []).map(({ timestamp, sample }) => [timestamp, sample]).reverse();
}

// [[ms, value], ...], oldest first: `object[field]` as it was. `key` names the object.
export function historyOf(key, object, field, at) {
  const samples = samplesOf(object?.[`${field}_details`]);
  if (samples.length > 1) return samples;
  const name = `${key}\n${field}`;
  const history = histories.get(name) ?? [];
  histories.set(name, history);
  if (at && history.at(-1)?.[0] !== at) history.push([at, object?.[field] ?? 0]);
  while (history.length > 0 && history[0][0] < at - KEPT_MS) history.shift();
  return history;
}

// What a counter gained a second, over the last 5 s each time; one that fell began anew.
export function ratesOf(history) {
  let from = 0;
  return history.slice(1).map(([at, value], i) => {
    if (value < history[i][1]) {
      from = i + 1;
      return [at, null];
    }
    while (from < i && history[from + 1][0] <= at - 5000) ++from;
    const [before, last] = history[from];
    return [at, (1000 * (value - last)) / (at - before)];
  });
}

// What `var(--name)` is under the theme of now; a canvas knows no variables.
function colour(name) {
  const probe = document.body.appendChild(document.createElement('i'));
  probe.style.color = `var(--${name})`;
  const found = getComputedStyle(probe).color;
  probe.remove();
  return found;
}

const shortCount = new Intl.NumberFormat('en', {
  notation: 'compact',
  maximumSignificantDigits: 3,
});

function optionsOf(series, width, height, unit) {
  const axis = {
    stroke: () => colour('muted'),
    grid: { stroke: () => colour('line'), width: 1 },
    ticks: { show: false },
    font: '12px system-ui, sans-serif',
  };
  return {
    width,
    height,
    padding: [null, 32, null, null], // half a time, whose middle may be at the end
    cursor: { drag: { x: false, y: false }, y: false },
    legend: { show: false },
    scales: {
      x: { range: ({ data: [times] }) => [Math.min(times[0], times.at(-1) - 60), times.at(-1)] },
      y: { range: (_, low, high) => [0, Math.max(high * 1.1, unit === 'rate' ? 1 : 5)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        values: (_, times, index, space, step) =>
          times.map((time) => clock(1000 * time).slice(0, step < 60 ? 8 : 5)),
      },
      {
        ...axis,
        size: 46,
        space: 32,
        values: (_, values) => values.map((value) => shortCount.format(value)),
      },
    ],
    series: [
      {},
      ...series.map(({ colour: name, dash }) => ({
        stroke: () => colour(name),
        width: 2,
        dash,
        points: { show: false },
        spanGaps: true,
      })),
    ],
  };
}

// `series`: {title, colour, dash, now, points: [[ms, value], ...]}, all with the same times.
export function Chart({ title, series, unit = 'count', height = 170 }) {
  const box = useRef();
  const plot = useRef();
  const times = series[0].points.map(([at]) => at / 1000);
  if (times.length === 0) times.push(Date.now() / 1000);
  const data = [times, ...series.map(({ points }) => times.map((_, i) => points[i]?.[1] ?? null))];
  useEffect(() => {
    plot.current = new uPlot(
      optionsOf(series, box.current.clientWidth, height, unit),
      data,
      box.current,
    );
    const sized = new ResizeObserver(
      ([
        {
          contentRect: { width },
        },
      ]) => plot.current.setSize({ width, height }),
    );
    sized.observe(box.current);
    const redraw = () => plot.current.redraw();
    const dark = matchMedia('(prefers-color-scheme: dark)');
    dark.addEventListener('change', redraw);
    addEventListener('themechange', redraw);
    return () => {
      sized.disconnect();
      dark.removeEventListener('change', redraw);
      removeEventListener('themechange', redraw);
      plot.current.destroy();
    };
  }, []);
  useEffect(() => plot.current.setData(data));
  const write = unit === 'rate' ? rate : count;
  return (
    <figure class="chart">
      <figcaption>
        <strong>{title}</strong>
        {series.map(({ title: name, colour: stroke, dash, points, now }) => (
          <span key={name}>
            <svg viewBox="0 0 18 4" aria-hidden="true">
              <path
                d="M0 2h18"
                stroke={`var(--${stroke})`}
                stroke-width="3"
                stroke-dasharray={dash?.join(' ')}
              />
            </svg>
            {name} <b>{write(now ?? points.at(-1)?.[1])}</b>
          </span>
        ))}
      </figcaption>
      <div ref={box} aria-hidden="true" />
    </figure>
  );
}

const DEPTH = [
  { title: 'ready', field: 'messages_ready', colour: 'blue' },
  { title: 'unacknowledged', field: 'messages_unacknowledged', colour: 'orange', dash: [6, 3] },
];
const TRAFFIC = [
  { title: 'published', field: 'publish', colour: 'blue' },
  { title: 'delivered', field: 'deliver_get', colour: 'orange', dash: [6, 3] },
  { title: 'acknowledged', field: 'ack', colour: 'green', dash: [2, 3] },
];

// The two charts of a queue, or of the whole cluster. `at`: when `totals` and `stats` were heard.
export function MessageCharts({ of, totals, stats, at }) {
  const depth = DEPTH.map((one) => ({
    ...one,
    now: totals?.[one.field],
    points: historyOf(of, totals, one.field, at),
  }));
  const traffic = TRAFFIC.map((one) => ({
    ...one,
    now: stats?.[`${one.field}_details`]?.rate,
    points: ratesOf(historyOf(of, stats, one.field, at)),
  }));
  return (
    <div class="charts">
      <Chart title="Messages" series={depth} />
      <Chart title="Messages a second" series={traffic} unit="rate" />
    </div>
  );
}

// The node's samples of the last ten minutes, one each 10 s.
export const SAMPLES = 'lengths_age=600&lengths_incr=10&msg_rates_age=600&msg_rates_incr=10';
