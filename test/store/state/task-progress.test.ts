import assert from 'node:assert/strict';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { readTaskProgress } from '../../../src/store/state/queries/task-progress.ts';
import { hashRow } from '../../../src/store/state/rows/entity-hash.ts';
import { encodeNamespaceAsTag } from '../../../src/store/state/rows/row-columns.ts';

test('the progress of tasks is read within a scope, without the table that has their payloads', async () => {
  const database = new Database(':memory:');
  database.exec('CREATE TABLE tasks (id INTEGER PRIMARY KEY, status, hash); CREATE TABLE tags (tag, task_id)');
  const ids = ['132407466439737344', '132407466439737345', '3'];
  for (const [runCount, id] of ids.slice(0, 2).entries()) {
    const status = JSON.stringify({ runCount });
    database.prepare('INSERT INTO tasks VALUES (?, ?, ?)').run(BigInt(id), status, hashRow('task', id, status));
    database.prepare('INSERT INTO tags VALUES (?, ?)').run([encodeNamespaceAsTag('shop'), 'a'][runCount], BigInt(id));
  }
  const select = readTaskProgress.prepare(database);
  const tasks = new Map();
  const context = { overlay: { tasks }, request: async (request, merge) => merge(select(...request)) };
  const read = async (scope) => (await readTaskProgress.read(context, ids, scope)).map((task) => task?.runCount);
  assert.deepEqual(await read({}), [0, 1, undefined]);
  assert.deepEqual(await read({ namespace: 'shop' }), [0, undefined, undefined]);
  assert.deepEqual(await read({ within: ['a', 'b'] }), [undefined, 1, undefined]);

  tasks.set(ids[0], undefined).set(ids[2], { runCount: 2, definition: { tags: [] } });
  assert.deepEqual(await read({}), [undefined, 1, 2]);
  assert.deepEqual(await read({ within: ['a'] }), [undefined, 1, undefined]);
  database.close();
});
