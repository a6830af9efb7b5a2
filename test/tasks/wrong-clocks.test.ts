import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import { isHeld, isSeen } from '../../src/tasks/ahead.ts';
import { oldEnoughMs } from '../../src/tasks/clock-jumps.ts';
import { decideChange } from '../../src/tasks/decide.ts';
import { nextDueMs, sinceChanged } from '../../src/tasks/due-times.ts';
import { ENTRY_VERSION } from '../../src/tasks/entry-version.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import { metWrongClock, replanByClock } from '../../src/tasks/replan.ts';
import type { Task } from '../../src/tasks/task.ts';
import { ACCEPTED, answered, reported, Scenario, START_MS } from './scenario.ts';

const SECOND = 1_000;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const YEARS = 3_652 * DAY;

const clockJumps = (scenario: Scenario, fromMs: number, toMs: number): void => {
  scenario.apply({ requires: [], events: [{ type: 'ClockJumped', fromMs, toMs }], by: 'clock' });
  scenario.at(toMs);
};

/** What the leader does with each task when the clock is right again. */
function putRight(scenario: Scenario, keptRuns = 1_000): boolean {
  const { setBack } = scenario.state.meta();
  assert.ok(setBack !== undefined);
  if (!metWrongClock(scenario.task, setBack)) return false;
  const newest = [...scenario.state.executions.values()].toSorted((a, b) => b.run - a.run).slice(0, keptRuns);
  const pair = replanByClock(scenario.task, newest as Execution[], setBack, scenario.nowMs, schedulePlanner);
  if (pair === null) return false;
  assert.deepEqual(scenario.apply(pair), [{ applied: true }]);
  return true;
}

const minutesOf = (fired: readonly number[], fromMs = START_MS): number[] => fired.map((ms) => (ms - fromMs) / MINUTE);

