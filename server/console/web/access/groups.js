// groups.js: groups, which give their policies to their members.
import { admin, may } from '../api.js';
import { refreshAndWarn } from './dialects.js';
import { encode } from '../format.js';
import { stateOf, switches } from './keys.js';
import { filtered } from '../places.js';
import { mayAttach, picker, someOf } from './policies.js';
import { ask, button, empty, field, h, heading, hidden, input, later, table } from '../ui.js';
import { words } from '../words.js';

const say = words.groups;

const pathOf = name => `groups?name=${encode(name)}`;

// It is the user who names its groups, so each one that joins or leaves is a request.
async function changeMembers(group, members, answers) {
  const { add_users: joining = [], remove_users: leaving = [] } = members.changes();
  for (const name of [...joining, ...leaving]) {
    const body = { [joining.includes(name) ? 'add_groups' : 'remove_groups']: [group] };
    answers.push(await admin('PUT', `users?name=${encode(name)}`, body).catch(error => {
      throw Object.assign(error, { message: `${name}: ${error.message}` });
    }));
    members.saved(name, joining.includes(name));
  }
}

function askGroup(group) {
  const name = input({ required: true, value: group?.name, readonly: Boolean(group) });
  const policies = mayAttach() && picker('policies', group?.policies);
  const members = may('AddUserToGroup') && picker('users', group?.members);
  const content = [!group && field(words.name, name), policies.element, members.element];
  const answers = [];
  ask(group ? words.editNamed(group.name) : say.add, content, group ? words.save : words.create, async () => {
    const typed = name.value.trim();
    const changes = policies ? policies.changes() : {};
    if (!name.readOnly) answers.push(await admin('POST', pathOf(typed), changes));
    else if (Object.keys(changes).length) answers.push(await admin('PUT', pathOf(typed), changes));
    name.readOnly = true; // The group exists now, even if a member fails.
    changes.add_policies?.forEach(policy => policies.saved(policy, true));
    changes.remove_policies?.forEach(policy => policies.saved(policy, false));
    if (members) await changeMembers(typed, members, answers);
    refreshAndWarn(...answers);
  });
}

function draw(groups) {
  const columns = [[words.name], [words.policies.title], [say.members, 'wide'], [hidden(words.actions), 'actions']];
  return table(columns, groups.map(group => [
    [h('strong', group.name), stateOf(group)], someOf(group.policies), someOf(group.members),
    h('div.row',
      (mayAttach() || may('AddUserToGroup'))
        && button(words.edit, () => askGroup(group), { 'aria-label': words.editNamed(group.name) }),
      switches(group, group.name, pathOf(group.name), say.warning,
        { mayDisable: may(group.enabled ? 'DisableGroup' : 'EnableGroup'), mayDelete: may('RemoveUserFromGroup') })),
  ]));
}

async function groupList() {
  const { groups, truncated } = await admin('GET', 'groups');
  if (!groups.length) return empty('group', say.none, say.noneHint);
  return [filtered(groups, say.filter, group => [group.name, group.policies, group.members], draw).element,
    truncated && h('p.muted', words.truncated)];
}

export const groupsPage = () => [
  heading(say.title, may('AddUserToGroup') && button(say.add, () => askGroup(), { class: 'primary' })),
  later(groupList),
];
