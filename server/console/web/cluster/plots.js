// plots.js: the traffic of the whole cluster over time. Missing data is shaded, and never drawn as zero.
import { admin } from '../api.js';
import { bytes, number } from '../format.js';
import { card, fault, h, select, svg } from '../ui.js';
import { words } from '../words.js';
import { loading, missingHosts, poll, update } from './live.js';

const POLL_MS = 5000;
const OPEN_INTERVAL_LEAST_MS = 10000; // The rates of a shorter one would be noise.
const DAY_POINTS_LEAST = 6; // With fewer, the page opens with the short range.
const HEIGHT = 80;
const say = words.plots;
const RATES = ['bytes_in', 'bytes_out', 'requests', 'errors_5xx'];
// A few errors in five minutes must not be rounded to zero.
const precise = n => n < 1 ? n.toLocaleString(words.locale, { maximumSignificantDigits: 2 }) : number(n);
const PLOTS = [
  { title: say.throughput, lines: ['bytes_in', 'bytes_out'], least: 1024, format: n => say.perSecond(bytes(n)) },
  { title: say.requests, lines: ['requests', 'errors_5xx'], least: 1, format: n => say.perSecond(precise(n)) },
  { title: say.latency, lines: ['p50_ms', 'p99_ms'], least: 1, format: n => say.ms(precise(n)) },
];

// Turns counts into rates. A point without data has only its time and its `gap`.
function pointsOf({ start_ms: start, end_ms: end, step_ms: step, hosts, points }) {
  const clock = new Intl.DateTimeFormat(words.locale,
    { hour: '2-digit', minute: '2-digit', ...step < 60000 ? { second: '2-digit' } : { weekday: 'short' } });
  return points.flatMap((point, i) => {
    const from = start + i * step;
    const span = Math.min(step, end - from);
    const time = clock.format(Math.round(from / 1000) * 1000);
    if (span < Math.min(step, OPEN_INTERVAL_LEAST_MS)) return [];
    if (!point) return { time, gap: 'absent' };
    const rates = Object.fromEntries(RATES.map(name => [name, point[name] * 1000 / span]));
    return { ...point, ...rates, time, gap: point.hosts < hosts.length && 'partial' };
  });
}

function plot({ title, lines, least, format }, points, chosen) {
  const has = (i, name) => Number.isFinite(points[i]?.[name]);
  const top = Math.max(least, ...points.flatMap(point => lines.map(name => point[name] ?? 0)));
  const line = name => points.map((point, i) => {
    if (!has(i, name)) return '';
    const at = `${i + 0.5} ${(HEIGHT * (1 - point[name] / top)).toFixed(1)}`;
    return has(i - 1, name) ? `L${at}` : `M${at}h0`;
  }).join('');
  const shade = gap => points.map((point, i) => point.gap === gap ? `M${i} 0h1v${HEIGHT}h-1z` : '').join('');
  return card(title,
    h('div.legend', lines.map((name, i) => h(`div.line${i}`, h('small', say.lines[name]),
      h('strong', has(chosen, name) ? format(points[chosen][name]) : '–')))),
    h('div', h('small', format(top)),
      svg('svg.plot', { viewBox: `0 0 ${points.length} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
        Object.keys(say.gaps).map(gap => svg(`path.${gap}`, { d: shade(gap) })),
        svg('path', { d: [0, HEIGHT / 2, HEIGHT].map(y => `M0 ${y}H${points.length}`).join('') }),
        svg('path.cursor', { d: `M${chosen + 0.5} 0V${HEIGHT}` }),
        lines.map((name, i) => svg(`path.line${i}`, { d: line(name) }))),
      h('div.heading', [0, points.length >> 1, -1].map(i => h('small', points.at(i).time)))));
}

function plots({ points, hosts }, chosen) {
  const { time, gap, hosts: complete } = points[chosen];
  const keys = Object.entries(say.gaps).filter(([kind]) => points.some(point => point.gap === kind));
  return [h('div.tiles.full', PLOTS.map(kind => plot(kind, points, chosen))),
    h('div.row.plot-notes', h('small', say.valuesAt(time), gap === 'partial' && say.complete(complete, hosts.length)),
      keys.map(([kind, text]) => h(`small.${kind}`, text)), missingHosts(hosts))];
}

export function trafficSection(signal) {
  const range = select(say.ranges, '24h');
  const body = h('div.stack', { tabindex: 0, role: 'group', 'aria-label': say.keys }, loading());
  let data;
  let back = 0; // how many points the chosen one is before the newest

  function choose(steps) {
    if (!data) return;
    const newest = data.points.length - 1;
    back = Math.min(Math.max(steps, 0), newest);
    update(body, plots(data, newest - back));
  }

  async function read() {
    const asked = range.value;
    try {
      const answer = await admin('GET', `traffic?range=${asked}`);
      if (asked !== range.value) return;
      if (!data && asked === '24h' && answer.points.filter(Boolean).length < DAY_POINTS_LEAST) {
        range.value = '5m';
        return read();
      }
      data = { points: pointsOf(answer), hosts: answer.hosts };
      choose(back);
    } catch (error) {
      data = undefined;
      update(body, fault(error));
    }
  }

  body.onpointermove = body.onpointerdown = ({ target, clientX }) => {
    const box = target.closest('.plot')?.getBoundingClientRect();
    if (box) choose(Math.floor((box.right - clientX) / box.width * data.points.length));
  };
  body.onpointerleave = ({ pointerType }) => pointerType === 'mouse' && choose(0);
  body.onblur = () => choose(0);
  body.onkeydown = ({ key }) => choose(back + (key === 'ArrowLeft') - (key === 'ArrowRight'));
  range.ariaLabel = say.range;
  range.onchange = read;
  poll(signal, POLL_MS, read);
  return h('section.stack', { 'aria-label': say.title }, h('div.heading', h('h2', say.title), range), body);
}
