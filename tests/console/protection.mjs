// protection.mjs: the scenes about badges, locked objects and the effective permissions of access keys.
import assert from 'node:assert/strict';
import { askAdmin, file, host, s3 } from './person.mjs';

const LOCKABLE = { 'x-amz-bucket-object-lock-enabled': 'true' };

async function create(kind, body) {
  const answer = await askAdmin(kind, 'POST', JSON.stringify(body));
  assert(answer.ok, await answer.clone().text());
  return answer.json();
}

export async function badges(person, page) {
  const opened = { site: ['s3:GetObject', '*'], docs: ['s3:GetObject', 'pub/*'], inbox: ['s3:PutObject', '*'] };
  for (const [name, [Action, keys]] of Object.entries(opened)) {
    const Statement = [{ Effect: 'Allow', Principal: '*', Action, Resource: `arn:aws:s3:::b-${name}/${keys}` }];
    await s3('PUT', `/b-${name}`);
    await s3('PUT', `/b-${name}?policy`, JSON.stringify({ Version: '2012-10-17', Statement }));
  }
  await s3('PUT', '/b-vault', '', LOCKABLE);
  await s3('PUT', '/b-vault?encryption', '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>'
    + '<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>'
    + '</ServerSideEncryptionConfiguration>');
  await person.signIn();
  for (const row of ['site Public', 'docs Partly public', 'inbox Public write', 'vault Object lock']) {
    await person.role('cell', `b-${row} Encrypted`).waitFor();
  }
  await person.audit('badges');
  await s3('PUT', '/b-large');
  await s3('DELETE', '/b-large?ownershipControls');
  for (let i = 10; i <= 30; i++) await s3('PUT', `/b-large/${i}`, 'x', i === 30 ? { 'x-amz-acl': 'public-read' } : {});
  await page.reload();
  await person.role('cell', 'b-vault Object lock Encrypted').waitFor(); // The buckets are sampled in order.
  await person.role('cell', /^b-large .*Object ACLs not fully checked/).waitFor();
  await page.getByRole('searchbox').fill('b- public');
  await person.role('link', 'b-vault').waitFor({ state: 'detached' });
  assert.equal(await page.locator('tbody tr').count(), 3);
  await s3('DELETE', '/b-large/30');
  await page.route(/\/api\/\w+\/buckets$/, route => route.abort());
  await page.reload();
  await person.role('cell', /^b-site Unknown: public access, object lock/).waitFor();
  for (const [key, answer] of [['pub/a', 'Yes'], ['b', 'No']]) {
    await s3('PUT', `/b-docs/${key}`, 'x');
    await page.goto(`${host.console}/#object?bucket=b-docs&key=${key}`);
    await person.sees(`Public read${answer}`);
    assert.equal((await fetch(`${host.s3}/b-docs/${key}`)).ok, answer === 'Yes');
  }
  for (const name of Object.keys(opened)) await s3('DELETE', `/b-${name}?policy`);
  await page.unrouteAll();
  await hiddenSpace(person, page);
  await readOnlyUser(person, page);
}

async function hiddenSpace(person, page) {
  await s3('DELETE', '/b-docs?ownershipControls');
  await s3('PUT', '/b-docs/open', 'x', { 'x-amz-acl': 'public-read' });
  await s3('PUT', '/b-vault/old', 'x'.repeat(2048));
  await s3('DELETE', '/b-vault/old');
  const [, id] = (await s3('POST', '/b-vault/a%20%2B?uploads')).text.match(/<UploadId>(.*?)</);
  await s3('PUT', `/b-vault/a%20%2B?partNumber=1&uploadId=${id}`, 'x'.repeat(3072));
  for (let i = 0; i < 60; i++) await s3('POST', '/b-vault/empty?uploads');
  await person.follow('Buckets');
  await person.role('cell', /^b-docs Public objects/).waitFor();
  await person.follow('b-vault');
  await person.follow('See what still takes space');
  for (const amount of [/^0 B in 0 objects/, /^2 KiB in 1 version/, 'At least 3 KiB in 60 uploads']) {
    await person.sees(amount, person.region('Space'));
  }
  await person.press('Count the rest');
  await person.sees(/^3 KiB in 61 uploads/);
  await person.audit('space');
  assert.equal(await page.getByRole('alert').count(), 0);
  const { text } = await s3('GET', '/b-vault?uploads&encoding-type=url');
  for (const [, key, upload] of text.matchAll(/<Key>(.*?)<.*?<UploadId>(.*?)</g)) {
    await s3('DELETE', `/b-vault/${key}?uploadId=${upload}`);
  }
}

