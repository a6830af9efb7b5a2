import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { NotificationConfig } from '../../../src/tasks/fields/notification-field.ts';
import type { ApplyResult, LogDecision } from '../../../src/tasks/log/entry.ts';
import { addNotifications } from '../../../src/tasks/notifications/notification.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import { type AttemptOutcome, decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import { isLaterTaskId, nextTaskId, type TaskId } from '../../../src/tasks/task.ts';
import { responseOutcome, Scenario } from '../scenario.ts';

const MINUTE_MS = 60_000;
const NOTIFY_URL = 'https://example.com/told';
const SUCCESS_URL = 'https://example.com/done';
const LOST: AttemptOutcome = { kind: 'lost' };

class NotificationScenario extends Scenario {
  common: NotificationConfig = { url: null };

  decideResult(run: number, outcome: AttemptOutcome): readonly LogDecision[] {
    let last = this.state.meta().lastTaskId;
    const nextId = (): TaskId => {
      last = nextTaskId(last, this.nowMs, 0);
      return last;
    };
    const context = { nowMs: this.nowMs, planner: schedulePlanner, common: this.common, nextTaskId: nextId };
    const pairs = decideOutcome(this.task, this.run(run), outcome, { nowMs: this.nowMs, random: 0 });
    return pairs.map((decision) => addNotifications(decision, this.task, this.run(run), context));
  }

  /**
   * Fires the next due time with this outcome. Returns the id of the notification task, or null if none was created.
   */
  fire(outcome: AttemptOutcome): TaskId | null {
    this.after(MINUTE_MS).claim();
    return this.end(this.task.runCount, outcome);
  }

  end(run: number, outcome: AttemptOutcome): TaskId | null {
    const before = this.state.meta().lastTaskId;
    const results: readonly ApplyResult[] = this.apply(...this.decideResult(run, outcome));
    assert.ok(results.every(({ applied }) => applied));
    const { lastTaskId } = this.state.meta();
    return lastTaskId === before ? null : lastTaskId;
  }
}

const createMinutelyTask = (
  fields: Parameters<Scenario['create']>[0] = { onFailure: { url: NOTIFY_URL } },
): NotificationScenario =>
  new NotificationScenario().create({
    schedule: '* * * * *',
    retry: { attempts: 1, backoffMs: 1, backoffMaxMs: 1 },
    ...fields,
  });

test('consecutive failures create only one notification, until a success or a task update resets the failure state', () => {
  const given = createMinutelyTask({
    onFailure: { url: NOTIFY_URL },
    name: 'n',
    tags: ['t'],
    key: 'k',
    signature: 's',
  });
  const notification = given.state.task(given.fire(responseOutcome(500)) ?? ('0' as TaskId));
  assert.ok(notification !== undefined);
  const { callback, signature, tags, onFailure } = notification.definition;
  assert.deepEqual(
    [callback.url, signature, tags, onFailure],
    [NOTIFY_URL, 's', [NOTIFICATION_TAG, 't'], { url: null }],
  );
  assert.equal(notification.nextAtMs, given.nowMs);
  const { type, task, execution, reason, response } = JSON.parse(callback.body ?? '');
  assert.deepEqual([type, task], ['execution.failed', { id: given.taskId, key: 'k', name: 'n', tags: ['t'] }]);
  assert.deepEqual([execution.id, execution.run, execution.attempts], [given.run(1).executionId, 1, 1]);
  assert.deepEqual([reason, response.status], ['the target responded with 500', 500]);
  for (let minute = 0; minute < 5; minute += 1) assert.equal(given.fire(responseOutcome(500)), null);
  assert.equal(given.fire(responseOutcome(200)), null);
  assert.notEqual(given.fire(responseOutcome(400)), null);
  assert.equal(given.fire(responseOutcome(400)), null);
  // After an update, the user wants to know whether the change helped.
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { name: 'repaired' } }), null);
  assert.notEqual(given.fire(responseOutcome(400)), null);
});

test('two runs that fail concurrently create one notification', () => {
  const given = createMinutelyTask();
  given.after(MINUTE_MS).claim();
  given.after(MINUTE_MS).claim();
  const first = given.decideResult(1, responseOutcome(500));
  const second = given.decideResult(2, responseOutcome(500));
  assert.deepEqual(given.apply(...first), [{ applied: true }]);
  const failed = { type: 'failure-untold', taskId: given.taskId };
  const later = second.map((decision) => ({
    ...decision,
    requires: decision.requires.filter(({ type }) => type !== 'task-is-new'),
  }));
  assert.deepEqual(given.apply(...later), [{ applied: false, failed }]);
  assert.equal(given.end(2, responseOutcome(500)), null);
  assert.equal(given.run(2).state, 'failed');
});

