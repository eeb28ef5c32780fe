// managing.mjs: the scenes about sessions, settings, users and the cluster.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { Person, askAdmin, bed, file, host, order, s3, setBandwidth } from './person.mjs';

export async function session(person, page) {
  await person.signIn(bed.access_key, 'wrong');
  await person.sees('The access key or its secret is wrong.');
  await person.audit('sign-in');
  await person.signIn(` ${bed.access_key} `);
  await person.sees('Sign out');
  await page.reload();
  await person.sees('Sign out');
  await person.audit('buckets');
  const { cookies, origins } = await page.context().storageState({ indexedDB: true });
  assert(cookies.length === 1 && cookies[0].httpOnly && cookies[0].expires > 0);
  assert.deepEqual([origins, await page.evaluate(() => sessionStorage.length)], [[], 0]);
  await page.goto(`${host.console}/#objects?bucket=missing`);
  await person.sees('bucket does not exist');
  await person.press('Sign out');
  await person.sees('Secret key');
  await page.context().addCookies(cookies);
  await page.reload();
  await person.sees('Secret key');
}

export async function keyboard(person, page) {
  const use = async (role, name, key = 'Enter') => {
    const target = await person.role(role, name).first().elementHandle();
    for (let tabs = 0; !await target.evaluate(element => element === document.activeElement); tabs++) {
      assert(tabs < 50, `Tab does not reach ${name}`);
      await page.keyboard.press('Tab');
    }
    await page.keyboard.press(key);
  };
  await page.setViewportSize({ width: 360, height: 740 });
  await person.sees('Secret key');
  await page.keyboard.type(bed.access_key);
  await page.keyboard.press('Tab');
  await page.keyboard.type(`${bed.secret_key}\n`);
  await use('button', 'New bucket');
  await page.keyboard.type('typed_\n');
  await person.sees('bucket is not valid');
  await page.keyboard.press('Backspace');
  await page.keyboard.press('Enter');
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), use('button', 'Upload files')]);
  await chooser.setFiles(file('typed.txt', 'text'));
  await use('link', 'typed.txt');
  await use('button', 'Share');
  await use('button', 'Create link');
  await use('button', 'Copy', 'Escape');
  assert.equal(await page.locator(':focus').textContent(), 'Share');
  await use('link', 'typed');
  await use('checkbox', 'Select typed.txt', 'Space');
  await use('button', 'Delete 1 selected');
  await use('button', 'Delete');
  await person.sees('Nothing here yet');
}

export async function bucketList(person, page) {
  const make = async (name, choice) => {
    await person.follow('Buckets');
    await person.press('New bucket');
    await person.field('Name').fill(name);
    await choice();
    await person.press('Create');
  };
  const { topology } = await (await askAdmin('cluster')).json();
  const input = topology.replace('hosts:\n', '  - {name: cold, k: 4, m: 2}\nhosts:\n');
  execFileSync(process.env.KOFN_BIN, ['cluster', 'apply', '-', host.admin], { input });
  await person.signIn();
  await make('list-kept', () => person.field('Enable versioning').check());
  await person.role('heading', 'list-kept').waitFor();
  assert.match((await s3('GET', '/list-kept?versioning')).text, /Enabled/);
  await make('list-safe', async () => {
    await person.field('Enable object lock').check();
    await person.field('Pool').selectOption('cold · 4+2');
    await person.audit('new-bucket');
  });
  await person.role('heading', 'list-safe').waitFor();
  assert.match((await s3('GET', '/list-safe?object-lock')).text, /Enabled/);
  await make('list-kept', () => person.field('Enable object lock').check());
  await person.sees('The bucket list-kept already exists.');
  await person.confirm('Cancel');
  await person.role('row', /^list-kept Versioned Encrypted root default 0 B/).waitFor();
  await person.audit('bucket-list');
  await page.getByRole('searchbox').fill(' COLD list');
  await person.role('link', 'list-kept').waitFor({ state: 'detached' });
  await person.role('row', /^list-safe Object lock Encrypted root cold /).waitFor();
}

