// quota.js: what buckets and users hold, and their quotas. Operators set them, and other users see their own.
import { admin, expecting, may, ownQuota, queryOf } from '../api.js';
import { bytes, encode, number } from '../format.js';
import { ask, badge, field, fill, form, h, input, progress, refresh } from '../ui.js';
import { words } from '../words.js';

const say = words.quota;

// A user who is no operator gets only the buckets that are their own.
const read = query => may('GetBucketQuota') ? admin('GET', `quota${queryOf(query)}`) : ownQuota(queryOf(query));
// Pages that only mention the use do without it where it cannot be had.
export const allUse = () => read().catch(() => ({ buckets: [], users: [] }));

function meter(label, used, most, show) {
  if (most === null) return h('small', show(used));
  return [h('small', say.of(show === bytes ? bytes(used) : number(used), show(most)), ' ',
    used >= most && badge(say.full, 'warn')), progress(label, used, most)];
}

export function use(entry) {
  if (entry.bytes === null) return h('small', say.unknown);
  return h('span.use', meter(say.bytesUsed, entry.bytes, entry.quota_bytes, bytes),
    meter(say.objectsUsed, entry.objects, entry.quota_objects, count => say.objects(number(count))),
    entry.saved_bytes > 0 && h('small', say.saved(bytes(entry.saved_bytes))));
}

// The server lists only the users that have a quota.
export function useOfUser({ buckets, users }, id) {
  const own = buckets.filter(bucket => bucket.owner === id);
  const sum = name => own.some(bucket => bucket[name] === null) ? null : own.reduce((n, bucket) => n + bucket[name], 0);
  return users.find(user => user.owner === id)
    ?? (own.length > 0 && { bytes: sum('bytes'), objects: sum('objects'), quota_bytes: null, quota_objects: null });
}

// Returns the shortest text that means exactly this size, so that saving a form does not round it.
function typedSize(size) {
  if (size === null) return '';
  const units = [...'PTGMK'].flatMap((name, i) => [[`${name}iB`, 1024 ** (5 - i)], [`${name}B`, 1000 ** (5 - i)]]);
  const texts = units.filter(([, factor]) => size >= factor && size * 100 % factor === 0)
    .map(([name, factor]) => `${size / factor} ${name}`);
  return texts.sort((a, b) => a.length - b.length)[0] ?? `${size} B`;
}

function editor(entry, subject) {
  const size = input({ value: typedSize(entry.quota_bytes) });
  const count = input({ value: entry.quota_objects, inputmode: 'numeric' });
  const typed = control => encode(control.value.trim().replace(/(\d)[, ](?=\d{3}\b)/g, '$1') || 'none');
  return {
    fields: [field(say.size, size, say.sizeHint), field(say.count, count, say.countHint)],
    async save() {
      const headers = expecting(`${entry.quota_bytes ?? 'none'},${entry.quota_objects ?? 'none'}`);
      const query = queryOf({ ...subject, bytes: typed(size), objects: typed(count) });
      const answer = await admin('PUT', `quota${query}`, undefined, { headers });
      [entry] = subject.bucket ? answer.buckets : answer.users;
      [size.value, count.value] = [typedSize(entry.quota_bytes), entry.quota_objects];
      return answer;
    },
  };
}

export async function quota(bucket) {
  const answer = await read({ bucket });
  const shown = h('div.stack');
  const show = ({ buckets, users }) =>
    fill(shown, buckets.map(use), users.map(user => h('div', h('p', say.allOf(user.name)), use(user))));
  if (!answer.buckets.length) return h('p.muted', say.foreign);
  show(answer);
  if (!may('SetBucketQuota')) return [shown, h('p.muted', say.rootSets)];
  const { fields, save } = editor(answer.buckets[0], { bucket });
  return [shown, form(fields, words.save, () => save().then(show).then(() => words.saved))];
}

export async function askUserQuota(name) {
  const subject = { user: encode(name) };
  const { fields, save } = editor((await read(subject)).users[0], subject);
  ask(say.ofUser(name), [h('p', say.userHint), fields], words.save, () => save().then(refresh));
}
