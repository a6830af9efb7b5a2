import assert from 'node:assert/strict';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import type { NotificationConfig } from '../../../src/tasks/fields/notification-field.ts';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { FailureGroups } from '../../../src/tasks/notifications/failure-groups.ts';
import { addNotifications } from '../../../src/tasks/notifications/notification.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import { type AttemptOutcome, decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import { isLaterTaskId, nextTaskId, type TaskId } from '../../../src/tasks/task.ts';
import { responseOutcome, Scenario } from '../scenario.ts';

export const CHAT = { url: 'https://chat.example/hook', format: 'chat' } as const;
export const jobOf = (job: string): Partial<TaskDraft> => ({
  name: `shop:${job}`,
  callback: { url: `xcron://shop/${job}`, method: 'POST', headers: {}, body: '{}' },
});

export class GroupScenario extends Scenario {
  readonly groups = new FailureGroups();
  dashboardUrl: string | null = null;
  common: NotificationConfig = { url: null };
  #lastId = '0' as TaskId;

  start(fields: Partial<TaskDraft> = {}): TaskId {
    this.create({ ...jobOf('mail'), schedule: new Date(this.nowMs + 1).toISOString(), onFailure: CHAT, ...fields });
    assert.ok(this.after(fields.schedule === undefined ? 1 : 60_000).claim());
    return this.taskId;
  }

  decideFailure(taskId: TaskId, errorType = 'TypeError', run = 1): LogDecision {
    return this.decideEnd(taskId, { ...responseOutcome(400), excerpt: 'broken', thrown: { errorType } }, run);
  }

  decideEnd(taskId: TaskId, outcome: AttemptOutcome, run = 1): LogDecision {
    this.taskId = taskId;
    const { nowMs, groups } = this;
    const [decision = assert.fail()] = decideOutcome(this.task, this.run(run), outcome, { nowMs, random: 0 });
    const nextId = (): TaskId => {
      const { lastTaskId } = this.state.meta();
      this.#lastId = nextTaskId(isLaterTaskId(lastTaskId, this.#lastId) ? lastTaskId : this.#lastId, nowMs, 0);
      return this.#lastId;
    };
    const context = {
      nowMs,
      planner: schedulePlanner,
      common: this.common,
      nextTaskId: nextId,
      groups,
      dashboardUrl: () => this.dashboardUrl,
    };
    return addNotifications(decision, this.task, this.run(run), context);
  }

  commit(...pairs: LogDecision[]): boolean[] {
    const results = this.apply(...pairs);
    this.groups.onApplied({ v: this.version, atMs: this.nowMs, pairs }, results);
    return results.map(({ applied }) => applied);
  }

  fail(fields: Partial<TaskDraft> = {}, errorType?: string): this {
    assert.deepEqual(this.commit(this.decideFailure(this.start(fields), errorType)), [true]);
    return this;
  }

  get notifications() {
    return [...this.state.tasks.values()].filter(({ definition }) => definition.tags.includes(NOTIFICATION_TAG));
  }

  get bodies() {
    return this.notifications.map(({ definition }) => JSON.parse(definition.callback.body ?? ''));
  }

  /** Without the time of the event. */
  get texts(): string[] {
    return this.bodies.map(({ text }) => text.replace(/\nTime: .*/, ''));
  }
}
