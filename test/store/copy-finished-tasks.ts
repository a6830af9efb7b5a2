import type Database from 'better-sqlite3';
import { openStateFile, readStateFileMetadata, writeStateFileMetadata } from '../../src/store/state/projection-file.ts';
import { hashRow, type RowKind, sumHashes } from '../../src/store/state/rows/entity-hash.ts';
import { formatRunKey } from '../../src/store/state/rows/rows.ts';
import type { TaskId } from '../../src/tasks/task.ts';

/** The tables with rows of a successful one-time task, and their column with its id. */
const ID_COLUMNS = {
  tasks: 'id',
  definitions: 'id',
  executions: 'task_id',
  execution_times: 'task_id',
  names: 'task_id',
  tags: 'task_id',
  listed_tasks: 'id',
  finished_jobs: 'id',
};
const DOCUMENT_SQL = 'replace(document, @sample, copy)';
const CHANGED_COLUMNS: Readonly<Record<string, string>> = {
  'tasks.hash': `add_hash('task', copy, status)`,
  'definitions.hash': `add_hash('definition', copy, definition)`,
  'executions.hash': `add_hash('execution', copy, ${DOCUMENT_SQL})`,
  'executions.document': DOCUMENT_SQL,
};

/** Adds `counts[n]` copies of the nth task of a closed state file, with earlier ids. Its only run must have succeeded. */
export function copyFinishedTasks(path: string, counts: readonly number[]): void {
  const database = openStateFile(path);
  try {
    // A WAL would hold all new pages a second time.
    database.pragma('journal_mode = MEMORY');
    database.transaction(() => insertCopies(database, counts))();
    database.pragma('journal_mode = WAL');
  } finally {
    database.close();
  }
}

function insertCopies(database: Database.Database, counts: readonly number[]): void {
  const state = readStateFileMetadata(database, database.name);
  let { hash } = state;
  database.function('add_hash', { safeIntegers: true }, (kind: RowKind, id: bigint, text: string) => {
    const taskId = String(id) as TaskId;
    const added = hashRow(kind, kind === 'execution' ? formatRunKey(taskId, 1) : taskId, text);
    hash = sumHashes(hash, added);
    return added;
  });
  const samples = database.prepare<[], bigint>('SELECT id FROM tasks ORDER BY id').pluck().safeIntegers().all();
  const columnsOf = database.prepare<[string], string>('SELECT name FROM pragma_table_info(?)').pluck();
  const total = counts.reduce((sum, count) => sum + count);
  let first = (samples[0] ?? 0n) - BigInt(total);
  for (const [at, count] of counts.entries()) {
    for (const [table, id] of Object.entries(ID_COLUMNS)) {
      const columns = columnsOf
        .all(table)
        .map((name) => (name === id ? 'copy' : (CHANGED_COLUMNS[`${table}.${name}`] ?? name)));
      database
        .prepare(
          `WITH RECURSIVE copies(copy) AS (SELECT @first UNION ALL SELECT copy + 1 FROM copies LIMIT @count),
           sample AS MATERIALIZED (SELECT * FROM ${table} WHERE ${id} = @sample)
           INSERT INTO ${table} SELECT ${columns.join()} FROM sample CROSS JOIN copies`,
        )
        .run({ first, count, sample: samples[at] });
    }
    first += BigInt(count);
  }
  const tasks = { ...state.counts.tasks, completed: state.counts.tasks.completed + total };
  writeStateFileMetadata(database, { ...state, hash, counts: { tasks, executions: state.counts.executions + total } });
}