describe('a clock that is ahead for a while and is set right', () => {
  for (const [what, aheadMs] of [
    ['an hour', HOUR],
    ['ten years', YEARS],
  ] as const) {
    test(`${what}: what was skipped is due again, what was sent is not`, () => {
      const scenario = new Scenario().create({ schedule: '* * * * *' });
      const before = scenario.fireUntil(START_MS + 10 * MINUTE);
      clockJumps(scenario, scenario.nowMs, scenario.nowMs + aheadMs);
      const early = scenario.fireUntil(scenario.nowMs + 3 * MINUTE);
      const rightMs = START_MS + 13 * MINUTE + 30 * SECOND;
      clockJumps(scenario, scenario.nowMs + 30 * SECOND, rightMs);
      assert.ok(putRight(scenario));
      const after = scenario.fireUntil(START_MS + 80 * MINUTE);
      // The misfire policy sends only the last run that fell due while the clock was wrong.
      assert.deepEqual(minutesOf(after).slice(0, 3), [13, 14, 15]);
      const all = [...before, ...early, ...after];
      assert.equal(new Set(all).size, all.length, 'nothing twice');
      if (aheadMs === HOUR) {
        assert.deepEqual(
          minutesOf([...early, ...after].toSorted((a, b) => a - b)),
          Array.from({ length: 68 }, (_, at) => 13 + at),
          'and no minute is left out',
        );
        assert.equal(scenario.task.sentEarly, undefined, 'what has passed is forgotten');
      } else assert.equal(scenario.task.sentEarly?.length, 1);
      const missed = scenario.task.records.filter(({ type }) => type === 'DueTimesSkipped');
      assert.deepEqual(
        missed.map(({ fromMs = 0, throughMs = 0 }) => minutesOf([fromMs, throughMs + 1])),
        [[11, 13]],
      );
    });
  }

  test('a run that its owner skipped meanwhile stays skipped when its time comes again', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    clockJumps(scenario, scenario.nowMs, scenario.nowMs + HOUR);
    const early = scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
    const skippedMs = scenario.task.nextAtMs ?? 0;
    assert.equal(scenario.when({ type: 'SkipRun', version: null, dueAtMs: skippedMs }), null);
    early.push(...scenario.fireUntil(skippedMs + 3 * MINUTE));
    clockJumps(scenario, scenario.nowMs, START_MS + 8 * MINUTE);
    assert.ok(putRight(scenario));
    const after = scenario.fireUntil(START_MS + 80 * MINUTE);
    const all = [...early, ...after];
    assert.equal(new Set(all).size, all.length, 'nothing twice');
    assert.ok(!all.includes(skippedMs));
    assert.ok(after.includes(skippedMs - 30 * MINUTE) && after.includes(skippedMs + 5 * MINUTE));
  });

  for (const [what, word] of [
    ['accepted', null],
    ['heard of', reported('running')],
  ] as const)
    test(`a run that its target works on, and that was ${what} meanwhile, has its deadline by the right time`, () => {
      const scenario = new Scenario().create({ completion: 'report' });
      scenario.at(START_MS + MINUTE).claim();
      if (word !== null) scenario.outcome(1, ACCEPTED);
      clockJumps(scenario, scenario.nowMs, scenario.nowMs + DAY);
      if (word === null) scenario.outcome(1, { ...ACCEPTED, startedAtMs: scenario.nowMs, endedAtMs: scenario.nowMs });
      else scenario.job(1, word);
      clockJumps(scenario, scenario.nowMs + MINUTE, START_MS + 2 * MINUTE);
      assert.ok(putRight(scenario));
      const deadlineMs = scenario.run(1).nextAttemptAtMs ?? 0;
      assert.ok(deadlineMs > scenario.nowMs && deadlineMs <= scenario.nowMs + HOUR, new Date(deadlineMs).toISOString());
    });

  test('a task that was made meanwhile goes by the right time, an interval too', () => {
    for (const schedule of ['* * * * *', '@every 1m']) {
      const scenario = new Scenario().at(START_MS);
      scenario.create({ schedule: '@yearly' });
      clockJumps(scenario, START_MS, START_MS + YEARS);
      scenario.create({ schedule });
      scenario.fireUntil(START_MS + YEARS + 2 * MINUTE);
      clockJumps(scenario, scenario.nowMs + 10 * SECOND, START_MS + 2 * MINUTE + 10 * SECOND);
      assert.ok(putRight(scenario));
      assert.ok((scenario.task.nextAtMs ?? 0) <= START_MS + 3 * MINUTE + 10 * SECOND, schedule);
      assert.ok(scenario.task.createdAtMs <= scenario.nowMs);
      assert.equal(scenario.fireUntil(START_MS + 10 * MINUTE).length >= 7, true, schedule);
    }
  });

  for (const command of [
    { type: 'ResumeTask', version: null },
    { type: 'UpdateTask', version: null, changes: { name: 'x' } },
  ] as const)
    test(`what was decided about a paused task before it was corrected does not undo that: ${command.type}`, () => {
      const scenario = new Scenario().create({ schedule: '* * * * *' });
      clockJumps(scenario, scenario.nowMs, scenario.nowMs + YEARS);
      scenario.fireUntil(scenario.nowMs + MINUTE);
      scenario.when({ type: 'PauseTask', version: null });
      clockJumps(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
      const { taskId, task, nowMs } = scenario;
      const context = { nowMs, logTimeMs: nowMs, planner: schedulePlanner, by: 'test', level: ENTRY_VERSION };
      const decided = decideChange({ ...command, taskId }, task, [], context);
      assert.ok(decided.ok);
      assert.ok(putRight(scenario));
      assert.deepEqual(
        scenario.apply(decided.value).map(({ applied }) => applied),
        [false],
      );
      assert.equal(scenario.when(command), null);
      assert.ok((scenario.task.nextAtMs ?? 0) <= START_MS + 3 * MINUTE, `${scenario.task.nextAtMs}`);
    });

  test('resumed, updated and run now, it goes on by the right time, and sends nothing twice', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    clockJumps(scenario, START_MS, START_MS + HOUR);
    const early = scenario.fireUntil(START_MS + HOUR + 2 * MINUTE);
    clockJumps(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
    assert.ok(putRight(scenario));
    assert.equal(scenario.when({ type: 'PauseTask', version: null }), null);
    assert.equal(scenario.when({ type: 'ResumeTask', version: null }), null);
    assert.equal(scenario.task.nextAtMs, START_MS + 3 * MINUTE);
    assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/2 * * * *' } }), null);
    assert.equal(scenario.task.nextAtMs, START_MS + 4 * MINUTE);
    const after = scenario.fireUntil(START_MS + 70 * MINUTE);
    assert.ok(after.every((ms) => !early.includes(ms)));
  });

  test('what a backfill is still going to run is left to it', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *' });
    clockJumps(scenario, START_MS, START_MS + HOUR);
    const spans = [{ fromMs: START_MS + MINUTE, throughMs: START_MS + 20 * MINUTE }];
    const asked = { sinceMs: START_MS, spans, replannedAtMs: null, again: false } as const;
    scenario.fireUntil(scenario.nowMs + MINUTE);
    assert.equal(scenario.when({ type: 'BackfillTask', version: null, ...asked }), null);
    clockJumps(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
    assert.ok(putRight(scenario));
    assert.equal(scenario.task.nextAtMs, START_MS + 21 * MINUTE);
  });

  test('a run that a later one replaced was sent, too', () => {
    const scenario = new Scenario().create({ schedule: '* * * * *', overlap: 'replace' });
    clockJumps(scenario, START_MS, START_MS + HOUR);
    const early = [1, 2, 3].map((minute) => {
      scenario.at(START_MS + HOUR + minute * MINUTE);
      assert.ok(scenario.claim());
      return scenario.run(scenario.task.runCount).scheduledAtMs;
    });
    clockJumps(scenario, scenario.nowMs, START_MS + 3 * MINUTE);
    assert.ok(putRight(scenario));
    const after = scenario.fireUntil(START_MS + 70 * MINUTE);
    assert.ok(after.length > 60);
    assert.deepEqual(
      after.filter((ms) => early.includes(ms)),
      [],
    );
  });

  test('of runs that are not kept any more, all that may have been sent count as sent', () => {
    const scenario = new Scenario().create({ schedule: '* * * * * *' });
    clockJumps(scenario, START_MS, START_MS + HOUR);
    const early = scenario.fireUntil(START_MS + HOUR + 2 * MINUTE);
    clockJumps(scenario, scenario.nowMs, START_MS + 2 * MINUTE);
    assert.ok(putRight(scenario, 50));
    const after = scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
    assert.equal(new Set([...early, ...after]).size, early.length + after.length);
    assert.ok(after.length > 3_500);
  });

  test('an attempt that waits comes as much earlier', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    clockJumps(scenario, START_MS, START_MS + YEARS);
    scenario.claim();
    scenario.outcome(1, answered(500), 0.99);
    const waitsMs = (scenario.run(1).nextAttemptAtMs ?? 0) - scenario.nowMs;
    clockJumps(scenario, scenario.nowMs, START_MS + SECOND);
    assert.ok(putRight(scenario));
    assert.equal(scenario.run(1).nextAttemptAtMs, scenario.nowMs + waitsMs);
  });

  test('what was sent early and failed is tried again at once, and not when it would have been due', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    clockJumps(scenario, START_MS, START_MS + HOUR);
    scenario.claim();
    clockJumps(scenario, scenario.nowMs, START_MS + SECOND);
    assert.ok(putRight(scenario));
    scenario.outcome(1, answered(500), 0);
    assert.ok(scenario.claimAttempt(1));
    assert.equal(isHeld(scenario.run(1)), false);
  });

  test('what was held ahead and had not fallen due, not even by the wrong clock, is due when its time comes', () => {
    const scenario = new Scenario().create({ schedule: '0 * * * *' });
    clockJumps(scenario, START_MS, START_MS + 2 * HOUR - 2 * SECOND);
    scenario.fireUntil(START_MS + 2 * HOUR - 2 * SECOND);
    assert.ok(scenario.claim(2 * SECOND));
    clockJumps(scenario, START_MS + 2 * HOUR - SECOND, START_MS + 3 * SECOND);
    assert.ok(putRight(scenario));
    assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 3 * HOUR)), [120, 180]);
  });

  for (const outcome of [{ kind: 'lost' }, { kind: 'withheld', changed: true }] as const)
    test(`what was claimed ahead, fell due by the wrong clock and was ${outcome.kind} later goes out at once`, () => {
      const scenario = new Scenario().create({ schedule: '0 * * * *' });
      clockJumps(scenario, START_MS, START_MS + HOUR - 2 * SECOND);
      assert.ok(scenario.claim(2 * SECOND));
      clockJumps(scenario, START_MS + HOUR + SECOND, START_MS + 3 * SECOND);
      assert.ok(putRight(scenario));
      assert.equal(scenario.run(1).state, 'attempting');
      scenario.outcome(1, outcome);
      assert.ok(scenario.claimAttempt(1));
      assert.equal(isHeld(scenario.run(1)), false);
      scenario.outcome(1, answered(200));
      assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 3 * HOUR)), [120, 180], 'and not twice');
    });
});

