// stale.mjs: the scenes in which something changes while a form is open.
import assert from 'node:assert/strict';
import { askAdmin, s3 } from './person.mjs';

const CONFLICT = 'has changed since it was loaded';
const ENABLED = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const stored = async path => (await s3('GET', path)).text;
const tagging = value => `<Tagging><TagSet><Tag><Key>by</Key><Value>${value}</Value></Tag></TagSet></Tagging>`;
const denying = bucket => ({ Effect: 'Deny', Action: 's3:DeleteObject', Resource: `arn:aws:s3:::${bucket}/kept` });

async function saves(person, title, answer) {
  await person.press('Save', person.region(title));
  await person.sees(answer, person.region(title));
}

export async function staleSettings(person, page) {
  await person.opens('shared-form');
  await person.follow('Settings');
  await person.field('Bucket policy (JSON)').waitFor();
  await person.settled();
  await askAdmin('quota?bucket=shared-form&bytes=1GiB', 'PUT');
  await s3('PUT', '/shared-form?versioning', ENABLED);
  await s3('PUT', '/shared-form?policy', JSON.stringify({ Statement: [{ ...denying('shared-form'), Principal: '*' }] }));
  await s3('PUT', '/shared-form?encryption', '<ServerSideEncryptionConfiguration><Rule>'
    + '<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault>'
    + '</Rule></ServerSideEncryptionConfiguration>');
  await person.field('Object limit').fill('7');
  for (const title of ['Quota', 'Versioning', 'Policy', 'Encryption']) await saves(person, title, CONFLICT);
  assert.equal(await person.field('Object limit').inputValue(), '7');
  const { buckets: [quota] } = await (await askAdmin('quota?bucket=shared-form')).json();
  assert.deepEqual([quota.quota_bytes, quota.quota_objects], [2 ** 30, null]);
  for (const [name, kept] of [['versioning', /Enabled/], ['policy', /Deny/], ['encryption', /aws:kms/]])
    assert.match(await stored(`/shared-form?${name}`), kept);

  await page.reload();
  await person.field('Enable versioning').uncheck();
  for (const limit of ['7', '8']) {
    await person.field('Object limit').fill(limit);
    for (const title of ['Quota', 'Versioning', 'Policy', 'Encryption']) await saves(person, title, 'Saved');
  }
  await s3('PUT', '/shared-form?versioning', ENABLED);
  await saves(person, 'Versioning', CONFLICT);
}

export async function staleObject(person, page) {
  const [tags, metadata] = ['Tags', 'Metadata'].map(title => person.region(title));
  const changes = {
    'Tags': () => s3('PUT', '/relabelled/file?tagging', tagging('theirs')),
    'Metadata': () => s3('PUT', '/relabelled/file', '', { 'x-amz-copy-source': '/relabelled/file',
      'x-amz-metadata-directive': 'REPLACE', 'x-amz-meta-by': 'theirs' }),
    'Tags, Metadata': () => s3('PUT', '/relabelled/file', 'same bytes', { 'x-amz-tagging': 'by=first' }),
  };
  await person.opens('relabelled', { file: '' });
  await person.follow('file');
  for (const [titles, change] of Object.entries(changes)) {
    await s3('PUT', '/relabelled/file', 'same bytes', { 'x-amz-tagging': 'by=first', 'x-amz-meta-by': 'first' });
    await page.reload();
    for (const form of [tags, metadata]) await person.field('Value', form).fill('mine');
    await change();
    for (const title of titles.split(', ')) await saves(person, title, CONFLICT);
    assert.doesNotMatch(await stored('/relabelled/file?tagging'), /mine/);
    assert.notEqual((await s3('HEAD', '/relabelled/file')).headers['x-amz-meta-by'], 'mine');
  }
  await page.reload();
  await person.field('Content type').fill('text/mine');
  await person.press('Save', metadata);
  await person.sees('Saved', page.locator('#notice'));
  const { headers } = await s3('HEAD', '/relabelled/file');
  assert.deepEqual([headers['content-type'], headers['cache-control']], ['text/mine', undefined]);
}

export async function staleRetention(person) {
  const retain = year => s3('PUT', '/extended/file?retention',
    `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${year}-01-01T00:00:00Z</RetainUntilDate></Retention>`);
  await s3('PUT', '/extended', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  await person.opens('extended', { file: '' });
  await retain(2090);
  await person.follow('file');
  await person.press('Edit retention');
  await retain(2095);
  await person.field('Bypass governance retention').check();
  await person.press('Save', person.dialog);
  await person.sees(CONFLICT, person.dialog);
  assert.match(await stored('/extended/file?retention'), /2095/);
}

export async function staleExpiry(person) {
  const made = await (await askAdmin('keys', 'POST', '{"user": "root", "expires": "2090-01-01T00:00:00Z"}')).json();
  const path = `keys?access_key=${made.access_key}`;
  await person.signIn();
  await person.follow('Access keys');
  await person.press(`Edit ${made.access_key}`);
  await askAdmin(path, 'PUT', '{"expires": "2080-01-01T00:00:00Z"}');
  await person.field('Expiry date (optional)').fill('2095-01-01');
  await person.press('Save', person.dialog);
  await person.sees(CONFLICT, person.dialog);
  assert.match((await (await askAdmin(path)).json()).keys[0].expires, /^2080/);
  await askAdmin(path, 'DELETE');
}

export async function restoreWhileSuspended(person) {
  await s3('PUT', '/paused');
  await s3('PUT', '/paused?versioning', ENABLED);
  await s3('PUT', '/paused/file', 'old');
  await s3('PUT', '/paused?versioning', ENABLED.replace('Enabled', 'Suspended'));
  await person.opens('paused', { file: 'new work' });
  await person.follow('file');
  await person.press('Restore');
  await person.sees('would permanently replace the current file');
  assert.equal(await stored('/paused/file'), 'new work');
}

export async function stalePolicy(person) {
  const allow = { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::any/*' };
  const put = (...Statement) => askAdmin('policies?name=contested', 'PUT', JSON.stringify({ Statement }));
  await put(allow);
  await askAdmin('users', 'POST', JSON.stringify({ name: 'holder', policies: ['contested'] }));
  await person.signIn();
  await person.follow('Policies');
  await person.press('Edit contested');
  await put(allow, denying('any'));
  await person.press('Save', person.dialog);
  await person.sees(CONFLICT, person.dialog);
  assert.match(await (await askAdmin('policies?name=contested')).text(), /Deny/);
  await person.confirm('Cancel');
  await person.press('Delete contested');
  await person.sees('This policy is attached to holder.', person.dialog);
  await person.confirm('Delete');
  await askAdmin('users?name=holder', 'DELETE');
}
