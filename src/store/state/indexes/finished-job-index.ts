import type Database from 'better-sqlite3';
import { getEarlyRetentionMs } from '../../../tasks/retention/job-retention.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { INDEX_BACKFILL_STEP_CHARS, INDEX_BACKFILL_STEP_ROWS } from '../projection-limits.ts';
import { decodeTaskSummary } from '../rows/rows.ts';
import { selectSummary } from '../rows/task-target.ts';
import { isMarkedComplete, markComplete } from './backfill.ts';

/** The table's own marker does not show that `finished_jobs` is complete: a stored table may lack the HTTP tasks. */
export const FINISHED_JOBS_BACKFILL_MARKER = 'finished_jobs_backfill_index';

/** Maintains and backfills the table `finished_jobs`. It leaves out a task with a failed or unknown run. */
export class FinishedJobIndex {
  readonly #database: Database.Database;
  readonly #insert: Database.Statement<[string]>;
  readonly #delete: Database.Statement<[bigint]>;
  #added: (readonly [taskId: TaskId, retentionMs: number, finishedAtMs: number])[] = [];
  /** The ids that remain. The oldest come first, because the size limit deletes what the table has so far. */
  #backfill: { readonly from: bigint; readonly through: bigint } | null = null;

  constructor(database: Database.Database) {
    this.#database = database;
    this.#insert = database.prepare(
      `INSERT OR REPLACE INTO finished_jobs (id, retention, finished_at)
       SELECT CAST(value ->> 0 AS INTEGER), value ->> 1, value ->> 2 FROM json_each(?)
       WHERE NOT EXISTS (
         SELECT 1 FROM executions WHERE task_id = CAST(value ->> 0 AS INTEGER) AND state IN ('failed', 'unknown'))`,
    );
    this.#delete = database.prepare('DELETE FROM finished_jobs WHERE id = ?');
    if (isMarkedComplete(database, FINISHED_JOBS_BACKFILL_MARKER)) return;
    database.prepare('DELETE FROM meta WHERE name = ?').run(FINISHED_JOBS_BACKFILL_MARKER);
    const lastId = database.prepare<[], bigint | null>('SELECT max(id) FROM tasks').pluck().safeIntegers().get();
    this.#backfill = { from: 0n, through: lastId ?? 0n };
    if (lastId === null) this.continueBackfill();
  }

  get isComplete(): boolean {
    return this.#backfill === null;
  }

  add(taskId: TaskId, retentionMs: number | null, finishedAtMs: number | null): void {
    if (retentionMs !== null && finishedAtMs !== null) this.#added.push([taskId, retentionMs, finishedAtMs]);
  }

  /** Inserts the added tasks with one statement. Their runs must have been written. */
  writeAdded(): void {
    if (this.#added.length > 0) this.#insert.run(JSON.stringify(this.#added));
    this.#added = [];
  }

  remove(id: bigint): void {
    this.#delete.run(id);
  }

  /** Performs one bounded step. Does nothing during a flush. */
  continueBackfill(): void {
    const database = this.#database;
    if (this.#backfill === null || database.inTransaction) return;
    const { from, through } = this.#backfill;
    const next = this.#addStoredTasks(from, through);
    this.writeAdded();
    this.#backfill = next === null ? null : { from: next, through };
    if (next === null) markComplete(database, FINISHED_JOBS_BACKFILL_MARKER);
  }

  /** Returns the id at which the next step starts, or null at the end. */
  #addStoredTasks(from: bigint, through: bigint): bigint | null {
    const tasks = this.#database
      .prepare<[bigint, bigint], readonly [taskId: TaskId, status: string, summary: string | null]>(
        `SELECT CAST(id AS TEXT), status,
           iif(finished_at IS NULL OR id IN (SELECT id FROM finished_jobs), NULL, ${selectSummary('tasks.id')})
         FROM tasks WHERE id BETWEEN ? AND ? ORDER BY id`,
      )
      .raw();
    let rows = 0;
    let chars = 0;
    for (const [taskId, status, summary] of tasks.iterate(from, through)) {
      if (rows >= INDEX_BACKFILL_STEP_ROWS || chars >= INDEX_BACKFILL_STEP_CHARS) return BigInt(taskId);
      rows += 1;
      if (summary === null) continue;
      chars += summary.length;
      try {
        const task = decodeTaskSummary(taskId, status, summary);
        this.add(taskId, getEarlyRetentionMs(task), task.finishedAtMs);
      } catch {
        // A corrupt task is left out, and is reported when it is read.
      }
    }
    return null;
  }
}
