import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { decideChange } from '../../../src/tasks/decide/decide.ts';
import { nominalMsOf } from '../../../src/tasks/execution.ts';
import { listLedgerPageKeys } from '../../../src/tasks/ledger/ledger.ts';
import { buildOccurrenceHistory } from '../../../src/tasks/ledger/ledger-history.ts';
import { BACKFILLS_MAX } from '../../../src/tasks/limits.ts';
import { findLastReplanMs } from '../../../src/tasks/occurrences/backfill.ts';
import { type BackfillRequest, scanBackfillDueTimes } from '../../../src/tasks/occurrences/backfill-times.ts';
import { decideExpiry } from '../../../src/tasks/runs/expiry.ts';
import type { DueSpan } from '../../../src/tasks/task.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const range = (fromHour: number, toHour: number, more: Partial<BackfillRequest> = {}): BackfillRequest => ({
  fromMs: START_MS + fromHour * HOUR_MS,
  toMs: START_MS + toHour * HOUR_MS,
  again: false,
  ...more,
});
const hourly = (changes = {}) => new Scenario().create({ schedule: '@hourly', ...changes });

function find(given: Scenario, request: BackfillRequest, limit = 1_000) {
  const newest = [...given.state.executions.values()].sort((one, other) => other.run - one.run);
  const pages = [...listLedgerPageKeys(given.task)].flatMap((key) => given.state.key(key) ?? []);
  const context = { nowMs: given.nowMs, planner: schedulePlanner };
  const history = buildOccurrenceHistory(given.task, pages, given.openRuns, context);
  return scanBackfillDueTimes(given.task, newest, request, { ...context, limit, history });
}

const commandOf = ({ task }: Scenario, { fromMs, again }: BackfillRequest, spans: readonly DueSpan[]) =>
  ({
    type: 'BackfillTask',
    version: null,
    sinceMs: fromMs,
    spans,
    replannedAtMs: findLastReplanMs(task),
    runCount: task.runCount,
    again,
  }) as const;

function backfill(given: Scenario, request: BackfillRequest) {
  const { spans, count } = find(given, request);
  assert.ok(count > 0, 'there is nothing to run');
  return given.when(commandOf(given, request, spans));
}

/** Claims backfill runs until no more may start. Returns the hours of their due times. */
function startRuns(given: Scenario): number[] {
  const started: number[] = [];
  for (;;) {
    const run = (given.task.backfills ?? []).find((one) => given.claimAttempt(one.run) !== null);
    if (run === undefined) return started;
    started.push((run.fromMs - START_MS) / HOUR_MS);
  }
}

function endAll(given: Scenario): void {
  for (const run of given.task.openRuns)
    if (given.run(run).state === 'attempting') given.outcome(run, responseOutcome(200));
}

test('a backfill runs each due time once, with the id and time that the schedule would have given it', () => {
  const given = hourly();
  assert.equal(backfill(given, range(-3, 0)), null);
  assert.deepEqual(startRuns(given), [-3, -2, -1]);
  const runs = given.task.openRuns.map((run) => given.run(run));
  assert.deepEqual(
    runs.map(({ scheduledAtMs, executionId, trigger, late }) => [scheduledAtMs, executionId, trigger, late]),
    [-3, -2, -1].map((hour) => {
      const atMs = START_MS + hour * HOUR_MS;
      return [atMs, `${given.taskId}-${atMs}`, 'backfill', false];
    }),
  );
  assert.equal(given.task.nextAtMs, START_MS + HOUR_MS, 'the schedule is unaffected');
});

test('a backfill can run a due time whose run expired without being sent', () => {
  const given = hourly({ giveUpAfterMs: 60_000 }).at(START_MS + 2 * HOUR_MS + 60_000);
  const context = { nowMs: given.nowMs, aheadMs: 0, planner: schedulePlanner, sender: given.sender };
  const ended = decideExpiry(given.task, undefined, context);
  assert.ok(ended);
  given.apply(ended.decision);
  assert.equal(given.run(1).state, 'failed');
  assert.equal(backfill(given, range(1, 3)), null);
  assert.deepEqual(startRuns(given), [1, 2]);
});

