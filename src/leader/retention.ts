import { type Clock, type Timer, waitForNextTurn } from '../clock.ts';
import { maxCompactableIndex } from '../raft/compaction.ts';
import { configurationAt, featureLevelOf } from '../raft/membership.ts';
import type { Configuration, LogIndex, Term } from '../raft/types.ts';
import type { Leadership } from '../replication/leadership.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { Replica } from '../replication/replica.ts';
import { findKeyOwner } from '../replication/task-by-key.ts';
import type { LogStore } from '../store/log/log-store.ts';
import type { Projection } from '../store/state/projection.ts';
import { ageCutoffMs } from '../tasks/clock-jumps.ts';
import type { EntryContent, LogDecision } from '../tasks/entry.ts';
import { FEATURE_LEVELS } from '../tasks/entry-version.ts';
import {
  DEAD_LETTER_RETENTION_MS,
  EXECUTIONS_KEPT,
  EXECUTIONS_PRUNE_SLACK,
  FINISHED_TASK_RETENTION_MS,
  IDEMPOTENCY_KEY_RETENTION_MS,
} from '../tasks/limits.ts';
import { namespacedKeyOf } from '../tasks/namespaced-key.ts';
import type { TaskId } from '../tasks/task.ts';
import { excessTombstoneRange, rowOfTaskKey, taskKeyOf } from '../tasks/task-key.ts';
import {
  COMPACT_ROWS,
  COMPACTION_RETRY_MS,
  DEAD_LETTER_CANDIDATES_MAX,
  DEAD_LETTERS_PER_TASK_MAX,
  HOUSEKEEPING_INTERVAL_MS,
  LOG_BYTES_MAX,
  LOG_SHARE_MAX,
  RETENTION_BATCH_SIZE,
  SNAPSHOT_INTERVAL_MS,
} from './limits.ts';

/**
 * Periodic maintenance. The leader enforces retention through committed events, and every node compacts its own log.
 */
interface HousekeeperOptions {
  readonly clock: Clock;
  readonly projection: Projection;
  readonly replica: Replica;
  readonly leadership: Leadership;
  /** Retention is suspended while the clock may be wrong. */
  readonly isClockReliable: () => boolean;
  readonly compact: LogCompactor;
  readonly failed: (error: Error) => void;
}

