// app.js: signs in, draws the frame, and shows the page that the address names.
//
// A page is a function of the address's values and a signal, which fires when the person leaves the page.
import { may, readRights, session, sessionRequest } from './api.js';
import { bucketsPage } from './buckets/buckets.js';
import { clusterPage } from './cluster/cluster.js';
import { groupsPage } from './access/groups.js';
import { warning, watchHealth } from './cluster/health.js';
import { keysPage } from './access/keys.js';
import { objectPage } from './objects/object.js';
import { objectsPage } from './objects/objects.js';
import { returnFromProvider, visitProvider } from './openid.js';
import { here, linkTo } from './places.js';
import { policiesPage } from './access/policies.js';
import { settingsPage } from './buckets/settings.js';
import { button, fault, field, fill, form, h, icon, input } from './ui.js';
import { forgetUploads, uploadsPanel } from './objects/uploads.js';
import { usersPage } from './access/users.js';
import { words } from './words.js';

const PAGES = [
  { name: 'buckets', draw: bucketsPage, icon: 'bucket' },
  { name: 'cluster', draw: clusterPage, icon: 'cluster', right: 'ServerInfo' },
  { name: 'users', draw: usersPage, icon: 'users', right: 'ListUsers' },
  { name: 'groups', draw: groupsPage, icon: 'group', right: 'ListGroups' },
  { name: 'policies', draw: policiesPage, icon: 'policy', right: 'ListUserPolicies' },
  { name: 'keys', draw: keysPage, icon: 'key', right: 'OwnKeys' },
  { name: 'objects', draw: objectsPage, needs: ['bucket'] },
  { name: 'object', draw: objectPage, needs: ['bucket', 'key'] },
  { name: 'settings', draw: settingsPage, needs: ['bucket'] },
];
const app = document.getElementById('app');
const main = h('main');
const menu = h('nav', { 'aria-label': words.menu });
const brand = () => h('div.brand', h('img', { src: 'icon.svg', alt: '' }), 'kofn');
let visit = new AbortController();

function leave() {
  visit.abort();
  visit = new AbortController();
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
}

function show() {
  if (!session.pass) return;
  leave();
  const { page: wanted, values } = here();
  const open = PAGES.filter(({ right }) => !right || may(right));
  const page = open.find(({ name, needs = [] }) => name === wanted && needs.every(need => values[need])) ?? open[0];
  const section = page.icon ? page : open[0];
  fill(menu, open.filter(entry => entry.icon).map(entry =>
    h('a', { href: linkTo(entry.name), 'aria-current': entry === section && 'true' },
      icon(entry.icon), words[entry.name].title)));
  const title = fill(main, page.draw(values, visit.signal)).querySelector('h1');
  document.title = words.title(title.textContent);
  title.focus();
  watchHealth(visit.signal);
}

async function signOut() {
  await forgetUploads();
  await sessionRequest('DELETE');
  location.replace(location.pathname);
}

async function enter(answer) {
  if (answer.user !== session.user) forgetUploads();
  Object.assign(session, answer);
  await readRights();
  if (!session.pass) return;
  const who = h('div.who', h('span', h('strong', session.user), h('small', session.cluster)),
    button(words.signIn.out, signOut));
  fill(app, h('div.frame', h('header', brand(), menu, who), h('div.sheet', warning, main, uploadsPanel)));
  show();
}

function signInForm({ anonymous }) {
  const key = input({ required: !anonymous, autocomplete: 'username' });
  const secret = input({ required: !anonymous, type: 'password', autocomplete: 'current-password' });
  const hint = anonymous ? words.signIn.anonymous : words.signIn.hint;
  return form([field(words.accessKey, key), field(words.secretKey, secret, hint)], words.signIn.title, async () =>
    enter(await sessionRequest('PUT', { access_key: key.value.trim(), secret_key: secret.value })));
}

const providerForm = name => form([], words.signIn.through(name), () => visitProvider(name));

// `refusal` is the error of a sign-in through a provider.
function showSignIn(error, refusal) {
  const content = error.details.may_send_secret === false
    ? fault(new Error(words.signIn.plain))
    : [refusal ? fault(refusal) : (session.user || error.status !== 401) && fault(error), signInForm(error.details),
      error.details.providers?.map(providerForm)];
  document.title = words.title(words.signIn.title);
  fill(app, h('main.door', h('div.card', brand(), h('h1', words.signIn.title), content)));
  app.querySelector('input')?.focus();
}

async function start() {
  session.pass = undefined;
  leave();
  const refusal = await returnFromProvider().catch(error => error);
  sessionRequest('GET').then(enter, error => showSignIn(error, refusal));
}

addEventListener('hashchange', show);
addEventListener('refresh', show);
addEventListener('session-ended', start);
// A browser would leave the console to show a file that is dropped on a page which takes none.
for (const type of ['dragover', 'drop']) {
  addEventListener(type, event => event.dataTransfer.types.includes('Files') && event.preventDefault());
}
start();
