// search.js: finds the names in one folder that contain a text, in any case.
//
// S3 lists only by prefix, so this reads the folder's list, and stops at a bound. The next page goes on from there.
import { list } from '../api.js';
import { decode, encode } from '../format.js';

const PAGES_MAX = 10; // of 1,000 names

const plain = text => text.normalize().toLowerCase();

// Returns a page as list() does, and in `looked` how many names this page and those before it have read. What is
// typed before a slash names a folder.
export async function search(bucket, typed, { prefix, versions, limit, from }, signal) {
  const cut = typed.lastIndexOf('/') + 1;
  const [folder, wanted] = [prefix + encode(typed.slice(0, cut)), plain(typed.slice(cut))];
  const entries = [];
  let { looked = 0, start } = from ?? {};
  for (let pages = 0; pages < PAGES_MAX && entries.length < limit && start !== false; pages++) {
    signal.throwIfAborted();
    const page = await list(bucket, { prefix: folder, delimiter: '/', versions, from: start });
    entries.push(...page.entries.filter(({ key }) => plain(decode(key.slice(folder.length))).includes(wanted)));
    looked += page.entries.length;
    start = page.next;
  }
  return { entries, looked, next: start && { looked, start } };
}
