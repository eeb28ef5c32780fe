// documents.js: reads and writes a bucket's settings, and shows one as a list of rules with a form for each.
//
// Saving one rule sends the others back unchanged. A form opens only if it reproduces every value of the stored
// rule; otherwise the rule is edited as XML.
import { expecting, revisionOf, s3, tag } from '../api.js';
import { ask, button, field, fill, h, notify } from '../ui.js';
import { words } from '../words.js';
import { indentXml, sameValues, treeOf, xmlOf } from './xml.js';

const LIFECYCLE_HEADER = 'x-amz-transition-default-minimum-object-size';
const say = words.settings;

// Returns the setting of a bucket or object: `stored` is the answer, or null if there is none. S3 replaces a setting as
// a whole, so the server refuses save() if another change has come between. An empty body removes the setting.
export async function openSetting(place, name) {
  const stored = await s3('GET', place, { [name]: '' }, { headers: expecting() }).catch(error => {
    if (error.status !== 404 || place.key || error.code === 'NoSuchBucket') throw error;
    return null;
  });
  const kept = stored?.getResponseHeader(LIFECYCLE_HEADER);
  let revision = revisionOf(stored);
  async function save(body) {
    const headers = { ...expecting(revision), ...kept && { [LIFECYCLE_HEADER]: kept } };
    const answer = await s3(body ? 'PUT' : 'DELETE', place, { [name]: '' }, { body: body || undefined, headers });
    if (!body || revisionOf(answer) !== 'none') revision = revisionOf(answer); // An unchanged setting names none.
    dispatchEvent(new Event('setting-saved'));
    return words.saved;
  }
  return { stored, save };
}

function askXml(title, xml, hint, save) {
  const editor = h('textarea', { spellcheck: 'false' }, indentXml(xml));
  ask(title, field(say.xml, editor, hint), words.save, () => save(editor.value.trim()));
}

// Shows draw(document, save, xmlButton), and again after each change. `blank` stands for a setting that has no DELETE.
// review(body, the stored text) may throw, to stop a save.
export async function documentView(bucket, name, draw, { blank, xmlHint, review } = {}) {
  const element = h('div.stack', { tabindex: -1 });
  async function show() {
    const { stored, save: write } = await openSetting({ bucket }, name);
    async function save(body) {
      await review?.(body, stored?.responseText ?? '', bucket);
      notify(await write(body || blank).catch(async error => {
        if (error.code === 'Stale') await show();
        throw error;
      }));
      await show();
      setTimeout(() => element.focus({ preventScroll: true })); // The button that had the focus is gone.
    }
    const asXml = () => askXml(say.editXml, stored?.responseText ?? '', xmlHint, save);
    fill(element, draw(stored?.responseXML, save, button(say.editXml, asXml)));
  }
  await show();
  return element;
}

function askRule(title, kind, node, save) {
  const { fields, read, check } = kind.form(node ?? h('div'));
  if (node && !sameValues(read(), treeOf(node))) return askXml(title, xmlOf(treeOf(node)), say.noForm, save);
  ask(title, fields, words.save, () => {
    check?.();
    return save(xmlOf(read()));
  });
}

// A kind has `path`, the elements around its rules; describe(node), which returns a title and further lines; and
// form(node), which returns the fields, read() for the rule's tree, and perhaps check(), which throws.
export const ruleList = kind => (bucket, name) => documentView(bucket, name, (xml, save, xmlButton) => {
  const nodes = [...xml?.querySelector(kind.path.join('>'))?.children ?? []];
  const replace = index => rule => {
    const rules = nodes.map(node => xmlOf(treeOf(node)));
    rules[index] = rule;
    return save(rules.join('') && kind.path.reduceRight((inner, outer) => tag(outer, inner), rules.join('')));
  };
  const rows = nodes.map((node, index) => {
    const [title, ...lines] = kind.describe(node);
    const text = () => h('div', h('strong', h('bdi', title)), lines.filter(Boolean).map(line => h('small', line)));
    const [edit, remove] = [words.editNamed(title), words.deleteNamed(title)];
    return h('li', text(), h('div.row',
      button(words.edit, () => askRule(edit, kind, node, replace(index)), { 'aria-label': edit }),
      button(words.delete, () => ask(words[name].remove, text(), words.delete, () => replace(index)(''),
        { danger: true }), { 'aria-label': remove })));
  });
  const { add, none } = words[name];
  return [rows.length ? h('ul.rules', rows) : h('p.muted', none),
    h('div.row', button(add, () => askRule(add, kind, null, replace(nodes.length)), { class: 'primary' }), xmlButton)];
}, { blank: kind.blank, xmlHint: say.xmlHint, review: kind.review });
