import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../support/project-files.ts';
import { assertLinksHold } from './nodes/links/assert-links-hold.ts';

test('U1 to U8: over hours of outages, blocked tasks alert unless their blocker does', async () => {
  const { blockedAlerts = 0, silentBlocks = 0 } = await assertLinksHold(9);
  assert.ok(blockedAlerts > 0 && silentBlocks > 0);
});

test('U7: a PUT that races with a change of the upstream schedule keeps the new one', async () => {
  const { inheritedUpdates = 0, released = 0 } = await assertLinksHold(848);
  assert.ok(inheritedUpdates > 0 && released > 0);
});

test('the checkers of links do not import the rules that they check', () => {
  const paths = globSync('test/sim/nodes/links/*.ts', { cwd: ROOT });
  const importers = paths.filter((path) => /from '.*\/tasks\/upstream\//.test(readFileSync(join(ROOT, path), 'utf8')));
  assert.notEqual(paths.length, 0);
  assert.deepEqual(importers, []);
});
