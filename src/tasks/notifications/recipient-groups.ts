import type { WaitingTold } from '../evolve/event.ts';
import type { ApplyResult, EntryContent } from '../log/entry.ts';
import type { TaskId } from '../task.ts';
import {
  FAILURE_SUMMARY_DELAY_MS,
  type FailureSummary,
  formatEndKey,
  keepRecentGroup,
  type RunEnd,
} from './group-summary.ts';
import { isRunEndEvent } from './run-end.ts';

const SINGLE_MESSAGES_MAX = 5;
const SUMMARY_NAMES_MAX = 20;

/** A backlog alert is counted like the end of a run. */
type Reported = RunEnd | Pick<WaitingTold, 'target'>;

const formatUnappliedKey = (taskId: TaskId, end: Reported): string =>
  `${taskId} ${'run' in end ? formatEndKey(end) : end.target}`;

interface Summary {
  readonly taskId: TaskId;
  readonly sinceMs: number;
  count: number;
  /** The number of counted runs for each listed task name. */
  readonly names: Map<string, number>;
}

interface Group {
  /** When the group started, or when its latest summary is or was due. */
  atMs: number;
  singleMessages: number;
  summary: Summary | null;
}

interface UnappliedEnd {
  readonly group: Group;
  readonly summary: Summary | null;
  readonly name: string;
  /** A result can be reported twice, and either decision can be the one that is applied. */
  decisions: number;
}

/** The notification task that reports a run. `summary` is null if it reports only that run. */
export interface Placement {
  readonly taskId: TaskId;
  readonly summary: FailureSummary | null;
}

/**
 * Limits the messages to one recipient: five are sent individually, and then one summary every five minutes.
 *
 * Invariant: every applied end of a run has its own stored message, or is included in the count of a stored summary.
 * The decision that records the end also writes that task, and requires that a summary is still unsent. Forgetting a
 * group, after an election or beyond the limit, therefore causes more messages but loses nothing. A count includes the
 * decisions in flight, so it can be too high by those that are then rejected, but never too low.
 */
export class RecipientGroups {
  readonly #groups = new Map<string, Group>();
  /** By `formatUnappliedKey`. */
  readonly #unapplied = new Map<string, UnappliedEnd>();

  add(key: string, end: Reported, name: string, nowMs: number, nextTaskId: () => TaskId): Placement {
    const group = this.#open(key, nowMs);
    if (group.singleMessages < SINGLE_MESSAGES_MAX) {
      const taskId = nextTaskId();
      this.#track(taskId, end, { group, summary: null, name, decisions: 0 });
      return { taskId, summary: null };
    }
    const unsent = nowMs < group.atMs ? group.summary : null;
    const summary: Summary = unsent ?? { taskId: nextTaskId(), sinceMs: nowMs, count: 0, names: new Map() };
    group.summary = summary;
    group.atMs = summary.sinceMs + FAILURE_SUMMARY_DELAY_MS;
    this.#track(summary.taskId, end, { group, summary, name, decisions: 0 });
    const names = [...summary.names.keys()];
    return { taskId: summary.taskId, summary: { ...summary, names, dueAtMs: group.atMs, isNew: unsent === null } };
  }

  #open(key: string, nowMs: number): Group {
    const known = this.#groups.get(key);
    const hasExpired = known === undefined || Math.abs(nowMs - known.atMs) > FAILURE_SUMMARY_DELAY_MS;
    return keepRecentGroup(this.#groups, key, hasExpired ? { atMs: nowMs, singleMessages: 0, summary: null } : known);
  }

  #track(taskId: TaskId, end: Reported, added: UnappliedEnd): void {
    const key = formatUnappliedKey(taskId, end);
    const tracked = this.#unapplied.get(key) ?? added;
    if (tracked === added) changeCount(added, 1);
    tracked.decisions += 1;
    this.#unapplied.set(key, tracked);
  }

  /** Takes back the ends whose decisions were rejected. The leader decides them again. */
  onApplied({ pairs }: EntryContent, results: readonly ApplyResult[]): void {
    if (this.#unapplied.size === 0) return;
    for (const [index, { events }] of pairs.entries()) {
      const end = events.find((event) => event.type === 'WaitingTold' || isRunEndEvent(event));
      const result = results[index];
      if (end === undefined || result === undefined) continue;
      for (const event of events)
        if (event.type === 'TaskCreated' || event.type === 'TaskUpdated') this.#settle(event.taskId, end, result);
    }
  }

  #settle(taskId: TaskId, end: Reported, result: ApplyResult): void {
    const key = formatUnappliedKey(taskId, end);
    const tracked = this.#unapplied.get(key);
    if (tracked === undefined) return;
    tracked.decisions -= 1;
    if (result.applied || tracked.decisions === 0) this.#unapplied.delete(key);
    if (result.applied) return;
    if (tracked.decisions === 0) changeCount(tracked, -1);
    const { group } = tracked;
    // The summary was claimed, was changed by a client, or was never created.
    const isClosed = result.failed.type === 'task-due' && result.failed.taskId === group.summary?.taskId;
    if (isClosed || group.summary?.count === 0) group.summary = null;
  }
}

function changeCount({ group, summary, name }: UnappliedEnd, change: 1 | -1): void {
  if (summary === null) {
    group.singleMessages += change;
    return;
  }
  summary.count += change;
  const runs = (summary.names.get(name) ?? 0) + change;
  if (runs <= 0) summary.names.delete(name);
  else if (summary.names.has(name) || summary.names.size < SUMMARY_NAMES_MAX) summary.names.set(name, runs);
}
