import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { isSeen } from '../../src/tasks/ahead.ts';
import { decideFallenDue } from '../../src/tasks/claim.ts';
import type { TaskDraft } from '../../src/tasks/command.ts';
import { ENTRY_VERSION, HELD_LEVEL } from '../../src/tasks/entry-version.ts';
import { LATE_AFTER_MS, MISFIRE_AFTER_MS } from '../../src/tasks/limits.ts';
import { answered, eventsOf, Scenario, START_MS } from './scenario.ts';

const AHEAD_MS = 2_000;
const SECOND = 1_000;
const EVERY_SECOND = '* * * * * *';
const at = (ms: number): number => START_MS + ms;
const once = (atMs: number): string => new Date(atMs).toISOString();
const withheld = { kind: 'withheld', changed: true } as const;

/** A task that fires every second from START_MS on. n1 holds its first two runs. */
const holdingTwo = (version = ENTRY_VERSION, more: Partial<TaskDraft> = {}): Scenario => {
  const given = new Scenario();
  given.version = version;
  given.create({ schedule: EVERY_SECOND, ...more });
  while (given.claim(AHEAD_MS) !== null);
  assert.deepEqual(given.task.openRuns, [1, 2]);
  return given;
};

describe('a claim ahead of its time', () => {
  test('takes the due times within the look-ahead, in order, and moves the task on (I5)', () => {
    const given = holdingTwo();
    assert.deepEqual(
      [1, 2].map((run) => given.run(run).scheduledAtMs),
      [at(SECOND), at(2 * SECOND)],
    );
    assert.equal(given.task.nextAtMs, at(3 * SECOND));
    assert.equal(given.run(1).late, false);
  });

  test('is not made for what may be sent only once', () => {
    const given = new Scenario().create({ schedule: EVERY_SECOND, delivery: 'at_most_once' });
    assert.equal(given.claim(AHEAD_MS), null);
    assert.ok(given.after(SECOND).claim(AHEAD_MS));
  });

  test('that is given back, or lost with its node, is made again at its time and not before', () => {
    const given = holdingTwo().after(300);
    given.outcome(1, withheld);
    given.outcome(2, { kind: 'lost' });
    assert.equal(given.run(1).nextAttemptAtMs, at(SECOND));
    assert.equal(given.run(2).nextAttemptAtMs, at(2 * SECOND));
    assert.equal(given.claimAttempt(1), null);
    assert.ok(given.at(at(SECOND)).claimAttempt(1));
    assert.equal(given.run(1).late, false);
  });

  test('given back and begun late, it is late by its due time', () => {
    const given = holdingTwo();
    given.outcome(1, withheld);
    given.at(at(SECOND) + LATE_AFTER_MS + 1).claimAttempt(1);
    assert.equal(given.run(1).late, true);
  });

  test('sent, and tried again late, it is not: it began in time', () => {
    const given = holdingTwo().at(at(SECOND));
    given.outcome(1, answered(500));
    given.after(60_000).claimAttempt(1);
    assert.equal(given.run(1).late, false);
  });
});

