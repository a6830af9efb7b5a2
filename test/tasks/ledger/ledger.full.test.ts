import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { type LedgerSpan, listLedgerPageKeys, recordOutcomes } from '../../../src/tasks/ledger/ledger.ts';
import { buildOccurrenceHistory, resolveOutcomes } from '../../../src/tasks/ledger/ledger-history.ts';
import { APPLIES_SINCE } from '../../../src/tasks/log/old-entries/rules.ts';
import { scanBackfillDueTimes } from '../../../src/tasks/occurrences/backfill-times.ts';
import { replanAfterBackwardStep } from '../../../src/tasks/occurrences/replan.ts';
import { createStatusReader } from '../../../src/tasks/occurrences/time-status.ts';
import { createSeededRandom } from '../../store/log-image.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

function readHistory(scenario: Scenario) {
  const pages = [...listLedgerPageKeys(scenario.task)].flatMap((key) => scenario.state.key(key) ?? []);
  const { definition, runCount } = scenario.task;
  const retained = () => Array.from({ length: runCount }, (_, at) => scenario.executionsOfRun(at + 1)).flat();
  return buildOccurrenceHistory(
    scenario.task,
    pages,
    definition.schedule.kind === 'once' ? retained() : scenario.openRuns,
    {
      nowMs: scenario.nowMs,
      planner: schedulePlanner,
    },
  );
}

/** Counts the outcomes of each of the first days. */
function countByDay(scenario: Scenario, days: number): Record<string, number>[] {
  const boundaries = Array.from({ length: days + 1 }, (_, day) => START_MS + day * DAY);
  return resolveOutcomes(readHistory(scenario).spans, boundaries).map((spans) => {
    const counts: Record<string, number> = {};
    for (const { outcome, count } of spans) counts[outcome] = (counts[outcome] ?? 0) + count;
    return counts;
  });
}

function record(scenario: Scenario, outcome: LedgerSpan['outcome'], atMs: number, isRepeat = false): void {
  const span = { outcome, fromMs: atMs, throughMs: atMs, count: 1, ...(isRepeat ? { isRepeat } : {}) };
  scenario.state.putTask(recordOutcomes(scenario.state, scenario.task, [span], atMs));
}

/** A task whose own next due time is too late to appear in a test. */
const createIdle = (): Scenario => new Scenario().create({ schedule: '0 0 29 2 *' });

/** Reads a status as if retention had deleted every run. */
function readLedgerStatus(scenario: Scenario, nominalMs: number) {
  const task = { ...scenario.task, runCount: Math.max(1, scenario.task.runCount) };
  return createStatusReader({ ...readHistory(scenario), task, runs: [] }, schedulePlanner)(nominalMs).status;
}

test('a healthy task needs one span for each time of day', () => {
  const scenario = new Scenario().create({ schedule: '0 9,17 * * *' });
  scenario.fireUntil(START_MS + 200 * DAY);
  assert.equal(scenario.task.ledger?.spans.length, 2);
  assert.equal(scenario.task.ledger?.pages, undefined);
  assert.deepEqual(countByDay(scenario, 200), Array(200).fill({ succeeded: 2 }));
});

test('the ledger accounts for failures, skips, pauses, downtime and open runs', () => {
  const scenario = new Scenario().create({
    schedule: '0 * * * *',
    retry: { attempts: 1, backoffMs: 1, backoffMaxMs: 1 },
  });
  scenario.fireUntil(START_MS + 2 * HOUR);
  scenario.at(START_MS + 3 * HOUR).claim();
  scenario.outcome(3, responseOutcome(500));
  assert.equal(scenario.when({ type: 'SkipRun', version: null, dueAtMs: START_MS + 4 * HOUR }), null);
  scenario.at(START_MS + 4 * HOUR + MINUTE).when({ type: 'PauseTask', version: null });
  // The edit must not change what was due before it.
  scenario
    .at(START_MS + 7 * HOUR + MINUTE)
    .when({ type: 'UpdateTask', version: null, changes: { schedule: '0 */2 * * *' } });
  scenario.at(START_MS + 10 * HOUR + MINUTE);
  assert.deepEqual(countByDay(scenario, 1), [{ succeeded: 2, failed: 1, manual: 1, paused: 5 }]);
  scenario.when({ type: 'ResumeTask', version: null });
  scenario.at(START_MS + 18 * HOUR + MINUTE).claim();
  const expected = { succeeded: 2, failed: 1, manual: 1, paused: 5, no_sender: 3, in_flight: 1 };
  assert.deepEqual(countByDay(scenario, 1), [expected]);
  assert.equal(scenario.when({ type: 'RetryRun', version: null, run: 3 }), null);
  scenario.claimAttempt(3);
  scenario.outcome(3, responseOutcome(200));
  scenario.when({ type: 'CancelTask', version: null });
  assert.deepEqual(countByDay(scenario, 1), [{ succeeded: 3, manual: 1, paused: 5, no_sender: 3, cancelled: 1 }]);
});

