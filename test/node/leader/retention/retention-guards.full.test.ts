import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { DAY_MS } from '../../../../src/lib/base/time-units.ts';
import {
  DEAD_LETTER_CANDIDATES_MAX,
  DEAD_LETTERS_PER_TASK_MAX,
  EXPIRED_KEYS_BATCH_SIZE,
  RETENTION_BATCH_SIZE,
} from '../../../../src/node/leader/limits.ts';
import { DeadLetterPruner } from '../../../../src/node/leader/retention/retention.ts';
import type { Projection } from '../../../../src/store/state/projection.ts';
import { RUNS_PER_RESPONSE_MAX } from '../../../../src/store/state/projection-limits.ts';
import {
  DEAD_LETTER_RETENTION_MS,
  FINISHED_TASK_RETENTION_MS,
  IDEMPOTENCY_KEY_RETENTION_MS,
  JOB_RETENTION_MIN_MS,
  PURGED_RUN_COUNTS_MAX,
} from '../../../../src/tasks/limits.ts';
import type { EntryContent } from '../../../../src/tasks/log/entry.ts';
import { getEarlyRetentionMs } from '../../../../src/tasks/retention/job-retention.ts';
import type { RetentionChanges } from '../../../../src/tasks/retention/retention-policy.ts';
import { draft, START_MS } from '../../../tasks/scenario.ts';
import { RetentionScenario } from './retention-harness.ts';

const SIZE = { kind: 'fixed', bytes: 1e6 } as const;
const JOB = { name: 'shop:send', callback: { ...draft().callback, url: 'xcron://shop/send' } };

function withSettings(changes: RetentionChanges): RetentionScenario {
  const given = new RetentionScenario();
  given.commit({ type: 'RetentionSet', changes });
  return given;
}

/** The service must keep the only row until it is older than `ageMs`, not counting a year that the clock jumps over. */
async function assertKeptFor(
  given: RetentionScenario,
  service: string,
  ageMs: number,
  rows: ReadonlyMap<string, unknown>,
) {
  const fromMs = given.after(1).nowMs;
  given.after(365 * DAY_MS).commit({ type: 'ClockJumped', fromMs, toMs: given.nowMs });
  await given.after(ageMs - 1).runService(service);
  assert.equal(rows.size, 1, 'deleted too early');
  await given.after(1).runService(service);
  assert.equal(rows.size, 0, 'not deleted');
}

for (const [service, settings, ageMs] of [
  ['retention', { finishedTasksMs: 10 * DAY_MS }, 10 * DAY_MS],
  ['job-retention', { finishedHttpTasksMs: DAY_MS, finishedJobsMs: 2 * DAY_MS }, DAY_MS],
  ['size-retention', { size: SIZE }, JOB_RETENTION_MIN_MS],
] as const) {
  describe(`the service ${service}`, () => {
    test('keeps a finished task for its full age, also across a clock jump', async () => {
      const given = withSettings(settings).runOnce();
      await assertKeptFor(given, service, ageMs, given.state.tasks);
      assert.equal(given.state.executions.size, 0);
    });

    const reasons: Record<string, (given: RetentionScenario) => void> = {
      'while the clock may be wrong'(given) {
        given.isClockReliable = false;
      },
      'after the term has ended': (given) => given.term.abort(),
      'during a shutdown': (given) => given.shutdown.abort(),
      'that runs again after it was listed'(given) {
        given.afterListing = () => given.runManually();
      },
      'that runs again before its removal commits': (given) =>
        given.beforeCommit.set('TaskRemoved', () => given.runManually()),
      'that is rescheduled and cancelled before its removal commits': (given) =>
        given.beforeCommit.set('TaskRemoved', () => {
          const schedule = new Date(given.nowMs + DAY_MS).toISOString();
          assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { schedule } }), null);
          assert.equal(given.when({ type: 'CancelTask', version: null }), null);
        }),
    };
    for (const [reason, arrange] of Object.entries(reasons))
      test(`keeps an expired task ${reason}`, async () => {
        const given = withSettings(settings)
          .runOnce()
          .after(ageMs + 1);
        arrange(given);
        await given.runService(service);
        assert.equal(given.state.executions.size, given.task.runCount);
      });
  });
}

