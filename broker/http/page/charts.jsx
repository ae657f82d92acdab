// A line chart over time. Intervals without samples are shaded, and no line crosses them.
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';

import { bytes, clock } from './lib/words.js';
import './styles/charts.css';

const HEIGHT = 170;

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

const BYTE_AXIS = {
  size: 66,
  incrs: [...Array(50).keys()].map((power) => 2 ** power),
  values: (_, values) => values.map(bytes),
};

function shadeGaps(plot, gaps) {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.fillStyle = colour('no-samples');
  for (const gap of gaps) {
    const [left, right] = gap.map((at) => plot.valToPos(at / 1000, 'x', true));
    ctx.fillRect(left, bbox.top, right - left, bbox.height);
  }
  ctx.restore();
}

// A sample without neighbours is on no line, so it is drawn as a dot.
function isolatedSamples(plot, series) {
  const values = plot.data[series];
  const has = (i) => typeof values[i] === 'number';
  return [...values.keys()].filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}

// `axis`: a ref, because the time axis moves with every poll.
function optionsOf(series, width, axis, minTop, inBytes) {
  const style = {
    stroke: () => colour('muted'),
    grid: { stroke: () => colour('line'), width: 1 },
    ticks: { show: false },
    font: '12px system-ui, sans-serif',
  };
  return {
    width,
    height: HEIGHT,
    padding: [null, 32, null, null], // room for half a time label
    cursor: { show: false },
    legend: { show: false },
    hooks: { drawClear: [(plot) => shadeGaps(plot, axis.current.gaps)] },
    scales: {
      x: { range: () => [axis.current.start / 1000, axis.current.end / 1000] },
      y: { range: (_, low, high) => [0, Math.max(high * 1.1, minTop)] },
    },
    axes: [
      {
        ...style,
        size: 26,
        space: 80,
        values: (_, times, index, space, step) =>
          times.map((time) => clock(1000 * time).slice(0, step < 60 ? 8 : 5)),
      },
      {
        ...style,
        size: 46,
        space: 32,
        values: (_, values) => values.map((value) => shortCount.format(value)),
        ...(inBytes && BYTE_AXIS),
      },
    ],
    series: [
      {},
      ...series.map(({ colour: name, dash }) => ({
        stroke: () => colour(name),
        width: 2,
        dash,
        points: { show: false, filter: isolatedSamples, size: 5, fill: () => colour(name) },
      })),
    ],
  };
}

const Legend = ({ series }) =>
  series.map(({ title, colour: name, dash, now }) => (
    <span key={title}>
      <svg viewBox="0 0 18 4" aria-hidden="true">
        <path
          d="M0 2h18"
          stroke={`var(--${name})`}
          stroke-width="3"
          stroke-dasharray={dash?.join(' ')}
        />
      </svg>
      {title} <b>{now}</b>
    </span>
  ));

// `series`: {title, colour, dash, now}. `columns`: see columnsOf(). `axis`: {start, end, gaps} in
// milliseconds. `minTop`: the lowest upper end of the value axis. `inBytes`: the values are sizes.
export function Chart({ title, series, columns, axis, minTop, inBytes }) {
  const box = useRef();
  const plot = useRef();
  const currentAxis = useRef();
  currentAxis.current = axis;
  // uPlot draws no axes without a time.
  const data = columns[0].length > 0 ? columns : [[axis.end / 1000], ...series.map(() => [null])];
  useEffect(() => {
    const options = optionsOf(series, box.current.clientWidth, currentAxis, minTop, inBytes);
    plot.current = new uPlot(options, data, box.current);
    const sized = new ResizeObserver(([{ contentRect }]) =>
      plot.current.setSize({ width: contentRect.width, height: HEIGHT }),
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
  return (
    <figure class="chart">
      <figcaption>
        <strong>{title}</strong>
        <Legend series={series} />
      </figcaption>
      <div ref={box} aria-hidden="true" />
    </figure>
  );
}
