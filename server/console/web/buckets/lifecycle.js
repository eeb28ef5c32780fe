// lifecycle.js: the description and the form of a lifecycle rule.
import { all, text } from '../api.js';
import { bytes } from '../format.js';
import { checkbox, confirmed, field, h, input, pairRows, select } from '../ui.js';
import { words } from '../words.js';
import { ruleList } from './documents.js';
import { group, optional } from './xml.js';

const say = words.lifecycle;

const tagsOf = node => all(node, 'Tag').map(one => [text(one, 'Key'), text(one, 'Value')]);
const numberInput = (node, name, min = 1) => input({ type: 'number', min, value: text(node, name) });
const removesMarkers = node => all(node, 'ExpiredObjectDeleteMarker').some(one => one.textContent === 'true');

function describe(node) {
  const line = (name, word) => text(node, name) && word(text(node, name));
  const filters = [line('Prefix', words.withPrefix), ...tagsOf(node).map(say.withTag),
    line('ObjectSizeGreaterThan', size => say.larger(bytes(size))),
    line('ObjectSizeLessThan', size => say.smaller(bytes(size)))];
  return [
    text(node, 'ID'), text(node, 'Status') !== 'Enabled' && say.disabled, words.appliesTo(filters.filter(Boolean)),
    line('Days', say.expiresAfter), line('Date', when => say.expiresOn(when.slice(0, 10))),
    removesMarkers(node) && say.removesMarkers,
    line('NoncurrentDays', days => say.deletesNoncurrent(days, text(node, 'NewerNoncurrentVersions'))),
    line('DaysAfterInitiation', say.aborts),
  ];
}

function filterFields(node) {
  const prefix = input({ value: text(node, 'Prefix') });
  const [larger, smaller] = ['ObjectSizeGreaterThan', 'ObjectSizeLessThan'].map(name => numberInput(node, name, 0));
  const tags = pairRows(tagsOf(node), words.tagging.add);
  const open = Boolean(larger.value || smaller.value || tags.read().length);
  const more = h('details', { open }, h('summary', say.moreFilters), h('div.stack',
    h('div.pair', field(say.largerThan, larger), field(say.smallerThan, smaller)), tags.rows, h('div.row', tags.add)));
  return [[field(words.prefix, prefix, words.prefixHint), more], () => {
    const parts = [...optional('Prefix', prefix.value),
      ...tags.read().map(([key, value]) => ['Tag', [['Key', key], ['Value', value]]]),
      ...optional('ObjectSizeGreaterThan', larger.value), ...optional('ObjectSizeLessThan', smaller.value)];
    return ['Filter', parts.length > 1 ? [['And', parts]] : parts];
  }];
}

function expirationFields(node) {
  const controls = {
    Days: numberInput(node, 'Days'),
    Date: input({ type: 'date', value: text(node, 'Date').slice(0, 10) }),
  };
  const fields = { Days: field(say.days, controls.Days), Date: field(say.date, controls.Date) };
  const kind = select(say.expirations, node.querySelector('Expiration > *')?.tagName);
  const show = () => Object.entries(controls).forEach(([name, control]) => {
    control.required = name === kind.value;
    fields[name].hidden = control.disabled = !control.required;
  });
  kind.addEventListener('change', show);
  show();
  const values = () =>
    ({ Days: controls.Days.value, Date: `${controls.Date.value}T00:00:00.000Z`, ExpiredObjectDeleteMarker: 'true' });
  return [[field(say.expiration, kind, say.expirationHint), Object.values(fields)],
    () => group('Expiration', optional(kind.value, values()[kind.value]))];
}

function form(node) {
  const id = input({ value: text(node, 'ID') });
  const enabled = h('input', { type: 'checkbox', checked: text(node, 'Status') !== 'Disabled' });
  const [filter, readFilter] = filterFields(node);
  const [expiration, readExpiration] = expirationFields(node);
  const [noncurrent, keep, abort] =
    ['NoncurrentDays', 'NewerNoncurrentVersions', 'DaysAfterInitiation'].map(name => numberInput(node, name));
  return {
    fields: [field(words.settings.id, id), filter, expiration,
      h('div.pair', field(say.noncurrent, noncurrent), field(say.keep, keep)), field(say.abort, abort),
      checkbox(words.enabled, enabled)],
    check() { if (keep.value && !noncurrent.value) throw new Error(say.keepNeedsDays); },
    read: () => ['Rule', [
      ...optional('ID', id.value), readFilter(), ['Status', enabled.checked ? 'Enabled' : 'Disabled'],
      ...readExpiration(),
      ...group('NoncurrentVersionExpiration',
        optional('NoncurrentDays', noncurrent.value), optional('NewerNoncurrentVersions', keep.value)),
      ...group('AbortIncompleteMultipartUpload', optional('DaysAfterInitiation', abort.value)),
    ]],
  };
}

// Returns the values of each rule in a document, which may be typed by hand. The page's policy forbids a DOMParser.
const rulesIn = xml => xml.split(/<Rule\b/).slice(1)
  .map(rule => [...rule.matchAll(/<(\w+)>\s*([^<\s][^<]*?)\s*</g)].map(([, name, value]) => [name, value]).sort());

// Asks about a new or changed rule that expires the whole bucket or all its older versions, or that acts at once.
async function review(body, stored, bucket) {
  const known = rulesIn(stored).map(String);
  const reaches = rulesIn(body).filter(rule => !known.includes(String(rule))).map(Object.fromEntries).flatMap(rule => {
    const filtered = rule.Prefix ?? rule.Key ?? rule.ObjectSizeLessThan ?? rule.ObjectSizeGreaterThan > 0;
    const past = Date.parse(rule.Date) <= Date.now();
    return rule.Status === 'Enabled' && [
      (past || (!filtered && (rule.Days ?? rule.Date)))
        && say.reach(filtered ? say.matching(rule.Prefix) : say.everything(bucket), past, rule),
      !filtered && rule.NoncurrentDays && !rule.NewerNoncurrentVersions && say.history(bucket, rule.NoncurrentDays)];
  }).filter(Boolean);
  if (!reaches.length) return;
  await confirmed(say.confirm, [reaches.map(line => h('p.caution.warn', line)), h('p', say.expirationHint)], say.expire);
}

export const lifecycle = ruleList({ path: ['LifecycleConfiguration'], describe, form, review });
