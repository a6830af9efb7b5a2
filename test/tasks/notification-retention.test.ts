import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeTaskDefinition } from '../../src/store/state/rows.ts';
import type { TaskDraft } from '../../src/tasks/decide/command.ts';
import { FEATURE_LEVELS } from '../../src/tasks/log/entry-version.ts';
import { addNotifications } from '../../src/tasks/notifications/notification.ts';
import { CLUSTER_JOB_RETENTION, getJobRetentionMs } from '../../src/tasks/retention/job-retention.ts';
import { decideOutcome } from '../../src/tasks/runs/outcome.ts';
import { nextTaskId } from '../../src/tasks/task.ts';
import { draft, responseOutcome, Scenario } from './scenario.ts';

const HOOK = { url: 'https://hooks.example/' };
const JOB = {
  name: 'mail:send',
  schedule: 'now',
  callback: { ...draft().callback, url: 'xcron://mail/send' },
  onSuccess: HOOK,
  onFailure: HOOK,
};

/** Ends a job, and returns a scenario whose task is its notification. */
function notify(fields: Partial<TaskDraft>, status = 200, level: number = FEATURE_LEVELS.notificationRetention) {
  const given = new Scenario().create({ ...JOB, ...fields });
  assert.ok(given.claim());
  const { nowMs, task } = given;
  const [decision = assert.fail()] = decideOutcome(task, given.run(1), responseOutcome(status), {
    nowMs,
    random: 0,
    level,
  });
  given.taskId = nextTaskId(task.taskId, nowMs, 0);
  const context = { nowMs, level, common: { url: null }, nextTaskId: () => given.taskId };
  given.apply(addNotifications(decision, task, given.state.execution(task.taskId, 1) ?? assert.fail(), context));
  return given;
}

function deliver(given: Scenario): number | null {
  assert.equal(getJobRetentionMs(given.task), null);
  assert.ok(given.claim());
  given.outcome(1, responseOutcome(200));
  return getJobRetentionMs(given.task);
}

test("a delivered notification has its job's retention, or that of the cluster", () => {
  assert.equal(deliver(notify({ retentionMs: 60_000 })), 60_000);
  assert.equal(deliver(notify({})), CLUSTER_JOB_RETENTION);
  assert.match(encodeTaskDefinition(notify({}).task), /"hasJobRetention":true/);
});

test('a notification stays like other tasks if its own task does', () => {
  assert.equal(deliver(notify({ retentionMs: 60_000 }, 400)), null);
  assert.equal(deliver(notify({ name: 'no job' })), null);
  assert.equal(deliver(notify({ retentionMs: 60_000, key: 'put' })), null);
});

test('a notification that waits for a retry or was cancelled is not deleted early', () => {
  const given = notify({ retentionMs: 60_000 });
  assert.ok(given.claim());
  given.outcome(1, responseOutcome(500));
  assert.equal(getJobRetentionMs(given.task), null);
  assert.equal(given.when({ type: 'CancelTask', version: null }), null);
  assert.equal(getJobRetentionMs(given.task), null);
});

test('a notification has no field that an older member would drop', () => {
  const { definition } = notify({ retentionMs: 60_000 }, 200, FEATURE_LEVELS.notificationRetention - 1).task;
  assert.deepEqual([definition.hasJobRetention, definition.retentionMs], [undefined, undefined]);
});
