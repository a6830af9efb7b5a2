import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Projection } from '../../../../src/store/state/projection.ts';
import { QUERIES } from '../../../../src/store/state/queries/catalog.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { applyToProjection, replayEntries } from '../../../contract/projection.ts';
import { createReadOracle, type ProjectionReadMethods, queryEverything } from '../../../contract/projection-queries.ts';
import { querySummaries } from '../../../contract/projection-summaries.ts';
import { openMemoryProjection } from '../../../sim/memory/memory-projection.ts';
import { generateCases } from '../../projection-cases.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

/** These return a size in the file, or any superset of their matches, or have their own test. */
const INCOMPARABLE_QUERIES = [
  'findRunBatchEnd',
  'findTasksInScope',
  'measureTasks',
  'readUsedBytes',
  'scanReportTasks',
  'scanRunsByTask',
  'schedulesToAssess',
];
/** The steps of a task thus fall into one flush or into several. */
const ENTRIES_PER_FLUSH = 11;

describe('the queries for every kind of task in every condition', () => {
  const { given, cases } = generateCases();
  let directory: string;
  let projection: Projection;
  before(async () => {
    directory = temporaryDirectory();
    projection = await openManualFlushProjection(directory);
    for (const [at, content] of given.entries.entries()) {
      await applyToProjection(projection, at + 1, content);
      if (at % ENTRIES_PER_FLUSH === 0) await projection.flush();
    }
    await projection.flush();
  });
  after(async () => {
    await projection.close({ flush: false });
    removeDirectory(directory);
  });
  const distinct = (taskIds: readonly TaskId[], field: 'kind' | 'condition') =>
    [...new Set(taskIds.map((taskId) => cases.get(taskId)?.[field]))].sort();

  test('each query of the simulator returns the same as its SQL', async () => {
    const uncalled = new Set<string | symbol>(Object.keys(QUERIES));
    const oracle = new Proxy(createReadOracle(given.state), {
      get(target, name) {
        uncalled.delete(name);
        return Reflect.get(target, name);
      },
    });
    const query = async (reads: ProjectionReadMethods) => ({
      ...(await queryEverything(reads, given.state, [100])),
      ...(await querySummaries(reads, given.state)),
    });
    const actual = await query(projection);
    for (const [name, expected] of Object.entries(await query(oracle)))
      assert.deepEqual({ [name]: actual[name] }, { [name]: expected });
    for (const [name, rows] of Object.entries(actual))
      if (/^(summaries|missed) /.test(name)) assert.notDeepEqual(rows, [], `no case matches ${name}`);
    assert.deepEqual([...uncalled].sort(), INCOMPARABLE_QUERIES);
  });

  test('the simulator ends a batch of runs at the same task, and counts the same tasks for a quota', async () => {
    const memory = openMemoryProjection();
    await replayEntries(memory, given.entries);
    await memory.flush();
    for (const taskId of [null, ...[...cases.keys()].filter((_, at) => at % 20 === 0)])
      for (const runs of [1, 50])
        assert.equal(await memory.findRunBatchEnd(taskId, runs), await projection.findRunBatchEnd(taskId, runs));
    for (const namespace of ['mail', 'billing', 'unused']) {
      await projection.taskUsage.load(namespace);
      assert.equal(memory.taskUsage.get(namespace), projection.taskUsage.get(namespace));
    }
  });

  test('only finished one-time work without a key and without a failed or unknown run may be deleted early', async () => {
    const taskIds = (await projection.listFinishedJobs(null, cases.size)).map(({ taskId }) => taskId);
    assert.deepEqual(distinct(taskIds, 'kind'), ['HTTP task', 'job', 'job with a retention', 'notification']);
    assert.deepEqual(distinct(taskIds, 'condition'), [
      'cancelled',
      'cancelled while retrying',
      'failed, then discarded',
      'failed, then retried',
      'missed',
      'skipped',
      'stopped while retrying',
      'succeeded',
      'succeeded twice',
    ]);
  });

  test('a paused task does not count as blocked by its upstream task', async () => {
    assert.deepEqual(distinct(await projection.blockedTasks(cases.size), 'condition'), ['blocked']);
  });

  test('a success or a cancellation ends a missed deadline', async () => {
    const taskIds = await projection.missedDeadlines(cases.size);
    const schedules = taskIds.filter((taskId) => cases.get(taskId)?.kind === 'schedule');
    assert.deepEqual(distinct(schedules, 'condition'), ['overdue']);
  });
});
