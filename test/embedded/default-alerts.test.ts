import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';
import { startCallbackTarget } from './callback-target.ts';

test('a new node is refused without its secrets', async () => {
  const start = async (settings: Readonly<Record<string, string>>) =>
    (await startNode({ dataDir: null, settings })).stop();
  await assert.rejects(start({ signature: 'billing' }), /callbacks cannot be signed/);
  await assert.rejects(start({ secrets_dir: join(import.meta.filename, 'missing') }), /secrets_dir .* does not exist/);
  const secrets = { billing: Buffer.alloc(32, 7).toString('base64') };
  await (await startNode({ dataDir: null, settings: { signature: 'billing' }, secrets })).stop();
});

test('an existing node starts without its secrets, and reports that to on_failure_url until they exist', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'xcron-default-alerts-'));
  const dataDir = join(root, 'data');
  const secretsDir = join(root, 'secrets');
  const clock = movableClock('2027-03-01T12:00:00Z');
  const target = await startCallbackTarget();
  const alerts: string[] = [];
  target.respond = ({ body }) => {
    alerts.push(JSON.parse(String(body)).text);
    return 204;
  };
  await (await startNode({ clock, dataDir })).stop();
  const node = await startNode({ clock, dataDir, settings: { secrets_dir: secretsDir, on_failure_url: target.url } });
  t.after(async () => {
    await node.stop();
    await target.close();
    removeOwn(root);
  });
  const untilAlerts = (count: number) =>
    until(
      () => clock.advance('30s').then(() => alerts.length === count),
      () => alerts.join(),
    );
  await untilAlerts(1);
  assert.match(alerts.join(), /secrets_dir .*secrets does not exist/);
  mkdirSync(secretsDir);
  writeFileSync(join(secretsDir, 'billing'), 'value');
  await untilAlerts(2);
});
