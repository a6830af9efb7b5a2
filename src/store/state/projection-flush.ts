import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock, Timer } from '../../lib/base/clock.ts';
import type { LogIndex } from '../../raft/types.ts';
import { hasCompactRuns } from '../../tasks/retention/run-conversion.ts';
import type { TaskId } from '../../tasks/task.ts';
import { isCorruptionError, type LastIncludedSource, readLastIncludedAt, StorageFailed } from '../log/log-store.ts';
import type { Creations, FrozenOverlay, Overlay } from './overlay.ts';
import type { ProjectionClient } from './projection-client.ts';
import {
  ENTITIES_PER_CLOCK_CHECK,
  FLUSH_SLICE_CHARS_MAX,
  FLUSH_SLICE_ROWS_MAX,
  FLUSH_SLICES_IN_FLIGHT_MAX,
  FLUSH_TIME_BUDGET_MS,
  OVERLAY_BACKPRESSURE_FACTOR,
  OVERLAY_FLUSH_THRESHOLD_BYTES,
} from './projection-limits.ts';
import type { CreatedTasks, FlushSlice, OpenedStateMetadata } from './projection-protocol.ts';
import { toExecutionRow, toTaskRow } from './rows/row-columns.ts';
import { encodeIdempotencyRecord, encodeMeta, parseRunKey } from './rows/rows.ts';

interface FlushOptions {
  readonly clock: Clock;
  readonly flushAtEntities: number;
  readonly flushAfterMs: number;
  /**
   * Called if the file is corrupt. Resolves once the file has been replaced by one that contains all applied entries,
   * and rejects if that is impossible.
   */
  readonly repair: (corruption: Error) => Promise<void>;
  /** Serializes the rejected decisions for a state whose applied index is `through`. */
  readonly serializeRejections: (through: LogIndex) => string;
}

/**
 * Write-behind flushing of the projection: overlay → flushing → file.
 *
 * Invariants: at most one flush runs at a time, and flush requests that arrive meanwhile share the next one. The
 * applied index is written in the same transaction as the rows, so the file always contains the state at exactly one
 * index (I4).
 */
