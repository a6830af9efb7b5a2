import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FinishedTaskPruner } from '../../../../src/node/leader/retention/finished-task-pruner.ts';
import { DeadLetterPruner, enforceRetention, RunPruner } from '../../../../src/node/leader/retention/retention.ts';
import type { Replica } from '../../../../src/node/replication/replica.ts';
import { FINISHED_TASK_RETENTION_MS } from '../../../../src/tasks/limits.ts';
import type { LogDecision } from '../../../../src/tasks/log/entry.ts';
import { encodeTaskKeyRowKey } from '../../../../src/tasks/task-key.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { openMemoryProjection } from '../../../sim/memory/memory-projection.ts';
import { Scenario } from '../../../tasks/scenario.ts';

test('retention frees a task key when it purges the last task with that key, and keeps it if a newer task uses it', async () => {
  const given = new Scenario();
  for (const key of ['gone', 'kept']) {
    given.create({ key });
    given.when({ type: 'CancelTask', version: null });
  }
  const kept = given.after(1_000).create({ key: 'kept' }).taskId;
  given.after(FINISHED_TASK_RETENTION_MS).apply();

  const projection = openMemoryProjection();
  const propose = async (decision: LogDecision) => {
    given.apply(decision);
    await applyToProjection(projection, given.entries.length, given.entries.at(-1) ?? assert.fail());
  };
  for (const [at, content] of given.entries.entries()) await applyToProjection(projection, at + 1, content);
  let last = Promise.resolve();
  const replica = {
    core: { configuration: { members: [] } },
    propose(decision: LogDecision, settle: (outcome: { readonly kind: 'applied'; readonly index: number }) => void) {
      last = last.then(() => propose(decision)).then(() => settle({ kind: 'applied', index: given.entries.length }));
    },
  };
  await enforceRetention(
    projection,
    replica as unknown as Replica,
    { runs: new RunPruner(), tasks: new FinishedTaskPruner(), deadLetters: new DeadLetterPruner() },
    0,
  );
  assert.equal(given.state.tasks.size, 1);
  assert.equal(await projection.readKey(encodeTaskKeyRowKey('gone')), undefined);
  assert.equal((await projection.readKey(encodeTaskKeyRowKey('kept')))?.taskId, kept);
});
