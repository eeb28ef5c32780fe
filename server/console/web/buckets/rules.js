// rules.js: the descriptions and forms of CORS rules, notification rules and bucket tags.
import { all, tag, text } from '../api.js';
import { field, h, input } from '../ui.js';
import { words } from '../words.js';
import { ruleList } from './documents.js';
import { group, optional } from './xml.js';

const METHODS = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];

const texts = (node, name) => all(node, name).map(one => one.textContent.trim());
const repeated = (name, values) => values.map(value => [name, value]);
const listIn = control => control.value.split(/[\s,]+/).filter(Boolean);

// A chosen value that `labels` lacks gets a checkbox too.
function choices(legend, labels, chosen) {
  const boxes = [...new Set([...Object.keys(labels), ...chosen])]
    .map(value => h('input', { type: 'checkbox', value, checked: chosen.includes(value) }));
  const read = () => boxes.filter(box => box.checked).map(box => box.value);
  return {
    element: h('fieldset', h('legend', legend),
      h('div.choices', boxes.map(box => h('label.row', box, labels[box.value] ?? box.value)))),
    read,
    check() { if (!read().length) throw new Error(words.settings.chooseOne(legend)); },
  };
}

export const cors = ruleList({
  path: ['CORSConfiguration'],
  describe: node => [texts(node, 'AllowedOrigin').join(', '),
    ...['AllowedMethod', 'AllowedHeader', 'ExposeHeader', 'MaxAgeSeconds'].filter(name => text(node, name))
      .map(name => `${words.cors.fields[name]}: ${texts(node, name).join(', ')}`)],
  form(node) {
    const say = words.cors;
    const stored = (name, usual) => node.children.length ? texts(node, name) : usual;
    const origins = input({ value: texts(node, 'AllowedOrigin').join(', '), required: true });
    const methods = choices(say.fields.AllowedMethod, Object.fromEntries(METHODS.map(name => [name, name])),
      stored('AllowedMethod', ['GET', 'HEAD']));
    const allowed = input({ value: stored('AllowedHeader', ['*']).join(', ') });
    const exposed = input({ value: stored('ExposeHeader', ['ETag']).join(', ') });
    const age = input({ type: 'number', min: 0, max: 2 ** 31 - 1, value: text(node, 'MaxAgeSeconds') });
    const id = input({ value: text(node, 'ID'), maxlength: 255 });
    return {
      fields: [field(say.origins, origins, say.originsHint), methods.element, field(say.fields.AllowedHeader, allowed),
        field(say.fields.ExposeHeader, exposed), field(say.fields.MaxAgeSeconds, age), field(words.settings.id, id)],
      check() {
        methods.check();
        const twice = [origins, allowed].flatMap(listIn).some(value => /\*.*\*/.test(value));
        if (twice || exposed.value.includes('*')) throw new Error(say.wildcards);
      },
      read: () => ['CORSRule', [...optional('ID', id.value),
        ...repeated('AllowedOrigin', listIn(origins).map(origin => origin.replace(/\/$/, ''))),
        ...repeated('AllowedMethod', methods.read()), ...repeated('AllowedHeader', listIn(allowed)),
        ...repeated('ExposeHeader', listIn(exposed)), ...optional('MaxAgeSeconds', age.value)]],
    };
  },
});

const targetOf = node => node.querySelector('Queue, Topic, CloudFunction');
const webhookOf = node => targetOf(node)?.textContent.replace(/^(arn:minio:.*):webhook$/, '$1').split(':').at(-1);
const filterOf = (node, name) =>
  all(node, 'FilterRule').filter(rule => text(rule, 'Name') === name).map(rule => text(rule, 'Value'))[0];

export const notification = ruleList({
  path: ['NotificationConfiguration'],
  blank: tag('NotificationConfiguration'),
  describe(node) {
    const say = words.notification;
    const [prefix, suffix] = ['prefix', 'suffix'].map(name => filterOf(node, name));
    return [text(node, 'Id'), say.sends(webhookOf(node), texts(node, 'Event').map(name => say.types[name] ?? name)),
      words.appliesTo([prefix && words.withPrefix(prefix), suffix && say.withSuffix(suffix)].filter(Boolean))];
  },
  form(node) {
    const say = words.notification;
    const target = targetOf(node);
    const kind = target?.tagName ?? 'Queue';
    const webhook = input({ value: webhookOf(node), required: true });
    const events = choices(say.events, say.types, target ? texts(node, 'Event') : ['s3:ObjectCreated:*']);
    const [prefix, suffix] = ['prefix', 'suffix'].map(name => input({ name, value: filterOf(node, name) }));
    const id = input({ value: text(node, 'Id') });
    const filters = () => [prefix, suffix].filter(({ name, value }) => value || filterOf(node, name) === '')
      .map(({ name, value }) => ['FilterRule', [['Name', name], ['Value', value]]]);
    return {
      fields: [field(say.webhook, webhook, say.webhookHint), events.element,
        field(words.prefix, prefix, words.prefixHint), field(say.suffix, suffix), field(words.settings.id, id)],
      check: events.check,
      read: () => [`${kind}Configuration`, [...optional('Id', id.value),
        [kind, webhook.value === webhookOf(node) ? target.textContent : `arn:aws:sqs:::${webhook.value.trim()}`],
        ...repeated('Event', events.read()), ...group('Filter', group('S3Key', filters()))]],
    };
  },
});

export const tagging = ruleList({
  path: ['Tagging', 'TagSet'],
  describe: node => [text(node, 'Key'), text(node, 'Value')],
  form(node) {
    const [key, value] = [input({ value: text(node, 'Key'), required: true }), input({ value: text(node, 'Value') })];
    return {
      fields: [field(words.name, key), field(words.value, value)],
      read: () => ['Tag', [['Key', key.value], ['Value', value.value]]],
    };
  },
});
