// The points of the charts. A point is [milliseconds, value]; lists of them are oldest first.

// `step` is the interval at which the nodes retain samples of that age, in seconds.
export const RANGES = [
  { seconds: 60, step: 5, title: 'Last minute' },
  { seconds: 600, step: 10, title: 'Last ten minutes' },
  { seconds: 3600, step: 60, title: 'Last hour' },
  { seconds: 28800, step: 600, title: 'Last eight hours' },
  { seconds: 86400, step: 1800, title: 'Last day' },
];

// One step more than the range, because a rate needs two samples.
export const samplesQuery = ({ seconds, step }, kinds) =>
  kinds.map((kind) => `${kind}_age=${seconds + step}&${kind}_incr=${step}`).join('&');

export const samplesOf = (details) =>
  (details?.samples ?? []).map(({ timestamp, sample }) => [timestamp, sample]).reverse();

// A counter's increase per second. There is no rate across missing samples or a counter reset.
export function ratesOf(samples, maxIntervalMs) {
  return samples.slice(1).flatMap(([at, value], i) => {
    const [before, previous] = samples[i];
    if (at - before > maxIntervalMs || value < previous) return [];
    return [[at, (1000 * (value - previous)) / (at - before)]];
  });
}

const remembered = new Map();

// Adds `points` to those already seen under `key` and returns all of the last `seconds`. The
// browser thereby keeps showing samples that the cluster has lost with a node or a master.
export function remember(key, points, seconds) {
  const all = [...new Map([...(remembered.get(key) ?? []), ...points])].sort(([a], [b]) => a - b);
  const recent = all.filter(([at]) => at >= all.at(-1)[0] - 1000 * seconds);
  remembered.set(key, recent);
  return recent;
}

// The intervals [from, to] between `start` and `end` that have no sample.
function gapsOf(points, start, end, maxIntervalMs) {
  const times = [start, ...points.map(([at]) => at).filter((at) => at > start), end];
  return times
    .slice(1)
    .map((to, i) => [times[i], to])
    .filter(([from, to]) => to - from > maxIntervalMs);
}

// A chart's time axis. It ends at the newest point, because the browser's clock may differ from the
// nodes'. `polledAt` is undefined until the first response.
export function axisOf(points, range, polledAt, maxIntervalMs) {
  const end = points.at(-1)?.[0] ?? polledAt ?? Date.now();
  const start = end - 1000 * range.seconds;
  return { start, end, gaps: polledAt ? gapsOf(points, start, end, maxIntervalMs) : [] };
}

// uPlot's columns: times in seconds, then each list's values. A null breaks the line.
export function columnsOf(lists, maxIntervalMs) {
  const sampled = [...new Set(lists.flat().map(([at]) => at))].sort((a, b) => a - b);
  const times = sampled.flatMap((at, i) =>
    at - sampled[i - 1] > maxIntervalMs ? [(sampled[i - 1] + at) / 2, at] : [at],
  );
  const values = lists.map((points) => new Map(points));
  return [
    times.map((at) => at / 1000),
    ...values.map((byTime) => times.map((at) => byTime.get(at) ?? null)),
  ];
}
