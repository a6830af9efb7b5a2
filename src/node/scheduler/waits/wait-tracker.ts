import { YoungGenerationMap } from '../../../lib/collections/young-map.ts';
import { type Execution, upstreamReadyAtMs } from '../../../tasks/execution.ts';
import { isAwaitingRetry } from '../../../tasks/retries/retry-policy.ts';
import { lastPausedAtMs } from '../../../tasks/runs/preclaim.ts';
import {
  capWaits,
  RECORDED_WAIT_MIN_MS,
  type StoredWait,
  sumWaits,
  totalWaitMs,
  type WaitReason,
} from '../../../tasks/runs/waits.ts';
import type { Task } from '../../../tasks/task.ts';
import { TRACKED_WAITS_MAX, WAIT_SEGMENTS_MAX } from '../limits.ts';
import { formatPositionKey, type QueuedRef } from '../queues/queue-key.ts';
import { toSegment, type WaitSegment, WaitTimeline } from '../queues/wait-timeline.ts';

interface RunWaits {
  readonly timeline: WaitTimeline;
  /** When a retry was woken before the end of its backoff. */
  wokenAtMs: number | null;
}

/**
 * Attributes the time between a run's due time and its claim to causes (invariant Q8 in `scheduler.ts`).
 *
 * A queued run costs nothing here, because its queue has the timeline. A run gets a record only when it leaves a queue
 * in which it has waited, or waits outside the queues for an earlier run. A claim deletes the record. If there are too
 * many records, the oldest are evicted, and those waits stay unrecorded.
 */
export class WaitTracker {
  #runs = new GenerationalMap<string, RunWaits>();
  /** When no run could be claimed at all. */
  #cluster = new WaitTimeline();
  /** When a namespace had used up its share of the slots of all nodes. */
  #namespaces = new GenerationalMap<string | null, WaitTimeline>();
  #throttled: ReadonlySet<string | null> = new Set();

  clear(): void {
    this.#runs = new GenerationalMap();
    this.#cluster = new WaitTimeline();
    this.#namespaces = new GenerationalMap();
    this.#throttled = new Set();
  }

  /** What keeps the leader from claiming any run now. */
  get stall(): WaitReason | null {
    return this.#cluster.cause?.reason ?? null;
  }

  recordNoLeader(fromMs: number, toMs: number): void {
    this.#cluster.append([toSegment({ reason: 'no_leader', name: null }, fromMs, toMs)]);
  }

