// rights.mjs: the scene about policies, groups, operators who are not root, and a user's own keys.
import assert from 'node:assert/strict';
import { Person, host, s3 } from './person.mjs';

async function newKey(person, within, fields = {}) {
  await person.press('New access key', within);
  for (const [label, value] of Object.entries(fields)) await person.field(label).fill(value);
  await person.press('Create');
  const pair = [await person.field('Access key').inputValue(), await person.field('Secret key').inputValue()];
  await person.confirm('Close');
  return pair;
}

// Each event loop remembers keys and rights for a second, so two connections may disagree until then.
async function becomes(pair, status) {
  const headers = { Authorization: `Basic ${btoa(pair.join(':'))}` };
  const read = async () => (await fetch(`${host.s3}/team/plan`, { headers })).status;
  await new Promise(resolve => setTimeout(resolve, 1500));
  assert.deepEqual(await Promise.all([read(), read()]), [status, status]);
}

export async function rights(person, page) {
  await person.opens('team', { plan: 'secret' });
  await person.follow('Policies');
  await person.press('New policy');
  await person.field('Name').fill('readonly');
  await person.field('Policy (JSON)').fill('{"Statement": [');
  await person.press('Create');
  await person.sees('The policy readonly already exists.');
  await person.field('Name').fill('team-readers');
  await person.press('Create');
  await person.dialog.getByRole('alert').filter({ hasNotText: 'already' }).waitFor();
  await person.field('Policy (JSON)').clear();
  await person.press('Add a bucket');
  await person.field('Bucket').fill('team');
  await person.press('Add');
  await person.confirm('Create');
  await person.role('button', 'Edit team-readers').waitFor();

  await person.follow('Users');
  await person.press('New user');
  await person.field('Name').fill('olga@example.org');
  await person.confirm('Create');
  const pair = await newKey(person, person.region('olga@example.org'));
  await becomes(pair, 403);
  await person.follow('Groups');
  await person.press('New group');
  await person.field('Name').fill('staff');
  for (const name of ['team-readers', 'olga@example.org']) await person.field(name).check();
  await person.audit('group');
  await person.confirm('Create');
  await person.role('row', /^staff team-readers olga@example.org/).waitFor();
  await person.audit('groups');
  await becomes(pair, 200);

  const olga = await Person.arrive(page.context().browser());
  olga.complaints = person.complaints;
  await olga.signIn(...pair);
  await olga.role('link', 'team').waitFor();
  assert.equal(await olga.role('link', /Cluster|Users|Groups|Policies/).count(), 0);
  await olga.follow('Access keys');
  const own = await newKey(olga, undefined, { 'Name (optional)': '<b>backup', 'Expiry date (optional)': '2099-03-04' });
  await olga.role('row', /^<b>backup .* 4 Mar 2099, 23:59/).waitFor();
  assert.equal(await olga.page.locator('tbody tr').count(), 2);
  await olga.audit('own-keys');
  await becomes(own, 200);
  await olga.press(`Edit ${own[0]}`);
  await olga.field('Expiry date (optional)').fill('2098-03-04'); // Only an operator can extend it.
  await olga.confirm('Save');
  await olga.role('row', /^<b>backup .* 4 Mar 2098/).waitFor();
  await olga.press(`Delete ${own[0]}`);
  await olga.confirm('Delete');
  await becomes(own, 403);

  await person.follow('Users');
  await person.press('Permissions of olga@example.org');
  await person.field('diagnostics').check();
  await person.confirm('Save');
  await person.sees('diagnostics', person.region('olga@example.org'));
  await person.audit('rights');
  await person.follow('Policies');
  await person.role('row', /^team-readers group staff/).waitFor();
  await person.audit('policies');
  await person.press('Edit team-readers');
  const editor = person.field('Policy (JSON)');
  await editor.fill((await editor.inputValue()).replace('team/*', 'team/public/*'));
  await person.confirm('Save');
  await becomes(pair, 403);
  await olga.page.reload();
  await olga.follow('Cluster');
  await olga.sees('Hosts and drives');
  assert.equal(await olga.role('link', /Users|Groups|Policies/).or(olga.role('button', 'Scrub now')).count(), 0);
  await olga.page.context().close();

  await person.follow('Groups');
  await person.press('Edit staff');
  await person.field('olga@example.org').uncheck();
  await person.confirm('Save');
  await person.role('row', /^staff team-readers Edit/).waitFor();
  for (const [list, name] of [['Groups', 'staff'], ['Policies', 'team-readers']]) {
    await person.follow(list);
    await page.getByText(name).first().waitFor();
    await person.press(`Delete ${name}`);
    await person.confirm('Delete');
    await page.getByText(name).first().waitFor({ state: 'detached' });
  }
  assert.equal((await s3('GET', '/team/plan')).text, 'secret');
}

export async function dialects(person) {
  await person.opens('moved', {});
  await person.follow('Policies');
  await person.press('New policy');
  await person.field('Name').fill('moved');
  const Statement = [{ Effect: 'Allow', Action: 's3:GetObjct', Resource: 'arn:aws:s3:::moved/*' }];
  await person.field('Policy (JSON)').fill(JSON.stringify({ Version: '2012-10-17', Statement }));
  await person.press('Create');
  await person.sees('Saved, with warnings');
  await person.confirm('Close');
  await person.role('row', /^moved Statement 1.*s3:GetObjct/).waitFor();
  await person.audit('warnings');
  await person.press('Edit moved');
  const editor = person.field('Policy (JSON)');
  await editor.fill((await editor.inputValue()).replace('Objct', 'Object').replace('/*', '/${aws:username}/*'));
  await person.field('Dialect').selectOption('minio');
  await person.confirm('Save');
  await person.role('row', /^moved ?MinIO dialect Edit/).waitFor();

  await person.follow('Users');
  await person.press('New user');
  await person.field('Name').fill('mover');
  await person.field('Dialect').selectOption('minio');
  await person.confirm('Create');
  await person.sees('MinIO dialect', person.region('mover'));
  await person.press('Delete mover');
  await person.sees('Take the name out of all bucket policies before you give it to a new user.');
  await person.confirm('Delete');

  for (const [list, kind, name, ...choices] of [['Users', 'user', 'mover'], ['Groups', 'group', 'heirs', 'mover']]) {
    await person.follow(list);
    await person.press(`New ${kind}`);
    await person.field('Name').fill(name);
    for (const choice of ['moved', ...choices]) await person.field(choice).check();
    await person.press('Create');
    await person.sees('the policy moved gives the new one moved/mover/*');
    await person.confirm('Close');
  }
  for (const [list, name] of [['Groups', 'heirs'], ['Users', 'mover']]) {
    await person.follow(list);
    await person.press(`Delete ${name}`);
    await person.confirm('Delete');
  }
}
