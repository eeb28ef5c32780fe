// careful.mjs: the scenes in which the result must be what the page has shown, and no protection may get lost.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { askAdmin, bed, file, host, order, s3 } from './person.mjs';

const LOCK = { 'x-amz-object-lock-mode': 'COMPLIANCE', 'x-amz-object-lock-legal-hold': 'ON',
  'x-amz-object-lock-retain-until-date': '2099-01-01T00:00:00.000Z' };
const ENABLED = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const create = async (path, body) => (await askAdmin(path, 'POST', JSON.stringify(body))).json();
const status = async path => (await s3('GET', path)).status;

async function assertLocked(path) {
  const { headers } = await s3('HEAD', path);
  assert.deepEqual(Object.keys(LOCK).map(name => headers[name]), Object.values(LOCK), path);
}

async function moves(person, name, bucket, folder = '') {
  await person.tick(name);
  await person.press('Move to…');
  await person.field('Destination bucket').fill(bucket);
  await person.field('Destination folder').fill(folder);
  await person.press('Move', person.dialog);
}

export async function locksTravel(person, page) {
  for (const bucket of ['vault', 'safe']) await s3('PUT', `/${bucket}`, '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  await s3('PUT', '/unlockable');
  await s3('PUT', '/vault/deed', 'deed', LOCK);
  await s3('PUT', '/vault/will', 'first', LOCK);
  await s3('PUT', '/vault/will', 'second');
  await person.opens('vault');
  await moves(person, 'deed', 'unlockable');
  await person.sees('deed is locked, and was not moved because the bucket unlockable has no object lock.');
  assert.equal(await status('/unlockable/deed'), 404);
  await person.field('Destination bucket').fill('safe');
  await person.confirm('Move');
  await assertLocked('/safe/deed');

  await s3('PUT', '/safe?object-lock', '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>'
    + '<DefaultRetention><Mode>COMPLIANCE</Mode><Years>7</Years></DefaultRetention></Rule></ObjectLockConfiguration>');
  await s3('PUT', '/vault/memo', 'memo', { 'x-amz-object-lock-mode': 'GOVERNANCE',
    'x-amz-object-lock-retain-until-date': new Date(Date.now() + 3600e3).toISOString() });
  await page.reload();
  await moves(person, 'memo', 'safe');
  const question = person.role('dialog', 'Lock these objects?');
  await person.sees('The bucket safe locks each new object for 2,555 days, in compliance mode.', question);
  assert.equal(await status('/safe/memo'), 404);
  await person.press('Go on', question);
  await person.sees('Moved 1 object');
  assert.equal((await s3('HEAD', '/safe/memo')).headers['x-amz-object-lock-mode'], 'COMPLIANCE');

  await s3('DELETE', '/vault/will');
  await person.field('Show versions').check();
  const rows = page.getByLabel('Select will', { exact: true });
  await rows.nth(2).check();
  await rows.first().check();
  await person.press('Restore 2 selected');
  await person.sees(/will, version of .*\d:\d\d:\d\d/, person.dialog);
  await person.confirm('Restore');
  assert.equal((await s3('GET', '/vault/will')).text, 'first');
  await assertLocked('/vault/will');
}

export async function moveThatCannotDelete(person, page) {
  const refusal = { status: 403, body: '<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>' };
  const deleting = (pattern, act) => page.route(pattern,
    route => route.request().method() === 'DELETE' ? act(route) : route.fallback());
  await person.opens('stuck', { kept: 'kept', late: 'late', twice: 'twice' });
  await s3('PUT', '/stuck?policy', JSON.stringify({ Statement: [
    { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::stuck/kept' }] }));
  await moves(person, 'kept', 'stuck', 'public');
  await person.sees('kept was not moved, because you may not delete it.');
  await person.confirm('Cancel');
  await deleting(/stuck\/late!/, route => route.fulfill(refusal));
  await moves(person, 'late', 'stuck', 'public');
  await person.sees('late was not moved, because you may not delete it.');
  assert.deepEqual([await status('/stuck/public/kept'), await status('/stuck/public/late')], [404, 404]);
  await deleting(/stuck\/late!/, route => route.abort());
  await person.press('Move', person.dialog);
  await person.sees('late: It was copied to stuck/public/late, but not deleted.');
  await page.unrouteAll();
  await person.confirm('Move');
  assert.deepEqual([await status('/stuck/late'), await status('/stuck/public/late')], [404, 200]);

  await deleting(/stuck\/twice!/, route => s3('DELETE', '/stuck/twice').then(() => route.fulfill(refusal)));
  await moves(person, 'twice', 'stuck', 'public');
  await person.sees('twice was copied to stuck/public/twice');
  assert.equal(await status('/stuck/public/twice'), 200);
}

export async function secondAttemptAtAGroup(person) {
  for (const name of ['joiner', 'leaver']) await create('users', { name });
  await person.signIn();
  await person.follow('Groups');
  await person.press('New group');
  await person.field('Name').fill('retried');
  for (const name of ['consoleAdmin', 'joiner', 'leaver']) await person.field(name).check();
  await askAdmin('users?name=leaver', 'DELETE');
  await person.press('Create');
  await person.sees('leaver: No such user');
  for (const name of ['consoleAdmin', 'joiner', 'leaver']) await person.field(name).uncheck();
  await person.confirm('Create');
  const { groups: [group] } = await (await askAdmin('groups?name=retried')).json();
  assert.deepEqual([group.policies, group.members], [[], []]);
  for (const path of ['groups?name=retried', 'users?name=joiner']) await askAdmin(path, 'DELETE');
}

export async function reachOfSettings(person) {
  const anonymous = async key => (await fetch(`${host.s3}/reach/${key}`)).status;
  await person.opens('reach', { 'public/a': '', 'publications/a': '' });
  await person.follow('Settings');
  await person.press('Add public read access');
  await person.sees('the whole bucket reach', person.dialog);
  for (const typed of ['/public/', 'public/*', 'public']) {
    await person.field('Folder').fill(typed);
    await person.sees('in the folder public/ without', person.dialog);
  }
  await person.confirm('Add');
  await person.press('Save', person.region('Policy'));
  await person.sees('Saved', person.region('Policy'));
  assert.deepEqual([await anonymous('public/a'), await anonymous('publications/a')], [200, 403]);

  const question = person.role('dialog', 'Let these objects expire?');
  await person.press('Add lifecycle rule');
  await person.field('Current versions').selectOption('Date');
  await person.field('Expiration date (UTC)').fill('2020-01-01');
  await person.press('Save', person.dialog);
  await person.sees('expires every object in the bucket reach at once', question);
  await person.press('Cancel', question);
  await person.sees('Nothing was changed.');
  assert.equal(await status('/reach?lifecycle'), 404);
  await person.press('Save', person.dialog);
  await person.press('Let them expire', question);
  await person.sees('Expires current versions on and after 2020-01-01');

  await person.press('Add lifecycle rule');
  await person.field('Delete noncurrent versions after (days)').fill('3');
  await person.press('Save', person.dialog);
  await person.sees('deletes every version in the bucket reach that has been noncurrent for 3 days', question);
}

export async function moveThatPublishes(person) {
  await person.opens('shelf', { diary: 'diary', plain: 'plain' });
  await s3('PUT', '/shelf?policy', JSON.stringify({ Statement: [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::shelf/public/*' }] }));
  await moves(person, 'plain', 'shelf', 'private');
  await person.role('link', 'plain').waitFor({ state: 'detached' });
  const question = person.role('dialog', 'Make these objects public?');
  await moves(person, 'diary', 'shelf', 'public');
  await person.sees('shelf/public/diary', question);
  await person.press('Cancel', question);
  await person.sees('Nothing was changed.');
  assert.equal(await status('/shelf/public/diary'), 404);
  await person.press('Move', person.dialog);
  await person.press('Go on', question);
  await person.role('link', 'diary').waitFor({ state: 'detached' });
  assert.equal(await status('/shelf/public/diary'), 200);
}

export async function uploadsAsChosen(person, page) {
  const folder = dirname(file('mixed/a', 'a'));
  file('mixed/z', 'z');
  writeFileSync(Buffer.from(`${folder}/gr\xfcn`, 'latin1'), 'x');
  await person.opens('chosen');
  await person.drop(folder);
  await person.sees('Uploaded 2 of 3 files');
  await person.sees('mixed/', person.role('list', 'Files that were not uploaded'));
  assert.equal((await s3('HEAD', '/chosen/mixed/z')).headers['cache-control'], undefined);
  await person.press('Close', person.region('Uploads'));

  await page.route(/chosen\/once!/, route => s3('PUT', '/chosen/once', 'once').then(() => route.abort()), { times: 1 });
  await person.choose('Upload files', file('once', 'once'));
  await person.sees('Uploaded 1 file');
}

export async function searching(person, page) {
  const names = Array.from({ length: 30 }, (_, i) => `${String(i).padStart(2, '0')}-${i % 4 ? 'other' : 'Report'}`);
  // Lists are cut short, so that the scene needs no ten thousand names.
  await page.route(/\/s3\/sought!\?(?!.*max-keys).*delimiter/, route =>
    route.continue({ url: `${route.request().url()}&max-keys=2` }));
  await person.opens('sought', Object.fromEntries(names.map(name => [name, ''])));
  await page.getByRole('searchbox').fill('rePORT');
  await person.sees('Searched the first 20 names');
  assert.equal(await page.getByRole('row').count(), 1 + 5);
  assert.equal(await person.role('button', 'Download this folder').count(), 0);
  await person.press('Next');
  await person.sees('Searched all 30 names');
  await person.follow('28-Report');
  await person.role('heading', '28-Report').waitFor();
  await page.goBack();
  await person.sees('Searched all 30 names');
  await person.sees('Page 2');
  assert.equal(await page.getByRole('searchbox').inputValue(), 'rePORT');
  await person.audit('search');
  await person.field('Name starts with').check();
  await person.sees('No name matches');
  await page.getByRole('searchbox').fill('29');
  await person.role('link', '29-other').waitFor();
}

export async function onlyWhatIsAllowed(person, page) {
  await s3('PUT', '/looked-at');
  await s3('PUT', '/looked-at?versioning', ENABLED);
  for (const body of ['old', 'new']) await s3('PUT', '/looked-at/file', body);
  await askAdmin('policies?name=looks', 'PUT', JSON.stringify({ Statement: [
    { Effect: 'Allow', Action: ['s3:Get*', 's3:List*'], Resource: 'arn:aws:s3:::looked-at*' },
    { Effect: 'Allow', Action: ['admin:ListUsers', 'admin:DeleteUser'] }] }));
  await create('users', { name: 'looker', policies: ['looks'] });
  const key = await create('keys', { user: 'looker' });
  await person.signIn(key.access_key, key.secret_key);
  const pages = { 'buckets?': 'looked-at', 'settings?': 'No lifecycle rules.', 'object?key=file&': 'Current',
    'objects?versions=1&': 'Noncurrent version' };
  for (const [place, text] of Object.entries(pages)) {
    await page.goto(`${host.console}/#${place}bucket=looked-at`);
    await person.sees(text);
    await person.settled();
    assert.deepEqual(await person.role('button', /Save|Add|Edit|Enable|Delete|Restore|New/).allTextContents(), [], place);
  }
  await person.follow('Access keys');
  await person.press('New access key');
  await person.field('Expiry date (optional)').fill('2020-01-01');
  assert.equal(await person.field('Expiry date (optional)').evaluate(day => day.validationMessage), 'This day is in the past.');
  await person.confirm('Cancel');
  await person.follow('Users');
  await person.region('looker').locator('summary').click();
  await person.press('Delete looker');
  await person.sees('This is your own user.', person.dialog);
  for (const path of ['users?name=looker', 'policies?name=looks']) await askAdmin(path, 'DELETE');
}

export async function noFalseAllClear(person) {
  const scrub = person.region('Scrub');
  const scrubNow = async finding => {
    await person.press('Scrub now');
    await person.sees(finding, scrub);
  };
  await person.opens('rotting');
  const sizes = () => new Map(bed.hosts[2].drives.flatMap(drive => readdirSync(`${drive}/data`,
    { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
    .map(entry => `${entry.parentPath}/${entry.name}`).map(path => [path, readFileSync(path).length]));
  const before = sizes();
  await s3('PUT', '/rotting/file', randomBytes(200000));
  const [path, size] = [...sizes()].find(([name, length]) => length > (before.get(name) ?? 0) + 10000);
  const bytes = readFileSync(path);
  bytes[size - 8000] ^= 1;
  writeFileSync(path, bytes, { flag: 'r+' });
  await person.follow('Cluster');
  await scrubNow('Found 1 damaged chunk. Nothing is left to repair.');
  await order('freeze the host');
  await person.sees(/The state of n3\/d1, n3\/d2 is not known/, scrub);
  assert.match(await scrub.textContent(), /Found 1 damaged chunk/);
  assert.doesNotMatch(await person.page.locator('.verdict').textContent(), /Healthy/);
  await order('thaw the host');
  await person.sees('Healthy; can lose');
}
