import type { DuePosition, RunRef } from '../../src/store/state/positions.ts';
import type { Projection } from '../../src/store/state/projection.ts';
import type { MissedDueTimes } from '../../src/store/state/projection-protocol.ts';
import type { ExecutionPosition } from '../../src/store/state/queries/executions.ts';
import type { DeadLetter, MissedRunsCursor, RunFailure } from '../../src/store/state/queries/failures.ts';
import type { TaskFilter } from '../../src/store/state/task-filter.ts';
import type { ExecutionFilter } from '../../src/tasks/runs/execution-filter.ts';
import type { Task, TaskId } from '../../src/tasks/task.ts';
import { createMemoryQueries, toAsyncQueries } from '../sim/memory/memory-projection-queries.ts';
import type { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { START_MS } from '../tasks/scenario.ts';

export const FAR_FUTURE_MS = START_MS + 10 * 365 * 86_400_000;

/** The read methods of a projection that `queryEverything` calls. */
export type ProjectionReadMethods = Pick<
  Projection,
  keyof ReturnType<typeof toAsyncQueries> | 'readTask' | 'readExecution' | 'readKey'
>;

/** Creates the reference implementation of the reads, computed from plain maps. */
export function createReadOracle(state: InMemoryEntities): ProjectionReadMethods {
  const reads = createMemoryQueries({
    tasks: state.tasks,
    executions: state.executions,
    keys: state.keys,
  });
  return {
    ...toAsyncQueries(reads, async (read) => read()),
    readTask: async (taskId) => state.task(taskId),
    readExecution: async (taskId, run) => state.execution(taskId, run),
    readKey: async (key) => state.key(key),
  };
}

export const TASK_FILTERS: readonly TaskFilter[] = [
  {},
  { state: 'scheduled' },
  { state: 'paused' },
  { state: 'completed' },
  { state: 'cancelled' },
  { tag: 'ops' },
  { tag: '100%' },
  { tag: 'ops', state: 'paused' },
  { tag: 'ops', without: 'db' },
  { within: ['ops', '100%'], without: 'db', state: 'scheduled' },
  { name: 'NIGHTLY' },
  { name: '%' },
  { name: 'a_b' },
  { name: 'ärger' },
  { name: 'i', tag: 'db', state: 'scheduled' },
  { key: { key: 'nightly' } },
  { key: { key: 'nightly' }, state: 'cancelled' },
  { key: { key: 'nightly' }, tag: 'ops', name: 'n' },
  { newestFirst: true, key: { key: 'nightly' } },
  { key: { namespace: 'mail', key: 'nightly' } },
  { namespace: 'mail' },
  { namespace: 'mail', tag: 'ops', state: 'scheduled' },
  { namespace: 'mail', name: 'n' },
  { search: 'EXAMPLE.com/' },
  { search: 'NIGHT' },
  { search: 'ärger' },
  { search: '"a_b' },
  { search: '100%' },
  { search: 'a_b', state: 'scheduled' },
  { search: 'example', tag: 'ops', name: 'n' },
  { newestFirst: true, search: '://' },
  { newestFirst: true },
  { newestFirst: true, state: 'paused' },
  { newestFirst: true, tag: 'ops' },
  { newestFirst: true, name: 'n' },
];

const EXECUTION_FILTERS: readonly ExecutionFilter[] = [
  {},
  { states: ['failed', 'waiting'] },
  { states: ['attempting', 'held'], excludesNotifications: true },
  { tag: 'ops' },
  { namespace: 'mail' },
  { states: ['held', 'skipped'] },
  { target: 'xcron://shop' },
  { scope: { within: ['db', '100%'] }, states: ['succeeded'] },
  { fromMs: START_MS + 60_000, toMs: START_MS + 180_000 },
];

async function scanAllExecutions(reads: ProjectionReadMethods, filter: ExecutionFilter, limit: number) {
  const all: unknown[] = [];
  let below: ExecutionPosition | null = null;
  do {
    const page = await reads.scanExecutions({ filter, below, limit, nowMs: START_MS + 120_000 });
    all.push(...page.rows.map(({ execution }) => execution));
    below = page.through;
  } while (below !== null);
  return all;
}

/** Reads all pages of a list. */
export async function readAllPages<T, P>(
  read: (after: P | null) => Promise<readonly T[]>,
  cursorOf: (item: T) => P,
): Promise<T[]> {
  const all: T[] = [];
  for (let after: P | null = null; ;) {
    const page: readonly T[] = await read(after);
    all.push(...page);
    const last = page.at(-1);
    if (last === undefined) return all;
    after = cursorOf(last);
  }
}

/** Runs every projection query with small and large pages, and returns the results in a comparable form. */
export async function queryEverything(
  reads: ProjectionReadMethods,
  known: InMemoryEntities,
  pageSizes: readonly number[] = [2, 100],
): Promise<Record<string, unknown>> {
  const results: Record<string, unknown> = {};
  const taskIds = [...known.tasks.keys(), '1' as TaskId];
  for (const limit of pageSizes) {
    for (const filter of TASK_FILTERS)
      results[`tasks ${JSON.stringify(filter)} by ${limit}`] = await readAllPages<Task, TaskId>(
        (after) => reads.listTasks(filter, after, limit),
        ({ taskId }) => taskId,
      );
    for (const untilMs of [START_MS + 60_000, FAR_FUTURE_MS])
      results[`due until ${untilMs} by ${limit}`] = await readAllPages<DuePosition, DuePosition>(
        (after) => reads.dueAfter(after, untilMs, limit),
        (position) => position,
      );
    for (const filter of [...EXECUTION_FILTERS, { taskId: taskIds[0], fromMs: START_MS + 60_000 }])
      results[`executions ${JSON.stringify(filter)} by ${limit}`] = await scanAllExecutions(reads, filter, limit);
    results[`claims by ${limit}`] = await readAllPages<RunRef, RunRef>(
      (after) => reads.openClaims(after, limit),
      (claim) => claim,
    );
    results[`newest letters by ${limit}`] = await readAllPages<DeadLetter, DeadLetter>(
      (below) => reads.newestDeadLetters(below, limit),
      (letter) => letter,
    );
    results[`newest failures by ${limit}`] = await readAllPages<RunFailure, DeadLetter>(
      (below) => reads.newestFailures(below, limit),
      (failure) => failure,
    );
    results[`missed by ${limit}`] = await readAllPages<MissedDueTimes, MissedRunsCursor>(
      (below) => reads.newestMissed(below, limit),
      (missed) => missed,
    );
    for (const [runs, ageMs] of [
      [1, null],
      [50, null],
      [50, 60_000],
    ] as const) {
      const criteria = { runs, ageMs, nowMs: START_MS + 300_000, leaps: undefined };
      results[`prunable ${runs}, ${ageMs}, ${limit}`] = await reads.listPrunable(criteria, null, limit);
    }
    const criteria = { runs: 1, ageMs: null, nowMs: START_MS, leaps: undefined };
    const [first] = (await reads.listPrunable(criteria, null, limit)).rows;
    results[`later prunable ${limit}`] = (await reads.listPrunable(criteria, first?.taskId ?? null, limit)).rows;
    for (const beforeMs of [START_MS + 120_000, FAR_FUTURE_MS]) {
      results[`letters ${beforeMs}, ${limit}`] = await reads.deadLettersBefore(beforeMs, limit);
      const finished = await reads.newestFinishedTasks({ finishedAtMs: beforeMs, taskId: '0' as TaskId }, limit);
      results[`finished ${beforeMs}, ${limit}`] = [
        finished,
        await reads.listFirstRuns(finished.map(({ taskId }) => taskId)),
      ];
      results[`keys ${beforeMs}, ${limit}`] = await reads.keysExpiredBefore(beforeMs, limit);
      results[`later keys ${beforeMs}, ${limit}`] = await reads.keysExpiredBefore(beforeMs, limit, START_MS + 60_000);
    }
    for (const after of [null, ...taskIds.slice(0, 2)])
      results[`sample of ${limit} jobs after ${after}`] = await reads.sampleFinishedJobs(after, 3 * limit, limit);
    results[`finished jobs by ${limit}`] = await readAllPages(
      (after) => reads.listFinishedJobs(after, limit),
      (job) => job,
    );
    for (const taskId of taskIds)
      results[`executions of ${taskId} by ${limit}`] = await readAllPages(
        (before: number | null) => reads.listExecutions(taskId, before, limit),
        ({ run }) => run,
      );
  }
  for (const taskId of taskIds) results[`task ${taskId}`] = await reads.readTask(taskId);
  for (const { taskId, run } of known.executions.values())
    results[`run ${taskId}/${run}`] = await reads.readExecution(taskId, run);
  for (const key of [...known.keys.keys(), 'no such key']) results[`key ${key}`] = await reads.readKey(key);
  return results;
}
