import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner as planner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { TaskChanges } from '../../../src/tasks/decide/command.ts';
import { nominalMsOf } from '../../../src/tasks/execution.ts';
import { listLedgerPageKeys } from '../../../src/tasks/ledger/ledger.ts';
import { buildOccurrenceHistory, resolveOutcomes } from '../../../src/tasks/ledger/ledger-history.ts';
import { decodeDeadlineWatch, encodeDeadlineRowKey } from '../../../src/tasks/notifications/monitored-tasks.ts';
import { checkSuccessDeadline, decideSuccessDeadline } from '../../../src/tasks/notifications/success-deadline.ts';
import { findLastReplanMs } from '../../../src/tasks/occurrences/backfill.ts';
import { scanBackfillDueTimes } from '../../../src/tasks/occurrences/backfill-times.ts';
import { replanAfterCalendarChange } from '../../../src/tasks/occurrences/calendar-change.ts';
import { findDueTimeFreedBySkip, nextRegularDueMs } from '../../../src/tasks/occurrences/due-times.ts';
import { listOverdueOccurrences } from '../../../src/tasks/occurrences/schedule-change.ts';
import { decideBacklogWait } from '../../../src/tasks/retries/backlog-policy.ts';
import { isVisibleToClients } from '../../../src/tasks/runs/preclaim.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

/** Regression tests for faults that `npm run sim -- --edits` found. 4 January 2027 is a Monday. */

const HOUR_MS = 3_600_000;
const january = (day: number, hour = 0): number => Date.UTC(2027, 0, day, hour);
const off = (day: number) => [{ fromDay: january(day) / (24 * HOUR_MS), throughDay: january(day) / (24 * HOUR_MS) }];

const update = (given: Scenario, changes: TaskChanges): void =>
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes }), null);

/** Replaces the days off without an edit, as a calendar upload does, and replans the task. */
function uploadCalendar(given: Scenario, fields: TaskChanges, days: readonly number[]): void {
  const { schedule } = new Scenario().create({ ...fields, except: days.flatMap(off) }).task.definition;
  given.state.putTask({ ...given.task, definition: { ...given.task.definition, schedule } });
  const decision = replanAfterCalendarChange(given.task, given.nowMs, planner);
  if (decision !== null) given.apply(decision);
}

/** Sends the run with this due time by a backfill. The run succeeds. */
function backfillRun(given: Scenario, dueAtMs: number): void {
  const spans = [{ fromMs: dueAtMs, throughMs: dueAtMs }];
  const backfill = { version: null, sinceMs: dueAtMs, spans, replannedAtMs: null, again: false };
  assert.equal(given.when({ type: 'BackfillTask', ...backfill }), null);
  assert.ok(given.claimAttempt(given.task.runCount));
  given.outcome(given.task.runCount, responseOutcome(200));
}

/** Checks each deadline up to `untilMs` on time, as the leader does. Returns the times of the missed ones. */
function listMissedDeadlines(given: Scenario, untilMs: number): readonly number[] {
  const missedMs: number[] = [];
  const newest = Array.from({ length: given.task.runCount }, (_, at) => given.run(at + 1)).toReversed();
  for (let watch = readWatch(given); watch.checkAtMs <= untilMs; watch = readWatch(given)) {
    const { task, nowMs } = given.at(watch.checkAtMs);
    const result = checkSuccessDeadline(task, watch, { nowMs, planner, newest });
    if (result.missing !== null) missedMs.push(nowMs);
    given.apply(decideSuccessDeadline(task, result));
  }
  return missedMs;
}

function readHistory({ state, task, openRuns, nowMs }: Scenario) {
  const pages = [...listLedgerPageKeys(task)].flatMap((key) => state.key(key) ?? []);
  return buildOccurrenceHistory(task, pages, openRuns, { nowMs, planner });
}

const listOutcomes = (given: Scenario): readonly string[] =>
  readHistory(given).spans.flatMap(({ outcome, count }) => Array<string>(count).fill(outcome));

/** Scans a range as the HTTP route does, and returns the command that backfills it. */
function planBackfill(given: Scenario, fromMs: number, toMs: number) {
  const { task, nowMs } = given;
  const newest = Array.from({ length: task.runCount }, (_, at) => given.run(at + 1)).toReversed();
  const context = { nowMs, planner, limit: 100, history: readHistory(given) };
  const { spans } = scanBackfillDueTimes(task, newest, { fromMs, toMs, again: false }, context);
  const scan = { spans, replannedAtMs: findLastReplanMs(task), runCount: task.runCount };
  return { type: 'BackfillTask', version: null, sinceMs: fromMs, again: false, ...scan } as const;
}

/** Sends the queued runs of a backfill, and returns their nominal times. They succeed. */
function finishBackfill(given: Scenario): readonly number[] {
  const sentMs: number[] = [];
  while (given.task.backfills !== undefined) {
    const run = given.task.runCount;
    assert.ok(given.claimAttempt(run));
    given.outcome(run, responseOutcome(200));
    sentMs.push(nominalMsOf(given.run(run)));
  }
  return sentMs;
}