test('of runs that were claimed ahead by a wrong clock, those that were due by it are seen, and the others never were', () => {
  const scenario = new Scenario().create({ schedule: '* * * * * *' });
  clockJumps(scenario, START_MS, START_MS + HOUR);
  while (scenario.claim(2 * SECOND) !== null);
  const runs = Array.from({ length: scenario.task.runCount }, (_, at) => at + 1);
  const fromMs = scenario.nowMs + SECOND;
  const wereDue = runs.map((run) => scenario.run(run).scheduledAtMs <= fromMs);
  assert.deepEqual([wereDue.at(-2), wereDue.at(-1)], [true, false]);
  clockJumps(scenario, fromMs, START_MS + 2 * SECOND);
  assert.ok(putRight(scenario));
  assert.deepEqual(
    runs.map((run) => isSeen(scenario.run(run), scenario.nowMs)),
    wereDue,
  );
});

test('a clock that is behind at a start: what was sent by the right one is not sent again', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  const before = scenario.fireUntil(START_MS + 90 * MINUTE);
  clockJumps(scenario, scenario.nowMs, scenario.nowMs - HOUR);
  assert.ok(putRight(scenario));
  const behind = scenario.fireUntil(scenario.nowMs + 2 * MINUTE);
  clockJumps(scenario, scenario.nowMs, START_MS + 92 * MINUTE);
  const after = scenario.fireUntil(START_MS + 95 * MINUTE);
  assert.deepEqual(behind, []);
  assert.deepEqual(minutesOf(after), [91, 92, 93, 94, 95]);
  assert.ok(after.every((ms) => !before.includes(ms)));
});

