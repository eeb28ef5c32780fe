// users.js: users, with their groups, policies, quotas and access keys.
import { admin, may, session } from '../api.js';
import { dialectBadge, dialectField, refreshAndWarn } from './dialects.js';
import { encode } from '../format.js';
import { askKey, keyTable, stateOf, switches } from './keys.js';
import { filtered } from '../places.js';
import { attached, mayAttach, picker, someOf } from './policies.js';
import { allUse, askUserQuota, use, useOfUser } from '../buckets/quota.js';
import { ask, badge, button, checkbox, field, fill, h, heading, input, later } from '../ui.js';
import { words } from '../words.js';

const say = words.users;
const expanded = new Set(); // names of users, whose rows stay open when the list is redrawn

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
    const answer = await admin('POST', 'users', { ...names, ...readRights() });
    expanded.add(names.name);
    refreshAndWarn(answer);
  });
}

function askRights(user) {
  const [rights, readRights] = rightsFields(user);
  ask(say.rightsOf(user.name), rights, words.save, async () => {
    refreshAndWarn(Object.keys(readRights()).length ? await admin('PUT', pathOf(user), readRights()) : {});
  });
}

function userControls(user) {
  if (user.source === 'configuration') return badge(words.configured);
  return [
    switches(user, user.name, pathOf(user), say.warning, {
      mayDisable: may(user.enabled ? 'DisableUser' : 'EnableUser'), mayDelete: may('DeleteUser'),
      afterDelete: say.nameStays, caution: user.name === session.user && say.own,
    }),
    (mayAttach() || may('AddUserToGroup'))
      && button(say.rights, () => askRights(user), { 'aria-label': say.rightsOf(user.name) }),
  ];
}

const userDetails = (user, keys, held) => [
  h('div.row', userControls(user),
    may('SetBucketQuota')
      && button(words.quota.title, () => askUserQuota(user.name), { 'aria-label': words.quota.ofUser(user.name) }),
    may('CreateServiceAccount') && button(words.keys.add, () => askKey(user.name))),
  attached(words.groups.title, user.groups), attached(words.policies.title, user.policies),
  held && use(held),
  keys && keyTable(keys, user.enabled),
];

// The details are drawn when the row opens, because the server evaluates each key for every bucket.
function userRow(user, keys, held) {
  const body = h('div.stack');
  const ontoggle = ({ target: { open } }) => {
    expanded[open ? 'add' : 'delete'](user.name);
    fill(body, open && userDetails(user, keys, held));
  };
  return h('section.user', { 'aria-label': user.name }, h('details', { open: expanded.has(user.name), ontoggle },
    h('summary',
      h('span.row', h('strong', user.name), user.display_name !== user.name && h('small', user.display_name),
        stateOf(user), dialectBadge(user)),
      h('span.muted.one-line.wide', someOf([...user.policies ?? [], ...user.groups?.map(words.policies.group) ?? []])),
      keys && h('small', say.keys(keys.length))),
    body));
}

async function accounts() {
  const answers = await Promise.all(
    [admin('GET', 'users'), may('ListServiceAccounts') ? admin('GET', 'keys?last_use=true') : {}, allUse()]);
  const [{ users }, { keys }, held] = answers;
  // Only root is shown root's keys.
  const listed = keys ? users.filter(user => user.name !== 'root' || keys.some(key => key.user === 'root')) : [];
  const keysOf = new Map(listed.map(user => [user.name, []]));
  keys?.forEach(key => keysOf.get(key.user)?.push(key));
  const textsOf = user =>
    [user.name, user.display_name, user.groups, user.policies, keysOf.get(user.name)?.map(key => key.access_key)];
  const draw = found => found.map(user => userRow(user, keysOf.get(user.name), useOfUser(held, user.canonical_id)));
  return [
    filtered(users, say.filter, textsOf, draw).element,
    keys && h('small', words.permissions.hint),
    answers.some(answer => answer.truncated) && h('p.muted', words.truncated),
  ];
}

export const usersPage = () =>
  [heading(say.title, may('CreateUser') && button(say.add, askUser, { class: 'primary' })), later(accounts)];
