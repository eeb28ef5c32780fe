// object.js: one object or version, with its link, tags, metadata and history.
import { all, expecting, head, leaf, list, session, shareLink, tag, text, urlOf } from '../api.js';
import { readState } from '../buckets/badges.js';
import { openSetting } from '../buckets/documents.js';
import { askTransfer, copyObject, protectionOf } from './copy.js';
import { bytes, date, decode, encode, folderOf, fromHeader, moment, nameOf, shown, toHeader } from '../format.js';
import { neighbours } from './pictures.js';
import { linkTo, pager, trail } from '../places.js';
import { isPicture, preview } from './preview.js';
import { isLocked, lockCard, lockText, mayDeleteVersion, protectionBadges, readProtection } from './protection.js';
import { askRemove } from './remove.js';
import { restoreVersion } from './restore.js';
import {
  badge, badgedHeading, button, card, copyField, dialog, facts, field, fill, form, h, hidden, input, later, notify,
  pairRows, refresh, select, table, unreadable,
} from '../ui.js';
import { words } from '../words.js';

const PAGE_VERSIONS = 20;
const META = 'x-amz-meta-';
const say = words.object;

function s3Address() {
  const [, host, port] = session.s3_listen.match(/^(.*):(\d+)$/);
  const everywhere = ['', '0.0.0.0', '[::]'].includes(host);
  const name = everywhere || session.s3_tls ? location.hostname : host;
  return session.share_url ?? `${session.s3_tls ? 'https' : 'http'}://${name}:${port}`;
}

function share(place) {
  if (/^\.\.?$/.test(place.key)) throw new Error(words.share.dots);
  const time = select(words.share.times, '86400');
  const address = input({ type: 'url', required: true, pattern: 'https?://[^\\/]+/?', value: s3Address() });
  const result = h('div.stack');
  const content = [field(words.share.time, time), field(words.share.address, address, words.share.addressHint)];
  dialog(words.share.title, [form(content, words.share.make, async () => {
    const link = await shareLink(place, address.value, time.value);
    fill(result, copyField(words.share.link, link), h('small', words.share.ends(date(Date.now() + time.value * 1000))));
    result.querySelector('button').focus();
  }), result]).addEventListener('input', () => fill(result));
}

function showNewest({ bucket, key }) {
  history.replaceState(null, '', linkTo('object', { bucket, key }));
  refresh();
}

function pairsForm(pairs, save, before) {
  const { rows, add: beside, read } = pairRows(pairs, words.add);
  return form([before, rows], words.save, () => save(read()), { beside });
}

async function tags(place, may) {
  const { stored: answer, save } = await openSetting(place, 'tagging');
  const stored = all(answer.responseXML, 'Tag').map(node => [text(node, 'Key'), text(node, 'Value')]);
  if (may.PutObjectTagging === false && may.PutObjectVersionTagging === false) {
    return stored.length ? facts(stored.map(([name, value]) => [name, value || ' '])) : h('p.muted', say.noTags);
  }
  return pairsForm(stored, pairs => {
    const set = pairs.map(([name, value]) => tag('Tag', leaf('Key', name), leaf('Value', value)));
    return save(tag('Tagging', tag('TagSet', set)));
  });
}

function metadata(place, stored, { may, revision }) {
  const known = Object.entries(stored).filter(([name]) => name.startsWith(META))
    .map(([name, value]) => [name.slice(META.length), fromHeader(value)]);
  if (place.version || !may.PutObject) return facts([[say.type, stored['content-type']], ...known]);
  const type = input({ value: stored['content-type'], required: true, pattern: '[ -~]+' });
  return pairsForm(known, async pairs => {
    const changes = { 'content-type': type.value };
    for (const [name, value] of pairs) {
      const header = META + name.toLowerCase();
      if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name) || header in changes) throw new Error(say.badName(name));
      changes[header] = fromHeader(stored[header] ?? '') === value ? stored[header] ?? '' : toHeader(value);
    }
    const condition = { 'If-Match': stored.etag, ...expecting(revision) };
    const [now, protection] = await Promise.all([head(place), protectionOf(place)]); // Its tags may be new.
    await copyObject(place, { ...now, etag: stored.etag }, place, { metadata: changes, protection, condition });
    notify(words.saved);
    refresh();
  }, [h('small', say.metadataHint), field(say.type, type)]);
}

