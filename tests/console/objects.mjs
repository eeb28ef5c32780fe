// objects.mjs: the scenes about objects. Each checks on the S3 port what the console says it has done.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { video } from './media.mjs';
import { bed, file, host, s3 } from './person.mjs';

const MARKUP = '<img src=x onerror=alert(1)>';

export async function oddNames(person, page) {
  const plain = [MARKUP, `"it's" & a+b %41 #?!png`, 'ü'.repeat(512), '..'];
  const names = [...plain.map(name => [encodeURIComponent(name), name]),
    ['two%0Alines%01', 'two<U+000A>lines<U+0001>'], ['latin%E9', 'latin�'], ['a%E2%80%AEgpj.exe', 'a<U+202E>gpj.exe']];
  await person.opens('odd', Object.fromEntries([...names, ['up/..//x', 'deep']]));
  await person.audit('odd');
  for (const [, name] of names) {
    await person.follow(name);
    await person.role('heading', name).waitFor();
    assert.equal(String((await person.download()).bytes), name);
    if (name.length > 500) await person.audit('long-name');
    if (name !== '..') assert.equal(await (await fetch(await person.share())).text(), name);
    assert.equal(await page.locator('main img').count(), 0);
    await page.goBack();
  }
  for (const step of ['up/', '../', '/', 'x']) await person.follow(step);
  assert.equal(await (await fetch(await person.share())).text(), 'deep');
  await person.confirm('Close');
  await person.follow('odd');
  await person.field('Select all on this page').check();
  await person.press('Delete 8 selected');
  await person.audit('delete');
  await person.confirm('Delete');
  await person.sees('Nothing here yet');
  assert.match((await s3('GET', '/odd?list-type=2')).text, /<KeyCount>0</);
}

export async function longList(person, page) {
  const name = n => String(n).padStart(7, '0');
  let made = 0;
  await person.opens('long', { 'keep': '', [`many/${name(0)}`]: '' });
  await Promise.all(Array.from({ length: 32 }, async () => {
    while (made < bed.keys) await s3('PUT', `/long/many/${name(made++)}`);
  }));
  const lists = [];
  page.on('request', request => request.url().includes('prefix=many') && lists.push(request.url()));
  await person.follow('many/');
  for (const [button, first] of [['Next', 100], ['Next', 200], ['Previous', 100]]) {
    await person.press(button);
    await person.sees(name(first));
    assert.equal(await page.locator('tbody tr').count(), 100);
  }
  await page.getByRole('searchbox').fill(name(bed.keys - 1));
  await person.role('link', name(bed.keys - 1)).waitFor();
  assert.equal(lists.length, 5, 'each step costs one request, however long the list is');
  await person.follow('long');
  await person.field('Select many/').check();
  await person.press('Delete 1 selected');
  page.setDefaultTimeout(500 * bed.keys);
  await person.confirm('Delete');
  assert.deepEqual((await s3('GET', '/long')).text.match(/<Key>.*?</g), ['<Key>keep<']);
}

export async function largeUpload(person, page) {
  const bytes = randomBytes(17 << 20);
  const parts = [];
  const hold = () => {};
  let secondPart = hold;
  page.on('request', request => parts.push(request.url().match(/partNumber=(\d)/)?.[1] ?? ''));
  await page.route(/partNumber=2/, route => secondPart(route));
  await person.opens('large');
  await person.choose('Upload files', file('film.bin', bytes));
  await person.sees('8 MiB of 17 MiB');
  while (!parts.includes('2')) await page.waitForEvent('request');
  await person.press('Pause');
  await person.sees('Paused');
  secondPart = route => route.abort();
  await person.press('Resume');
  await person.sees('The server cannot be reached.');
  await person.audit('upload');
  secondPart = route => route.continue();
  await person.press('Retry');
  await person.sees('Uploaded 1 file');
  assert.equal(parts.join(''), '1222223', 'the first part is sent once');
  await person.follow('film.bin');
  const got = await person.download();
  assert(got.name === 'film.bin' && got.bytes.equals(bytes), got.name);

  await person.follow('large');
  await person.choose('Upload files', file('film.bin', bytes.subarray(8 << 20)));
  await person.press('Replace existing');
  await person.sees('9 MiB', page.getByRole('table'));
  await person.sees('Uploaded 1 file'); // Until then, the panel would add the next file to this one.

  secondPart = hold;
  await person.choose('Upload files', file('other.bin', bytes));
  await person.sees('8 MiB of 17 MiB');
  assert.match((await s3('GET', '/large?uploads')).text, /other.bin/);
  await Promise.all([page.waitForResponse(answer => answer.status() === 204), person.press('Cancel')]);
  assert.doesNotMatch((await s3('GET', '/large?uploads')).text, /<Upload>/);
}

