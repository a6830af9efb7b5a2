import type { SharedDeps } from '../node/context.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { ApplyResult, EntryContent, LogDecision } from '../tasks/entry.ts';
import {
  DEADLINE_ROWS_FROM_MS,
  DEADLINE_ROWS_THROUGH_MS,
  deadlineWatchOf,
  taskIdOfDeadlineRow,
} from '../tasks/monitored-tasks.ts';
import {
  checkSuccessDeadline,
  decideClearDeadline,
  decideSuccessDeadline,
  nextDeadlineWatch,
} from '../tasks/success-deadline.ts';
import type { TaskId } from '../tasks/task.ts';
import { SUCCESS_CHECK_PAGE_SIZE, SUCCESS_CHECK_RETRY_MS, SUCCESS_CHECK_RUNS_MAX } from './limits.ts';

type SuccessMonitorOptions = Pick<
  SharedDeps,
  'clock' | 'failed' | 'identity' | 'planner' | 'projection' | 'replica' | 'appendNotifications'
>;

/**
 * Leader service that monitors success deadlines (a dead man's switch): it creates a notification when a task has not
 * succeeded by the expected time. The check times are in the replicated state, so they survive a failover, and a new
 * leader first runs the checks that became due during the downtime.
 */
export class SuccessMonitor {
  readonly #options: SuccessMonitorOptions;
  /** Incremented on each start and stop, which cancels the work of an earlier term. */
  #epoch = 0;
  /** The time of the next check, by the wall clock. */
  #nextAtMs = Number.POSITIVE_INFINITY;
  #isLeading = false;
  isPolling = false;

  constructor(options: SuccessMonitorOptions) {
    this.#options = options;
  }

  /** The time of the next check, by the wall clock. Null if no check is scheduled. */
  get nextAtMs(): number | null {
    return Number.isFinite(this.#nextAtMs) ? this.#nextAtMs : null;
  }

  start(): void {
    this.#epoch += 1;
  }

  stop(): void {
    this.#epoch += 1;
    this.#isLeading = false;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
  }

  /** Runs all overdue checks. The leader waits for this before it sends missed runs. */
  async runInitialPoll(): Promise<void> {
    this.#isLeading = true;
    await this.#poll();
  }

  onApplied({ pairs }: EntryContent, results: readonly ApplyResult[]): void {
    if (!this.#isLeading) return;
    for (const [index, { events }] of pairs.entries()) {
      if (results[index]?.applied !== true) continue;
      for (const event of events) {
        if (event.type === 'SuccessExpected' && event.watch !== null)
          this.#nextAtMs = Math.min(this.#nextAtMs, event.watch.checkAtMs);
      }
    }
  }

  afterTurn(): void {
    if (this.isPolling || this.#options.clock.nowMs() < this.#nextAtMs) return;
    const epoch = this.#epoch;
    this.#poll().catch((error: Error) => {
      // During a shutdown, the store may already be closed.
      if (this.#epoch === epoch) this.#options.failed(error);
    });
  }

  async #poll(): Promise<void> {
    const { clock, projection } = this.#options;
    const epoch = this.#epoch;
    this.isPolling = true;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    try {
      for (;;) {
        const untilMs = DEADLINE_ROWS_FROM_MS + clock.nowMs() + 1;
        const rows = await projection.keysExpiredBefore(untilMs, SUCCESS_CHECK_PAGE_SIZE, DEADLINE_ROWS_FROM_MS);
        const committed = await Promise.all(rows.map((row) => this.#checkTask(taskIdOfDeadlineRow(row), row)));
        if (this.#epoch !== epoch) return;
        // Retry later: the state changed during a check, or this node cannot commit now.
        if (committed.includes(false)) this.#nextAtMs = clock.nowMs() + SUCCESS_CHECK_RETRY_MS;
        // After downtime, a task can be due again right after its check, so loop until no check is due.
        if (rows.length === 0 || committed.includes(false)) break;
      }
      const [next] = await projection.keysExpiredBefore(DEADLINE_ROWS_THROUGH_MS, 1, DEADLINE_ROWS_FROM_MS);
      const record = next === undefined ? undefined : await projection.readKey(next);
      if (this.#epoch === epoch && record !== undefined)
        this.#nextAtMs = Math.min(this.#nextAtMs, Math.max(deadlineWatchOf(record).checkAtMs, clock.nowMs() + 1));
    } finally {
      this.isPolling = false;
    }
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
      const { sinceMs } = deadlineWatchOf(record);
      // The clock was stepped back, so the deadline restarts from now.
      if (sinceMs > nowMs)
        return decideSuccessDeadline(task, { missing: null, watch: nextDeadlineWatch(task, nowMs, planner) });
      const verdict = checkSuccessDeadline(task, sinceMs, { nowMs, planner, newest });
      const pair = decideSuccessDeadline(task, verdict);
      return verdict.missing === null ? pair : appendNotifications(pair, task, verdict.missing);
    };
    return (await proposeAsync(replica, decide())).kind === 'applied';
  }
}
