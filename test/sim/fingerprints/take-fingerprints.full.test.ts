import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { SIMULATIONS } from './simulations.ts';
import { listDifferences, PRINT_PROGRAM, takeFingerprints } from './take-fingerprints.ts';

// The check `fingerprints` repeats every simulation. These cover the scheduler alone, the sender and workers.
for (const name of [
  'outages, seed 1',
  'outages, seed 2',
  'named limit, new leader',
  'stream, silent host',
  'workers, groups',
])
  test(`the simulation "${name}" has the same fingerprint twice`, async () => {
    const simulate = SIMULATIONS[name] ?? assert.fail('there is no such simulation');
    assert.deepEqual(await simulate(), await simulate());
  });

test('a changed, failed, added or removed simulation is a difference', () => {
  const toLines = (hashes: Record<string, string | null>) =>
    Object.entries(hashes).map(([name, hash]) => ({ name, hash, figures: '' }));
  const before = toLines({ same: 'a', changed: 'b', failed: null, removed: 'c' });
  const after = toLines({ same: 'a', changed: 'x', failed: null, added: 'd' });
  assert.deepEqual(listDifferences(before, after), ['changed', 'failed', 'added', 'removed']);
});

test('a simulation that loops counts as a hang, and one that only waits does not', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'xcron-fingerprints-'));
  t.after(() => removeOwn(root));
  const program = join(root, PRINT_PROGRAM);
  mkdirSync(dirname(program), { recursive: true });
  const cpuSecondsMax = 3;
  const waitMs = 2 * cpuSecondsMax * 1_000;
  writeFileSync(program, `setTimeout(() => { console.log('1\\twaits\\t'); while (true); }, ${waitMs});`);
  await assert.rejects(takeFingerprints(root, '', cpuSecondsMax), /hangs.* 3 s of CPU time:\n1\twaits\t\n$/);
});