test('no failure notification is created when a notification’s own delivery fails, or for a task that has opted out', () => {
  const given = createMinutelyTask({});
  given.common = { url: NOTIFY_URL, format: 'chat' };
  const notification = given.fire(responseOutcome(500));
  assert.ok(notification !== null);
  assert.match(
    given.state.task(notification)?.definition.callback.body ?? '',
    /^{"text":"Task \d+ \(127.0.0.1:9000\/\) has failed: the/,
  );
  given.taskId = notification;
  given.claim();
  assert.equal(given.end(1, responseOutcome(404)), null);
  assert.equal(given.run(1).state, 'failed');
  const silent = createMinutelyTask({ onFailure: { url: null } });
  silent.common = { url: NOTIFY_URL };
  assert.equal(silent.fire(responseOutcome(500)), null);
});

test('a failed attempt that will be retried creates no notification, but a run that ends with an unknown outcome does', () => {
  const retrying = createMinutelyTask({
    onFailure: { url: NOTIFY_URL },
    retry: { attempts: 2, backoffMs: 1, backoffMaxMs: 1 },
  });
  assert.equal(retrying.fire(responseOutcome(500)), null);
  const atMostOnce = createMinutelyTask({ onFailure: { url: NOTIFY_URL }, delivery: 'at_most_once' });
  const notification = atMostOnce.state.task(atMostOnce.fire(LOST) ?? ('0' as TaskId));
  const { type, reason, response } = JSON.parse(notification?.definition.callback.body ?? '{}');
  assert.deepEqual([type, response], ['execution.unknown', null]);
  assert.match(reason, /node_lost/);
  assert.equal(atMostOnce.fire(LOST), null);
});

test('on_success creates a notification for every successful run', () => {
  const given = createMinutelyTask({ onSuccess: { url: NOTIFY_URL } });
  assert.equal(given.fire(responseOutcome(500)), null);
  for (let minute = 0; minute < 2; minute += 1) {
    const notification = given.state.task(given.fire(responseOutcome(200)) ?? ('0' as TaskId));
    assert.equal(JSON.parse(notification?.definition.callback.body ?? '{}').type, 'execution.succeeded');
  }
});

test('with on_failure.recovered, the first success after a failure notification creates one recovery notification', () => {
  const given = createMinutelyTask({
    onFailure: { url: NOTIFY_URL, recovered: true },
    onSuccess: { url: SUCCESS_URL },
  });
  const notificationsAfter = (outcome: AttemptOutcome) => {
    const before = given.state.meta().lastTaskId;
    given.fire(outcome);
    const notifications = [...given.state.tasks.values()].filter(({ taskId }) => isLaterTaskId(taskId, before));
    return notifications.map(({ definition: { callback } }) => [callback.url, JSON.parse(callback.body ?? '').type]);
  };
  const done = [SUCCESS_URL, 'execution.succeeded'];
  assert.deepEqual(notificationsAfter(responseOutcome(200)), [done]);
  assert.deepEqual(notificationsAfter(responseOutcome(400)), [[NOTIFY_URL, 'execution.failed']]);
  assert.deepEqual(notificationsAfter(responseOutcome(200)), [done, [NOTIFY_URL, 'execution.recovered']]);
  assert.deepEqual(notificationsAfter(responseOutcome(200)), [done]);
});

test('concurrent run outcomes create exactly one recovery notification', () => {
  const rejectionAfter = (first: AttemptOutcome, isFailing: boolean) => {
    const given = createMinutelyTask({ onFailure: { url: NOTIFY_URL, recovered: true } });
    if (isFailing) given.fire(responseOutcome(400));
    given.after(MINUTE_MS).claim();
    given.after(MINUTE_MS).claim();
    const run = given.task.runCount;
    const decided = given.decideResult(run, responseOutcome(200));
    given.end(run - 1, first);
    const later = decided.map((decision) => ({
      ...decision,
      requires: decision.requires.filter(({ type }) => type !== 'task-is-new'),
    }));
    const [result] = given.apply(...later);
    const again = given.end(run, responseOutcome(200));
    return [result?.applied === false && result.failed.type, again !== null];
  };
  assert.deepEqual(rejectionAfter(responseOutcome(200), true), ['failure-told', false]);
  assert.deepEqual(rejectionAfter(responseOutcome(400), false), ['failure-untold', true]);
});

test('a notification uses its configured headers, and the chat format sends one sentence', () => {
  const chat = {
    url: NOTIFY_URL,
    format: 'chat',
    headers: { 'x-team': 'ops' },
    recovered: true,
  } as const;
  const given = createMinutelyTask({ onFailure: chat, onSuccess: { url: NOTIFY_URL, format: 'chat' }, name: 'Report' });
  const notificationAfter = (outcome: AttemptOutcome) => {
    const { callback } = given.state.task(given.fire(outcome) ?? ('0' as TaskId))?.definition ?? {};
    return [callback?.headers, JSON.parse(callback?.body ?? '')];
  };
  assert.deepEqual(notificationAfter(responseOutcome(503)), [
    chat.headers,
    {
      text: 'Task Report (127.0.0.1:9000/) has failed: the target responded with 503: no\nTime: 2027-01-01 00:01:00.000 UTC',
    },
  ]);
  assert.deepEqual(notificationAfter(responseOutcome(200)), [
    chat.headers,
    { text: 'Task Report (127.0.0.1:9000/) has recovered\nTime: 2027-01-01 00:02:00.000 UTC' },
  ]);
  assert.deepEqual(notificationAfter(responseOutcome(200)), [
    {},
    { text: 'Task Report (127.0.0.1:9000/) has succeeded\nTime: 2027-01-01 00:03:00.000 UTC' },
  ]);
  const atMostOnce = createMinutelyTask({ onFailure: chat, delivery: 'at_most_once', key: 'report' });
  const notification = atMostOnce.state.task(atMostOnce.fire(LOST) ?? ('0' as TaskId));
  assert.match(
    notification?.definition.callback.body ?? '',
    /Task report \(127.0.0.1:9000\/\) may have failed: it is unknown whether .*node_lost/,
  );
});

test('a chat message names the namespace of its task', () => {
  const given = createMinutelyTask({
    onFailure: { url: NOTIFY_URL, format: 'chat' },
    name: 'Report',
    namespace: 'shop',
  });
  const notification = given.state.task(given.fire(responseOutcome(400)) ?? ('0' as TaskId));
  assert.match(
    notification?.definition.callback.body ?? '',
    /"Task Report in namespace shop \(127.0.0.1:9000\/\) has failed/,
  );
});
