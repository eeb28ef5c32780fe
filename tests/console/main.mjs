// main.mjs: plays each scene in a fresh browser profile. console.py starts it.
import assert from 'node:assert/strict';
import * as cluster from './cluster.mjs';
import * as careful from './careful.mjs';
import * as firstDay from './first_day.mjs';
import * as growing from './growing.mjs';
import * as managing from './managing.mjs';
import * as objects from './objects.mjs';
import * as organising from './organising.mjs';
import { Person, bed, library } from './person.mjs';
import * as protection from './protection.mjs';
import * as proxied from './proxied.mjs';
import * as quota from './quota.mjs';
import * as replication from './replication.mjs';
import * as rights from './rights.mjs';
import * as settings from './settings.mjs';
import * as stale from './stale.mjs';
import * as singleSignOn from './single_sign_on.mjs';

const scenes = [firstDay, objects, organising, managing, settings, protection, rights, quota, stale, careful, proxied,
  replication, singleSignOn, cluster, growing]
  .flatMap(Object.entries).filter(([name]) => name.match(bed.only));
assert(scenes.length, `no scene matches ${bed.only}`);
const browser = await library('playwright-core').chromium.launch({
  executablePath: bed.chromium,
  args: ['--disable-gpu', '--no-proxy-server', '--disable-lcd-text'],
  env: { ...process.env, LC_ALL: 'C.UTF-8' },
});
let failures = 0;
for (const [name, play] of scenes) {
  const began = Date.now();
  const person = await Person.arrive(browser);
  try {
    await play(person, person.page);
    assert(!person.complaints.length, 'the browser complains');
    console.log(`ok   ${name} (${Math.round((Date.now() - began) / 1000)} s)`);
  } catch (error) {
    failures++;
    const path = `${bed.work}/failed-${name}.png`;
    console.log(`FAIL ${name}: ${error.stack}\n${[...new Set(person.complaints)].join('\n')}\nsee ${path}`);
    const place = error.stack.match(/\b(?!person)\w+\.mjs:\d+/);
    const cause = [error.message, ...person.complaints].join(' ').replace(/\s+/g, ' ');
    console.log(`failed: ${name} at ${place}: ${cause.slice(0, 500)}`); // for the summary of .ci/run
    await person.page.screenshot({ path });
  }
  await person.page.context().close();
}
await browser.close();
process.exit(failures ? 1 : 0);
