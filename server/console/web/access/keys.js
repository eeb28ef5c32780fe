// keys.js: access keys. Operators manage everybody's on the page of the users, and each user their own here.
import { admin, expecting, may, session } from '../api.js';
import { dialectBadge, dialectField, refreshAndWarn, warningsOf } from './dialects.js';
import { date, day, encode } from '../format.js';
import { permissionCells } from './permissions.js';
import {
  ask, badge, button, copyField, dialog, field, h, heading, hidden, input, later, refresh, select, table,
} from '../ui.js';
import { words } from '../words.js';

const say = words.keys;

const isDocument = policy => policy.startsWith('{');
const dayOf = when => new Date(when - new Date(when).getTimezoneOffset() * 60000).toISOString().slice(0, 10);

// Returns the fields for a key's name and end, and a function that reads those that were changed.
function labelFields({ name, expires }) {
  const named = input({ value: name });
  const lastDay = input({ type: 'date', max: '9998-12-31', value: expires && dayOf(Date.parse(expires)) });
  // An expiry that has passed may stay, but cannot be chosen.
  lastDay.addEventListener('input', () => lastDay.setCustomValidity(
    lastDay.value && lastDay.value !== lastDay.defaultValue && lastDay.value < dayOf(Date.now()) ? say.past : ''));
  const read = () => ({
    name: named.value === named.defaultValue ? undefined : named.value.trim(),
    expires: lastDay.value === lastDay.defaultValue ? undefined
      : lastDay.value ? new Date(`${lastDay.value}T23:59:59`).toISOString().replace('.000', '') : null,
  });
  return [[field(say.name, named, say.nameHint), field(say.lastDay, lastDay, say.lastDayHint)], read];
}

export function askKey(user) {
  const [labels, readLabels] = labelFields({});
  const kind = select(say.policies);
  const custom = h('textarea', { spellcheck: 'false', required: true });
  const customField = field(say.custom, custom, say.customHint);
  const [dialect, readDialect] = dialectField();
  const showCustom = () => { dialect.hidden = customField.hidden = custom.disabled = kind.value !== 'custom'; };
  kind.addEventListener('change', showCustom);
  showCustom();
  ask(say.add, [labels, field(say.policy, kind), customField, dialect], words.create, async () => {
    // The server takes a blank policy for readwrite.
    const policy = custom.disabled ? kind.value : custom.value.trim();
    if (!policy) throw new Error(say.customHint);
    const chosen = isDocument(policy) ? readDialect() : undefined;
    const key = await admin('POST', 'keys', { user, policy, dialect: chosen, ...readLabels() });
    refresh();
    dialog(say.keyOf(user),
      [h('p', say.once), copyField(words.accessKey, key.access_key), copyField(words.secretKey, key.secret_key),
        warningsOf(key)]);
  });
}

export const stateOf = ({ enabled }) => !enabled && badge(words.disabled);

// Returns the buttons that disable, enable and delete the key, user or group at `path`.
export function switches({ enabled }, name, path, warning, options = {}) {
  const { mayDisable = true, mayDelete = true, afterDelete, caution } = options;
  const change = (method, body) => admin(method, path, body).then(refresh);
  const confirm = (title, label, method, body) => {
    const content = () =>
      [caution && h('p.caution.warn', caution), h('p', warning), method === 'DELETE' && afterDelete && h('p', afterDelete)];
    return button(label, () => ask(title, content(), label, () => change(method, body), { danger: true }),
      { 'aria-label': title });
  };
  return [
    mayDisable && (enabled
      ? confirm(words.disableNamed(name), words.disable, 'PUT', { enabled: false })
      : button(words.enable, () => change('PUT', { enabled: true }), { 'aria-label': words.enableNamed(name) })),
    mayDelete && confirm(words.deleteNamed(name), words.delete, 'DELETE'),
  ];
}

function keyControls(key) {
  if (key.source === 'configuration') return badge(words.configured);
  const own = key.user === session.user && may('OwnKeys');
  const path = `keys?access_key=${encode(key.access_key)}`;
  const title = words.editNamed(key.access_key);
  const edit = () => {
    const [labels, readLabels] = labelFields(key);
    const [dialect, readDialect] = dialectField(key.dialect);
    ask(title, [labels, isDocument(key.policy) && dialect], words.save, async () => {
      const changes = { ...readLabels(), dialect: readDialect() };
      const headers = changes.expires === undefined ? {} : expecting(key.expires ?? 'none');
      const changed = Object.values(changes).some(value => value !== undefined);
      refreshAndWarn(changed ? await admin('PUT', path, changes, { headers }) : {});
    });
  };
  const mayEdit = (own && session.dialect !== 'minio') || may('UpdateServiceAccount');
  const mayDisable = key.enabled ? mayEdit : may('UpdateServiceAccount');
  return [mayEdit && button(words.edit, edit, { 'aria-label': title }),
    switches(key, key.access_key, path, say.warning, { mayDisable, mayDelete: own || may('RemoveServiceAccount') })];
}

// MinIO's dialect accepts documents that are not strict JSON.
function indented(policy) {
  try {
    return JSON.stringify(JSON.parse(policy), null, 2);
  } catch {
    return policy;
  }
}

function inlinePolicy({ policy }) {
  if (!isDocument(policy)) return policy !== 'readwrite' && h('small', `${say.custom}: ${policy}`);
  return h('details', h('summary', say.custom), h('pre.names', { tabindex: 0 }, indented(policy)));
}

// The time is uncertain while a host does not answer, or if the hosts' records began after it.
function lastUse({ last_used: used, last_used_certain: certain, use_recorded_since: since }) {
  if (used) return certain ? date(used) : say.usedOrLater(date(used));
  if (certain) return say.never;
  return since ? say.unusedSince(date(since)) : say.useUnknown;
}

export function keyTable(keys, userEnabled = true) {
  if (!keys.length) return h('p.muted', say.none);
  const columns = [[say.column], [words.created, 'figure wide'], [say.used, 'figure wide'], [say.ends, 'figure wide'],
    [hidden(words.actions), 'actions']];
  const permissions = permissionCells(keys, userEnabled);
  return h('div.keys', table(columns, keys.map((key, i) => [
    [key.name && [h('strong', h('bdi', key.name)), ' '], h('code', key.access_key), stateOf(key),
      key.expired && badge(say.ended), isDocument(key.policy) && dialectBadge(key),
      permissions[i], key.expires && h('small.narrow', `${say.ends}: ${date(key.expires)}`),
      h('small.narrow', `${say.used}: ${lastUse(key)}`), inlinePolicy(key), warningsOf(key)],
    key.created && day(key.created),
    lastUse(key),
    key.expires ? date(key.expires) : say.never,
    h('div.row', keyControls(key)),
  ])));
}

async function ownKeys() {
  const { keys } = await admin('GET', `keys?last_use=true&user=${encode(session.user)}`);
  return [h('div.card', keyTable(keys)), h('small', words.permissions.hint)];
}

export const keysPage = () => [
  heading(say.title, button(say.add, () => askKey(session.user), { class: 'primary' })),
  h('p.muted', say.hint),
  later(ownKeys),
];
