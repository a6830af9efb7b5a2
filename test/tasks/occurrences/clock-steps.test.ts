import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { decideChange } from '../../../src/tasks/decide/decide.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { ageCutoffMs } from '../../../src/tasks/occurrences/clock-jumps.ts';
import { nextDueMs, restrictToCurrentSchedule } from '../../../src/tasks/occurrences/due-times.ts';
import { isAffectedByClockStep, replanAfterBackwardStep } from '../../../src/tasks/occurrences/replan.ts';
import { decideDeadlineExtension } from '../../../src/tasks/runs/job.ts';
import { isPreclaimed, isVisibleToClients } from '../../../src/tasks/runs/preclaim.ts';
import type { Task } from '../../../src/tasks/task.ts';
import { JOB_ACCEPTED, jobReport, responseOutcome, Scenario, START_MS } from '../scenario.ts';

const SECOND = 1_000;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const YEARS = 3_652 * DAY;

const stepClock = (scenario: Scenario, fromMs: number, toMs: number): void => {
  scenario.apply({ requires: [], events: [{ type: 'ClockJumped', fromMs, toMs }], by: 'clock' });
  scenario.at(toMs);
};

/** Runs the leader's per-task correction after a backward clock step. Returns whether the task changed. */
function correctTask(scenario: Scenario, keptRuns = 1_000): boolean {
  const { setBack } = scenario.state.meta();
  assert.ok(setBack !== undefined);
  if (!isAffectedByClockStep(scenario.task, setBack)) return false;
  const newest = [...scenario.state.executions.values()].toSorted((a, b) => b.run - a.run).slice(0, keptRuns);
  const decision = replanAfterBackwardStep(
    scenario.task,
    newest as Execution[],
    setBack,
    scenario.nowMs,
    schedulePlanner,
  );
  if (decision === null) return false;
  assert.deepEqual(scenario.apply(decision), [{ applied: true }]);
  return true;
}

const minutesOf = (fired: readonly number[], fromMs = START_MS): number[] => fired.map((ms) => (ms - fromMs) / MINUTE);

