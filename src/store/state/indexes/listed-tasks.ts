import type Database from 'better-sqlite3';
import { IS_ONE_TIME_JOB_SQL, IS_RECURRING_SQL } from '../rows/task-target.ts';
import { DefinitionIndex, isMarkedComplete } from './backfill.ts';

/**
 * A table of task ids, with which a list finds a few schedules among millions of one-time tasks. The creation of a task
 * that does not belong in it writes nothing. It is not a partial index, whose creation would block the start.
 */
export interface TaskIdTable {
  readonly name: string;
  /** Until the table is marked as complete, lists read the definitions. */
  readonly marker: string;
  /** Whether a row of `definitions` belongs in the table. */
  readonly condition: string;
  /** Whether the added id `value` belongs in the table, if the writer does not know that. */
  readonly insertCondition?: string;
}

export const LISTED_TASKS: TaskIdTable = {
  name: 'listed_tasks',
  marker: 'listed_tasks_index',
  condition: `NOT ${IS_ONE_TIME_JOB_SQL}`,
};

/** A subset of `LISTED_TASKS`. */
export const RECURRING_TASKS: TaskIdTable = {
  name: 'recurring_tasks',
  marker: 'recurring_tasks_index',
  condition: IS_RECURRING_SQL,
};

/** Holds wherever `deriveJobState` can return `failed`. A job stays failed after its dead letter is deleted. */
const mayHaveFailed = (id: string): string => `(
  SELECT state IN ('completed', 'cancelled') AND iif(finished_at IS NULL OR NOT json_valid(status), 1, coalesce(
    (SELECT state NOT IN ('succeeded', 'cancelled') FROM executions WHERE task_id = tasks.id AND run = status ->> 'runCount'),
    iif(status ->> 'runCount' = 0, state = 'completed', status ->> 'prunedThroughRun' < status ->> 'runCount')))
  FROM tasks WHERE tasks.id = ${id})`;

/** The completed and cancelled tasks whose last run may have failed, or that still have an open run. */
export const FAILED_TASKS: TaskIdTable = {
  name: 'failed_tasks',
  marker: 'failed_tasks_index',
  condition: mayHaveFailed('definitions.id'),
  insertCondition: mayHaveFailed('value'),
};

export const isTableComplete = (database: Database.Database, { marker }: TaskIdTable): boolean =>
  isMarkedComplete(database, marker);

/** Maintains and backfills a table of task ids. */
export class ListedTaskIndex extends DefinitionIndex {
  #added: bigint[] = [];
  readonly #insert: Database.Statement<[string]>;
  readonly #delete: Database.Statement<[bigint]>;

  constructor(database: Database.Database, { name, marker, condition, insertCondition = 'true' }: TaskIdTable) {
    const resetSql = `DROP TABLE IF EXISTS ${name}; CREATE TABLE ${name} (id INTEGER PRIMARY KEY) STRICT`;
    // A corrupt definition is listed, and is reported when it is read.
    super(database, marker, `iif(json_valid(definition), ${condition}, 1)`, resetSql);
    this.#insert = database.prepare(
      `INSERT OR IGNORE INTO ${name} (id) SELECT value FROM json_each(?) WHERE ${insertCondition}`,
    );
    this.#delete = database.prepare(`DELETE FROM ${name} WHERE id = ?`);
    this.continueBackfill();
  }

  add(id: bigint): void {
    this.#added.push(id);
  }

  /** Inserts the added ids with one statement. Call this at the end of each slice. */
  writeAdded(): void {
    if (this.#added.length > 0) this.#insert.run(`[${this.#added.join()}]`);
    this.#added = [];
  }

  /** Returns false if the task is known not to have belonged in the table. */
  remove(id: bigint): boolean {
    return this.#delete.run(id).changes > 0 || !this.isComplete;
  }

  protected addStoredTasks(ids: readonly bigint[]): void {
    for (const id of ids) this.add(id);
    this.writeAdded();
  }
}
