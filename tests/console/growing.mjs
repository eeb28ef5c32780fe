// growing.mjs: an operator plans a change of drives, and watches it run.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { bed, host, s3, setBandwidth } from './person.mjs';

export async function growing(person) {
  const [editor, moves] = [person.field('Hosts and pools'), person.region('Rebalancing')];
  const show = text => editor.fill(text).then(() => person.press('Show plan'));
  const disk = `${bed.dir}/n1/d3`;
  mkdirSync(disk);
  await person.opens('grown', { one: 'chunk' });
  await person.follow('Cluster');
  await person.press('Plan a change');
  const running = await editor.inputValue();
  await show(running.replace('k: 4', 'k: 40'));
  await person.sees('file:4: pools[0].k: 40 is out of range');

  const input = running.replace('drives:\n', `drives:\n      - {name: d3, path: ${disk}}\n`);
  await show(input);
  await person.sees('drive n1/d3 is added');
  const plan = person.region('The plan for Pool default · 4+2');
  await person.sees(/About 1\d % of its data moves/, plan);
  await plan.getByRole('row', { name: 'During 0 drives, 0 hosts 0 drives, 0 hosts', exact: true }).waitFor();
  await person.audit('plan');
  await person.confirm('Close');
  assert.equal(await moves.count(), 0);

  setBandwidth('0');
  execFileSync(process.env.KOFN_BIN, ['cluster', 'apply', '-', host.admin], { input });
  await moves.getByRole('progressbar').waitFor();
  await person.sees('moves are paused', moves);
  await person.audit('moves');
  setBandwidth('auto');
  await moves.waitFor({ state: 'detached', timeout: 300000 });
  await person.sees('Healthy; can lose');
  assert.equal((await s3('GET', '/grown/one')).text, 'chunk');
}