describe('a clock that runs ahead and is then corrected', () => {
  for (const [label, aheadMs] of [
    ['an hour', HOUR],
    ['ten years', YEARS],
  ] as const) {
    test(`after a clock was ${label} ahead, skipped due times are due again and sent ones are not`, () => {
      const scenario = new Scenario().create({ schedule: '* * * * *' });
      const before = scenario.fireUntil(START_MS + 10 * MINUTE);
      stepClock(scenario, scenario.nowMs, scenario.nowMs + aheadMs);
      const early = scenario.fireUntil(scenario.nowMs + 3 * MINUTE);
      const rightMs = START_MS + 13 * MINUTE + 30 * SECOND;
      stepClock(scenario, scenario.nowMs + 30 * SECOND, rightMs);
      assert.ok(correctTask(scenario));
      const after = scenario.fireUntil(START_MS + 80 * MINUTE);
      // The misfire policy sends only the last run that became due while the clock was wrong.
      assert.deepEqual(minutesOf(after).slice(0, 3), [13, 14, 15]);
      const all = [...before, ...early, ...after];
      assert.equal(new Set(all).size, all.length, 'no due time is sent twice');
      if (aheadMs === HOUR) {
        assert.deepEqual(
          minutesOf([...early, ...after].toSorted((a, b) => a - b)),
          Array.from({ length: 68 }, (_, at) => 13 + at),
          'no minute is skipped',
        );
        assert.equal(scenario.task.sentEarly, undefined, 'past spans are pruned');
      } else assert.equal(scenario.task.sentEarly?.length, 1);
      const missed = scenario.task.records.filter(({ type }) => type === 'DueTimesSkipped');
      assert.deepEqual(
        missed.map(({ fromMs = 0, throughMs = 0 }) => minutesOf([fromMs, throughMs + 1])),
        [[11, 13]],
      );
    });
  }

  test('a run that was skipped manually while the clock was ahead stays skipped after the correction', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    stepClock(scenario, scenario.nowMs, scenario.nowMs + HOUR);
    const early = scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
    const skippedMs = scenario.task.nextAtMs ?? 0;
    assert.equal(scenario.when({ type: 'SkipRun', version: null, dueAtMs: skippedMs }), null);
    early.push(...scenario.fireUntil(skippedMs + 3 * MINUTE));
    stepClock(scenario, scenario.nowMs, START_MS + 8 * MINUTE);
    assert.ok(correctTask(scenario));
    const after = scenario.fireUntil(START_MS + 80 * MINUTE);
    const all = [...early, ...after];
    assert.equal(new Set(all).size, all.length, 'no due time is sent twice');
    assert.ok(!all.includes(skippedMs));
    assert.ok(after.includes(skippedMs - 30 * MINUTE) && after.includes(skippedMs + 5 * MINUTE));
  });

  test('a clock correction does not undo a skip that is committed while the correction is being decided', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    stepClock(scenario, scenario.nowMs, scenario.nowMs + HOUR);
    scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
    stepClock(scenario, scenario.nowMs, START_MS + 8 * MINUTE);
    const { setBack } = scenario.state.meta();
    const newest = [...scenario.state.executions.values()].toSorted((a, b) => b.run - a.run);
    const stale = replanAfterBackwardStep(scenario.task, newest, setBack, scenario.nowMs, schedulePlanner);
    const skippedMs = scenario.task.nextAtMs;
    assert.equal(scenario.when({ type: 'SkipRun', version: null, dueAtMs: skippedMs }), null);
    assert.equal(scenario.apply(stale)[0].applied, false);
    assert.ok(correctTask(scenario));
    assert.ok(!scenario.fireUntil(START_MS + 80 * MINUTE).includes(skippedMs));
  });

  for (const [label, report] of [
    ['accepted', null],
    ['reported as running', jobReport('running')],
  ] as const)
    test(`the deadline of a job that was ${label} while the clock was ahead is corrected`, () => {
      const scenario = new Scenario().create({ completion: 'report' });
      scenario.at(START_MS + MINUTE).claim();
      if (report !== null) scenario.outcome(1, JOB_ACCEPTED);
      stepClock(scenario, scenario.nowMs, scenario.nowMs + DAY);
      if (report === null)
        scenario.outcome(1, { ...JOB_ACCEPTED, startedAtMs: scenario.nowMs, endedAtMs: scenario.nowMs });
      else scenario.job(1, report);
      stepClock(scenario, scenario.nowMs + MINUTE, START_MS + 2 * MINUTE);
      assert.ok(correctTask(scenario));
      const deadlineMs = scenario.run(1).nextAttemptAtMs ?? 0;
      assert.ok(deadlineMs > scenario.nowMs && deadlineMs <= scenario.nowMs + HOUR, new Date(deadlineMs).toISOString());
    });

  for (const isExtended of [true, false])
    test(`a job’s deadline that was ${isExtended ? 'extended while' : 'set before'} the clock was ahead is right afterwards`, () => {
      const scenario = new Scenario().create({ completion: 'report', deadlineMs: HOUR });
      scenario.at(START_MS + MINUTE).claim();
      scenario.outcome(1, JOB_ACCEPTED);
      stepClock(scenario, scenario.nowMs, scenario.nowMs + DAY);
      if (isExtended)
        scenario.apply(decideDeadlineExtension(scenario.task, scenario.run(1), scenario.nowMs, scenario.nowMs));
      const deadlineMs = scenario.run(1).nextAttemptAtMs ?? 0;
      stepClock(scenario, scenario.nowMs, START_MS + MINUTE);
      correctTask(scenario);
      assert.equal(scenario.run(1).nextAttemptAtMs, isExtended ? deadlineMs - DAY : deadlineMs);
    });

  test('a manual retry that was requested while the clock was ahead is due after the correction', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    scenario.at(START_MS + HOUR).claim();
    scenario.outcome(1, responseOutcome(400));
    stepClock(scenario, scenario.nowMs, scenario.nowMs + DAY);
    assert.equal(scenario.when({ type: 'RetryRun', version: null, run: 1 }), null);
    stepClock(scenario, scenario.nowMs, START_MS + HOUR + MINUTE);
    correctTask(scenario);
    assert.equal(scenario.run(1).nextAttemptAtMs, scenario.nowMs);
  });

  test('a cron or interval task that was created while the clock was ahead follows the corrected time', () => {
    for (const schedule of ['* * * * *', '@every 1m']) {
      const scenario = new Scenario().at(START_MS);
      scenario.create({ schedule: '@yearly' });
      stepClock(scenario, START_MS, START_MS + YEARS);
      scenario.create({ schedule });
      scenario.fireUntil(START_MS + YEARS + 2 * MINUTE);
      stepClock(scenario, scenario.nowMs + 10 * SECOND, START_MS + 2 * MINUTE + 10 * SECOND);
      assert.ok(correctTask(scenario));
      assert.ok((scenario.task.nextAtMs ?? 0) <= START_MS + 3 * MINUTE + 10 * SECOND, schedule);
      assert.ok(scenario.task.createdAtMs <= scenario.nowMs);
      assert.equal(scenario.fireUntil(START_MS + 10 * MINUTE).length >= 7, true, schedule);
    }
  });

  for (const command of [
    { type: 'ResumeTask', version: null },
    { type: 'UpdateTask', version: null, changes: { name: 'x' } },
  ] as const)
    test(`a ${command.type} that was evaluated before a paused task’s clock correction does not undo the correction`, () => {
      const scenario = new Scenario().create({ schedule: '* * * * *' });
      stepClock(scenario, scenario.nowMs, scenario.nowMs + YEARS);
      scenario.fireUntil(scenario.nowMs + MINUTE);
      scenario.when({ type: 'PauseTask', version: null });
      stepClock(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
      const { taskId, task, nowMs } = scenario;
      const context = { nowMs, logTimeMs: nowMs, planner: schedulePlanner, by: 'test' };
      const decided = decideChange({ ...command, taskId }, task, [], context);
      assert.ok(decided.ok);
      assert.ok(correctTask(scenario));
      assert.deepEqual(
        scenario.apply(decided.value).map(({ applied }) => applied),
        [false],
      );
      assert.equal(scenario.when(command), null);
      assert.ok((scenario.task.nextAtMs ?? 0) <= START_MS + 3 * MINUTE, `${scenario.task.nextAtMs}`);
    });

  test('after a clock correction, resume and update follow the corrected time and send nothing twice', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    stepClock(scenario, START_MS, START_MS + HOUR);
    const early = scenario.fireUntil(START_MS + HOUR + 2 * MINUTE);
    stepClock(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
    assert.ok(correctTask(scenario));
    assert.equal(scenario.when({ type: 'PauseTask', version: null }), null);
    assert.equal(scenario.when({ type: 'ResumeTask', version: null }), null);
    assert.equal(scenario.task.nextAtMs, START_MS + 3 * MINUTE);
    assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/2 * * * *' } }), null);
    assert.equal(scenario.task.nextAtMs, START_MS + 4 * MINUTE);
    const after = scenario.fireUntil(START_MS + 70 * MINUTE);
    assert.ok(after.every((ms) => !early.includes(ms)));
  });

  test('after a clock correction, the next run is scheduled after the range of a pending backfill', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    stepClock(scenario, START_MS, START_MS + HOUR);
    const spans = [{ fromMs: START_MS + MINUTE, throughMs: START_MS + 20 * MINUTE }];
    const request = { sinceMs: START_MS, spans, replannedAtMs: null, again: false } as const;
    scenario.fireUntil(scenario.nowMs + MINUTE);
    assert.equal(scenario.when({ type: 'BackfillTask', version: null, ...request }), null);
    stepClock(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
    assert.ok(correctTask(scenario));
    assert.equal(scenario.task.nextAtMs, START_MS + 21 * MINUTE);
  });

  test('a clock correction treats a run that was cancelled by the overlap policy replace as already sent', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *', overlap: 'replace' });
    stepClock(scenario, START_MS, START_MS + HOUR);
    const early = [1, 2, 3].map((minute) => {
      scenario.at(START_MS + HOUR + minute * MINUTE);
      assert.ok(scenario.claim());
      return scenario.run(scenario.task.runCount).scheduledAtMs;
    });
    stepClock(scenario, scenario.nowMs, START_MS + 3 * MINUTE);
    assert.ok(correctTask(scenario));
    const after = scenario.fireUntil(START_MS + 70 * MINUTE);
    assert.ok(after.length > 60);
    assert.deepEqual(
      after.filter((ms) => early.includes(ms)),
      [],
    );
  });

  test('a clock correction treats due times as already sent if their runs may have been deleted by retention', () => {
    const scenario = new Scenario().create({ schedule: '* * * * * *' });
    stepClock(scenario, START_MS, START_MS + HOUR);
    const early = scenario.fireUntil(START_MS + HOUR + 2 * MINUTE);
    stepClock(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
    assert.ok(correctTask(scenario, 50));
    const after = scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
    assert.equal(new Set([...early, ...after]).size, early.length + after.length);
    assert.ok(after.length > 3_500);
  });

  for (const keptRuns of [0, 1])
    for (const interruption of ['nothing', 'a misfire', 'a manual run'] as const)
      test(`a clock correction repeats no run if ${keptRuns} runs are retained after ${interruption}`, () => {
        const scenario = new Scenario().create({ schedule: '* * * * *' });
        stepClock(scenario, START_MS, START_MS + HOUR);
        const early = scenario.fireUntil(START_MS + HOUR + 5 * MINUTE);
        if (interruption === 'a misfire') early.push(...scenario.after(10 * MINUTE).fireUntil(scenario.nowMs));
        if (interruption === 'a manual run') scenario.when({ type: 'RunTask', version: null });
        stepClock(scenario, scenario.nowMs, START_MS + 30 * SECOND);
        assert.ok(correctTask(scenario, keptRuns));
        const after = scenario.fireUntil(START_MS + 2 * HOUR);
        assert.deepEqual(
          minutesOf([...early, ...after].toSorted((a, b) => a - b)),
          Array.from({ length: 120 }, (_, at) => at + 1),
        );
      });

  test('a clock correction moves a pending retry back by the size of the step', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    stepClock(scenario, START_MS, START_MS + YEARS);
    scenario.claim();
    scenario.outcome(1, responseOutcome(500), 0.99);
    const waitsMs = (scenario.run(1).nextAttemptAtMs ?? 0) - scenario.nowMs;
    stepClock(scenario, scenario.nowMs, START_MS + SECOND);
    assert.ok(correctTask(scenario));
    assert.equal(scenario.run(1).nextAttemptAtMs, scenario.nowMs + waitsMs);
  });

  test('a run that was sent early and fails after the correction is retried without waiting for its due time', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    stepClock(scenario, START_MS, START_MS + HOUR);
    scenario.claim();
    stepClock(scenario, scenario.nowMs, START_MS + SECOND);
    assert.ok(correctTask(scenario));
    scenario.outcome(1, responseOutcome(500), 0);
    assert.ok(scenario.claimAttempt(1));
    assert.equal(isPreclaimed(scenario.run(1)), false);
  });

  test('a run claimed in advance that was not due even by the wrong clock fires at its real due time', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    stepClock(scenario, START_MS, START_MS + 2 * HOUR - 2 * SECOND);
    scenario.fireUntil(START_MS + 2 * HOUR - 2 * SECOND);
    assert.ok(scenario.claim(2 * SECOND));
    stepClock(scenario, START_MS + 2 * HOUR - SECOND, START_MS + 3 * SECOND);
    assert.ok(correctTask(scenario));
    assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 3 * HOUR)), [120, 180]);
  });

  for (const outcome of [{ kind: 'lost' }, { kind: 'withheld', changed: true }] as const)
    test(`a run claimed in advance that became due under a fast clock and is then ${outcome.kind} is resent immediately`, () => {
      const scenario = new Scenario().create({ schedule: '0 * * * *' });
      stepClock(scenario, START_MS, START_MS + HOUR - 2 * SECOND);
      assert.ok(scenario.claim(2 * SECOND));
      stepClock(scenario, START_MS + HOUR + SECOND, START_MS + 3 * SECOND);
      assert.ok(correctTask(scenario));
      assert.equal(scenario.run(1).state, 'attempting');
      scenario.outcome(1, outcome);
      assert.ok(scenario.claimAttempt(1));
      assert.equal(isPreclaimed(scenario.run(1)), false);
      scenario.outcome(1, responseOutcome(200));
      assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 3 * HOUR)), [120, 180], 'the run is not sent twice');
    });
});

