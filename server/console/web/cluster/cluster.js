// cluster.js: the cluster page: verdict, totals, traffic, redundancy, background work, hosts and recent warnings.
import { admin, may } from '../api.js';
import { bytes, date, duration, number, sentence } from '../format.js';
import { button, card, facts, fault, h, heading, notify, progress } from '../ui.js';
import { words } from '../words.js';
import { drivesOf, hostCards, uptime } from './drives.js';
import { readStatus, withCommands } from './health.js';
import { loading, poll, update } from './live.js';
import { movesCard, planChange } from './moves.js';
import { trafficSection } from './plots.js';
import { verdict } from './verdict.js';
import { warningsCard } from './warnings.js';

const POLL_MS = 2000;
const say = words.cluster;

const sum = numbers => numbers.reduce((a, b) => a + b, 0);

function totalCards(status) {
  const { hosts, summary: { usable_bytes: usable, used_bytes: used, free_bytes: free, objects, buckets } } = status;
  const drives = drivesOf(status);
  const online = hosts.filter(host => host.state === 'up');
  const releases = [...new Set(hosts.flatMap(host => host.version ?? []))].sort();
  const uptimes = hosts.flatMap(host => host.uptime_seconds ?? []);
  const total = (title, value, detail) => card(title, h('strong', value), h('small', detail));
  return [
    total(say.capacity, usable === null ? say.unknown : bytes(usable),
      (usable === null && used !== null ? say.spaceBound : say.space)(used !== null && bytes(used), bytes(free))),
    objects === null ? total(say.objects, say.unknown, say.uncounted)
      : total(say.objects, number(objects), say.inBuckets(buckets)),
    total(say.drivesUp, say.share(drives.filter(drive => drive.up).length, drives.length),
      say.hostsOnline(online.length, hosts.length)),
    total(say.release, releases.join(', '),
      uptimes.length > 0 && say.uptime(uptime(Math.min(...uptimes)), uptime(Math.max(...uptimes)))),
  ];
}

function notes(status) {
  const uncopied = status.replication?.uncopied ?? [];
  return [
    uncopied.length > 0 && say.unreplicated(uncopied),
    drivesOf(status).some(drive => drive.shares_file_system) && say.sharedFileSystem,
    status.removed && say.removed,
  ].filter(Boolean).map(text => h('small', text));
}

function degradedCount({ degraded_by_spare: bySpare, with_chunk_offline: offline }) {
  const queued = sum(bySpare); // It is counted later than the queue of the heal.
  if (offline === null) return say.unknown;
  return offline > queued ? say.objectEstimate(offline) : queued && say.objectCount(queued);
}

function poolCard(pool) {
  const have = pool.k + pool.more_losses_reads;
  const chunks = Array.from({ length: pool.k + pool.m },
    (_, i) => h(i >= have ? 'i.lost' : i < pool.k ? 'i' : 'i.spare'));
  return card(pool.system ? say.systemPool : say.pool(pool.name, pool.k, pool.m),
    !pool.system && h('div.chunks', { 'aria-hidden': 'true' }, chunks),
    facts([
      [say.reads, say.losses(pool.more_losses_reads)],
      [say.writes, say.losses(pool.more_losses_writes)],
      [say.degraded, degradedCount(pool)],
      [say.lost, pool.unreadable && say.objectCount(pool.unreadable)],
    ]),
    pool.system && h('small', say.systemHint),
    [pool.not_known, pool.advice].map(text => text && h('small', withCommands(sentence(text)))));
}

// `most` is the longest that the queue has been since this page last saw it empty.
function healCard(status, most) {
  const { queued, set_aside: aside, seconds_left: left, bandwidth, blocked } = status.heal;
  const down = drivesOf(status).some(drive => drive.state === 'down');
  const pace = bandwidth === 0 ? say.paused : left ? say.left(duration(left)) : down && say.waiting;
  if (!queued) return card(say.heal, h('p.muted', down ? say.waiting : status.heal.whole ? say.healed : say.comparing));
  return card(say.heal, h('p', say.queued(queued)), progress(say.heal, most - queued, most), h('small', pace),
    aside > 0 && h('small', say.aside(aside)), blocked && h('small', blocked));
}

// `found` keeps each drive's findings, which a drive that is down cannot report.
function scrubCard(status, found) {
  const drives = drivesOf(status).filter(drive => drive.scrub || drive.state !== 'destroyed');
  const scrubs = drives.flatMap(drive => drive.scrub ?? []);
  const running = scrubs.filter(scrub => scrub.runs);
  const unread = drives.filter(drive => !drive.scrub).map(drive => drive.name);
  for (const { name, scrub } of drives) if (scrub) found.set(name, scrub.findings);
  const damaged = sum(drives.map(({ name }) => found.get(name) ?? 0));
  const repaired = status.heal.whole && !status.heal.queued && !status.pools.some(pool => pool.unreadable);
  const findings = [(damaged > 0 || !unread.length) && h('small', say.findings(damaged, repaired)),
    unread.length > 0 && h('small', say.unscrubbed(unread))];
  if (!running.length) {
    const finished = scrubs.length && Math.min(...scrubs.map(scrub => scrub.finished_ms));
    return card(say.scrub, finished ? h('p', say.scrubbed(date(finished), unread.length)) : h('p.muted', say.noScrub),
      (finished > 0 || damaged > 0) && findings);
  }
  const [read, rows] = ['rows_read', 'rows'].map(name => sum(running.map(scrub => scrub[name])));
  const left = Math.max(...running.map(scrub => scrub.seconds_left ?? 0));
  return card(say.scrub, h('p', say.scrubbing(read, rows)), progress(say.scrub, read, rows),
    h('small', status.heal.bandwidth === 0 ? say.paused : left > 0 && say.left(duration(left))), findings);
}

async function scrubNow() {
  notify(say.scrubStarted((await admin('POST', 'scrub')).drives.length));
}

export function clusterPage(_, signal) {
  const summary = h('div.summary', { role: 'status' }, loading());
  const [totals, safety, hosts] = [h('div.totals'), h('div.tiles.full'), h('div.tiles.full')];
  const body = h('div.stack', { hidden: true }, totals, may('Prometheus') && trafficSection(signal),
    h('h2', say.redundancy), safety, h('h2', say.hosts), hosts, may('ConsoleLog') && warningsCard(signal));
  const found = new Map();
  let most = 0;
  let mostSlots = 0;

  async function look() {
    const status = await readStatus();
    const pools = status.pools.sort((a, b) => a.system - b.system);
    most = status.heal.queued && Math.max(most, status.heal.queued);
    mostSlots = status.moves.slots_left && Math.max(mostSlots, status.moves.slots_left);
    update(summary, verdict(status), notes(status));
    update(totals, totalCards(status));
    update(safety, [...pools.map(poolCard), healCard(status, most), scrubCard(status, found),
      ...movesCard(status.moves, mostSlots)]);
    update(hosts, hostCards(status));
    body.hidden = false;
  }

  function failed(error) {
    update(summary, [fault(error)]);
    body.hidden = true; // Old figures would pass for current ones.
  }

  poll(signal, POLL_MS, () => look().catch(failed));
  const actions = [may('ConfigUpdate') && button(words.moves.plan, planChange),
    may('Heal') && button(say.scrubNow, scrubNow)];
  return [heading(say.title, actions), summary, body];
}