test('a repeated backfill runs nothing twice, even after its executions are pruned', () => {
  const given = hourly();
  backfill(given, range(-30, -10));
  assert.deepEqual(find(given, range(-30, -10)).count, 0, 'while it is in progress');
  for (; given.task.backfills !== undefined; endAll(given)) startRuns(given);
  endAll(given);
  const runs = [...given.state.executions.values()].map(({ run }) => run);
  given.apply({
    requires: [],
    events: [{ type: 'HistoryPruned', taskId: given.taskId, runs, throughRun: runs.length }],
    by: 'retention',
  });
  const { count, ranAlready, spans } = find(given, range(-32, -8));
  assert.deepEqual([count, ranAlready], [4, 20]);
  assert.deepEqual(
    spans.map(({ fromMs, throughMs }) => [(fromMs - START_MS) / HOUR_MS, (throughMs - START_MS) / HOUR_MS]),
    [
      [-32, -31],
      [-10, -9],
    ],
  );
  assert.equal(find(given, range(-32, -8, { again: true })).count, 24);
});

for (const again of [false, true])
  test(`a concurrent backfill of the same range is rejected with version_mismatch, with again: ${again}`, () => {
    const given = hourly();
    const request = range(-5, 0, { again });
    const { spans } = find(given, request);
    const command = commandOf(given, request, spans);
    assert.equal(given.when(command), null);
    assert.equal(given.when(command)?.code, 'version_mismatch');
    startRuns(given);
    assert.equal(given.when(command)?.code, 'version_mismatch', 'its runs are in flight');
    endAll(given);
    assert.equal(find(given, request).count, again ? 5 : 0);
    if (again) assert.equal(backfill(given, request), null, 'a new scan has seen them end');
  });

test('no backfill takes a due time that a task at its max_runs regains if its waiting run is skipped', () => {
  const given = hourly({ after: ['dump'], maxRuns: 1 }).after(HOUR_MS);
  given.claim();
  given.after(2 * HOUR_MS + 1);
  assert.equal(given.task.nextAtMs, null);
  for (const again of [false, true]) assert.equal(find(given, range(1, 4, { again })).count, 0, `again: ${again}`);
});

test('no backfill takes the time of a waiting run, although retention has deleted the runs after it', () => {
  const given = hourly({ after: ['dump'] });
  const { taskId } = given;
  for (let run = 1; run <= 3; run += 1) given.after(HOUR_MS).claim();
  const events = [
    { type: 'ExecutionsWithdrawn', taskId, runs: [2, 3], takenThroughMs: null },
    { type: 'HistoryPruned', taskId, runs: [2, 3], throughRun: 3 },
  ] as const;
  given.apply({ requires: [], events, by: 'retention' });
  assert.deepEqual(
    [...given.state.executions.values()].map(({ run }) => run),
    [1],
  );
  for (const again of [false, true]) assert.equal(find(given, range(1, 2, { again })).count, 0, `again: ${again}`);
});

test('a backfill sends no time twice if the task gets jitter meanwhile', () => {
  const given = hourly();
  backfill(given, range(-4, 0));
  given.claimAttempt(1);
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { jitterMs: HOUR_MS / 2 } }), null);
  startRuns(given);
  const hours = given.task.openRuns.map((run) => (nominalMsOf(given.run(run)) - START_MS) / HOUR_MS);
  assert.deepEqual(hours.slice(0, 3), [-4, -3, -2]);
});

test('a backfill does not repeat due times that the regular schedule will send after a backward clock step', () => {
  const given = hourly();
  const { taskId, task, nowMs } = given;
  const request = range(-3, 0);
  const { spans } = find(given, request);
  const command = commandOf(given, request, spans);
  const context = { nowMs, logTimeMs: nowMs, planner: schedulePlanner, by: 'test' };
  const decided = decideChange({ ...command, taskId }, task, [], context, null);
  assert.ok(decided.ok);
  const replanned = { type: 'TaskReplanned', taskId, nextAtMs: START_MS - 2 * HOUR_MS } as const;
  const results = given.apply({ requires: [], events: [replanned], by: 'schedule' }, decided.value);
  assert.deepEqual(
    results.map(({ applied }) => applied),
    [true, false],
  );
  assert.equal(given.when(command)?.code, 'version_mismatch', 'the due times have to be scanned again');
  given.at(START_MS - 2 * HOUR_MS).fireUntil(nowMs);
  assert.equal(given.when(command)?.code, 'version_mismatch', 'the schedule has sent two of them itself');
  assert.equal(backfill(given, request), null);
  assert.deepEqual(startRuns(given), [-3]);
});