describe('a clock that was behind for a while', () => {
  const behind = (changes: Parameters<Scenario['create']>[0]): Scenario => {
    const scenario = new Scenario().create({ schedule: '@yearly' });
    scenario.at(START_MS + 12 * HOUR);
    clockJumps(scenario, scenario.nowMs, scenario.nowMs - HOUR);
    return scenario.after(5 * MINUTE).create(changes);
  };
  /** The clock is set right at 12:10, and the task was created at 12:05. */
  const setRight = (scenario: Scenario, offMs = 0): Scenario => {
    clockJumps(scenario, START_MS + 11 * HOUR + 10 * MINUTE, START_MS + 12 * HOUR + 10 * MINUTE + offMs);
    return scenario;
  };
  const fires = (scenario: Scenario): number[] => minutesOf(scenario.fireUntil(START_MS + 13 * HOUR + 45 * MINUTE));

  test('a task that was made meanwhile is not sent for what was due before', () => {
    assert.deepEqual(fires(setRight(behind({ schedule: '30 * * * *' }))), [12 * 60 + 30, 13 * 60 + 30]);
    assert.deepEqual(fires(setRight(behind({ schedule: '@every 40m' }))), [12 * 60 + 25, 13 * 60 + 5, 13 * 60 + 45]);
    const restarted = setRight(behind({ schedule: '30 * * * *' }), MINUTE);
    assert.deepEqual(fires(restarted), [12 * 60 + 30, 13 * 60 + 30]);
    const paused = behind({ schedule: '30 * * * *' });
    assert.equal(paused.when({ type: 'PauseTask', version: null }), null);
    assert.equal(paused.when({ type: 'ResumeTask', version: null }), null);
    assert.deepEqual(fires(setRight(paused)), [12 * 60 + 30, 13 * 60 + 30]);
  });

  test('of a task that was made shortly before, nothing is lost, however late its timestamp was corrected', () => {
    const scenario = new Scenario().at(START_MS + 12 * HOUR).create({ schedule: '* * * * *' });
    scenario.fireUntil(START_MS + 12 * HOUR + 5 * MINUTE);
    const fellDueMs = START_MS + 12 * HOUR + 6 * MINUTE;
    clockJumps(scenario, fellDueMs + SECOND, fellDueMs + SECOND - HOUR);
    assert.ok(putRight(scenario.after(2 * MINUTE)));
    clockJumps(scenario, START_MS + 11 * HOUR + 10 * MINUTE, START_MS + 12 * HOUR + 10 * MINUTE);
    assert.deepEqual(fires(scenario).slice(0, 2), [12 * 60 + 9, 12 * 60 + 10]);
    const { fromMs = 0, throughMs = 0 } = scenario.task.records.at(-1) ?? {};
    assert.deepEqual(minutesOf([fromMs, throughMs + 1]), [12 * 60 + 6, 12 * 60 + 9], 'the rest is listed');
  });

  test('what was due since it was made is sent, and so is the instant that its owner named', () => {
    const scenario = setRight(behind({ schedule: '7 * * * *' }));
    assert.deepEqual(fires(scenario), [12 * 60 + 7, 13 * 60 + 7]);
    const once = setRight(behind({ schedule: String((START_MS + 11 * HOUR + 30 * MINUTE) / SECOND) }));
    assert.deepEqual(fires(once), [11 * 60 + 30]);
  });

  test('a clock that showed a time before xcron existed was wrong for certain', () => {
    const scenario = new Scenario().at(Date.UTC(2006, 0, 1)).create({ schedule: '0 * * * *' });
    clockJumps(scenario, scenario.nowMs + 5 * MINUTE, START_MS + 12 * HOUR + 10 * MINUTE);
    assert.deepEqual(fires(scenario), [13 * 60]);
    assert.deepEqual(
      scenario.task.records.filter(({ type }) => type === 'DueTimesSkipped'),
      [],
    );
  });

  test('a clock that was right when nobody was there for as long as it likes: what fell due then is made up for', () => {
    const scenario = behind({ schedule: '30 * * * *' });
    clockJumps(scenario, START_MS + 11 * HOUR + 10 * MINUTE, START_MS + 13 * HOUR + 40 * MINUTE);
    assert.deepEqual(fires(scenario), [13 * 60 + 30]);
  });

  test('a clock that is ahead now and then by the same hour costs no due time', () => {
    const scenario = setRight(behind({ schedule: '30 * * * *' }));
    assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 12 * HOUR + 20 * MINUTE)), []);
    clockJumps(scenario, START_MS + 12 * HOUR + 20 * MINUTE, START_MS + 11 * HOUR + 20 * MINUTE);
    assert.ok(putRight(scenario));
    assert.deepEqual(fires(scenario).slice(0, 1), [11 * 60 + 30]);
  });
});