describe('a run that is held', () => {
  test('has a state of its own, and entries of version 8 write it as they always did', () => {
    assert.equal(holdingTwo().run(1).state, 'held');
    const before = holdingTwo(HELD_LEVEL - 1);
    assert.equal(before.run(1).state, 'attempting');
    for (const given of [holdingTwo(), before]) {
      assert.deepEqual(
        [0, SECOND].map((ms) => isSeen(given.run(1), at(ms))),
        [false, true],
      );
      given.at(at(SECOND)).outcome(1, answered(200));
      assert.equal(given.run(1).state, 'succeeded');
      given.after(300).outcome(2, withheld);
      assert.equal(given.run(2).nextAttemptAtMs, at(2 * SECOND));
      assert.equal(isSeen(given.run(2), at(9 * SECOND)), false);
    }
  });

  /** All nodes lose power while n1 holds the first run, and one comes back after that time. */
  const afterOutage = (misfire: 'skip' | 'latest' | 'all', lateMs: number): Scenario => {
    const given = holdingTwo(ENTRY_VERSION, { misfire }).at(at(SECOND) + lateMs);
    given.outcome(1, { kind: 'lost' });
    return given;
  };

  test('is not sent after an outage if its task skips what was missed, and is listed with its reason', () => {
    const given = afterOutage('skip', MISFIRE_AFTER_MS + 1);
    assert.ok(given.leaveOut(1));
    assert.equal(given.run(1).state, 'skipped');
    assert.deepEqual(given.task.openRuns, [2]);
    const { type, fromMs, throughMs, reason, by } = given.task.records.at(-1) ?? {};
    assert.deepEqual(
      [type, fromMs, throughMs, reason, by],
      ['DueTimesSkipped', at(SECOND), at(SECOND), 'node_lost', 'schedule'],
    );
  });

  test('is sent after an outage if it is not too late, or among the newest 100 of a task that wants all', () => {
    const withLater = (missed: number): Scenario => afterOutage('all', (missed + 1) * SECOND + MISFIRE_AFTER_MS);
    for (const given of [afterOutage('skip', MISFIRE_AFTER_MS), withLater(99)]) {
      assert.equal(given.leaveOut(1), null);
      assert.ok(given.claimAttempt(1));
    }
    assert.ok(withLater(100).leaveOut(1));
  });

  test('is due before the later times that were missed with it', () => {
    const given = afterOutage('all', 60_000);
    assert.equal(given.run(1).nextAttemptAtMs, at(SECOND));
    assert.equal(given.task.nextAtMs, at(3 * SECOND));
  });

  test('is sent after an outage in which no later one was missed, and otherwise only the latest is', () => {
    for (const outcome of [withheld, { kind: 'lost' }] as const)
      for (const isFirst of [true, false]) {
        const given = new Scenario().create({ schedule: '* * * * *' }).at(at(59_600));
        assert.ok(given.claim(500));
        if (outcome.kind === 'withheld') given.outcome(1, outcome);
        given.after(30_000);
        if (outcome.kind === 'lost') given.outcome(1, outcome);
        assert.equal(given.leaveOut(1), null);
        given.after(3_600_000);
        if (!isFirst) assert.ok(given.claim());
        assert.ok(given.leaveOut(1));
        if (isFirst) assert.ok(given.claim());
        assert.deepEqual(
          given.openRuns.map(({ scheduledAtMs }) => scheduledAtMs),
          [at(61 * 60 * SECOND)],
        );
      }
  });

  /** The leader writes that the first run has fallen due. */
  function fallenDue(given: Scenario): Scenario {
    const pair = decideFallenDue(given.run(1), at(2 * SECOND));
    assert.ok(pair);
    assert.deepEqual(given.at(at(2 * SECOND)).apply(pair), [{ applied: true }]);
    return given;
  }

  test('is noted as fallen due only from its due time on, and not after a sleep', () => {
    const isNoted = (ms: number): boolean => decideFallenDue(holdingTwo().run(1), at(SECOND + ms)) !== null;
    assert.deepEqual([-1, 0, MISFIRE_AFTER_MS, MISFIRE_AFTER_MS + 1].map(isNoted), [false, true, true, false]);
    assert.equal(decideFallenDue(fallenDue(holdingTwo()).run(1), at(3 * SECOND)), null);
  });

  test('was under way when all nodes were lost: it is sent again, whatever misfire says', () => {
    for (const misfire of ['skip', 'latest', 'all'] as const) {
      const given = fallenDue(holdingTwo(ENTRY_VERSION, { misfire })).after(3_600_000);
      given.outcome(1, { kind: 'lost' });
      assert.equal(given.leaveOut(1), null);
      assert.ok(given.claimAttempt(1));
    }
  });

  test('waited for a busy target when the leader changed: it was not missed', () => {
    const given = fallenDue(holdingTwo()).at(at(20 * SECOND));
    given.outcome(1, { kind: 'withheld', changed: false });
    assert.equal(given.after(SECOND).leaveOut(1), null);
  });

  test('is sent, however late, if somebody has asked for it since', () => {
    const given = holdingTwo(ENTRY_VERSION, { misfire: 'skip' });
    given.outcome(1, withheld);
    given.after(3_600_000);
    assert.equal(given.when({ type: 'RetryRun', version: null, run: 1 }), null);
    assert.equal(given.leaveOut(1), null);
  });

  test('is sent again if only its node was lost, however long its request had taken', () => {
    const given = holdingTwo(ENTRY_VERSION, { misfire: 'skip' });
    given.presentSinceMs = START_MS;
    given.at(at(60 * SECOND)).outcome(1, { kind: 'lost' });
    assert.equal(given.leaveOut(1), null);
    assert.ok(given.claimAttempt(1));
  });

  test('was given back because all scheduling was paused: it follows the misfire policy like any due time', () => {
    for (const version of [HELD_LEVEL - 1, ENTRY_VERSION]) {
      const given = holdingTwo(version, { misfire: 'skip' });
      given.outcome(1, withheld);
      assert.equal(given.at(at(SECOND)).leaveOut(1), null);
      given.at(at(SECOND) + MISFIRE_AFTER_MS + 1);
      assert.ok(given.leaveOut(1));
      assert.equal(given.run(1).state, version < HELD_LEVEL ? 'cancelled' : 'skipped');
      const { type, reason } = given.task.records.at(-1) ?? {};
      assert.deepEqual([type, reason], ['DueTimesSkipped', version < HELD_LEVEL ? undefined : 'no_sender']);
    }
  });

  test('of a task with max_runs is sent late, because it counts already', () => {
    const given = new Scenario().create({ misfire: 'skip', maxRuns: 1 }).after(60 * SECOND);
    assert.ok(given.claim());
    given.outcome(1, withheld);
    given.after(MISFIRE_AFTER_MS + 1);
    assert.equal(given.leaveOut(1), null);
    assert.ok(given.claimAttempt(1));
  });

  test('was sent and failed: the retry policy decides, not the one for missed runs', () => {
    const given = holdingTwo(ENTRY_VERSION, { misfire: 'skip' }).at(at(SECOND));
    given.outcome(1, answered(500));
    given.after(3_600_000);
    assert.equal(given.leaveOut(1), null);
  });
});

