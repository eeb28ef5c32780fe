// cluster.js: how safe the data is, what is being mended, and the hosts and their drives.
import { admin, may } from '../api.js';
import { bytes, date, duration, number, sentence } from '../format.js';
import { readStatus, toneOf } from './health.js';
import { movesCard, planChange } from './moves.js';
import { plotter } from './plots.js';
import { badge, button, card, facts, fault, fill, h, heading, icon, notify, progress, sleep } from '../ui.js';
import { words } from '../words.js';

const POLL_MS = 2000;
const say = words.cluster;

const drivesOf = status => status.hosts.flatMap(host => host.drives);
const sum = numbers => numbers.reduce((a, b) => a + b, 0);

function titleOf(status) {
  const away = drivesOf(status).filter(drive => !drive.up).length;
  const least = name => Math.min(...status.pools.map(pool => pool[name]));
  if (least('more_losses_reads') < 0) return say.unreadable;
  if (least('more_losses_writes') < 0) return say.unwritable;
  if (away) return say.away(away);
  if (status.moves.slots_left) return words.moves.running;
  if (!status.heal.whole) return status.heal.queued ? say.mending : say.checking;
  if (status.summary.verdict !== 'healthy') return say.attention;
  return least('more_losses_reads') ? say.whole : say.bare;
}

// The server puts commands between backticks.
const withCommands = text => text.split('`').map((part, i) => i % 2 ? h('code', part) : part);

function adviceLines(tag, { risk, steps }) {
  const lead = (step, i) => i === 0 ? say.action : step.alternative ? say.otherwise : say.nextStep;
  return [risk && h(tag, h('strong', sentence(risk))),
    ...steps.map((step, i) =>
      h(tag, withCommands(lead(step, i)(step.action)), step.next && [' ', h('code', step.next)]))];
}

// The colour is that of the server's verdict, so work that was asked for is no trouble.
function verdict(status) {
  const { problem } = status.summary;
  const tone = toneOf(status.summary);
  const uncopied = status.replication?.uncopied ?? [];
  const spare = Math.min(...status.pools.map(pool => pool.more_losses_reads));
  return h(`div.verdict.${tone}`, icon(tone === 'good' ? 'good' : 'warn'),
    h('div', h('h2', titleOf(status)), problem && h('p', sentence(problem)),
      h('p', spare >= 0 && say.survives(spare), status.drives_share_disk && ` ${say.sharedDisk}`),
      uncopied.length > 0 && h('p', say.uncopied(uncopied)),
      adviceLines('p', status.summary)));
}

// An operator who may not read the metrics sees the page without plots.
const refused = error => error.status === 403 ? [] : Promise.reject(error);

function poolCard(pool) {
  const degraded = sum(pool.degraded_by_spare); // It is counted later than the queue of the heal.
  const have = pool.k + pool.more_losses_reads;
  const chunks = Array.from({ length: pool.k + pool.m },
    (_, i) => h(i >= have ? 'i.lost' : i < pool.k ? 'i' : 'i.spare'));
  return card(pool.system ? say.systemPool : say.pool(pool.name, pool.k, pool.m),
    !pool.system && h('div.chunks', { 'aria-hidden': 'true' }, chunks),
    facts([
      [say.reads, say.losses(pool.more_losses_reads)],
      [say.writes, say.losses(pool.more_losses_writes)],
      [say.degraded, degraded && number(degraded)],
      [say.lost, pool.unreadable && number(pool.unreadable)],
    ]),
    pool.not_known && h('small', pool.not_known),
    pool.advice && h('small', pool.advice));
}

// `most` is the longest that the queue has been since this page last saw it empty.
function healCard(status, most) {
  const { queued, set_aside: aside, seconds_left: left, bandwidth } = status.heal;
  const away = drivesOf(status).some(drive => !drive.up);
  const pace = bandwidth === 0 ? say.paused : left ? say.left(duration(left)) : away && say.waiting;
  if (!queued) return card(say.heal, h('p.muted', say.nothingQueued));
  return card(say.heal, h('p', say.queued(queued)), progress(say.heal, most - queued, most), h('small', pace),
    aside > 0 && h('small', say.aside(aside)));
}