  /** Records what blocks all runs, and which namespaces are at their share, from this turn until the next. */
  endTurn(stall: WaitReason | null, throttled: readonly (string | null)[], nowMs: number): void {
    this.#cluster.set(stall && { reason: stall, name: null }, nowMs);
    if (throttled.length + this.#throttled.size === 0) return;
    const current = new Set(throttled);
    for (const name of this.#throttled) if (!current.has(name)) this.#namespaces.get(name)?.set(null, nowMs);
    for (const name of current)
      this.#namespaces
        .getOrCreate(name, () => new WaitTimeline())
        .set({ reason: 'node_concurrency', name: null }, nowMs);
    this.#throttled = current;
  }

  /** Keeps the waits of a run that leaves a queue. */
  onDequeued(position: QueuedRef, segments: readonly WaitSegment[]): void {
    this.#recordOf(position).timeline.append(segments);
  }

  /** Records that a run waits for an earlier run of its task, until it is queued again. */
  onOverlap(position: QueuedRef, nowMs: number): void {
    this.#recordOf(position).timeline.set({ reason: 'overlap', name: null }, nowMs);
  }
  onQueued(position: QueuedRef, nowMs: number): void {
    this.#find(position)?.timeline.set(null, nowMs);
  }
  isOverlapping(position: QueuedRef): boolean {
    return this.#find(position)?.timeline.cause?.reason === 'overlap';
  }

  /** Ends the backoff of a retry early. */
  onEarlyRetry(position: QueuedRef, nowMs: number): void {
    this.#recordOf(position).wokenAtMs ??= nowMs;
  }
  onBackoffResumed(position: QueuedRef): void {
    const record = this.#find(position);
    if (record !== undefined) record.wokenAtMs = null;
  }

  forget(position: QueuedRef): void {
    if (!this.#runs.isEmpty) this.#runs.delete(formatPositionKey(position));
  }

  /**
   * Returns the waits for the claim of a run's next attempt, or of an occurrence if there is no execution yet.
   * `dueAtMs` is when that attempt or occurrence is due.
   */
  collect(task: Task, execution: Execution | undefined, dueAtMs: number, nowMs: number): readonly StoredWait[] {
    const isRetry =
      execution !== undefined && (isAwaitingRetry(execution) || execution.attempts.at(-1)?.deferred !== undefined);
    if (!isRetry && nowMs - dueAtMs < RECORDED_WAIT_MIN_MS) return NO_WAITS;
    const record = this.#find({ taskId: task.taskId, run: execution?.run ?? null });
    // A released run can take the queue position of an earlier one, so `dueAtMs` may be from before it was ready.
    const earliestMs = (execution && upstreamReadyAtMs(execution)) ?? task.createdAtMs;
    const endedAtMs = execution?.attempts.at(-1)?.endedAtMs ?? earliestMs;
    // The backoff ends when the retry is due, or earlier if it was woken because its target has recovered.
    const wokenAtMs = isRetry ? record?.wokenAtMs : null;
    const readyAtMs = Math.min(dueAtMs, wokenAtMs ?? nowMs, nowMs);
    // An attempt cannot have waited before the previous one ended, or before its task existed.
    const fromMs = Math.max(endedAtMs, readyAtMs);
    const backoff = isRetry ? capWaits([['backoff', fromMs - endedAtMs]], nowMs - endedAtMs) : NO_WAITS;

    const resumedAtMs = task.records.findLast(({ type }) => type === 'TaskResumed')?.atMs ?? fromMs;
    const pausedMs = resumedAtMs - Math.max(fromMs, lastPausedAtMs(task) ?? resumedAtMs);
    const queuedFromMs = Math.max(fromMs, resumedAtMs, execution === undefined ? rescheduledAtMs(task) : fromMs);
    // Several causes can hold at once. The cap counts that time once, for the cause that comes first here.
    const waits: StoredWait[] = pausedMs > 0 ? [['paused', pausedMs]] : [];
    this.#cluster.collect(queuedFromMs, nowMs, waits);
    record?.timeline.collect(queuedFromMs, nowMs, waits);
    this.#namespaces.get(task.definition.namespace ?? null)?.collect(queuedFromMs, nowMs, waits);
    const queued = capWaits(waits.length > 1 ? sumWaits(waits) : waits, nowMs - fromMs);
    if (totalWaitMs(queued) < RECORDED_WAIT_MIN_MS) return backoff;
    return backoff.length === 0 ? queued : [...backoff, ...queued];
  }

  #find(position: QueuedRef): RunWaits | undefined {
    return this.#runs.isEmpty ? undefined : this.#runs.get(formatPositionKey(position));
  }

  #recordOf(position: QueuedRef): RunWaits {
    return this.#runs.getOrCreate(formatPositionKey(position), () => ({
      // It has room for the timeline of a queue, which would otherwise be merged again for each run of a backlog.
      timeline: new WaitTimeline(2 * WAIT_SEGMENTS_MAX),
      wokenAtMs: null,
    }));
  }
}

const NO_WAITS: readonly StoredWait[] = [];

/** A new schedule may name an instant in the past. The occurrence did not wait before the change. */
const rescheduledAtMs = ({ records }: Task): number =>
  records.findLast(({ changed }) => changed?.includes('schedule'))?.atMs ?? 0;

/** A bounded map. When the young generation is full, it replaces the old one. */
class GenerationalMap<Key, Value> {
  readonly #young = new YoungGenerationMap<Key, Value>();
  #old = new Map<Key, Value>();

  get isEmpty(): boolean {
    return this.#young.size + this.#old.size === 0;
  }

  get(key: Key): Value | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  getOrCreate(key: Key, create: () => Value): Value {
    const value = this.get(key) ?? create();
    if (this.#young.size >= TRACKED_WAITS_MAX / 2) {
      this.#old = new Map(this.#young);
      this.#young.clear();
    }
    this.#young.set(key, value);
    return value;
  }

  delete(key: Key): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }
}
