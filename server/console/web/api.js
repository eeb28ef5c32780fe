// api.js: requests to the server. ../console.h has the routes.
//
// It uses XMLHttpRequest, which reports the progress of an upload and may parse XML under the page's policy.
import { encode, sentence } from './format.js';
import { words } from './words.js';

const REVISION = 'x-kofn-revision';

export const session = {};

export const all = (node, name) => [...node.getElementsByTagName(name)];
export const text = (node, name) => node.getElementsByTagName(name)[0]?.textContent ?? '';
export const tag = (name, ...content) => `<${name}>${content.flat().join('')}</${name}>`;
export const leaf = (name, value) => tag(name, String(value).replace(/[&<>\r\n]/g, c => `&#${c.charCodeAt(0)};`));

// The values are already encoded. Those that are undefined are left out.
export function queryOf(values = {}) {
  const pairs = Object.entries(values).filter(([, value]) => value !== undefined);
  return pairs.length ? `?${pairs.map(pair => pair.join('=')).join('&')}` : '';
}

// Asking for the XML of any other answer would make Chromium log a violation of the page's policy.
const xmlOf = xhr => /^\s*</.test(xhr.responseText) ? xhr.responseXML : null;

function errorOf(xhr, headers) {
  const json = xhr.getResponseHeader('Content-Type') === 'application/json' && xhr.responseText;
  const details = json ? JSON.parse(json) : {};
  // S3's XML is not well-formed if it quotes a key with control characters.
  const said = name => xmlOf(xhr) ? text(xmlOf(xhr), name) : xhr.responseText.match(`<${name}>(.*?)<`)?.[1];
  const code = xhr.status === 412 && REVISION in headers ? 'Stale' : said('Code');
  // S3's messages are fragments, and those of the admin API may end with advice for the command line.
  const own = (details.error || said('Message'))?.replace(/; (see `kofn help .*|`kofn \w+ list` .*)$/, '');
  const message = words.errors[code === 'AccessDenied' && own !== 'Access Denied' ? '' : code]
    ?? (own ? sentence(own) : words.statuses[xhr.status] ?? words.status(xhr.status));
  return Object.assign(new Error(message), { status: xhr.status, code, details });
}

// With these headers, the server writes only if what it replaces still has that revision. A read learns the revision.
export const expecting = (revision = 'any') => ({ [REVISION]: revision });
export const revisionOf = xhr => xhr?.getResponseHeader(`x-stored-${REVISION}`) ?? 'none';

function send(method, url, { body, headers = {}, signal, onprogress, type = 'text/plain' } = {}) {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const abort = () => xhr.abort();
    xhr.open(method, url);
    xhr.overrideMimeType(`${type}; charset=utf-8`);
    // A browser would add a Cache-Control to a conditional request, and the object would keep it.
    if (Object.keys(headers).some(name => /^if-/i.test(name))) headers = { 'cache-control': '', ...headers };
    for (const [name, value] of Object.entries(headers)) xhr.setRequestHeader(name, value);
    if (onprogress) xhr.upload.onprogress = event => onprogress(event.loaded);
    signal?.addEventListener('abort', abort);
    xhr.onloadend = () => {
      signal?.removeEventListener('abort', abort);
      if (xhr.status === 401 && url.startsWith(`api/${session.pass}/`)) dispatchEvent(new Event('session-ended'));
      // A slow copy or complete reports its failure under status 200.
      if (xhr.status >= 200 && xhr.status < 300 && xmlOf(xhr)?.documentElement.tagName !== 'Error') resolve(xhr);
      else reject(errorOf(xhr, headers));
    };
    xhr.send(body);
  });
}

const json = async (method, url, body, options) =>
  JSON.parse((await send(method, url, { body: JSON.stringify(body), ...options })).responseText);

export const sessionRequest = (method, body) => json(method, 'api/session', body);
export const admin = (method, path, ...rest) => json(method, `api/${session.pass}/host/admin/v1/${path}`, ...rest);
export const planOf = body => admin('POST', 'cluster/plan', undefined, { body });
export const ownQuota = query => json('GET', `api/${session.pass}/quota${query}`);
export const inspect = path => json('GET', `api/${session.pass}/${path}`);
export const pools = () => json('GET', `api/${session.pass}/pools`);
export const zipUrl = (bucket, name) => `api/${session.pass}/zip/${bucket}?name=${encodeURIComponent(name)}`;

// The pages offer only what the session may do. The server judges each request all the same.
export async function readRights() {
  const me = await admin('GET', 'me').catch(() => ({ admin_actions: [] }));
  session.rights = new Set(me.admin_actions.map(action => action.replace('admin:', '')));
  session.dialect = me.dialect;
  if ((await pools().catch(() => ({}))).may_create !== false) session.rights.add('CreateBucket');
  if (me.own_keys || (session.root && may('CreateServiceAccount'))) session.rights.add('OwnKeys');
}

export const may = action => session.rights?.has(action) ?? false;

// A browser would resolve "a/../b", so such a key travels with encoded slashes.
export function pathOf({ bucket = '', key }) {
  if (!key) return `/${bucket}`;
  return `/${bucket}/${/(^|\/)(\.|%2e){1,2}(\/|$)/i.test(key) ? key.replaceAll('/', '%2F') : key}`;
}

// A place is {bucket, key, version}, of which the later members may be missing.
export const urlOf = (place, shownAs = '', query = {}) =>
  `api/${session.pass}/s3${pathOf(place)}!${shownAs}${queryOf({ versionId: place.version, ...query })}`;
export const s3 = (method, place, query, options) =>
  send(method, urlOf(place, '', query), { type: 'text/xml', ...options });
export const s3Xml = async (...request) => xmlOf(await s3(...request));

// Returns the headers of an object under S3's names.
export async function head(place) {
  const lines = (await s3('HEAD', place)).getAllResponseHeaders();
  const found = lines.matchAll(/^(?:x-stored-|(?=x-amz-|etag|last-modified|content-length))([^:]+): ?(.*)$/gm);
  return Object.fromEntries([...found].map(([, name, value]) => [name, value]));
}

export async function shareLink(place, address, seconds) {
  const { host, origin } = new URL(address);
  const asked = queryOf({ host: encode(host), seconds, version: place.version });
  const { query } = await json('GET', `api/${session.pass}/share${pathOf(place)}${asked}`);
  return `${origin}${pathOf(place)}?${query}`;
}

function entryOf(node, bucket) {
  const folder = node.tagName === 'CommonPrefixes';
  return {
    bucket,
    folder,
    key: text(node, folder ? 'Prefix' : 'Key'),
    version: encode(text(node, 'VersionId')) || undefined,
    size: Number(text(node, 'Size')),
    changed: text(node, 'LastModified'),
    latest: text(node, 'IsLatest') === 'true',
    deleted: node.tagName === 'DeleteMarker',
  };
}

// Returns one page. Its `next` is the `from` of the following page, if there is one.
export async function list(bucket, { prefix, delimiter, versions, limit, from }) {
  const kind = versions ? { versions: '' } : { 'list-type': 2 };
  const query = { ...kind, 'encoding-type': 'url', prefix, delimiter, 'max-keys': limit, ...from };
  const xml = await s3Xml('GET', { bucket }, query);
  const nodes = [...all(xml, 'CommonPrefixes'), ...xml.querySelectorAll('Contents, Version, DeleteMarker')];
  const version = encode(text(xml, 'NextVersionIdMarker')) || undefined;
  const next = versions
    ? { 'key-marker': text(xml, 'NextKeyMarker'), 'version-id-marker': version }
    : { 'continuation-token': encode(text(xml, 'NextContinuationToken')) };
  return { entries: nodes.map(node => entryOf(node, bucket)), next: text(xml, 'IsTruncated') === 'true' && next };
}

// Yields the entries of each page of a whole list.
export async function* pages(bucket, options) {
  let from;
  do {
    const page = await list(bucket, { ...options, from });
    yield page.entries;
    from = page.next;
  } while (from);
}
