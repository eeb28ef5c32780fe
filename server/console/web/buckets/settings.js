// settings.js: the settings of one bucket.
import { admin, leaf, may, queryOf, s3, s3Xml, tag, text } from '../api.js';
import { badgesOf, readState } from './badges.js';
import { openSetting } from './documents.js';
import { duration, encode, sentence } from '../format.js';
import { linkTo, trail } from '../places.js';
import { lifecycle } from './lifecycle.js';
import { lock } from './lock.js';
import { policy } from './policy.js';
import { quota } from './quota.js';
import { cors, notification, tagging } from './rules.js';
import { space } from './space.js';
import {
  ask, badge, badgedHeading, button, checkbox, field, fill, form, h, input, later, nameList, notify, select, unreadable,
} from '../ui.js';
import { words } from '../words.js';

const REFRESH_MS = 2000;

async function versioning(bucket) {
  const { stored, save } = await openSetting({ bucket }, 'versioning');
  let status = text(stored.responseXML, 'Status');
  const keep = h('input', { type: 'checkbox', checked: status === 'Enabled' });
  return form(h('label.row', keep, words.versioning.keep), words.save, async () => {
    if (!status && !keep.checked) { // S3 has no request for "still off".
      if (text(await s3Xml('GET', { bucket }, { versioning: '' }), 'Status')) throw new Error(words.errors.Stale);
      return words.saved;
    }
    const wanted = keep.checked ? 'Enabled' : 'Suspended';
    await save(tag('VersioningConfiguration', leaf('Status', wanted)));
    status = wanted;
    return words.saved;
  });
}

async function encryption(bucket) {
  const say = words.encryption;
  const { stored, save } = await openSetting({ bucket }, 'encryption');
  const xml = stored?.responseXML;
  const kind = select(say.kinds, xml && text(xml, 'SSEAlgorithm'));
  const key = input({ value: xml && text(xml, 'KMSMasterKeyID') });
  const keyField = field(say.key, key, say.keyHint);
  const showKey = () => keyField.toggleAttribute('hidden', kind.value !== 'aws:kms');
  kind.addEventListener('change', showKey);
  showKey();
  return form([field(say.kind, kind), keyField], words.save, () => {
    const named = !keyField.hidden && key.value ? leaf('KMSMasterKeyID', key.value) : '';
    const blocks = xml?.querySelector('EncryptionType')?.textContent === 'SSE-C';
    const bucketKey = kind.value && xml && text(xml, 'BucketKeyEnabled');
    const rule = (kind.value && tag('ApplyServerSideEncryptionByDefault', leaf('SSEAlgorithm', kind.value), named)) +
      (bucketKey ? leaf('BucketKeyEnabled', bucketKey) : '') +
      (blocks ? tag('BlockedEncryptionTypes', leaf('EncryptionType', 'SSE-C')) : '');
    return save(rule && tag('ServerSideEncryptionConfiguration', tag('Rule', rule)));
  });
}

function targetOf(target, remove, remotes) {
  const point = target.backup && remotes.find(({ name }) => target.to.startsWith(`${name}/`))?.point;
  const say = words.replication;
  const tone = target.state === 'failing' || target.refused ? 'warn' : target.state === 'current' ? 'good' : 'plain';
  return h('div.stack', { role: 'group', 'aria-label': target.to },
    h('div.row', h('strong', target.to), badge(say.states[target.state], tone),
      target.lag_seconds > 0 && h('small', say.behind(duration(target.lag_seconds))),
      may('SetBucketTarget') && !target.backup && button(say.stop, () => remove(target.to))),
    target.rules.map(rule => h('small', say.copies(say.rule(rule)))),
    point && h('small',
      point.time_ms ? say.point(point.age_seconds && duration(point.age_seconds), point.error) : say.noPoint),
    target.error && h('p.fault', sentence(target.error)),
    target.refused > 0 && [h('p', say.refused(target.refused)),
      nameList(target.refused_keys.map(({ key, why }) => `${key}: ${why}`))]);
}