async function readOnlyUser(person, page) {
  const Statement = [{ Effect: 'Allow', Action: ['s3:GetObject', 's3:ListBucket'], Resource: 'arn:aws:s3:::b-docs*' }];
  await create('users', { name: 'viewer', policies: ['readwrite'] });
  const key = await create('keys', { user: 'viewer', policy: JSON.stringify({ Statement }) });
  await person.press('Sign out');
  await person.signIn(key.access_key, key.secret_key);
  const pages = { 'settings?': 'Versioning', 'object?key=b&': 'Metadata', 'objects?': 'Download this folder' };
  for (const [place, text] of Object.entries(pages)) {
    await page.goto(`${host.console}/#${place}bucket=b-docs`);
    await person.sees(text);
    await person.settled();
    assert.equal(await page.getByRole('alert').or(person.role('button', /Upload|Save|New folder/)).count(), 0, place);
  }
  await person.field('Show versions').waitFor({ state: 'hidden' });
  await person.drop(file('unwanted', 'x'));
  await person.sees('You do not have permission');
  await askAdmin(`keys?access_key=${key.access_key}`, 'DELETE');
  await askAdmin('users?name=viewer', 'DELETE');
}

export async function lockedVersions(person, page) {
  const [lock, versions] = [person.region('Object lock'), person.region('Versions')];
  const deleteButtons = () => person.settled().then(() => person.role('button', 'Delete').count());
  await s3('PUT', '/locked', '', LOCKABLE);
  await s3('PUT', '/locked/deed', '', { 'x-amz-object-lock-mode': 'COMPLIANCE', 'x-amz-checksum-crc32': 'AAAAAA==',
    'x-amz-object-lock-retain-until-date': '2099-03-04T12:00:00Z' });
  await s3('PUT', '/locked/draft', 'x');
  await person.signIn();
  await person.follow('locked');
  await person.follow('deed');
  await person.sees(/Compliance until \d Mar 2099/, lock);
  assert.equal(await deleteButtons(), 0);
  await person.audit('locked');
  await person.press('Add delete marker');
  await person.sees('Its versions stay and can be restored.');
  await person.confirm('Delete');
  await page.goto(`${host.console}/#object?bucket=locked&key=deed`);
  await person.sees('This marker hides the object.');
  await person.press('Delete', versions);
  await person.confirm('Delete');
  await lock.waitFor();

  await person.follow('locked');
  await person.follow('draft');
  await person.press('Place legal hold');
  await person.confirm('Place legal hold');
  await person.sees('Legal hold', versions);
  assert.equal(await deleteButtons(), 0);
  await person.press('Remove legal hold');
  await person.confirm('Remove legal hold');
  await person.press('Edit retention');
  await person.field('Retain until').fill('2098-01-02T03:04');
  await person.confirm('Save');
  await person.sees('Governance until 2 Jan 2098, 03:04', lock);

  await page.goto(`${host.console}/#objects?bucket=locked&versions=1`);
  await person.tick('deed');
  await person.press('Delete 1 selected');
  await person.sees('Nothing can be deleted');
  await person.confirm('Close');
  await person.tick('draft');
  await person.press('Delete 2 selected');
  await person.field('Bypass governance retention').check();
  await person.audit('delete-locked');
  await person.confirm('Delete');
  assert.deepEqual((await s3('GET', '/locked?versions')).text.match(/<Key>\w+/g), ['<Key>deed']);
}

export async function permissions(person, page) {
  const Statement = [{ Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::ledger/2026/*' }];
  const cases = [
    ['auditor', 'readonly', 'readwrite', /^Read only, without listing: /, [true, false]],
    ['dropbox', 'writeonly', 'readwrite', /^Write only: /, [false, true]],
    ['yearly', 'readwrite', JSON.stringify({ Statement }), /^Read \(limited\): ledger$/, [true, false]],
  ];
  await person.opens('ledger', { '2026/a': 'x' });
  const keys = {};
  for (const [name, attached, policy] of cases) {
    await create('users', { name, policies: [attached] });
    keys[name] = await create('keys', { user: name, policy });
  }
  await person.follow('Users');
  for (const [name, , , label, allowed] of cases) {
    const row = person.region(name);
    assert((await row.boundingBox()).height < 50);
    await row.getByText(name).click();
    await person.sees(label, row);
    const headers = { Authorization: `Basic ${btoa(`${keys[name].access_key}:${keys[name].secret_key}`)}` };
    const works = async method => (await fetch(`${host.s3}/ledger/2026/a`, { method, headers })).ok;
    assert.deepEqual([await works('GET'), await works('PUT')], allowed);
  }
  await person.audit('permissions');
  await person.press('Permissions of dropbox');
  await person.field('readwrite').check();
  await person.confirm('Save');
  await person.sees(/^Read, write, delete and configure: /, person.region('dropbox'));
  for (const [name, why] of [[keys.dropbox.access_key, 'the access key'], ['dropbox', 'the user']]) {
    await person.press(`Disable ${name}`);
    await person.confirm('Disable');
    await person.sees(`No access: ${why} is disabled`);
  }

  await person.press('Sign out');
  await person.signIn(keys.auditor.access_key, keys.auditor.secret_key);
  await person.role('cell', /^ledger Unknown: /).waitFor();
  await page.goto(`${host.console}/#object?bucket=ledger&key=2026/a`);
  await person.sees('Download');
  assert.equal(await person.role('button', /Delete|Move|Rename/).count(), 0);
  await person.follow('Access keys');
  await person.sees(cases[0][3]);
}
