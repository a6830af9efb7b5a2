import type { EntryContent, LogDecision } from '../../src/tasks/log/entry.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { applyToProjection } from '../contract/projection.ts';
import { openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { Scenario, START_MS } from '../tasks/scenario.ts';

/** A deterministic log of large entries. Each entry creates tasks and changes some tasks of the previous entry. */

export const TASKS_PER_ENTRY = 120;

const { definition } = new Scenario().create().task;

const idOf = (index: number, nth: number): TaskId => String(10 ** 12 + index * TASKS_PER_ENTRY + nth) as TaskId;

export function bulkEntry(index: number): EntryContent {
  const nths = Array.from({ length: TASKS_PER_ENTRY }, (_, nth) => nth);
  const created = nths.map((nth): LogDecision => {
    const taskId = idOf(index, nth);
    const callback = { ...definition.callback, body: `"${index} ${nth} ${'.'.repeat(nth)}"` };
    return {
      requires: [{ type: 'task-is-new', taskId }],
      events: [
        {
          type: 'TaskCreated',
          taskId,
          definition: { ...definition, callback, name: nth % 10 === 0 ? `task ${nth}` : null },
          nextAtMs: START_MS + nth * 1_000,
          ...(nth % 7 === 0 ? { idempotency: { key: `${index} ${nth}`, fingerprint: 'f' } } : {}),
        },
      ],
      by: 'test',
    };
  });
  const changed = nths
    .filter((nth) => index > 1 && nth % 3 === 0)
    .map((nth): LogDecision => {
      const taskId = idOf(index - 1, nth);
      return {
        requires: [{ type: 'task-exists', taskId }],
        events: [
          { type: 'ExecutionRequested', taskId, run: 1, executionId: `${taskId}-run-1` as never },
          ...(nth % 2 === 0 ? [{ type: 'TaskPaused' as const, taskId, reason: 'asked' as const }] : []),
        ],
        by: 'test',
      };
    });
  return { v: ENTRY_VERSION, atMs: START_MS + index, pairs: [...created, ...changed] };
}

/** Returns the state hash after each entry up to `last`. Element 0 is the hash of the empty state. */
export async function bulkHashes(last: number): Promise<readonly string[]> {
  const reference = openMemoryProjection();
  const hashes = [(await reference.stateHash()).hash];
  for (let index = 1; index <= last; index += 1) {
    await applyToProjection(reference, index, bulkEntry(index));
    hashes.push((await reference.stateHash()).hash);
  }
  return hashes;
}
