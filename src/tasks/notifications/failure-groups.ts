import type { AttemptRef } from '../evolve/event.ts';
import type { ApplyResult, EntryContent } from '../log/entry.ts';
import type { TaskId } from '../task.ts';

/** How long a summary collects failures, and how long a group outlasts its last message. */
export const FAILURE_SUMMARY_DELAY_MS = 300_000;
/** Past this limit, the group that failed longest ago is forgotten. Its next failure is notified as a first one. */
export const FAILURE_GROUPS_MAX = 1_000;

/** A delayed notification task with the number of a group's failures. */
export interface FailureSummary {
  readonly taskId: TaskId;
  readonly dueAtMs: number;
  /** Whether this failure creates the task. Otherwise it updates it. */
  readonly isNew: boolean;
  readonly count: number;
  readonly sinceMs: number;
}

interface Group {
  readonly sinceMs: number;
  count: number;
  /** When the latest message is or was due. Null until the first one is decided. */
  messageAtMs: number | null;
  summaryId: TaskId | null;
}

type RunEnd = Pick<AttemptRef, 'taskId' | 'run'> & { readonly type: string };

/** Several runs of a schedule can end at once. */
const formatEndKey = ({ type, taskId, run }: RunEnd): string => `${type} ${taskId} ${run}`;

/**
 * The leader's groups of similar failures or recoveries. The first of a group is notified immediately. Each further one
 * creates or updates a summary in the decision that records it, so forgetting a group loses no notification.
 */
export class FailureGroups {
  readonly #groups = new Map<string, Group>();
  /** The failures that are decided but not applied, by `formatEndKey`. */
  readonly #unapplied = new Map<string, { readonly group: Group; readonly isFirst: boolean }>();

  /** Counts a failure or a recovery. Returns null if it needs a notification of its own. */
  add(key: string, end: RunEnd, nowMs: number, nextTaskId: () => TaskId): FailureSummary | null {
    const group = this.#open(key, nowMs);
    const { messageAtMs, summaryId, sinceMs } = group;
    // A result can be reported twice.
    if (!this.#unapplied.has(formatEndKey(end))) {
      group.count += 1;
      this.#unapplied.set(formatEndKey(end), { group, isFirst: messageAtMs === null });
    }
    if (messageAtMs === null) {
      group.messageAtMs = nowMs;
      return null;
    }
    if (summaryId !== null && nowMs < messageAtMs)
      return { taskId: summaryId, dueAtMs: messageAtMs, isNew: false, count: group.count, sinceMs };
    group.summaryId = nextTaskId();
    group.messageAtMs = nowMs + FAILURE_SUMMARY_DELAY_MS;
    return { taskId: group.summaryId, dueAtMs: group.messageAtMs, isNew: true, count: group.count, sinceMs };
  }

  #open(key: string, nowMs: number): Group {
    const known = this.#groups.get(key);
    // The clock may have stepped in either direction.
    const isCurrent = known !== undefined && Math.abs(nowMs - (known.messageAtMs ?? nowMs)) <= FAILURE_SUMMARY_DELAY_MS;
    const group = isCurrent ? known : { sinceMs: nowMs, count: 0, messageAtMs: null, summaryId: null };
    this.#groups.delete(key);
    this.#groups.set(key, group);
    if (this.#groups.size > FAILURE_GROUPS_MAX) this.#groups.delete(this.#groups.keys().next().value ?? key);
    return group;
  }

  /** Takes back the failures whose decisions were rejected. The leader decides them again. */
  onApplied({ pairs }: EntryContent, results: readonly ApplyResult[]): void {
    if (this.#unapplied.size === 0) return;
    for (const [index, { events }] of pairs.entries()) {
      const keys = events.flatMap((event) => ('attempt' in event ? formatEndKey(event) : []));
      const key = keys.find((one) => this.#unapplied.has(one)) ?? '';
      const failure = this.#unapplied.get(key);
      const result = results[index];
      if (failure === undefined) continue;
      this.#unapplied.delete(key);
      if (result?.applied !== false) continue;
      const { group, isFirst } = failure;
      group.count -= 1;
      if (isFirst) group.messageAtMs = null;
      // The summary was claimed, was changed by a client, or was never created.
      if (result.failed.type === 'task-due' && result.failed.taskId === group.summaryId) group.summaryId = null;
    }
  }

  /** Called when a term starts, because the decisions of an earlier term may never have been committed. */
  clear(): void {
    this.#groups.clear();
    this.#unapplied.clear();
  }
}
