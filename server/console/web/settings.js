// settings.js: the settings of one bucket.
import { leaf, s3, tag, text } from './api.js';
import { documentEditor, readSetting, writeSetting } from './documents.js';
import { linkTo, trail } from './places.js';
import { quota } from './quota.js';
import { ask, button, field, form, h, heading, input, later, notify, select } from './ui.js';
import { words } from './words.js';

async function versioning(bucket) {
  let status = text((await readSetting(bucket, 'versioning')).responseXML, 'Status');
  const keep = h('input', { type: 'checkbox', checked: status === 'Enabled' });
  return form(h('label.row', keep, words.versioning.keep), words.save, () => {
    if (!status && !keep.checked) return words.saved;
    status = keep.checked ? 'Enabled' : 'Suspended';
    return writeSetting(bucket, 'versioning', tag('VersioningConfiguration', leaf('Status', status)));
  });
}

async function encryption(bucket) {
  const say = words.encryption;
  const xml = (await readSetting(bucket, 'encryption'))?.responseXML;
  const kind = select(say.kinds, xml && text(xml, 'SSEAlgorithm'));
  const key = input({ value: xml && text(xml, 'KMSMasterKeyID') });
  const keyField = field(say.key, key, say.keyHint);
  const showKey = () => keyField.toggleAttribute('hidden', kind.value !== 'aws:kms');
  kind.addEventListener('change', showKey);
  showKey();
  return form([field(say.kind, kind), keyField], words.save, () => {
    const named = !keyField.hidden && key.value ? leaf('KMSMasterKeyID', key.value) : '';
    const rule = tag('Rule', tag('ApplyServerSideEncryptionByDefault', leaf('SSEAlgorithm', kind.value), named));
    return writeSetting(bucket, 'encryption', kind.value && tag('ServerSideEncryptionConfiguration', rule));
  });
}

async function deletion(bucket) {
  const say = words.deletion;
  const confirm = () => ask(words.deleteNamed(bucket), h('p', say.hint), words.delete, async () => {
    await s3('DELETE', { bucket });
    notify(say.done(bucket));
    location.hash = linkTo('buckets');
  }, { danger: true });
  return h('div.row', button(say.title, confirm, { class: 'danger' }));
}

const SECTIONS = {
  versioning,
  encryption,
  quota,
  lifecycle: documentEditor,
  policy: documentEditor,
  cors: documentEditor,
  deletion,
};

export function settingsPage({ bucket }) {
  return [
    trail(bucket),
    heading(words.settings.title),
    Object.entries(SECTIONS).map(([name, draw]) => h('section.card.setting', { 'aria-label': words[name].title },
      h('div', h('h2', words[name].title), h('p.muted', words[name].hint)), later(() => draw(bucket, name)))),
  ];
}
