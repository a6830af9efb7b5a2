import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { RunPruner } from '../../../../src/node/leader/retention/retention.ts';
import {
  PRUNE_SCAN_TASKS_MAX,
  RUNS_PER_RESPONSE_MAX,
  SEARCH_ROWS_MAX,
} from '../../../../src/store/state/projection-limits.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { responseOutcome, Scenario, START_MS } from '../../../tasks/scenario.ts';
import { copyFinishedTasks } from '../../copy-finished-tasks.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const DEFAULTS = { runs: 50, ageMs: null, nowMs: START_MS, leaps: undefined };

async function openProjectionOf(t: TestContext, given: Scenario) {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  for (const [at, content] of given.entries.entries()) await applyToProjection(projection, at + 1, content);
  return { projection, directory };
}

function succeed(given: Scenario, count: number): void {
  for (let run = 1; run <= count; run += 1) {
    given.after(60_000).claim();
    given.outcome(run, responseOutcome(200));
  }
}

test('only an age-based default scans all tasks, one page per batch', async (t) => {
  const given = new Scenario();
  for (let count = 0; count <= PRUNE_SCAN_TASKS_MAX; count += 1) given.create();
  succeed(given, 2);
  const { projection } = await openProjectionOf(t, given);
  assert.deepEqual(await projection.listPrunable(DEFAULTS, null, 100), { rows: [], through: null });
  const byCount = await projection.listPrunable({ ...DEFAULTS, runs: 1 }, null, 100);
  assert.deepEqual([byCount.rows.map(({ taskId }) => taskId), byCount.through], [[given.taskId], null]);
  const pruner = new RunPruner();
  const found = [];
  for (let batch = 0; batch < 4; batch += 1)
    found.push(
      (await pruner.nextBatch(projection, { ...DEFAULTS, runs: 1, ageMs: 60_000 })).tasks.map(({ taskId }) => taskId),
    );
  assert.deepEqual(found, [[], [given.taskId], [], [given.taskId]]);
});

test('the index of prunable tasks follows the retention setting, and omits tasks within their limit', async (t) => {
  for (const [runs, indexed] of [
    [null, 0],
    [40, 1],
    [200, 0],
  ] as const) {
    const given = new Scenario().create();
    succeed(given, 55);
    given.apply({ requires: [], events: [{ type: 'RetentionSet', changes: { runs } }], by: 'test' });
    const { projection, directory } = await openProjectionOf(t, given);
    await projection.close();
    const database = new Database(groupPaths(directory).state, { readonly: true });
    const cells = database.prepare("SELECT sum(ncell) FROM dbstat WHERE name = 'tasks_prunable'").pluck().get();
    database.close();
    assert.equal(cells, indexed, `with a limit of ${runs}`);
  }
});

test('a limit of 1,000 runs retains 1,000, and a lowered limit continues without a delay', async (t) => {
  const given = new Scenario().create();
  succeed(given, 1_010);
  const { projection } = await openProjectionOf(t, given);
  const summarize = async (runs: number) => {
    const { tasks, isFull } = await new RunPruner().nextBatch(projection, { ...DEFAULTS, runs });
    return [tasks[0]?.runs.length, isFull];
  };
  assert.deepEqual(await summarize(1_000), [10, false]);
  assert.deepEqual(await summarize(1), [RUNS_PER_RESPONSE_MAX, true]);
});

test('verification accepts an unnamed task whose only index row comes from its history or its calendar', async (t) => {
  const given = new Scenario().create({ name: null, history: { runs: 1 } });
  const { definition } = given.task;
  assert.ok(definition.schedule.kind === 'cron');
  const { history: _, ...plain } = definition;
  const schedule = { ...definition.schedule, within: { except: { timezone: 'UTC', days: [], calendars: ['bank'] } } };
  const { taskId, task } = given.create({ name: null });
  const update = { type: 'TaskUpdated', taskId, definition: { ...plain, schedule }, nextAtMs: task.nextAtMs } as const;
  given.apply({ requires: [], events: [update], by: 'test' });
  const { projection, directory } = await openProjectionOf(t, given);
  await projection.flush();
  await projection.close();
  assert.deepEqual(verifyStateFile(groupPaths(directory).state).examples, []);
});

