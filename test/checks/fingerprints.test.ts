/** A fingerprint proves nothing if the same code can have two. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SIMULATIONS } from '../sim/fingerprints/simulations.ts';
import { listDifferences, takeFingerprints } from '../sim/fingerprints/take-fingerprints.ts';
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
