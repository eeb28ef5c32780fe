// users.js: users and their access keys.
import { admin } from './api.js';
import { encode } from './format.js';
import { allUse, askUserQuota, use, useOfUser } from './quota.js';
import {
  ask, badge, button, copyField, dialog, field, h, heading, hidden, input, later, refresh, select, table,
} from './ui.js';
import { words } from './words.js';

const say = words.users;

function askUser() {
  const name = input({ required: true });
  const fullName = input();
  ask(say.add, [field(words.name, name), field(say.fullName, fullName)], words.create, async () => {
    await admin('POST', 'users', { name: name.value.trim(), display_name: fullName.value || undefined });
    refresh();
  });
}

function askKey(user) {
  const kind = select(say.policies);
  const custom = h('textarea', { spellcheck: 'false', required: true });
  const customField = field(say.custom, custom, say.customHint);
  const showCustom = () => { customField.hidden = custom.disabled = kind.value !== 'custom'; };
  kind.addEventListener('change', showCustom);
  showCustom();
  ask(say.addKey, [field(say.policy, kind), customField], words.create, async () => {
    // The server takes a blank policy for readwrite.
    const policy = custom.disabled ? kind.value : custom.value.trim();
    if (!policy) throw new Error(say.customHint);
    const key = await admin('POST', 'keys', { user, policy });
    refresh();
    dialog(say.keyOf(user),
      [h('p', say.once), copyField(words.accessKey, key.access_key), copyField(words.secretKey, key.secret_key)]);
  });
}

function controls({ source, enabled }, name, path, warning) {
  if (source === 'configuration') return badge(say.configured);
  const change = (method, body) => admin(method, path, body).then(refresh);
  const confirm = (title, label, ...request) =>
    button(label, () => ask(title, h('p', warning), label, () => change(...request), { danger: true }),
      { 'aria-label': title });
  return [
    enabled
      ? confirm(say.disableNamed(name), say.disable, 'PUT', { enabled: false })
      : button(say.enable, () => change('PUT', { enabled: true }), { 'aria-label': say.enableNamed(name) }),
    confirm(words.deleteNamed(name), words.delete, 'DELETE'),
  ];
}

function userCard(user, keys, held) {
  const state = account => !account.enabled && badge(say.disabled, 'warn');
  const rows = keys.map(key => [
    [h('code', key.access_key), state(key), h('small', say.policies[key.policy] ?? key.policy)],
    h('div.row', controls(key, key.access_key, `keys?access_key=${encode(key.access_key)}`, say.keyWarning)),
  ]);
  return h('section.card', { 'aria-label': user.name },
    h('div.heading',
      h('div', h('h2', user.name, state(user)), user.display_name !== user.name && h('small', user.display_name)),
      h('div.row', controls(user, user.name, `users?name=${encode(user.name)}`, say.userWarning),
        button(words.quota.title, () => askUserQuota(user.name), { 'aria-label': words.quota.ofUser(user.name) }),
        button(say.addKey, () => askKey(user.name)))),
    held && use(held),
    rows.length ? table([[words.accessKey], [hidden(words.actions), 'actions']], rows) : h('p.muted', say.noKeys));
}

async function accounts() {
  const answers = await Promise.all([admin('GET', 'users'), admin('GET', 'keys'), allUse()]);
  const [{ users }, { keys }, held] = answers;
  return [
    users.map(user => userCard(user, keys.filter(key => key.user === user.name), useOfUser(held, user.canonical_id))),
    answers.some(answer => answer.truncated) && h('p.muted', say.truncated),
  ];
}

export const usersPage = () => [heading(say.title, button(say.add, askUser, { class: 'primary' })), later(accounts)];
