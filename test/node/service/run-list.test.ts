import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listAllRuns } from '../../../src/node/service/reads/run-list.ts';
import { openStateFile } from '../../../src/store/state/projection-file.ts';
import { EXECUTION_SCAN_ROWS_MAX, SEARCH_ROWS_MAX } from '../../../src/store/state/projection-limits.ts';
import { scanRunsByTask } from '../../../src/store/state/queries/runs-by-task.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { createReadOracle } from '../../contract/projection-queries.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';
import { draft, Scenario } from '../../tasks/scenario.ts';
import { startPolledCluster } from './polled-cluster.ts';

test('a rare job type, tag, namespace or target gets full pages although the scan by due time does not reach it', async (t) => {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  const given = new Scenario();
  for (let at = 0; at < 300; at += 1) {
    const job = ['send', 'send-all', 'Send'][at % 3];
    const callback = { ...draft().callback, url: `xcron://app/${job}` };
    given.create({
      name: `app:${job}`,
      callback,
      tags: [`t${at % 5}`, at % 2 ? 'odd' : 'even'],
      ...(at % 2 === 0 ? { namespace: 'a' } : {}),
    });
    given.when({ type: 'RunTask', version: null });
  }
  for (const [at, entry] of given.entries.entries()) await applyToProjection(projection, at + 1, entry);
  const { nowMs } = given;
  const start = { scheduledAtMs: nowMs + 1, taskId: '1', run: 0 };
  t.mock.method(projection, 'scanExecutions', async ({ below }) => ({ rows: [], through: below ?? start }));
  const context = { projection, clock: { nowMs: () => nowMs }, throttle: (read) => read() };
  const toIds = (rows) => rows.map(({ execution }) => execution.executionId);
  for (const filter of [
    { app: 'app', job: 'send' },
    { job: 'send', states: ['waiting'], tag: 't1' },
    { namespace: 'a' },
    { tag: 't1' },
    { scope: { namespace: 'a' } },
    { scope: { within: ['t0', 't2', 'odd'] } },
    { scope: { within: ['t0', 't2'] }, tag: 'odd' },
    { target: 'xcron://app' },
    { target: 'xcron://app.a/send' },
    { name: 'ALL', scope: { namespace: 'a' } },
    { app: 'app', scope: { within: ['t0', 't2'] }, target: 'xcron://app.a' },
  ]) {
    const expected = await createReadOracle(given.state).scanExecutions({ filter, below: null, limit: 300, nowMs });
    assert.ok(expected.rows.length >= 20);
    let after = null;
    for (let at = 0; at < expected.rows.length; at += 10) {
      const page = await listAllRuns({ filter, after, limit: 10 }, context);
      assert.deepEqual(toIds(page.rows), toIds(expected.rows.slice(at, at + 10)));
      after = page.through;
    }
    assert.equal(after, null);
  }
});

test('the steps of a search by name return every run once, also if they end within a task', (t) => {
  const directory = temporaryDirectory();
  const database = openStateFile(groupPaths(directory).state);
  t.after(() => {
    database.close();
    removeDirectory(directory);
  });
  // The first window of names ends among the matching tasks.
  database.exec(`
    WITH RECURSIVE ids (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < ${SEARCH_ROWS_MAX + 10})
    INSERT INTO names SELECT id, iif(id <= 20, 'app:rare', 'app:common') FROM ids;
    INSERT INTO executions (task_id, run, state, hash, document)
    SELECT task.task_id, run.task_id, 'succeeded', 0, '[5]' FROM names AS task, names AS run
    WHERE task.task_id <= 30 AND run.task_id <= iif(task.task_id = 3, ${EXECUTION_SCAN_ROWS_MAX + 1}, 1)`);
  const scan = scanRunsByTask.prepare(database);
  const pages = [scan({ name: 'rare' }, null)];
  while (pages.at(-1).through !== null) pages.push(scan({ name: 'rare' }, pages.at(-1).through));
  const runs = pages.flatMap(({ rows }) => rows.map(({ taskId, run }) => `${taskId}/${run}`));
  const total = EXECUTION_SCAN_ROWS_MAX + 20;
  assert.deepEqual([pages.length, runs.length, new Set(runs).size], [3, total, total]);
});

test('lists select jobs by type, and show the key and the payload that each run has received', async (t) => {
  const { request, take, poll, toResult, create } = await startPolledCluster(t, ['n1']);
  const enqueue = (job) => request('POST', '/v1/jobs', { json: { jobs: [{ app: 'mail', job: 'send', ...job }] } });
  const list = async (path) => (await request('GET', `/v1/${path}`)).json.items;
  await enqueue({ key: 'a:b', data: { n: 1 } });
  const first = await take();
  await enqueue({ key: 'a:b', data: { n: 2 }, delay: '1h' });
  await poll({ results: [toResult(first)] });
  await enqueue({ job: 'send-all', data: 'x'.repeat(300), options: { retry: { attempts: 1 } } });
  await poll({ results: [toResult(await take(), 500)] });
  const scheduleId = await create({ name: 'mail:send', schedule: '@daily' });

  const listJobs = async (path) => (await list(path)).map(({ job }) => job);
  const short = { app: 'mail', name: 'send', key: 'a:b', payload: '{"n":1}', payload_truncated: false };
  const long = { app: 'mail', name: 'send-all', key: null, payload: `"${'x'.repeat(199)}`, payload_truncated: true };
  assert.deepEqual(await listJobs('executions?app=mail&job=send'), [short]);
  assert.deepEqual(await listJobs('executions?name=SEND'), [long, short]);
  assert.deepEqual(await listJobs('dead-letters/groups?app=mail'), [long]);
  for (const path of ['executions?app=ail', 'dead-letters/groups?app=ail', 'namespaces/other/executions?app=mail'])
    assert.deepEqual(await list(path), [], path);

  assert.equal((await list('tasks')).length, 3);
  assert.equal((await list('tasks?app=mail&job=send')).length, 2);
  assert.deepEqual(
    (await list('tasks?one_time_jobs=false')).map(({ id }) => id),
    [scheduleId],
  );
  await request('POST', '/v1/tasks/bulk/pause', { json: { filter: { one_time_jobs: false } } });
  assert.deepEqual(
    (await list('tasks?state=paused')).map(({ id }) => id),
    [scheduleId],
  );
});
