import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StorageRefused } from '../../src/store/log/log-store.ts';
import { logEntries, logStoreContract } from '../contract/log-store.ts';
import { createMemoryLogDisk, openMemoryLogStore } from '../sim/memory/memory-log-store.ts';

for (const outcome of ['lost', 'written'] as const)
  logStoreContract(`memory, a failing write is ${outcome}`, () => {
    const disk = createMemoryLogDisk();
    return {
      open: () => openMemoryLogStore(disk),
      failNextWrite: () => disk.failNextWrite('ENOSPC', outcome),
      remove: () => undefined,
    };
  });

const isCorruption = (error: unknown): boolean => error instanceof StorageRefused && error.code === 'damaged';

test('the in-memory log store detects a lost tail, unless its guard record was rolled back too', () => {
  for (const guardToo of [false, true]) {
    const disk = createMemoryLogDisk();
    openMemoryLogStore(disk).persist({ entries: logEntries(1, 10) });
    disk.loseTail(3, guardToo);
    if (guardToo) assert.equal(openMemoryLogStore(disk).lastIndex, 7);
    else assert.throws(() => openMemoryLogStore(disk), isCorruption);
  }
});

test('the in-memory log store rejects a corrupt entry on read', () => {
  const disk = createMemoryLogDisk();
  const store = openMemoryLogStore(disk);
  store.persist({ entries: logEntries(1, 10) });
  disk.corrupt(4);
  assert.throws(() => store.read(1, Number.MAX_SAFE_INTEGER), isCorruption);
  assert.deepEqual(store.read(5, 1_000_000), logEntries(5, 10));
});
