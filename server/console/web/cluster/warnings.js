// warnings.js: the recent warnings and errors from the logs of all hosts.
import { admin } from '../api.js';
import { date } from '../format.js';
import { badge, button, card, fault, h } from '../ui.js';
import { words } from '../words.js';
import { loading, missingHosts, poll, update } from './live.js';

const POLL_MS = 5000;
const SHOWN_AT_FIRST = 5;
const say = words.recentWarnings;

function entry({ host, time_ms: time, level, count, text }) {
  return h('li',
    h('div.row', badge(say.levels[level], level === 'error' ? 'bad' : 'warn'), h('strong', host),
      h('small', date(time), count > 1 && say.repeats(count))),
    h('code', text));
}

export function warningsCard(signal) {
  const body = h('div.stack', loading());
  let answer;
  let expanded = false;

  function draw() {
    const { warnings, hosts } = answer;
    const shown = expanded ? warnings : warnings.slice(0, SHOWN_AT_FIRST);
    update(body, missingHosts(hosts), shown.length ? h('ul.log', shown.map(entry)) : h('p.muted', say.none),
      warnings.length > SHOWN_AT_FIRST && h('div.row', button(expanded ? say.fewer : say.all(warnings.length), () => {
        expanded = !expanded;
        setTimeout(draw); // While the button is busy, it differs from the new one and would lose the focus.
      })));
  }

  poll(signal, POLL_MS, async () => {
    try {
      answer = await admin('GET', 'warnings');
      draw();
    } catch (error) {
      update(body, fault(error));
    }
  });
  return card(say.title, h('small', say.hint), body);
}
