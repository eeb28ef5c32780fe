// buckets.js: the list of buckets.
import { all, s3, s3Xml, text } from './api.js';
import { date, encode } from './format.js';
import { linkTo, pager } from './places.js';
import { allUse, use } from './quota.js';
import { ask, button, empty, field, h, heading, icon, input } from './ui.js';
import { words } from './words.js';

const PAGE_BUCKETS = 120;
const say = words.buckets;

function askName(title, label, hint, prepare) {
  const name = input({ required: true });
  ask(title, field(words.name, name, hint), label, async () => {
    const bucket = encodeURIComponent(name.value.trim());
    await prepare(bucket);
    location.hash = linkTo('objects', { bucket });
  });
}

async function load(from) {
  const xml = await s3Xml('GET', {}, { 'max-buckets': PAGE_BUCKETS, 'continuation-token': from });
  return { buckets: all(xml, 'Bucket'), next: encode(text(xml, 'ContinuationToken')) };
}

function draw({ buckets }) {
  if (!buckets.length) return empty('bucket', say.none, say.noneHint);
  const labels = new Map(buckets.map(node => [text(node, 'Name'),
    h('span', h('strong', text(node, 'Name')), h('small', say.made(date(text(node, 'CreationDate')))))]));
  allUse().then(answer => answer.buckets.forEach(entry => labels.get(entry.name)?.append(use(entry))));
  return h('div.tiles', [...labels].map(([bucket, label]) =>
    h('a.card.bucket', { href: linkTo('objects', { bucket }) }, icon('bucket'), label)));
}

export function bucketsPage() {
  const open = () => askName(say.open, say.openNow, say.openHint, bucket => s3('GET', { bucket }, { 'max-keys': 1 }));
  const make = () => askName(say.make, words.create, say.nameHint, bucket => s3('PUT', { bucket }));
  return [
    heading(say.title, button(say.open, open), button(say.make, make, { class: 'primary' })),
    pager(load, draw).element,
  ];
}