describe('a clock correction after retention has deleted runs', () => {
  const at = (minute: number): number => START_MS + minute * MINUTE;
  const range = (from: number, through: number): number[] =>
    Array.from({ length: through - from + 1 }, (_, index) => from + index);

  function deleteRuns(scenario: Scenario, runs: readonly number[]): void {
    const events = [{ type: 'HistoryPruned', taskId: scenario.taskId, throughRun: 0, runs }] as const;
    assert.deepEqual(scenario.apply({ requires: [], events, by: 'retention' }), [{ applied: true }]);
  }

  /** Runs 1 to 6 are sent early, for minutes 60 to 65. The clock is then corrected to minute 1, which is run 7. */
  function sendEarlyAndCorrect(deleted: readonly number[] = []): Scenario {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    stepClock(scenario, START_MS, at(60) + 30 * SECOND);
    assert.deepEqual(minutesOf(scenario.fireUntil(at(65))), range(60, 65));
    deleteRuns(scenario, deleted);
    stepClock(scenario, scenario.nowMs, START_MS + 30 * SECOND);
    assert.ok(correctTask(scenario));
    return scenario;
  }

  for (const [label, throughMinute, deleted, expected] of [
    ['the oldest runs that were sent early', 20, range(1, 3), [...range(21, 59), ...range(66, 80)]],
    ['the runs after one that was sent early', 20, range(2, 22), [...range(21, 59), ...range(66, 80)]],
    ['runs that were sent early and whose due times have passed', 70, range(1, 6), range(71, 80)],
  ] as const)
    test(`a second backward step omits and repeats no due time without ${label}`, () => {
      const scenario = sendEarlyAndCorrect();
      scenario.fireUntil(at(throughMinute));
      deleteRuns(scenario, deleted);
      stepClock(scenario, scenario.nowMs, at(10));
      assert.ok(correctTask(scenario));
      assert.deepEqual(minutesOf(scenario.fireUntil(at(80))), expected);
    });

  test('a second backward step makes the due times of a pause due again', () => {
    const scenario = sendEarlyAndCorrect([1, 2, 3]);
    scenario.fireUntil(at(20));
    assert.equal(scenario.when({ type: 'PauseTask', version: null }), null);
    assert.equal(scenario.at(at(25) + SECOND).when({ type: 'ResumeTask', version: null }), null);
    scenario.fireUntil(at(30));
    stepClock(scenario, scenario.nowMs, at(10));
    assert.ok(correctTask(scenario));
    assert.deepEqual(minutesOf(scenario.fireUntil(at(32))), [...range(21, 25), 31, 32]);
  });

  test('a new leader that repeats the correction omits no due time', () => {
    const scenario = sendEarlyAndCorrect([1, 2, 3]);
    correctTask(scenario);
    assert.deepEqual(minutesOf(scenario.fireUntil(at(70))), [...range(1, 59), ...range(66, 70)]);
  });

  test('skipped due times are due again if an earlier due time was skipped after them', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    assert.ok(scenario.at(at(1)).claim());
    stepClock(scenario, at(1), at(60) + 30 * SECOND);
    scenario.fireUntil(at(65));
    // The first run has waited for its target until now.
    const { taskId } = scenario;
    const events = [
      { type: 'DueTimesSkipped', taskId, fromMs: at(1), throughMs: at(1), reason: 'target_down' },
      { type: 'ExecutionsWithdrawn', taskId, runs: [1], takenThroughMs: null, isSkipped: true },
    ] as const;
    scenario.outcome(1, responseOutcome(503));
    assert.deepEqual(scenario.apply({ requires: [], events, by: 'schedule' }), [{ applied: true }]);
    deleteRuns(scenario, range(1, 4));
    stepClock(scenario, scenario.nowMs, at(1) + 30 * SECOND);
    assert.ok(correctTask(scenario));
    assert.deepEqual(minutesOf(scenario.fireUntil(at(70))), [...range(2, 59), ...range(66, 70)]);
  });
});