async function replication(bucket) {
  const say = words.replication;
  if (!may('GetBucketTarget')) return h('p.muted', say.foreign);
  const shown = h('div.stack');
  const request = (method, query) => admin(method, `replication${queryOf({ bucket, ...query })}`);
  const remove = to => ask(say.stopNamed(to), h('p', say.stopHint), say.stop,
    () => request('DELETE', { to: encode(to) }).then(show), { danger: true });
  let timer;
  const later = () => timer = setTimeout(() => shown.isConnected && show().catch(later), REFRESH_MS);
  async function show() {
    const { remotes, targets } = await request('GET');
    fill(shown, targets.map(target => targetOf(target, remove, remotes)));
    if (shown.isConnected) dispatchEvent(new Event('setting-saved'));
    clearTimeout(timer);
    if (targets.some(target => !['current', 'incomplete', 'disabled'].includes(target.state)) ||
      remotes.some(({ point }) => point && (point.age_seconds || !point.time_ms))) later();
    return remotes;
  }
  const remotes = await show();
  if (!remotes.length) return h('p.muted', say.noRemotes);
  if (!may('SetBucketTarget')) return [shown, h('p.muted', say.rootSets)];
  const remote = select(Object.fromEntries(remotes.map(({ name, url }) => [name, `${name} (${url})`])));
  const [name, prefix] = [input({ value: bucket, required: true }), input()];
  const [existing, markers] = [0, 1].map(() => h('input', { type: 'checkbox', checked: true }));
  const fields = [field(say.remote, remote), field(say.bucket, name, say.bucketHint), field(say.prefix, prefix),
    checkbox(say.existing, existing), checkbox(say.markers, markers, say.markersHint)];
  return [shown, form(fields, say.start, async () => {
    const { versioned, loses_locks: losesLocks, replaced } = await request('POST', {
      to: encode(`${remote.value}/${name.value.trim()}`),
      prefix: encode(prefix.value),
      existing_objects: existing.checked,
      delete_markers: markers.checked,
    });
    await show();
    const saved = !versioned ? say.noVersions : losesLocks ? say.noLocks : words.saved;
    return replaced.length ? say.replaced(saved, replaced.map(say.rule)) : saved;
  })];
}

async function deletion(bucket) {
  const say = words.deletion;
  const confirm = () => ask(words.deleteNamed(bucket), h('p', say.hint), words.delete, async () => {
    await s3('DELETE', { bucket });
    notify(say.done(bucket));
    location.hash = linkTo('buckets');
  }, { danger: true });
  return h('div.row', button(say.title, confirm, { class: 'danger' }));
}

// Each has its view, the action that changes it, and what the server's configuration must have for that.
const SECTIONS = {
  space: [space],
  versioning: [versioning, 'PutBucketVersioning'],
  lock: [lock, 'PutBucketObjectLockConfiguration'],
  encryption: [encryption, 'PutEncryptionConfiguration', 'has_keys'],
  quota: [quota],
  replication: [replication],
  lifecycle: [lifecycle, 'PutLifecycleConfiguration'],
  policy: [policy, 'PutBucketPolicy'],
  cors: [cors, 'PutBucketCORS'],
  notification: [notification, 'PutBucketNotification', 'has_webhooks'],
  tagging: [tagging, 'PutBucketTagging'],
  deletion: [deletion, 'DeleteBucket'],
};

// What is stored already stays editable, so that it can be removed after its key or webhook has gone.
async function section(bucket, name, known) {
  const [draw, action, need] = SECTIONS[name];
  const [content, state] = await Promise.all([draw(bucket, name), known]);
  const view = h('fieldset.section', { disabled: state.may?.[action] === false }, content);
  if (state[need] === false && !view.querySelector('li, option:not([value=""])[selected]'))
    return h('p.muted', words[name].unsupported);
  return [view, view.disabled && h('p.muted', words.settings.readOnly)];
}

export function settingsPage({ bucket }, signal) {
  const state = readState(bucket);
  return [
    trail(bucket),
    badgedHeading(words.settings.title, badgesOf(bucket, signal, state)),
    Object.keys(SECTIONS).map(name => h('section.card.setting', { 'aria-label': words[name].title },
      h('div', h('h2', words[name].title), h('p.muted', words[name].hint)),
      later(() => section(bucket, name, state).catch(unreadable)))),
  ];
}