test('a dead letter keeps its task, and outlasts the age limit of runs and a clock jump', async () => {
  const given = withSettings({ ageMs: DAY_MS }).runOnce({}, 500);
  await assertKeptFor(given, 'retention', DEAD_LETTER_RETENTION_MS, given.state.executions);
});

test("a run is kept for its task's own age limit, also across a clock jump", async () => {
  const given = withSettings({ ageMs: DAY_MS }).runOnce({ history: { ageMs: 2 * DAY_MS } });
  await assertKeptFor(given, 'retention', 2 * DAY_MS, given.state.executions);
});

test('an idempotency key is kept for a day, also across a clock jump', async () => {
  const given = new RetentionScenario();
  given.when({ type: 'CreateTask', draft: draft(), idempotency: { key: 'order-1', fingerprint: 'f' } });
  await assertKeptFor(given, 'key-retention', IDEMPOTENCY_KEY_RETENTION_MS, given.state.keys);
});

test('an expired dead letter stays if it is retried before its deletion commits', async () => {
  const given = new RetentionScenario().runOnce({}, 500);
  given.beforeCommit.set('HistoryPruned', () => given.when({ type: 'RetryRun', run: 1, version: null }));
  await given.after(DEAD_LETTER_RETENTION_MS + 1).runService('retention');
  assert.equal(given.run(1).state, 'waiting');
});

test('a task with more runs than one decision deletes leaves none behind', async () => {
  const given = withSettings({ finishedHttpTasksMs: DAY_MS }).runOnce();
  while (given.task.runCount <= RUNS_PER_RESPONSE_MAX) given.runManually();
  await given.after(DAY_MS + 1).runService('job-retention');
  assert.deepEqual([given.state.tasks.size, given.state.executions.size], [1, 1]);
});

test('a new task keeps the key that it takes before the removal of the previous holder commits', async () => {
  const given = new RetentionScenario().runOnce({ key: 'report' });
  given.beforeCommit.set('TaskRemoved', () => given.create({ key: 'report' }));
  await given.after(FINISHED_TASK_RETENTION_MS + 1).runService('retention');
  assert.equal(given.keyHolderOf('report'), given.taskId);
});

for (const [end, fields] of Object.entries({ max_runs: { maxRuns: 1 }, ends_at: { endsAtMs: START_MS + 1_500 } }))
  test(`the key of a schedule that has reached ${end} outlasts its task`, async () => {
    const given = new RetentionScenario().runOnce({ key: 'report', schedule: '@every 1s', ...fields });
    await given.after(FINISHED_TASK_RETENTION_MS + 1).runService('retention');
    assert.deepEqual([given.state.tasks.size, given.keyHolderOf('report')], [0, given.taskId]);
  });

test('the oldest tombstones beyond the limit expire, unless a new task takes the key first', async () => {
  const given = new RetentionScenario();
  const keys = ['expired', 'taken', 'newest'];
  for (const key of keys) {
    given.runOnce({ key, schedule: '@every 1s', maxRuns: 1 });
    await given.after(FINISHED_TASK_RETENTION_MS + 1).runService('retention');
  }
  const newest = given.taskId;
  given.beforeCommit.set('IdempotencyKeysExpired', () => given.create({ key: 'taken' }));
  await given.runService('retention', { runsRemembered: PURGED_RUN_COUNTS_MAX + 2 });
  assert.deepEqual(
    keys.map((key) => given.keyHolderOf(key)),
    [null, given.taskId, newest],
  );
});

test('retention stops despite a backlog if the expiry of tombstones is refused or in doubt', async () => {
  const given = new RetentionScenario();
  for (let count = 0; count < RETENTION_BATCH_SIZE; count += 1)
    given.runOnce({ key: `report-${count}`, schedule: '@every 1s', maxRuns: 1 });
  await given.after(FINISHED_TASK_RETENTION_MS + 1).runService('retention');
  assert.equal(given.state.tasks.size, 0);
  for (const outcome of [{ kind: 'refused', why: 'overloaded' }, { kind: 'unknown' }] as const) {
    given.failure = { type: 'IdempotencyKeysExpired', outcome };
    await given.runService('retention', { runsRemembered: PURGED_RUN_COUNTS_MAX + RETENTION_BATCH_SIZE });
  }
});

