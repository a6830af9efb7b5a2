import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli-harness.ts';

const TZ = 'Europe/Berlin';
const HINT = /schedules .* in UTC.*XCRON_DEFAULT_TIMEZONE=Europe\/Berlin/;

test('the banner has the dashboard URL, and says that schedules do not follow TZ', async (t) => {
  const environment = { TZ, XCRON_DASHBOARD_URL: 'http://localhost:8001' };
  const node = spawnCli(t, ['serve', '--http-port', '0'], { directory: createTemporaryDirectory(t), environment });
  await node.waitForOutput('out', /Create a first task/);
  assert.match(node.out(), /^dashboard at http:\/\/localhost:8001\/$/m);
  assert.match(node.out(), HINT);
});

test('xcron cron follows TZ, and gives no advice about it', async (t) => {
  const directory = createTemporaryDirectory(t);
  writeFileSync(join(directory, 'crontab'), '0 9 1 1 * true\n');
  const runner = spawnCli(t, ['cron', './crontab', '--http-port', '0'], { directory, environment: { TZ } });
  await runner.waitForOutput('out', /as cron, in Europe\/Berlin/);
  assert.doesNotMatch(runner.out() + runner.err(), HINT);
});

test('doctor warns only if TZ names another zone than UTC and no default is set', async (t) => {
  const args = ['doctor', '--data-dir', createTemporaryDirectory(t), '--http-port', '0'];
  assert.match((await runCliInProcess(args, { TZ })).out, new RegExp(`^warning .*${HINT.source}`, 'm'));
  for (const environment of [{}, { TZ: 'Etc/UTC' }, { TZ: 'No/Where' }, { TZ, XCRON_DEFAULT_TIMEZONE: 'UTC' }])
    assert.doesNotMatch((await runCliInProcess(args, environment)).out, /XCRON_DEFAULT_TIMEZONE/);
});