export async function folders(person) {
  // A browser hands over a dropped folder in pieces of 100 entries.
  for (let i = 0; i < 105; i++) file(`wide/${i}`, '');
  file(`tree/a b/${MARKUP}`, 'leaf');
  await person.opens('folders');
  await person.press('New folder');
  await person.field('Name').fill('50% & more');
  await person.confirm('Create');
  await person.role('heading', '50% & more').waitFor();
  await person.choose('Upload folder', `${bed.dir}/files/tree`);
  await person.sees('Uploaded 1 file');
  assert.equal((await s3('GET', encodeURI(`/folders/50% & more/tree/a b/${MARKUP}`))).text, 'leaf');
  await person.drop(`${bed.dir}/files/wide`, file('single', 'x'));
  await person.sees('Uploaded 106 files');
}

// The browser reads a dropped folder more slowly than its files are sent.
export async function slowFolder(person, page) {
  for (const name of ['a', 'b']) file(`slow/${name}`, name);
  await person.opens('slowly');
  await page.evaluate(() => {
    const gate = new Promise(resolve => { window.readOn = resolve; });
    const named = ({ name, fullPath }) => ({ name, fullPath });
    const { webkitGetAsEntry } = DataTransferItem.prototype;
    DataTransferItem.prototype.webkitGetAsEntry = function () {
      const entry = webkitGetAsEntry.call(this);
      const reader = entry.createReader();
      const readEntries = take => reader.readEntries(([first, second]) => take(!first ? []
        : [first, { ...named(second), isFile: true, file: got => gate.then(() => second.file(got)) }]));
      return { ...named(entry), isDirectory: true, createReader: () => ({ readEntries }) };
    };
  });
  await person.drop(`${bed.dir}/files/slow`);
  await person.sees(/1 of 1 |Uploaded 1 file/);
  await person.sees('slow/', page.getByRole('table'));
  assert.equal(await page.getByText('Uploaded').count(), 0);
  await page.evaluate(() => readOn());
  await person.sees('Uploaded 2 files');
}

export async function previews(person, page) {
  const script = '<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>';
  await person.opens('previews', { 'clip.webm': await video(page), 'paper.pdf': await page.pdf(), 'fake.png': script,
    'long.txt': 'line\n'.repeat(30000), 'drawing.svg': script, 'page.html': script });
  await s3('PUT', '/previews/page.html', script, { 'Content-Type': 'text/html' });
  const checks = {
    'clip.webm': () => page.locator('video').evaluate(element => element.play()),
    'paper.pdf': async () => {
      const isViewer = frame => frame.url().startsWith('chrome-extension:');
      const viewer = page.frames().find(isViewer) ?? await page.waitForEvent('framenavigated', isViewer);
      await viewer.locator('#pagelength', { hasText: /[1-9]/ }).waitFor({ state: 'attached' });
    },
    'fake.png': () => person.sees('No preview'),
    'long.txt': () => person.sees('These are the first 128 KiB.'),
    'drawing.svg': () => person.sees(script),
    'page.html': () => person.sees(script),
  };
  for (const [name, check] of Object.entries(checks)) {
    await person.follow('previews');
    await person.follow(name);
    await check();
  }
  const address = await person.role('link', 'Download').evaluate(link => link.href);
  await assert.rejects(page.goto(address), /Download is starting|ERR_ABORTED/);
}

export async function storedPage(person, page) {
  await person.opens('site');
  await s3('DELETE', '/site?ownershipControls');
  await s3('PUT', '/site/index.html', '<p>hello', { 'Content-Type': 'text/html', 'x-amz-acl': 'public-read' });
  await page.goto(`${host.s3}/site/index.html`);
  await person.sees('hello');
  const reached = await page.evaluate(async url => {
    const ask = method => fetch(url, { method, credentials: 'include' }).then(() => true, () => false);
    return [document.cookie, await ask('GET'), await ask('DELETE')];
  }, `${host.console}/api/session`);
  assert.deepEqual(reached, ['', false, false]);
  await page.goto(host.console);
  await person.sees('Sign out');
}

