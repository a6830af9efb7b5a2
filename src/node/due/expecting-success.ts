import type { ApplyResult, EntryContent, LogDecision } from '../../tasks/entry.ts';
import {
  checkSuccessDeadline,
  decideClearDeadline,
  decideSuccessDeadline,
  nextDeadlineWatch,
} from '../../tasks/expecting.ts';
import type { TaskId } from '../../tasks/task.ts';
import {
  DEADLINE_ROWS_FROM_MS,
  DEADLINE_ROWS_THROUGH_MS,
  deadlineWatchOf,
  taskIdOfDeadlineRow,
} from '../../tasks/watched-tasks.ts';
import { EXPECTED_AGAIN_MS, EXPECTED_PAGE, EXPECTED_RUNS } from '../limits.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { SharedParts } from '../shared-parts.ts';

type ExpectingOptions = Pick<
  SharedParts,
  'clock' | 'failed' | 'identity' | 'planner' | 'projection' | 'replica' | 'withNotices'
>;

/**
 * The leader looks whether tasks have succeeded by the time at which somebody expects it, and has people told if not. The
 * state knows when each of them has to be looked at, so a new leader goes on, and first looks at what was due while no
 * node was there.
 */
export class ExpectingSuccess {
  readonly #options: ExpectingOptions;
  /** A number that rises when this node begins or stops leading. */
  #round = 0;
  /** When a task has to be looked at next, by the wall clock. */
  #nextAtMs = Number.POSITIVE_INFINITY;
  #isLeading = false;
  isLooking = false;

  constructor(options: ExpectingOptions) {
    this.#options = options;
  }

  /** When a task has to be looked at next, by the wall clock. Null if there is none. */
  get nextAtMs(): number | null {
    return Number.isFinite(this.#nextAtMs) ? this.#nextAtMs : null;
  }

  begin(): void {
    this.#round += 1;
  }

  end(): void {
    this.#round += 1;
    this.#isLeading = false;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
  }

  /** Resolves when everything was looked at that was due before. Missed runs are sent after that. */
  async lookFirst(): Promise<void> {
    this.#isLeading = true;
    await this.#look();
  }

  applied({ pairs }: EntryContent, results: readonly ApplyResult[]): void {
    if (!this.#isLeading) return;
    for (const [at, { events }] of pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      for (const event of events) {
        if (event.type === 'SuccessExpected' && event.watch !== null)
          this.#nextAtMs = Math.min(this.#nextAtMs, event.watch.checkAtMs);
      }
    }
  }

  /** Called after each turn. */
  turned(): void {
    if (this.isLooking || this.#options.clock.nowMs() < this.#nextAtMs) return;
    const round = this.#round;
    this.#look().catch((error: Error) => {
      // The node may be stopping, and what was read may be closed already.
      if (this.#round === round) this.#options.failed(error);
    });
  }

  async #look(): Promise<void> {
    const { clock, projection } = this.#options;
    const round = this.#round;
    this.isLooking = true;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    try {
      for (;;) {
        const untilMs = DEADLINE_ROWS_FROM_MS + clock.nowMs() + 1;
        const rows = await projection.keysExpiredBefore(untilMs, EXPECTED_PAGE, DEADLINE_ROWS_FROM_MS);
        const done = await Promise.all(rows.map((row) => this.#judge(taskIdOfDeadlineRow(row), row)));
        if (this.#round !== round) return;
        // The state has changed in between, or this node cannot decide now.
        if (done.includes(false)) this.#nextAtMs = clock.nowMs() + EXPECTED_AGAIN_MS;
        // After a time without a node, a task may be due again right after somebody has looked at it.
        if (rows.length === 0 || done.includes(false)) break;
      }
      const [next] = await projection.keysExpiredBefore(DEADLINE_ROWS_THROUGH_MS, 1, DEADLINE_ROWS_FROM_MS);
      const record = next === undefined ? undefined : await projection.readKey(next);
      if (this.#round === round && record !== undefined)
        this.#nextAtMs = Math.min(this.#nextAtMs, Math.max(deadlineWatchOf(record).checkAtMs, clock.nowMs() + 1));
    } finally {
      this.isLooking = false;
    }
  }

  /** Returns whether the judgement is in the log. */
  async #judge(taskId: TaskId, row: string): Promise<boolean> {
    const { clock, planner, projection, replica, withNotices } = this.#options;
    const record = await projection.readKey(row);
    if (record === undefined) return true;
    const task = await projection.readTask(taskId);
    const newest = task === undefined ? [] : await projection.listExecutions(taskId, null, EXPECTED_RUNS);
    const decide = (): LogDecision => {
      if (task === undefined) return decideClearDeadline(taskId);
      const nowMs = clock.nowMs();
      const { sinceMs } = deadlineWatchOf(record);
      // Clocks were set back since. What is expected begins anew.
      if (sinceMs > nowMs)
        return decideSuccessDeadline(task, { missing: null, watch: nextDeadlineWatch(task, nowMs, planner) });
      const judged = checkSuccessDeadline(task, sinceMs, { nowMs, planner, newest });
      const pair = decideSuccessDeadline(task, judged);
      return judged.missing === null ? pair : withNotices(pair, task, judged.missing);
    };
    return (await proposed(replica, decide())).kind === 'applied';
  }
}
