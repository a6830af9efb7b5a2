import type Database from 'better-sqlite3';
import { memoizeLast } from '../../../lib/base/memoize-last.ts';

import type { ReportPeriod } from '../../../tasks/ledger/report.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { SCHEDULED_AT_SQL } from '../indexes/execution-index.ts';
import { isTableComplete, LISTED_TASKS, RECURRING_TASKS } from '../indexes/listed-tasks.ts';
import type { ProjectionPage } from '../positions.ts';
import { SEARCH_DEFINITIONS_MAX } from '../projection-limits.ts';
import { prepareEntityReader } from '../rows/row-reader.ts';
import { decodeTaskSummary } from '../rows/rows.ts';
import type { TaskFilter } from '../task-filter.ts';
import { defineQuery } from './query.ts';
import { prepareTaskScan } from './task-scan.ts';
import type { SerializedTask } from './tasks.ts';

/** The one-time tasks that a report sums: those that have succeeded or have nothing due, or only the latter. */
export interface ReportSums {
  readonly of: 'uneventful' | 'idle';
  readonly period: ReportPeriod;
}

/** Jobs of one type, or one-time HTTP tasks. */
interface TaskSum {
  tasks: number;
  /** The successes on each day of the period. */
  readonly succeeded: number[];
}

/** A task that stands for itself, or for a sum that begins with it. */
interface ReportTask<Task> {
  readonly task: Task;
  readonly sum?: TaskSum;
}

/** A task that is cancelled with a preclaimed run finishes up to the look-ahead before that run is due. */
const PRECLAIM_MARGIN_MS = 60_000;
const DEFINITION_SQL = 'coalesce(summary, definition)';

/**
 * Selects each task with the time of its only success, or with a time outside the period if nothing was due. The time is
 * null for any task that needs `buildOccurrenceHistory`, such as one with a ledger, a skipped time or a manual run.
 * Parsing the rows would take twice as long as searching their canonical text (`rows.ts`), in which no string can match.
 */
const TASKS_SQL = `SELECT CAST(id AS TEXT),
    CASE WHEN NOT @areKindsKnown OR id IN recurring_tasks OR instr(status, '"ledger":') OR ${DEFINITION_SQL} LIKE '%"fromMs":%'
      OR (@knownFromMs > 0 AND iif(json_valid(status), status ->> 'createdAtMs' < @knownFromMs, 1)) THEN NULL
    WHEN (due_at >= @toMs OR state = 'cancelled') AND instr(status, '"runCount":0,') THEN @toMs
    WHEN finished_at < @fromMs - ${PRECLAIM_MARGIN_MS} THEN finished_at
    WHEN state = 'completed' AND instr(status, '"runCount":1,') THEN
      (SELECT ${SCHEDULED_AT_SQL} FROM executions WHERE task_id = id AND run = 1 AND executions.state = 'succeeded'
       AND NOT instr(document, '"shiftMs":') AND instr(document, '"trigger":') = instr(document, '"trigger":"schedule"'))
    END,
    iif(id IN listed_tasks, '', substr(${DEFINITION_SQL}, 1, instr(${DEFINITION_SQL}, '"tags":[')))
  FROM found CROSS JOIN tasks USING (id) CROSS JOIN definitions USING (id) LEFT JOIN task_summaries USING (id)`;

/** `jobLabels` is the text of a job's namespace, key and name, and empty for an HTTP task. */
type Row = readonly [taskId: TaskId, atMs: number | null, jobLabels: string];
const KEY_MEMBER = /"key":"(?:[^"\\]|\\.)*",/;

type Request = [filter: TaskFilter, after: TaskId | null, limit: number, sums: ReportSums];

/** One step of the tasks of a report, as of the last flush. Decoding each job would take ten times as long as summing it. */
export const scanReportTasks = defineQuery({
  prepare: prepareReportScan,
  read: ({ request }, ...args: Request): Promise<ProjectionPage<ReportTask<TaskSummary>, TaskId>> =>
    request(args, ({ rows, through }) => ({
      rows: rows.map((row) => ({ ...row, task: decodeTaskSummary(...row.task) })),
      through,
    })),
});

function prepareReportScan(database: Database.Database) {
  const planStep = prepareTaskScan(database, SEARCH_DEFINITIONS_MAX);
  const readEntity = prepareEntityReader(database);
  function readTask(taskId: TaskId): SerializedTask {
    const [status = '', summary = ''] = readEntity({ kind: 'summary', taskId }) ?? [];
    return [taskId, status, summary];
  }
  return (...[filter, after, limit, { of, period }]: Request): ProjectionPage<ReportTask<SerializedTask>, TaskId> => {
    const { fromMs, toMs, boundariesMs } = period;
    const step = planStep(filter, after);
    // The report of a task that existed before the first retained day has an unknown period.
    const knownFromMs = boundariesMs[0] === fromMs ? 0 : boundariesMs[0];
    const areKindsKnown = Number(isTableComplete(database, LISTED_TASKS) && isTableComplete(database, RECURRING_TASKS));
    const rows: ReportTask<SerializedTask>[] = [];
    const sums = new Map<string, TaskSum>();
    const startSum = (): TaskSum => ({ tasks: 0, succeeded: boundariesMs.slice(1).map(() => 0) });
    // Jobs of one type mostly follow each other.
    const findSum = memoizeLast((labels: string) => sums.getOrInsertComputed(labels.replace(KEY_MEMBER, ''), startSum));
    for (const [taskId, atMs, jobLabels] of step.select<Row>(TASKS_SQL, { fromMs, toMs, knownFromMs, areKindsKnown })) {
      const isDue = atMs !== null && atMs >= fromMs && atMs < toMs;
      const day = isDue ? boundariesMs.findLastIndex((startMs) => startMs <= atMs) : -1;
      if (atMs === null || (of === 'idle' && day >= 0)) rows.push({ task: readTask(taskId) });
      else {
        const sum = findSum(jobLabels);
        if (sum.tasks === 0) rows.push({ task: readTask(taskId), sum });
        sum.tasks += 1;
        if (day >= 0) sum.succeeded[day] = (sum.succeeded[day] ?? 0) + 1;
      }
      if (rows.length >= limit) return { rows, through: taskId };
    }
    return { rows, through: step.findEnd() };
  };
}
