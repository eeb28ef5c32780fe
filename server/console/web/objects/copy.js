// copy.js: copies, moves and renames objects and folders. The server copies; no byte passes through the browser.
//
// No step can lose an object. A copy never replaces one. A move deletes its source only after the server has confirmed
// the copy, and only if the source is still what was copied. It keeps the lock, or leaves the object alone.
import { all, head, inspect, leaf, pages, queryOf, s3, s3Xml, tag, text } from '../api.js';
import { bytes, decode, encode, rawOf, shown } from '../format.js';
import { destinationGuard, isLocked, lockKeeper } from './protection.js';
import { ask, field, fill, h, input, nameList, notify } from '../ui.js';
import { words } from '../words.js';

const PART_BYTES = 1 << 30;
const PARTS_MAX = 10000;
const AT_ONCE = 4;
const REASONS_SHOWN = 5;
// A copy loses these headers unless it names them again; the second kind only if it replaces the metadata.
const STORAGE_HEADERS = /^x-amz-(storage-class|server-side-encryption(-aws-kms-key-id)?)$/;
const CONTENT_HEADERS = /^(cache-control|expires|content-(disposition|encoding|language))$/;
const METADATA_HEADERS = /^(content-type$|x-amz-meta-)/;
const say = words.transfer;
const unfinished = new Map(); // the copies whose originals are still there, so that a second attempt can finish

const pick = (headers, pattern) => Object.fromEntries(Object.entries(headers).filter(([name]) => pattern.test(name)));
// Naming the default encryption would make the copy depend on a backup store that can encrypt.
const storageOf = stored => pick(stored, stored['x-kofn-encrypted-by-default'] ? /^x-amz-storage/ : STORAGE_HEADERS);
const headIfThere = place => head(place).catch(() => null);

// A slow answer begins with status 200, so only its ETag shows that the work is done.
async function confirmed(...request) {
  const answer = await s3(...request);
  const etag = answer.responseText.includes('<') && text(answer.responseXML, 'ETag');
  if (!etag) throw new Error(say.unconfirmed);
  return { etag, version: answer.getResponseHeader('x-amz-version-id') ?? undefined };
}

async function tagsOf(source, stored) {
  if (!stored['x-amz-tagging-count']) return {};
  const tags = all(await s3Xml('GET', source, { tagging: '' }), 'Tag');
  const pair = node => ['Key', 'Value'].map(name => encodeURIComponent(text(node, name))).join('=');
  return { 'x-amz-tagging': tags.map(pair).join('&') };
}

async function copyInParts(target, size, { from, described, condition, signal, moved }) {
  const partBytes = Math.max(PART_BYTES, Math.ceil(size / PARTS_MAX));
  const uploadId = encode(text(await s3Xml('POST', target, { uploads: '' }, { headers: described }), 'UploadId'));
  try {
    const parts = [];
    for (let start = 0; start < size; start += partBytes) {
      moved?.(start, size);
      const partNumber = parts.length + 1;
      const headers = { ...from, 'x-amz-copy-source-range': `bytes=${start}-${Math.min(start + partBytes, size) - 1}` };
      const { etag } = await confirmed('PUT', target, { uploadId, partNumber }, { headers, signal });
      parts.push(tag('Part', leaf('PartNumber', partNumber), leaf('ETag', etag)));
    }
    const body = tag('CompleteMultipartUpload', parts);
    return await confirmed('POST', target, { uploadId }, { body, headers: condition });
  } catch (error) {
    await s3('DELETE', target, { uploadId }).catch(() => {});
    throw error;
  }
}

// Returns the headers that give a copy the ACL and the lock of the object.
export async function protectionOf({ bucket, key }) {
  const { copy_headers: headers } = await inspect(`object${queryOf({ bucket, key })}`);
  if (!headers) throw new Error(say.protectionHidden(shown(key)));
  return headers;
}

// Copies an object of any size, whose headers are `stored`. `metadata` replaces its type and its x-amz-meta-*.
// Returns the copy's ETag and version.
export async function copyObject(source, stored, target, { metadata, protection, condition, signal, moved } = {}) {
  const size = Number(stored['content-length']);
  const from = {
    'x-amz-copy-source': `/${source.bucket}/${source.key}${queryOf({ versionId: source.version })}`,
    'x-amz-copy-source-if-match': stored.etag,
  };
  const storage = { ...storageOf(stored), ...protection };
  const content = { ...pick(stored, CONTENT_HEADERS), ...metadata ?? pick(stored, METADATA_HEADERS) };
  if (size > PART_BYTES) {
    const described = { ...storage, ...content, ...await tagsOf(source, stored) };
    return copyInParts(target, size, { from, described, condition, signal, moved });
  }
  const changes = metadata && { 'x-amz-metadata-directive': 'REPLACE', ...content };
  return confirmed('PUT', target, {}, { headers: { ...from, ...storage, ...changes, ...condition } });
}

// A copy whose original may not be deleted is taken back, because its place may be public.
async function removeOriginal(source, stored, target, copy) {
  const headers = { 'If-Match': stored.etag, 'x-amz-if-match-last-modified-time': stored['last-modified'] };
  const error = await s3('DELETE', source, {}, { headers }).then(() => null, failure => failure);
  const place = `${target.bucket}/${shown(target.key)}`;
  if (!error || error.code === 'NoSuchKey') return undefined;
  if (error.status === 412) return say.changed;
  if (error.status !== 403) throw new Error(say.stillThere(place, error.message));
  // A request that the browser has repeated may be refused after the first has succeeded.
  if ((await headIfThere(source))?.etag !== stored.etag) return say.unsure(place);
  const taken = await s3('DELETE', { ...target, version: copy.version }, {},
    { headers: copy.version ? {} : { 'If-Match': copy.etag } }).catch(() => false);
  return taken ? say.undeletable : say.copyStays(place);
}

