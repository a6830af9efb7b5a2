import { crc32 } from 'node:zlib';
import type Database from 'better-sqlite3';
import type { ExecutionState } from '../../../tasks/execution.ts';
import { type FailureSpan, findFailureSpan } from '../../../tasks/health/failing-run.ts';
import { getJobType } from '../../../tasks/jobs/job-type.ts';
import { MISFIRE_AFTER_MS } from '../../../tasks/limits.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { MissedDueTimes } from '../projection-protocol.ts';
import { DOCUMENT_SQL } from '../rows/execution-parts.ts';
import { decodeExecution, formatRunKey } from '../rows/rows.ts';
import { parseTaskTarget, selectTaskTarget } from '../rows/task-target.ts';
import { FINISHED_JOBS_BACKFILL_MARKER } from './finished-job-index.ts';

/**
 * A materialized view for list queries that would otherwise scan all tasks or runs. It is updated on every flush and is
 * not part of the state or its hash. The file stores the applied index for which the table is valid. If that index
 * differs from the state's, the table is rebuilt when the file is opened for writing.
 */
interface DerivedTable {
  /** The name of the `meta` row that holds the applied index for which the table is valid. */
  readonly marker: string;
  readonly schema: string;
  readonly fill: string;
}

/** SQLite stores this text in the file, line breaks included. */
const MISSED_SCHEMA = `
  CREATE TABLE IF NOT EXISTS missed (
    task_id INTEGER NOT NULL, at INTEGER NOT NULL, from_at INTEGER NOT NULL, through_at INTEGER NOT NULL,
    PRIMARY KEY (task_id, at, from_at)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS missed_by_time ON missed (at, task_id, from_at);
`;

/**
 * The rows of `listMissedDueTimes`, by time. They come from the event lists in `definitions`, so a rebuild reads every
 * definition once. The rebuild skips definitions that are not valid JSON; those are reported when they are read.
 */
export const MISSED_RUNS_TABLE: DerivedTable = {
  marker: 'missed_runs_index',
  schema: MISSED_SCHEMA,
  fill: `
    DELETE FROM missed;
    INSERT OR IGNORE INTO missed (task_id, at, from_at, through_at)
      SELECT definitions.id, value ->> 'atMs', value ->> 'fromMs', value ->> 'throughMs'
      FROM definitions, json_each(iif(json_valid(definition), definition, '{}'), '$.records')
      WHERE instr(definition, '"DueTimesSkipped"') > 0 AND value ->> 'type' = 'DueTimesSkipped'
        AND value ->> 'by' = 'schedule'
        AND value ->> 'fromMs' IS NOT NULL AND value ->> 'throughMs' IS NOT NULL;
    INSERT OR IGNORE INTO missed (task_id, at, from_at, through_at)
      SELECT id, at, from_at, at - ${MISFIRE_AFTER_MS + 1} FROM (
        SELECT tasks.id, value ->> 'atMs' AS at, status ->> 'nextAtMs' AS from_at, max(key)
        FROM tasks JOIN definitions USING (id), json_each(iif(json_valid(definition), definition, '{}'), '$.records')
        WHERE state = 'paused' AND json_valid(status) AND value ->> 'type' IN ('TaskPaused', 'TaskPausedAsGone')
          AND iif(json_valid(definition), definition, '{}') ->> '$.definition.schedule.kind' <> 'once'
        GROUP BY tasks.id
      ) WHERE from_at < at - ${MISFIRE_AFTER_MS};
  `,
};

/**
 * All failing tasks, with the time at which each began to fail. A successful run costs one lookup in a small table, and
 * nothing while no task is failing. A rebuild uses the permanently failed runs. A run that is still being retried is
 * added on its next attempt.
 */
const FAILING_TABLE: DerivedTable = {
  marker: 'failing_index',
  schema: `
    CREATE TABLE IF NOT EXISTS failing (id INTEGER PRIMARY KEY, since INTEGER NOT NULL, run INTEGER NOT NULL) STRICT;
    CREATE INDEX IF NOT EXISTS failing_by_time ON failing (since, id);
  `,
  fill: `
    DELETE FROM failing;
    INSERT INTO failing (id, since, run)
      SELECT task_id, max(ended_at), run FROM executions AS failed INDEXED BY executions_failed
      WHERE state = 'failed' AND ended_at IS NOT NULL
      GROUP BY task_id
      HAVING EXISTS (SELECT 1 FROM tasks WHERE id = failed.task_id AND state <> 'cancelled');
    DELETE FROM failing WHERE EXISTS (
      SELECT 1 FROM executions WHERE task_id = failing.id AND executions.run > failing.run AND state = 'succeeded'
    );
    UPDATE failing SET since = (
      SELECT min(ended_at) FROM executions
      WHERE task_id = failing.id AND state = 'failed' AND executions.run > coalesce(
        (SELECT max(run) FROM executions WHERE task_id = failing.id AND state = 'succeeded'), 0)
    );
  `,
};

