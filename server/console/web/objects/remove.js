// remove.js: deletes objects, versions and whole folders, after asking.
import { all, leaf, pages, s3, s3Xml, tag, text } from '../api.js';
import { readState } from '../buckets/badges.js';
import { decode, shown } from '../format.js';
import { BYPASS, isLocked, lockForbidsDelete, lockText, readProtection } from './protection.js';
import { ask, checkbox, dialog, fill, h, nameList, notify } from '../ui.js';
import { words } from '../words.js';

const BATCH_KEYS = 250;
const say = words.remove;

const fitsXml = ({ key }) => !/[\0-\x1f\ufffd-\uffff]/.test(decode(key));

export async function removeBatch(entries, headers) {
  for (const entry of entries.filter(entry => !fitsXml(entry))) await s3('DELETE', entry, {}, { headers });
  const objects = entries.filter(fitsXml).map(({ key, version }) =>
    tag('Object', leaf('Key', decode(key)), version ? leaf('VersionId', decode(version)) : ''));
  if (!objects.length) return;
  const body = tag('Delete', leaf('Quiet', true), objects);
  const errors = all(await s3Xml('POST', { bucket: entries[0].bucket }, { delete: '' }, { body, headers }), 'Error');
  if (!errors.length) return;
  const message = say.refused(errors.length, text(errors[0], 'Key'), text(errors[0], 'Message'));
  throw Object.assign(new Error(message), { code: text(errors[0], 'Code') });
}

async function* batches(entries, versions) {
  yield entries.filter(entry => !entry.folder);
  for (const { bucket, key } of entries.filter(entry => entry.folder)) {
    yield* pages(bucket, { prefix: key, versions, limit: BATCH_KEYS });
  }
}

// Returns those of the versions that are known to be locked.
async function locksOf(entries) {
  const read = async entry => ({ entry, state: await readProtection(entry) });
  return (await Promise.all(entries.filter(entry => !entry.folder && !entry.deleted).map(read)))
    .filter(({ state }) => isLocked(state));
}

const lockList = (text, locks) => locks.length > 0
  && [h('p.caution.warn', text), nameList(locks.map(({ entry, state }) => `${shown(entry.key)}: ${lockText(state)}`))];

function consequences(entries, versions, { versioning, locked }) {
  const folders = entries.some(entry => entry.folder);
  return [
    folders && say.folders,
    versions ? entries.some(entry => !entry.deleted) && say.versions : say.objects[versioning ?? 'unknown'],
    entries.some(entry => entry.deleted) && say.markers,
    locked && (versions ? folders && say.lockedFolders : say.lockedStay),
  ].filter(Boolean).join(' ');
}

// With `versions`, a folder loses its older versions too. `ended` learns whether everything was deleted.
export async function askRemove(chosen, versions, ended) {
  const bucket = await readState(chosen[0].bucket);
  const locks = versions && bucket.locked !== false ? await locksOf(chosen) : [];
  const kept = locks.filter(({ state }) => lockForbidsDelete(state));
  const governed = locks.filter(lock => !kept.includes(lock));
  const entries = chosen.filter(entry => !kept.some(lock => lock.entry === entry));
  if (!entries.length) return dialog(say.impossible, lockList(say.kept, kept));
  const status = h('p.muted', { role: 'status' });
  const bypass = h('input', { type: 'checkbox', required: true });
  const content = [
    nameList(entries.map(({ key }) => shown(key))), h('p', consequences(entries, versions, bucket)),
    lockList(say.kept, kept), lockList(say.governed, governed),
    governed.length > 0 && checkbox(words.lock.bypass, bypass), status,
  ];
  ask(say.title(entries.length), content, words.delete, async signal => {
    let count = 0;
    let whole = false;
    try {
      for await (const batch of batches(entries, versions)) {
        signal.throwIfAborted();
        // The bypass covers the selected versions, and not those inside folders.
        await removeBatch(batch, bypass.checked && entries.includes(batch[0]) ? BYPASS : {});
        count += batch.length;
        fill(status, say.done(count));
      }
      whole = true;
      notify(say.done(count));
    } finally {
      ended(whole);
    }
  }, { danger: true });
}
