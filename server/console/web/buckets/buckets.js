// buckets.js: the list of buckets, the space that is left for them, and the form for a new one.
import { admin, all, leaf, may, pools, queryOf, s3, s3Xml, tag, text } from '../api.js';
import { bytes, day, encode } from '../format.js';
import { readStatus } from '../cluster/health.js';
import { filtered, linkTo } from '../places.js';
import { badges, readStates, readTargets, withObjectAcls } from './badges.js';
import { allUse, use } from './quota.js';
import {
  ask, badge, button, checkbox, empty, field, fill, h, heading, icon, input, later, progress, table,
} from '../ui.js';
import { words } from '../words.js';

const SAMPLED_BUCKETS = 200;
const say = words.buckets;

function askOpen() {
  const name = input({ required: true });
  ask(say.open, field(words.name, name, say.openHint), say.openNow, async () => {
    const bucket = encodeURIComponent(name.value.trim());
    await s3('GET', { bucket }, { 'max-keys': 1 });
    location.hash = linkTo('objects', { bucket });
  });
}

function askMake() {
  const name = input({ required: true });
  const pool = h('select');
  const poolField = later(async () => {
    const offered = await pools();
    return field(say.pool, fill(pool, offered.pools.map(one =>
      h('option', { value: one.name, selected: one.name === offered.default }, say.poolChoice(one)))));
  });
  const [versions, lock] = [0, 1].map(() => h('input', { type: 'checkbox' }));
  lock.addEventListener('change', () => {
    versions.checked ||= lock.checked;
    versions.disabled = lock.checked;
  });
  const content = [field(words.name, name, say.nameHint), poolField,
    checkbox(words.versioning.keep, versions, say.versioningHint), checkbox(say.lock, lock, say.lockHint)];
  let made;
  ask(say.make, content, words.create, async () => {
    const bucket = encodeURIComponent(name.value.trim());
    // S3 lets an owner make a bucket again, but would ignore what was chosen here.
    if (made !== bucket) {
      if (await s3('HEAD', { bucket }).catch(() => false)) throw new Error(say.exists(bucket));
      const placed = tag('CreateBucketConfiguration', leaf('LocationConstraint', pool.value));
      const headers = lock.checked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
      const chosen = pool.selectedOptions[0]?.defaultSelected === false;
      await s3('PUT', { bucket }, {}, { body: chosen ? placed : undefined, headers });
      made = bucket;
    }
    const body = tag('VersioningConfiguration', leaf('Status', 'Enabled'));
    if (versions.checked && !lock.checked) await s3('PUT', { bucket }, { versioning: '' }, { body });
    location.hash = linkTo('objects', { bucket });
  });
}

async function listBuckets() {
  const buckets = [];
  let from;
  do {
    const xml = await s3Xml('GET', {}, { 'continuation-token': from });
    buckets.push(...all(xml, 'Bucket').map(node => ({ name: text(node, 'Name'), made: text(node, 'CreationDate') })));
    from = encode(text(xml, 'ContinuationToken'));
  } while (from);
  return buckets;
}

// Only operators learn owners and pools. The list does without them where they cannot be had.
async function readDetails() {
  const asked = may('ListUsers') ? admin('GET', 'users').catch(() => ({})) : {};
  const details = [];
  let from;
  do {
    const page = await admin('GET', `buckets${queryOf({ from })}`);
    details.push(...page.buckets);
    from = encode(page.next);
  } while (from);
  const names = new Map((await asked).users?.map(user => [user.canonical_id, user.name]));
  return details.map(entry => ({ ...entry, owner: names.get(entry.owner) ?? entry.owner.slice(0, 12) }));
}

function draw(buckets) {
  const detailed = may('DataUsageInfo');
  const columns = [[words.name], ...detailed ? [[say.owner, 'wide'], [say.pool, 'wide']] : [], [say.holds],
    [words.created, 'figure wide']];
  return table(columns, buckets.map(({ name, made, cells }) => [
    h('div.row', h('a.entry', { href: linkTo('objects', { bucket: name }) }, icon('bucket'), h('strong', name)),
      cells.badges, cells.kind),
    ...detailed ? [cells.owner, cells.pool] : [],
    cells.held,
    day(made),
  ]));
}

function describe(cells, { owner, pool, dialect }) {
  fill(cells.kind, dialect === 'minio' && badge(words.dialects.minio));
  fill(cells.owner, owner);
  fill(cells.pool, pool);
}

// The names come at once. What has to be counted on the drives follows into their rows.
async function bucketList() {
  const buckets = await listBuckets();
  if (!buckets.length) return empty('bucket', say.none, may('CreateBucket') && say.noneHint);
  for (const bucket of buckets) {
    bucket.cells = { badges: h('span.badges', h('small', words.loading)), kind: h('span.badges'), owner: h('span'),
      pool: h('span'), held: h('span') };
  }
  const cellsOf = new Map(buckets.map(({ name, cells }) => [name, cells]));
  const join = (entries, show) => entries.filter(({ name }) => cellsOf.has(name))
    .forEach(entry => show(cellsOf.get(entry.name), entry));
  const { element, refilter } = filtered(buckets, may('DataUsageInfo') ? say.filterAll : say.filter,
    ({ name, cells }) => [name, ...[cells.owner, cells.pool, ...cells.badges.children].map(cell => cell.textContent)],
    draw);
  async function showBadges([states, targets]) {
    join(buckets, (cells, { name }) => fill(cells.badges, badges(states.get(name), targets.get(name))));
    refilter();
    for (const { name, cells } of buckets.slice(0, SAMPLED_BUCKETS)) {
      const state = element.isConnected && await withObjectAcls(name, states.get(name));
      if (state?.publicObjects === undefined) continue;
      fill(cells.badges, badges(state, targets.get(name)));
      refilter();
    }
  }
  element.ariaBusy = 'true';
  Promise.allSettled([
    Promise.all([readStates(), readTargets()]).then(showBadges),
    allUse().then(answer => join(answer.buckets, (cells, entry) => fill(cells.held, use(entry)))),
    may('DataUsageInfo') && readDetails().then(entries => join(entries, describe)).then(refilter),
  ]).then(() => { element.ariaBusy = null; });
  return [element, h('small', `${words.badges.hint} ${words.badges.scan}`)];
}

function capacity() {
  const element = h('section.capacity', { 'aria-label': say.capacity, hidden: true });
  readStatus().then(({ summary: { usable_bytes: usable, used_bytes: used, free_bytes: free } }) => {
    if (usable === null) return;
    fill(element, h('p', h('strong', say.free(bytes(free), bytes(usable))), h('span.muted', say.used(bytes(used)))),
      progress(words.cluster.used, usable - free, usable)).hidden = !usable;
  }, () => {});
  return element;
}

export const bucketsPage = () => [
  heading(say.title, button(say.open, askOpen), may('CreateBucket') && button(say.make, askMake, { class: 'primary' })),
  may('ServerInfo') && capacity(),
  later(bucketList),
];
