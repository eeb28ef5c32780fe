// first_day.mjs: the story of docs/start/first-bucket.md, which makes its pictures.
import assert from 'node:assert/strict';
import { photograph } from './media.mjs';
import { bed, file, order, s3, setBandwidth } from './person.mjs';

const NAMES = ['Above the clouds', 'Evening at the hut', 'First light', 'Grüner See', 'The pass', 'Day 2/Summit'];

export async function firstDay(person, page) {
  const photos = [];
  for (const [i, name] of NAMES.entries()) file(`Alps/${name}.jpg`, photos[i] = await photograph(page, i));
  for (let i = 0; i < 24; i++) file(`Coast/${i}.jpg`, photos[i % photos.length]);

  await person.signIn();
  await person.sees('No buckets yet');
  await person.press('New bucket');
  await person.field('Name').fill('photos');
  await person.picture('bucket', 560);
  await person.confirm('Create');
  await person.sees('Drop files or whole folders');
  await person.drop(`${bed.dir}/files/Alps`);
  await person.sees('Uploaded 6 files');
  for (const [i, name] of NAMES.entries()) {
    assert(photos[i].equals((await s3('GET', encodeURI(`/photos/Alps/${name}.jpg`))).bytes), name);
  }
  await person.follow('Alps/');
  await person.sees('Grüner See.jpg');
  await page.locator('.thumbnail canvas').nth(4).waitFor();
  await person.picture('folder', 600);
  await person.audit('folder');
  await person.press('Close');
  await person.field('Tiles').check();
  await person.tick('First light.jpg', 'The pass.jpg');
  await person.picture('console', 440);
  await person.audit('tiles');
  await person.field('Tiles').uncheck();

  await person.follow('First light.jpg');
  await person.role('img', 'First light.jpg').evaluate(image => image.decode());
  await person.picture('photo');
  await person.audit('photo');
  const link = await person.share('7 days');
  const linkWorks = async () => assert(photos[2].equals(Buffer.from(await (await fetch(link)).arrayBuffer())));
  assert.match(link, /X-Amz-Expires=604800&/);
  await linkWorks();
  await person.audit('share');
  await person.confirm('Close');

  await person.follow('Cluster');
  await person.sees('Healthy; can lose');
  await order('pull the disk');
  await person.sees('5 of 6');
  await person.sees('Down', person.role('group', 'n3/d2'));
  await person.sees(/^install -d .*n3\/d2$/);
  await linkWorks();
  await person.follow('Buckets');
  await person.sees(/The cluster is degraded. Drive n3\/d2 is down/);
  await person.follow('photos');
  await person.sees('Alps/');
  await person.sees(/Drive n3\/d2 is down/);
  await person.audit('warning');
  await person.drop(`${bed.dir}/files/Coast`);
  await person.sees('Uploaded 24 files');
  await person.press('Close');
  await person.follow('Cluster');
  await person.sees(/2\d chunks to rebuild/);
  await person.sees('Degraded; cannot lose another drive');
  assert.doesNotMatch(await person.region('Pool default · 4+2').textContent(), /Degraded0/);

  const visitors = setInterval(() => linkWorks().catch(error => person.complaints.push(error.stack)), 300);
  try {
    await person.picture('drive-down', 1300);
    await person.audit('cluster');
    await order('return the disk'); // Its host heals slowly, so that there is time to watch.
    await person.sees('6 of 6');
    await person.sees(/^1?\d chunks to rebuild/);
    await person.sees(/About .* left/, person.region('Healing'));
    await person.sees(/^[1-9].* [KM]iB\/s$/, person.region('Throughput'));
    await person.sees(/^[\d.,]+ ms$/, person.region('Latency'));
    await person.picture('healing', 930);
  } finally {
    clearInterval(visitors);
    setBandwidth('auto');
  }
  await person.sees('Healthy; can lose');
  await person.sees('can lose 1 host or 1 drive');
  await person.follow('Buckets');
  await person.sees(/free of/, person.region('Capacity'));
  assert.equal(await page.locator('.warn, .bad').count(), 0);
}
