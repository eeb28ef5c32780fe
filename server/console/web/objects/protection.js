// protection.js: a version's retention and legal hold, and whether it is public.
import { expecting, inspect, leaf, queryOf, s3, s3Xml, tag, text } from '../api.js';
import { date, shown } from '../format.js';
import { ask, badge, button, card, checkbox, confirmed, facts, field, h, input, refresh, select } from '../ui.js';
import { words } from '../words.js';

export const BYPASS = { 'x-amz-bypass-governance-retention': 'true' };
const say = words.lock;

// A member that is missing is unknown.
export const readProtection = ({ bucket, key, version }) =>
  inspect(`object${queryOf({ bucket, key, version })}`).catch(() => ({ may: {} }));

export const isLocked = state => Boolean(state.legal_hold || state.retention?.active);
const mayBypass = state => state.retention?.mode === 'GOVERNANCE' && state.may.BypassGovernanceRetention;
export const lockForbidsDelete = state => isLocked(state) && (state.legal_hold || !mayBypass(state));
export const mayDeleteVersion = state => state.may.DeleteObjectVersion !== false && !lockForbidsDelete(state);

const retentionText = ({ mode, until_ms: until, active }) =>
  (active ? say.until : say.expired)(say.modes[mode], date(until));
export const lockText = state =>
  [state.legal_hold && say.hold, state.retention?.active && retentionText(state.retention)].filter(Boolean).join(', ');
export const protectionBadges = state => [isLocked(state) && badge(say.locked, 'good'),
  state.public in words.object.publicBadges && badge(words.object.publicBadges[state.public], 'warn')];

const readDefault = async bucket => {
  const usual = await s3Xml('GET', { bucket }, { 'object-lock': '' }).catch(error => {
    if (![403, 404].includes(error.status)) throw error;
  });
  const days = usual && Number(text(usual, 'Days')) + 365 * text(usual, 'Years');
  return days ? { days, mode: text(usual, 'Mode') } : null;
};

// Returns a function that asks, once for each reason, before a copy in this bucket becomes public or gets the
// bucket's default retention. `rights` are those of anonymous clients in the bucket.
export function destinationGuard(bucket, rights) {
  const isPublic = async key => (await inspect(`buckets${queryOf({ bucket, key })}`))[bucket]?.public?.read;
  let settings, publishing, locking;
  return async (source, target) => {
    if (rights?.read && !publishing && await isPublic(target.key) && (await readProtection(source)).public !== 'all')
      publishing ??= confirmed(say.publishTitle, h('p', say.publish(`${bucket}/${shown(target.key)}`)), say.goOn);
    await publishing;
    const usual = source.bucket !== bucket && await (settings ??= readDefault(bucket));
    if (usual) locking ??= confirmed(say.lockTitle, h('p', say.locks(bucket, usual.mode, usual.days)), say.goOn);
    await locking;
  };
}

// Returns a function that gives the headers with which a copy in this bucket keeps a version's lock. The bucket's default
// retention applies instead if it is at least as strict. If a lock cannot be read, the person is asked once.
export function lockKeeper(bucket) {
  const settings = readDefault(bucket).catch(() => null);
  let consent;
  return async ({ retention, legal_hold: hold }, name) => {
    if (retention === undefined || hold === undefined)
      await (consent ??= confirmed(say.hiddenTitle, h('p', say.hidden(name)), say.goOn));
    const usual = await settings;
    const covered = usual && retention && Date.now() + usual.days * 864e5 >= retention.until_ms
      && [retention.mode, 'COMPLIANCE'].includes(usual.mode);
    return {
      ...hold && { 'x-amz-object-lock-legal-hold': 'ON' },
      ...retention?.active && !covered && { 'x-amz-object-lock-mode': retention.mode,
        'x-amz-object-lock-retain-until-date': new Date(retention.until_ms).toISOString() },
    };
  };
}

const localTime = ms => new Date(ms - new Date(ms).getTimezoneOffset() * 60000).toISOString().slice(0, 16);

function askRetention(place, state) {
  const held = state.retention?.active ? state.retention : {};
  const modes = held.mode === 'COMPLIANCE' ? { COMPLIANCE: say.modes.COMPLIANCE } : say.modes;
  const mode = select(modes, held.mode);
  const until = input({ type: 'datetime-local', required: true, value: held.mode && localTime(held.until_ms) });
  const bypass = h('input', { type: 'checkbox' });
  const content = [field(say.mode, mode, say.modesHint), field(say.retainUntil, until),
    held.mode && mayBypass(state) && checkbox(say.bypass, bypass, say.bypassHint)];
  ask(say.editRetention, content, words.save, async () => {
    const expected = state.retention === undefined ? {}
      : expecting(state.retention ? `${state.retention.mode} ${state.retention.until_ms}` : 'none');
    const when = new Date(until.value === until.defaultValue ? held.until_ms : until.value);
    const body = tag('Retention', leaf('Mode', mode.value), leaf('RetainUntilDate', when.toISOString()));
    await s3('PUT', place, { retention: '' }, { body, headers: { ...expected, ...bypass.checked && BYPASS } });
    refresh();
  });
}

function holdButton(place, on) {
  const title = on ? say.removeHold : say.placeHold;
  const body = tag('LegalHold', leaf('Status', on ? 'OFF' : 'ON'));
  return button(title, () => ask(title, h('p', say.holdHint), title,
    () => s3('PUT', place, { 'legal-hold': '' }, { body }).then(refresh), { danger: on }));
}

// `place` names the version, so that a change cannot reach one that was uploaded later.
export function lockCard(place, state) {
  const { lockable, retention, legal_hold: hold, may } = state;
  return lockable !== false && card(say.title,
    facts([[say.retention, retention ? retentionText(retention) : retention === null ? words.none : words.unknown],
      [say.hold, say.holdStates[hold] ?? words.unknown]]),
    isLocked(state) && h('small', lockForbidsDelete(state) ? say.undeletable : say.bypassable),
    h('div.row', may.PutObjectRetention && button(say.editRetention, () => askRetention(place, state)),
      may.PutObjectLegalHold && holdButton(place, hold)));
}