function readWatch({ state, taskId }: Scenario) {
  const row = state.key(encodeDeadlineRowKey(taskId));
  assert.ok(row, 'the task expects no run');
  return decodeDeadlineWatch(row);
}

const MONDAY_AND_TUESDAY = [4, 5].flatMap(off);

/** A task for Tuesdays, on Monday evening. If both days are off, its runs are dropped. */
const onMondayEvening = (changes: TaskChanges = {}): Scenario =>
  new Scenario().create({ schedule: '0 9 * * 2', otherwise: 'previous_workday', ...changes }).at(january(4, 20));

test('a run whose jitter is removed is due at once, and its deadline counts from then', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 1', jitterMs: 10 * HOUR_MS, expect: { withinMs: 60_000 } });
  given.at((given.task.nextAtMs ?? 0) - 1_000);
  update(given, { jitterMs: null });
  assert.deepEqual(readWatch(given).expected, { nominalMs: january(4, 9), dueAtMs: given.nowMs + 1 });
  assert.equal(given.task.nextAtMs, given.nowMs + 1);
});

for (const overlap of ['skip', 'queue'] as const)
  test(`a carried run that overlap: ${overlap} skips keeps its deadline while an earlier one is open`, () => {
    const withinMs = 60 * HOUR_MS;
    const given = new Scenario().create({ schedule: '0 9 * * *', jitterMs: HOUR_MS, overlap, expect: { withinMs } });
    const firstMs = given.task.nextAtMs ?? 0;
    assert.ok(given.at(firstMs).claim());
    update(given.at((given.task.nextAtMs ?? 0) - 500), { jitterMs: null });
    const carriedMs = given.nowMs + 1;
    if (overlap === 'skip') assert.ok(given.at(carriedMs).skipDueTimes());
    given.at(carriedMs + 24 * HOUR_MS).outcome(1, responseOutcome(200));
    assert.ok(given.claim());
    assert.deepEqual(listMissedDeadlines(given, carriedMs + withinMs), [carriedMs + withinMs]);
  });

/** Claims the first run, and removes the jitter just before the second. Returns the due time of that carried run. */
function carrySecondRun(given: Scenario): number {
  assert.ok(given.at(given.task.nextAtMs ?? 0).claim());
  update(given.at((given.task.nextAtMs ?? 0) - 500), { jitterMs: null });
  return given.nowMs + 1;
}

for (const endsAtMs of [null, january(4, 22) + HOUR_MS / 2])
  test(`all runs that are skipped behind a carried run keep their deadlines${endsAtMs ? ' after ends_at' : ''}`, () => {
    const withinMs = 30 * HOUR_MS;
    const fields = { schedule: '0 * * * *', jitterMs: 600_000, overlap: 'queue', expect: { withinMs } } as const;
    const given = new Scenario().at(january(4, 1) - 1).create({ ...fields, endsAtMs });
    const carriedMs = carrySecondRun(given);
    given.at(carriedMs + 20 * HOUR_MS).outcome(1, responseOutcome(200));
    assert.ok(given.claim());
    const regularMs = Array.from({ length: 19 }, (_, hours) => january(4, 3 + hours) + withinMs);
    assert.deepEqual(listMissedDeadlines(given, january(4, 21) + withinMs), [carriedMs + withinMs, ...regularMs]);
    assert.equal(readWatch(given).expected?.dueAtMs, january(4, 22));
  });

test('a skip of a carried run does not make the past times of a new schedule expected', () => {
  const fields = { schedule: '0 9 * * *', misfire: 'skip', expect: { withinMs: 24 * HOUR_MS } } as const;
  const given = new Scenario().at(january(4)).create(fields);
  update(given.at(january(4, 12)), { schedule: '0 10 * * *' });
  assert.ok(given.skipDueTimes());
  assert.deepEqual(listMissedDeadlines(given, january(6)), [january(5, 9)]);
});

test('a carried run that a pause skips keeps its deadline while an earlier one is open', () => {
  const withinMs = 60 * HOUR_MS;
  const given = new Scenario().create({ schedule: '0 9 * * *', jitterMs: HOUR_MS, expect: { withinMs } });
  const carriedMs = carrySecondRun(given);
  given.outcome(1, responseOutcome(200));
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  assert.equal(given.at(carriedMs + HOUR_MS).when({ type: 'ResumeTask', version: null }), null);
  assert.deepEqual(listMissedDeadlines(given, carriedMs + withinMs), [carriedMs + withinMs]);
});

