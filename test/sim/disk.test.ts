import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Entry } from '../../src/raft/types.ts';
import { SimulatedDisk } from '../../src/sim/disk.ts';
import { createEventQueue } from '../../src/sim/event-queue.ts';
import { createRandom } from '../../src/sim/random.ts';

const log = (...terms: readonly number[]): Entry[] =>
  terms.map((term, at) => ({ index: at + 1, term, kind: 'events', data: `${term}` }));

const diskWith = (entries: Entry[], state: { readonly index: number; readonly term: number }): SimulatedDisk => {
  const disk = new SimulatedDisk(createEventQueue(), createRandom(1, 'disk'), () => {});
  disk.entries = entries;
  disk.flush({ ...state, hash: 0, configuration: null });
  return disk;
};

test('the simulated disk resets a rolled-back log that conflicts with the state, whatever its length', () => {
  // The state has applied entry 3 of term 2. The log still has the term 1 entry that it overwrote.
  const { base, lastIndex, recovering } = diskWith(log(1, 1, 1, 1), { index: 3, term: 2 }).read();
  assert.deepEqual([base.index, base.term, lastIndex, recovering], [3, 2, 3, true]);
});

test('the simulated disk keeps a log that matches the state', () => {
  const { lastIndex, recovering } = diskWith(log(1, 1, 2, 2), { index: 3, term: 2 }).read();
  assert.deepEqual([lastIndex, recovering], [4, false]);
});
