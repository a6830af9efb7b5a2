import type { Projection } from '../../../store/state/projection.ts';
import type { IdempotencyRecord } from '../../../tasks/entities.ts';
import { isEnded } from '../../../tasks/evolve/evolve-execution.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { listLedgerPageKeys } from '../../../tasks/ledger/ledger.ts';
import { buildOccurrenceHistory, type OccurrenceHistory } from '../../../tasks/ledger/ledger-history.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { ReadSources } from './definition.ts';

export interface TaskOccurrences {
  readonly task: TaskSummary;
  readonly history: OccurrenceHistory;
  /** When the history was read. */
  readonly nowMs: number;
}

const PAGE_READ_BATCH_SIZE = 64;
/** How many runs of a one-time task are read. Only manual runs and moves give it more than one. */
const ONE_TIME_RUNS_MAX = 100;

/** Reads a task with its ledger and its open runs. Returns undefined if the task does not exist. */
export async function readOccurrences(
  { taskId }: { readonly taskId: TaskId },
  { projection, clock, planner }: ReadSources,
): Promise<TaskOccurrences | undefined> {
  const task = await projection.readTaskSummary(taskId);
  if (task === undefined) return undefined;
  const nowMs = clock.nowMs();
  const [pages, executions] = await Promise.all([readLedgerPages(projection, task), readRuns(projection, task)]);
  return { task, nowMs, history: buildOccurrenceHistory(task, pages, executions, { nowMs, planner }) };
}

async function readLedgerPages(projection: Projection, task: TaskSummary): Promise<readonly IdempotencyRecord[]> {
  const keys = listLedgerPageKeys(task);
  const pages: IdempotencyRecord[] = [];
  for (;;) {
    const batch = Array.from({ length: PAGE_READ_BATCH_SIZE }, () => keys.next().value);
    const read = await Promise.all(batch.flatMap((key) => (key === undefined ? [] : [projection.readKey(key)])));
    const found = read.filter((page) => page !== undefined);
    pages.push(...found);
    if (found.length < PAGE_READ_BATCH_SIZE) return pages;
  }
}

/** Reads the runs that the ledger does not cover, as they were when `task` was read. */
async function readRuns(projection: Projection, task: TaskSummary): Promise<readonly Execution[]> {
  const { taskId, runCount, openRuns, definition } = task;
  if (runCount === 0) return [];
  if (definition.schedule.kind === 'once') return projection.listExecutions(taskId, runCount + 1, ONE_TIME_RUNS_MAX);
  const runs = await Promise.all(openRuns.map((run) => projection.readExecution(taskId, run)));
  // A run that has ended in the meantime is not in this version of the ledger, so it still counts as in flight.
  return runs.filter((run) => run !== undefined).map((run) => (isEnded(run) ? { ...run, state: 'attempting' } : run));
}
