// permissions.js: shows what access keys can do, as the server evaluates it for every bucket.
import { inspect } from '../api.js';
import { encode } from '../format.js';
import { fill, h } from '../ui.js';
import { words } from '../words.js';

const BATCH_KEYS = 20;
const RIGHTS = ['list', 'read', 'write', 'delete', 'configure'];
const say = words.permissions;

function nameOf(rights) {
  const names = RIGHTS.filter(name => rights[name]);
  const whole = Object.values(rights).every(extent => extent === 'all');
  return (whole && say.sets[names.join(' ')]) || say.list(names.map(name => [name, rights[name] === 'some']));
}

function linesOf(entry, complete) {
  if (!entry) return [entry === null ? say.inactive : say.unknown];
  const { groups, everywhere, creates, admin } = entry;
  const inAll = complete && everywhere && groups.length === 1 && groups[0].count > groups[0].names.length;
  return [
    ...groups.sort((a, b) => b.count - a.count).map(({ rights, names, count }) =>
      `${nameOf(rights)}: ${inAll ? say.everywhere : say.buckets(names.sort(), count)}`),
    complete ? !groups.length && say.nothing : say.incomplete,
    say.creates[creates], admin && say.admin,
  ].filter(Boolean);
}

async function load(cells) {
  for (let from = 0; from < cells.length && (!from || cells[0][1].isConnected); from += BATCH_KEYS) {
    const batch = cells.slice(from, from + BATCH_KEYS);
    const answer = await inspect(`rights?${batch.map(([key]) => `key=${encode(key)}`).join('&')}`).catch(() => ({}));
    const entries = new Map(Object.entries(answer.keys ?? {}));
    for (const [key, cell] of batch) {
      fill(cell, linesOf(entries.get(key), answer.complete).map(line => h('li', line))).ariaBusy = null;
    }
  }
}

// Returns one element for each key, which is filled when the server has answered.
export function permissionCells(keys, userEnabled) {
  const asked = [];
  const cells = keys.map(key => {
    const stopped = !userEnabled ? say.userDisabled : !key.enabled ? say.disabled : key.expired && say.expired;
    const cell = h('ul.permissions', { 'aria-label': say.of(key.access_key), 'aria-busy': !stopped && 'true' },
      h('li', stopped || words.loading));
    if (!stopped) asked.push([key.access_key, cell]);
    return cell;
  });
  load(asked);
  return cells;
}
