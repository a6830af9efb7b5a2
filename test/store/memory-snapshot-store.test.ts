import assert from 'node:assert/strict';
import { test } from 'node:test';
import { replayEntries } from '../contract/projection.ts';
import { snapshotStoreContract } from '../contract/snapshot-store.ts';
import { createMemoryLogDisk, openMemoryLogStore } from '../sim/memory/memory-log-store.ts';
import { createMemoryStateDisk, openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { encodeMemorySnapshot } from '../sim/memory/memory-snapshot.ts';
import { createMemorySnapshotDisk, createMemorySnapshotStore } from '../sim/memory/memory-snapshot-store.ts';
import { Scenario } from '../tasks/scenario.ts';

let nodes = 0;

snapshotStoreContract('memory', async () => {
  const logDisk = createMemoryLogDisk();
  const stateDisk = createMemoryStateDisk();
  const disk = createMemorySnapshotDisk();
  nodes += 1;
  const name = `n${nodes}`;
  return {
    async open() {
      const log = openMemoryLogStore(logDisk);
      const projection = openMemoryProjection({ disk: stateDisk, evictsOnFlush: true });
      return { log, projection, snapshots: createMemorySnapshotStore({ disk, stateDisk, projection, log, name }) };
    },
    remove: async () => undefined,
  };
});

test('equal in-memory states encode to equal bytes regardless of insertion order', async () => {
  const given = new Scenario().create().create().create();
  const disks = [createMemoryStateDisk(), createMemoryStateDisk()] as const;
  for (const disk of disks) {
    const projection = openMemoryProjection({ disk });
    await replayEntries(projection, given.entries);
    await projection.flush();
  }
  const [first, second] = disks;
  const reversed = [...second.tasks].reverse();
  second.tasks.clear();
  for (const [taskId, task] of reversed) second.tasks.set(taskId, task);
  assert.ok(first.tasks.size > 0);
  assert.deepEqual(encodeMemorySnapshot(first), encodeMemorySnapshot(second));
});
