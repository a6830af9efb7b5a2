import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskEvent } from '../../../src/tasks/evolve/event.ts';
import { formatScheduledExecutionId } from '../../../src/tasks/execution.ts';
import { Scenario, START_MS } from '../../tasks/scenario.ts';
import { ExemptionCounter } from '../exemptions.ts';
import { DueTimeChecker } from './due-time-checker.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/**
 * Feeds the checker a task that runs every minute: its first run is skipped by `by`, and then the clocks are corrected
 * to before that run.
 */
function dueAgainAfterSkipBy(by: string): void {
  const { taskId, definition } = new Scenario().create({ schedule: '* * * * *' }).task;
  const dueAtMs = START_MS + MINUTE;
  const due = new DueTimeChecker(new ExemptionCounter());
  const apply = (event: Parameters<DueTimeChecker['apply']>[0], decidedBy: string): void =>
    due.apply(event, decidedBy, START_MS, START_MS);
  apply({ type: 'TaskCreated', taskId, definition, nextAtMs: dueAtMs }, 'client');
  const throughMs = by === 'schedule' ? START_MS + HOUR : dueAtMs;
  apply({ type: 'DueTimesSkipped', taskId, fromMs: dueAtMs, throughMs, nextAtMs: throughMs + MINUTE }, by);
  const setRight = { takenThroughMs: START_MS, sentEarly: [], runs: [], byMs: HOUR };
  apply({ type: 'TaskReplanned', taskId, nextAtMs: dueAtMs, setRight }, 'schedule');
}

test('after a clock correction, the due time checker expects a run that a policy skipped under the wrong clock to be due again', () => {
  dueAgainAfterSkipBy('schedule');
});

test('the due time checker rejects a manually skipped run that is due again after a clock correction', () => {
  assert.throws(() => dueAgainAfterSkipBy('client'), /No Due Time Lost: .* is its next/);
});

const minute = (count: number): number => START_MS + count * MINUTE;

/** The run of minute 1 is preclaimed, lost at `lostAtMs` and skipped. A clock correction then chooses `nextAtMs`. */
function correctAfterLostPreclaim(lostAtMs: number, nextAtMs: number): void {
  const { taskId, definition } = new Scenario().create({ schedule: '* * * * *' }).task;
  const checker = new DueTimeChecker(new ExemptionCounter());
  const apply = (event: TaskEvent, atMs: number): void => checker.apply(event, 'schedule', atMs, minute(60));
  const dueAtMs = minute(1);
  const attempt = { taskId, run: 1, attempt: 1 };
  const claim = { ...attempt, executionId: formatScheduledExecutionId(taskId, dueAtMs), nodeId: 'n1', incarnation: 1 };
  apply({ type: 'TaskCreated', taskId, definition, nextAtMs: dueAtMs }, START_MS);
  apply({ type: 'ExecutionClaimed', ...claim, scheduledAtMs: dueAtMs, nextAtMs: minute(2) }, dueAtMs - 2_000);
  apply({ type: 'AttemptLost', ...attempt, nextAttemptAtMs: dueAtMs }, lostAtMs);
  apply({ type: 'DueTimesSkipped', taskId, fromMs: dueAtMs, throughMs: dueAtMs }, minute(60));
  apply({ type: 'ExecutionsWithdrawn', taskId, runs: [1], takenThroughMs: null, isSkipped: true }, minute(60));
  const setRight = { takenThroughMs: START_MS, sentEarly: [], runs: [], byMs: HOUR };
  apply({ type: 'TaskReplanned', taskId, nextAtMs, setRight }, START_MS);
}

test('after a clock correction, the due time checker expects a lost preclaim again only if it was lost before its due time', () => {
  correctAfterLostPreclaim(minute(1) - 1, minute(1));
  assert.throws(() => correctAfterLostPreclaim(minute(1) - 1, minute(2)), /No Due Time Lost/);
  correctAfterLostPreclaim(minute(1), minute(2));
  assert.throws(() => correctAfterLostPreclaim(minute(1), minute(1)), /No Due Time Lost/);
});

