import assert from 'node:assert/strict';
import type { TaskDraft } from '../../src/tasks/decide/command.ts';
import { MISFIRE_AFTER_MS } from '../../src/tasks/limits.ts';
import { NOTIFICATION_TAG } from '../../src/tasks/notifications/notification-tag.ts';
import type { AttemptOutcome } from '../../src/tasks/runs/outcome.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { JOB_ACCEPTED, responseOutcome, Scenario } from '../tasks/scenario.ts';

/** A log history with every kind of task in every condition. Random histories reach few of these combinations. */

const JOB = {
  name: 'shop:send',
  callback: { url: 'xcron://shop/send', method: 'POST', headers: {}, body: '{}' },
} as const;

const KINDS: Readonly<Record<string, (id: number) => Partial<TaskDraft>>> = {
  schedule: () => ({ schedule: '@every 1s', tags: ['ops'], history: { runs: 1 }, name: 'nightly report' }),
  'schedule with a calendar': () => ({ schedule: '@every 1s', tags: ['ops'], except: ['holidays'] }),
  'last run of a schedule': () => ({ schedule: '@every 1s', maxRuns: 1, namespace: 'mail', except: ['holidays'] }),
  'HTTP task': () => ({ tags: ['ops', 'db'], namespace: 'mail', limit: 'smtp' }),
  'HTTP task with a key': (id) => ({ key: `key-${id}` }),
  job: () => ({ ...JOB, group: 'customer', limit: 'database' }),
  'job with a retention': () => ({ ...JOB, retentionMs: 60_000, namespace: 'billing', tags: ['db'] }),
  notification: () => ({ tags: [NOTIFICATION_TAG] }),
};

type Step = (given: Scenario) => void;

const claim: Step = (given) => assert.ok(given.after(1_000).claim());
const claimAgain: Step = (given) => assert.ok(given.after(500).claimAttempt(given.task.runCount));
const end =
  (outcome: AttemptOutcome): Step =>
  (given) =>
    given.outcome(given.task.runCount, { ...outcome, startedAtMs: given.nowMs, endedAtMs: given.nowMs });
const change =
  (type: 'PauseTask' | 'CancelTask' | 'RunTask'): Step =>
  (given) =>
    assert.equal(given.when({ type, version: null }), null);
const changeRun =
  (type: 'CancelRun' | 'DiscardRun' | 'RetryRun'): Step =>
  (given) =>
    assert.equal(given.when({ type, run: given.task.runCount, version: null }), null);
const missDeadline: Step = (given) => {
  const events = [{ type: 'SuccessMissed', taskId: given.taskId, run: 0, attempt: 0 }] as const;
  given.after(1).apply({ requires: [], events, by: 'test' });
};
const preclaim: Step = (given) => assert.ok(given.claim(1_000));
const skipRun: Step = (given) => assert.ok(given.after(2 * MISFIRE_AFTER_MS).skipMissedRun(1));
const skipDueTimes: Step = (given) => assert.ok(given.after(2 * MISFIRE_AFTER_MS).skipDueTimes());
const block: Step = (given) => {
  const { taskId, nowMs } = given.after(1_000);
  const events = [
    {
      type: 'ExecutionOpened',
      taskId,
      run: 1,
      executionId: `${taskId}-${nowMs}`,
      scheduledAtMs: nowMs,
      nextAtMs: nowMs + 1_000,
    },
    { type: 'UpstreamChecked', taskId, run: 1, upstream: [{ key: 'dump', state: 'failed' }] },
  ] as const;
  given.apply({ requires: [], events, by: 'test' });
};

const succeed = end(responseOutcome(200));
const fail = end(responseOutcome(500));
const FAILED = [claim, fail, claimAgain, fail];
const LOST = [claim, end({ kind: 'lost' })];
const RUN_AGAIN = [change('RunTask'), claimAgain, succeed];

interface Condition {
  readonly fields?: Partial<TaskDraft>;
  /** The kinds that can reach the condition, if not all can. */
  readonly kinds?: readonly string[];
  readonly steps: readonly Step[];
  /** The states in which the steps must leave the runs of the task. */
  readonly runs: readonly string[];
}

