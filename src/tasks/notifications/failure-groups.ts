import { setNewest } from '../../lib/collections/recent-map.ts';
import type { ApplyResult, EntryContent } from '../log/entry.ts';
import type { TaskId } from '../task.ts';
import {
  FAILURE_GROUPS_MAX,
  FAILURE_SUMMARY_DELAY_MS,
  type FailureSummary,
  formatEndKey,
  type RunEnd,
} from './group-summary.ts';
import { RecipientGroups } from './recipient-groups.ts';

interface Group {
  readonly sinceMs: number;
  count: number;
  /** When the latest message is or was due. Null until the first one is decided. */
  messageAtMs: number | null;
  summaryId: TaskId | null;
}

/**
 * The leader's groups of similar failures or recoveries. The first of a group is notified immediately. Each further one
 * creates or updates a summary in the decision that records it, so forgetting a group loses no notification.
 */
export class FailureGroups {
  readonly #groups = new Map<string, Group>();
  /** The failures that are decided but not applied, by `formatEndKey`. */
  readonly #unapplied = new Map<string, { readonly group: Group; readonly isFirst: boolean }>();
  #byRecipient: RecipientGroups | null = null;

  /** The groups of the formats that summarize all tasks of a recipient. */
  get byRecipient(): RecipientGroups {
    this.#byRecipient ??= new RecipientGroups();
    return this.#byRecipient;
  }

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
    setNewest(this.#groups, key, group, FAILURE_GROUPS_MAX);
    return group;
  }

  /** Takes back the failures whose decisions were rejected. The leader decides them again. */
  onApplied(content: EntryContent, results: readonly ApplyResult[]): void {
    this.#byRecipient?.onApplied(content, results);
    if (this.#unapplied.size === 0) return;
    for (const [index, { events }] of content.pairs.entries()) {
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
    this.#byRecipient = null;
    this.#groups.clear();
    this.#unapplied.clear();
  }
}