test('after a clock correction, runs claimed in advance are visible to clients only if they were due by the wrong clock', () => {
  const scenario = new Scenario().create({ schedule: '* * * * * *' });
  stepClock(scenario, START_MS, START_MS + HOUR);
  while (scenario.claim(2 * SECOND) !== null);
  const runs = Array.from({ length: scenario.task.runCount }, (_, at) => at + 1);
  const fromMs = scenario.nowMs + SECOND;
  const wereDue = runs.map((run) => scenario.run(run).scheduledAtMs <= fromMs);
  assert.deepEqual([wereDue.at(-2), wereDue.at(-1)], [true, false]);
  stepClock(scenario, fromMs, START_MS + 2 * SECOND);
  assert.ok(correctTask(scenario));
  assert.deepEqual(
    runs.map((run) => isVisibleToClients(scenario.run(run), scenario.nowMs)),
    wereDue,
  );
});

test('a clock that falls behind does not resend due times that were already sent', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  const before = scenario.fireUntil(START_MS + 90 * MINUTE);
  stepClock(scenario, scenario.nowMs, scenario.nowMs - HOUR);
  assert.ok(correctTask(scenario));
  const behind = scenario.fireUntil(scenario.nowMs + 2 * MINUTE);
  stepClock(scenario, scenario.nowMs, START_MS + 92 * MINUTE);
  const after = scenario.fireUntil(START_MS + 95 * MINUTE);
  assert.deepEqual(behind, []);
  assert.deepEqual(minutesOf(after), [91, 92, 93, 94, 95]);
  assert.ok(after.every((ms) => !before.includes(ms)));
});