export class Housekeeper {
  readonly #options: HousekeeperOptions;
  readonly #deadLetters = new DeadLetterPruner();
  #timer: Timer | null = null;
  #round: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(options: HousekeeperOptions) {
    this.#options = options;
  }

  /** Called on every node for each entry. */
  applied(content: EntryContent): void {
    this.#deadLetters.applied(content);
  }

  start(afterMs = HOUSEKEEPING_INTERVAL_MS): void {
    const { clock, failed } = this.#options;
    this.#timer = clock.setTimer(afterMs, () => {
      this.#round = this.#runRound().then(
        () => {
          if (!this.#stopped) this.start();
        },
        (error: Error) => {
          if (!this.#stopped) failed(error);
        },
      );
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Resolves when the current round has finished. */
  idle(): Promise<void> {
    return this.#round;
  }

  async #runRound(): Promise<void> {
    const { projection, replica, leadership, isClockReliable } = this.#options;
    while (
      leadership.mayDecide &&
      isClockReliable() &&
      !this.#stopped &&
      (await enforceRetention(projection, replica, this.#deadLetters))
    ) {
      // Repeat while a batch was not enough.
    }
    if (!this.#stopped) await this.#compact(false);
  }

  /** Compacts the log at an operator's request, after the current round. */
  compactNow(): Promise<CompactionProblem> {
    const compacted = this.#round.then(() => this.#compact(true));
    this.#round = compacted.then(
      () => {},
      (error: Error) => this.#options.failed(error),
    );
    return compacted;
  }

  #compact(force: boolean): Promise<CompactionProblem> {
    const { compact, replica } = this.#options;
    const { core } = replica;
    return compact(
      {
        compactableThrough: (index) => maxCompactableIndex(core, index),
        configurationAt: (index) => configurationAt(core.configurations, index)?.configuration ?? { members: [] },
        compacted: (index, term) => replica.enqueue({ type: 'compacted', index, term }),
      },
      () => this.#stopped,
      force,
    );
  }
}

interface CompactionOptions {
  readonly log: LogStore;
  readonly projection: Projection;
  readonly snapshotFile: string;
  readonly stateBytes: () => number;
  readonly clock: Clock;
  /** Called if the snapshot failed. The log then stays as it is, and the node continues. */
  readonly onPostponed: (error: Error) => void;
}

/**
 * The interface from log compaction to Raft: how much of the log other members still need, which configuration was in
 * effect at an index, and which entries have been deleted.
 */
export interface CompactionBounds {
  compactableThrough(index: LogIndex): LogIndex;
  configurationAt(index: LogIndex): Configuration;
  compacted(index: LogIndex, term: Term): void;
}

/** The reason why the log was not compacted. Null if it was, or if it is small enough. */
type CompactionProblem = string | null;

/**
 * Compacts the log. `isStopping` is checked between batches. `force` compacts regardless of the log's size, for an
 * operator.
 */
export type LogCompactor = (
  bounds: CompactionBounds,
  isStopping: () => boolean,
  force?: boolean,
) => Promise<CompactionProblem>;

/**
 * Log compaction. Before entries are deleted, a snapshot of the resulting state is on disk, so a lost state file can be
 * rebuilt from the snapshot and the remaining log. A snapshot's cost grows with the state, so a larger state allows a
 * longer log.
 *
 * A snapshot is also taken soon after each start, and daily. Each one is verified before it gets its final name, which
 * verifies the state too. This finds and repairs corruption that no read would detect, for example in the index of due
 * tasks.
 */
export function createCompaction(options: CompactionOptions): LogCompactor {
  const { log, projection, snapshotFile, stateBytes, clock, onPostponed } = options;
  let notBeforeMs = 0;
  let nextSnapshotAtMs = 0;
  let snapshotIndex = 0;
  return async (bounds, isStopping, force = false) => {
    const isShort = log.sizeBytes <= Math.max(LOG_BYTES_MAX, stateBytes() * LOG_SHARE_MAX);
    const nowMs = clock.monotonicMs();
    if (!force && nowMs < notBeforeMs) return null;
    // Do not compact while a member still needs these entries: that would copy the whole state each time, and free
    // nothing.
    const shouldCompact = (force || !isShort) && bounds.compactableThrough(projection.appliedIndex) > log.base.index;
    // Installing another member's snapshot restarts the log, which older local snapshots no longer reach. Without a new
    // snapshot, the state would be the only copy on this disk.
    const hasSnapshot = nowMs < nextSnapshotAtMs && snapshotIndex >= log.base.index;
    if (!shouldCompact && hasSnapshot) return null;
    let index: LogIndex;
    try {
      ({ index } = await projection.copyTo(snapshotFile));
    } catch (error) {
      notBeforeMs = clock.monotonicMs() + COMPACTION_RETRY_MS;
      const problem = error instanceof Error ? error : new Error(String(error));
      if (!isStopping()) onPostponed(problem);
      return problem.message;
    }
    nextSnapshotAtMs = nowMs + SNAPSHOT_INTERVAL_MS;
    snapshotIndex = index;
    if (!shouldCompact) return null;
    const through = bounds.compactableThrough(index);
    const term = log.termAt(through);
    if (isStopping()) return 'the node is stopping';
    if (term === undefined || through <= log.base.index) return null;
    const configuration = bounds.configurationAt(through);
    let more = log.compact(through, configuration, COMPACT_ROWS);
    // The log's base advances with the first deleted batch. From now on, Raft must not request older entries.
    bounds.compacted(through, term);
    while (more && !isStopping()) {
      await waitForNextTurn(clock);
      more = log.compact(through, configuration, COMPACT_ROWS);
    }
    return null;
  };
}

/**
 * Deletes one bounded batch of data that is past its retention period. Deletions are committed events, so every node
 * deletes the same data. Resolves to whether more remains.
 */
export async function enforceRetention(
  projection: Projection,
  replica: Replica,
  deadLetters: DeadLetterPruner,
): Promise<boolean> {
  const level = featureLevelOf(replica.core.configuration);
  const { logTimeMs, leaps } = projection.entities.meta();
  const olderThan = (ageMs: number): number => ageCutoffMs(logTimeMs, ageMs, leaps);
  const decisions: LogDecision[] = [];
  const addDecision = (requires: LogDecision['requires'], events: LogDecision['events']) =>
    decisions.push({ requires, events, by: 'retention' });

  for (const { taskId, throughRun, runs } of await projection.listPrunable(
    EXECUTIONS_KEPT,
    EXECUTIONS_PRUNE_SLACK,
    RETENTION_BATCH_SIZE,
  )) {
    addDecision([{ type: 'task-exists', taskId }], [{ type: 'HistoryPruned', taskId, throughRun, runs }]);
  }
  for (const { taskId, run } of await projection.deadLettersBefore(
    olderThan(DEAD_LETTER_RETENTION_MS),
    RETENTION_BATCH_SIZE,
  )) {
    addDecision([{ type: 'task-exists', taskId }], [{ type: 'HistoryPruned', taskId, throughRun: 0, runs: [run] }]);
  }
  const finishedBeforeMs = olderThan(FINISHED_TASK_RETENTION_MS);
  for (const { taskId, runs, complete } of await projection.finishedTasksBefore(
    finishedBeforeMs,
    RETENTION_BATCH_SIZE,
  )) {
    const task = await projection.readTask(taskId);
    // The task has run again in the meantime. Its retention period starts at the end of that run.
    if (task === undefined || task.finishedAtMs === null || task.finishedAtMs >= finishedBeforeMs) continue;
    const requires: LogDecision['requires'] = [
      { type: 'task-finished', taskId },
      { type: 'run-is-next', taskId, run: task.runCount + 1 },
    ];
    // A task is removed together with its last executions, so that no execution is left without its task. Its key is
    // removed too, unless a later task has it.
    const key = namespacedKeyOf(task.definition);
    if (!complete) addDecision(requires, [{ type: 'HistoryPruned', taskId, throughRun: 0, runs }]);
    else if (key === null || (await findKeyOwner(projection, key))?.taskId !== taskId)
      addDecision(requires, [{ type: 'TaskRemoved', taskId, runs }]);
    else {
      const { maxRuns, schedule } = task.definition;
      // If the task is put again, it must neither start over nor be refused for having no due times.
      const hasEnd = maxRuns !== undefined || (schedule.kind !== 'once' && schedule.within?.endsAtMs !== undefined);
      const keepsRunCount = task.state === 'completed' && hasEnd && level >= FEATURE_LEVELS.reschedule;
      addDecision(
        [...requires, { type: 'has-task-key', key, taskId }],
        [
          { type: 'TaskRemoved', taskId, runs },
          keepsRunCount
            ? { type: 'RunsRemembered', taskId, key, schedule, scheduledRuns: task.scheduledRuns ?? 0 }
            : { type: 'IdempotencyKeysExpired', keys: [rowOfTaskKey(key)] },
        ],
      );
    }
  }
  const { fromMs, beforeMs } = excessTombstoneRange(projection.entities.meta().runsRemembered);
  for (const key of await projection.keysExpiredBefore(beforeMs, RETENTION_BATCH_SIZE, fromMs)) {
    const taskId = (await projection.readKey(key))?.taskId;
    // Another task may take the key.
    if (taskId !== undefined)
      addDecision(
        [{ type: 'has-task-key', key: taskKeyOf(key), taskId }],
        [{ type: 'IdempotencyKeysExpired', keys: [key] }],
      );
  }
  const expiredMs = olderThan(IDEMPOTENCY_KEY_RETENTION_MS) + IDEMPOTENCY_KEY_RETENTION_MS;
  const keys = await projection.keysExpiredBefore(expiredMs, RETENTION_BATCH_SIZE);
  if (keys.length > 0) addDecision([], [{ type: 'IdempotencyKeysExpired', keys }]);

  decisions.push(...(await deadLetters.prune(projection)));

  const outcomes = await Promise.all(decisions.map((decision) => proposeAsync(replica, decision)));
  if (outcomes.some(({ kind }) => kind === 'refused' || kind === 'unknown')) return false;
  return decisions.length >= RETENTION_BATCH_SIZE || keys.length >= RETENTION_BATCH_SIZE;
}

/**
 * Caps the number of dead letters per task. Otherwise a task that fails every second would leave 86,400 rows a day.
 * Each check deletes at most one batch, and the task is checked again after that many runs.
 */
export class DeadLetterPruner {
  /** The tasks to check, with the run number of their newest failure. */
  readonly #candidates = new Map<TaskId, number>();
  /** The run number at which each task was last checked since this node started. */
  readonly #lastCheckedRun = new Map<TaskId, number>();

  applied(content: EntryContent): void {
    for (const { events } of content.pairs) {
      for (const event of events) {
        if (event.type !== 'ExecutionFailed' || event.run <= DEAD_LETTERS_PER_TASK_MAX) continue;
        const lastCheckedRun = this.#lastCheckedRun.get(event.taskId);
        if (lastCheckedRun !== undefined && event.run - lastCheckedRun < RETENTION_BATCH_SIZE) continue;
        if (this.#candidates.size < DEAD_LETTER_CANDIDATES_MAX) this.#candidates.set(event.taskId, event.run);
      }
    }
  }

  async prune(projection: Projection): Promise<readonly LogDecision[]> {
    const decisions: LogDecision[] = [];
    for (const [taskId, run] of this.#candidates) {
      if (decisions.length >= RETENTION_BATCH_SIZE) break;
      const old = await projection.listExecutions(taskId, run - DEAD_LETTERS_PER_TASK_MAX, RETENTION_BATCH_SIZE);
      const runs = old.filter(({ state }) => state === 'failed').map((execution) => execution.run);
      // After a full batch there may be more, so the task stays a candidate.
      if (runs.length < RETENTION_BATCH_SIZE) this.#markChecked(taskId, run);
      if (runs.length === 0) continue;
      decisions.push({
        requires: [{ type: 'task-exists', taskId }],
        events: [{ type: 'HistoryPruned', taskId, throughRun: 0, runs }],
        by: 'retention',
      });
    }
    return decisions;
  }

  #markChecked(taskId: TaskId, run: number): void {
    this.#candidates.delete(taskId);
    this.#lastCheckedRun.delete(taskId);
    this.#lastCheckedRun.set(taskId, run);
    const [oldest] = this.#lastCheckedRun.keys();
    if (oldest !== undefined && this.#lastCheckedRun.size > DEAD_LETTER_CANDIDATES_MAX)
      this.#lastCheckedRun.delete(oldest);
  }
}
