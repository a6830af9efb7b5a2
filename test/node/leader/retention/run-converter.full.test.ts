import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../src/lib/base/clock.ts';
import { RUN_CONVERSION_BATCH_ROWS } from '../../../../src/node/leader/limits.ts';
import { RunConverter } from '../../../../src/node/leader/retention/run-converter.ts';
import type { Replica } from '../../../../src/node/replication/replica.ts';
import type { LogDecision } from '../../../../src/tasks/log/entry.ts';
import { ENTRY_VERSION } from '../../../../src/tasks/log/entry-version.ts';
import { LAST_POSSIBLE_TASK_ID } from '../../../../src/tasks/retention/run-conversion.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import {
  computeHashAndCounts,
  createMemoryStateDisk,
  openMemoryProjection,
} from '../../../sim/memory/memory-projection.ts';
import { responseOutcome, Scenario, START_MS } from '../../../tasks/scenario.ts';

test('the leader converts runs in batches, and its successor continues', async () => {
  const given = new Scenario().create();
  given.after(60_000).claim();
  given.outcome(1, responseOutcome(200));
  const disk = createMemoryStateDisk();
  const runsPerTask = RUN_CONVERSION_BATCH_ROWS * 0.4;
  for (const taskId of ['1', '2', '3', '4', '5', '6', '7'] as TaskId[])
    for (let run = 1; run <= runsPerTask; run += 1)
      disk.executions.set(`${taskId}/${run}`, { ...given.run(1), taskId, run });
  Object.assign(disk, computeHashAndCounts(disk));
  const projection = openMemoryProjection({ disk });

  const proposed: unknown[] = [];
  const { signal } = new AbortController();
  /** Each call uses a new service, as after a failover. */
  async function runOnce() {
    const replica = {
      async propose(decision: LogDecision, settle: (outcome: object) => void) {
        const index = proposed.push(decision.events[0]?.type === 'RunsConverted' && decision.events[0].throughTaskId);
        await applyToProjection(projection, index, { v: ENTRY_VERSION, atMs: START_MS, pairs: [decision] });
        settle({ kind: 'applied', index });
      },
    } as unknown as Replica;
    return new RunConverter({ projection, replica, clock: systemClock, stopSignal: signal }).run(signal);
  }

  for (let batch = 0; batch < 3; batch += 1) await runOnce();
  assert.equal(await runOnce(), Number.POSITIVE_INFINITY);
  assert.deepEqual(proposed, ['3', '6', LAST_POSSIBLE_TASK_ID]);
  assert.equal(disk.hash, computeHashAndCounts(disk).hash);
});
