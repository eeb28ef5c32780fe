// objects.js: one folder of a bucket, which also takes the files to upload.
import { list, s3 } from '../api.js';
import { badgesOf, readState } from '../buckets/badges.js';
import { hasHiddenData } from '../buckets/space.js';
import { bytes, date, decode, encode, moment, nameOf, shown } from '../format.js';
import { thumbnails } from './pictures.js';
import { linkTo, pager, trail } from '../places.js';
import { isPicture } from './preview.js';
import { search as findNames } from './search.js';
import { selectionButtons } from './selection.js';
import { ask, badge, badgedHeading, button, empty, field, fill, h, icon, input, table } from '../ui.js';
import { upload } from './uploads.js';
import { words } from '../words.js';

const PAGE_KEYS = 100;
const TYPING_MS = 200;
const say = words.objects;
let asTiles = false;

// A file or folder that the browser cannot read, such as one with a Latin-1 name, comes without a file.
async function* filesBelow(entry) {
  const attempt = read => new Promise(read).catch(() => null);
  const path = entry.fullPath.slice(1);
  if (entry.isFile || !entry.name) { // Chromium gives such an entry no name.
    yield [path, !entry.name ? null : await attempt((resolve, reject) => entry.file(resolve, reject))];
    return;
  }
  const reader = entry.createReader();
  for (;;) {
    const children = await attempt((resolve, reject) => reader.readEntries(resolve, reject));
    if (!children) yield [`${path}/`, null];
    if (!children?.length) return;
    for (const child of children) yield* filesBelow(child);
  }
}

async function* filesDropped(items) {
  for (const [entry, file] of items) {
    if (entry?.isDirectory) yield* filesBelow(entry);
    else if (file) yield [file.name, file];
  }
}

function takeDrops(zone, take, signal) {
  const mark = on => zone.classList.toggle('dropping', on);
  addEventListener('dragover', event => mark(event.dataTransfer.types.includes('Files')), { signal });
  addEventListener('dragleave', () => mark(false), { signal });
  addEventListener('drop', event => {
    mark(false);
    // The browser empties the list at the first await.
    const items = [...event.dataTransfer.items].map(item => [item.webkitGetAsEntry(), item.getAsFile()]);
    take(filesDropped(items));
  }, { signal });
}

function chooseFiles(webkitdirectory, take) {
  const onchange = ({ target }) => take([...target.files].map(file => [file.webkitRelativePath || file.name, file]));
  h('input', { type: 'file', multiple: true, webkitdirectory, onchange }).click();
}

function askFolder(bucket, prefix) {
  const name = input({ required: true });
  ask(say.newFolder, field(words.name, name), words.create, async () => {
    const key = `${prefix}${encode(name.value.replace(/\/+$/, ''))}/`;
    await s3('PUT', { bucket, key });
    location.hash = linkTo('objects', { bucket, prefix: key });
  });
}

function rowOf(entry, name, { versions, thumbnail }) {
  const { bucket, key, folder, deleted, latest } = entry;
  const version = latest || deleted ? undefined : entry.version;
  const href = folder
    ? linkTo('objects', { bucket, prefix: key, versions })
    : linkTo('object', { bucket, key, version });
  const kind = folder ? 'folder' : isPicture(key) ? 'picture' : 'file';
  const frame = h('span.thumbnail', icon(kind));
  thumbnail(frame, entry);
  return [
    [h(`a.entry.${kind}`, { href }, frame, h('bdi', name)),
      deleted && badge(words.versions.deleted), version && badge(words.versions.older)],
    !folder && !deleted && bytes(entry.size),
    !folder && (versions ? moment : date)(entry.changed),
  ];
}

// `onselect` gets the ticked entries after every change.
function entryTable(entries, view, onselect) {
  const names = entries.map(({ key }) => shown(key.slice(view.prefix.length) || key));
  const boxes = names.map(name => h('input', { type: 'checkbox', 'aria-label': say.select(name), onchange }));
  const every = h('input', { type: 'checkbox', 'aria-label': say.selectAll, onchange });

  function onchange({ target }) {
    if (target === every) for (const box of boxes) box.checked = every.checked;
    const ticked = entries.filter((_, i) => boxes[i].checked);
    every.checked = ticked.length === entries.length;
    every.indeterminate = ticked.length > 0 && !every.checked;
    onselect(ticked);
  }

  return table([[every, 'tick'], [words.name], [words.size, 'figure'], [words.changed, 'figure wide']],
    entries.map((entry, i) => [boxes[i], ...rowOf(entry, names[i], view)]));
}