for (const size of [{ kind: 'off' }, { ...SIZE, bytes: 1e9 }, { ...SIZE, kind: 'auto' }] as const)
  test(`the size limit stops deleting when it changes to ${size.kind}`, async () => {
    const given = withSettings({ size: SIZE }).runOnce();
    given.beforeCommit.set('HistoryShortened', () => given.commit({ type: 'RetentionSet', changes: { size } }));
    await given.after(DAY_MS).runService('size-retention');
    assert.equal(given.state.tasks.size, 1);
  });

test('full disks delete nothing while the size limit is unset, off or not yet computed', async () => {
  for (const size of [null, { kind: 'off' }, { kind: 'auto' }] as const) {
    const given = withSettings({ size }).runOnce();
    await given.after(DAY_MS).runService('size-retention');
    assert.equal(given.state.tasks.size, 1);
  }
});

test('a computed size limit does not replace one that an operator has set in the meantime', () => {
  const given = withSettings({ size: { kind: 'off' } });
  given.commit({ type: 'SizeLimitComputed', bytes: 1e6 });
  assert.deepEqual(given.state.meta().retention, { size: { kind: 'off' } });
});

test('a job with a key may be deleted early only if it was enqueued and remembers no instant (J2)', () => {
  const { task, taskId, nowMs } = new RetentionScenario().runOnce({ ...JOB, key: 'k', retentionMs: 60_000 });
  const memory = { relativeMs: nowMs };
  const claimed = [{ atMs: START_MS, taskId, run: 1 }];
  assert.equal(getEarlyRetentionMs({ ...task, isEnqueued: true, memory }), 60_000);
  assert.equal(getEarlyRetentionMs({ ...task, memory }), null);
  assert.equal(getEarlyRetentionMs({ ...task, isEnqueued: true }), null);
  assert.equal(getEarlyRetentionMs({ ...task, isEnqueued: true, memory: { ...memory, claimed } }), null);
});

test('the size limit deletes the oldest task first, although a page of newer ones precedes it in the index', async () => {
  const given = withSettings({ size: SIZE }).runOnce();
  const oldest = given.taskId;
  for (let count = 0; count < 1_000; count += 1) given.runOnce(JOB);
  given.beforeCommit.set('TaskRemoved', () => given.commit({ type: 'RetentionSet', changes: { size: null } }));
  await given.after(DAY_MS).runService('size-retention');
  assert.equal(given.state.task(oldest), undefined);
  assert.equal(given.state.tasks.size, 1_001 - RETENTION_BATCH_SIZE);
});

test('the size limit finds an old task behind a page of jobs that are too young to delete', async () => {
  const given = withSettings({ size: SIZE }).runOnce().after(DAY_MS);
  const oldest = given.taskId;
  for (let count = 0; count < 1_000; count += 1) given.runOnce(JOB);
  await given.runService('size-retention');
  assert.equal(given.state.task(oldest), undefined);
  assert.notEqual(given.state.task(given.taskId), undefined);
});

test('the size limit deletes the oldest tasks first, although a page of the index ends between them', async () => {
  const given = withSettings({ size: SIZE });
  const oldest = [given.runOnce().taskId, given.runOnce().taskId];
  for (let count = 0; count < 999; count += 1) given.runOnce(JOB);
  given.beforeCommit.set('TaskRemoved', () => given.commit({ type: 'RetentionSet', changes: { size: null } }));
  await given.after(DAY_MS).runService('size-retention');
  assert.deepEqual(
    oldest.filter((taskId) => given.state.tasks.has(taskId)),
    [],
  );
});

test('the record of shortened history never moves back, unless it lies in the future', async () => {
  for (const isInFuture of [false, true]) {
    const given = withSettings({ size: SIZE, finishedHttpTasksMs: 2 * DAY_MS }).runOnce();
    const deleted = { throughMs: given.nowMs, untilMs: given.nowMs + 2 * DAY_MS };
    const { nowMs } = given.after(DAY_MS);
    const earlier = { throughMs: isInFuture ? nowMs + 1 : nowMs, untilMs: nowMs + 5 * DAY_MS };
    given.commit({ type: 'HistoryShortened', limitBytes: SIZE.bytes, ...earlier });
    await given.runService('size-retention');
    assert.equal(given.state.tasks.size, 0);
    assert.partialDeepStrictEqual(given.state.meta().shortenedHistory, isInFuture ? deleted : earlier);
  }
});