describe('an update', () => {
  test('in between, to a schedule that has the same next due time: the claim is decided again, with what follows by it', () => {
    const given = new Scenario().create({ schedule: EVERY_SECOND });
    const pair = given.decideClaim(AHEAD_MS);
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/5,1 * * * * *' } });
    assert.equal(given.task.nextAtMs, at(SECOND));
    assert.ok(pair !== null);
    const [result] = given.apply(pair);
    assert.equal(result?.applied, false);
    given.claim(AHEAD_MS);
    assert.equal(given.task.nextAtMs, at(5 * SECOND));
  });

  test('decided just before a claim that is due, by a clock that is behind: it is decided again too, or due times were lost', () => {
    const given = new Scenario().create({ schedule: '*/3 * * * * *' });
    given.at(at(3 * SECOND));
    const pair = given.decideClaim(0);
    // When the change was decided, that time was still to come. It is also the first one in the log.
    given.at(at(3 * SECOND) - 1);
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: EVERY_SECOND } });
    assert.equal(given.task.nextAtMs, at(3 * SECOND));
    assert.ok(pair !== null);
    assert.equal(given.apply(pair)[0]?.applied, false);
    given.at(at(3 * SECOND)).claim();
    assert.equal(given.task.nextAtMs, at(4 * SECOND));
  });

  test('of the schedule takes back what is not due yet, and plans from now', () => {
    const given = holdingTwo().at(at(SECOND) + 400);
    assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { schedule: once(at(1_700)) } }), null);
    assert.deepEqual(given.task.openRuns, [1], 'its time had come');
    assert.equal(given.run(2).state, 'cancelled');
    assert.equal(given.task.lastScheduledAtMs, at(SECOND) + 400);
    assert.equal(given.task.nextAtMs, at(1_700), 'what was withdrawn does not hold it off');
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: EVERY_SECOND } });
    assert.equal(given.task.nextAtMs, at(2 * SECOND), 'a due time of before may come again');
  });

  test('that leaves the time of a held run in the schedule keeps that run', () => {
    for (const changes of [
      { schedule: '* * * * *' },
      { schedule: '*/1 * * * *' },
      { timezone: 'Europe/Berlin' },
      { endsAtMs: at(3_600_000) },
      { startsAtMs: at(SECOND) },
    ]) {
      const given = new Scenario().create({ schedule: '* * * * *' }).at(at(59_600));
      assert.ok(given.claim(500));
      assert.equal(given.when({ type: 'UpdateTask', version: null, changes }), null);
      assert.deepEqual([given.task.openRuns, given.task.nextAtMs], [[], at(60 * SECOND)], JSON.stringify(changes));
    }
  });

  test('to the very instant that is held, or was given back, fires it once', () => {
    const schedule = once(at(1_500));
    for (const changes of [{ schedule }, { schedule, timezone: 'Europe/Berlin' }, { timezone: 'UTC' }])
      for (const isGivenBack of [false, true]) {
        const given = new Scenario().create({ schedule });
        assert.ok(given.claim(AHEAD_MS));
        if (isGivenBack) given.outcome(1, withheld);
        assert.equal(given.when({ type: 'UpdateTask', version: null, changes }), null);
        assert.deepEqual([given.task.state, given.task.nextAtMs], ['scheduled', at(1_500)], JSON.stringify(changes));
        assert.ok(given.at(at(1_500)).claim());
        assert.deepEqual([given.task.openRuns, given.task.nextAtMs], [[2], null]);
      }
  });

  test('to an instant before the one that is held fires that', () => {
    const given = new Scenario().create({ schedule: once(at(1_500)) });
    assert.ok(given.claim(AHEAD_MS));
    assert.equal(given.task.nextAtMs, null);
    assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { schedule: once(at(SECOND)) } }), null);
    assert.equal(given.task.state, 'scheduled');
    assert.equal(given.task.nextAtMs, at(SECOND));
    assert.equal(given.run(1).state, 'cancelled');
  });

  test('of the schedule does not bring back a run that was skipped while the next one is held', () => {
    const given = new Scenario().create({ schedule: EVERY_SECOND });
    given.when({ type: 'SkipRun', version: null, dueAtMs: at(SECOND) });
    assert.ok(given.claim(AHEAD_MS));
    assert.equal(given.run(1).scheduledAtMs, at(2 * SECOND));
    given.after(300).when({ type: 'UpdateTask', version: null, changes: { schedule: '*/1 * * * * *' } });
    assert.equal(given.task.nextAtMs, at(2 * SECOND));
  });

  test('of anything else leaves the due times as they are', () => {
    const given = holdingTwo();
    given.when({ type: 'UpdateTask', version: null, changes: { name: 'x' } });
    assert.deepEqual(given.task.openRuns, [1, 2]);
    assert.equal(given.task.nextAtMs, at(3 * SECOND));
  });

  test('that meets the end of what it would take back is decided again (I5)', () => {
    const given = holdingTwo();
    const before = given.entries.length;
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: '0 0 1 1 *' } });
    const [update] = given.entries[before]?.pairs ?? [];
    assert.deepEqual(eventsOf(update ?? null), ['TaskUpdated', 'ExecutionsWithdrawn']);
    const other = holdingTwo();
    other.outcome(1, answered(200));
    assert.ok(update !== undefined);
    const [result] = other.apply({ ...update, requires: update.requires.filter(({ type }) => type !== 'task-due') });
    assert.equal(result?.applied, false);
  });

  test('after clocks went back, repeats nothing that was fired by their old time', () => {
    const given = holdingTwo().at(at(SECOND));
    given.outcome(1, answered(200));
    given.at(at(-3_600_000));
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/1 * * * * *' } });
    assert.ok((given.task.nextAtMs ?? 0) > at(SECOND));
  });
});

