// organising.mjs: the scenes in which a person restores, downloads, copies and moves many objects, and leafs through
// pictures.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { photograph } from './media.mjs';
import { s3 } from './person.mjs';

async function contents(bucket) {
  const keys = [...(await s3('GET', `/${bucket}?encoding-type=url`)).text.matchAll(/<Key>(.*?)</g)];
  const read = async ([, key]) => [key, (await s3('GET', `/${bucket}/${key}`)).text];
  return Object.fromEntries(await Promise.all(keys.map(read)));
}

export async function restoring(person, page) {
  const many = Array.from({ length: 126 }, (_, i) => `work/many/${i}`); // Their versions fill more than one page.
  const each = (method, keys) => Promise.all(keys.map(key => s3(method, `/undo/${key}`, method === 'PUT' ? key : '')));
  await s3('PUT', '/undo');
  await s3('PUT', '/undo?versioning', '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
  await each('PUT', [...many, 'work/alive', 'work/twice%01', 'note', 'note2', 'draft']);
  const before = await contents('undo');
  await each('DELETE', [...many, 'work/twice%01', 'work/never', 'note', 'note2']);
  await each('DELETE', ['work/twice%01']);
  await s3('PUT', '/undo/draft', 'spoilt');
  await person.opens('undo');
  await person.field('Show versions').check();
  await person.sees('note2');
  await person.tick('work/', 'draft');
  await page.getByLabel('Select note', { exact: true }).first().check();
  await person.press('Restore 3 selected');
  await person.audit('restore');
  await person.confirm('Restore');
  await person.sees('Restored 129 objects');
  const { note2, ...rest } = before;
  assert.deepEqual(await contents('undo'), rest);

  await page.clock.setFixedTime(Date.now() + 2 * 3600e3);
  for (const [age, outcome] of [['In the last hour', 'nothing to restore'], ['In the last day', 'Restored 1 object']]) {
    await person.press('Restore this folder');
    await person.field('In folders, restore objects deleted').selectOption(age);
    await person.confirm('Restore');
    await person.sees(outcome);
  }
  assert.equal((await s3('GET', '/undo/note2')).text, note2);
}

export async function zipping(person) {
  await person.opens('packed', { 'a%2Bb/%C3%BC/1': 'one', 'a%2Bb/%2541%20%26': 'two', 'a%2Bb/3': '3', 'gone/x': '' });
  await person.tick('gone/');
  await s3('DELETE', '/packed/gone/x');
  await person.press('Download as zip');
  await person.sees('There is nothing to download here.', person.dialog);
  await person.confirm('Close');
  await person.follow('a+b/');
  await person.sees('%41 &');
  assert.deepEqual(await person.zip('Download this folder'), ['a+b.zip', { '%41 &': 'two', 3: '3', 'ü/1': 'one' }]);
  await person.tick('ü/', '%41 &');
  await person.audit('selection');
  assert.deepEqual(await person.zip('Download as zip'), ['a+b.zip', { '%41 &': 'two', 'ü/1': 'one' }]);
}

export async function moving(person, page) {
  const send = async (verb, fields) => {
    await person.press(`${verb}${verb === 'Rename' ? '' : ' to'}…`);
    for (const [label, value] of Object.entries(fields)) await person.field(label).fill(value);
    await person.press(verb, person.dialog);
  };
  const listedAnew = () => person.role('button', 'Download this folder').waitFor();
  const refused = async text => {
    await person.sees(text, person.dialog);
    await person.confirm('Cancel');
    await listedAnew();
  };
  await s3('PUT', '/there');
  await s3('PUT', '/there/in/a/taken', 'theirs');
  await person.opens('here', { 'a/taken': 'ours', 'a/b%2B%E9': 'odd', 'a/..%2Fup': 'up', 'a/busy': 'old', file: 'f' });
  const before = await contents('here');
  await person.tick('a/');
  await send('Move', { 'Destination folder': 'a/inner' });
  await refused('cannot be copied onto or into itself');
  await person.tick('a/', 'file');
  await send('Copy', { 'Destination bucket': 'there', 'Destination folder': '/copies/' });
  await person.sees('Copied 5 objects');
  await listedAnew();
  assert.deepEqual(await contents('here'), before);
  assert.equal((await s3('GET', '/there/copies/a/b%2B%E9')).text, 'odd');

  // Another client writes between the copy and the delete.
  await page.route(/here\/a\/busy!/, async route => {
    if (route.request().method() === 'DELETE') await s3('PUT', '/here/a/busy', 'new');
    await route.continue();
  });
  await person.tick('a/');
  await send('Move', { 'Destination bucket': 'there', 'Destination folder': 'in' });
  await person.sees('a/busy was modified in the meantime.');
  await person.audit('move');
  await refused('a/taken would overwrite an existing object');
  assert.deepEqual(await contents('here'), { 'a/busy': 'new', 'a/taken': 'ours', 'file': 'f' });
  const there = await contents('there');
  assert.deepEqual(['taken', 'b%2B%E9', '../up'].map(name => there[`in/a/${name}`]), ['theirs', 'odd', 'up']);

  await page.unrouteAll();
  await person.tick('a/');
  await send('Rename', { 'New name': 'z z' });
  await person.sees('z z/');
  await person.follow('file');
  await page.route(/here\/lost!/, route => route.fulfill({ body: '  ' })); // A slow answer that was cut short.
  await send('Rename', { 'New name': 'lost' });
  await person.sees('has not confirmed');
  await person.field('New name').fill('found');
  await person.confirm('Rename');
  await person.role('heading', 'found').waitFor();
  assert.deepEqual(await contents('here'), { 'found': 'f', 'z%20z/busy': 'new', 'z%20z/taken': 'ours' });
}

export async function movingInParts(person, page) {
  const bytes = randomBytes(11 << 20);
  const kept = { 'content-type': 'video/x-raw', 'cache-control': 'no-cache', 'x-amz-meta-by': 'me',
    'x-amz-server-side-encryption': 'AES256' };
  // The parts are made smaller, so that the scene needs no gigabytes.
  await page.route('**/copy.js', async route => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replace('1 << 30', '5 << 20') });
  });
  await page.reload();
  await person.opens('parted', { film: '' });
  await s3('PUT', '/parted/film', bytes, { ...kept, 'x-amz-tagging': 'a%20b=c%2Bd' });
  await page.route(/partNumber=2/, route => route.abort(), { times: 1 });
  await person.tick('film');
  await person.press('Rename…');
  await person.field('New name').fill('movie');
  await person.press('Rename', person.dialog);
  await person.sees('The server cannot be reached.');
  assert.doesNotMatch((await s3('GET', '/parted?uploads')).text, /<Upload>/);
  await person.confirm('Rename');
  const got = await s3('GET', '/parted/movie');
  assert(got.bytes.equals(bytes) && got.headers.etag.endsWith('-3"'));
  assert.deepEqual(Object.keys(kept).map(name => got.headers[name]), Object.values(kept));
  assert.match((await s3('GET', '/parted/movie?tagging')).text, /a b<.*c\+d</);
  assert.equal((await s3('GET', '/parted/film')).status, 404);
}

export async function leafing(person, page) {
  const photo = await photograph(page, 0);
  await person.opens('album', { 'a.jpg': photo, 'b.txt': '', 'c/d.jpg': photo, 'trip%201.jpg': photo,
    'trip%202.jpg': photo, 'wrong.png': 'text' });
  await page.locator('.thumbnail canvas').nth(2).waitFor();
  // The arrow keys must work before a picture's details have arrived.
  await page.route(/trip%202/, route => route.request().method() === 'HEAD' || route.fallback());
  await person.follow('a.jpg');
  await person.role('heading', 'a.jpg').waitFor();
  for (const [key, name] of [['Right', 'trip 1'], ['Right', 'trip 2'], ['Left', 'trip 1'], ['Left', 'a']]) {
    await page.keyboard.press(`Arrow${key}`);
    await person.role('heading', `${name}.jpg`).waitFor();
  }
  await person.role('link', 'Next picture').waitFor();
  assert.equal(await person.role('link', 'Previous picture').count(), 0);
  await person.field('Content type').press('ArrowRight');
  await person.follow('Next picture');
  await person.role('heading', 'trip 1.jpg').waitFor();
}