test('a backfill scan excludes due times that have run, are pending or are in the future', () => {
  const given = hourly();
  given.fireUntil(START_MS + 5 * HOUR_MS);
  given.when({ type: 'PauseTask', version: null });
  given.after(3 * HOUR_MS + 1).when({ type: 'ResumeTask', version: null });
  const found = find(given, range(-2, 48));
  assert.deepEqual([found.count, found.ranAlready], [2 + 1 + 3, 5]);
  given.after(HOUR_MS);
  assert.equal(find(given, range(-2, 48)).count, 6, 'the next one is due, and comes from the schedule');
});

test('a backfill scan uses the task history to find missed due times after executions are pruned', () => {
  const given = hourly();
  given.fireUntil(START_MS + 5 * HOUR_MS);
  given.when({ type: 'PauseTask', version: null });
  given.after(3 * HOUR_MS + 1).when({ type: 'ResumeTask', version: null });
  given.fireUntil(START_MS + 20 * HOUR_MS);
  const runs = Array.from({ length: 12 }, (_, at) => at + 1);
  given.apply({
    requires: [],
    events: [{ type: 'HistoryPruned', taskId: given.taskId, runs, throughRun: 12 }],
    by: 'retention',
  });
  assert.deepEqual(find(given, range(0, 21)).spans, [
    { fromMs: START_MS, throughMs: START_MS },
    { fromMs: START_MS + 6 * HOUR_MS, throughMs: START_MS + 8 * HOUR_MS },
  ]);
});

describe('backfill runs', () => {
  test('a backfill starts at most 10 runs concurrently, regardless of its range', () => {
    const given = hourly();
    backfill(given, range(-1_000, 0));
    assert.equal(startRuns(given).length, 10);
    assert.equal(given.task.openRuns.length, 11);
    given.outcome(given.task.openRuns[0] ?? 0, responseOutcome(200));
    assert.equal(startRuns(given).length, 1);
  });

  test('backfill runs are sequential and yield to scheduled runs when the task forbids overlap', () => {
    for (const overlap of ['skip', 'queue', 'replace'] as const) {
      const given = hourly({ overlap });
      backfill(given, range(-3, 0));
      assert.deepEqual(startRuns(given), [-3], overlap);
      assert.deepEqual(startRuns(given), [], overlap);
      endAll(given);
      given.after(HOUR_MS);
      assert.deepEqual(startRuns(given), [], `${overlap}: a run of the schedule is due`);
      assert.ok(given.claim(), `${overlap}: queued backfill runs do not block it`);
      endAll(given);
      assert.deepEqual(startRuns(given), [-2], overlap);
    }
  });

  test('multiple backfills run in due time order', () => {
    const given = hourly({ overlap: 'queue' });
    backfill(given, range(-3, 0));
    backfill(given, range(-12, -10));
    const order: number[] = [];
    for (; given.task.backfills !== undefined; endAll(given)) order.push(...startRuns(given));
    assert.deepEqual(order, [-12, -11, -3, -2, -1]);
  });

  test('a backfill waits while its task is paused and ends when the task is cancelled', () => {
    const given = hourly({ overlap: 'queue' });
    backfill(given, range(-3, 0));
    given.when({ type: 'PauseTask', version: null });
    assert.deepEqual(startRuns(given), []);
    assert.equal(given.when({ type: 'StopBackfill', version: null }), null);
    assert.equal(given.task.backfills, undefined);
    given.when({ type: 'ResumeTask', version: null });
    backfill(given, range(-3, 0));
    given.when({ type: 'CancelTask', version: null });
    assert.deepEqual([given.task.backfills, given.task.openRuns], [undefined, []]);
  });

  test('a stopped backfill resumes when the same range is requested again', () => {
    const given = hourly({ overlap: 'queue' });
    backfill(given, range(-5, 0));
    startRuns(given);
    endAll(given);
    startRuns(given);
    assert.equal(given.when({ type: 'StopBackfill', version: null }), null);
    assert.deepEqual(given.task.openRuns.length, 1, 'the started run continues');
    endAll(given);
    assert.equal(given.when({ type: 'StopBackfill', version: null })?.code, 'version_mismatch');
    backfill(given, range(-5, 0));
    const order: number[] = [];
    for (; given.task.backfills !== undefined; endAll(given)) order.push(...startRuns(given));
    assert.deepEqual(order, [-3, -2, -1]);
  });

  test('a completed task can be backfilled, and backfill runs do not count towards max_runs', () => {
    const given = hourly({ maxRuns: 1 });
    given.fireUntil(START_MS + HOUR_MS);
    assert.equal(given.task.state, 'completed');
    backfill(given, range(-2, 0));
    assert.equal(given.task.state, 'scheduled');
    startRuns(given);
    endAll(given);
    assert.deepEqual([given.task.state, given.task.scheduledRuns, given.task.runCount], ['completed', 1, 3]);
  });

  test('a backfill respects the days off, start time and jitter of the schedule', () => {
    const day = Math.floor(START_MS / DAY_MS);
    const given = hourly({ except: [{ fromDay: day - 2, throughDay: day - 2 }], startsAtMs: START_MS - 60 * HOUR_MS });
    assert.equal(find(given, range(-72, 0)).count, 12 + 24);
    const jittered = hourly({ jitterMs: 600_000 });
    const { spans } = find(jittered, range(-1, 0));
    assert.equal(spans.length, 1);
    backfill(jittered, range(-1, 0));
    const [request] = jittered.task.openRuns.map((run) => jittered.run(run).scheduledAtMs);
    assert.equal(request, spans[0]?.fromMs);
  });

  test('the remaining backfill runs follow the new schedule after an update', () => {
    const given = hourly({ overlap: 'queue' });
    backfill(given, range(-6, 0));
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: '0 */2 * * *' } });
    const order: number[] = [];
    for (; given.task.backfills !== undefined; endAll(given)) order.push(...startRuns(given));
    assert.deepEqual(order, [-6, -4, -2]);
  });
});