describe('a clock that runs behind and is then corrected', () => {
  const createWhileBehind = (changes: Parameters<Scenario['create']>[0]): Scenario => {
    const scenario = new Scenario().create({ schedule: '@yearly' });
    scenario.at(START_MS + 12 * HOUR);
    stepClock(scenario, scenario.nowMs, scenario.nowMs - HOUR);
    return scenario.after(5 * MINUTE).create(changes);
  };
  /** The clock is corrected at 12:10 real time, and the task was created at 12:05. */
  const stepForward = (scenario: Scenario, offMs = 0): Scenario => {
    stepClock(scenario, START_MS + 11 * HOUR + 10 * MINUTE, START_MS + 12 * HOUR + 10 * MINUTE + offMs);
    return scenario;
  };
  const fires = (scenario: Scenario): number[] => minutesOf(scenario.fireUntil(START_MS + 13 * HOUR + 45 * MINUTE));

  test('a task that was created while the clock was behind does not fire for earlier due times', () => {
    assert.deepEqual(fires(stepForward(createWhileBehind({ schedule: '30 * * * *' }))), [12 * 60 + 30, 13 * 60 + 30]);
    assert.deepEqual(fires(stepForward(createWhileBehind({ schedule: '@every 40m' }))), [
      12 * 60 + 25,
      13 * 60 + 5,
      13 * 60 + 45,
    ]);
    const restarted = stepForward(createWhileBehind({ schedule: '30 * * * *' }), MINUTE);
    assert.deepEqual(fires(restarted), [12 * 60 + 30, 13 * 60 + 30]);
    const paused = createWhileBehind({ schedule: '30 * * * *' });
    assert.equal(paused.when({ type: 'PauseTask', version: null }), null);
    assert.equal(paused.when({ type: 'ResumeTask', version: null }), null);
    assert.deepEqual(fires(stepForward(paused)), [12 * 60 + 30, 13 * 60 + 30]);
  });

  test('a task created just before the clock steps back has every due time sent or recorded as skipped after a late correction', () => {
    const scenario = new Scenario().at(START_MS + 12 * HOUR).create({ schedule: '* * * * *' });
    scenario.fireUntil(START_MS + 12 * HOUR + 5 * MINUTE);
    const dueMs = START_MS + 12 * HOUR + 6 * MINUTE;
    stepClock(scenario, dueMs + SECOND, dueMs + SECOND - HOUR);
    assert.ok(correctTask(scenario.after(2 * MINUTE)));
    stepClock(scenario, START_MS + 11 * HOUR + 10 * MINUTE, START_MS + 12 * HOUR + 10 * MINUTE);
    assert.deepEqual(fires(scenario).slice(0, 2), [12 * 60 + 9, 12 * 60 + 10]);
    const { fromMs = 0, throughMs = 0 } = scenario.task.records.at(-1) ?? {};
    assert.deepEqual(
      minutesOf([fromMs, throughMs + 1]),
      [12 * 60 + 6, 12 * 60 + 9],
      'the other due times are recorded as skipped',
    );
  });

  test('a task created while the clock was behind fires for later due times, and a one-off task still fires at its time', () => {
    const scenario = stepForward(createWhileBehind({ schedule: '7 * * * *' }));
    assert.deepEqual(fires(scenario), [12 * 60 + 7, 13 * 60 + 7]);
    const once = stepForward(createWhileBehind({ schedule: String((START_MS + 11 * HOUR + 30 * MINUTE) / SECOND) }));
    assert.deepEqual(fires(once), [11 * 60 + 30]);
  });

  test('a task created while the clock showed a year before the task id epoch has no missed runs after the clock is corrected', () => {
    const scenario = new Scenario().at(Date.UTC(2006, 0, 1)).create({ schedule: '0 * * * *' });
    stepClock(scenario, scenario.nowMs + 5 * MINUTE, START_MS + 12 * HOUR + 10 * MINUTE);
    assert.deepEqual(fires(scenario), [13 * 60]);
    assert.deepEqual(
      scenario.task.records.filter(({ type }) => type === 'DueTimesSkipped'),
      [],
    );
  });

  test('a forward clock step much longer than the preceding backward step counts as downtime, so the misfire policy applies', () => {
    const scenario = createWhileBehind({ schedule: '30 * * * *' });
    stepClock(scenario, START_MS + 11 * HOUR + 10 * MINUTE, START_MS + 13 * HOUR + 40 * MINUTE);
    assert.deepEqual(fires(scenario), [13 * 60 + 30]);
  });

  test('a clock that repeatedly steps by the same hour loses no due time', () => {
    const scenario = stepForward(createWhileBehind({ schedule: '30 * * * *' }));
    assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 12 * HOUR + 20 * MINUTE)), []);
    stepClock(scenario, START_MS + 12 * HOUR + 20 * MINUTE, START_MS + 11 * HOUR + 20 * MINUTE);
    assert.ok(correctTask(scenario));
    assert.deepEqual(fires(scenario).slice(0, 1), [11 * 60 + 30]);
  });
});

