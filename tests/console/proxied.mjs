// proxied.mjs: the scenes over HTTPS, with a second cluster that has no encryption keys and no webhooks.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request } from 'node:https';
import { bed, file } from './person.mjs';

const { secure } = bed;
const ca = readFileSync(secure.ca_file);
const consoleOf = index => secure.hosts[index].console.replace('http:', 'https:');

async function makesBucket(person, name) {
  await person.signIn(secure.access_key, secure.secret_key);
  await person.press('New bucket');
  await person.field('Name').fill(name);
  await person.confirm('Create');
  await person.role('heading', name).waitFor();
  await person.choose('Upload files', file('letter', 'over TLS'));
  await person.follow('letter');
}

export async function https(person, page) {
  await page.goto(consoleOf(0));
  await makesBucket(person, 'direct');
  assert((await page.context().cookies(consoleOf(0))).every(cookie => cookie.secure && cookie.httpOnly));
  const [answer] = await once(request(await person.share(), { ca }).end(), 'response');
  assert.equal((await answer.toArray()).join(''), 'over TLS');
  await page.goto(`${consoleOf(0)}/#settings?bucket=direct`);
  await person.sees('has no encryption.keys', person.region('Encryption'));
  await person.sees('has no webhooks', person.region('Event notifications'));
}

export async function hostsBehindAProxy(person, page) {
  let chosen = 1;
  const proxy = createServer({ cert: ca, key: readFileSync(secure.key_file) }, (incoming, outgoing) => {
    const headers = { ...incoming.headers, 'x-forwarded-for': '203.0.113.7', 'x-forwarded-proto': 'https' };
    incoming.pipe(request(consoleOf(chosen), { method: incoming.method, path: incoming.url, headers, ca },
      answer => answer.pipe(outgoing.writeHead(answer.statusCode, answer.headers))));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  try {
    await page.goto(`https://localhost:${proxy.address().port}/`);
    await makesBucket(person, 'proxied');
    await person.sees('Details');
    chosen = 2; // The proxy fails over, and the other host does not know the session.
    await page.reload();
    await person.signIn(secure.access_key, secure.secret_key);
    assert.equal((await person.download()).bytes.toString(), 'over TLS');
  } finally {
    proxy.close().closeAllConnections();
  }
}