test('a large state applies a new run limit page by page, and rebuilds its index when it is next opened', async (t) => {
  const given = new Scenario().create({ schedule: 'in 60 seconds' });
  succeed(given, 1);
  succeed(given.create(), 3);
  const { projection: small, directory } = await openProjectionOf(t, given);
  await small.close();
  copyFinishedTasks(groupPaths(directory).state, [SEARCH_ROWS_MAX]);
  given.apply({ requires: [], events: [{ type: 'RetentionSet', changes: { runs: 1 } }], by: 'test' });
  async function listBatches() {
    const projection = await openManualFlushProjection(directory);
    if (projection.appliedIndex < given.entries.length)
      await applyToProjection(projection, given.entries.length, given.entries.at(-1));
    const pruner = new RunPruner();
    const next = async () => (await pruner.nextBatch(projection, { ...DEFAULTS, runs: 1 })).tasks[0]?.runs;
    const batches = [await next(), await next()];
    await projection.close();
    return batches;
  }
  const surplus = [1, 2];
  assert.deepEqual(await listBatches(), [undefined, surplus]);
  assert.deepEqual(await listBatches(), [surplus, surplus]);
});

test('the first runs of a task include those that are not flushed yet', async (t) => {
  const given = new Scenario().create();
  succeed(given, 2);
  const { taskId } = given;
  succeed(given.create(), 1);
  const { projection } = await openProjectionOf(t, given);
  assert.deepEqual(await projection.listFirstRuns([taskId]), [{ taskId, runs: [1, 2], complete: true }]);
});

test('a run that an earlier pruning skipped is pruned before newer runs', async (t) => {
  const given = new Scenario().create();
  succeed(given, 4);
  const pruned = { type: 'HistoryPruned', taskId: given.taskId, runs: [2], throughRun: 2 } as const;
  given.apply({ requires: [], events: [pruned], by: 'test' });
  const { projection } = await openProjectionOf(t, given);
  const { rows } = await projection.listPrunable({ ...DEFAULTS, runs: 2 }, null, 100);
  assert.deepEqual(rows[0]?.runs, [1]);
});

test('a run that changes while the list is read is not listed for pruning', async (t) => {
  const given = new Scenario().create();
  succeed(given, 4);
  const { projection } = await openProjectionOf(t, given);
  await projection.flush();
  const pruned = { type: 'HistoryPruned', taskId: given.taskId, runs: [1], throughRun: 1 } as const;
  given.apply({ requires: [], events: [pruned], by: 'test' });
  const listing = projection.listPrunable({ ...DEFAULTS, runs: 2 }, null, 100);
  await applyToProjection(projection, given.entries.length, given.entries.at(-1));
  assert.deepEqual((await listing).rows[0]?.runs, [2]);
});

test('a task that is removed while the list is read is not listed for pruning, unlike one that changes', async (t) => {
  for (const isRemoved of [true, false]) {
    const given = new Scenario().create();
    const { taskId } = given;
    succeed(given, 4);
    const { projection } = await openProjectionOf(t, given);
    await projection.flush();
    // The event names no runs, because removed runs alone would keep the task off the list.
    if (isRemoved) given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId, runs: [] }], by: 'test' });
    else assert.ok(given.after(60_000).claim());
    const listing = projection.listPrunable({ ...DEFAULTS, runs: 2 }, null, 100);
    await applyToProjection(projection, given.entries.length, given.entries.at(-1) ?? assert.fail());
    assert.deepEqual((await listing).rows, isRemoved ? [] : [{ taskId, throughRun: 2, runs: [1, 2] }]);
  }
});
