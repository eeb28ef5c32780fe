// moves.js: what a planned change of hosts and drives would move, and how far a running one is.
import { admin, planOf } from '../api.js';
import { bytes, duration, number } from '../format.js';
import { card, dialog, fault, field, fill, form, h, progress, table } from '../ui.js';
import { words } from '../words.js';

const say = words.moves;

// `most` is the most slots that this page has seen left since it last saw none.
export function movesCard({ slots_left: left, bytes_left: size, seconds_left: seconds, waits, warnings }, most) {
  if (!left && !warnings.length) return [];
  return [card(say.title,
    left > 0 && [size > 0 && h('p', say.left(bytes(size))), progress(say.title, most - left, most)],
    left > 0 && seconds > 0 && h('small', words.cluster.left(duration(seconds))),
    [...waits.map(say.waiting), ...warnings].map(text => h('small', text)))];
}

function poolPlan(pool, zoned) {
  const title = pool.system ? words.cluster.systemPool : words.cluster.pool(pool.name, pool.k, pool.m);
  return h('section', { 'aria-label': say.planFor(title) }, h('h3', title),
    h('small', say.share(number(Math.ceil(100 * pool.moves / pool.slots)))),
    table([[say.when], [words.cluster.reads], [words.cluster.writes]], Object.entries(say.times).map(([time, name]) =>
      [name, say.losses(pool[time].reads, zoned), say.losses(pool[time].writes, zoned)])));
}

function driveRow(drive, counted) {
  return [[drive.name, h('br'), h('small', drive.size ? bytes(drive.size) : say.unknownSize)],
    counted ? `${bytes(drive.bytes_before)} → ${bytes(drive.bytes_after)}` : '?'];
}

function planView(plan) {
  const time = plan.seconds ? say.time(duration(plan.seconds), bytes(plan.bytes_per_second)) : words.cluster.paused;
  const estimate = plan.counted ? say.bytes(bytes(plan.bytes), time) : say.uncounted;
  const summary = plan.moves ? estimate : say.none;
  return [
    plan.refusal ? fault({ message: plan.refusal }) : h('p', summary),
    plan.warnings.map(text => h('p', text)),
    plan.changes.length > 0 && h('ul', plan.changes.map(text => h('li', text))),
    table(say.columns.map(title => [title]), plan.drives.map(drive => driveRow(drive, plan.counted))),
    plan.pools.sort((a, b) => a.system - b.system).map(pool => poolPlan(pool, plan.has_zones)),
    h('small', say.during), !plan.refusal && h('p', say.apply),
  ];
}

export async function planChange() {
  const result = h('div.stack', { 'aria-live': 'polite' });
  const editor = h('textarea', { spellcheck: 'false', required: true, oninput: () => fill(result) },
    (await admin('GET', 'cluster')).topology);
  dialog(say.plan, [form(field(say.file, editor, say.hint), say.show, async () => {
    const text = editor.value;
    fill(result);
    const plan = await planOf(text);
    if (text !== editor.value) return;
    fill(result, planView(plan)).scrollIntoView({ block: 'nearest' });
  }), result]);
}