/** Feeds the checker the events of one task. All times are minutes after the start. */
function createCheckedTask(schedule: string, first: number) {
  const { taskId, definition } = new Scenario().create({ schedule }).task;
  const exemptions = new ExemptionCounter();
  const checker = new DueTimeChecker(exemptions);
  const apply = (event: TaskEvent): void => checker.apply(event, 'schedule', START_MS, START_MS + HOUR);
  const execution = (at: number) => ({ taskId, executionId: formatScheduledExecutionId(taskId, minute(at)) });
  let run = 0;
  apply({ type: 'TaskCreated', taskId, definition, nextAtMs: minute(first) });
  return {
    exemptions,
    claim(at: number, next: number): void {
      run += 1;
      const times = { scheduledAtMs: minute(at), nextAtMs: minute(next) };
      apply({ type: 'ExecutionClaimed', ...execution(at), run, ...times, attempt: 1, nodeId: 'n1', incarnation: 1 });
      apply({ type: 'ExecutionDoubted', taskId, run, attempt: 1, error: 'node_lost' });
    },
    backfill(at: number): void {
      run += 1;
      const backfill = { sinceMs: minute(at), scheduledAtMs: minute(at), left: [] };
      apply({ type: 'ExecutionRequested', ...execution(at), run, backfill });
    },
    cancelBackfill: () => apply({ type: 'ExecutionsWithdrawn', taskId, runs: [run], takenThroughMs: null }),
    correctClock(next: number, sentFrom: number, sentThrough: number): void {
      const sentEarly = [{ fromMs: minute(sentFrom), throughMs: minute(sentThrough) }];
      const setRight = { takenThroughMs: START_MS, sentEarly, runs: [], byMs: HOUR };
      apply({ type: 'TaskReplanned', taskId, nextAtMs: minute(next), setRight });
    },
    update(changed: string, next: number): void {
      const { definition } = new Scenario().create({ schedule: changed }).task;
      apply({ type: 'TaskUpdated', taskId, definition, nextAtMs: minute(next) });
    },
  };
}

/** Minutes 4 and 6 were sent early. After the clock correction, the task changes to every minute. */
function changedAfterCorrection() {
  const task = createCheckedTask('*/2 * * * *', 4);
  task.claim(4, 6);
  task.claim(6, 8);
  task.correctClock(2, 4, 6);
  task.update('* * * * *', 2);
  return task;
}

test('the due time checker lets a new schedule either omit or send due times in a range already sent early under a fast clock', () => {
  for (const next of [7, 5]) {
    const task = changedAfterCorrection();
    task.claim(2, 3);
    task.claim(3, next);
    assert.deepEqual(task.exemptions.counts, next === 7 ? { newScheduleOmitsSentRange: 1 } : {});
  }
});

test('the due time checker rejects a new schedule that repeats a due time, or omits one outside the range sent under a fast clock', () => {
  assert.throws(() => changedAfterCorrection().claim(2, 7), /No Due Time Lost/);
  for (const next of [8, 6]) {
    const task = changedAfterCorrection();
    task.claim(2, 3);
    assert.throws(() => task.claim(3, next), /No Due Time Lost/);
  }
});

test('the due time checker reports a lost due time if an unchanged schedule omits one that a clock correction marked as sent', () => {
  const task = createCheckedTask('* * * * *', 1);
  task.correctClock(1, 2, 3);
  task.update('* * * * *', 1);
  assert.throws(() => task.claim(1, 4), /No Due Time Lost/);
});

/** A backfill of minute 2 is cancelled before or after a clock correction that records minutes 2 and 3 as sent. */
function cancelledBackfill(when: 'before' | 'after') {
  const task = createCheckedTask('* * * * *', 10);
  task.backfill(2);
  if (when === 'before') task.cancelBackfill();
  task.correctClock(1, 2, 3);
  if (when === 'after') task.cancelBackfill();
  return task;
}

test('the due time checker lets a backfill’s due time go unsent only if the backfill was cancelled after the clock correction', () => {
  const task = cancelledBackfill('after');
  task.claim(1, 3);
  assert.deepEqual(task.exemptions.counts, { cancelledBackfillStaysSkipped: 1 });
  assert.throws(() => cancelledBackfill('after').claim(1, 4), /No Due Time Lost/);
  assert.throws(() => cancelledBackfill('before').claim(1, 3), /No Due Time Lost/);
});

test('the due time checker dates a schedule change by the log entry’s timestamp if that timestamp is ahead of the clock', () => {
  const { taskId, definition } = new Scenario().create({ schedule: '* * * * * *' }).task;
  const hourly = new Scenario().create({ schedule: '@hourly' }).task.definition;
  const checker = new DueTimeChecker(new ExemptionCounter());
  const created = { type: 'TaskCreated', taskId, definition: hourly, nextAtMs: START_MS + HOUR } as const;
  const updated = {
    type: 'TaskUpdated',
    taskId,
    definition,
    nextAtMs: START_MS + 9_000,
    changed: ['schedule'],
  } as const;
  for (const event of [created, updated]) checker.apply(event, 'client', START_MS, START_MS, START_MS + 8_000);
  assert.equal(checker.overdue(START_MS + 9_000), null);
  assert.match(checker.overdue(START_MS + 9_001) ?? '', /has not fired/);
});