test('outcomes from before entry version 10 are unknown', () => {
  const scenario = new Scenario();
  scenario.version = 9;
  scenario.create({ schedule: '0 * * * *' }).fireUntil(START_MS + 3 * HOUR);
  assert.equal(scenario.task.ledger, undefined);
  scenario.version = 10;
  scenario.fireUntil(START_MS + 5 * HOUR);
  assert.deepEqual(
    [3, 4, 5, 6].map((hour) => readLedgerStatus(scenario, START_MS + hour * HOUR)),
    ['unrecorded', 'done', 'done', 'missed'],
  );
});

test('random outcomes that arrive out of order keep exact totals in a bounded row', () => {
  for (const [seed, stepMs, failurePercent] of [
    [1, HOUR, 5],
    [2, HOUR, 50],
    [3, 5 * MINUTE, 1],
    [4, MINUTE, 30],
  ] as const) {
    const below = createSeededRandom(seed);
    const scenario = createIdle();
    const days = 20;
    const times = Array.from({ length: (days * DAY) / stepMs }, (_, at) => START_MS + at * stepMs);
    const failed = new Set(times.filter(() => below(100) < failurePercent));
    const ends = times.map((atMs) => ({ atMs, endMs: atMs + (below(10) === 0 ? below(4) * stepMs : 0) }));
    for (const { atMs } of ends.sort((one, other) => one.endMs - other.endMs)) {
      record(scenario, failed.has(atMs) ? 'failed' : 'succeeded', atMs);
      assert.ok((scenario.task.ledger?.spans.length ?? 0) <= 80);
    }
    for (const atMs of [...failed].filter((_, at) => at % 3 === 0)) {
      record(scenario, 'succeeded', atMs, true);
      failed.delete(atMs);
    }
    const counted = countByDay(scenario.at(START_MS + days * DAY), days);
    for (const [day, { succeeded = 0, failed: failures = 0 }] of counted.entries()) {
      const wanted = [...failed].filter((atMs) => Math.floor((atMs - START_MS) / DAY) === day).length;
      assert.deepEqual([failures, succeeded], [wanted, DAY / stepMs - wanted], `seed ${seed}, day ${day}`);
    }
    assert.equal(
      readHistory(scenario).spans.some(({ isApproximate }) => isApproximate),
      stepMs === MINUTE,
    );
  }
});

test('the pages of a ledger are deleted with their task', () => {
  const scenario = createIdle();
  for (let day = 0; day < 60; day += 1) record(scenario, 'failed', START_MS + day * DAY + day * day * MINUTE);
  const keys = [...listLedgerPageKeys(scenario.task)];
  assert.ok(keys.length > 1 && keys.every((key) => scenario.state.key(key) !== undefined));
  scenario.apply({
    requires: [],
    events: [{ type: 'TaskRemoved', taskId: scenario.taskId, runs: [] }],
    by: 'retention',
  });
  assert.deepEqual(
    keys.flatMap((key) => scenario.state.key(key) ?? []),
    [],
  );
});

test('an entry from before ledgers removes a task but no pages, as its release did (I4)', () => {
  for (const version of [APPLIES_SINCE.occurrences - 1, APPLIES_SINCE.occurrences]) {
    const scenario = createIdle();
    for (let day = 0; day < 60; day += 1) record(scenario, 'failed', START_MS + day * DAY + day * day * MINUTE);
    scenario.version = version;
    scenario.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId: scenario.taskId, runs: [] }], by: 'test' });
    assert.equal(scenario.state.tasks.size, 0);
    assert.equal(scenario.state.keys.size > 0, version < APPLIES_SINCE.occurrences);
  }
});

/** After two hours of this schedule, the ledger has only counts for the day. */
function createCountedOnly(): Scenario {
  const scenario = new Scenario().create({ schedule: '*/7 * * * * *' });
  scenario.fireUntil(START_MS + 2 * HOUR);
  assert.ok(readHistory(scenario).spans.some(({ isApproximate }) => isApproximate));
  return scenario;
}

const moveToInstant = (scenario: Scenario, atMs: number): void =>
  assert.equal(
    scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: new Date(atMs).toISOString() } }),
    null,
  );

test('a backfill finds a pause on a day that has only counts', () => {
  const scenario = createCountedOnly();
  scenario.when({ type: 'PauseTask', version: null });
  scenario.after(MINUTE).when({ type: 'ResumeTask', version: null });
  scenario.fireUntil(START_MS + 3 * HOUR);
  const context = { nowMs: scenario.nowMs, planner: schedulePlanner, limit: 10_000, history: readHistory(scenario) };
  const request = { fromMs: START_MS + 1, toMs: scenario.nowMs, again: false };
  assert.equal(scanBackfillDueTimes(scenario.task, [], request, context).count, 9);
});

test('runs are counted once after a recurring task becomes a one-time task', () => {
  const scenario = createCountedOnly();
  const before = countByDay(scenario, 1);
  moveToInstant(scenario, START_MS + 5 * HOUR);
  assert.deepEqual(countByDay(scenario, 1), before);
});

