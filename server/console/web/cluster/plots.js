// plots.js: live plots of this host's traffic, from the differences between readings of its metrics.
import { metrics } from '../api.js';
import { bytes, duration, number } from '../format.js';
import { card, h, svg } from '../ui.js';
import { words } from '../words.js';

const SPAN_MS = 120000;
const SPAN_LEAST_MS = 10000;
const WIDTH = 300;
const HEIGHT = 80;
const say = words.plots;
const PLOTS = [
  { title: say.throughput, lines: ['written', 'read'], least: 1024, format: value => say.perSecond(bytes(value)) },
  { title: say.requests, lines: ['all', 'failed'], least: 1, format: value => say.perSecond(number(value)) },
  { title: say.latency, lines: ['median', 'tail'], least: 0.001, format: value => say.ms(number(value * 1000)) },
];

function readingOf(page) {
  const sum = name => [...page.matchAll(new RegExp(`^kofn_${name} (\\S+)$`, 'gm'))]
    .reduce((total, [, value]) => total + Number(value), 0);
  const within = new Map();
  for (const [, bound, count] of page.matchAll(/^kofn_s3_request_duration_seconds_bucket.*le="([\de.-]+)"} (\d+)/gm)) {
    within.set(Number(bound), (within.get(Number(bound)) ?? 0) + Number(count));
  }
  return {
    time: performance.now(),
    written: sum('object_bytes_in_total'),
    read: sum('object_bytes_out_total'),
    all: sum('s3_request_duration_seconds_count{.*}'),
    failed: sum('s3_responses_total{code="5.."}'),
    within,
  };
}

// Interpolates within the histogram's bucket. Without requests there is no latency, and the result is undefined.
function quantile(share, before, now) {
  const rank = share * (now.all - before.all);
  let [lower, below] = [0, 0];
  if (rank <= 0) return undefined;
  for (const [bound, total] of now.within) {
    const count = total - (before.within.get(bound) ?? 0);
    if (count >= rank) return lower + (bound - lower) * (rank - below) / (count - below);
    [lower, below] = [bound, count];
  }
  return lower;
}

function pointOf(before, now) {
  const point = { time: now.time, median: quantile(0.5, before, now), tail: quantile(0.99, before, now) };
  for (const name of ['written', 'read', 'all', 'failed']) {
    point[name] = Math.max(now[name] - before[name], 0) * 1000 / (now.time - before.time);
  }
  return point;
}

function plot({ title, lines, least, format }, points) {
  const last = points.at(-1) ?? {};
  const span = Math.max(points.length ? last.time - points[0].time : 0, SPAN_LEAST_MS);
  const top = Math.max(least, ...points.flatMap(point => lines.map(name => point[name] ?? 0)));
  const path = name => points.map((point, i) => {
    if (point[name] === undefined) return '';
    const at = `${WIDTH * (1 - (last.time - point.time) / span)} ${HEIGHT * (1 - point[name] / top)}`;
    return points[i - 1]?.[name] === undefined ? `M${at}h0` : `L${at}`;
  }).join('');
  const scale = say.scale(format(top), duration(span / 1000));
  return card(title,
    h('div.legend', lines.map((name, i) =>
      h(`div.line${i}`, h('small', say[name]), h('strong', last[name] === undefined ? '–' : format(last[name]))))),
    svg('svg.plot', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      svg('path', { d: [0, HEIGHT / 2, HEIGHT].map(y => `M0 ${y}H${WIDTH}`).join('') }),
      lines.map((name, i) => svg(`path.line${i}`, { d: path(name) }))),
    h('small', scale));
}

// Returns a function that takes one more reading and draws the plots.
export function plotter() {
  let points = [];
  let before;
  return async () => {
    const now = readingOf(await metrics());
    if (before) points = [...points, pointOf(before, now)].filter(({ time }) => now.time - time <= SPAN_MS);
    before = now;
    return PLOTS.map(kind => plot(kind, points));
  };
}