export function createFlusher(overlay: Overlay, link: ProjectionClient, options: FlushOptions) {
  const { clock, flushAtEntities, flushAfterMs } = options;
  let durable: Pick<OpenedStateMetadata, 'index' | 'hash' | 'counts' | 'lastIncluded'> = link.opened;
  let log: LastIncludedSource | undefined;
  let failure: Error | undefined;
  /**
   * Set once a write has found corruption. Nothing more is written to this file. The replacement file will already
   * contain the pending changes.
   */
  let corruption: Error | undefined;
  let running: Promise<void> | undefined;
  let next: Promise<void> | undefined;
  let timer: Timer | undefined;
  let stopped = false;
  let replacing = false;
  const listeners: ((error: Error) => void)[] = [];

  function fail(error: Error): void {
    if (failure !== undefined) return;
    failure = error;
    timer?.cancel();
    for (const listener of listeners) listener(error);
  }

  async function writeOverlay(): Promise<void> {
    const blockingError = failure ?? corruption;
    if (blockingError !== undefined) throw blockingError;
    timer?.cancel();
    timer = undefined;
    const frozen = overlay.freeze();
    if (frozen.index === durable.index) return;
    const refused = options.serializeRejections(frozen.index);
    const end = log === undefined ? null : readLastIncludedAt(log, frozen.index);
    try {
      let acknowledged: Promise<unknown>[] = [];
      for (const slice of toFlushSlices(frozen)) {
        const written = link.request('slice', slice, () => undefined);
        // The promise is awaited below. This handler only prevents an early error from counting as an unhandled
        // rejection.
        written.catch(() => undefined);
        acknowledged.push(written);
        await nextTurn();
        if (acknowledged.length < FLUSH_SLICES_IN_FLIGHT_MAX) continue;
        await acknowledged[0];
        acknowledged = acknowledged.slice(1);
      }
      await Promise.all(acknowledged);
      const throughTaskId = frozen.convertsRunsThrough;
      if (throughTaskId !== null)
        while (!(await link.request('convert-runs', { throughTaskId }, (isDone) => isDone))) await nextTurn();
      const meta = encodeMeta(frozen.meta);
      await link.request('commit', { index: frozen.index, meta, lastIncluded: end, refused }, (response) => {
        durable = { ...response, index: frozen.index, lastIncluded: end };
      });
    } catch (error) {
      const cause = error instanceof Error ? error : new StorageFailed('flush the projection', error);
      if (isCorruptionError(cause)) corruption = cause;
      else fail(cause);
      throw cause;
    }
    while (!overlay.moveFlushedToCache(createTimeBudget())) await nextTurn();
  }

  function start(): Promise<void> {
    const flushed = writeOverlay().finally(() => {
      running = undefined;
      if (next === undefined) scheduleFlush();
    });
    running = flushed;
    return flushed;
  }

  /** Starts a flush, or joins the queued one if a flush is already running. */
  function flushOnce(): Promise<void> {
    if (next !== undefined) return next;
    if (running === undefined) return start();
    next = running
      .catch(() => undefined)
      .then(() => {
        next = undefined;
        return start();
      });
    return next;
  }

  /** Resolves when everything that was applied before this call is durable. */
  async function flush(): Promise<void> {
    try {
      await flushOnce();
    } catch (error) {
      if (!isCorruptionError(error)) throw error;
      // The file may already have been replaced by one that contains all these changes.
      if (corruption === undefined) return;
      // If the repair fails and the node is not stopping, `repair` itself reports the failure to the node.
      await options.repair(corruption);
    }
  }

  async function waitUntilIdle(): Promise<void> {
    timer?.cancel();
    timer = undefined;
    while (running !== undefined || next !== undefined) await (running ?? next)?.catch(() => undefined);
  }

  const hasReachedLimit = (factor: number): boolean =>
    overlay.size - 2 * overlay.newKeyedTasks >= flushAtEntities * factor ||
    overlay.weight >= OVERLAY_FLUSH_THRESHOLD_BYTES * factor ||
    overlay.conversionBatches >= factor;

  /** Starts a flush without waiting for it. Errors are reported through `onFailure`. */
  const flushInBackground = (): void => {
    flush().catch(() => undefined);
  };

  /**
   * Call this after each applied entry. Starts a flush if a threshold is reached, and otherwise starts the flush timer.
   */
  function scheduleFlush(): void {
    if (stopped || replacing || running !== undefined || overlay.appliedIndex === durable.index) return;
    if (failure !== undefined || corruption !== undefined) return;
    if (hasReachedLimit(1)) flushInBackground();
    else timer ??= clock.setTimer(flushAfterMs, flushInBackground);
  }

  return {
    /** The state that is fsynced in the file. */
    get durable() {
      return durable;
    },
    /** Sets the log from which each flush reads its last included term and configuration. */
    attachLog(ends: LastIncludedSource) {
      log = ends;
    },
    get failure() {
      return failure;
    },
    flush,
    scheduleFlush,
    /**
     * Backpressure: resolves immediately if the overlay is within its limits, and otherwise once a flush has freed
     * capacity. Rejects after a failure.
     */
    async waitForCapacity() {
      while (hasReachedLimit(OVERLAY_BACKPRESSURE_FACTOR)) await flush();
      if (failure !== undefined) throw failure;
    },
    fail,
    /** Replaces the file. Waits for a running flush, and holds back new flushes until `replace` is done. */
    async replaceFile(replace: () => Promise<OpenedStateMetadata>) {
      replacing = true;
      // Another caller that was waiting for the same flush may have started a new one.
      do await waitUntilIdle();
      while (running !== undefined);
      running = (failure === undefined ? replace() : Promise.reject(failure))
        .then((opened) => {
          corruption = undefined;
          durable = opened;
        })
        .finally(() => {
          running = undefined;
          replacing = false;
          scheduleFlush();
        });
      return running;
    },
    onFailure(listener: (error: Error) => void) {
      if (failure === undefined) listeners.push(listener);
      else listener(failure);
    },
    /** Stops automatic flushes and waits for the running one. */
    stop() {
      stopped = true;
      return waitUntilIdle();
    },
  };
}

