// ui.js: the parts that all pages are made of. A string becomes a text node here, and never markup.
import { words } from './words.js';

const NOTICE_MS = 6000;
const NAMES_SHOWN = 5;
const ICONS = {
  bucket: 'M4 6c0-4 16-4 16 0s-16 4-16 0l2 13c1 3 11 3 12 0l2-13',
  cluster: 'M3 4h18v7H3zM3 14h18v7H3zM7 7.5h.01M7 17.5h.01',
  users: 'M8 7a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4 21c0-8 16-8 16 0',
  group: 'M6 8a3 3 0 1 0 6 0a3 3 0 1 0-6 0M2 20c0-7 14-7 14 0M15 5a3 3 0 0 1 0 6M18 14c2 1 4 3 4 6',
  policy: 'M5 3h14v18H5zM9 8h6M9 12h6M9 16h3',
  key: 'M3 16a4 4 0 1 0 8 0a4 4 0 1 0-8 0M10 13L20 3M16 7l3 3',
  folder: 'M3 5h6l2 3h10v11H3z',
  file: 'M6 3h8l5 5v13H6zM14 3v5h5',
  picture: 'M3 5h18v14H3zM3 16l5-5 6 6 3-3 4 4M16 9h.01',
  upload: 'M12 16V4M7 9l5-5 5 5M4 20h16',
  good: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4',
  warn: 'M12 3l10 18H2zM12 10v4M12 17.5h.01',
};
let lastId = 0;
let noticeTimer;

const present = value => value !== undefined && value !== null && value !== false;

// Replaces the children of an element. Lists are flattened, and null and false are left out.
export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter(present));
  return element;
}

function build(create, selector, children) {
  const [tag, ...classes] = selector.split('.');
  const element = create(tag);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  element.classList.add(...classes);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (present(value)) element.setAttribute(name, value === true ? '' : value);
  }
  return fill(element, children);
}

// h('a.button', {href}, 'text', child) makes an element. The attributes may be left out.
export const h = (selector, ...rest) => build(tag => document.createElement(tag), selector, rest);
export const svg = (selector, ...rest) =>
  build(tag => document.createElementNS('http://www.w3.org/2000/svg', tag), selector, rest);
export const icon = name =>
  svg('svg.icon', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] }));
export const badge = (text, tone = 'plain') => h(`span.badge.${tone}`, text);
export const hidden = text => h('span.for-readers', text);
export const empty = (name, title, text) => h('div.empty', icon(name), h('h2', title), h('p', text));
export const card = (title, ...content) => h('section.card', { 'aria-label': title }, h('h2', title), content);
export const facts = pairs =>
  h('dl', pairs.filter(([, value]) => value).map(([name, value]) => [h('dt', name), h('dd', value)]));
export const fault = error => h('p.fault', { role: 'alert', 'data-code': error.code }, error.message);
// A part of a page that the session may not read is no failure.
export const unreadable = error => error.status === 403 ? h('p.muted', words.notPermitted) : fault(error);
export const progress = (label, value, max) => h('progress', { 'aria-label': label, value, max: max || 1 });
export const select = (choices, chosen) =>
  h('select', Object.entries(choices).map(([value, text]) => h('option', { value, selected: value === chosen }, text)));
export const input = attributes =>
  h('input', { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes });
export const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

export function heading(title, ...actions) {
  return h('div.heading', h('h1', { tabindex: -1 }, title), h('div.row', actions));
}

export function badgedHeading(title, badges, ...actions) {
  return h('div.heading', h('div.row', h('h1', { tabindex: -1 }, title), badges), h('div.row', actions));
}

export function field(label, control, hint) {
  control.id = `field-${++lastId}`;
  if (hint) control.setAttribute('aria-describedby', `${control.id}-hint`);
  return h('div.field', h('label', { for: control.id }, label), control,
    hint && h('small', { id: `${control.id}-hint` }, hint));
}

export function checkbox(label, control, hint) {
  if (hint) control.setAttribute('aria-describedby', `hint-${++lastId}`);
  return h('div.choice', h('label.row', control, label), hint && h('small', { id: `hint-${lastId}` }, hint));
}

export const nameList = names => h('ul.names', names.slice(0, NAMES_SHOWN).map(name => h('li', name)),
  names.length > NAMES_SHOWN && h('li', words.more(names.length - NAMES_SHOWN)));

