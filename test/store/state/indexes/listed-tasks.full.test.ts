import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LISTED_TASKS, ListedTaskIndex, RECURRING_TASKS } from '../../../../src/store/state/indexes/listed-tasks.ts';
import { openStateFile } from '../../../../src/store/state/projection-file.ts';
import { INDEX_BACKFILL_STEP_ROWS } from '../../../../src/store/state/projection-limits.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { SCHEDULE_QUERIES } from '../../../../src/store/state/queries/schedules.ts';
import { createTaskSearch } from '../../../../src/store/state/queries/tasks.ts';
import { createTaskPredicate, type TaskFilter } from '../../../../src/store/state/task-filter.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { draft, Scenario, START_MS, STORED_MINUTELY } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const ONCE = new Date(START_MS + 60_000).toISOString();
const task = (name, url, schedule = ONCE) => ({ name, schedule, callback: { ...draft().callback, url } });
const JOB = task('app:send', 'xcron://app/send');
const OTHERS = [
  task('app:send', 'xcron://app/send', '@hourly'),
  task('app:send', 'https://example.com/send'),
  task('app:Send', 'xcron://app/send'),
  task(null, 'xcron://app/send'),
];
const LISTED = { excludesOneTimeJobs: true };
const RECURRING = { isRecurring: true };

async function createStore(t: TestContext, jobs: number, others = OTHERS) {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const path = groupPaths(directory).state;
  const given = new Scenario();
  const ids = [...others, ...Array(jobs).fill(JOB), ...others].map((fields) => given.create(fields).taskId);
  async function write(): Promise<void> {
    const projection = await openManualFlushProjection(directory);
    for (let at = projection.appliedIndex; at < given.entries.length; at += 1)
      await applyToProjection(projection, at + 1, given.entries[at]);
    await projection.close();
  }
  function withFile(use) {
    const database = openStateFile(path);
    try {
      return use(database);
    } finally {
      database.close();
    }
  }
  /** Compares a search of the file with the tasks in memory, and returns the number of its steps. */
  const check = (filter: TaskFilter, rowsMax = 100): number =>
    withFile((database) => {
      const search = createTaskSearch(database, 'task', rowsMax);
      const pages = [search(null, 100, filter)];
      while (pages.at(-1).through !== null) pages.push(search(pages.at(-1).through, 100, filter));
      const expected = [...given.state.tasks.values()].filter(createTaskPredicate(filter)).map(({ taskId }) => taskId);
      assert.deepEqual(
        pages.flatMap(({ rows }) => rows.map(([taskId]) => taskId)),
        expected,
        JSON.stringify(filter),
      );
      return pages.length;
    });
  function update(taskId, changes): void {
    given.taskId = taskId;
    given.when({ type: 'UpdateTask', version: null, changes });
  }
  await write();
  return { path, given, ids, write, withFile, check, update };
}

test('the list follows tasks that become or cease to be one-time jobs, with every other filter', async (t) => {
  const { given, ids, write, check, update, withFile } = await createStore(t, 5);
  update(ids[0], { schedule: ONCE });
  update(ids[4], { schedule: '@daily', tags: ['ops'] });
  update(ids[5], { name: 'renamed' });
  given.taskId = ids[1];
  given.when({ type: 'CancelTask', version: null });
  given.apply({
    requires: [{ type: 'task-finished', taskId: ids[1] }],
    events: [{ type: 'TaskRemoved', taskId: ids[1], runs: [] }],
    by: 'test',
  });
  await write();
  const stored = withFile((file) => file.prepare('SELECT CAST(id AS TEXT) FROM listed_tasks').pluck().all());
  assert.deepEqual(stored, [...ids.slice(2, 6), ...ids.slice(-4)]);
  const byJob = [{ app: 'app' }, { app: 'pp' }, { job: '-' }, { job: 'send', name: 'x' }, { app: 'app', job: 'send' }];
  for (const filter of [{}, { tag: 'ops' }, { name: 'SEND' }, { state: 'scheduled' }, ...byJob])
    for (const rowsMax of [2, 100]) {
      check(filter, rowsMax);
      for (const kind of [LISTED, RECURRING, { isRecurring: false }, { ...LISTED, isRecurring: false }])
        check({ ...filter, ...kind }, rowsMax);
    }
});