// Returns why the object was left as it is, or nothing. It throws what would stop the other objects too.
async function carry(source, target, { move, locks, keepLock, guard, signal, moved }) {
  const stored = await head(source).catch(error => {
    if (![400, 403, 404].includes(error.status)) throw error;
  });
  if (!stored) return say.unreadable;
  const state = move && await inspect(`object${queryOf(source)}`);
  if (move && !state.may.DeleteObject) return say.undeletable;
  if (move && isLocked(state) && locks === false) return say.unlockable(target.bucket);
  await guard(source, target);
  const protection = move && ((source.bucket === target.bucket && state.copy_headers)
    || await keepLock(state, shown(source.key)));
  const route = JSON.stringify([source, target, stored.etag, state.revision]);
  const there = (unfinished.has(route) || stored['content-length'] > PART_BYTES) && await headIfThere(target);
  if (there && there.etag !== unfinished.get(route)?.etag) return say.taken;
  const copy = there ? unfinished.get(route) : await copyObject(source, stored, target,
    { protection, condition: { 'If-None-Match': '*' }, signal, moved }).catch(error => {
    if (error.code !== 'PreconditionFailed') throw error;
  });
  if (!copy) return await headIfThere(target) ? say.taken : say.changed;
  if (!move) return undefined;
  unfinished.set(route, copy);
  const reason = await removeOriginal(source, stored, target, copy);
  if (!reason) unfinished.delete(route);
  return reason;
}

async function* pairsOf(routes) {
  for (const [{ bucket, key, folder }, target] of routes) {
    for await (const entries of folder ? pages(bucket, { prefix: key }) : [[{ key }]]) {
      for (const entry of entries) {
        yield [{ bucket, key: entry.key }, { ...target, key: target.key + entry.key.slice(key.length) }];
      }
    }
  }
}

// Whether a copy at `place` would land among the sources. The lists of their folders would then meet it again.
function isAmong(routes, place) {
  const raw = rawOf(place.key);
  return routes.some(([{ bucket, key, folder }]) =>
    bucket === place.bucket && (folder ? raw.startsWith(rawOf(key)) : raw === rawOf(key)));
}

// A route is [entry, its new place].
async function carryAll(routes, move, signal, status) {
  if (routes.some(([, target]) => isAmong(routes, target))) throw new Error(say.intoItself);
  const pairs = pairsOf(routes);
  const { bucket } = routes[0][1];
  const { locked: locks, public: rights } = (await inspect(`buckets${queryOf({ bucket })}`))[bucket] ?? {};
  const guard = destinationGuard(bucket, rights);
  const keepLock = lockKeeper(bucket);
  const reasons = [];
  let [done, left] = [0, 0];
  const summary = () => (move ? say.moved : say.copied)(done);
  // A worker that throws ends `pairs`, so the others stop after their objects.
  const work = async () => {
    for await (const [source, target] of pairs) {
      signal.throwIfAborted();
      const moved = (sent, size) => fill(status, summary(), say.part(shown(source.key), bytes(sent), bytes(size)));
      const reason = isAmong(routes, target) ? say.among
        : await carry(source, target, { move, locks, keepLock, guard, signal, moved }).catch(error => {
          throw Object.assign(error, { message: `${shown(source.key)}: ${error.message}` });
        });
      if (!reason) done++;
      else if (left++ < REASONS_SHOWN) reasons.push(`${shown(source.key)} ${reason}`);
      fill(status, summary());
    }
  };
  const failure = (await Promise.allSettled(Array.from({ length: AT_ONCE }, work))).find(({ reason }) => reason);
  if (signal.aborted || !(failure || left)) notify(summary());
  if (failure) throw failure.reason;
  if (left) throw new Error([say.left(left), ...reasons].join('\n'));
}

// Returns a field and a function that reads its key. An untouched field keeps bytes that a person cannot type.
function keyInput(key, attributes, tidy) {
  const control = input({ value: decode(key), ...attributes });
  const first = control.value;
  return [control, () => control.value === first ? key : encode(tidy(control.value.replace(/^\/+|\/+$/g, '')))];
}

// `kind` is copy, move or rename. The entries lie in the folder `prefix`. `ended` gets the new place of the first
// entry if all went well.
export function askTransfer(kind, entries, prefix, ended) {
  const nameIn = ({ key, folder }) => key.slice(prefix.length, folder ? -1 : undefined);
  const single = entries.length === 1;
  const bucket = input({ value: entries[0].bucket, required: true, pattern: ' *[a-z0-9][a-z0-9.\\-]* *' });
  const [folder, readFolder] = keyInput(prefix, {}, typed => typed && `${typed}/`);
  const [name, readName] = keyInput(nameIn(entries[0]), { required: true, pattern: '.*[^\\/].*' }, typed => typed);
  const status = h('p.muted', { role: 'status' });
  const content = [
    nameList(entries.map(({ key }) => shown(key))),
    kind !== 'rename' && [field(say.bucket, bucket), field(say.folder, folder, say.folderHint)],
    single && field(kind === 'rename' ? say.newName : words.name, name),
    h('small', say.hint, ` ${kind === 'copy' ? say.copyHint : say.moveHint}`),
    status,
  ];
  ask(say.titles[kind](entries.length), content, say.now[kind], async signal => {
    const routes = entries.map(entry => [entry, {
      bucket: bucket.value.trim(),
      key: readFolder() + (single ? readName() : nameIn(entry)) + (entry.folder ? '/' : ''),
    }]);
    let arrived;
    try {
      await carryAll(routes, kind !== 'copy', signal, status);
      arrived = routes[0][1];
    } finally {
      ended(arrived);
    }
  });
}
