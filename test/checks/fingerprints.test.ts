/** A fingerprint proves nothing if the same code can have two. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { SIMULATIONS } from '../sim/fingerprints/simulations.ts';
import { listDifferences, PRINT_PROGRAM, takeFingerprints } from '../sim/fingerprints/take-fingerprints.ts';
import { ROOT } from '../support/project-files.ts';

test('every simulation passes, and has the same fingerprint in two processes', async () => {
  const first = await takeFingerprints(ROOT);
  assert.deepEqual(
    first.map(({ name }) => name),
    Object.keys(SIMULATIONS),
  );
  assert.deepEqual(
    first.filter(({ hash }) => hash === null),
    [],
  );
  assert.deepEqual(listDifferences(first, await takeFingerprints(ROOT)), []);
});

test('a changed, failed, added or removed simulation is a difference', () => {
  const toLines = (hashes) => Object.entries(hashes).map(([name, hash]) => ({ name, hash, figures: '' }));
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