for (const state of ['unclaimed', 'withheld', 'retrying'] as const)
  test(`a carried run that is ${state} keeps its deadline if it is skipped because its target is down`, () => {
    const withinMs = 60 * HOUR_MS;
    const given = new Scenario().create({ schedule: '*/10 * * * *', jitterMs: 300_000, expect: { withinMs } });
    const carriedMs = carrySecondRun(given);
    given.outcome(1, responseOutcome(200));
    if (state !== 'unclaimed') {
      assert.ok(given.at(carriedMs).claim());
      given.outcome(2, state === 'withheld' ? { kind: state, changed: false } : responseOutcome(503));
    }
    const { task, nowMs, openRuns } = given.at(carriedMs + 2 * HOUR_MS);
    const context = { nowMs, planner, aheadMs: 0, sender: given.sender, awaySinceMs: carriedMs };
    const verdict = decideBacklogWait(task, openRuns[0], context);
    assert.ok(verdict.kind === 'ends');
    given.apply(verdict.decision);
    assert.ok(listOutcomes(given).includes('target_down'));
    assert.deepEqual(listMissedDeadlines(given, carriedMs + withinMs), [carriedMs + withinMs]);
  });

test('a run is not expected if an edit adds it after its nominal time', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 2', jitterMs: 10 * HOUR_MS }).at(january(4, 9) + 1_000);
  update(given, { schedule: '0 9 * * 1', expect: { withinMs: HOUR_MS } });
  assert.equal(readWatch(given).expected?.nominalMs, january(11, 9));
});

test('restored runs are no longer missed, even if a later edit removes them', () => {
  const given = onMondayEvening({ schedule: '0 8,9,10 * * 2' });
  update(given, { except: MONDAY_AND_TUESDAY });
  assert.deepEqual(listOutcomes(given), ['changed', 'changed', 'changed']);
  update(given, { schedule: '0 9 * * 2', except: null });
  update(given, { schedule: '0 9 * * 3' });
  assert.deepEqual(listOutcomes(given), ['changed', 'changed']);
});

test('an upload restores a dropped run while an earlier run is overdue', () => {
  const fields = { schedule: '0 9 * * 1,5', otherwise: 'previous_workday' } as const;
  const given = new Scenario().at(january(2)).create(fields).at(january(6, 20));
  // Monday's run is overdue, and Friday's run moves to yesterday.
  update(given, { except: [6, 7, 8].flatMap(off) });
  assert.ok(listOutcomes(given).includes('changed'));
  uploadCalendar(given, fields, [30]);
  given.fireUntil(january(9));
  assert.deepEqual(listOutcomes(given), ['succeeded', 'succeeded']);
});

test('an upload adds a run that jitter still delays, also after an edit of another field', () => {
  const fields = { schedule: '0 9 * * *', jitterMs: 10 * HOUR_MS };
  const given = new Scenario().at(january(4, 20)).create({ ...fields, except: off(5) });
  update(given.at(january(5, 9) + 1), { tags: ['billing'] });
  uploadCalendar(given, fields, [30]);
  assert.equal(planner.nominalMs(given.task.definition.schedule, given.task.nextAtMs ?? 0), january(5, 9));
});

test('an upload adds no run whose nominal time had passed when an edit of `starts_at` allowed it', () => {
  const fields = { schedule: '0 9 * * *', jitterMs: 10 * HOUR_MS };
  const given = new Scenario().at(january(4, 20)).create({ ...fields, startsAtMs: january(8) });
  update(given.at(january(5, 9) + 1), { startsAtMs: null });
  uploadCalendar(given, fields, [30]);
  assert.equal(planner.nominalMs(given.task.definition.schedule, given.task.nextAtMs ?? 0), january(6, 9));
});

test('an edit of the days off adds no past run behind an overdue one', () => {
  // Thursday's runs move to Tuesday, and the task is created between them.
  const fields = { schedule: '0 9,17 * * 4', otherwise: 'previous_workday', misfire: 'skip' } as const;
  const given = new Scenario().at(january(5, 12)).create({ ...fields, except: [6, 7].flatMap(off) });
  update(given.at(january(6, 12)), { except: off(7) });
  assert.deepEqual(listOutcomes(given), ['waiting']);
  update(given.at(january(6, 13)), { overlap: 'skip' });
  assert.ok(given.skipDueTimes());
  assert.deepEqual(listOutcomes(given), ['no_sender']);
});

test('dropped runs do not count toward max_runs, so all of them are recorded', () => {
  const given = onMondayEvening({ schedule: '0 9,17 * * 2', maxRuns: 1 });
  update(given, { except: MONDAY_AND_TUESDAY });
  assert.deepEqual(listOutcomes(given), ['changed', 'changed']);
});

test('a run stays expected if one edit drops it and changes the deadline', () => {
  const given = onMondayEvening();
  update(given, { except: MONDAY_AND_TUESDAY, expect: { withinMs: HOUR_MS } });
  assert.equal(readWatch(given).checkAtMs, january(4, 21));
});

