import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { FAILED_TASKS, ListedTaskIndex } from '../../../../src/store/state/indexes/listed-tasks.ts';
import { openStateFile } from '../../../../src/store/state/projection-file.ts';
import { EXECUTION_QUERIES } from '../../../../src/store/state/queries/executions.ts';
import { COUNT_QUERIES, countUnfinishedTasks } from '../../../../src/store/state/queries/task-counts.ts';
import { selectIds } from '../../../../src/store/state/queries/task-indexes.ts';
import { createTaskSearch } from '../../../../src/store/state/queries/tasks.ts';
import type { TaskFilter } from '../../../../src/store/state/task-filter.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { draft, responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { copyFinishedTasks } from '../../copy-finished-tasks.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const HISTORY = 5_100;
const callback = { ...draft().callback, url: 'xcron://shop/mail' };
const JOB = { name: 'shop:mail', namespace: 'eu', tags: ['a', 'b'], schedule: 'in 5 seconds', callback };

async function createHistory(t: TestContext) {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const given = new Scenario();
  const [, failed, retried] = [204, 404, 404].map((status) => {
    given.create(JOB).after(5_000).claim();
    given.outcome(1, responseOutcome(status));
    return given.taskId;
  });
  given.create(JOB).when({ type: 'CancelTask', version: null });
  const unfinished = [given.create(JOB).taskId, given.create(JOB).taskId];
  given.when({ type: 'PauseTask', version: null });
  unfinished.push(given.create({ ...JOB, tags: ['rare'] }).taskId);
  async function write(): Promise<void> {
    const projection = await openManualFlushProjection(directory);
    for (let at = projection.appliedIndex; at < given.entries.length; at += 1)
      await applyToProjection(projection, at + 1, given.entries[at]);
    await projection.close();
  }
  await write();
  given.taskId = retried;
  assert.equal(given.when({ type: 'RetryRun', run: 1, version: null }), null);
  given.claimAttempt(1);
  given.outcome(1, responseOutcome(204));
  await write();
  copyFinishedTasks(groupPaths(directory).state, [HISTORY]);
  return { directory, failed, unfinished };
}

test('queued and failed work is found in one step beside a long history', async (t) => {
  const { directory, failed, unfinished } = await createHistory(t);
  const file = openStateFile(groupPaths(directory).state);
  t.after(() => file.close());
  function check(filter: TaskFilter, expected, rowsMax = 10): void {
    for (const newestFirst of [false, true]) {
      const { rows, through } = createTaskSearch(file, 'summary', rowsMax)(null, 100, { ...filter, newestFirst });
      const ids = newestFirst ? expected.toReversed() : expected;
      assert.deepEqual([rows.map(([id]) => id), through], [ids, null], JSON.stringify(filter));
    }
  }
  for (const filter of [{}, { namespace: 'eu' }, { app: 'shop', job: 'mail' }, { within: ['a', 'rare'] }]) {
    check({ ...filter, excludesFinished: true }, unfinished);
    check({ ...filter, state: 'paused' }, [unfinished[1]]);
    check({ ...filter, state: 'completed', needsOnly: 'failed' }, [failed]);
    check({ ...filter, needsOnly: 'unresolved' }, [failed, ...unfinished]);
  }
  check({ tag: 'rare', excludesFinished: true }, [unfinished[2]], 2);
  assert.deepEqual(countUnfinishedTasks.prepare(file)('eu', null, 10), { rows: unfinished, through: null });
  const query = { filter: { states: ['failed'] }, below: null, limit: 10, nowMs: Number.MAX_SAFE_INTEGER };
  const runs = EXECUTION_QUERIES.scanExecutions.prepare(file)(query, []);
  assert.deepEqual([runs.rows.map(([id]) => id), runs.through], [[failed], null]);

  await t.test('no step sorts an index, or counts beyond its range', () => {
    const explain = (sql: string): string => {
      const parameters = Object.fromEntries([...sql.matchAll(/@(\w+)/g)].map(([, name]) => [name, 1]));
      return JSON.stringify(file.prepare(`EXPLAIN QUERY PLAN ${sql}`).all(parameters));
    };
    for (const newestFirst of [false, true])
      assert.doesNotMatch(explain(`SELECT id FROM (${selectIds('unresolved', newestFirst)} LIMIT 5)`), /TEMP B-TREE/);
    const { mock } = t.mock.method(file, 'prepare');
    COUNT_QUERIES.countTasks.prepare(file);
    const counts = mock.calls.map((call) => call.arguments[0]).filter((sql) => sql.includes('@through'));
    assert.equal(counts.length, 4);
    for (const sql of counts) assert.match(explain(sql), /id>\? AND \w+<\?/);
  });

  await t.test('a backfill finds a failed job without its dead letter, and so does a list during it', () => {
    file.exec(`UPDATE meta SET value = '1' WHERE name = '${FAILED_TASKS.marker}'; DELETE FROM failed_tasks;
      DELETE FROM executions WHERE state = 'failed'`);
    check({ state: 'completed', skipsSucceeded: true, needsOnly: 'failed' }, [failed], 2 * HISTORY);
    for (const index = new ListedTaskIndex(file, FAILED_TASKS); !index.isComplete;) index.continueBackfill();
    check({ needsOnly: 'failed' }, [failed]);
  });
});

test('scans of the history let other reads pass, and stop when they are aborted', async (t) => {
  const projection = await openManualFlushProjection((await createHistory(t)).directory);
  try {
    for (const scope of [{}, { namespace: 'eu' }, { within: ['a', 'b', 'rare'] }]) {
      const { kinds } = await projection.countTasks(scope);
      assert.deepEqual(kinds.one_time_job, { total: HISTORY + 7, paused: 1, cancelled: 1 });
    }
    const controller = new AbortController();
    const counted = projection.countTasks({ within: ['a', 'b'] }, controller.signal);
    await projection.listNamespaces(1);
    controller.abort();
    await assert.rejects(counted, { name: 'AbortError' });

    const betweenSteps = t.mock.fn(async () => {});
    await projection.listTasks({ search: 'absent' }, null, 1, undefined, betweenSteps);
    assert.equal(betweenSteps.mock.callCount(), 2);

    const counter = await projection.countJobs();
    await projection.openClaims(null, 1);
    const [counts] = counter.namespaces.get('eu').types.values();
    assert.deepEqual([counts.scheduled, counts.paused, counts.completed < HISTORY], [2, 1, true]);
    await counter.scan;
    assert.equal(counts.completed, HISTORY + 3);
  } finally {
    await projection.close();
  }
});