describe('a pause', () => {
  const paused = (): Scenario => {
    const given = holdingTwo().at(at(500));
    given.when({ type: 'PauseTask', version: null });
    given.outcome(1, withheld);
    given.outcome(2, withheld);
    return given;
  };

  test('what fell due in it is not made up for', () => {
    const given = paused().at(at(1_500));
    assert.equal(given.when({ type: 'ResumeTask', version: null }), null);
    assert.equal(given.run(1).state, 'cancelled');
    assert.equal(given.run(2).state, 'waiting', 'its time is to come');
    assert.equal(given.task.nextAtMs, at(3 * SECOND));
    assert.ok(given.at(at(2 * SECOND)).claimAttempt(2));
  });

  for (const version of [HELD_LEVEL - 1, ENTRY_VERSION])
    test(`a moment before a due time holds it back for good, however late its node gives it back, in version ${version}`, () => {
      for (const givenBackMs of [-5, 5, 400]) {
        const given = holdingTwo(version).at(at(SECOND) - 20);
        given.when({ type: 'PauseTask', version: null });
        given.at(at(SECOND) + givenBackMs).outcome(1, withheld);
        given.outcome(2, withheld);
        given.at(at(7 * 24 * 3_600 * SECOND));
        given.when({ type: 'ResumeTask', version: null });
        assert.deepEqual([given.run(1).state, given.run(2).state], ['cancelled', 'cancelled']);
        assert.deepEqual(given.task.openRuns, []);
      }
    });

  test('a moment before a due time, whose node is lost: what it held is not made up for', () => {
    for (const lostMs of [-5, 400]) {
      const given = holdingTwo().at(at(SECOND) - 20);
      given.when({ type: 'PauseTask', version: null });
      given.at(at(SECOND) + lostMs).outcome(1, { kind: 'lost' });
      given.at(at(60 * SECOND)).when({ type: 'ResumeTask', version: null });
      assert.equal(given.run(1).state, 'cancelled');
    }
  });

  test('that ends while a request is under way, which left just before the node heard of it', () => {
    const given = holdingTwo().at(at(SECOND) - 1);
    given.when({ type: 'PauseTask', version: null });
    given.at(at(11 * SECOND)).when({ type: 'ResumeTask', version: null });
    assert.equal(given.run(1).state, 'held');
    given.outcome(1, answered(200));
    assert.equal(given.run(1).state, 'succeeded');
  });

  test('that ends before the node has given back what fell due meanwhile', () => {
    const given = holdingTwo().at(at(SECOND) - 1);
    given.when({ type: 'PauseTask', version: null });
    given.at(at(SECOND) + 1).when({ type: 'ResumeTask', version: null });
    assert.deepEqual([given.run(1).state, given.run(2).state], ['cancelled', 'held']);
  });

  test('over before it is due, nothing is lost by it', () => {
    const given = paused().at(at(800));
    given.when({ type: 'ResumeTask', version: null });
    assert.deepEqual(given.task.openRuns, [1, 2]);
    assert.ok(given.at(at(SECOND)).claimAttempt(1));
  });

  test('what was due before it, and found no place, goes on after it', () => {
    const given = holdingTwo().at(at(SECOND) + 100);
    given.when({ type: 'PauseTask', version: null });
    given.outcome(1, withheld);
    given.after(60_000);
    given.when({ type: 'ResumeTask', version: null });
    assert.equal(given.run(1).state, 'waiting');
  });

  test('over its only instant, the task has none left: to resume it is refused', () => {
    const given = new Scenario().create({ schedule: once(at(SECOND)) });
    given.claim(AHEAD_MS);
    given.when({ type: 'PauseTask', version: null });
    given.outcome(1, withheld);
    given.at(at(5 * SECOND));
    assert.equal(given.when({ type: 'ResumeTask', version: null })?.code, 'schedule_exhausted');
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: once(at(9 * SECOND)) } });
    assert.equal(given.when({ type: 'ResumeTask', version: null }), null);
    assert.equal(given.run(1).state, 'cancelled');
    assert.equal(given.task.nextAtMs, at(9 * SECOND));
  });
});