test('a run that is dropped twice is expected from the second change', () => {
  const given = onMondayEvening({ expect: { withinMs: 2 * HOUR_MS } });
  update(given, { except: MONDAY_AND_TUESDAY });
  update(given.at(january(4, 21)), { except: null });
  update(given, { except: MONDAY_AND_TUESDAY });
  const check = (watch = readWatch(given)) =>
    checkSuccessDeadline(given.task, watch, { nowMs: watch.checkAtMs, planner, newest: [] });
  const { missing, watch } = check();
  assert.equal(missing, null);
  assert.equal(watch?.checkAtMs, january(4, 23));
  assert.notEqual(check(watch).missing, null);
});

for (const [name, before, after] of [
  ['previous_workday', { schedule: '0 9 * * 2', otherwise: 'previous_workday', except: off(5) }, { except: null }],
  ['no workday shift', { schedule: '0 9 * * 1' }, { otherwise: 'next_workday', except: off(4) }],
] as const)
  test(`a backfilled run is not sent again when an edit moves it into the future (${name})`, () => {
    const given = new Scenario().at(january(4, 20)).create(before);
    backfillRun(given, january(4, 9));
    update(given, after);
    assert.deepEqual(given.fireUntil(january(9)), []);
  });

test('a backfill sends an occurrence that a calendar change has added to a backfilled range, and only once', () => {
  const fields = { schedule: '0 9 * * *' };
  const given = new Scenario().at(january(7)).create({ ...fields, except: off(5) });
  assert.equal(given.when(planBackfill(given, january(4), january(7))), null);
  assert.deepEqual(finishBackfill(given), [january(4, 9), january(6, 9)]);
  uploadCalendar(given, fields, [30]);
  const command = planBackfill(given, january(4), january(7));
  assert.equal(given.when(command), null);
  assert.deepEqual(finishBackfill(given), [january(5, 9)]);
  assert.equal(given.when(command)?.code, 'version_mismatch', 'a concurrent request has to scan again');
  assert.deepEqual(planBackfill(given, january(4), january(7)).spans, []);
});

test('a backfill does not reuse the due time, and with it the id, of an earlier backfill run', () => {
  const given = new Scenario()
    .at(january(7))
    .create({ schedule: '0 9 * * 2,4', otherwise: 'next_workday', except: off(5) });
  assert.equal(given.when(planBackfill(given, january(6), january(7))), null);
  assert.deepEqual(finishBackfill(given), [january(5, 9)]);
  update(given, { otherwise: 'previous_workday', except: off(7) });
  assert.deepEqual(planBackfill(given, january(6), january(7)).spans, []);
});

test('a preclaimed run that becomes due during a pause is reported as paused once it is returned', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 1' }).at(january(4, 9) - 400);
  assert.ok(given.claim(500));
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  assert.deepEqual(listOutcomes(given.after(500)), ['in_flight']);
  given.outcome(1, { kind: 'withheld', changed: true });
  assert.deepEqual(listOutcomes(given), ['paused']);
});

test('a run that is skipped after its task has become a one-time task stays in the report', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 1' }).at(january(4, 9) - 400);
  assert.ok(given.claim(500));
  update(given.after(500), { schedule: String(january(4, 9) + 60_000) });
  given.after(HOUR_MS).outcome(1, { kind: 'lost' });
  assert.ok(given.skipMissedRun(1));
  assert.deepEqual(listOutcomes(given), ['node_lost', 'waiting']);
});

for (const [version, type, afterMs, expected] of [
  [10, 'ResumeTask', 500, ['paused']],
  [11, 'ResumeTask', 500, ['cancelled']],
  [10, 'CancelTask', 100, []],
  [11, 'CancelTask', 100, ['cancelled']],
] as const)
  test(`${type} records a lost preclaim as [${expected}] in entry version ${version}`, () => {
    const given = new Scenario().create({ schedule: '0 9 * * 1' }).at(january(4, 9) - 400);
    given.version = version;
    assert.ok(given.claim(500));
    assert.equal(given.when({ type: 'PauseTask', version: null }), null);
    given.outcome(1, { kind: 'lost' });
    assert.equal(given.after(afterMs).when({ type, version: null }), null);
    assert.deepEqual(listOutcomes(given.after(500)), expected);
    assert.equal(isVisibleToClients(given.run(1), given.nowMs), version === 11);
  });

for (const command of [
  { type: 'ResumeTask', version: null },
  { type: 'UpdateTask', version: null, changes: { schedule: '0 10 * * *' } },
  { type: 'CancelTask', version: null },
] as const)
  test(`a run that moves into a pause is paused, and one that was overdue before it is missed (${command.type})`, () => {
    // Monday's run is overdue. Tuesday's run moves to Wednesday, and the pause begins in between.
    const given = new Scenario().create({ schedule: '0 9 * * 1,2', otherwise: 'next_workday', except: off(5) });
    assert.equal(given.at(january(5, 12)).when({ type: 'PauseTask', version: null }), null);
    assert.deepEqual(listOutcomes(given.at(january(6, 12))), ['changed', 'paused']);
    assert.equal(given.when(command), null);
    assert.deepEqual(listOutcomes(given).toSorted(), ['changed', 'paused']);
    const listed = given.task.records.filter(({ reason }) => reason === 'changed').map(({ fromMs }) => fromMs);
    assert.deepEqual(listed, [january(4, 9)]);
  });