export function objectsPage({ bucket, prefix: asked = '', versions, search: sought = '', begins }, signal) {
  const prefix = asked.replace(/[^/]$/, '$&/');
  let selected = [];
  let typing;
  const state = readState(bucket);
  let rights = {};
  const take = files => upload(files, path => ({ bucket, key: prefix + encode(path.toWellFormed()) }));
  const thumbnail = thumbnails(signal);
  const actions = h('div.row');
  const search = input({ type: 'search', 'aria-label': say.search, placeholder: say.search, value: decode(sought),
    oninput });
  const anchored = h('input', { type: 'checkbox', checked: Boolean(begins), onchange });
  const anchoredLabel = h('label.row', { hidden: true }, anchored, say.begins);
  const reach = h('small', { role: 'status' });
  let listing = new AbortController();
  const toggle = h('input', { type: 'checkbox', checked: Boolean(versions), onchange });
  const tiles = h('input', { type: 'checkbox', checked: asTiles, onchange: arrange });
  const pages = pager(async from => {
    const options = { prefix, delimiter: '/', versions, limit: PAGE_KEYS, from };
    listing.abort();
    listing = new AbortController();
    const page = search.value && !anchored.checked
      ? await findNames(bucket, search.value, options, AbortSignal.any([signal, listing.signal]))
      : await list(bucket, { ...options, prefix: prefix + encode(search.value) });
    rights = await state;
    return { ...page, hides: !page.entries.length && !prefix && !search.value && await hasHiddenData(bucket) };
  }, draw, { remembers: true });
  const zone = h('div.zone', { 'data-hint': say.drop }, pages.element);

  function oninput() {
    clearTimeout(typing);
    typing = setTimeout(() => signal.aborted || onchange(), TYPING_MS);
  }

  function onchange() {
    versions = toggle.checked ? 1 : undefined;
    const typed = search.value ? { search: encode(search.value), begins: anchored.checked ? 1 : undefined } : {};
    history.replaceState(null, '', linkTo('objects', { bucket, prefix, versions, ...typed }));
    pages.restart();
  }

  function arrange() {
    asTiles = zone.classList.toggle('gallery', tiles.checked);
  }

  function onselect(entries) {
    selected = entries;
    const view = { bucket, prefix, versions, rights, searches: Boolean(search.value) };
    fill(actions, selectionButtons(entries, view, pages.restart));
  }

  function draw(page) {
    // An empty object with the folder's own name only keeps the folder there.
    const entries = page.entries.filter(entry => entry.key !== prefix || entry.size);
    onselect([]);
    actions.hidden = !entries.length;
    anchoredLabel.hidden = !search.value;
    toggle.parentElement.hidden = rights.may?.ListBucketVersions === false;
    fill(reach, page.looked >= 0 && say.looked(page.looked, Boolean(page.next)));
    if (entries.length) return entryTable(entries, { prefix, versions, thumbnail }, onselect);
    if (search.value) return empty('file', say.noMatch, anchored.checked ? say.beginsHint : say.noMatchHint);
    if (!page.hides) return empty('upload', say.none, rights.may_write !== false && say.noneHint);
    return empty('file', say.noneCurrent, h('a', { href: linkTo('settings', { bucket }) }, say.stillUsed));
  }

  const writes = [
    button(say.newFolder, () => askFolder(bucket, prefix)),
    button(say.uploadFolder, () => chooseFiles(true, take), { class: 'wide' }),
    button([icon('upload'), say.uploadFiles], () => chooseFiles(false, take), { class: 'primary' }),
  ];
  state.then(known => writes.forEach(element => element.toggleAttribute('hidden', known.may_write === false)));
  arrange();
  takeDrops(zone, take, signal);
  addEventListener('uploaded', () => selected.length || pages.reload(), { signal });
  return [
    trail(bucket, prefix),
    badgedHeading(shown(nameOf(prefix.slice(0, -1))) || bucket, !prefix && badgesOf(bucket, signal, state),
      h('a.button', { href: linkTo('settings', { bucket }) }, words.settings.title), writes),
    h('div.row.tools', search, anchoredLabel, h('label.row', toggle, say.versions), h('label.row', tiles, say.tiles),
      actions),
    zone,
    reach,
  ];
}
