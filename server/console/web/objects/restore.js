// restore.js: brings back deleted files and folders, and older versions, after asking.
//
// A deleted file returns when the delete markers above its newest version go, so it keeps its date, tags and ACL.
// An older version returns as a copy with its lock. No version is deleted.
import { head, pages } from '../api.js';
import { readState } from '../buckets/badges.js';
import { copyObject } from './copy.js';
import { moment, shown } from '../format.js';
import { lockKeeper, readProtection } from './protection.js';
import { removeBatch } from './remove.js';
import { ask, field, fill, h, nameList, notify, select } from '../ui.js';
import { words } from '../words.js';

const BATCH_KEYS = 250;
const say = words.restore;

export async function restoreVersion(entry, signal, keepLock = lockKeeper(entry.bucket)) {
  const place = { bucket: entry.bucket, key: entry.key };
  const current = await head(place).catch(() => ({}));
  if (current['x-amz-version-id'] === 'null' && (await readState(entry.bucket)).versioning !== 'enabled')
    throw new Error(say.suspended(shown(entry.key)));
  const protection = await keepLock(await readProtection(entry), shown(entry.key));
  await copyObject(entry, await head(entry), place, { protection, signal });
}

// Yields, for each page of versions, the markers that hide a file which was deleted at `since` or later.
async function* hidingMarkers({ bucket, key, folder }, since) {
  let above = []; // the markers of one key, newest first, which may go on over several pages
  for await (const entries of pages(bucket, { prefix: key, versions: true, limit: BATCH_KEYS })) {
    const own = entries.filter(entry => folder || entry.key === key);
    const found = [];
    for (const entry of own) {
      if (entry.latest || entry.key !== above[0]?.key) above = [];
      if (!entry.deleted) found.push(...above.splice(0));
      else if (entry.latest ? Date.parse(entry.changed) >= since : above.length) above.push(entry);
    }
    yield found;
    if (own.length < entries.length) return;
  }
}

const isOlderVersion = entry => !entry.folder && !entry.deleted && !entry.latest;
const labelOf = entry =>
  isOlderVersion(entry) ? say.version(shown(entry.key), moment(entry.changed)) : shown(entry.key) || entry.bucket;

// Of several ticked rows of one file, the newest version counts. The rows of a file are in that order.
export function askRestore(entries, ended) {
  const subjects = [...Map.groupBy(entries, entry => entry.key).values()]
    .map(rows => rows.find(row => !row.deleted) ?? rows[0]);
  const age = select(say.ages, 'Infinity');
  const status = h('p.muted', { role: 'status' });
  const content = [
    nameList(subjects.map(labelOf)),
    h('p', say.hint),
    subjects.some(entry => entry.folder) && field(say.age, age),
    status,
  ];
  ask(say.title(subjects.length), content, words.versions.restore, async signal => {
    const keepLock = lockKeeper(entries[0].bucket);
    let count = 0;
    try {
      for (const entry of subjects) {
        if (isOlderVersion(entry)) {
          signal.throwIfAborted();
          await restoreVersion(entry, signal, keepLock);
          fill(status, say.done(++count));
          continue;
        }
        for await (const markers of hidingMarkers(entry, entry.folder ? Date.now() - age.value * 1000 : 0)) {
          signal.throwIfAborted();
          await removeBatch(markers);
          count += markers.filter(marker => marker.latest).length;
          fill(status, say.done(count));
        }
      }
      notify(count ? say.done(count) : say.nothing);
    } finally {
      ended();
    }
  });
}