/** The tasks with a missed success deadline in their history, and the time of the last one. */
const MISSED_DEADLINES_TABLE: DerivedTable = {
  marker: 'missed_deadlines_index',
  schema: 'CREATE TABLE IF NOT EXISTS missed_deadlines (id INTEGER PRIMARY KEY, at INTEGER NOT NULL) STRICT;',
  fill: `
    DELETE FROM missed_deadlines;
    INSERT INTO missed_deadlines (id, at)
      SELECT definitions.id, max(value ->> 'atMs')
      FROM definitions, json_each(iif(json_valid(definition), definition, '{}'), '$.records')
      WHERE instr(definition, '"SuccessMissed"') > 0 AND value ->> 'type' = 'SuccessMissed'
        AND value ->> 'atMs' IS NOT NULL
      GROUP BY definitions.id;
  `,
};

/**
 * The jobs and one-time HTTP tasks that retention may delete early. The index is ordered by retention and then by end,
 * and not by their sum, because an age excludes the jumps of the clock. A rebuild only empties the table, so that it
 * never delays a start, and `FinishedJobIndex` fills it in the background.
 */
const FINISHED_JOBS_TABLE: DerivedTable = {
  marker: 'finished_jobs_index',
  schema: `
    CREATE TABLE IF NOT EXISTS finished_jobs (
      id INTEGER PRIMARY KEY, retention INTEGER NOT NULL, finished_at INTEGER NOT NULL
    ) STRICT;
    CREATE INDEX IF NOT EXISTS finished_jobs_by_expiry ON finished_jobs (retention, finished_at);
  `,
  fill: `DELETE FROM finished_jobs; DELETE FROM meta WHERE name = '${FINISHED_JOBS_BACKFILL_MARKER}'`,
};

export const DERIVED_TABLES = [MISSED_RUNS_TABLE, FAILING_TABLE, MISSED_DEADLINES_TABLE, FINISHED_JOBS_TABLE];

/** Rebuilds each derived table that is not valid for the applied index of the file. */
export function rebuildStaleDerivedTables(database: Database.Database, appliedIndex: number): void {
  const validFor = database.prepare<[string], string>('SELECT value FROM meta WHERE name = ?').pluck();
  for (const { marker, schema, fill } of DERIVED_TABLES) {
    if (validFor.get(marker) === String(appliedIndex)) continue;
    database.transaction(() => {
      database.exec(schema);
      database.exec(fill);
      database.prepare('INSERT OR REPLACE INTO meta (name, value) VALUES (?, ?)').run(marker, String(appliedIndex));
    })();
  }
  // `cause` is a checksum of what makes failures one incident. It is 0 until this version has recorded a failure.
  if (database.prepare("SELECT 1 FROM pragma_table_info('failing') WHERE name = 'cause'").get() === undefined)
    database.exec('ALTER TABLE failing ADD COLUMN cause INTEGER NOT NULL DEFAULT 0');
  database.exec('CREATE INDEX IF NOT EXISTS failing_by_cause ON failing (cause)');
}

/**
 * Maintains the `missed` table. A misfire writes only the changed rows, and any other change to a definition costs one
 * lookup.
 */
export function createMissedRunsWriter(database: Database.Database) {
  const selectRows = database
    .prepare<[bigint], readonly [at: number, fromAt: number, throughAt: number]>(
      'SELECT at, from_at, through_at FROM missed WHERE task_id = ?',
    )
    .raw();
  const add = database.prepare<[bigint, number, number, number]>('INSERT OR IGNORE INTO missed VALUES (?, ?, ?, ?)');
  const drop = database.prepare<[bigint, number, number]>(
    'DELETE FROM missed WHERE task_id = ? AND at = ? AND from_at = ?',
  );
  const remove = database.prepare<[bigint]>('DELETE FROM missed WHERE task_id = ?');
  const rows = createRowPresence(database, 'missed');
  return {
    /** Replaces the rows of a task. `missed` contains all skipped due times that are still in the task's event list. */
    put(id: bigint, missed: readonly MissedDueTimes[]) {
      const stored = rows.mayExist ? selectRows.all(id) : [];
      const storedKeys = new Set(stored.map((row) => row.join(' ')));
      const wantedKeys = new Set(missed.map(({ atMs, fromMs, throughMs }) => `${atMs} ${fromMs} ${throughMs}`));
      for (const row of stored) if (!wantedKeys.has(row.join(' '))) rows.onRemoved(drop.run(id, row[0], row[1]));
      for (const { atMs, fromMs, throughMs } of missed)
        if (!storedKeys.has(`${atMs} ${fromMs} ${throughMs}`)) rows.onAdded(add.run(id, atMs, fromMs, throughMs));
    },
    remove(id: bigint) {
      if (rows.mayExist) rows.onRemoved(remove.run(id));
    },
  };
}

/** How many runs before a removed one are searched for another failure. */
const EARLIER_RUNS_MAX = 20;

