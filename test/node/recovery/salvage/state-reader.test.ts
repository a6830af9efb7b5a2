import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { removeOwn } from '../../../../ops/tools/remove-own.mjs';
import { systemClock } from '../../../../src/lib/base/clock.ts';
import { openSalvagedState } from '../../../../src/node/recovery/salvage/state-reader.ts';
import { openProjection } from '../../../../src/store/state/sqlite-projection.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { bulkEntry, TASKS_PER_ENTRY } from '../../../store/projection-bulk.ts';

const ENTRIES = 4;

/** Runs `work` and counts the event loop iterations that happen meanwhile. */
async function countLoopIterations<T>(work: () => Promise<T>): Promise<readonly [T, number]> {
  let turns = 0;
  let isDone = false;
  const count = (): void => {
    turns += 1;
    if (!isDone) setImmediate(count);
  };
  setImmediate(count);
  const done = await work();
  isDone = true;
  return [done, turns];
}

test('reading a large state for salvage yields to the event loop, so that the node stays responsive', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-rescued-'));
  try {
    const projection = await openProjection({ directory, clock: systemClock });
    for (let index = 1; index <= ENTRIES; index += 1) await applyToProjection(projection, index, bulkEntry(index));
    await projection.close();
    // Each page takes a millisecond, however fast the machine is.
    let nowMs = performance.now();
    t.mock.method(performance, 'now', () => ++nowMs);
    const [rescued, turns] = await countLoopIterations(() =>
      openSalvagedState(groupPaths(directory).state, join(directory, 'rows')),
    );
    try {
      assert.ok(rescued.isIntact);
      assert.equal([...rescued.tasks()].flat().length, ENTRIES * TASKS_PER_ENTRY);
      const [broken, turnsAgain] = await countLoopIterations(() => rescued.findIncomplete());
      assert.deepEqual(broken, []);
      assert.ok(turns > 3 && turnsAgain > 3, `${turns} and ${turnsAgain} turns`);
    } finally {
      rescued.close();
    }
  } finally {
    removeOwn(directory);
  }
});

for (const [title, sql] of [
  ['a corrupt applied index', "UPDATE meta SET value = '9' WHERE name = 'applied_index'"],
  ['a marker that only an older version has updated', "INSERT INTO meta (name, value) VALUES ('missed_index', '1')"],
] as const)
  test(`salvage finds the index of a state with ${title}`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'xcron-rescued-'));
    t.after(() => removeOwn(directory));
    const projection = await openProjection({ directory, clock: systemClock });
    for (const index of [1, 2]) await applyToProjection(projection, index, bulkEntry(index));
    await projection.close();
    const { state } = groupPaths(directory);
    new Database(state).exec(`DELETE FROM meta WHERE name = 'refused_pairs'; ${sql}`).close();
    const rescued = await openSalvagedState(state, join(directory, 'rows'));
    rescued?.close();
    assert.equal(rescued?.index, 2);
  });