test('what was passed over after an outage stays so when the clock is then put right by some seconds', () => {
  const scenario = new Scenario().create({ schedule: '0 * * * *' });
  scenario.fireUntil(START_MS + 2 * HOUR);
  clockJumps(scenario, scenario.nowMs, START_MS + 10 * HOUR + 30 * MINUTE);
  assert.equal(scenario.fireUntil(scenario.nowMs).length, 1);
  clockJumps(scenario, scenario.nowMs + 5 * SECOND, scenario.nowMs - 10 * SECOND);
  putRight(scenario);
  assert.deepEqual(scenario.fireUntil(scenario.nowMs + MINUTE), []);
});

test('a run that retention removed meanwhile is no part of what is put right', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  clockJumps(scenario, START_MS, START_MS + HOUR);
  scenario.fireUntil(START_MS + HOUR + 3 * MINUTE);
  clockJumps(scenario, scenario.nowMs, START_MS + 3 * MINUTE);
  const { setBack } = scenario.state.meta();
  const newest = [...scenario.state.executions.values()].toSorted((a, b) => b.run - a.run);
  assert.ok(setBack !== undefined && newest.length > 2);
  const pair = replanByClock(scenario.task, newest as Execution[], setBack, scenario.nowMs, schedulePlanner);
  assert.ok(pair !== null);
  const { taskId } = scenario.task;
  const pruned = { type: 'HistoryPruned', taskId, throughRun: 0, runs: [1] } as const;
  scenario.apply({ requires: [], events: [pruned], by: 'retention' });
  assert.deepEqual(scenario.apply(pair), [{ applied: true }]);
});