test('a backfill scan treats a run cancelled by overlap replace as already run, but not a run skipped after an advance claim', () => {
  const given = hourly({ overlap: 'replace' });
  given.at(START_MS + HOUR_MS).claim();
  given.after(HOUR_MS).claim();
  assert.equal(given.run(1).state, 'cancelled');
  assert.equal(find(given, range(1, 3)).count, 0);
  const ahead = hourly().at(START_MS + HOUR_MS - 500);
  ahead.claim(1_000);
  ahead.when({ type: 'SkipRun', version: null, dueAtMs: START_MS + HOUR_MS });
  assert.equal(find(ahead.after(HOUR_MS / 2), range(1, 2)).count, 1);
});

test('a backfill scan stops at its limit and returns where to continue', () => {
  const given = hourly();
  const found = find(given, range(-100, 0), 30);
  assert.deepEqual([found.count, found.nextFromMs], [30, START_MS - 70 * HOUR_MS]);
});

test('backfills can cover a month of minutely runs, and are rejected beyond BACKFILLS_MAX', () => {
  const minutes = 31 * 24 * 60;
  const given = new Scenario().create({ schedule: '* * * * *' });
  let toMs = START_MS;
  const next = () => {
    toMs -= 1_000 * 60_000;
    return backfill(given, { fromMs: toMs, toMs: toMs + 1_000 * 60_000, again: false });
  };
  for (let request = 0; request < minutes; request += 1_000) assert.equal(next(), null);
  for (let more = given.task.backfills?.length ?? 0; more < BACKFILLS_MAX; more += 1) assert.equal(next(), null);
  assert.equal(next()?.code, 'task_busy');
});

test('a backfill is refused if the task was resumed after its scan, because the schedule may have sent the runs', () => {
  const given = new Scenario().create({ schedule: '@hourly' });
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  const scannedVersion = given.task.version;
  const request = { fromMs: START_MS + 1, toMs: START_MS + 2 * HOUR_MS, again: false };
  const { spans, count } = find(given.at(request.toMs), request);
  assert.equal(count, 1);
  // The resume was decided before the due time, but is committed only after the scan.
  assert.equal(given.at(START_MS + 1).when({ type: 'ResumeTask', version: null }), null);
  given.fireUntil(request.toMs);
  assert.equal(given.when({ ...commandOf(given, request, spans), scannedVersion })?.code, 'version_mismatch');
});
