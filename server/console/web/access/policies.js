// policies.js: named policies, and the choice with which they are attached to users and groups.
import { admin, expecting, may } from '../api.js';
import { dialectBadge, dialectField, refreshAndWarn, warningsOf } from './dialects.js';
import { encode, parseJson } from '../format.js';
import { switches } from './keys.js';
import { filtered } from '../places.js';
import { ask, badge, button, dialog, field, h, heading, hidden, input, later, select, table } from '../ui.js';
import { words } from '../words.js';

const NAMES_SHOWN = 6;
const FILTER_FROM = 8;
const LISTING = { users: 'ListUsers', groups: 'ListGroups', policies: 'ListUserPolicies' };
const say = words.policies;

const indent = value => JSON.stringify(value, null, 2);
const listOf = async kind => may(LISTING[kind]) ? (await admin('GET', kind))[kind] : [];

export const mayAttach = () => may('AttachUserOrGroupPolicy') || may('UpdatePolicyAssociation');
export const someOf = (names = []) =>
  [...names.slice(0, NAMES_SHOWN), ...names.length > NAMES_SHOWN ? [words.more(names.length - NAMES_SHOWN)] : []]
    .join(', ');
export const attached = (title, names) =>
  names?.length > 0 && h('p.row', h('span.muted', title), names.map(name => badge(name)));

// Offers the users, groups or policies. changes() returns what was ticked and unticked, in the server's fields, so that
// saving does not undo what another operator has done meanwhile. saved() records that a change has been made, so that
// a second attempt can take it back.
export function picker(kind, chosen = []) {
  let boxes = [];
  const turned = on => boxes.filter(box => box.checked === on && box.defaultChecked !== on).map(box => box.value);
  const changes = () => Object.fromEntries([[`add_${kind}`, turned(true)], [`remove_${kind}`, turned(false)]]
    .filter(([, list]) => list.length));
  const element = later(async () => {
    const known = (await listOf(kind)).filter(entry => entry.source !== 'configuration');
    const names = [...new Set([...chosen, ...known.map(entry => entry.name)])];
    boxes = names.map((value, i) => h('input', { type: 'checkbox', value, checked: i < chosen.length }));
    const labels = boxes.map(box => h('label.row', box, box.value));
    const oninput = ({ target }) => labels.forEach((label, i) => {
      label.hidden = !names[i].toLowerCase().includes(target.value.trim().toLowerCase());
    });
    return names.length > 0 && h('fieldset', h('legend', kind === 'users' ? words.groups.members : words[kind].title),
      names.length > FILTER_FROM
        && input({ type: 'search', 'aria-label': words.filter, placeholder: words.filter, oninput }),
      h('div.choices', labels));
  });
  const saved = (name, on) => { boxes.find(box => box.value === name).defaultChecked = on; };
  return { element, changes, saved };
}

// A small form writes the usual statements, so that a person need not know the syntax.
function askStatement(editor) {
  const bucket = input({ required: true, pattern: ' *[a-z0-9*][a-z0-9.*\\-]* *' });
  const right = select(say.rights);
  ask(say.addBucket, [field(say.bucket, bucket, say.bucketHint), field(say.right, right)], words.add, () => {
    const policy = editor.value.trim() ? parseJson(editor.value) : { Version: '2012-10-17' };
    const arn = `arn:aws:s3:::${bucket.value.trim()}`;
    const reads = ['s3:GetBucketLocation', 's3:ListBucket', 's3:ListBucketVersions', 's3:GetObject',
      's3:GetObjectVersion', 's3:GetObjectTagging', 's3:GetObjectRetention', 's3:GetObjectLegalHold'];
    const writes = ['s3:PutObject', 's3:PutObjectTagging', 's3:DeleteObject', 's3:AbortMultipartUpload',
      's3:ListMultipartUploadParts', 's3:ListBucketMultipartUploads'];
    const Action = { read: reads, write: [...reads, ...writes], all: ['s3:*'] }[right.value];
    const statement = { Effect: 'Allow', Action, Resource: [arn, `${arn}/*`] };
    editor.value = indent({ ...policy, Statement: [policy.Statement ?? [], statement].flat() });
  });
}

function askPolicy(policy) {
  const name = input({ required: true, value: policy?.name });
  const editor = h('textarea', { spellcheck: 'false', required: true }, policy && indent(policy.document));
  const [dialect, readDialect] = dialectField(policy?.dialect);
  const content = [!policy && field(words.name, name), field(say.document, editor, say.documentHint),
    h('div.row', button(say.addBucket, () => askStatement(editor))), dialect, policy && warningsOf(policy)];
  ask(policy ? words.editNamed(policy.name) : say.add, content, policy ? words.save : words.create, async () => {
    const typed = name.value.trim();
    if (!policy && (await listOf('policies')).some(other => other.name === typed)) throw new Error(say.exists(typed));
    const chosen = readDialect() ?? policy?.dialect;
    const path = `policies?name=${encode(typed)}${chosen ? `&dialect=${chosen}` : ''}`;
    const headers = expecting(policy?.revision ?? 'none');
    refreshAndWarn(await admin('PUT', path, undefined, { body: editor.value, headers }));
  });
}

function policyRow(policy, holders) {
  const { name, overridden } = policy;
  const builtin = policy.builtin && !overridden;
  const view = () => dialog(name, h('pre.names', { tabindex: 0 }, indent(policy.document)));
  return [
    [h('strong', name), builtin && badge(say.builtin), dialectBadge(policy), warningsOf(policy)], someOf(holders(name)),
    h('div.row',
      !builtin && may('CreatePolicy')
        ? button(words.edit, () => askPolicy(policy), { 'aria-label': words.editNamed(name) })
        : button(say.view, view, { 'aria-label': say.viewNamed(name) }),
      switches(policy, name, `policies?name=${encode(name)}&force=true`, overridden ? say.restores : say.warning,
        { mayDisable: false, mayDelete: !builtin && may('DeletePolicy'),
          caution: holders(name).length > 0 && say.inUse(someOf(holders(name))) })),
  ];
}

async function policyList() {
  const [{ policies, truncated }, groups, users] =
    await Promise.all([admin('GET', 'policies', undefined, { headers: expecting() }), listOf('groups'), listOf('users')]);
  const holding = (entries, name) => entries.filter(entry => entry.policies.includes(name)).map(entry => entry.name);
  const holders = name => [...holding(groups, name).map(say.group), ...holding(users, name)];
  const draw = found => table([[words.name], [say.holders, 'wide'], [hidden(words.actions), 'actions']],
    found.map(policy => policyRow(policy, holders)));
  return [filtered(policies, words.filter, policy => [policy.name], draw).element,
    truncated && h('p.muted', words.truncated)];
}

export const policiesPage = () => [
  heading(say.title, may('CreatePolicy') && button(say.add, () => askPolicy(), { class: 'primary' })),
  h('p.muted', say.hint),
  later(policyList),
];