test('due times skipped after a downtime stay skipped when the clock then steps back a few seconds', () => {
  const scenario = new Scenario().create({ schedule: '0 * * * *' });
  scenario.fireUntil(START_MS + 2 * HOUR);
  stepClock(scenario, scenario.nowMs, START_MS + 10 * HOUR + 30 * MINUTE);
  assert.equal(scenario.fireUntil(scenario.nowMs).length, 1);
  stepClock(scenario, scenario.nowMs + 5 * SECOND, scenario.nowMs - 10 * SECOND);
  correctTask(scenario);
  assert.deepEqual(scenario.fireUntil(scenario.nowMs + MINUTE), []);
});

test('a clock correction still applies if retention has deleted one of its runs in the meantime', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  stepClock(scenario, START_MS, START_MS + HOUR);
  scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
  stepClock(scenario, scenario.nowMs, START_MS + 3 * MINUTE);
  const { setBack } = scenario.state.meta();
  const newest = [...scenario.state.executions.values()].toSorted((a, b) => b.run - a.run);
  assert.ok(setBack !== undefined && newest.length > 2);
  const decision = replanAfterBackwardStep(
    scenario.task,
    newest as Execution[],
    setBack,
    scenario.nowMs,
    schedulePlanner,
  );
  assert.ok(decision !== null);
  const { taskId } = scenario.task;
  const pruned = { type: 'HistoryPruned', taskId, throughRun: 0, runs: [1] } as const;
  scenario.apply({ requires: [], events: [pruned], by: 'retention' });
  assert.deepEqual(scenario.apply(decision), [{ applied: true }]);
});

