// documents.js: reads and writes a bucket's settings, and shows one as a list of rules with a form for each.
//
// Saving one rule sends the others back unchanged. A form opens only if it reproduces every value of the stored
// rule; otherwise the rule is edited as XML.
import { s3, tag } from '../api.js';
import { ask, button, field, fill, h, notify } from '../ui.js';
import { words } from '../words.js';
import { indentXml, sameValues, treeOf, xmlOf } from './xml.js';

const LIFECYCLE_HEADER = 'x-amz-transition-default-minimum-object-size';
const say = words.settings;

// Returns the answer, or null if the bucket does not have that setting.
export function readSetting(bucket, name) {
  return s3('GET', { bucket }, { [name]: '' }).catch(error => {
    if (error.status !== 404 || error.code === 'NoSuchBucket') throw error;
    return null;
  });
}

// An empty body removes the setting.
export async function writeSetting(bucket, name, body, headers) {
  await s3(body ? 'PUT' : 'DELETE', { bucket }, { [name]: '' }, { body: body || undefined, headers });
  dispatchEvent(new Event('setting-saved'));
  return words.saved;
}

function askXml(title, xml, hint, save) {
  const editor = h('textarea', { spellcheck: 'false' }, indentXml(xml));
  ask(title, field(say.xml, editor, hint), words.save, () => save(editor.value.trim()));
}

// Shows draw(document, save, xmlButton), and again after each change. S3 replaces a setting as a whole, so `save`
// refuses to overwrite a newer document than the one shown. `blank` stands for a setting that has no DELETE.
export async function documentView(bucket, name, draw, { blank, xmlHint } = {}) {
  const element = h('div.stack', { tabindex: -1 });
  function show(stored) {
    async function save(body) {
      const current = await readSetting(bucket, name);
      if (current?.responseText !== stored?.responseText) {
        show(current);
        throw new Error(say.conflict);
      }
      const kept = current?.getResponseHeader(LIFECYCLE_HEADER);
      notify(await writeSetting(bucket, name, body || blank, kept ? { [LIFECYCLE_HEADER]: kept } : {}));
      show(await readSetting(bucket, name));
      setTimeout(() => element.focus({ preventScroll: true })); // The button that had the focus is gone.
    }
    const asXml = () => askXml(say.editXml, stored?.responseText ?? '', xmlHint, save);
    fill(element, draw(stored?.responseXML, save, button(say.editXml, asXml)));
  }
  show(await readSetting(bucket, name));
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
}, { blank: kind.blank, xmlHint: say.xmlHint });
