import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HEALTH_CANDIDATES_MAX } from '../../../src/node/service/limits.ts';
import { TaskHealthReader } from '../../../src/node/service/reads/task-health.ts';
import { TASK_READS } from '../../../src/node/service/reads/task-reads.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { createReadOracle } from '../../contract/projection-queries.ts';
import { draft, Scenario, START_MS } from '../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../projection-directory.ts';

test('the queries for schedules respect scopes, and other tasks do not displace unhealthy schedules', async (t) => {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  const given = new Scenario();
  const schedule = new Date(START_MS + 1_000).toISOString();
  const job = { name: 'app:send', callback: { ...draft().callback, url: 'xcron://app/send' } };
  for (let at = 0; at < 30; at += 1) {
    const kind = [{ schedule }, { schedule, ...job }, { schedule: `${59 - at} * * * *` }][at % 3];
    given.create({ ...kind, tags: [`t${at % 5}`], ...(at % 2 === 0 ? { namespace: 'a' } : {}) });
    if (at < 3) given.when({ type: 'PauseTask', version: null });
  }
  for (const [at, entry] of given.entries.entries()) await applyToProjection(projection, at + 1, entry);
  const oracle = createReadOracle(given.state);
  for (const scope of [{}, { namespace: 'a' }, { within: ['t0', 't2'] }, { namespace: 'a', within: ['t1'] }]) {
    assert.deepEqual(await projection.countTasks(scope), await oracle.countTasks(scope));
    assert.deepEqual(await projection.nextSchedules(scope, null, 3), await oracle.nextSchedules(scope, null, 3));
  }

  const nowMs = START_MS + 7_200_000;
  const [oneTime] = await projection.scanDue(null, nowMs, 1);
  // The one-time tasks are due sooner, but do not use up the scan of a page.
  const readPage = (after) =>
    TASK_READS.soonestTasks.query({ filter: { isRecurring: true }, after, limit: 5 }, { projection });
  const first = await readPage(oneTime);
  const second = await readPage(first.through);
  assert.deepEqual(
    [...first.rows, ...second.rows].map(({ position }) => position),
    await oracle.nextSchedules({}, null, 10),
  );
  assert.deepEqual([second.rows.length, second.through], [4, null]);

  t.mock.method(projection, 'scanDue', async () => Array(HEALTH_CANDIDATES_MAX).fill(oneTime));
  const reader = new TaskHealthReader({
    projection,
    clock: { nowMs: () => nowMs, monotonicMs: () => 0 },
    queues: { sample: async () => [], findSilent: async () => new Map() },
    readOutages: async () => [],
  });
  const problem = { state: 'blocked', sinceMs: START_MS, cause: { kind: 'queued' } };
  t.mock.method(reader, 'assess', async (tasks) =>
    tasks.map(() => ({ state: 'blocked', problems: [problem], queued: 1 })),
  );
  const { kinds, truncatedKinds } = await reader.summarize({});
  assert.deepEqual([kinds.schedule.blocked, truncatedKinds.schedule, truncatedKinds.one_time_job], [9, false, true]);
  const { rows } = await reader.list({ state: 'blocked', filter: { isRecurring: true }, after: null, limit: 50 });
  assert.equal(rows.length, 9);
});

test('namespaces share the limit of schedules to assess, so that a flood in one hides no other', async (t) => {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  const given = new Scenario();
  for (let at = 0; at < 20; at += 1) given.create({ schedule: '* * * * *', namespace: 'search' });
  given.create({ schedule: '@hourly', namespace: 'billing' });
  given.create({ schedule: '@hourly' });
  for (const [at, entry] of given.entries.entries()) await applyToProjection(projection, at + 1, entry);
  const ids = await projection.schedulesToAssess(START_MS + 7_200_000, 5);
  const tasks = await Promise.all(ids.map((taskId) => projection.readTaskSummary(taskId)));
  const namespaces = tasks.map(({ definition }) => definition.namespace ?? '');
  assert.deepEqual(namespaces.sort(), ['', 'billing', 'search', 'search', 'search']);
});