// A column is [title, class].
export function table(columns, rows) {
  return h('table',
    h('thead', h('tr', columns.map(([title, kind]) => h('th', { scope: 'col', class: kind }, title)))),
    h('tbody', rows.map(cells => h('tr', cells.map((cell, i) => h('td', { class: columns[i][1] }, cell))))));
}

export function notify(text) {
  const notice = document.getElementById('notice');
  fill(notice, h('p', text));
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => fill(notice), NOTICE_MS);
}

// Runs one action of a control at a time. Unlike `disabled`, this leaves the keyboard's focus where it is.
async function busy(control, action, failed) {
  if (control.ariaDisabled) return;
  control.ariaDisabled = 'true';
  try {
    await action();
  } catch (error) {
    if (error.status !== 401) failed(error);
  } finally {
    control.ariaDisabled = null;
  }
}

export function dialog(title, content) {
  const element = h('dialog', { 'aria-label': title, onclose: () => element.remove() }, h('h2', title), content,
    h('button.close', { type: 'button', 'aria-label': words.close, onclick: () => element.close() }, '×'));
  document.body.append(element);
  element.showModal();
  return element;
}

export function button(label, action, attributes) {
  const onclick = () => busy(element, action, error => dialog(words.failed, fault(error)));
  const element = h('button', { type: 'button', onclick, ...attributes }, label);
  return element;
}

// The form shows what `submit` throws, or the text that it returns.
export function form(content, label, submit, { danger = false, beside } = {}) {
  const send = h(danger ? 'button.danger' : 'button.primary', label);
  const faults = h('div');
  const result = h('span.result', { role: 'status' });
  const onsubmit = event => {
    event.preventDefault();
    fill(faults);
    fill(result);
    busy(send, async () => fill(result, await submit()), error => fill(faults, fault(error)));
  };
  return h('form', { onsubmit, oninput: () => fill(result) }, content, faults, h('div.row', send, beside, result));
}

// Opens a form in a dialog, which closes once `submit` has succeeded. Its signal says that the person has left.
export function ask(title, content, label, submit, { danger = false } = {}) {
  const left = new AbortController();
  const beside = button(words.cancel, () => element.close(), { autofocus: danger });
  const element = dialog(title, form(content, label, async () => {
    await submit(left.signal);
    element.close();
  }, { danger, beside }));
  element.addEventListener('close', () => left.abort());
  return element;
}

// Asks before a save with a wide reach, and throws if the person declines.
export const confirmed = (title, content, label) => new Promise((resolve, reject) =>
  ask(title, content, label, resolve, { danger: true })
    .addEventListener('close', () => reject(new Error(words.declined))));

// Shows what `load` returns, or its error, so that one refused request does not take the whole page.
export function later(load) {
  const element = h('div.stack', h('p.muted', { 'aria-busy': 'true' }, words.loading));
  load().then(content => fill(element, content), error => fill(element, fault(error)));
  return element;
}

// Returns editable rows of a name and a value, the button that adds one, and a function that reads them.
export function pairRows(pairs, label) {
  const rows = h('div.stack');
  const add = button(label, () => addRow(['', '']).firstChild.focus());

  function addRow([name, value]) {
    const remove = () => {
      row.remove();
      add.focus();
    };
    const row = h('div.pair',
      input({ value: name, required: true, 'aria-label': words.name, placeholder: words.name }),
      input({ value, 'aria-label': words.value, placeholder: words.value }),
      button('×', remove, { 'aria-label': words.object.removePair(name) }));
    return rows.appendChild(row);
  }

  pairs.forEach(addRow);
  return { rows, add, read: () => [...rows.children].map(({ children: [name, value] }) => [name.value, value.value]) };
}

export function copyField(label, value) {
  const control = input({ value, readonly: true, onfocus: () => control.select() });
  const copy = button(words.copy, async () => {
    control.select();
    // A page that came over plain HTTP from another machine has no clipboard API.
    if (navigator.clipboard) await navigator.clipboard.writeText(value);
    else document.execCommand('copy');
    fill(copy, words.copied);
  });
  return h('div.pair', field(label, control), copy);
}

export const refresh = () => void dispatchEvent(new Event('refresh'));
