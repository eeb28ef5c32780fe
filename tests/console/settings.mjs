// settings.mjs: the scenes about the lists and forms of a bucket's settings.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { bed, s3 } from './person.mjs';

const stored = async (bucket, name) => (await s3('GET', `/${bucket}?${name}`)).text;
const rule = (id, content) => `<Rule><ID>${id}</ID><Status>Enabled</Status>${content}</Rule>`;

async function fillIn(person, button, values) {
  await person.press(button);
  for (const [label, value] of Object.entries(values)) await person.field(label, person.dialog).fill(value);
}

export async function lifecycleRules(person) {
  const section = person.region('Lifecycle');
  const read = () => stored('aging', 'lifecycle');
  const minimum = 'x-amz-transition-default-minimum-object-size';
  const rules = [
    rule('rich', '<Filter><And><Prefix> a&amp;b </Prefix><Tag><Key>k</Key><Value></Value></Tag>'
      + '<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter><Expiration><Date>2099-01-02T00:00:00Z</Date>'
      + '</Expiration><NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays>'
      + '<NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>'),
    rule('odd', '<Prefix>two&#13;\nlines</Prefix><Expiration><Days>1</Days></Expiration>'),
  ];
  await person.opens('aging');
  await s3('PUT', '/aging?lifecycle', `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`,
    { [minimum]: 'varies_by_storage_class' });
  const before = await read();
  await person.follow('Settings');
  await person.sees('Deletes noncurrent versions after 7 days, except the newest 2', section);
  await person.press('Edit rich');
  assert.equal(await person.field('Expiration date (UTC)').inputValue(), '2099-01-02');
  await person.audit('lifecycle-rule');
  await person.confirm('Save');
  await person.press('Edit odd');
  await person.sees('the form cannot represent');
  await person.confirm('Save');
  await person.press('Edit as XML', section);
  await person.confirm('Save');
  assert.equal(await read(), before);
  assert.equal((await s3('GET', '/aging?lifecycle')).headers[minimum], 'varies_by_storage_class');

  await fillIn(person, 'Add lifecycle rule', { 'Rule ID (optional)': '<b>logs', Prefix: 'logs/' });
  await person.press('Save', person.dialog);
  await person.sees('At least one action');
  await person.field('Current versions').selectOption('Days');
  await person.field('Days after creation').fill('30');
  await person.confirm('Save');
  await person.sees('Expires current versions after 30 days', section);
  assert.match((await s3('PUT', '/aging/logs/x')).headers['x-amz-expiration'], /logs/);
  await section.scrollIntoViewIfNeeded();
  await person.audit('lifecycle');
  await person.press('Delete <b>logs');
  await person.confirm('Delete');
  assert.equal(await read(), before);

  await s3('DELETE', '/aging?lifecycle');
  await person.press('Delete odd');
  await person.press('Delete', person.dialog);
  await person.sees('this setting has changed since it was loaded');
  assert.match(await read(), /NoSuchLifecycleConfiguration/);
}

export async function otherRules(person) {
  const kinds = [
    ['cors', 'Add CORS rule', 'https://a.test', { 'Allowed origins': 'https://a.test/', 'Max age (seconds)': '0' }],
    ['notification', 'Add notification', 'new', { Webhook: 'thumbnails', Suffix: '.jpg', 'Rule ID (optional)': 'new' }],
    ['tagging', 'Add tag', 'team', { Name: 'team', Value: 'Grüne Straße' }],
  ];
  await person.opens('ruled');
  await person.follow('Settings');
  for (const [name, add, title, values] of kinds) {
    await fillIn(person, add, values);
    await person.confirm('Save');
    const saved = await stored('ruled', name);
    for (const value of Object.values(values)) assert(saved.includes(`${value.replace(/\/$/, '')}<`), saved);
    await fillIn(person, `Edit ${title}`, values);
    if (name !== 'tagging') await person.audit(name);
    await person.confirm('Save');
    assert.equal(await stored('ruled', name), saved);
    await person.press(`Delete ${title}`);
    await person.confirm('Delete');
    assert(!(await stored('ruled', name)).includes(`>${title}<`));
  }

  await s3('PUT', '/ruled?notification', '<NotificationConfiguration><TopicConfiguration><Id>mc</Id><Topic>'
    + 'arn:minio:sqs::thumbnails:webhook</Topic><Event>s3:ObjectCreated:Copy</Event></TopicConfiguration>'
    + '</NotificationConfiguration>');
  await person.page.reload();
  await fillIn(person, 'Edit mc', { Prefix: 'in/' });
  await person.confirm('Save');
  assert.match(await stored('ruled', 'notification'), /<Topic>arn:minio:.*:Copy<.*in\//);

  await person.field('Enable versioning').check();
  await person.press('Save', person.region('Versioning'));
  await person.sees('Versioned', person.role('group', 'Bucket status'));
  await person.press('Enable object lock');
  await person.field('Default retention').selectOption('Governance');
  await person.field('Retention period').fill('2');
  await person.field('Unit').selectOption('Years');
  await person.confirm('Save');
  await person.sees('retained for 2 years in Governance mode');
  await person.sees('Object lock', person.role('group', 'Bucket status'));
  await person.press('Edit default retention');
  await person.confirm('Save');
  assert.match(await stored('ruled', 'object-lock'), /GOVERNANCE.*<Years>2</);
}

// The webhook thumbnails has the address of the provider, which runs only during its own scene.
export async function webhookGetsEvents(person) {
  const receiver = createServer().listen(new URL(bed.issuer).port, '127.0.0.1');
  try {
    await person.opens('announced');
    await person.follow('Settings');
    await fillIn(person, 'Add notification', { Webhook: 'missing', Suffix: '.jpg' });
    await person.press('Save', person.dialog);
    await person.dialog.getByRole('alert').waitFor();
    await person.field('Webhook').fill('thumbnails');
    await person.confirm('Save');
    const posted = once(receiver, 'request');
    for (const key of ['other.txt', 'new.jpg']) await s3('PUT', `/announced/${key}`, 'x');
    const [request, response] = await posted;
    assert.equal(JSON.parse((await request.toArray()).join('')).Records[0].s3.object.key, 'new.jpg');
    await once(response.end(), 'finish');
  } finally {
    receiver.close().closeAllConnections();
  }
}
