// users.js: users, with their groups, policies, quotas and access keys.
import { admin, may } from '../api.js';
import { dialectBadge, dialectField } from './dialects.js';
import { encode } from '../format.js';
import { askKey, keyTable, stateOf, switches } from './keys.js';
import { filtered } from '../places.js';
import { attached, mayAttach, picker } from './policies.js';
import { allUse, askUserQuota, use, useOfUser } from '../buckets/quota.js';
import { ask, badge, button, checkbox, field, h, heading, input, later, refresh } from '../ui.js';
import { words } from '../words.js';

const say = words.users;

const pathOf = user => `users?name=${encode(user.name)}`;

// Returns the choice of groups and policies, and a function that reads what was changed.
function rightsFields(user) {
  const groups = may('AddUserToGroup') && picker('groups', user.groups);
  const policies = mayAttach() && picker('policies', user.policies);
  const makes = h('input', { type: 'checkbox', checked: user.create_buckets, onchange: () => { decided = true; } });
  const links = () => ({ ...groups.changes?.(), ...policies.changes?.() });
  // As on the command line, a user's first group or policy ends this right unless the operator says otherwise.
  let decided = user.groups.length + user.policies.length > 0;
  const onchange = () => { if (!decided) makes.checked = user.create_buckets && !Object.keys(links()).length; };
  const [dialect, readDialect] = dialectField(user.dialect);
  // A user of the dialect minio always needs a policy to make buckets.
  const makesField = checkbox(say.makesBuckets, makes);
  const showMakes = () => { makesField.hidden = (readDialect() ?? user.dialect) === 'minio'; };
  dialect.addEventListener('change', showMakes);
  showMakes();
  const asked = () =>
    decided && !makesField.hidden && (makes.checked !== user.create_buckets || Object.keys(links()).length > 0);
  return [
    [h('div.stack', { onchange }, groups.element, policies.element), policies && [makesField, dialect]],
    () => ({
      ...links(), ...policies && asked() && { create_buckets: makes.checked },
      ...readDialect() && { dialect: readDialect() },
    }),
  ];
}

function askUser() {
  const name = input({ required: true });
  const fullName = input();
  const [rights, readRights] = rightsFields({ groups: [], policies: [], create_buckets: true, dialect: 'aws' });
  ask(say.add, [field(words.name, name), field(say.fullName, fullName), rights], words.create, async () => {
    const names = { name: name.value.trim(), display_name: fullName.value || undefined };
    await admin('POST', 'users', { ...names, ...readRights() });
    refresh();
  });
}

function askRights(user) {
  const [rights, readRights] = rightsFields(user);
  ask(say.rightsOf(user.name), rights, words.save, async () => {
    if (Object.keys(readRights()).length) await admin('PUT', pathOf(user), readRights());
    refresh();
  });
}

function userControls(user) {
  if (user.source === 'configuration') return badge(words.configured);
  return [
    switches(user, user.name, pathOf(user), say.warning, {
      mayDisable: may(user.enabled ? 'DisableUser' : 'EnableUser'), mayDelete: may('DeleteUser'),
      afterDelete: say.nameStays,
    }),
    (mayAttach() || may('AddUserToGroup'))
      && button(say.rights, () => askRights(user), { 'aria-label': say.rightsOf(user.name) }),
  ];
}

function userCard(user, keys, held) {
  return h('section.card', { 'aria-label': user.name },
    h('div.heading',
      h('div', h('h2', user.name, stateOf(user), dialectBadge(user)),
        user.display_name !== user.name && h('small', user.display_name)),
      h('div.row', userControls(user),
        may('SetBucketQuota')
          && button(words.quota.title, () => askUserQuota(user.name), { 'aria-label': words.quota.ofUser(user.name) }),
        may('CreateServiceAccount') && button(words.keys.add, () => askKey(user.name)))),
    attached(words.groups.title, user.groups), attached(words.policies.title, user.policies),
    held && use(held),
    keys && keyTable(keys.filter(key => key.user === user.name)));
}

async function accounts() {
  const answers = await Promise.all(
    [admin('GET', 'users'), may('ListServiceAccounts') ? admin('GET', 'keys') : {}, allUse()]);
  const [{ users }, { keys }, held] = answers;
  const textsOf = user => [user.name, user.display_name, user.groups, user.policies];
  const draw = found => h('div.stack', found.map(user => userCard(user, keys, useOfUser(held, user.canonical_id))));
  return [
    filtered(users, say.filter, textsOf, draw, 'div').element,
    answers.some(answer => answer.truncated) && h('p.muted', words.truncated),
  ];
}

export const usersPage = () =>
  [heading(say.title, may('CreateUser') && button(say.add, askUser, { class: 'primary' })), later(accounts)];
