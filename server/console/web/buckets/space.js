// space.js: what takes a bucket's space. It counts through S3, so a person sees only what they may list.
import { all, list, s3Xml, text } from '../api.js';
import { bytes, encode } from '../format.js';
import { button, facts, fill, h, unreadable } from '../ui.js';
import { words } from '../words.js';

const FIRST_PAGES = 3; // of each list, until the person asks for all
const PAGE_UPLOADS = 20;
const say = words.space;

const listUploads = (bucket, limit, from) =>
  s3Xml('GET', { bucket }, { uploads: '', 'encoding-type': 'url', 'max-uploads': limit, ...from });
const isTruncated = xml => text(xml, 'IsTruncated') === 'true';

// Returns whether a bucket without current objects is known to hold versions or uploads.
export async function hasHiddenData(bucket) {
  const found = await Promise.allSettled([list(bucket, { versions: true, limit: 1 }).then(page => page.entries),
    listUploads(bucket, 1).then(xml => all(xml, 'Upload'))]);
  return found.some(({ value }) => value?.length);
}

// Returns undefined if the upload has ended meanwhile.
async function uploadSize(bucket, upload) {
  const query = { uploadId: encode(text(upload, 'UploadId')) };
  for (let size = 0; ;) {
    const xml = await s3Xml('GET', { bucket, key: text(upload, 'Key') }, query).catch(error => {
      if (error.code !== 'NoSuchUpload') throw error;
    });
    if (!xml) return undefined;
    for (const part of all(xml, 'Size')) size += Number(part.textContent);
    if (!isTruncated(xml)) return size;
    query['part-number-marker'] = text(xml, 'NextPartNumberMarker');
  }
}

// These two pass one page to `add`, and return the start of the next page, or false.
async function addVersions(bucket, from, add) {
  const { entries, next } = await list(bucket, { versions: true, from });
  for (const { deleted, latest, size } of entries) add(deleted ? 'markers' : latest ? 'current' : 'noncurrent', size);
  return next;
}

async function addUploads(bucket, from, add) {
  const xml = await listUploads(bucket, PAGE_UPLOADS, from);
  const sizes = await Promise.all(all(xml, 'Upload').map(upload => uploadSize(bucket, upload)));
  for (const size of sizes) if (size !== undefined) add('uploads', size);
  return isTruncated(xml)
    && { 'key-marker': text(xml, 'NextKeyMarker'), 'upload-id-marker': encode(text(xml, 'NextUploadIdMarker')) };
}

export async function space(bucket) {
  const sums = Object.fromEntries(Object.keys(say.kinds).map(kind => [kind, { count: 0, size: 0 }]));
  const [versions, uploads] = [addVersions, addUploads].map(read => ({ read, from: {} }));
  // The rows have their final height at once, so that a slow count does not move the forms below.
  const draw = amount => facts(Object.entries(say.kinds)
    .map(([kind, { name, remedy }]) => [name, [h('div', amount(kind)), h('small', remedy)]]));
  const shown = h('div', draw(() => h('span', { 'aria-busy': 'true' }, words.loading)));
  const rest = button(say.countAll, () => count(() => shown.isConnected), { hidden: true });
  const hasMore = () => versions.from || uploads.from;

  function add(kind, size) {
    sums[kind].count++;
    sums[kind].size += size;
  }

  function amountOf(kind) {
    const amount = say.amount(bytes(sums[kind].size), sums[kind].count, say.kinds[kind].noun);
    return (kind === 'uploads' ? uploads : versions).from ? say.atLeast(amount) : amount;
  }

  async function count(continues) {
    for (let page = 0; hasMore() && continues(page); page++) {
      for (const one of [versions, uploads]) one.from &&= await one.read(bucket, one.from, add);
      fill(shown, draw(amountOf));
    }
    rest.hidden = !hasMore();
  }

  count(page => page < FIRST_PAGES).catch(error => fill(shown, unreadable(error)));
  return [shown, h('div.row', rest)];
}