test('a missed instant is counted for a task that was recurring', () => {
  const scenario = new Scenario().create({ misfire: 'skip' });
  scenario.fireUntil(START_MS + 3 * MINUTE);
  moveToInstant(scenario, START_MS + HOUR);
  scenario.at(START_MS + 5 * HOUR).skipDueTimes();
  assert.deepEqual(countByDay(scenario, 1), [{ succeeded: 3, no_sender: 1 }]);
});

test('the outcome of a one-time task is unknown after retention deletes its run', () => {
  const scenario = new Scenario().create({ schedule: new Date(START_MS + HOUR).toISOString() });
  scenario.fireUntil(START_MS + HOUR);
  assert.ok(readHistory(scenario).sinceMs < START_MS);
  const pruned = { type: 'HistoryPruned', taskId: scenario.taskId, throughRun: 1, runs: [1] } as const;
  scenario.apply({ requires: [], events: [pruned], by: 'retention' });
  assert.equal(readHistory(scenario).sinceMs, START_MS + HOUR + 1);
});

test('a clock correction also corrects the time at which the expression changed', () => {
  const scenario = new Scenario().create({ schedule: '0 * * * *' });
  scenario.fireUntil(START_MS + HOUR);
  scenario.at(START_MS + 300 * DAY).when({ type: 'UpdateTask', version: null, changes: { schedule: '30 * * * *' } });
  const nowMs = START_MS + 2 * HOUR;
  scenario.state.putMeta({ ...scenario.state.meta(), logTimeMs: nowMs });
  const setRight = { takenThroughMs: nowMs, sentEarly: [], runs: [], byMs: 300 * DAY };
  const replanned = {
    type: 'TaskReplanned',
    taskId: scenario.taskId,
    nextAtMs: nowMs + 30 * MINUTE,
    setRight,
  } as const;
  scenario.at(nowMs).apply({ requires: [], events: [replanned], by: 'schedule' });
  assert.equal(scenario.task.ledger?.changedAtMs, nowMs);
});

test('a pause does not hide the runs that were overdue before it', () => {
  const scenario = new Scenario().create({ schedule: '0 * * * *' });
  scenario.at(START_MS + 10 * HOUR + MINUTE).when({ type: 'PauseTask', version: null });
  assert.deepEqual(countByDay(scenario.after(HOUR), 1), [{ changed: 10, paused: 1 }]);
  scenario.when({ type: 'ResumeTask', version: null });
  assert.deepEqual(countByDay(scenario, 1), [{ changed: 10, paused: 1 }]);
});

test('the time that a lost page covers is unknown, so a backfill does not repeat it', () => {
  const scenario = createIdle();
  const times = Array.from({ length: 60 }, (_, day) => START_MS + day * DAY + day * day * MINUTE);
  for (const atMs of times) record(scenario, 'succeeded', atMs);
  scenario.at(START_MS + 70 * DAY).state.removeKey([...listLedgerPageKeys(scenario.task)][1] ?? '');
  const statuses = times.slice(1).map((atMs) => readLedgerStatus(scenario, atMs));
  assert.deepEqual([...new Set(statuses)], ['unrecorded', 'done']);
});

test('a clock correction undoes the misses of the wrong clock, also in pages', () => {
  const scenario = new Scenario().create({ schedule: '0 9,12,17 * * *', misfire: 'skip' });
  const stepClock = (toMs: number) => {
    scenario.apply({ requires: [], events: [{ type: 'ClockJumped', fromMs: scenario.nowMs, toMs }], by: 'clock' });
    scenario.at(toMs);
  };
  stepClock(START_MS + 100 * DAY);
  scenario.skipDueTimes();
  assert.ok((scenario.task.ledger?.pages ?? 0) > 0);
  stepClock(START_MS + HOUR);
  const { setBack } = scenario.state.meta();
  scenario.apply(replanAfterBackwardStep(scenario.task, [], setBack, scenario.nowMs, schedulePlanner));
  scenario.fireUntil(START_MS + 100 * DAY);
  assert.deepEqual(countByDay(scenario, 100), Array(100).fill({ succeeded: 3 }));
});

test('a range that was backfilled with another expression is not reported as complete', () => {
  const scenario = new Scenario().create({ schedule: '0 6 * * *' });
  const range = { fromMs: START_MS - 2 * DAY, toMs: START_MS, again: false };
  const scan = () => {
    const context = { nowMs: scenario.nowMs, planner: schedulePlanner, limit: 100, history: readHistory(scenario) };
    return scanBackfillDueTimes(scenario.task, [], range, context);
  };
  const backfill = { spans: scan().spans, sinceMs: range.fromMs, again: false, replannedAtMs: null };
  assert.equal(scenario.when({ type: 'BackfillTask', version: null, ...backfill }), null);
  for (const run of [1, 2]) {
    scenario.claimAttempt(run);
    scenario.outcome(run, responseOutcome(200));
  }
  scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '0 6,18 * * *' } });
  const { count, ranAlready, crossesChangeAtMs } = scan();
  assert.deepEqual({ count, ranAlready, crossesChangeAtMs }, { count: 2, ranAlready: 2, crossesChangeAtMs: START_MS });
});
