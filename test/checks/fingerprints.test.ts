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

test('a changed, failed, added or removed simulation is a difference', () => {
  const toLines = (hashes) => Object.entries(hashes).map(([name, hash]) => ({ name, hash, figures: '' }));
  const before = toLines({ same: 'a', changed: 'b', failed: null, removed: 'c' });
  const after = toLines({ same: 'a', changed: 'x', failed: null, added: 'd' });
  assert.deepEqual(listDifferences(before, after), ['changed', 'failed', 'added', 'removed']);
});