export async function tagsAndMetadata(person, page) {
  const kept = { 'cache-control': 'max-age=5', 'x-amz-server-side-encryption': 'aws:kms', 'x-amz-meta-old': MARKUP };
  const [tags, metadata] = [person.region('Tags'), person.region('Metadata')];
  const save = async (within, name, value) => {
    await person.field('Name', within).fill(name);
    await person.field('Value', within).fill(value);
    await person.press('Save', within);
  };
  await person.opens('labels', { 'a%2Bb%20c': '' });
  await s3('DELETE', '/labels?ownershipControls');
  await s3('PUT', '/labels/a%2Bb%20c', 'body', { ...kept, 'x-amz-acl': 'public-read' });
  await person.follow('a+b c');
  await person.press('Add', tags);
  await save(tags, MARKUP.repeat(9), 'x');
  await tags.locator('[data-code=InvalidTag]').waitFor();
  await save(tags, 'place', 'Zürich');
  await person.sees('Saved', tags);
  await person.press('Add', metadata);
  await save(metadata, 'two words', 'x');
  await person.sees('is not valid', metadata);
  await save(metadata, 'note', `"山" ${MARKUP}`);
  await person.sees('Saved', page.locator('#notice'));
  await page.reload();
  assert.equal(await person.field('Value', tags).inputValue(), 'Zürich');
  const values = await metadata.getByLabel('Value').evaluateAll(inputs => inputs.map(input => input.value));
  assert.deepEqual(values, [`"山" ${MARKUP}`, MARKUP]);
  const { headers, text } = await s3('GET', '/labels/a%2Bb%20c');
  assert.deepEqual([text, ...Object.keys(kept).map(name => headers[name])], ['body', ...Object.values(kept)]);
  assert.match((await s3('GET', '/labels/a%2Bb%20c?acl')).text, /AllUsers/);
  await person.audit('labels');
  await s3('PUT', '/labels/a%2Bb%20c?acl', '', { 'x-amz-acl': 'private' });
  await person.press('Remove place');
  await person.press('Save', tags);
  await person.sees('Saved', tags);
  assert.doesNotMatch((await s3('GET', '/labels/a%2Bb%20c?tagging')).text, /<Tag>/);
}

export async function versions(person, page) {
  const current = async () => (await s3('GET', '/history/note.txt')).text;
  const rows = person.region('Versions').getByRole('row');
  await person.opens('history', { 'note.txt': 'first draft' });
  await person.follow('Settings');
  await person.field('Enable versioning').check();
  await person.press('Save', person.region('Versioning'));
  await person.sees('Saved');
  await person.follow('history');
  await person.choose('Upload files', file('note.txt', 'second draft'));
  await person.sees('already exists');
  assert.equal(await current(), 'first draft');
  await person.press('Replace existing');
  await person.sees('Uploaded 1 file');
  await person.follow('note.txt');
  await person.sees('second draft');
  await rows.last().getByRole('link').click();
  await person.sees('first draft');
  assert.doesNotMatch(await person.region('Details').textContent(), /null/);
  assert.equal(await (await fetch(await person.share())).text(), 'first draft');
  await person.confirm('Close');
  await person.press('Restore');
  await rows.nth(3).waitFor();
  assert.equal(await current(), 'first draft');
  await person.audit('versions');

  await person.role('button', 'Delete').first().click();
  await person.confirm('Delete');
  await person.sees('No current objects');
  await person.field('Show versions').check();
  await person.follow('note.txt');
  await person.press('Restore', rows.nth(3));
  await person.sees('second draft');
  assert.equal(await current(), 'second draft');
  await page.goBack();
  await person.field('Select all on this page').check();
  await person.press('Delete 5 selected');
  await person.confirm('Delete');
  await s3('DELETE', '/history');
}

// Another store's ids may hold any character that has a meaning in a URL or in XML.
export async function importedVersions(person) {
  const id = n => `another-store/+&#%41<${n}`;
  const rows = person.region('Versions').getByRole('row');
  await s3('PUT', '/imported');
  await s3('PUT', '/imported?versioning',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
  for (let n = 0; n < 22; n++) {
    await s3('PUT', '/imported/note.txt', `draft ${n}.`,
      { 'x-kofn-import-time': '2021-03-01T12:00:00Z', 'x-kofn-import-version-id': id(n) });
  }
  await person.signIn();
  await person.follow('imported');
  await person.follow('note.txt');
  await person.press('Next', person.region('Versions'));
  await person.sees('Page 2');
  assert.equal(await rows.count(), 3);
  await rows.last().getByRole('link').click();
  await person.sees('draft 0.');
  await person.sees(id(0), person.region('Details'));
  assert.equal(await (await fetch(await person.share())).text(), 'draft 0.');
  await person.confirm('Close');
  await person.press('Restore', rows.nth(2));
  await person.sees('draft 20.');
  assert.equal((await s3('GET', '/imported/note.txt')).text, 'draft 20.');
  await person.press('Delete', rows.nth(2));
  await person.confirm('Delete');
  assert.equal((await s3('GET', `/imported/note.txt?versionId=${encodeURIComponent(id(21))}`)).status, 404);
}

export async function typedAddress(person, page) {
  await person.opens('addressed', { '2026/trip/10.png': 'x', '%C3%BC%20~%2B/20.png': 'x' });
  for (const [prefix, title, name] of [['2026%2Ftrip%2F', 'trip', '10.png'], ['%c3%bc %7E+/', 'ü ~+', '20.png'],
    ['%32026/trip', 'trip', '10.png']]) {
    await page.goto(`${host.console}/#objects?bucket=addressed&prefix=${prefix}`);
    await person.role('heading', title).waitFor();
    await person.role('link', name).waitFor();
  }
}
