import type { TaskEvent } from '../../../tasks/evolve/event.ts';
import type { LogDecision } from '../../../tasks/log/entry.ts';
import {
  DEADLINE_ROW_EXPIRY_MAX_MS,
  DEADLINE_ROW_EXPIRY_MIN_MS,
  decodeDeadlineRowKey,
  decodeDeadlineWatch,
} from '../../../tasks/notifications/monitored-tasks.ts';
import {
  checkSuccessDeadline,
  decideClearDeadline,
  decideSuccessDeadline,
  nextDeadlineWatch,
} from '../../../tasks/notifications/success-deadline.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { NotificationAppender } from '../../delivery/outcome-deciders.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import { proposeAsync } from '../../replication/proposal-queue.ts';
import { SUCCESS_CHECK_PAGE_SIZE, SUCCESS_CHECK_RETRY_MS, SUCCESS_CHECK_RUNS_MAX } from '../limits.ts';
import { splitByStoredBodies } from '../payload-batches.ts';
import type { LeaderService } from '../service-runner.ts';

interface SuccessMonitorOptions extends Pick<NodeContext, 'projection' | 'replica' | 'planner' | 'clock'> {
  readonly appendNotifications: NotificationAppender;
}

export const SUCCESS_MONITOR_NAME = 'success-monitor';

/**
 * Leader service that monitors success deadlines (a dead man's switch): it creates a notification when a task has not
 * succeeded by the expected time. The check times are in the replicated state, so they survive a failover, and a new
 * leader first runs the checks that became due during the downtime.
 */
export class SuccessMonitor implements LeaderService {
  readonly name = SUCCESS_MONITOR_NAME;
  readonly intervalMs = Number.POSITIVE_INFINITY;
  /** The leader starts the first run of a term itself, before it sends missed runs. */
  readonly firstDelayMs = Number.POSITIVE_INFINITY;
  readonly #options: SuccessMonitorOptions;
  /** The time of the next check, by the wall clock. Null outside a term, and before its first run. */
  #nextAtMs: number | null = null;

  constructor(options: SuccessMonitorOptions) {
    this.#options = options;
  }

  /** The time of the next check, by the wall clock. Null if no check is scheduled. */
  get nextAtMs(): number | null {
    return Number.isFinite(this.#nextAtMs) ? this.#nextAtMs : null;
  }

  onTermStarted(signal: AbortSignal): void {
    signal.addEventListener('abort', () => {
      this.#nextAtMs = null;
    });
  }

  isDue(): boolean {
    return this.#nextAtMs !== null && this.#options.clock.nowMs() >= this.#nextAtMs;
  }

  onApplied(events: readonly TaskEvent[]): void {
    if (this.#nextAtMs === null) return;
    for (const event of events)
      if (event.type === 'SuccessExpected' && event.watch !== null)
        this.#nextAtMs = Math.min(this.#nextAtMs, event.watch.checkAtMs);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, projection } = this.#options;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    for (;;) {
      const untilMs = DEADLINE_ROW_EXPIRY_MIN_MS + clock.nowMs() + 1;
      const rows = await projection.keysExpiredBefore(untilMs, SUCCESS_CHECK_PAGE_SIZE, DEADLINE_ROW_EXPIRY_MIN_MS);
      const committed: boolean[] = [];
      for (const batch of await splitByStoredBodies(projection, rows, decodeDeadlineRowKey)) {
        if (signal.aborted) return;
        committed.push(...(await Promise.all(batch.map((row) => this.#checkTask(decodeDeadlineRowKey(row), row)))));
      }
      if (signal.aborted) return;
      // Retry later: the state changed during a check, or this node cannot commit now.
      if (committed.includes(false)) this.#nextAtMs = clock.nowMs() + SUCCESS_CHECK_RETRY_MS;
      // After downtime, a task can be due again right after its check, so loop until no check is due.
      if (rows.length === 0 || committed.includes(false)) break;
    }
    const [next] = await projection.keysExpiredBefore(DEADLINE_ROW_EXPIRY_MAX_MS, 1, DEADLINE_ROW_EXPIRY_MIN_MS);
    const record = next === undefined ? undefined : await projection.readKey(next);
    if (!signal.aborted && record !== undefined)
      this.#nextAtMs = Math.min(this.#nextAtMs, Math.max(decodeDeadlineWatch(record).checkAtMs, clock.nowMs() + 1));
  }

  /** Checks one task's success deadline and proposes the result. Returns whether it was committed. */
  async #checkTask(taskId: TaskId, row: string): Promise<boolean> {
    const { clock, planner, projection, replica, appendNotifications } = this.#options;
    const record = await projection.readKey(row);
    if (record === undefined) return true;
    const task = await projection.readTask(taskId);
    const newest = task === undefined ? [] : await projection.listExecutions(taskId, null, SUCCESS_CHECK_RUNS_MAX);
    const decide = (): LogDecision => {
      if (task === undefined) return decideClearDeadline(taskId);
      const nowMs = clock.nowMs();
      const watch = decodeDeadlineWatch(record);
      // The clock was stepped back, so the deadline restarts from now.
      if (watch.sinceMs > nowMs)
        return decideSuccessDeadline(task, { missing: null, watch: nextDeadlineWatch(task, nowMs, planner) });
      const verdict = checkSuccessDeadline(task, watch, { nowMs, planner, newest });
      const decision = decideSuccessDeadline(task, verdict);
      return verdict.missing === null ? decision : appendNotifications(decision, task, verdict.missing);
    };
    return (await proposeAsync(replica, decide())).kind === 'applied';
  }
}
