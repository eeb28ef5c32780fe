// uploads.js: the queue of uploads and its panel, which stay while the person moves between pages.
//
//   waiting -> running -> done
//      ^---------+-> failed, or existing (the key is taken) -> the person decides
import { bytes, shown } from '../format.js';
import { Transfer } from './transfer.js';
import { button, fault, fill, h, progress } from '../ui.js';
import { words } from '../words.js';

const RUNNING_MAX = 3; // A browser opens six connections, and the pages need some of them.
const TROUBLES_SHOWN = 20;
const DRAW_MS = 100;
const say = words.uploads;

const reading = new Set(); // the dropped folders that may yield more files
const waiting = [];
const running = new Map(); // from a transfer to the promise of its end
const failed = [];
const existing = [];
const total = { files: 0, bytes: 0, filesDone: 0, bytesDone: 0 };
let brake = new AbortController();
let drawing;

const title = h('strong', { role: 'status' });
const amount = h('span.muted');
const bar = progress(say.title, 0, 1);
const current = h('small.one-line');
const troubles = h('ul.troubles', { tabindex: 0, 'aria-label': say.troubles });
const pause = button('', togglePause);
const retry = button(say.retry, () => again(failed));
const replace = button(say.replace, () => again(existing));
const end = button('', forgetUploads);

export const uploadsPanel = h('section.card.uploads', { 'aria-label': say.title, hidden: true },
  h('div.heading', h('div.row', title, amount), h('div.row', retry, replace, pause, end)), bar, current, troubles);

const active = () => reading.size + waiting.length + running.size > 0;

function draw() {
  drawing = undefined;
  const paused = brake.signal.aborted;
  const begun = [...running.keys(), ...waiting.slice(0, RUNNING_MAX)];
  const sent = begun.reduce((sum, transfer) => sum + transfer.sent, total.bytesDone);
  const state = !active() ? say.ended(total.filesDone, total.files) : paused ? say.paused : say.running;
  // A screen reader would repeat a text that is written again.
  if (title.textContent !== state) fill(title, state);
  fill(amount, active() ? say.amount(total.filesDone, total.files, bytes(sent), bytes(total.bytes)) : bytes(sent));
  bar.value = total.bytes ? sent / total.bytes : Number(!active());
  fill(current, begun.length > 0 && shown(begun[0].place.key));
  pause.textContent = paused ? say.resume : say.pause;
  end.textContent = active() ? words.cancel : words.close;
  pause.hidden = !active();
  retry.hidden = !failed.length;
  replace.hidden = !existing.length;
  uploadsPanel.hidden = !total.files;
}

function drawSoon() {
  drawing ??= setTimeout(draw, DRAW_MS);
}

function noteTrouble(transfer, error) {
  const exists = error.code === 'PreconditionFailed';
  (exists ? existing : failed).push(transfer);
  if (troubles.childElementCount >= TROUBLES_SHOWN) return;
  transfer.note = h('li', h('bdi.one-line', shown(transfer.place.key)), exists ? h('small', say.exists) : fault(error));
  troubles.append(transfer.note);
}

async function run(transfer) {
  const { signal } = brake;
  try {
    await transfer.run(signal, drawSoon);
    total.filesDone++;
    total.bytesDone += transfer.file.size;
  } catch (error) {
    if (error.code === 'NoSuchUpload') await transfer.discard();
    if (signal.aborted) waiting.unshift(transfer);
    else noteTrouble(transfer, error);
  }
  running.delete(transfer);
  advance();
  if (!running.size) dispatchEvent(new Event('uploaded'));
}

// This is the only place where a transfer starts.
function advance() {
  while (!brake.signal.aborted && running.size < RUNNING_MAX && waiting.length) {
    const transfer = waiting.shift();
    running.set(transfer, run(transfer));
  }
  drawSoon();
}

function togglePause() {
  if (brake.signal.aborted) brake = new AbortController();
  else brake.abort();
  advance();
}

function again(transfers) {
  for (const transfer of transfers.splice(0)) {
    transfer.replace ||= transfers === existing;
    transfer.note?.remove();
    waiting.push(transfer);
  }
  advance();
}

function startCounting() {
  for (const name of Object.keys(total)) total[name] = 0;
  brake = new AbortController();
}

export async function forgetUploads() {
  reading.clear();
  brake.abort();
  await Promise.all(running.values());
  const left = [waiting, failed, existing].flatMap(transfers => transfers.splice(0));
  startCounting();
  fill(troubles);
  await Promise.all(left.map(transfer => transfer.discard()));
  draw();
}

// `files` yields [path, file], and may be slower than the uploads.
export async function upload(files, placeOf) {
  if (!active() && total.filesDone === total.files && !drawing) startCounting();
  reading.add(files);
  try {
    for await (const [path, file] of files) {
      if (!reading.has(files)) return;
      total.files++;
      total.bytes += file?.size ?? 0;
      waiting.push(new Transfer(placeOf(path), file));
      advance();
    }
  } finally {
    reading.delete(files);
    drawSoon();
  }
}

addEventListener('beforeunload', event => active() && event.preventDefault());
