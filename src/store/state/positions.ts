import type { TaskId } from '../../tasks/task.ts';

/**
 * Positions in the projection's lists. The comparators match the order of the indexes in the file, and return a
 * negative number if `a` comes first.
 */

/** One page of rows, and the cursor for the next page, which is null at the end. */
export interface ProjectionPage<Row, Cursor> {
  readonly rows: readonly Row[];
  readonly through: Cursor | null;
}

export interface RunRef {
  readonly taskId: TaskId;
  readonly run: number;
}

/**
 * A position in the order of due work: by time, then task, then run. Run 0 is the due time of the task itself. Any
 * other run is the next attempt of that execution.
 */
export interface DuePosition extends RunRef {
  readonly dueAtMs: number;
}

/** Returns a position after every task and run of this instant. */
export const lastDuePositionAt = (dueAtMs: number): DuePosition => ({
  dueAtMs,
  taskId: '9223372036854775807' as TaskId,
  run: Number.MAX_SAFE_INTEGER,
});

/** Task ids are decimal strings without leading zeros, so the longer one is the larger number. */
export function compareTaskIds(a: TaskId, b: TaskId): number {
  if (a.length !== b.length) return a.length - b.length;
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

export const compareRuns = (a: RunRef, b: RunRef): number => compareTaskIds(a.taskId, b.taskId) || a.run - b.run;

export const compareDuePositions = (a: DuePosition, b: DuePosition): number =>
  a.dueAtMs - b.dueAtMs || compareRuns(a, b);

/** Compares by Unicode code points, like SQLite with UTF-8 texts. JavaScript itself compares code units. */
export const compareByCodePoint = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