function scrubCard(status) {
  const scrubs = drivesOf(status).flatMap(drive => drive.scrub ?? []);
  const running = scrubs.filter(scrub => scrub.runs);
  const findings = h('small', say.findings(sum(scrubs.map(scrub => scrub.findings))));
  if (!running.length) {
    const finished = scrubs.length && Math.min(...scrubs.map(scrub => scrub.finished_ms));
    return card(say.scrub, finished ? [h('p', say.scrubbed(date(finished))), findings] : h('p.muted', say.noScrub));
  }
  const [read, rows] = ['rows_read', 'rows'].map(name => sum(running.map(scrub => scrub[name])));
  const left = Math.max(...running.filter(scrub => scrub.rows_read)
    .map(scrub => (Date.now() - scrub.started_ms) / 1000 * (scrub.rows / scrub.rows_read - 1)));
  return card(say.scrub, h('p', say.scrubbing(read, rows)), progress(say.scrub, read, rows),
    h('small', status.heal.bandwidth === 0 ? say.paused : left > 0 && say.left(duration(left))), findings);
}

function driveBadge(drive) {
  if (!drive.up) return badge(say.down, 'bad');
  if (drive.full || drive.index_full) return badge(say.full, 'warn');
  return drive.suspect ? badge(say.slow, 'warn') : badge(say.up, 'good');
}

function driveRow(drive) {
  const { name, total_bytes: total, free_bytes: free } = drive;
  return h('div.drive', { role: 'group', 'aria-label': name },
    h('div.heading', h('span', { title: drive.path }, name), driveBadge(drive)),
    drive.up && total > 0 && [progress(say.used, total - free, total), h('small', say.free(bytes(free), bytes(total)))],
    [drive.trouble && drive.reason, drive.filesystem_warning].map(text => text && h('small', withCommands(text))),
    drive.trouble && drive.advice && adviceLines('small', drive.advice));
}

function hostCard(host) {
  return h('section.card', { 'aria-label': host.id },
    h('div.heading', h('h3', host.id), host.connected ? h('small', host.address) : badge(say.unreachable, 'bad')),
    !host.connected && h('small', host.trouble), host.drives.map(driveRow));
}

// Replaces only the children that differ, so that a selection or a screen reader keeps its place.
function update(element, children) {
  if (children.length !== element.children.length) fill(element, children);
  children.forEach((child, i) => child.isEqualNode(element.children[i]) || element.children[i].replaceWith(child));
}

async function scrubNow() {
  notify(say.scrubStarted((await admin('POST', 'scrub')).drives.length));
}

export function clusterPage(_, signal) {
  const summary = h('div', { role: 'status' }, h('p.muted', { 'aria-busy': 'true' }, words.loading));
  const [safety, hosts, traffic] = [h('div.tiles.full'), h('div.tiles.full'), h('div.tiles.full')];
  const trafficTitle = h('h2');
  const body = h('div.stack', { hidden: true }, safety, h('h2', say.hosts), hosts, trafficTitle, traffic);
  const drawPlots = plotter();
  let most = 0;
  let mostSlots = 0;

  async function look() {
    const [status, plots] = await Promise.all([readStatus(), drawPlots().catch(refused)]);
    const pools = status.pools.sort((a, b) => a.system - b.system);
    most = status.heal.queued && Math.max(most, status.heal.queued);
    mostSlots = status.moves.slots_left && Math.max(mostSlots, status.moves.slots_left);
    update(summary, [verdict(status)]);
    update(safety, [...pools.map(poolCard), healCard(status, most), scrubCard(status),
      ...movesCard(status.moves, mostSlots)]);
    update(hosts, status.hosts.map(hostCard));
    update(traffic, plots);
    fill(trafficTitle, say.traffic(status.host)).hidden = !plots.length;
    body.hidden = false;
  }

  function failed(error) {
    update(summary, [fault(error)]);
    body.hidden = true; // Old figures would pass for current ones.
  }

  async function watch() {
    for (; !signal.aborted; await sleep(POLL_MS)) if (!document.hidden) await look().catch(failed);
  }

  watch();
  const actions = [may('ConfigUpdate') && button(words.moves.plan, planChange),
    may('Heal') && button(say.scrubNow, scrubNow)];
  return [heading(say.title, actions), summary, body];
}