/**
 * Returns a function that reports whether the time budget of this event loop iteration is used up. It reads the clock
 * once per `ENTITIES_PER_CLOCK_CHECK` calls.
 */
function createTimeBudget(): () => boolean {
  const endMs = performance.now() + FLUSH_TIME_BUDGET_MS;
  let calls = 0;
  return () => {
    calls += 1;
    return calls % ENTITIES_PER_CLOCK_CHECK === 0 && performance.now() >= endMs;
  };
}

const emptySlice = (): FlushSlice => ({
  executions: [],
  removedExecutions: [],
  createdTasks: [],
  tasks: [],
  removedTasks: [],
  keys: [],
  removedKeys: [],
});

/** Converts a frozen overlay into slices of rows, each small enough for one event loop iteration. */
export function* toFlushSlices(frozen: FrozenOverlay): Generator<FlushSlice> {
  let slice = emptySlice();
  let rows = 0;
  let characters = 0;
  let isBudgetSpent = createTimeBudget();
  const isFull = (): boolean => rows >= FLUSH_SLICE_ROWS_MAX || characters >= FLUSH_SLICE_CHARS_MAX || isBudgetSpent();
  // An inner generator would be shorter, but it gets a new prototype in each flush, which deoptimizes `toFlushSlices`.
  function startSlice(): void {
    slice = emptySlice();
    rows = 0;
    characters = 0;
    isBudgetSpent = createTimeBudget();
  }

  for (const [key, { value, note }] of frozen.executions) {
    if (value === undefined) slice.removedExecutions.push(parseRunKey(key));
    else {
      const row = toExecutionRow(value, note.isNew, hasCompactRuns(frozen.meta, value.taskId));
      slice.executions.push(row);
      characters += row.document.length;
    }
    rows += 1;
    if (!isFull()) continue;
    yield slice;
    startSlice();
  }
  // The text of an entry is sent only once, even if some of the tasks that it created have changed since.
  const created = new Map<Creations, CreatedTasks & { readonly taskIds: TaskId[] }>();
  for (const [taskId, change] of frozen.tasks) {
    const { note } = change;
    const { createdBy } = note;
    if (createdBy?.entry != null) {
      const { entry, createdAtMs } = createdBy;
      const group = created.get(createdBy);
      if (group === undefined) created.set(createdBy, { entry, createdAtMs, taskIds: [taskId as TaskId] });
      else group.taskIds.push(taskId as TaskId);
      continue;
    }
    const { value } = change;
    if (value === undefined) slice.removedTasks.push(taskId as TaskId);
    else {
      const row = toTaskRow(value, note.definitionChanged);
      slice.tasks.push(row);
      characters += row.status.length + (row.definitionRow?.definition.length ?? 0);
    }
    rows += 1;
    if (!isFull()) continue;
    yield slice;
    startSlice();
  }
  for (const group of created.values()) {
    slice.createdTasks.push(group);
    characters += group.entry.length;
    rows += group.taskIds.length;
    if (!isFull()) continue;
    yield slice;
    startSlice();
  }
  for (const [key, { value }] of frozen.keys) {
    if (value === undefined) slice.removedKeys.push(key);
    else
      slice.keys.push({
        key,
        taskId: value.taskId,
        expiresAtMs: value.expiresAtMs,
        document: encodeIdempotencyRecord(value),
      });
    rows += 1;
    if (!isFull()) continue;
    yield slice;
    startSlice();
  }
  if (rows > 0) yield slice;
}