test('a resume that a released leader wrote is replayed as that release does, so that members do not diverge', () => {
  const given = new Scenario().create({ schedule: '0 9 * * *' });
  assert.equal(given.at(january(4, 12)).when({ type: 'PauseTask', version: null }), null);
  // That release put the missed occurrences and those of the pause into one event.
  const unsent = listOverdueOccurrences(given.task, { nowMs: january(5, 12), planner });
  const resumed = { type: 'TaskResumed', taskId: given.taskId, nextAtMs: january(6, 9), unsent } as const;
  given.at(january(5, 12)).apply({ requires: [], events: [resumed], by: 'test' });
  assert.deepEqual(listOutcomes(given).toSorted(), ['changed', 'changed', 'changed', 'changed', 'paused']);
});

test('a run that a pause skipped is not sent when new jitter and an upload put it in the future', () => {
  const fields = { schedule: '0 9 * * *', jitterMs: 10 * HOUR_MS };
  const given = new Scenario().at(january(4, 8)).create({ schedule: fields.schedule, except: off(30) });
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  assert.equal(given.at(january(4, 9) + 1_000).when({ type: 'ResumeTask', version: null }), null);
  update(given, fields);
  uploadCalendar(given, fields, [29]);
  assert.deepEqual(given.fireUntil(january(5)), []);
});

test('less jitter does not drop a run that previous_workday has moved to today', () => {
  const given = new Scenario().create({
    schedule: '0 9 * * 2',
    otherwise: 'previous_workday',
    except: off(5),
    jitterMs: 10 * HOUR_MS,
  });
  update(given.at(january(4, 9) + 1_000), { jitterMs: null });
  assert.equal(given.fireUntil(january(9)).length, 1);
});

test('a second edit does not drop a run that the first one carried over on the same day', () => {
  const fields = { schedule: '0 9 * * 2', otherwise: 'previous_workday', except: off(5) } as const;
  const given = new Scenario().create({ ...fields, jitterMs: 10 * HOUR_MS });
  update(given.at(january(4, 9) + 1_000), { jitterMs: null, except: [5, 30].flatMap(off) });
  update(given, { endsAtMs: january(20) });
  assert.equal(given.fireUntil(january(9)).length, 1);
  assert.deepEqual(listOutcomes(given), ['succeeded']);
});

test('an edit records a dropped run that is not the next one', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 2,4' }).at(january(4, 20));
  update(given, { schedule: '0 9 * * 4', otherwise: 'previous_workday', except: [4, 5, 6, 7].flatMap(off) });
  assert.deepEqual(listOutcomes(given), ['changed']);
});

test('an overdue run is not superseded by a past day that an edit no longer excludes', () => {
  const given = new Scenario().create({ schedule: '0 9 * * *', except: off(2) }).at(january(2, 12));
  update(given, { except: null });
  assert.ok(given.claim());
  assert.equal(given.run(1).scheduledAtMs, january(1, 9));
  assert.equal(given.task.nextAtMs, january(3, 9));
});

test('a run that moves into a DST gap keeps its nominal time', () => {
  const schedule = { schedule: '30 2 * * 5', timezone: 'America/New_York', workdays: [0, 1, 2, 3, 4] };
  const given = new Scenario().at(Date.UTC(2027, 2, 11)).create({ ...schedule, otherwise: 'next_workday' });
  assert.deepEqual(given.fireUntil(Date.UTC(2027, 2, 15)), [Date.UTC(2027, 2, 14, 7)]);
  assert.equal(nominalMsOf(given.run(1)), Date.UTC(2027, 2, 12, 7, 30));
});

test('a run that became due in a pause stays expected across an edit, while an earlier deadline is open', () => {
  const given = new Scenario().create({ schedule: '0 9,17 * * 1', expect: { withinMs: 12 * HOUR_MS } });
  given.fireUntil(january(4, 10));
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  update(given.at(january(4, 18)), { except: off(20) });
  const context = { nowMs: january(4, 21), planner, newest: [given.run(1)] };
  assert.equal(checkSuccessDeadline(given.task, readWatch(given), context).watch?.expected?.dueAtMs, january(4, 17));
});

test('a run that was overdue before a pause stays expected after a resume and an edit', () => {
  const given = new Scenario()
    .at(january(4))
    .create({ schedule: '0 9,12,15 * * *', expect: { withinMs: 12 * HOUR_MS } });
  given.fireUntil(january(4, 9));
  assert.equal(given.at(january(4, 13)).when({ type: 'PauseTask', version: null }), null);
  assert.equal(given.at(january(4, 16)).when({ type: 'ResumeTask', version: null }), null);
  update(given, { except: off(20) });
  const context = { nowMs: january(4, 21), planner, newest: [given.run(1)] };
  assert.equal(checkSuccessDeadline(given.task, readWatch(given), context).watch?.expected?.dueAtMs, january(4, 12));
});

