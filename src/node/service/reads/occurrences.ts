import type { ProjectionPage } from '../../../store/state/positions.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { ReportSums } from '../../../store/state/queries/report-tasks.ts';
import type { TaskFilter } from '../../../store/state/task-filter.ts';
import type { IdempotencyRecord } from '../../../tasks/entities.ts';
import { isEnded } from '../../../tasks/evolve/evolve-execution.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { listLedgerPageKeys } from '../../../tasks/ledger/ledger.ts';
import {
  buildOccurrenceHistory,
  type OccurrenceHistory,
  type OutcomeSpan,
} from '../../../tasks/ledger/ledger-history.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { defineRead, type PageParams, type ReadContext, type ReadSources } from './definition.ts';
import { narrowFilter } from './scope-rules.ts';

export interface TaskOccurrences {
  readonly task: TaskSummary;
  readonly history: OccurrenceHistory;
  /** When the history was read. */
  readonly nowMs: number;
  /** Set if the history is the sum over this many one-time tasks, of which `task` is the first. */
  readonly tasks?: number;
}

const PAGE_READ_BATCH_SIZE = 64;
/** How many runs of a one-time task are read. Only manual runs and moves give it more than one. */
const ONE_TIME_RUNS_MAX = 100;

/** Reads a task with its ledger and its open runs. Returns undefined if the task does not exist. */
export async function readOccurrences(
  { taskId }: { readonly taskId: TaskId },
  sources: ReadSources,
): Promise<TaskOccurrences | undefined> {
  const task = await sources.projection.readTaskSummary(taskId);
  return task && readHistory(task, sources);
}

interface OccurrenceListParams extends PageParams<TaskId> {
  readonly filter: TaskFilter;
  readonly sums: ReportSums | null;
  /** Sums count only what the state file has, so the first step of a request flushes. */
  readonly isFirstStep: boolean;
}

/** One step of a report, which may be short although it is not the last. */
export const occurrenceList = defineRead({ query: listOccurrences, scope: narrowFilter, isList: true });

async function listOccurrences(
  { filter, after, limit, sums, isFirstStep }: OccurrenceListParams,
  context: ReadContext,
): Promise<ProjectionPage<TaskOccurrences, TaskId>> {
  const { projection, clock } = context;
  if (sums === null) {
    const { rows, through } = await projection.scanTaskSummaries(filter, after, limit);
    return { rows: await Promise.all(rows.map((task) => readHistory(task, context))), through };
  }
  if (isFirstStep) await projection.flush();
  const { rows, through } = await projection.scanReportTasks(filter, after, limit, sums);
  const occurrences = rows.map(({ task, sum }) => {
    if (sum === undefined) return readHistory(task, context);
    const spans = sum.succeeded.flatMap((count, day): OutcomeSpan[] => {
      const atMs = sums.period.boundariesMs[day] ?? 0;
      return count === 0 ? [] : [{ outcome: 'succeeded', fromMs: atMs, throughMs: atMs, count }];
    });
    return { task, nowMs: clock.nowMs(), history: { sinceMs: 0, spans }, tasks: sum.tasks };
  });
  return { rows: await Promise.all(occurrences), through };
}

async function readHistory(task: TaskSummary, { projection, clock, planner }: ReadSources): Promise<TaskOccurrences> {
  const nowMs = clock.nowMs();
  const [pages, executions] = await Promise.all([readLedgerPages(projection, task), readRuns(projection, task)]);
  return { task, nowMs, history: buildOccurrenceHistory(task, pages, executions, { nowMs, planner }) };
}

async function readLedgerPages(projection: Projection, task: TaskSummary): Promise<readonly IdempotencyRecord[]> {
  const keys = [...listLedgerPageKeys(task)];
  const pages: IdempotencyRecord[] = [];
  // The oldest pages may have been deleted.
  for (let at = 0; at < keys.length && pages.length === at; at += PAGE_READ_BATCH_SIZE) {
    const read = await Promise.all(keys.slice(at, at + PAGE_READ_BATCH_SIZE).map((key) => projection.readKey(key)));
    pages.push(...read.filter((page) => page !== undefined));
  }
  return pages;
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