export async function minioBucket(person) {
  const body = JSON.stringify({ name: 'moved', dialect: 'minio' });
  assert((await askAdmin('buckets', 'POST', body)).ok);
  await s3('PUT', '/moved/x', 'public');
  await person.opens('moved');
  await person.follow('Settings');
  const region = person.region('Policy');
  await person.sees('MinIO dialect', region);
  const statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::moved/*' }];
  await region.getByRole('textbox').fill(JSON.stringify({ Version: '2012-10-17', statement }));
  await person.press(/^Add/, region);
  await person.confirm('Add');
  await person.press('Save', region);
  await person.sees('Saved', region);
  await person.sees(/Statement 1/, region);
  assert.equal(await (await fetch(`${host.s3}/moved/x`)).text(), 'public');
}

export async function settings(person, page) {
  const save = async (title, answer = 'Saved') => {
    await person.press('Save', person.region(title));
    await person.sees(answer, person.region(title));
  };
  const editor = person.region('Policy').getByRole('textbox');
  await person.opens('rules');
  await s3('PUT', '/rules?encryption', '<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes>' +
    '<EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>');
  await person.follow('Settings');
  await editor.fill('<wrong');
  await save('Policy', 'must be valid JSON');
  await editor.clear();
  await person.press('Add public read access');
  await person.field('Folder').fill('open?/');
  await person.confirm('Add');
  await save('Policy');
  await person.field('Default encryption').selectOption('With a named key (SSE-KMS)');
  await person.field('Key name').fill('first');
  await save('Encryption');
  assert.match((await s3('GET', '/rules?encryption')).text, /SSE-C/);
  assert.equal((await s3('PUT', '/rules/open/x', 'public')).headers['x-amz-server-side-encryption'], 'aws:kms');
  await page.reload();
  assert.equal(await person.field('Key name').inputValue(), 'first');
  await person.audit('settings');
  await save('Policy'); // What the editor has loaded must be fit to save again.
  assert.match((await s3('GET', '/rules?policy')).text, /rules\/open\$\{\?\}\/\*/);
  await editor.clear();
  await save('Policy');
  assert.equal((await s3('GET', '/rules?policy')).status, 404);
  await person.press('Delete bucket');
  await person.press('Delete', person.dialog);
  await person.sees('is not empty');
  await s3('DELETE', '/rules/open/x');
  await person.confirm('Delete');
  assert.equal((await s3('GET', '/rules')).status, 404);
}

export async function users(person, page) {
  await person.opens('shared', { readme: 'hello' });
  await person.follow('Users');
  await person.press('New user');
  await person.field('Name').fill('anna');
  await person.field('Display name (optional)').fill('<b>"Anna"</b>');
  await person.confirm('Create');
  await person.sees('<b>"Anna"</b>');
  await person.press('New access key', person.region('anna'));
  await person.field('Permissions').selectOption('Inline policy');
  await person.field('Inline policy').fill('shared=readonly');
  await person.press('Create');
  const [key, secret] = [await person.field('Access key').inputValue(), await person.field('Secret key').inputValue()];
  await person.confirm('Close');
  await person.role('columnheader', 'Last used', person.region('anna')).waitFor();
  await person.audit('users');

  const anna = await Person.arrive(page.context().browser());
  await anna.signIn(key, secret);
  await anna.press('Open by name');
  await anna.field('Name').fill('shared');
  await anna.confirm('Open');
  await anna.sees('readme');
  assert.equal(await anna.role('link', /Cluster|Users|Groups|Policies|Access keys/).count(), 0);
  await anna.drop(file('mine', randomBytes(3 << 20)));
  await anna.sees('You do not have permission');
  await person.press(`Disable ${key}`);
  await person.confirm('Disable');
  await page.waitForTimeout(1500); // A host remembers a key for a second.
  await anna.follow('Buckets');
  await anna.sees('The session has ended.');
  await anna.page.context().close();
  await person.press(`Enable ${key}`);
  await person.role('button', `Disable ${key}`).waitFor();
  for (const name of [key, 'anna']) {
    await person.press(`Delete ${name}`);
    await person.confirm('Delete');
    await person.settled();
    assert.equal(await page.getByText(name).count(), 0);
  }
}

export async function upkeep(person) {
  const scrub = person.region('Scrub');
  await person.opens('scrubbed', { one: 'chunk' });
  await person.follow('Cluster');
  await person.sees(/free of/, person.role('group', 'n2/d1'));
  setBandwidth('0');
  await person.press('Scrub now');
  await scrub.getByRole('progressbar').waitFor();
  await person.sees('Paused', scrub);
  setBandwidth('auto');
  await person.sees('Finished', scrub);
  await order('stop the host');
  await person.sees('Offline', person.region('n3'));
  await person.sees('0 lost chunks', person.region('Pool default · 4+2'));
  await person.follow('Users');
  await person.sees(/The cluster is degraded. Host n3 is down/);
  await person.follow('Details');
  await order('start the host');
  await person.sees('Healthy; can lose');
}