test('a calendar change in a pause records the later runs of an overdue day', () => {
  const given = new Scenario().create({ schedule: '0 9,17 * * 2', otherwise: 'previous_workday' });
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  const { definition } = new Scenario().create({
    schedule: '0 9,17 * * 2',
    otherwise: 'previous_workday',
    except: off(5),
  }).task;
  const decision = replanAfterCalendarChange({ ...given.task, definition }, january(5, 12), planner);
  const dropped = decision?.events.flatMap((event) =>
    event.type === 'DueTimesSkipped' ? (event.occurrences ?? []) : [],
  );
  assert.deepEqual(dropped, [{ fromMs: january(5, 17), throughMs: january(5, 17), count: 1 }]);
});

test('a run that jitter delays past midnight keeps its nominal time when that day becomes a day off', () => {
  const fields = { schedule: '0 0,23 * * 0', otherwise: 'next_workday', jitterMs: 20 * HOUR_MS } as const;
  const given = new Scenario().create(fields);
  given.fireUntil(january(4, 23));
  const dueAtMs = given.task.nextAtMs ?? 0;
  assert.ok(dueAtMs > january(5));
  const { schedule } = new Scenario().create({ ...fields, except: off(5) }).task.definition;
  assert.equal(planner.nominalMs(schedule, dueAtMs), january(3, 23));
});

test('a run whose jitter the next run limits keeps its nominal time when its day becomes a day off', () => {
  const { schedule } = new Scenario().create({ schedule: '* * * * * *', jitterMs: HOUR_MS, except: off(5) }).task
    .definition;
  assert.equal(planner.nominalMs(schedule, january(5, 12)), january(5, 12));
});

test('the two fires of a run that moves into a repeated hour have different nominal times', () => {
  const fields = { schedule: '30 2 * * 5', timezone: 'Europe/Berlin', dst: 'both', workdays: [0, 1, 2, 3, 4] };
  const given = new Scenario().at(Date.UTC(2027, 9, 28)).create({ ...fields, otherwise: 'next_workday' });
  assert.equal(given.fireUntil(Date.UTC(2027, 10, 1)).length, 2);
  assert.equal(nominalMsOf(given.run(2)) - nominalMsOf(given.run(1)), HOUR_MS);
});

test('raising max_runs does not make a past due time expected', () => {
  const given = new Scenario().create({ schedule: '0 9 * * *', maxRuns: 1, expect: { withinMs: 12 * HOUR_MS } });
  given.fireUntil(january(2));
  const watch = {
    sinceMs: january(1, 9),
    checkAtMs: january(2, 21),
    expected: { nominalMs: january(2, 9), dueAtMs: january(2, 9) },
  };
  given.apply({ requires: [], events: [{ type: 'SuccessExpected', taskId: given.taskId, watch }], by: 'schedule' });
  update(given.at(january(2, 10)), { maxRuns: 5 });
  assert.equal(readWatch(given).expected?.dueAtMs, january(3, 9));
});

test('a run that an edit drops behind an overdue run is not sent as well', () => {
  // The run of Monday 4 January is overdue. On Thursday, the days off move Friday's run to Wednesday.
  const given = new Scenario().at(january(3)).create({ schedule: '0 9 * * 1,5', otherwise: 'previous_workday' });
  update(given.at(january(7, 12)), { except: [...off(7), ...off(8)] });
  assert.deepEqual(given.fireUntil(january(10)), [january(4, 9)]);
  assert.deepEqual(listOutcomes(given).toSorted(), ['changed', 'succeeded']);
});

test('with succeeded_by, a success earlier in the same day meets a deadline that was set later', () => {
  const given = new Scenario().at(january(4, 8)).create({ schedule: '0 9,17 * * *' });
  given.fireUntil(january(4, 9));
  update(given, { expect: { byMinutes: 7 * 60 } });
  const context = { nowMs: january(5, 7), planner, newest: [given.run(1)] };
  assert.equal(checkSuccessDeadline(given.task, readWatch(given), context).missing, null);
});

test('a run that waits behind a carried run is sent after an upload removes its holiday', () => {
  const fields = { schedule: '0 9 * * 1,4', otherwise: 'next_workday' } as const;
  const given = new Scenario().create({ ...fields, except: off(4) });
  // Monday's run is carried over to Tuesday, and then to Friday, where it precedes Thursday's run.
  uploadCalendar(given.at(january(4, 12)), fields, [30]);
  uploadCalendar(given.at(january(5, 6)), fields, [5, 6, 7]);
  uploadCalendar(given.at(january(7, 12)), fields, [30]);
  given.fireUntil(january(9));
  const sentMs = Array.from({ length: given.task.runCount }, (_, at) => nominalMsOf(given.run(at + 1)));
  assert.deepEqual(sentMs, [january(4, 9), january(7, 9)]);
});

