// policy.js: the editor of a bucket policy. A small form writes the statement for public read access.
import { admin, may, queryOf } from '../api.js';
import { parseJson, sentence } from '../format.js';
import { ask, button, field, fill, form, h, input } from '../ui.js';
import { words } from '../words.js';
import { openSetting } from './documents.js';

const say = words.policy;

const indent = value => JSON.stringify(value, null, 2);

// People type a folder as public, /public/ or public/*. Without its slash, it would also open publications/.
const folderTyped = typed => typed.trim().replace(/^\/+|\/*\*?$/g, '').replace(/.$/s, '$&/');

function withPublicRead(json, bucket, prefix, dialect) {
  const policy = json.trim() ? parseJson(json) : { Version: '2012-10-17' };
  // A wildcard or a variable in the name would open more than the person has named.
  // The dialect minio cannot escape them.
  if (dialect === 'minio' && /[*?]|\${/.test(prefix)) throw new Error(say.wildcard);
  const Resource = `arn:aws:s3:::${bucket}/${prefix.replace(/[*?]|\$(?={)/g, c => `\${${c}}`)}*`;
  const statement = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource };
  // In the dialect minio, field names have any case.
  const name = Object.keys(policy).findLast(one => one.toLowerCase() === 'statement') ?? 'Statement';
  return indent({ ...policy, [name]: [policy[name] ?? [], statement].flat() });
}

// Shows the bucket's dialect and the warnings of its policy, and returns the dialect. Only operators can ask.
async function showDialect(bucket, element) {
  if (!may('InspectData')) return null;
  const { dialect, warnings } = await admin('GET', `buckets/access${queryOf({ bucket })}`);
  fill(element, h('small', say.dialects[dialect]), warnings.map(warning => h('p.fault', sentence(warning))));
  return dialect;
}

export async function policy(bucket) {
  const { stored, save } = await openSetting({ bucket }, 'policy');
  const editor = h('textarea', { spellcheck: 'false', placeholder: words.none },
    stored && indent(JSON.parse(stored.responseText)));
  const notes = h('div.stack');
  const dialect = await showDialect(bucket, notes);
  const beside = button(say.add, () => {
    const reach = h('p.caution.warn', { role: 'status' }, say.warning(bucket, ''));
    const folder = input({ oninput: () => fill(reach, say.warning(bucket, folderTyped(folder.value))) });
    ask(say.add, [field(say.folder, folder, say.folderHint), reach], words.add, () => {
      editor.value = withPublicRead(editor.value, bucket, folderTyped(folder.value), dialect);
      editor.dispatchEvent(new Event('input', { bubbles: true }));
    });
  });
  return form([field(say.label, editor, say.editorHint), notes], words.save, async () => {
    const saved = await save(editor.value.trim());
    await showDialect(bucket, notes);
    return saved;
  }, { beside });
}
