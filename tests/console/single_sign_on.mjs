// single_sign_on.mjs: signs in at a real OpenID provider, npm's oidc-provider, which runs in this process.
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { pathToFileURL } from 'node:url';
import { bed, host, library, s3 } from './person.mjs';

// Its own pages would load fonts from the internet, so this one asks who signs in.
async function interact(provider, request, response) {
  const who = new URL(request.url, bed.issuer).searchParams.get('who');
  if (!who) return response.setHeader('Content-Type', 'text/html').end('<a href="?who=ann">ann</a> <a href="?who=no">no</a>');
  const grant = new provider.Grant({ accountId: who, clientId: 'console' });
  grant.addOIDCScope('openid profile email');
  return provider.interactionFinished(request, response, who === 'no' ? { error: 'access_denied' }
    : { login: { accountId: who }, consent: { grantId: await grant.save() } });
}

async function startProvider() {
  const { default: Provider } = await import(pathToFileURL(library.resolve('oidc-provider')));
  const provider = new Provider(bed.issuer, {
    clients: [{ client_id: 'console', client_secret: 'the: secret', redirect_uris: [`${host.console}/`] }],
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
    cookies: { keys: ['for the test'] },
    pkce: { required: () => true },
    claims: { openid: ['sub'], profile: ['policy'], email: ['email'] },
    conformIdTokenClaims: false,
    features: { devInteractions: { enabled: false } },
    ttl: Object.fromEntries(['AccessToken', 'Grant', 'IdToken', 'Interaction', 'Session'].map(name => [name, 600])),
    findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, email: `${id}@kofn.test`, policy: ['readwrite'] }) }),
  });
  const serve = provider.callback();
  const server = createServer((request, response) =>
    request.url.startsWith('/interaction/') ? interact(provider, request, response) : serve(request, response));
  await once(server.listen(new URL(bed.issuer).port, '127.0.0.1'), 'listening');
  return server;
}

export async function singleSignOn(person, page) {
  const server = await startProvider();
  await s3('PUT', '/signed-on');
  await s3('PUT', '/signed-on/file', 'data');
  await page.goto(`${host.console}/?state=planted&code=theirs`);
  await person.sees('did not begin in this tab');
  await person.press('Sign in with sso');
  await person.follow('no');
  await person.sees('sso did not sign you in: access_denied');
  await person.press('Sign in with sso');
  await person.follow('ann');
  await person.sees('sso:ann@kofn.test');
  assert.equal(new URL(page.url()).search, '');
  await person.follow('signed-on');
  await person.follow('file');
  assert.equal(await (await fetch(await person.share())).text(), 'data');
  await s3('DELETE', '/signed-on/file');
  await s3('DELETE', '/signed-on');
  server.close();
}
