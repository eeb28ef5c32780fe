// transfer.js: sends one file, in parts if it is large. After a pause or a failure it keeps the parts that arrived.
import { head, leaf, s3, s3Xml, tag, text, urlOf } from '../api.js';
import { encode } from '../format.js';
import { sleep } from '../ui.js';
import { words } from '../words.js';

const PART_BYTES = 8 << 20;
const PARTS_MAX = 10000;
const RETRY_PAUSES_MS = [500, 2000];
const PASSING_STATUSES = [0, 500, 502, 503, 504];

async function patiently(signal, request) {
  for (const pause of RETRY_PAUSES_MS) {
    try {
      return await request();
    } catch (error) {
      if (signal.aborted || !PASSING_STATUSES.includes(error.status)) throw error;
      await sleep(pause);
    }
  }
  return request();
}

// An attempt whose answer was lost may have stored the file, and the browser itself repeats some requests unseen.
async function isStored(place, file, signal) {
  if (Number((await head(place))['content-length']) !== file.size) return false;
  const [ours, theirs] = await Promise.all([file.bytes(), fetch(urlOf(place), { signal }).then(got => got.bytes())]);
  return ours.length === theirs.length && ours.every((byte, i) => byte === theirs[i]);
}

export class Transfer {
  sent = 0;
  replace = false; // Without this, the transfer fails with PreconditionFailed if the key exists.
  #uploadId;
  #etags = [];

  constructor(place, file) {
    this.place = place;
    this.file = file;
  }

  async run(signal, moved) {
    const { place, file } = this;
    if (!await file?.slice(0, 1).bytes().catch(() => null))
      throw new Error(place.key.endsWith('/') ? words.uploads.unnamed : words.uploads.unreadable);
    const type = { 'Content-Type': file.type || 'application/octet-stream' };
    const condition = this.replace ? {} : { 'If-None-Match': '*' };
    const partBytes = Math.max(PART_BYTES, Math.ceil(file.size / PARTS_MAX));
    const put = (start, query, headers) => {
      const body = file.slice(start, start + partBytes);
      const onprogress = loaded => moved(this.sent = start + loaded);
      return patiently(signal, () => s3('PUT', place, query, { body, headers, signal, onprogress }));
    };
    if (file.size <= partBytes) {
      await put(0, {}, { ...type, ...condition }).catch(async error => {
        if (error.code !== 'PreconditionFailed' || !await isStored(place, file, signal).catch(() => false)) throw error;
      });
      return;
    }
    // A pause interrupts neither POST, because their outcomes must be known.
    const post = (query, options) => patiently(signal, () => s3Xml('POST', place, query, options));
    this.#uploadId ??= encode(text(await post({ uploads: '' }, { headers: type }), 'UploadId'));
    const uploadId = this.#uploadId;
    for (let index = this.#etags.length; index * partBytes < file.size; index++) {
      const answer = await put(index * partBytes, { uploadId, partNumber: index + 1 });
      this.#etags.push(answer.getResponseHeader('ETag'));
    }
    const parts = this.#etags.map((etag, index) => tag('Part', leaf('PartNumber', index + 1), leaf('ETag', etag)));
    await post({ uploadId }, { body: tag('CompleteMultipartUpload', parts), headers: condition });
    this.#uploadId = undefined;
  }

  // Frees the parts. If the server cannot be told, they stay until a lifecycle rule removes them.
  async discard() {
    const uploadId = this.#uploadId;
    this.#uploadId = undefined;
    this.#etags = [];
    if (uploadId) await s3('DELETE', this.place, { uploadId }).catch(() => {});
  }
}
