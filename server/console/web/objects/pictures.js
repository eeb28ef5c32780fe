// pictures.js: the thumbnails of a folder, and the way from one picture to the next.
import { list, urlOf } from '../api.js';
import { folderOf, rawOf } from '../format.js';
import { linkTo } from '../places.js';
import { endingOf, isPicture } from './preview.js';
import { h } from '../ui.js';
import { words } from '../words.js';

// The server stores no thumbnails, so each costs its whole picture. Only the small copy stays in memory.
const THUMBNAIL_SOURCE_BYTES_MAX = 16 << 20;
const THUMBNAIL = { width: 280, height: 210 };
const LOADING_MAX = 2; // A browser opens six connections, and uploads take three.
const say = words.pictures;

async function paint(frame, entry, signal) {
  const image = new Image();
  const stop = () => image.removeAttribute('src');
  signal.addEventListener('abort', stop);
  image.src = urlOf(entry, endingOf(entry.key));
  await image.decode().finally(() => signal.removeEventListener('abort', stop));
  const canvas = h('canvas', { ...THUMBNAIL, 'aria-hidden': 'true' });
  const scale = Math.max(canvas.width / image.naturalWidth, canvas.height / image.naturalHeight);
  const [width, height] = [image.naturalWidth * scale, image.naturalHeight * scale];
  const pen = Object.assign(canvas.getContext('2d'), { imageSmoothingQuality: 'high' });
  pen.drawImage(image, (canvas.width - width) / 2, (canvas.height - height) / 2, width, height);
  frame.replaceChildren(canvas);
}

// Returns a function that puts a thumbnail into an entry's frame once that is in sight, until `signal` fires.
export function thumbnails(signal) {
  const entries = new WeakMap();
  const inSight = new Set();
  let loading = 0;
  const watcher = new IntersectionObserver(changes => {
    for (const { target, isIntersecting } of changes) inSight[isIntersecting ? 'add' : 'delete'](target);
    advance();
  }, { rootMargin: '200px' });

  function advance() {
    for (const frame of inSight) {
      if (loading >= LOADING_MAX || signal.aborted) return;
      inSight.delete(frame);
      watcher.unobserve(frame);
      loading++;
      // A file that is no picture after all keeps its icon.
      paint(frame, entries.get(frame), signal).catch(() => {}).then(() => advance(loading--));
    }
  }

  signal.addEventListener('abort', () => watcher.disconnect());
  return (frame, entry) => {
    if (!isPicture(entry.key) || !entry.size || entry.size > THUMBNAIL_SOURCE_BYTES_MAX) return;
    entries.set(frame, entry);
    watcher.observe(frame);
  };
}

async function* entriesAfter({ bucket, key }, start, signal) {
  for (let from = { 'start-after': start }; from && !signal.aborted;) {
    const page = await list(bucket, { prefix: folderOf(key), delimiter: '/', from });
    yield* page.entries.filter(entry => !entry.folder);
    from = page.next;
  }
}

async function nextPicture(place, signal) {
  for await (const { key } of entriesAfter(place, place.key, signal)) if (isPicture(key)) return key;
  return undefined;
}

// S3 lists only forwards. The search begins close to the name, and goes further back each time that it finds nothing.
async function previousPicture(place, signal) {
  const folder = folderOf(place.key);
  const letters = place.key.slice(folder.length).match(/%..|./g);
  let found;
  for (let dropped = 1; !found && dropped < 2 * letters.length; dropped *= 2) {
    for await (const { key } of entriesAfter(place, folder + letters.slice(0, -dropped).join(''), signal)) {
      if (rawOf(key) >= rawOf(place.key)) break;
      if (isPicture(key)) found = key;
    }
  }
  return found;
}

// Returns the links to the pictures before and after this one in its folder. The arrow keys follow them too.
export function neighbours(place, signal) {
  return [['ArrowLeft', previousPicture, say.previous, '‹'], ['ArrowRight', nextPicture, say.next, '›']]
    .map(([arrow, find, label, sign]) => {
      const link = h('a.button', { 'aria-label': label, title: label, 'aria-keyshortcuts': arrow, hidden: true }, sign);
      // A key that may read but not list has no neighbours.
      const ready = find(place, signal).catch(() => {}).then(key => {
        if (key) Object.assign(link, { href: linkTo('object', { bucket: place.bucket, key }), hidden: false });
      });
      addEventListener('keydown', async event => {
        const modified = event.altKey || event.ctrlKey || event.metaKey || event.shiftKey;
        if (event.key !== arrow || modified || event.target.closest('input, select, textarea, dialog')) return;
        await ready;
        if (link.href && !signal.aborted) location.replace(link.href);
      }, { signal });
      return link;
    });
}
