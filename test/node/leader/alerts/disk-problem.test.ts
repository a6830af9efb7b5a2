import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkDisk, checkHistory } from '../../../../src/node/leader/alerts/disk-problem.ts';
import { createHistoryEstimator } from '../../../../src/node/leader/retention/history-size.ts';
import { listSampleGaps } from '../../../../src/store/state/queries/retention.ts';
import { createDisk } from '../../../support/disk-status.ts';

/** A state of 250 MB, with tasks of 20 KB. */
const createSource = ({
  scheduled = 3,
  completed = 12_345,
  deletable = completed,
  executions = completed,
  deadLetters = 0,
  retention = {},
  targetBytes = retention.size?.bytes ?? Number.POSITIVE_INFINITY,
}) => ({
  meta: () => ({ retention, shortenedHistory: { throughMs: 0, untilMs: 1e9 } }),
  disks: {
    getTargetBytes: () => targetBytes,
    estimateHistory: async () => ({ bytes: deletable * 20_000, tasks: deletable }),
  },
  projection: {
    counts: { tasks: { scheduled, paused: 0, completed, cancelled: 0 }, executions },
    readUsedBytes: async () => 2.5e8,
    deadLettersBefore: async () => Array.from({ length: deadLetters }),
  },
});
const describeDisk = async (content = {}, sizes: object = { state: 250 }) =>
  (await checkDisk('n1', createDisk(sizes), false, createSource(content))).text;
const limitOf = (kind: string, bytes: number) => ({ retention: { size: { kind, bytes } } });

test('the warning says what takes the space, and names a size that the disk can hold', async () => {
  assert.match(
    await describeDisk(),
    /63% full \(state 250 MB, snapshot and log 380 MB, other files 0 MB\).*state to 260 MB.*no size limit.*--size auto"$/,
  );
  assert.match(await describeDisk(limitOf('fixed', 1e10)), /The size limit is 10GB.*--size auto"$/);
  assert.match(await describeDisk(limitOf('auto', 1.66e8)), /being deleted/);
  assert.match(await describeDisk(limitOf('fixed', 2.4e8)), /--size auto"$/);
  assert.match(await describeDisk({}, { state: 250, other: 365 }), /in the runbook, with --size 10MB$/);
  const crowded = { total: 3_000, state: 250, other: 2_170, lent: 2_170 };
  assert.match(await describeDisk(limitOf('auto', 5e8), crowded), /Delete old backups or other files.*--size 70MB"$/);
  assert.match(
    await describeDisk({}, { state: 5, other: 800 }),
    /no room for new one-time work.*Delete old backups or other[^"]*$/,
  );
  assert.match(await describeDisk({}, { state: 700, used: 5 }), /xcron store defrag/);
});

test('the warning names only the settings that would delete something', async () => {
  const listSettings = async (content: object) => (await describeDisk(content)).match(/--[a-z-]+/g);
  assert.match(await describeDisk({ deletable: 0 }), /12000 finished tasks, such as keyed reminders.*protected for 7d/);
  assert.equal(await listSettings({ deletable: 0 }), null);
  assert.deepEqual(await listSettings({ deletable: 0, deadLetters: 100 }), ['--dead-letters']);
  assert.deepEqual(await listSettings({ deletable: 0, retention: { finishedTasksMs: 2e9 } }), ['--finished-tasks']);
  assert.deepEqual(await listSettings({ completed: 0, scheduled: 200, executions: 10_000 }), ['--runs']);
  assert.match(
    await describeDisk({ completed: 3, scheduled: 12_000 }),
    /12000 tasks are unfinished: run or cancel them$/,
  );
});

test('the longest warning fits into a problem', async () => {
  const retention = { size: { kind: 'auto', bytes: 1e8 }, finishedTasksMs: 30 * 86_400_000 };
  const content = { deletable: 0, scheduled: 12_000, executions: 1e6, deadLetters: 100, retention };
  const text = await describeDisk(content, { state: 250, other: 300 });
  assert.ok(text.length <= 490, `${text.length}: ${text}`);
});

test('a short history names the limit, the disks or the unfinished tasks as its cause', async () => {
  const describe = async (content: object) => (await checkHistory(createSource(content), 60_000)).text;
  assert.match(await describe(limitOf('fixed', 2.5e8)), /^The size limit keeps.*raise it.*--finished-jobs/);
  assert.match(
    await describe({ ...limitOf('auto', 1e10), targetBytes: 2.5e8 }),
    /^The disks cannot hold the size limit/,
  );
  const pending = await describe({ ...limitOf('auto', 2e8), completed: 900, scheduled: 11_000 });
  assert.match(pending, /11000 tasks are unfinished/);
  assert.doesNotMatch(pending, /--finished/);
});

test('the estimate of a long history covers all of it, and is reused until the state changes', async () => {
  let queries = 0;
  const source = {
    async sampleFinishedJobs(after: number | null, limit: number) {
      queries += 1;
      const count = Math.min(limit, 250_000 - (after ?? 0));
      return { count, taskIds: [(after ?? 0) + count] };
    },
    measureTasks: async ([id]: number[]) => [id > 200_000 ? 99_600 : 600],
  };
  const estimate = createHistoryEstimator(source, { monotonicMs: () => 0 });
  for (const usedBytes of [2e10, 1.99e10, 1.9e10])
    assert.deepEqual(await estimate(usedBytes), { bytes: 5.2e9, tasks: 250_000 });
  assert.equal(queries, 6);
});

test('a sample has every row of a short history, and both kinds of alternating rows', () => {
  assert.deepEqual(listSampleGaps(3, 500), [0, 0, 0]);
  const rows: number[] = [];
  for (const gap of listSampleGaps(10_000, 500)) rows.push((rows.at(-1) ?? -1) + gap + 1);
  assert.ok(rows[499] >= 9_980 && rows[499] < 10_000);
  assert.ok(Math.abs(rows.filter((row) => row % 2 === 0).length - 250) < 25);
});
