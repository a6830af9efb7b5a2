import assert from 'node:assert/strict';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { TASK_SUMMARIES_MARKER, TaskSummaryTable } from '../../../../src/store/state/indexes/task-summaries.ts';
import { INDEX_BACKFILL_STEP_CHARS, INDEX_BACKFILL_STEP_ROWS } from '../../../../src/store/state/projection-limits.ts';

for (const [limit, rows, chars] of [
  ['rows', INDEX_BACKFILL_STEP_ROWS + 1, 1],
  ['characters', 2, INDEX_BACKFILL_STEP_CHARS],
] as const)
  test(`a backfill step is limited in ${limit}, and only the last step marks the summaries as complete`, (t) => {
    const database = new Database(':memory:');
    t.after(() => database.close());
    database.exec(`CREATE TABLE meta (name TEXT PRIMARY KEY, value TEXT);
      INSERT INTO meta VALUES ('applied_index', '7');
      CREATE TABLE definitions (id INTEGER PRIMARY KEY, definition TEXT, hash INTEGER)`);
    const insert = database.prepare('INSERT INTO definitions VALUES (?, ?, 0)');
    for (let id = 1; id <= rows; id += 1) insert.run(id, 'x'.repeat(chars));
    const marker = database.prepare('SELECT value FROM meta WHERE name = ?').pluck().bind(TASK_SUMMARIES_MARKER);
    const table = new TaskSummaryTable(database);
    assert.deepEqual([table.isComplete, marker.get()], [false, undefined]);
    table.continueBackfill();
    assert.deepEqual([table.isComplete, marker.get()], [true, '7']);
  });
