// quota.mjs: the scene about use and quotas.
import assert from 'node:assert/strict';
import { file, s3 } from './person.mjs';

export async function quota(person, page) {
  const section = person.region('Quota');
  const save = async (size, count, answer) => {
    await person.field('Size limit').fill(size);
    await person.field('Object limit').fill(count);
    await person.press('Save', section);
    await person.sees(answer, section);
  };
  await person.opens('limited', { first: 'x'.repeat(1024) });
  await person.follow('Settings');
  await person.sees('1 object', section);
  await save('plenty', '', 'a size such as');
  await save('1.5 kib', '1,000', '1 KiB of 1.5 KiB');
  await page.reload();
  await person.sees('1 of 1,000 objects', section);
  assert.equal(await person.field('Size limit').inputValue(), '1.5 KiB');
  await section.scrollIntoViewIfNeeded();
  await person.audit('quota');
  await person.follow('Buckets');
  await person.role('row', /^limited .*1 KiB of 1.5 KiB/).waitFor();
  await person.follow('limited');
  await person.choose('Upload files', file('second', 'x'.repeat(1024)));
  await person.sees('would exceed the quota of the bucket');
  await person.follow('Settings');
  await save('', '', 'Saved');
  await s3('PUT', '/limited/second', 'x'.repeat(1024));

  await person.follow('Users');
  await person.press('New user');
  await person.field('Name').fill('quentin');
  await person.confirm('Create');
  await person.press('Quota of quentin');
  await person.field('Object limit').fill('1');
  await person.confirm('Save');
  await person.sees('0 of 1 object', person.region('quentin'));
  await person.audit('quota-of-user');
  await person.press('New access key', person.region('quentin'));
  await person.press('Create', person.dialog);
  const secret = await person.field('Secret key').inputValue();
  const key = await person.field('Access key').inputValue();
  await page.keyboard.press('Escape');
  await person.follow('Buckets');
  await person.role('row', /^limited .*2 KiB/).waitFor();
  await person.audit('quota-in-list');
  await person.press('Sign out');

  await person.signIn(key, secret);
  await person.press('New bucket');
  await person.field('Name').fill('quentins');
  await person.confirm('Create');
  await person.choose('Upload files', [file('one', '1'), file('two', '2')]);
  await person.sees("would exceed the quota of the bucket's owner");
  await person.role('link', /^(one|two)$/).waitFor();
  const [asked] = await Promise.all([page.waitForRequest(/quota\?bucket=/), person.follow('Settings')]);
  await person.sees('1 of 1 object Full', section);
  assert.equal(await section.getByRole('textbox').count(), 0);
  const ask = (method, query) => page.evaluate(async ([url, options]) => (await fetch(url, options)).json(),
    [asked.url().replace(/\?.*/, query), { method }]);
  assert.deepEqual((await ask('GET', '?bucket=limited')).buckets, []);
  assert((await ask('GET', '?user=root')).error && (await ask('DELETE', '?bucket=quentins')).error);
}
