// badges.js: says whether a bucket is public, locked, encrypted and replicated, or that this is unknown.
import { admin, inspect, may, queryOf } from '../api.js';
import { badge, fill, h } from '../ui.js';
import { words } from '../words.js';

const SAMPLED_VERSIONS = 20;
const say = words.badges;

// Returns a map from names to states. A bucket or a member that is missing is unknown.
export const readStates = async bucket =>
  new Map(Object.entries(await inspect(`buckets${queryOf({ bucket })}`).catch(() => ({}))));
export const readState = async bucket => (await readStates(bucket)).get(bucket) ?? {};

// Returns a map from names to their enabled replication targets.
export async function readTargets(bucket) {
  const byBucket = new Map();
  const answer = may('GetBucketTarget') && await admin('GET', `replication${queryOf({ bucket })}`).catch(() => false);
  for (const target of answer.targets ?? []) {
    if (target.state !== 'disabled') byBucket.set(target.bucket, [...byBucket.get(target.bucket) ?? [], target]);
  }
  return byBucket;
}

// Adds `publicObjects` to a state, from the ACLs of the bucket's first versions. It stays undefined unless
// one of them is public, they are all that the bucket has, or the bucket ignores ACLs.
export async function withObjectAcls(bucket, state) {
  if (!may('InspectData') || !state?.public || state.public.read) return state;
  const found = await admin('GET', `buckets/access${queryOf({ bucket, versions: SAMPLED_VERSIONS })}`).catch(() => {});
  const isKnown = found && (found.example || !(found.truncated || found.unreadable));
  return isKnown ? { ...state, publicObjects: Boolean(found.example) } : state;
}

function publicBadge(rights = {}) {
  if (rights.write || rights.delete || rights.configure) return badge(say.publicWrite, 'bad');
  if (rights.read) return badge(rights.read === 'all' ? say.public : say.partlyPublic, 'warn');
  return rights.list && badge(say.publicList, 'warn');
}

function replicationBadge(configured, targets) {
  if (!targets) return configured && badge(say.replicationUnknown);
  if (targets.some(target => target.state === 'failing' || target.refused)) return badge(say.failing, 'bad');
  return targets.every(target => target.state === 'current') ? badge(say.replicated, 'good') : badge(say.replicating);
}

export function badges(state = {}, targets) {
  const unknown = Object.keys(say.subjects).filter(name => !(name in state) && !(name === 'replicated' && targets));
  const isUnchecked = state.public && !state.public.read && state.publicObjects === undefined;
  return [
    publicBadge(state.public),
    state.publicObjects && badge(say.publicObjects, 'warn'),
    state.locked ? badge(words.lock.title, 'good') : state.versioning === 'enabled' && badge(say.versioned),
    state.encrypted && badge(say.encrypted, 'good'),
    replicationBadge(state.replicated, targets),
    isUnchecked && h('small', { title: say.scan }, say.unchecked),
    unknown.length > 0 && h('small', say.unknown(unknown.map(name => say.subjects[name]))),
  ];
}

// The badges of one bucket, which follow changes of its settings. `state` is a promise from readState.
export function badgesOf(bucket, signal, state = readState(bucket)) {
  const element = h('span.badges', { role: 'group', 'aria-label': say.title });
  async function show(known) {
    element.ariaBusy = 'true';
    const whole = await withObjectAcls(bucket, await known);
    fill(element, badges(whole, whole.replicated && (await readTargets(bucket)).get(bucket))).ariaBusy = null;
  }
  addEventListener('setting-saved', () => show(readState(bucket)), { signal });
  show(state);
  return element;
}