function versionRow(entry) {
  const { bucket, key, version, deleted, latest, state } = entry;
  const restore = async () => {
    await restoreVersion(entry);
    notify(words.versions.restored);
    showNewest(entry);
  };
  const href = linkTo('object', { bucket, key, version: latest ? undefined : version });
  return [
    deleted
      ? [moment(entry.changed), badge(words.versions.deleted), latest && h('small', words.versions.markerHint)]
      : [h('a', { href }, moment(entry.changed)), latest && badge(words.versions.current, 'good'),
        isLocked(state) && [badge(words.lock.locked, 'good'), h('small', lockText(state))]],
    !deleted && bytes(entry.size),
    h('div.row', !deleted && !latest && state.may.PutObject !== false && button(words.versions.restore, restore),
      mayDeleteVersion(state)
        && button(words.delete, () => askRemove([entry], true, whole => whole && showNewest(entry)))),
  ];
}

function versions({ bucket, key }) {
  const load = async from => {
    const page = await list(bucket, { prefix: key, versions: true, limit: PAGE_VERSIONS, from });
    const entries = page.entries.filter(entry => entry.key === key);
    const { locked, may_delete_version: DeleteObjectVersion, may_write: PutObject } = await readState(bucket);
    await Promise.all(entries.map(async entry => {
      const own = locked !== false && !entry.deleted ? await readProtection(entry) : {};
      entry.state = { ...own, may: { DeleteObjectVersion, PutObject, ...own.may } };
    }));
    return { entries, next: entries.length === page.entries.length && page.next };
  };
  const draw = ({ entries }) => entries.every(entry => entry.version === 'null' && entry.latest)
    ? h('p.muted', words.versions.none)
    : table([[words.changed], [words.size, 'figure'], [hidden(words.actions), 'actions']], entries.map(versionRow));
  return pager(load, draw, { drawError: unreadable }).element;
}

async function details(place, showState) {
  const state = await readProtection(place); // Its revision must not be newer than the headers.
  const stored = await head(place);
  showState(state);
  return h('div.split',
    h('section.card.preview', { 'aria-label': words.preview.title }, preview(place, stored)),
    h('div.stack',
      card(say.details, facts([
        [words.size, bytes(Number(stored['content-length']))],
        [words.changed, moment(stored['last-modified'])],
        [say.etag, stored.etag.replaceAll('"', '')],
        [say.version, stored['x-amz-version-id'] !== 'null' && stored['x-amz-version-id']],
        [words.encryption.title, stored['x-amz-server-side-encryption']],
        [say.public, say.publicStates[state.public] ?? words.unknown],
      ])),
      lockCard({ ...place, version: encode(stored['x-amz-version-id'] ?? 'null') }, state),
      card(say.tags, later(() => tags(place, state.may).catch(unreadable))),
      card(say.metadata, metadata(place, stored, state))));
}

export function objectPage({ bucket, key, version }, signal) {
  const place = { bucket, key, version };
  const prefix = folderOf(key);
  const removed = whole => whole && location.replace(linkTo('objects', { bucket, prefix }));
  const transfer = kind => button(words.transfer[kind], () => askTransfer(kind, [place], prefix,
    arrived => arrived && kind !== 'copy' && location.replace(linkTo('object', arrived))));
  const [actions, badges] = [h('div.row'), h('span.badges')];
  const arrows = !version && isPicture(key) && neighbours(place, signal);
  function showState(state) {
    const deletes = version ? mayDeleteVersion(state) : state.may.DeleteObject !== false;
    const moves = deletes && !isLocked(state) ? ['move', ...state.may.PutObject === false ? [] : ['rename']] : [];
    fill(badges, version && badge(words.versions.older), protectionBadges(state));
    fill(actions, !version && [arrows, ['copy', ...moves].map(transfer)],
      deletes && button(!version && isLocked(state) ? say.addMarker : words.delete,
        () => askRemove([place], Boolean(version), removed)),
      h('a.button', { href: urlOf(place), download: decode(nameOf(key)) }, say.download),
      button(words.share.title, () => share(place), { class: 'primary' }));
  }
  return [
    trail(bucket, prefix),
    badgedHeading(shown(nameOf(key)), badges, actions),
    later(() => details(place, showState)),
    card(words.versions.title, versions(place)),
  ];
}