test('a clock correction clears a postponed run’s delay and corrects the time of the task’s last success', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  scenario.fireUntil(START_MS + 10 * MINUTE);
  stepClock(scenario, scenario.nowMs, scenario.nowMs + 10 * DAY);
  scenario.fireUntil(scenario.nowMs + 3 * MINUTE);
  const { taskId, nowMs } = scenario;
  scenario.apply({
    requires: [{ type: 'task-exists', taskId }],
    events: [{ type: 'RunPutOff', taskId, untilMs: nowMs + DAY }],
    by: 'schedule',
  });
  assert.ok(scenario.task.putOff !== undefined);
  stepClock(scenario, nowMs, START_MS + 15 * MINUTE);
  assert.ok(correctTask(scenario));
  assert.equal(scenario.task.putOff, undefined);
  assert.ok((scenario.task.lastSuccessMs ?? 0) <= scenario.nowMs);
});

test('the time skipped by a forward clock step does not count toward the retention period', () => {
  const leap = { fromMs: 10 * DAY, toMs: 10 * DAY + YEARS };
  const nowMs = leap.toMs + 2 * DAY;
  assert.equal(ageCutoffMs(nowMs, 7 * DAY, [leap]), 5 * DAY);
  assert.equal(ageCutoffMs(nowMs, DAY, [leap]), nowMs - DAY);
  assert.equal(ageCutoffMs(nowMs, 7 * DAY), nowMs - 7 * DAY);
  const scenario = new Scenario().create();
  stepClock(scenario, scenario.nowMs, scenario.nowMs + YEARS);
  assert.equal(scenario.state.meta().leaps?.length, 1);
  stepClock(scenario, scenario.nowMs, scenario.nowMs - YEARS);
  assert.equal(scenario.state.meta().leaps, undefined);
  assert.equal(scenario.state.meta().logTimeMs, START_MS);
});

