// health.js: the warning above every page while the cluster is not healthy, for whoever may read its status.
import { admin, may } from '../api.js';
import { sentence } from '../format.js';
import { linkTo } from '../places.js';
import { fill, h, icon, sleep } from '../ui.js';
import { words } from '../words.js';

const POLL_MS = 5000;
const ANSWER_MS = 20000; // A host that hangs must not leave its last verdict on the page.
const say = words.health;
let askedAt = -Infinity;
let shownText;

export const warning = h('div.warning', { role: 'status' });

export const toneOf = ({ verdict }) => ({ healthy: 'good', degraded: 'warn' })[verdict] ?? 'bad';

// The server puts commands between backticks.
export const withCommands = text => text.split('`').map((part, i) => i % 2 ? h('code', part) : part);

function warn(tone, title, problem) {
  // A screen reader would repeat a text that is written again.
  if (shownText === `${title} ${problem}`) return;
  shownText = `${title} ${problem}`;
  fill(warning, tone !== 'good' && h(`p.${tone}`, icon('warn'),
    h('span', h('strong', title), ' ', withCommands(problem)),
    h('a', { href: linkTo('cluster') }, say.details)));
}

// Every page reads the status through this function, so the warning is as fresh as they are.
export async function readStatus() {
  askedAt = performance.now();
  const late = new AbortController();
  setTimeout(() => late.abort(), ANSWER_MS);
  try {
    const status = await admin('GET', 'status', undefined, { signal: late.signal });
    warn(toneOf(status.summary), say.codes[status.summary.code] ?? say.verdicts[status.summary.verdict],
      sentence(status.summary.problem ?? ''));
    return status;
  } catch (error) {
    warn(error.status === 401 ? 'good' : 'bad', say.unknown, error.message);
    throw error;
  }
}

export async function watchHealth(signal) {
  if (!may('ServerInfo')) warn('good');
  for (; may('ServerInfo') && !signal.aborted; await sleep(POLL_MS / 5)) {
    if (!document.hidden && performance.now() - askedAt >= POLL_MS) await readStatus().catch(() => {});
  }
}
