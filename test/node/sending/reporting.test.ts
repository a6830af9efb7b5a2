import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/clock.ts';
import { REPORT_AGAIN_MS } from '../../../src/node/limits.ts';
import type { InHand } from '../../../src/node/sending/attempts-in-hand.ts';
import {
  Reporting,
  type ReportingOptions,
  TellingOutcomes,
  type TellingOutcomesOptions,
} from '../../../src/node/sending/reporting.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { Scenario } from '../../tasks/scenario.ts';
import { ANSWERED } from '../sending-over.ts';
import { steppedClock } from '../stepped-clock.ts';

/** A leader that hears how the only attempt ended, but whose log accepts nothing. */
function hearing(transfer: object | null) {
  const scenario = new Scenario().create();
  scenario.at(scenario.task.nextAtMs ?? 0);
  assert.ok(scenario.claim() !== null);
  const ended: unknown[] = [];
  const reporting = new Reporting({
    projection: { entities: scenario.state, findMissing: () => [] },
    replica: {
      core: { transfer },
      propose() {},
    },
    clock: systemClock,
    decideEnd: () => [],
    ended: (...about: unknown[]) => ended.push(about),
  } as unknown as ReportingOptions);
  const report = (attempt: number): void =>
    void reporting.decide({ taskId: scenario.taskId, run: 1, attempt, outcome: ANSWERED });
  return { scenario, ended, report };
}

test('the place at a target is free once its holder said that the request is over, and before that is committed', () => {
  const { scenario, ended, report } = hearing(null);
  report(2);
  assert.deepEqual(ended, [], 'no such attempt is open');
  report(1);
  assert.deepEqual(ended, [[scenario.taskId, 1, true, 'n1']]);
});

test('when another run of the task was told of first, it is decided again what is told of this one', async () => {
  const { scenario } = hearing(null);
  for (const type of ['failure-untold', 'failure-told']) {
    const outcomes = [{ kind: 'not-applied', failed: { type } }, { kind: 'applied' }];
    const reporting = new Reporting({
      projection: { entities: scenario.state, findMissing: () => [] },
      replica: { core: {}, propose: (_: unknown, settle: (outcome: unknown) => void) => settle(outcomes.shift()) },
      clock: systemClock,
      decideEnd: () => ['pair'],
      ended() {},
    } as unknown as ReportingOptions);
    await reporting.decide({ taskId: scenario.taskId, run: 1, attempt: 1, outcome: ANSWERED });
    assert.deepEqual(outcomes, []);
  }
});

test('a report of a target that did not reach the leader is not taken, because nobody would repeat it', async () => {
  const reporting = new Reporting({
    clock: systemClock,
    leadership: { mayDecide: false },
    asking: { ask: async () => ({ kind: 'overloaded' }) },
    nextAskId: () => 'ask',
  } as unknown as ReportingOptions);
  const about = { taskId: '1' as TaskId, run: 1, attempt: 1 };
  const job = { kind: 'job', status: 'running', progress: null, message: null } as const;
  assert.equal(await reporting.report({ ...about, outcome: job }), false);
  assert.equal(await reporting.report({ ...about, outcome: ANSWERED }), true, 'its node repeats it after a while');
});

test('while leadership is to move, its holder stays known: nothing is committed, and it may be lost', () => {
  const { ended, report } = hearing({});
  report(1);
  assert.deepEqual(ended, []);
});

test('a result is told again until its attempt has ended, and at once where no leader took it (I7)', async () => {
  const { scenario } = hearing(null);
  const clock = steppedClock(scenario.nowMs);
  const later = () => new Promise<void>((resolve) => setImmediate(resolve));
  let told = 0;
  let isOver = false;
  const telling = new TellingOutcomes({
    clock,
    projection: { readExecution: async () => scenario.run(1) },
    async report() {
      told += 1;
      return told > 1;
    },
    failed: assert.fail,
  } as unknown as TellingOutcomesOptions);
  const about = { taskId: scenario.taskId, run: 1, attempt: 1 };
  const inHand = { ...about, over: false, tellOver: null, isGivenBack: false } as unknown as InHand;
  telling.tell(inHand, { ...about, outcome: ANSWERED }, () => {
    isOver = true;
  });
  await later();
  assert.equal(told, 2);
  clock.pass(REPORT_AGAIN_MS);
  await later();
  assert.deepEqual([told, isOver], [3, false]);
  inHand.over = true;
  inHand.tellOver?.();
  await telling.idle();
  assert.deepEqual([told, isOver], [3, true]);
});