for (const [table, filter] of [
  [LISTED_TASKS, LISTED],
  [RECURRING_TASKS, RECURRING],
] as const)
  for (const [state, sql] of Object.entries({
    missing: `DROP TABLE ${table.name}; DELETE FROM meta WHERE name = '${table.marker}'`,
    outdated: `UPDATE ${table.name} SET id = -id; UPDATE meta SET value = '1' WHERE name = '${table.marker}'`,
  }))
    test(`${table.name} that an older xcron left ${state} is filled after the start, and lists stay correct`, async (t) => {
      const { path, ids, write, withFile, check, update } = await createStore(t, INDEX_BACKFILL_STEP_ROWS);
      withFile((file) => file.exec(sql));
      assert.ok(verifyStateFile(path).isIntact);
      assert.equal(
        withFile((file) => new ListedTaskIndex(file, table).isComplete),
        false,
      );
      assert.ok(check(filter) > 1);
      withFile((file) => {
        const scan = SCHEDULE_QUERIES.nextSchedules.prepare(file);
        const pages = [scan(null, 5, {})];
        while (pages.at(-1).through !== null) pages.push(scan(pages.at(-1).through, 5, {}));
        assert.deepEqual(
          pages.flatMap(({ rows }) => rows.map(({ taskId }) => taskId)),
          [ids[0], ids.at(-4)],
        );
      });
      // The interrupted backfill starts again. Its last step follows the commit at the latest.
      for (const at of [0, -4]) update(ids.at(at), { schedule: ONCE });
      for (const at of [4, -5]) update(ids.at(at), { schedule: '@daily' });
      await write();
      assert.equal(check(filter), 1);
      assert.ok(verifyStateFile(path).isIntact);
    });

test('verification detects a missing and an extra row', async (t) => {
  const { path, withFile } = await createStore(t, 1);
  withFile((file) => file.exec('DELETE FROM listed_tasks'));
  assert.equal(verifyStateFile(path).corruptRows, 2 * OTHERS.length);
  withFile((file) => file.exec('INSERT INTO listed_tasks SELECT id FROM tasks'));
  assert.equal(verifyStateFile(path).corruptRows, 1);
});

test('the backfill and the search agree with getJobType on which names are job types', async (t) => {
  const names = ['mail/send', 'a:b', '_send', '-', '', 'é', 'x'.repeat(65), 'x'.repeat(64), '0A.b_c-d'];
  const tasks = names.map((name) => task(`app:${name}`, `xcron://app/${name}`));
  const { path, write, withFile, check } = await createStore(t, 1, tasks);
  withFile((file) => file.exec(`DELETE FROM meta WHERE name = '${LISTED_TASKS.marker}'`));
  await write();
  assert.equal(verifyStateFile(path).corruptRows, 0);
  for (const filter of [LISTED, { app: 'app' }, { job: '-' }, { job: 'mail/send' }]) check(filter);
});

test('the file and the verification classify a job with an endpoint by its stored type', async (t) => {
  const { given, write, check, path } = await createStore(t, 1);
  const callback = { ...draft().callback, body: '{"job":"send"}' };
  // Entries before version 12 store no type.
  const stored = { name: JOB.name, schedule: STORED_MINUTELY, callback };
  const plain = given.replayCreation(11, given.nowMs + 60_000, stored).task;
  const job = given.create({ ...JOB, callback }).task;
  assert.deepEqual([plain, job].map(createTaskPredicate(LISTED)), [true, false]);
  await write();
  for (const filter of [LISTED, { app: 'app', job: 'send' }, { job: '-' }]) check(filter);
  assert.ok(verifyStateFile(path).isIntact);
});

test('recurring_tasks follows the edits of an HTTP task, and is verified', async (t) => {
  const { path, ids, write, withFile, check, update } = await createStore(t, 1);
  for (const schedule of ['@daily', ONCE]) {
    update(ids[1], { schedule });
    await write();
    check(RECURRING);
    assert.ok(verifyStateFile(path).isIntact);
  }
  withFile((file) => file.exec('DELETE FROM recurring_tasks'));
  assert.equal(verifyStateFile(path).corruptRows, 2);
  withFile((file) => file.exec('INSERT INTO recurring_tasks SELECT id FROM tasks'));
  assert.equal(verifyStateFile(path).corruptRows, ids.length - 2);
});
