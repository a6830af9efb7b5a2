import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ReadBarriers } from '../../../src/node/replication/replica.ts';
import type { Incarnation } from '../../../src/raft/types.ts';

const requestReads = (incarnation: number): { readonly barriers: ReadBarriers; readonly ids: readonly number[] } => {
  const barriers = new ReadBarriers(incarnation as Incarnation);
  for (let count = 0; count < 3; count += 1) void barriers.request();
  return { barriers, ids: barriers.takeBatch() };
};

test('a ReadIndex response to a request from before a restart confirms no read after the restart (I2)', () => {
  const before = requestReads(7);
  const { barriers, ids } = requestReads(8);
  let settled = 0;
  const read = barriers.request().then(() => {
    settled += 1;
  });
  const [last] = barriers.takeBatch();
  barriers.onConfirmed(before.ids, 5);
  barriers.onApplied(5);
  assert.equal(new Set([...before.ids, ...ids, last]).size, 7);
  barriers.onConfirmed([last ?? 0], 5);
  barriers.onApplied(5);
  return read.then(() => assert.equal(settled, 1));
});

test('read ids are positive safe integers for any incarnation', () => {
  for (const incarnation of [1, 8_191, 8_192, 2 ** 48, Number.MAX_SAFE_INTEGER - 1])
    for (const id of requestReads(incarnation).ids) assert.ok(Number.isSafeInteger(id) && id > 0, String(id));
});
