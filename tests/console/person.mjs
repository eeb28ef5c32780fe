// person.mjs: a person at the browser, who finds things by their roles and names, and the checks from outside.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

export const bed = JSON.parse(process.env.BED);
export const library = createRequire(`${bed.modules}/`);
export const [host] = bed.hosts;

const DESK = { width: 1280, height: 720 };
const PHONE = { width: 360, height: 740 };
const PICTURES = bed.pictures ? fileURLToPath(new URL('../../docs/pictures', import.meta.url)) : bed.work;

// Asks the S3 port as root. Unlike fetch, this sends the path as it is.
export async function s3(method, path, body, headers) {
  const auth = `${bed.access_key}:${bed.secret_key}`;
  const [answer] = await once(request(host.s3, { method, path, headers, auth }).end(body), 'response');
  const bytes = await buffer(answer);
  assert(method === 'GET' || answer.statusCode < 300, `${method} ${path}: ${bytes}`);
  return { status: answer.statusCode, headers: answer.headers, bytes, text: bytes.toString() };
}

// Asks the admin port with the host's token.
export function askAdmin(path, method, body) {
  const headers = { authorization: `Bearer ${readFileSync(host.token_file, 'utf8').trim()}` };
  return fetch(`${host.admin}/admin/v1/${path}`, { method, headers, body });
}

export async function order(what) {
  console.log(`order: ${what}`);
  await once(process.stdin, 'data');
}

export function setBandwidth(size) {
  execFileSync(process.env.KOFN_BIN, ['heal', 'bandwidth', size, host.admin]);
}

export function file(name, bytes, folder = `${bed.dir}/files`) {
  const path = `${folder}/${name}`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, bytes);
  return path;
}

export class Person {
  complaints = [];

  static async arrive(browser) {
    const person = new Person();
    const context = await browser.newContext(
      { viewport: DESK, permissions: ['clipboard-read', 'clipboard-write'], ignoreHTTPSErrors: true });
    const page = person.page = await context.newPage();
    person.devtools = await context.newCDPSession(page);
    context.setDefaultTimeout(Number(process.env.KOFN_CONSOLE_PATIENCE_MS ?? 120000));
    page.on('pageerror', error => person.complaints.push(error.stack));
    page.on('console', line => /Security Policy|Trusted/.test(line.text()) && person.complaints.push(line.text()));
    page.on('dialog', dialog => person.complaints.push(`a dialog: ${dialog.type()}`) && dialog.accept());
    await page.goto(host.console);
    return person;
  }

  get dialog() { return this.page.getByRole('dialog'); }
  role(role, name, within = this.page) { return within.getByRole(role, { name, exact: true }); }
  region(name) { return this.role('region', name); }
  press(name, within) { return this.role('button', name, within).click(); }
  follow(name) { return this.role('link', name).first().click(); }
  field(label, within = this.page) { return within.getByLabel(label, { exact: true }).last(); }
  sees(text, within = this.page) { return within.getByText(text).filter({ visible: true }).first().waitFor(); }

  async confirm(name) {
    await this.press(name, this.dialog);
    await this.dialog.waitFor({ state: 'detached' });
  }

  async signIn(key = bed.access_key, secret = bed.secret_key) {
    await this.field('Access key').fill(key);
    await this.field('Secret key').fill(secret);
    await this.press('Sign in');
  }

  // Makes a bucket from outside, signs in and opens it. The keys are encoded.
  async opens(bucket, objects = {}) {
    await s3('PUT', `/${bucket}`);
    for (const [key, body] of Object.entries(objects)) await s3('PUT', `/${bucket}/${key}`, body);
    await this.signIn();
    await this.follow(bucket);
    await this.role('heading', bucket).waitFor();
  }

  async choose(label, paths) {
    const [chooser] = await Promise.all([this.page.waitForEvent('filechooser'), this.press(label)]);
    await chooser.setFiles(paths);
  }

  async drop(...files) {
    const data = { items: [], files, dragOperationsMask: 1 };
    for (const type of ['dragEnter', 'dragOver', 'drop']) {
      await this.devtools.send('Input.dispatchDragEvent', { type, x: 700, y: 300, data });
    }
  }

  async download() {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.follow('Download')]);
    return { name: download.suggestedFilename(), bytes: readFileSync(await download.path()) };
  }

  // Returns the name of the zip, and its files as Python reads them.
  async zip(label) {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.press(label)]);
    const read = 'import json, sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); '
      + 'print(json.dumps({name: z.read(name).decode() for name in z.namelist()}))';
    return [download.suggestedFilename(), JSON.parse(execFileSync('python3', ['-c', read, await download.path()]))];
  }

  async tick(...names) {
    for (const name of names) await this.field(`Select ${name}`).check();
  }

  async share(time = '1 hour') {
    await this.press('Share');
    await this.field('Expires after').selectOption(time);
    await this.press('Create link');
    await this.press('Copy');
    await this.sees('Copied');
    return this.page.evaluate(() => navigator.clipboard.readText());
  }

  settled() { return this.page.locator('[aria-busy], [aria-disabled]').first().waitFor({ state: 'detached' }); }

  async picture(name, height = DESK.height) {
    await this.settled();
    await this.page.mouse.move(0, 0);
    await this.page.setViewportSize({ ...DESK, height });
    const { data } = await this.devtools.send('Page.captureScreenshot', { format: 'webp', quality: 70 });
    file(`${name}.webp`, Buffer.from(data, 'base64'), PICTURES);
    await this.page.setViewportSize(DESK);
  }

  // On a dark phone and on a light desk, axe-core finds nothing and the page does not scroll sideways.
  async audit(name) {
    const { page } = this;
    await this.settled();
    if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(library('axe-core').source);
    for (const [colorScheme, size] of [['dark', PHONE], ['light', DESK]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(size);
      await page.screenshot({ path: `${bed.work}/${name}-${colorScheme}.png`, caret: 'initial' });
      const found = await page.evaluate(async () => [
        ...(await axe.run({ preload: false, resultTypes: ['violations'] })).violations
          .map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
        ...[...document.querySelectorAll('html, dialog, .zone, .card')]
          .filter(box => box.scrollWidth > box.clientWidth).map(box => `too wide: ${box.tagName} ${box.className}`),
      ]);
      this.complaints.push(...found.map(text => `${name}, ${colorScheme}: ${text}`));
    }
  }
}
