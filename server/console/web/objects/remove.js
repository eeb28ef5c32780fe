// remove.js: deletes objects, versions and whole folders, after asking.
import { all, leaf, pages, s3, s3Xml, tag, text } from '../api.js';
import { decode, shown } from '../format.js';
import { ask, fill, h, nameList, notify } from '../ui.js';
import { words } from '../words.js';

const BATCH_KEYS = 250;
const say = words.remove;

const fitsXml = ({ key }) => !/[\0-\x1f\ufffd-\uffff]/.test(decode(key));

export async function removeBatch(entries) {
  for (const entry of entries.filter(entry => !fitsXml(entry))) await s3('DELETE', entry);
  const objects = entries.filter(fitsXml).map(({ key, version }) =>
    tag('Object', leaf('Key', decode(key)), version ? leaf('VersionId', decode(version)) : ''));
  if (!objects.length) return;
  const body = tag('Delete', leaf('Quiet', true), objects);
  const errors = all(await s3Xml('POST', { bucket: entries[0].bucket }, { delete: '' }, { body }), 'Error');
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

// With `versions`, a folder loses its older versions too. `ended` learns whether everything was deleted.
export function askRemove(entries, versions, ended) {
  const status = h('p.muted', { role: 'status' });
  const content = [
    nameList(entries.map(({ key }) => shown(key))),
    h('p', entries.some(entry => entry.folder) && `${say.folders} `, versions ? say.versions : say.objects),
    status,
  ];
  ask(say.title(entries.length), content, words.delete, async signal => {
    let count = 0;
    let whole = false;
    try {
      for await (const batch of batches(entries, versions)) {
        signal.throwIfAborted();
        await removeBatch(batch);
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
