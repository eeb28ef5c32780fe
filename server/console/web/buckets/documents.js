// documents.js: the editors of lifecycle, policy and CORS. Each holds S3's own document, and the server judges it.
// A small form writes the usual rules, so that a person need not know the syntax.
import { admin, leaf, may, queryOf, s3, tag } from '../api.js';
import { sentence } from '../format.js';
import { ask, button, field, fill, form, h, input, select } from '../ui.js';
import { words } from '../words.js';

const indentJson = value => JSON.stringify(value, null, 2);

// Puts each element on a line of its own. The text of an element stays exactly as it is.
function indentXml(xml) {
  let depth = 0;
  return (xml.replace(/<\?.*?\?>/, '').match(/<\w+>[^<]*<\/\w+>|<[^>]*>|[^<\s][^<]*/g) ?? []).map(piece => {
    if (piece.startsWith('</')) depth = Math.max(depth - 1, 0);
    const line = '  '.repeat(depth) + piece;
    if (/^<\w[^<]*[^/]>$/.test(piece)) depth++;
    return line;
  }).join('\n');
}

function withRule(xml, root, rule) {
  const before = xml.trim() || tag(root);
  const end = before.lastIndexOf(`</${root}>`);
  if (end < 0) throw new Error(words.settings.noEnd(root));
  return indentXml(before.slice(0, end) + rule + before.slice(end));
}

function lifecycleRule() {
  const say = words.lifecycle;
  const counters = {
    Expiration: 'Days',
    NoncurrentVersionExpiration: 'NoncurrentDays',
    AbortIncompleteMultipartUpload: 'DaysAfterInitiation',
  };
  const kind = select(say.kinds);
  const days = input({ type: 'number', min: 1, value: 30, required: true });
  const prefix = input();
  return {
    fields: [field(say.kind, kind), field(say.days, days), field(words.prefix, prefix, words.prefixHint)],
    addTo: xml => withRule(xml, 'LifecycleConfiguration', tag('Rule', leaf('Status', 'Enabled'),
      tag('Filter', leaf('Prefix', prefix.value)), tag(kind.value, leaf(counters[kind.value], days.valueAsNumber)))),
  };
}

function corsRule() {
  const say = words.cors;
  const origin = input({ required: true });
  const methods = select({ 'GET HEAD': say.read, 'GET HEAD PUT POST DELETE': say.write });
  return {
    fields: [field(say.origin, origin, say.originHint), field(say.methods, methods)],
    addTo: xml => withRule(xml, 'CORSConfiguration', tag('CORSRule',
      leaf('AllowedOrigin', origin.value.trim().replace(/\/$/, '')),
      methods.value.split(' ').map(method => leaf('AllowedMethod', method)),
      leaf('AllowedHeader', '*'), leaf('ExposeHeader', 'ETag'))),
  };
}

function policyRule(bucket, dialect) {
  const prefix = input();
  return {
    fields: [h('p', words.policy.warning), field(words.prefix, prefix, words.prefixHint)],
    addTo(json) {
      const policy = json.trim() ? JSON.parse(json) : { Version: '2012-10-17' };
      // A wildcard or a variable in the name would open more than the person has named.
      // The dialect minio cannot escape them.
      if (dialect === 'minio' && /[*?]|\${/.test(prefix.value)) throw new Error(words.policy.wildcard);
      const Resource = `arn:aws:s3:::${bucket}/${prefix.value.replace(/[*?]|\$(?={)/g, c => `\${${c}}`)}*`;
      const statement = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource };
      // In the dialect minio, field names have any case.
      const name = Object.keys(policy).findLast(one => one.toLowerCase() === 'statement') ?? 'Statement';
      return indentJson({ ...policy, [name]: [policy[name] ?? [], statement].flat() });
    },
  };
}

const DOCUMENTS = {
  lifecycle: { rule: lifecycleRule, indent: indentXml },
  cors: { rule: corsRule, indent: indentXml },
  policy: { rule: policyRule, indent: json => indentJson(JSON.parse(json)) },
};

// Returns the answer, or null if the bucket does not have that setting.
export function readSetting(bucket, name) {
  return s3('GET', { bucket }, { [name]: '' }).catch(error => {
    if (error.status !== 404 || error.code === 'NoSuchBucket') throw error;
    return null;
  });
}

// An empty body removes the setting.
export async function writeSetting(bucket, name, body) {
  await s3(body ? 'PUT' : 'DELETE', { bucket }, { [name]: '' }, { body: body || undefined });
  return words.saved;
}

// Shows the bucket's dialect and the warnings of its policy, and returns the dialect. Only operators can ask.
async function showDialect(bucket, element) {
  if (!may('InspectData')) return null;
  const { dialect, warnings } = await admin('GET', `buckets/access${queryOf({ bucket })}`);
  fill(element, h('small', words.policy.dialects[dialect]), warnings.map(warning => h('p.fault', sentence(warning))));
  return dialect;
}

export async function documentEditor(bucket, name) {
  const { rule, indent } = DOCUMENTS[name];
  const say = words[name];
  const stored = await readSetting(bucket, name);
  const editor = h('textarea', { spellcheck: 'false', placeholder: words.settings.unset },
    stored && indent(stored.responseText));
  const notes = name === 'policy' && h('div.stack');
  const dialect = notes && await showDialect(bucket, notes);
  const beside = button(say.add, () => {
    const { fields, addTo } = rule(bucket, dialect);
    ask(say.add, fields, words.add, () => {
      editor.value = addTo(editor.value);
      editor.dispatchEvent(new Event('input', { bubbles: true }));
    });
  });
  return form([field(say.label, editor, words.settings.editorHint), notes], words.save, async () => {
    const saved = await writeSetting(bucket, name, editor.value.trim());
    if (notes) await showDialect(bucket, notes);
    return saved;
  }, { beside });
}