test('what a wrong clock put off until the end of days off, and the time of the last success, are set right', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  scenario.fireUntil(START_MS + 10 * MINUTE);
  clockJumps(scenario, scenario.nowMs, scenario.nowMs + 10 * DAY);
  scenario.fireUntil(scenario.nowMs + 3 * MINUTE);
  const { taskId, nowMs } = scenario;
  scenario.apply({
    requires: [{ type: 'task-exists', taskId }],
    events: [{ type: 'RunPutOff', taskId, untilMs: nowMs + DAY }],
    by: 'schedule',
  });
  assert.ok(scenario.task.putOff !== undefined);
  clockJumps(scenario, nowMs, START_MS + 15 * MINUTE);
  assert.ok(putRight(scenario));
  assert.equal(scenario.task.putOff, undefined);
  assert.ok((scenario.task.lastSuccessMs ?? 0) <= scenario.nowMs);
});

test('what clocks leapt over is no part of any age', () => {
  const leap = { fromMs: 10 * DAY, toMs: 10 * DAY + YEARS };
  const nowMs = leap.toMs + 2 * DAY;
  assert.equal(oldEnoughMs(nowMs, 7 * DAY, [leap]), 5 * DAY);
  assert.equal(oldEnoughMs(nowMs, DAY, [leap]), nowMs - DAY);
  assert.equal(oldEnoughMs(nowMs, 7 * DAY), nowMs - 7 * DAY);
  const scenario = new Scenario().create();
  clockJumps(scenario, scenario.nowMs, scenario.nowMs + YEARS);
  assert.equal(scenario.state.meta().leaps?.length, 1);
  clockJumps(scenario, scenario.nowMs, scenario.nowMs - YEARS);
  assert.equal(scenario.state.meta().leaps, undefined);
  assert.equal(scenario.state.meta().logTimeMs, START_MS);
});

test('once a wrong clock is set right, a change of the schedule takes no due times away', () => {
  const { task } = new Scenario().create({ schedule: '* * * * * *' });
  const [atMs, by] = [START_MS + 20_000, 'client'];
  const change = { atMs, type: 'TaskUpdated', by, changed: ['schedule'], before: { schedule: '@daily' } };
  const changed = { ...task, records: [change] };
  const nextMs = ({ sentEarly }: Task) => nextDueMs({ ...task, sentEarly }, START_MS + 5_000, schedulePlanner);
  assert.equal(nextMs(sinceChanged(changed)), START_MS + 21_000);
  const setRight = { ...changed, records: [change, { atMs, type: 'TaskReplanned', by: 'schedule' }] };
  assert.equal(nextMs(sinceChanged(setRight)), START_MS + 6_000);
});

test('a schedule that is changed while a clock is ahead has the due times of the right one afterwards', () => {
  const scenario = new Scenario().create({ schedule: '* * * * *' });
  clockJumps(scenario, START_MS + SECOND, START_MS + 9 * HOUR);
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/2 * * * *' } }), null);
  clockJumps(scenario, scenario.nowMs, START_MS + 2 * SECOND);
  assert.ok(putRight(scenario));
  assert.deepEqual(minutesOf(scenario.fireUntil(START_MS + 6 * 60 * SECOND)), [2, 4, 6]);
});

test('a forward step that is shorter than the step back skips no due time in the future', () => {
  const scenario = new Scenario();
  clockJumps(scenario, START_MS + MINUTE, START_MS);
  scenario.after(10 * SECOND).create({ schedule: '* * * * * *' });
  clockJumps(scenario, START_MS + 10_500, START_MS + 65_500);
  assert.deepEqual(scenario.fireUntil(START_MS + 67 * SECOND), [START_MS + 66 * SECOND, START_MS + 67 * SECOND]);
});

test('a schedule that is changed after a small step back has no gap after its first run', () => {
  const scenario = new Scenario()
    .at(START_MS + 8 * SECOND)
    .create({ schedule: '@hourly' })
    .at(START_MS);
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '* * * * * *' } }), null);
  const firstMs = scenario.task.nextAtMs ?? 0;
  assert.equal(firstMs, scenario.task.updatedAtMs + SECOND);
  assert.equal(nextDueMs(sinceChanged(scenario.task), firstMs, schedulePlanner), firstMs + SECOND);
});
