// replication.mjs: the scene about copying a bucket. The first host has its own cluster as the remote `self`.
import { s3 } from './person.mjs';

export async function replication(person) {
  const section = person.region('Replication');
  await person.opens('original', { first: 'x' });
  await person.follow('Settings');
  await person.field('Target bucket').fill('No Name');
  await person.press('Start replication', section);
  await person.sees('a target is REMOTE/BUCKET', section);
  await person.field('Target bucket').fill('its-copy');
  await person.press('Start replication', section);
  await person.sees('self/its-copy', section);
  await person.sees('Up to date', section);
  await person.sees('Replicated', person.role('group', 'Bucket status'));
  await s3('HEAD', '/its-copy/first');
  await person.field('Prefix to replicate').fill('a/');
  await person.press('Start replication', section);
  await person.sees('This replaces: all objects');
  await person.sees('Replicates objects under the prefix "a/"', section);
  await section.scrollIntoViewIfNeeded();
  await person.audit('replication');
  const { headers } = await s3('HEAD', '/its-copy/first');
  await s3('DELETE', `/its-copy/first?versionId=${headers['x-amz-version-id']}`);
  await s3('DELETE', '/its-copy');
  await s3('PUT', '/original/a/second', 'x');
  await person.sees('Replication is failing.');
  await person.follow('Buckets');
  await person.role('cell', /^original .*Replication failing$/).waitFor();
  await person.follow('original');
  await person.follow('Settings');
  await person.press('Stop replication', section);
  await person.confirm('Stop replication');
  await person.role('group', 'self/its-copy').waitFor({ state: 'detached' });
}
