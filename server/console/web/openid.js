// openid.js: the browser's part of a sign-in through an OpenID provider. ../sign_in_openid.c has the host's.
//
// The tab keeps state and verifier while it visits the provider, so no other tab or browser can finish its sign-in.
import { sessionRequest } from './api.js';
import { words } from './words.js';

const KEPT = 'kofn-sign-in';
const redirect = () => location.origin + location.pathname;

export async function visitProvider(provider) {
  const { url, ...kept } = await sessionRequest('PUT', { provider, redirect_url: redirect() });
  sessionStorage.setItem(KEPT, JSON.stringify({ ...kept, provider, place: location.hash }));
  location.assign(url);
}

// Does nothing unless a provider has just sent the browser here.
export async function returnFromProvider() {
  const said = new URLSearchParams(location.search);
  if (!said.has('state')) return;
  const { provider, issuer, state, verifier, place = '' } = JSON.parse(sessionStorage.getItem(KEPT) ?? '{}');
  sessionStorage.removeItem(KEPT);
  history.replaceState(null, '', location.pathname + place);
  // A provider that names itself must be the one that was visited (RFC 9207).
  if (said.get('state') !== state || (said.get('iss') ?? issuer) !== issuer) throw new Error(words.signIn.foreign);
  if (!said.has('code')) throw new Error(words.signIn.declined(provider, said.get('error_description') ?? said.get('error')));
  await sessionRequest('PUT', { provider, redirect_url: redirect(), code: said.get('code'), verifier });
}
