// protection.mjs: the scenes about badges, locked objects and the effective permissions of access keys.
import assert from 'node:assert/strict';
import { host, s3 } from './person.mjs';

const LOCKABLE = { 'x-amz-bucket-object-lock-enabled': 'true' };

async function create(kind, body) {
  const answer = await fetch(`${host.admin}/admin/v1/${kind}`, { method: 'POST', body: JSON.stringify(body) });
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
  for (const row of ['site Public', 'docs Partly public', 'inbox Public write', 'vault Object lock Encrypted']) {
    await person.role('cell', `b-${row}`).waitFor();
  }
  await person.audit('badges');
  await page.getByRole('searchbox').fill('b- public');
  await person.role('link', 'b-vault').waitFor({ state: 'detached' });
  assert.equal(await page.locator('tbody tr').count(), 3);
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