export function createFailingTasksWriter(
  database: Database.Database,
  verifyRow: (kind: 'execution', key: string, document: string, hash: bigint) => string,
) {
  type Row = { readonly id: bigint; readonly run: number; readonly sinceMs: number };
  // The same rule as `listFailingRuns`. A failure that the row already covers skips the scan of the later runs, which
  // would make retrying all dead letters of a task quadratic.
  const add = database.prepare<Row & FailureSpan>(
    `INSERT INTO failing (id, since, run) SELECT id, @sinceMs, @run FROM tasks
     WHERE id = @id AND state <> 'cancelled' AND NOT EXISTS (
       SELECT 1 FROM failing WHERE id = @id AND run >= @run AND since <= @sinceMs
       UNION ALL
       SELECT 1 FROM executions WHERE task_id = @id AND run > @run AND state = 'succeeded' AND ended_at >= @lastMs)
     ON CONFLICT (id) DO UPDATE SET since = min(since, excluded.since), run = max(run, excluded.run)`,
  );
  const targetOf = database.prepare<{ id: bigint }, string | null>(`SELECT ${selectTaskTarget('@id')}`).pluck();
  const setCause = database.prepare<Row & { cause: number }>(
    'UPDATE failing SET cause = @cause WHERE id = @id AND run = @run AND cause <> @cause',
  );
  const succeeded = database.prepare<[bigint, number]>('DELETE FROM failing WHERE id = ? AND run <= ?');
  const sinceOf = database
    .prepare<[bigint, number], number>('SELECT since FROM failing WHERE id = ? AND run = ?')
    .pluck();
  const earlierRuns = database
    .prepare<[bigint, number], { run: bigint; document: string; hash: bigint }>(
      `SELECT run, ${DOCUMENT_SQL} AS document, hash FROM executions
       WHERE task_id = ? AND run < ? ORDER BY run DESC LIMIT ${EARLIER_RUNS_MAX}`,
    )
    .safeIntegers();
  const remove = database.prepare<[bigint]>('DELETE FROM failing WHERE id = ?');
  const rows = createRowPresence(database, 'failing');
  const failures: (Row & FailureSpan)[] = [];
  const removed: Row[] = [];

  function addEarlierFailures({ id, run: removedRun, sinceMs }: Row): void {
    const taskId = String(id) as TaskId;
    for (const row of earlierRuns.all(id, removedRun)) {
      const run = Number(row.run);
      const document = verifyRow('execution', formatRunKey(taskId, run), row.document, row.hash);
      const failure = findFailureSpan(decodeExecution(taskId, run, document));
      // An older failure was followed by a success, which retention may have deleted.
      if (failure !== null && failure.lastMs >= sinceMs) failures.push({ ...failure, id, run, sinceMs });
    }
  }

  return {
    put(id: bigint, run: number, state: ExecutionState, failure: FailureSpan | null) {
      if (failure !== null) failures.push({ id, run, ...failure });
      else if (state === 'succeeded' && rows.mayExist) rows.onRemoved(succeeded.run(id, run));
    },
    /** A task that is listed because of the removed run stays listed only if an earlier run is failing too. */
    removeRun(id: bigint, run: number) {
      const sinceMs = rows.mayExist ? sinceOf.get(id, run) : undefined;
      if (sinceMs === undefined) return;
      rows.onRemoved(remove.run(id));
      removed.push({ id, run, sinceMs });
    },
    remove(id: bigint) {
      if (rows.mayExist) rows.onRemoved(remove.run(id));
    },
    /** Writes the failures of a flush. Its runs arrive in any order, so all successes must have been written first. */
    writePending() {
      for (const row of removed.splice(0)) addEarlierFailures(row);
      for (const failure of failures.splice(0)) {
        rows.onAdded(add.run(failure));
        const target = parseTaskTarget(targetOf.get(failure) ?? null);
        const cause = [target.namespace, URL.parse(target.callback.url)?.host, getJobType(target), failure.reason];
        setCause.run({ ...failure, cause: crc32(JSON.stringify(cause)) });
      }
    },
  };
}

/** Returns a function that stores when a task last missed a deadline. Null removes the task from the table. */
export function createMissedDeadlinesWriter(database: Database.Database): (id: bigint, atMs: number | null) => void {
  const put = database.prepare<[bigint, number]>('INSERT OR REPLACE INTO missed_deadlines (id, at) VALUES (?, ?)');
  const remove = database.prepare<[bigint]>('DELETE FROM missed_deadlines WHERE id = ?');
  const rows = createRowPresence(database, 'missed_deadlines');
  return (id, atMs) => {
    if (atMs !== null) rows.onAdded(put.run(id, atMs));
    else if (rows.mayExist) rows.onRemoved(remove.run(id));
  };
}

export type RowPresence = ReturnType<typeof createRowPresence>;

/**
 * Caches whether a table has any rows. The derived tables are usually empty, and every run would
 * otherwise query them.
 */
export function createRowPresence(database: Database.Database, table: string) {
  const any = database.prepare<[], number>(`SELECT EXISTS (SELECT 1 FROM ${table})`).pluck();
  let mayExist = any.get() === 1;
  return {
    get mayExist() {
      return mayExist;
    },
    onAdded({ changes }: Database.RunResult) {
      mayExist ||= changes > 0;
    },
    onRemoved({ changes }: Database.RunResult) {
      // A rollback would restore rows, but nothing is written to the file after a rollback.
      if (changes > 0) mayExist = any.get() === 1;
    },
  };
}
