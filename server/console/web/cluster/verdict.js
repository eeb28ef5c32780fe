// verdict.js: the verdict, advice and warnings of `kofn status`. The server words them; the page judges nothing.
import { sentence } from '../format.js';
import { h, icon } from '../ui.js';
import { words } from '../words.js';
import { toneOf, withCommands } from './health.js';

const say = words.cluster;

export function adviceLines({ risk, steps }) {
  const lead = (step, i) => i === 0 ? say.action : step.alternative ? say.otherwise : say.nextStep;
  return [risk && h('p', h('strong', say.risk(risk))),
    steps.map((step, i) =>
      h('p', withCommands(lead(step, i)(step.action)), step.next && [' ', h('code', step.next)]))];
}

export function verdict({ summary, warnings }) {
  const tone = toneOf(summary);
  return [
    h(`div.verdict.${tone}`, icon(tone === 'good' ? 'good' : 'warn'),
      h('div', h('h2', say.state(summary.verdict, summary.tolerance)),
        summary.problem && h('p', withCommands(sentence(summary.problem))), adviceLines(summary))),
    warnings.filter(text => text !== summary.problem)
      .map(text => h('p.caution.warn', withCommands(say.warning(text)))),
  ];
}
