import assert from 'node:assert/strict';
import { cpSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

for (const api of ['setTimeout', 'setImmediate'] as const)
  test(`startNode rejects a fake ${api}, and recommends the movable clock`, async (t) => {
    t.mock.timers.enable({ apis: [api] });
    await assert.rejects(startNode({ dataDir: null }), /^Error: [^\n]*fake timers[^\n]*movableClock[^\n]*$/);
  });

test('the check reports a bundle if its code was moved away from the files of the package', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-test-'));
  t.after(() => removeOwn(folder));
  const moved = join(folder, 'dist', 'app.mts');
  cpSync(new URL('../../src/embedded/runtime-check.ts', import.meta.url), moved);
  const { findRuntimeProblem } = await import(pathToFileURL(moved).href);
  assert.match(await findRuntimeProblem({}), /cannot be bundled.*--external:xcron/);
});

for (const [runtime, message] of Object.entries({ bun: /cannot run on Bun/, deno: /receivers does not work on Deno/ }))
  test(`startNode rejects in-process workers on ${runtime}`, async (t) => {
    Object.defineProperty(process.versions, runtime, { value: '2.0.0', configurable: true });
    t.after(() => Reflect.deleteProperty(process.versions, runtime));
    await assert.rejects(startNode({ dataDir: null, receivers: { billing() {} } }), message);
  });

test('work() rejects a movable clock on Deno', async (t) => {
  const node = await startNode({ clock: movableClock() });
  t.after(() => node.stop());
  Object.defineProperty(process.versions, 'deno', { value: '2.0.0', configurable: true });
  t.after(() => Reflect.deleteProperty(process.versions, 'deno'));
  await assert.rejects(node.client.app('billing', {}).work(), /movable clock on Deno/);
});
