// drives.js: the cards of hosts and their drives, and the dialogs that check and replace a failed drive.
import { admin, may } from '../api.js';
import { bytes, duration, sentence } from '../format.js';
import { ask, badge, button, checkbox, dialog, h, input, notify, progress, sleep } from '../ui.js';
import { words } from '../words.js';
import { readStatus, withCommands } from './health.js';
import { adviceLines } from './verdict.js';

const JOB_POLL_MS = 500;
const REPLACE_POLLS = 20;
const TONES = { up: 'good', draining: 'plain', slow: 'warn', full: 'warn' };
// The codes of a drive's advice for which each action can help.
const REPLACEABLE = ['disk_missing', 'drive_failed', 'move_blocked'];
const CHECKABLE = [...REPLACEABLE, 'access_denied', 'index_offline', 'rebuild_needed', 'log_damaged', 'no_redundancy'];
const say = words.drives;

export const drivesOf = status => status.hosts.flatMap(host => host.drives);
export const uptime = seconds => duration(seconds, Math.floor);

const readDrive = async name => drivesOf(await readStatus()).find(drive => drive.name === name);
const pathOf = (route, name, action) => `${route}?drive=${encodeURIComponent(name)}&action=${action}`;

function check(name) {
  const path = pathOf('drive', name, 'check');
  ask(say.checkTitle(name), h('p', say.checkText), say.check, async left => {
    let job = await admin('POST', path);
    while (job.runs) {
      await sleep(JOB_POLL_MS);
      if (left.aborted) return;
      job = await admin('GET', path);
    }
    if (job.failure) throw new Error([say.checkFailed(job.failure), ...job.losses ?? []].join('\n'));
    notify(job.votes ? say.inService(name) : say.syncing(name));
  });
}

async function requestReplacement(name, left) {
  const path = pathOf('replace', name, 'replace');
  let [state] = (await admin('POST', path)).drives;
  for (let polls = 0; state.checking && polls < REPLACE_POLLS; polls++) {
    await sleep(JOB_POLL_MS);
    [state] = (await admin('GET', path)).drives;
  }
  if (state.replaced) return notify(say.replaced(name));
  const { reason, advice } = await readDrive(name);
  if (left.aborted) return;
  dialog(say.pending, [h('p', withCommands(sentence(reason))), advice && adviceLines(advice), h('p', say.continues)]);
}

async function replace(name) {
  const risk = (await readDrive(name)).advice?.risk;
  const consent = risk && [h('p.fault', words.cluster.risk(risk)),
    checkbox(say.acceptRisk, input({ type: 'checkbox', required: true }))];
  ask(say.replaceTitle(name), [say.replaceText.map(text => h('p', withCommands(text))), consent], say.replace,
    async left => {
      // Another drive may have failed while the dialog was open.
      const drive = await readDrive(name);
      if (drive.up || (drive.advice?.risk && !risk)) throw new Error(say.changed);
      await requestReplacement(name, left);
    }, { danger: true });
}

async function cancel(name) {
  const [state] = (await admin('POST', pathOf('replace', name, 'cancel'))).drives;
  notify(state.replaced ? say.replaced(name) : say.cancelled(name));
}

function actions({ name, advice, to_be_replaced: pending }, hostUp) {
  const buttons = [
    [say.check, check, hostUp && CHECKABLE.includes(advice?.code)],
    [say.replace, replace, hostUp && !pending && REPLACEABLE.includes(advice?.code)],
    [say.cancel, cancel, pending],
  ].filter(([, , offered]) => offered)
    .map(([label, action]) => button(label, () => action(name), { 'aria-label': `${label} ${name}` }));
  return buttons.length > 0 && h('div.row', buttons);
}

function driveRow(drive, hostUp) {
  const { name, state, total_bytes: total, free_bytes: free } = drive;
  const remarks = [hostUp && drive.reason, drive.index_full && say.indexFull, drive.to_be_replaced && say.pendingNote,
    drive.filesystem_warning && say.fileSystem(drive.filesystem_warning), drive.rotational && say.hardDisk];
  return h('div.drive', { role: 'group', 'aria-label': name },
    h('div.heading', h('span', { title: drive.path }, name), badge(say.states[state], TONES[state] ?? 'bad')),
    drive.up && total > 0 &&
      [progress(words.cluster.used, total - free, total), h('small', words.cluster.free(bytes(free), bytes(total)))],
    remarks.filter(Boolean).map(text => h('small', withCommands(sentence(text)))),
    may('Heal') && actions(drive, hostUp));
}

function hostCard(host) {
  const up = host.state === 'up';
  const about = [host.version && say.release(host.version),
    host.uptime_seconds !== null && say.uptime(uptime(host.uptime_seconds))];
  return h('section.card', { 'aria-label': host.id },
    h('div', h('div.heading', h('h3', host.id), up ? h('small', host.address) : badge(say.offline, 'bad')),
      h('small', up ? about.filter(Boolean).join(' · ') : sentence(host.trouble))),
    host.drives.map(drive => driveRow(drive, up)));
}

// Hosts with a drive that is down come first, so that nobody has to search a large cluster for them.
export function hostCards({ hosts }) {
  const allUp = host => host.drives.every(drive => drive.up);
  return [...hosts].sort((a, b) => allUp(a) - allUp(b)).map(hostCard);
}