const PRECLAIMED_KINDS = ['schedule', 'HTTP task with a key', 'notification'];
const DEPENDENT = { kinds: ['schedule'], fields: { after: ['dump'] } };
const AT_MOST_ONCE = { delivery: 'at_most_once' } as const;

const CONDITIONS: Readonly<Record<string, Condition>> = {
  new: { steps: [], runs: [] },
  cancelled: { steps: [missDeadline, change('CancelTask')], runs: [] },
  overdue: { steps: [missDeadline], runs: [] },
  claimed: { steps: [claim], runs: ['attempting'] },
  accepted: { steps: [claim, end(JOB_ACCEPTED)], runs: ['running'] },
  succeeded: { steps: [missDeadline, claim, succeed], runs: ['succeeded'] },
  'succeeded twice': { steps: [claim, succeed, ...RUN_AGAIN], runs: ['succeeded', 'succeeded'] },
  retrying: { steps: [claim, fail], runs: ['waiting'] },
  'paused while retrying': { steps: [claim, fail, change('PauseTask')], runs: ['waiting'] },
  'cancelled while retrying': { steps: [claim, fail, change('CancelTask')], runs: ['cancelled'] },
  'stopped while retrying': { steps: [claim, fail, changeRun('CancelRun')], runs: ['cancelled'] },
  failed: { steps: FAILED, runs: ['failed'] },
  'failed, then discarded': { steps: [...FAILED, changeRun('DiscardRun')], runs: [] },
  'failed, then retried': { steps: [...FAILED, changeRun('RetryRun'), claimAgain, succeed], runs: ['succeeded'] },
  'failed, then run again': { steps: [...FAILED, ...RUN_AGAIN], runs: ['failed', 'succeeded'] },
  'failed, then stopped': {
    steps: [...FAILED, change('RunTask'), changeRun('CancelRun')],
    runs: ['failed', 'cancelled'],
  },
  unknown: { fields: AT_MOST_ONCE, steps: LOST, runs: ['unknown'] },
  'unknown, then run again': { fields: AT_MOST_ONCE, steps: [...LOST, ...RUN_AGAIN], runs: ['unknown', 'succeeded'] },
  'unknown, then stopped': {
    fields: AT_MOST_ONCE,
    steps: [...LOST, change('RunTask'), changeRun('CancelRun')],
    runs: ['unknown', 'cancelled'],
  },
  held: { kinds: PRECLAIMED_KINDS, steps: [preclaim], runs: ['held'] },
  skipped: {
    kinds: PRECLAIMED_KINDS,
    fields: { misfire: 'skip' },
    steps: [preclaim, end({ kind: 'lost' }), skipRun],
    runs: ['skipped'],
  },
  missed: { fields: { misfire: 'skip' }, steps: [skipDueTimes], runs: [] },
  dependent: { ...DEPENDENT, steps: [], runs: [] },
  blocked: { ...DEPENDENT, steps: [block], runs: ['waiting'] },
  'paused while blocked': { ...DEPENDENT, steps: [block, change('PauseTask')], runs: ['waiting'] },
};

interface TaskCase {
  readonly kind: string;
  readonly condition: string;
}

/** Throws unless every task has reached its condition. */
export function generateCases(): { readonly given: Scenario; readonly cases: ReadonlyMap<TaskId, TaskCase> } {
  const given = new Scenario();
  for (const name of ['smtp', 'database'])
    given.apply({ requires: [], events: [{ type: 'LimitSet', name, limit: { concurrency: 1 } }], by: 'test' });
  const cases = new Map<TaskId, TaskCase>();
  const retry = { attempts: 2, backoffMs: 100, backoffMaxMs: 500 };
  for (const [condition, { fields, kinds, steps, runs }] of Object.entries(CONDITIONS)) {
    for (const [kind, fieldsOf] of Object.entries(KINDS)) {
      if (kinds?.includes(kind) === false) continue;
      const schedule = new Date(given.nowMs + 1_000).toISOString();
      given.create({ schedule, retry, ...fieldsOf(cases.size), ...fields });
      for (const step of steps) step(given);
      const ofTask = [...given.state.executions.values()].filter(({ taskId }) => taskId === given.taskId);
      assert.deepEqual(
        ofTask.map(({ state }) => state),
        runs,
        `${kind}: ${condition}`,
      );
      cases.set(given.taskId, { kind, condition });
    }
  }
  return { given, cases };
}
