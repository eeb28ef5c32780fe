// cluster.mjs: the scenes about the cluster page: its totals, plots and warnings, and a failed drive.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync } from 'node:fs';
import { Person, askAdmin, bed, host, order, s3 } from './person.mjs';

const kofn = (...args) => execFileSync(process.env.KOFN_BIN, [...args, host.admin], { encoding: 'utf8' });
const admin = async (path, method, body) => (await askAdmin(path, method, JSON.stringify(body))).json();

// Waits until the verdict has the words of the first lines of `kofn status`, and no others.
async function agreesWithCommand(page) {
  const letters = text => text.toLowerCase().replace(/state:|problem:|[\s`.]/g, '');
  for (let tries = 0; ; tries++) {
    const printed = letters(kofn('status').split(/^ *(?:note|space):/m)[0]);
    const shown = letters(await page.locator('.verdict').innerText());
    if (printed === shown || tries === 60) return assert.equal(shown, printed);
    await page.waitForTimeout(1000);
  }
}

async function wholePage(person, name) {
  await person.audit(name);
  for (const width of [390, 1280]) {
    await person.page.setViewportSize({ width, height: 720 });
    await person.page.screenshot({ path: `${bed.work}/${name}-${width}.png`, fullPage: true, caret: 'initial' });
  }
}

export async function clusterOverview(person, page) {
  const [traffic, warnings] = [person.region('Traffic of all hosts'), person.region('Recent warnings')];
  await person.opens('counted', { one: 'chunk' });
  await person.follow('Cluster');
  await person.sees('Healthy; can lose');
  await agreesWithCommand(page);
  const { summary, hosts } = await admin('status');
  await person.sees(new RegExp(`^${summary.objects.toLocaleString('en-GB')}$`), person.region('Objects'));
  await person.sees(/used, about .* free/, person.region('Usable capacity'));
  await person.sees(hosts[0].version, person.region('Release'));
  await person.sees(/up \d+ (second|minute)/, person.region('n2'));

  // These requests go to another host than the console's.
  await person.field('Time range').selectOption('Last 5 minutes');
  const headers = { authorization: `Basic ${btoa('<hr>:wrong')}` };
  await fetch(`${bed.hosts[1].s3}/counted/one`, { headers });
  await person.sees(/sign-in failed.*<hr>/, warnings.getByRole('listitem').filter({ hasText: 'n2' }));
  await order('stop the host');
  for (const region of [traffic, warnings]) await person.sees('No data from n3 (offline).', region);
  await person.sees('complete for 2 of 3 hosts', traffic);
  await person.sees('2 of 3 hosts online');
  await agreesWithCommand(page);
  await order('misconfigure the host');
  await person.sees(/^Warning: the configuration of n3 differs/);
  await order('start the host');
  await person.sees('Healthy; can lose');
}

export async function clusterHostHangs(person, page) {
  await page.clock.install();
  await person.signIn();
  await person.follow('Cluster');
  await person.sees('Healthy; can lose');
  await new Promise(held => page.route(/v1\/status$/, held));
  await page.clock.fastForward(30000);
  await page.getByText('Healthy; can lose').waitFor({ state: 'hidden' });
  await page.unrouteAll();
  await person.sees('Healthy; can lose');
}

// No test can wait for a day, so this one replaces the points of the real answer.
export async function clusterDay(person, page) {
  await page.route(/traffic\?range=24h/, async route => {
    const json = await admin('traffic');
    json.end_ms = json.start_ms + 287.5 * json.step_ms;
    json.points = json.points.map((_, i) => {
      const load = i > 284 ? 1 : 1.2 + Math.sin(i / 40) + (i * i % 17) / 60;
      return i >= 60 && i < 80 ? null : {
        hosts: i < 60 ? 2 : 3, requests: 30000 * load, errors_5xx: 3, bytes_in: (300 << 20) * load,
        bytes_out: (900 << 20) * load, p50_ms: 4 * load, p99_ms: 30 * load,
      };
    });
    await route.fulfill({ json });
  });
  const requests = person.region('Requests');
  const values = () => requests.locator('strong').allTextContents();
  await person.signIn();
  await person.follow('Cluster');
  await requests.waitFor();
  assert.deepEqual(await values(), ['200/s', '0.02/s'], 'the last interval is half over');
  await wholePage(person, 'full-day');
  await person.role('group', /^Plots/).press('ArrowLeft');
  assert.deepEqual(await values(), ['100/s', '0.01/s']);
  const line = await requests.locator('path.line0').getAttribute('d');
  assert.deepEqual(line.match(/M[\d.]+/g), ['M0.5', 'M80.5'], 'the line has a gap');
  const { width } = await requests.locator('svg').boundingBox();
  await requests.locator('svg').hover({ position: { x: width * 70 / 288, y: 20 } });
  assert.deepEqual(await values(), ['–', '–']);
  await person.field('Time range').selectOption('Last 5 minutes');
  await person.sees(/Values at \d+:\d+:\d+/);
}

async function watcherCannotAct(browser) {
  await admin('users', 'POST', { name: 'watcher', policies: ['diagnostics'] });
  const key = await admin('keys', 'POST', { user: 'watcher' });
  const watcher = await Person.arrive(browser);
  await watcher.signIn(key.access_key, key.secret_key);
  await watcher.follow('Cluster');
  await watcher.sees('Down', watcher.role('group', 'n2/d1'));
  assert.equal(await watcher.role('button', /Check|Replace/).count(), 0);
  assert.deepEqual(await watcher.page.evaluate(async () => {
    const api = await import('./api.js');
    return Promise.all(['drive?action=check', 'replace?action=replace']
      .map(path => api.admin('POST', `${path}&drive=n2/d1`).catch(error => error.status)));
  }), [403, 403]);
  await watcher.page.context().close();
  await admin('users?name=watcher', 'DELETE');
}

export async function clusterReplace(person, page) {
  const [disk] = bed.hosts[1].drives;
  const row = person.role('group', 'n2/d1');
  await person.opens('rebuilt', { one: 'chunk' });
  await person.follow('Cluster');
  await person.sees('Healthy; can lose');
  renameSync(disk, `${disk}.old`);
  await person.sees('empty or gone', row);
  await agreesWithCommand(page);
  assert.equal(await row.locator('code').count(), 0, 'only the verdict gives advice');
  await person.sees('A drive is down', person.region('Healing'));
  await wholePage(person, 'drive-failed');
  await watcherCannotAct(page.context().browser());

  await person.press('Check n2/d1');
  await person.press('Check', person.dialog);
  await person.sees('The check failed', person.dialog);
  await person.confirm('Cancel');
  await person.press('Replace n2/d1');
  await person.confirm('Cancel');
  assert(!(await admin('status')).hosts[1].drives[0].to_be_replaced);
  await person.press('Replace n2/d1');
  await person.press('Replace', person.dialog);
  await person.sees(/^install -d .*n2\/d1$/, person.role('dialog', 'The replacement is pending'));
  await person.confirm('Close');
  await person.press('Cancel replacement n2/d1');
  await person.press('Replace n2/d1');
  mkdirSync(disk);
  await person.press('Replace', person.dialog);
  await person.sees('Healthy; can lose 1 host or 1 drive');
  assert((await admin('replace?drive=n2/d1')).drives[0].replaced);
  assert.equal((await s3('GET', '/rebuilt/one')).text, 'chunk');
}

// Two more drives go offline while the dialog is open, so the others could not rebuild this one.
export async function clusterRisk(person) {
  const [, disk] = bed.hosts[1].drives;
  await person.opens('at-risk', { one: 'chunk' });
  await person.follow('Cluster');
  renameSync(disk, `${disk}.old`);
  await person.press('Replace n2/d2');
  await person.dialog.waitFor();
  await order('stop the host');
  await person.sees('Data unavailable');
  await person.press('Replace', person.dialog);
  await person.sees('nothing was replaced');
  await person.confirm('Cancel');
  await person.press('Replace n2/d2');
  await person.sees(/^Risk: /, person.dialog);
  await person.press('Replace', person.dialog);
  await person.audit('replace-risk');
  assert(!(await admin('status')).hosts[1].drives[1].to_be_replaced, 'the box is not ticked');
  await person.confirm('Cancel');
  await order('start the host');
  await person.press('Check n2/d2');
  renameSync(`${disk}.old`, disk);
  await person.confirm('Check');
  await person.sees('Healthy; can lose 1 host or 1 drive');
}