test('after a clock correction, a schedule change made before it causes no due times to be skipped', () => {
  const { task } = new Scenario().create({ schedule: '* * * * * *' });
  const atMs = START_MS + 20_000;
  const by = 'client';
  const change = { atMs, type: 'TaskUpdated', by, changed: ['schedule'], before: { schedule: '@daily' } };
  const changed = { ...task, records: [change] };
  const nextMs = ({ sentEarly }: Task) => nextDueMs({ ...task, sentEarly }, START_MS + 5_000, schedulePlanner);
  assert.equal(nextMs(restrictToCurrentSchedule(changed)), START_MS + 21_000);
  const corrected = { ...changed, records: [change, { atMs, type: 'TaskReplanned', by: 'schedule' }] };
  assert.equal(nextMs(restrictToCurrentSchedule(corrected)), START_MS + 6_000);
});

test('a schedule that was changed while the clock was ahead follows the corrected time', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  stepClock(scenario, START_MS + SECOND, START_MS + 9 * HOUR);
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/2 * * * *' } }), null);
  stepClock(scenario, scenario.nowMs, START_MS + 2 * SECOND);
  assert.ok(correctTask(scenario));
  assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 6 * 60 * SECOND)), [2, 4, 6]);
});

test('a forward clock step that is shorter than the preceding backward step skips no future due time', () => {
  const scenario = new Scenario();
  stepClock(scenario, START_MS + MINUTE, START_MS);
  scenario.after(10 * SECOND).create({ schedule: '* * * * * *' });
  stepClock(scenario, START_MS + 10_500, START_MS + 65_500);
  assert.deepEqual(scenario.fireUntil(START_MS + 67 * SECOND), [START_MS + 66 * SECOND, START_MS + 67 * SECOND]);
});

test('a schedule that is changed after a small backward clock step skips no due time after its first run', () => {
  const scenario = new Scenario()
    .at(START_MS + 8 * SECOND)
    .create({ schedule: '@hourly' })
    .at(START_MS);
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '* * * * * *' } }), null);
  const firstMs = scenario.task.nextAtMs ?? 0;
  assert.equal(firstMs, scenario.task.updatedAtMs + SECOND);
  assert.equal(nextDueMs(restrictToCurrentSchedule(scenario.task), firstMs, schedulePlanner), firstMs + SECOND);
});