for (const [service, type] of [
  ['retention', 'HistoryPruned'],
  ['retention', 'TaskRemoved'],
  ['job-retention', 'TaskRemoved'],
  ['size-retention', 'HistoryShortened'],
  ['size-retention', 'TaskRemoved'],
  ['key-retention', 'IdempotencyKeysExpired'],
] as const)
  test(`the service ${service} stops despite a backlog if ${type} is refused or in doubt`, async () => {
    const given = withSettings({ size: SIZE, finishedHttpTasksMs: DAY_MS }).runOnce({}, 500);
    for (let count = 0; count <= EXPIRED_KEYS_BATCH_SIZE; count += 1) {
      given.when({
        type: 'CreateTask',
        draft: draft({ schedule: new Date(given.nowMs + DAY_MS).toISOString() }),
        idempotency: { key: `order-${count}`, fingerprint: 'f' },
      });
      assert.equal(given.when({ type: 'CancelTask', version: null }), null);
    }
    given.after(365 * DAY_MS);
    for (const outcome of [{ kind: 'refused', why: 'overloaded' }, { kind: 'unknown' }] as const) {
      given.failure = { type, outcome };
      await given.runService(service);
    }
  });

describe('the cap on dead letters per task', () => {
  const FIRST_RUN = DEAD_LETTERS_PER_TASK_MAX + 1;
  const createIds = (length: number): string[] => Array.from({ length }, (_, at) => String(at));

  /** Reports a failure of each task, and returns the tasks that the pruner then checks. */
  async function listChecked(
    pruner: DeadLetterPruner,
    taskIds: readonly string[],
    { run = FIRST_RUN, oldRuns = 0 } = {},
  ): Promise<string[]> {
    const events = taskIds.map((taskId) => ({ type: 'ExecutionFailed', taskId, run }));
    pruner.applied({ pairs: [{ events }] } as unknown as EntryContent);
    const checked: string[] = [];
    const listExecutions = async (taskId: string) => {
      checked.push(taskId);
      return Array.from({ length: oldRuns }, (_, at) => ({ state: 'failed', run: at + 1 }));
    };
    await pruner.prune({ listExecutions } as unknown as Projection);
    return checked;
  }

  test('remembers a limited number of candidates and of checked tasks', async () => {
    const pruner = new DeadLetterPruner();
    const checked = await listChecked(pruner, createIds(DEAD_LETTER_CANDIDATES_MAX + 1));
    assert.equal(checked.length, DEAD_LETTER_CANDIDATES_MAX);
    assert.deepEqual(await listChecked(pruner, ['0', 'new']), ['new']);
    assert.deepEqual(await listChecked(pruner, ['0', '1']), ['0']);
  });

  test('prunes one batch of tasks at a time', async () => {
    const pruner = new DeadLetterPruner();
    const taskIds = createIds(RETENTION_BATCH_SIZE + 1);
    assert.deepEqual(await listChecked(pruner, taskIds, { oldRuns: 1 }), taskIds.slice(0, -1));
    assert.deepEqual(await listChecked(pruner, []), taskIds.slice(-1));
  });

  test('checks a task only beyond the cap, and again after a full batch of deletions or of runs', async () => {
    const pruner = new DeadLetterPruner();
    assert.deepEqual(await listChecked(pruner, ['0'], { run: DEAD_LETTERS_PER_TASK_MAX }), []);
    assert.deepEqual(await listChecked(pruner, ['0'], { oldRuns: RETENTION_BATCH_SIZE }), ['0']);
    assert.deepEqual(await listChecked(pruner, []), ['0']);
    assert.deepEqual(await listChecked(pruner, ['0'], { run: FIRST_RUN + RETENTION_BATCH_SIZE - 1 }), []);
    assert.deepEqual(await listChecked(pruner, ['0'], { run: FIRST_RUN + RETENTION_BATCH_SIZE }), ['0']);
  });
});