test('a restored run is no longer missed, even if the ledger wrote a page when the run was dropped', () => {
  // These times cannot share a span. Thursday's runs are on two UTC days, so the second day closes the first.
  const fields = { schedule: '0 1,2,4,8,13,21 * * 4', timezone: 'Asia/Tokyo', otherwise: 'previous_workday' } as const;
  const given = new Scenario().at(january(4)).create(fields);
  given.fireUntil(january(8));
  backfillRun(given.at(january(8)), january(-1, 16));
  backfillRun(given, january(-1, 19));
  update(given.at(january(13, 14)), { except: [13, 14].flatMap(off) });
  assert.ok(listOutcomes(given).includes('changed'));
  update(given, { except: null });
  assert.deepEqual(new Set(listOutcomes(given)), new Set(['succeeded']));
});

test('a change of the time zone does not delay the deadline of a run that was dropped twice', () => {
  const given = onMondayEvening({ expect: { byMinutes: 7 * 60 } });
  update(given, { except: MONDAY_AND_TUESDAY });
  update(given.at(january(4, 21)), { except: null });
  update(given, { except: MONDAY_AND_TUESDAY });
  update(given, { timezone: 'America/New_York' });
  assert.deepEqual(listMissedDeadlines(given, january(6)), [january(5, 7)]);
});

test('a success before a change of the time zone does not meet the next deadline in the new zone', () => {
  const given = new Scenario().at(january(4, 8)).create({ schedule: '0 9 * * *', expect: { byMinutes: 7 * 60 } });
  given.fireUntil(january(4, 9));
  // In Tokyo, the next run is at 00:00 UTC, and the deadline is at 22:00 UTC.
  update(given.at(january(4, 10)), { timezone: 'Asia/Tokyo' });
  assert.deepEqual(listMissedDeadlines(given, january(5, 23)), [january(5, 22)]);
});

test('runs before a change of the time zone still share the deadline that one of them has met', () => {
  const given = new Scenario().at(january(4, 8)).create({ schedule: '0 9,23 * * 1', expect: { byMinutes: 7 * 60 } });
  given.fireUntil(january(4, 9));
  assert.ok(given.at(january(4, 23)).claim());
  given.outcome(2, responseOutcome(400));
  // In Tokyo, the deadline is at 22:00 UTC, between the two runs.
  update(given.at(january(5)), { timezone: 'Asia/Tokyo' });
  assert.deepEqual(listMissedDeadlines(given, january(7)), []);
});

for (const [expect, backfilledHours, missedMs] of [
  [{ withinMs: HOUR_MS }, [9], [january(4, 21)]],
  [{ withinMs: HOUR_MS }, [17], [january(4, 21)]],
  [{ withinMs: HOUR_MS }, [9, 17], []],
  [{ byMinutes: 7 * 60 }, [], [january(5, 7)]],
  [{ byMinutes: 7 * 60 }, [9], []],
  [{ byMinutes: 7 * 60 }, [17], []],
] as const)
  test(`two dropped runs with ${JSON.stringify(expect)} and backfills of [${backfilledHours}] miss ${missedMs.length} deadlines`, () => {
    const given = onMondayEvening({ schedule: '0 9,17 * * 2', expect });
    update(given, { except: MONDAY_AND_TUESDAY });
    for (const hour of backfilledHours) backfillRun(given, january(1, hour));
    assert.deepEqual(listMissedDeadlines(given, january(6)), missedMs);
  });

test('a paused task stays paused when its last run ends and an upload then gives it another', () => {
  const fields = { schedule: '0 9 5,6 1 *', endsAtMs: january(7) };
  const given = new Scenario().create({ ...fields, except: off(6) });
  assert.ok(given.at(january(5, 9)).claim());
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  const task = structuredClone(given.task);
  task.definition.schedule.within.except.calendars = ['office'];
  given.state.putTask(task);
  given.outcome(1, responseOutcome(200));
  uploadCalendar(given, fields, [20]);
  assert.deepEqual([given.task.state, given.task.nextAtMs], ['paused', january(6, 9)]);
});

test('on a day with counts only, a backfill of a whole outage leaves no missed run', () => {
  const outage = { fromMs: january(4, 9), throughMs: january(4, 11), count: 3 };
  const excluded = {
    outcome: 'excluded',
    fromMs: january(4, 1),
    throughMs: january(4, 20),
    count: 2,
    isApproximate: true,
  } as const;
  const missed = { ...outage, outcome: 'no_sender', isApproximate: true } as const;
  const backfilled = { ...outage, outcome: 'succeeded', isRepeat: true } as const;
  assert.deepEqual(resolveOutcomes([excluded, missed, backfilled], [january(4), january(5)]), [[excluded, backfilled]]);
});

