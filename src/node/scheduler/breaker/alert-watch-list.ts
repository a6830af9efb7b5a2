import { setBounded } from '../../../lib/collections/recent-map.ts';
import { countAttempts, type Execution } from '../../../tasks/execution.ts';
import { toNamespacedKey } from '../../../tasks/namespaced-key.ts';
import { type BacklogAlert, getBacklogAlert } from '../../../tasks/notifications/notification.ts';
import { mayAlertOnStall } from '../../../tasks/notifications/stalled-runs.ts';
import { isTokenOutage } from '../../../tasks/retries/token-outage.ts';
import type { Task } from '../../../tasks/task.ts';
import { STALL_CHECK_DELAY_MS, TRACKED_FAILING_TASKS_MAX } from '../limits.ts';
import { PositionTimers } from '../queues/position-timers.ts';
import { formatPositionKey, type QueuedRef, type QueuePosition } from '../queues/queue-key.ts';
import type { RunQueues } from '../queues/run-queues.ts';
import type { TargetHealthTracker } from './target-health.ts';
import type { TrackedTarget } from './tracked-target.ts';

interface AlertWatchListOptions {
  readonly queues: Pick<RunQueues, 'find'>;
  readonly health: Pick<TargetHealthTracker, 'namespaceRouteOf'>;
}

/** A waiting run with a notification URL, which is called if the run waits a long time. */
export interface NotifiableWaitingRun {
  readonly position: QueuePosition;
  readonly alarm: BacklogAlert;
  readonly target: TrackedTarget;
  readonly scheduledAtMs: number;
  readonly waitingSinceMs: number;
}

/**
 * Lists the waiting runs that may need an alert. A run that waits for its target has not failed, so nothing else would
 * notify its owner. `src/node/leader/alerts/outage-notifier.ts` reads the list, and sends the alerts.
 */
export class AlertWatchList {
  /** When the leader next checks a recurring task for a stalled run (`leader/alerts/stall-monitor.ts`). */
  readonly stallChecks = new PositionTimers();
  readonly #options: AlertWatchListOptions;
  readonly #watched = new Map<string, NotifiableWaitingRun>();

  constructor(options: AlertWatchListOptions) {
    this.#options = options;
  }

  /** Adds a run that waits for this target, if its task has a backlog alert. */
  watch(
    position: QueuePosition,
    task: Task,
    execution: Execution | undefined,
    target: TrackedTarget,
    waitingSinceMs: number,
  ): void {
    const alarm = getBacklogAlert(task.definition, execution !== undefined);
    const scheduledAtMs = execution?.scheduledAtMs ?? position.dueAtMs;
    if (alarm === null) this.unwatch(position);
    else {
      const entry = { position, alarm, target, scheduledAtMs, waitingSinceMs };
      setBounded(this.#watched, formatPositionKey(position), entry, TRACKED_FAILING_TASKS_MAX);
    }
  }

  unwatch(position: QueuedRef): void {
    this.#watched.delete(formatPositionKey(position));
  }

  scheduleStallCheck(task: Task, nowMs: number): void {
    const ref = { taskId: task.taskId, run: null };
    if (mayAlertOnStall(task) && !this.stallChecks.has(ref)) this.stallChecks.set(ref, nowMs + STALL_CHECK_DELAY_MS);
  }

  /**
   * Checks a task that counts towards `alert_after`, or has lost due times. The end of an attempt, an update or a due time
   * without a run can bring its alert forward, and none of them needs a run that waits for a retry.
   */
  scheduleThresholdCheck(task: Task, nowMs: number): void {
    if (task.lostTimes === undefined && (task.failedRuns === undefined || !mayAlertOnStall(task))) return;
    this.stallChecks.setIfEarlier({ taskId: task.taskId, run: null }, nowMs + STALL_CHECK_DELAY_MS);
  }

  /**
   * Allows another backlog alert once a run has got its OAuth token after all. A route stays up while its token endpoint
   * is down, so no recovery of the route does that.
   */
  onSuccess({ definition }: Task, execution: Execution, nowMs: number): void {
    if (countAttempts(execution) <= 1 || !execution.attempts.some(isTokenOutage)) return;
    const route = this.#options.health.namespaceRouteOf(definition)?.route;
    const alarm = getBacklogAlert(definition, true);
    if (route !== undefined && alarm !== null && route.notified.delete(recipientKeyOf(alarm)))
      setBounded(route.tokenBackAtMs, recipientKeyOf(alarm), nowMs, TRACKED_FAILING_TASKS_MAX);
  }

  /** Returns the watched runs, and drops those that no longer wait. */
  list(): readonly NotifiableWaitingRun[] {
    const waiting: NotifiableWaitingRun[] = [];
    for (const [id, watched] of this.#watched) {
      const key = this.#options.queues.find(watched.position.taskId, watched.position.run)?.key;
      if (key?.gate == null) this.#watched.delete(id);
      // A large batch can take hours to pass the window of a route that responds.
      else if (key.kind !== 'windowed' || watched.target.state === 'down') waiting.push(watched);
    }
    return waiting.filter(
      (run) => run.waitingSinceMs >= (run.target.tokenBackAtMs.get(recipientKeyOf(run.alarm)) ?? 0),
    );
  }

  clear(): void {
    this.stallChecks.clear();
    this.#watched.clear();
  }
}

const recipientKeyOf = ({ labels, receiver }: BacklogAlert): string => toNamespacedKey(labels.namespace, receiver.url);
