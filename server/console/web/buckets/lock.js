// lock.js: a bucket's object lock and its default retention.
import { tag, text } from '../api.js';
import { ask, button, field, h, input, select } from '../ui.js';
import { words } from '../words.js';
import { documentView } from './documents.js';
import { group, xmlOf } from './xml.js';

const ROOT = 'ObjectLockConfiguration';
const say = words.lock;

function askDefault(title, xml, save) {
  const stored = xml?.querySelector('Days, Years');
  const mode = select({ '': words.none, ...say.modes }, xml && text(xml, 'Mode'));
  const length = input({ type: 'number', min: 1, required: true, value: stored?.textContent });
  const unit = select(say.units, stored?.tagName);
  const period = h('div.pair', field(say.period, length), field(say.unit, unit));
  const show = () => { period.hidden = length.disabled = !mode.value; };
  mode.addEventListener('change', show);
  show();
  const content = [!xml && h('p.caution.warn', say.permanent), field(say.default, mode, say.modesHint), period];
  ask(title, content, words.save, () => {
    const retention = mode.value ? [['Mode', mode.value], [unit.value, length.value]] : [];
    const rule = group('Rule', group('DefaultRetention', retention));
    return save(xmlOf([ROOT, [['ObjectLockEnabled', 'Enabled'], ...rule]]));
  });
}

export const lock = bucket => documentView(bucket, 'object-lock', (xml, save, xmlButton) => {
  const period = xml?.querySelector('Days, Years');
  const title = xml ? say.editDefault : say.enable;
  return [
    xml ? h('p', period ? say.retains(say.modes[text(xml, 'Mode')], period.textContent, period.tagName) : say.noDefault)
      : h('p.muted', say.off),
    h('div.row', button(title, () => askDefault(title, xml, save), { class: 'primary' }), xmlButton),
  ];
}, { blank: tag(ROOT), xmlHint: say.permanent });
