// places.js: the addresses of the console's pages, "#PAGE?NAME=VALUE", and the ways between them.
import { queryOf } from './api.js';
import { canonical, encode, shown } from './format.js';
import { button, empty, fault, fill, h, input } from './ui.js';
import { words } from './words.js';

const PAGE_ITEMS = 100;

export const linkTo = (page, values) => `#${page}${queryOf(values)}`;

// The values stay encoded. A typed address may escape more or fewer characters than a list does.
export function here() {
  const [, page, query] = location.hash.match(/^#?([^?]*)\??(.*)/);
  const values = Object.fromEntries([...query.matchAll(/(\w+)=([^&]*)/g)]
    .map(([, name, value]) => [name, canonical(encode(value).replace(/%25(?=[0-9a-f]{2})/gi, '%'))]));
  if (!/^\w[\w.-]*$/.test(values.bucket ?? '')) delete values.bucket;
  return { page, values };
}

export function trail(bucket, prefix = '') {
  const folders = [...prefix.matchAll(/[^/]*\//g)].map(({ 0: name, index }) =>
    [shown(name.slice(0, -1) || name), linkTo('objects', { bucket, prefix: prefix.slice(0, index) + name })]);
  const steps = [[words.buckets.title, linkTo('buckets')], [bucket, linkTo('objects', { bucket })], ...folders];
  return h('nav.trail', { 'aria-label': words.trail }, steps.map(([name, href]) => h('a', { href }, name)));
}

// Shows a list one page at a time, so that its length does not matter. `load(from)` returns a page with its `next`.
// With `remembers`, the browser's Back returns to the same page.
export function pager(load, draw, { drawError = fault, remembers = false } = {}) {
  const content = h('div', h('p.muted', { 'aria-busy': 'true' }, words.loading));
  const position = h('span.muted', { role: 'status' });
  const back = button(words.previous, () => turn(starts.slice(0, -1)));
  const forth = button(words.next, () => turn([...starts, next]));
  const controls = h('div.row.pager', { hidden: true }, back, position, forth);
  let starts = [];
  let next;
  let newest = 0;

  async function show(wanted) {
    const request = ++newest;
    const page = await load(wanted.at(-1)).catch(error => ({ error }));
    if (request !== newest) return;
    starts = wanted;
    if (remembers && content.isConnected) history.replaceState({ starts }, '');
    next = page.next;
    fill(content, page.error ? drawError(page.error) : draw(page));
    fill(position, words.page(starts.length + 1));
    back.disabled = !starts.length;
    forth.disabled = !next;
    controls.hidden = back.disabled && forth.disabled;
  }

  async function turn(wanted) {
    await show(wanted);
    content.querySelector('a')?.focus();
  }

  show((remembers && history.state?.starts) || []);
  return { element: h('div', content, controls), restart: () => show([]), reload: () => show(starts) };
}

// Shows a list that is in memory, under a field that filters it. Each typed word must be in one of `textsOf(item)`.
export function filtered(items, label, textsOf, draw, frame = 'div.zone') {
  const search = input({ type: 'search', 'aria-label': label, placeholder: label, oninput: () => view.restart() });
  const count = h('span.muted', { role: 'status' });
  const view = pager(async (from = 0) => {
    const wanted = search.value.toLowerCase().split(/\s+/);
    const found = items.filter(item => wanted.every(word => textsOf(item).join(' ').toLowerCase().includes(word)));
    fill(count, found.length < items.length && words.some(found.length, items.length));
    return { found: found.slice(from, from + PAGE_ITEMS), next: from + PAGE_ITEMS < found.length && from + PAGE_ITEMS };
  }, ({ found }) => found.length ? draw(found) : empty('file', words.noMatch, words.noMatchHint));
  const element = h('div.stack', h('div.row.tools', search, count), h(frame, view.element));
  return { element, refilter: () => search.value && view.reload() };
}
