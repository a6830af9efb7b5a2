import assert from 'node:assert/strict';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { ExecutionIndex } from '../../../../src/store/state/indexes/execution-index.ts';
import {
  FAILED_TASKS,
  LISTED_TASKS,
  ListedTaskIndex,
  RECURRING_TASKS,
} from '../../../../src/store/state/indexes/listed-tasks.ts';
import { openStateFile } from '../../../../src/store/state/projection-file.ts';
import { prepareQueries } from '../../../../src/store/state/queries/catalog.ts';
import { defineList, FROM_EXECUTIONS, RUN_KEYS } from '../../../../src/store/state/queries/keyset.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

test('a filtered list pages through ties and 63-bit ids in the order of its comparator', (t) => {
  const database = new Database(':memory:');
  t.after(() => database.close());
  database.exec('CREATE TABLE runs (at INTEGER, task_id INTEGER, run INTEGER)');
  const taskIds = ['9', '10', '9223372036854775805', '9223372036854775806'];
  const all = [-1, 0, 5].flatMap((atMs) =>
    taskIds.flatMap((taskId) => [1, 2, 3].map((run) => ({ atMs, taskId, run }))),
  );
  for (const row of all) database.prepare('INSERT INTO runs VALUES (@atMs, @taskId, @run)').run(row);
  const matching = all.filter(({ run }) => run !== 2);

  for (const [order, expected] of [
    [{}, matching],
    [{ descending: true }, matching.toReversed()],
  ] as const) {
    const keys = { atMs: 'at', ...RUN_KEYS };
    const list = defineList({
      ...order,
      from: 'runs',
      where: 'run < @except OR run > @except',
      keys,
      source: FROM_EXECUTIONS,
      rowsOf: () => [],
    });
    assert.deepEqual(expected.toReversed().sort(list.compare), expected);
    const scan = list.prepare(database);
    for (const limit of [1, 3, 100]) {
      for (const [at, after] of [null, ...expected].entries()) {
        const page = { rows: expected.slice(at, at + limit), through: expected[at + limit - 1] ?? null };
        assert.deepEqual(scan(after, limit, { except: 2 }), page);
      }
    }
  }
});

test('every keyset statement of the catalog searches an index, without a full scan or a sort', (t) => {
  const directory = temporaryDirectory();
  const database = openStateFile(groupPaths(directory).state);
  t.after(() => {
    database.close();
    removeDirectory(directory);
  });
  assert.ok(new ExecutionIndex(database).isComplete);
  for (const table of [LISTED_TASKS, RECURRING_TASKS, FAILED_TASKS]) new ListedTaskIndex(database, table);
  const prepare = t.mock.method(database, 'prepare');
  prepareQueries(database);
  const paged = prepare.mock.calls.map((call) => call.arguments[0]).filter((sql) => /[<>] \?.*ORDER BY/s.test(sql));
  assert.ok(paged.length >= 30);
  for (const sql of paged) {
    const unnamed = sql.replaceAll(/@\w+/g, '?');
    const plan = database.prepare(`EXPLAIN QUERY PLAN ${unnamed}`).all([...unnamed.matchAll(/\?/g)].fill(1));
    // A subquery's row is a heading. Its table accesses have their own rows (sqlite.org/eqp.html, "Subqueries").
    for (const { detail } of plan) assert.match(detail, /^(SEARCH|CORRELATED SCALAR SUBQUERY) /, sql);
  }
});