test('an edit that carries an overdue run adds no jittered run from before the edit', () => {
  const editedAtMs = START_MS + 60_274;
  // The creation time decides the task's id, and so its jitter.
  for (let createdMs = 35_040; createdMs < 35_052; createdMs += 1) {
    const given = new Scenario().at(START_MS + createdMs).create({ schedule: '@every 5s', jitterMs: 1_000 });
    given.at(given.task.nextAtMs ?? 0).claim();
    const changes = { schedule: '*/3 * * * * *', jitterMs: 4_000 };
    given.at(editedAtMs).when({ type: 'UpdateTask', version: null, changes });
    assert.equal(given.task.carried?.length, 1);
    const plannedMs = nextRegularDueMs(given.task, editedAtMs, planner) ?? 0;
    assert.equal(planner.nominalMs(given.task.definition.schedule, plannedMs), START_MS + 63_000);
    given.after(8).claim();
    assert.equal(given.task.nextAtMs, plannedMs);
  }
});

test('a task that gets jitter at its max_runs does not regain the time of its last run', () => {
  const given = new Scenario().create({ schedule: '@hourly', after: ['dump'], maxRuns: 1 }).after(HOUR_MS);
  given.claim();
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { jitterMs: HOUR_MS / 2 } }), null);
  const regainedMs = findDueTimeFreedBySkip(given.task, given.run(1), planner) ?? 0;
  assert.equal(planner.nominalMs(given.task.definition.schedule, regainedMs), START_MS + 2 * HOUR_MS);
});

test('runs that previous_workday moves to earlier today are sent at once, in their order and only once', () => {
  const given = onMondayEvening({ schedule: '0 8,9,21 * * 2' });
  update(given, { except: off(5) });
  assert.deepEqual(given.fireUntil(january(4, 22)), [january(4, 20) + 1, january(4, 20) + 2, january(4, 21)]);
  update(given, { except: null });
  assert.deepEqual(given.fireUntil(january(9)), []);
});

test('runs beyond the limit that wait behind a carried run are missed if an upload removes their holiday', () => {
  const fields = { schedule: '*/10 * * * 1,4', otherwise: 'next_workday' } as const;
  const given = new Scenario().create({ ...fields, except: off(4) });
  assert.equal(given.fireUntil(january(6) - 900_000).length, 143);
  // Monday's last run is carried over to Friday, and Thursday's 144 runs wait behind it.
  uploadCalendar(given, fields, [30]);
  uploadCalendar(given, fields, [5, 6, 7]);
  uploadCalendar(given.at(january(8) - 300_000), fields, [30]);
  uploadCalendar(given, fields, [31]);
  given.fireUntil(january(9, 12));
  const count = (wanted: string): number => listOutcomes(given).filter((outcome) => outcome === wanted).length;
  assert.deepEqual([count('succeeded'), count('calendar_changed')], [143 + 100, 45]);
});

test('an occurrence that a change puts at the time of a skipped run is recorded, and restored by a later change', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 1', otherwise: 'next_workday', except: off(4) });
  assert.equal(given.when({ type: 'SkipRun', version: null, dueAtMs: january(5, 9) }), null);
  update(given, { schedule: '0 9 * * 2' });
  update(given, { except: null });
  assert.deepEqual(listOutcomes(given), ['manual', 'excluded']);
  update(given, { except: off(5) });
  assert.deepEqual(given.fireUntil(january(9)), [january(6, 9)]);
  assert.deepEqual(listOutcomes(given), ['manual', 'succeeded']);
});

for (const version of [19, 20]) {
  test(`only an entry since version 20 keeps a dropped run for an alert (version ${version})`, () => {
    const given = Object.assign(onMondayEvening(), { version });
    update(given, { except: MONDAY_AND_TUESDAY });
    assert.deepEqual([listOutcomes(given), given.task.lostTimes !== undefined], [['changed'], version === 20]);
  });

  test(`only an entry since version 20 records a replaced run that was never delivered (version ${version})`, () => {
    const given = Object.assign(new Scenario(), { version }).create({ schedule: '0 * * * *', overlap: 'replace' });
    given.at(START_MS + HOUR_MS).claim();
    given.outcome(1, responseOutcome(503));
    given.at(START_MS + 2 * HOUR_MS).claim();
    const isRecorded = given.task.records.some(({ reason }) => reason === 'target_down');
    assert.deepEqual([given.run(1).countsAs, isRecorded], ['missed', version === 20]);
  });
}

test('an occurrence at the time of a skipped run leaves no record if a change removes it before its time', () => {
  const given = new Scenario().create({ schedule: '0 9 * * 1', otherwise: 'next_workday', except: off(4) });
  assert.equal(given.when({ type: 'SkipRun', version: null, dueAtMs: january(5, 9) }), null);
  update(given, { schedule: '0 9 * * 2' });
  update(given, { schedule: '0 9 * * 3' });
  given.fireUntil(january(9));
  assert.deepEqual(listOutcomes(given), ['manual', 'succeeded']);
});
