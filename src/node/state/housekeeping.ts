import { type Clock, nextTurnOf, type Timer } from '../../clock.ts';
import { maxCompactableIndex } from '../../raft/compacting.ts';
import { configurationAt, featureLevelOf } from '../../raft/membership.ts';
import type { Configuration, LogIndex, Term } from '../../raft/types.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import { ageCutoffMs } from '../../tasks/clock-jumps.ts';
import type { EntryContent, LogDecision } from '../../tasks/entry.ts';
import { RESCHEDULE_LEVEL } from '../../tasks/entry-version.ts';
import {
  DEAD_LETTER_RETENTION_MS,
  EXECUTIONS_KEPT,
  EXECUTIONS_PRUNE_SLACK,
  FINISHED_TASK_RETENTION_MS,
  IDEMPOTENCY_KEY_RETENTION_MS,
} from '../../tasks/limits.ts';
import type { TaskId } from '../../tasks/task.ts';
import { excessTombstoneRange, rowOfTaskKey, taskKeyOf } from '../../tasks/task-key.ts';
import { namespacedKeyOf } from '../../tasks/whole-key.ts';
import { holderOf } from '../key-holder.ts';
import {
  COMPACT_ROWS,
  COMPACTION_RETRY_MS,
  COPY_EVERY_MS,
  DEAD_LETTER_CANDIDATES_MAX,
  DEAD_LETTERS_PER_TASK_MAX,
  HOUSEKEEPING_EVERY_MS,
  LOG_BYTES_MAX,
  LOG_SHARE_MAX,
  RETENTION_BATCH,
} from '../limits.ts';
import type { Leadership } from '../log/leadership.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';

/**
 * The regular clean-up. The leader removes what is past its retention time, with committed events. Every node compacts
 * its own log.
 */
interface HousekeepingOptions {
  readonly clock: Clock;
  readonly projection: Projection;
  readonly replica: Replica;
  readonly leadership: Leadership;
  /** Nothing is removed while the time may be wrong. */
  readonly isTimeSure: () => boolean;
  readonly compact: Compact;
  readonly failed: (error: Error) => void;
}

export class Housekeeping {
  readonly #options: HousekeepingOptions;
  readonly #deadLetters = new DeadLetters();
  #timer: Timer | null = null;
  #round: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(options: HousekeepingOptions) {
    this.#options = options;
  }

  /** Called on every node for each entry. */
  applied(content: EntryContent): void {
    this.#deadLetters.applied(content);
  }

  begin(afterMs = HOUSEKEEPING_EVERY_MS): void {
    const { clock, failed } = this.#options;
    this.#timer = clock.setTimer(afterMs, () => {
      this.#round = this.#keep().then(
        () => {
          if (!this.#stopped) this.begin();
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

  /** Resolves when the current round is over. */
  idle(): Promise<void> {
    return this.#round;
  }

  async #keep(): Promise<void> {
    const { projection, replica, leadership, isTimeSure } = this.#options;
    while (
      leadership.mayDecide &&
      isTimeSure() &&
      !this.#stopped &&
      (await retain(projection, replica, this.#deadLetters))
    ) {
      // Repeat, because there was more to remove than one round takes.
    }
    if (!this.#stopped) await this.#compact(false);
  }

  /** Compacts the log for an operator, after the current round. */
  compactNow(): Promise<CompactionProblem> {
    const compacted = this.#round.then(() => this.#compact(true));
    this.#round = compacted.then(
      () => {},
      (error: Error) => this.#options.failed(error),
    );
    return compacted;
  }

  #compact(anyway: boolean): Promise<CompactionProblem> {
    const { compact, replica } = this.#options;
    const { core } = replica;
    return compact(
      {
        compactableThrough: (index) => maxCompactableIndex(core, index),
        configurationAt: (index) => configurationAt(core.configurations, index)?.configuration ?? { members: [] },
        compacted: (index, term) => replica.take({ type: 'compacted', index, term }),
      },
      () => this.#stopped,
      anyway,
    );
  }
}

interface CompactionOptions {
  readonly log: LogStore;
  readonly projection: Projection;
  readonly snapshotFile: string;
  readonly stateBytes: () => number;
  readonly clock: Clock;
  /** Called if a copy could not be made. The log then keeps its length, and everything else continues. */
  readonly postponed: (error: Error) => void;
}

/**
 * The questions of compaction to consensus: how much of the log other members still need, and which configuration was
 * in force at an entry. Compaction also reports which entries are gone.
 */
export interface CompactionBounds {
  compactableThrough(index: LogIndex): LogIndex;
  configurationAt(index: LogIndex): Configuration;
  compacted(index: LogIndex, term: Term): void;
}

/** Why the log was not made shorter, in words. Null if it was, or if it is short enough. */
type CompactionProblem = string | null;

/** `stopping` is asked between slices. `anyway` is set if an operator asked for it, whatever the size of the log. */
export type Compact = (
  bounds: CompactionBounds,
  stopping: () => boolean,
  anyway?: boolean,
) => Promise<CompactionProblem>;

/**
 * Keeps the log at a limited size. Before entries are deleted, a copy of the state that they led to is on disk. If the
 * state file is lost, it can be rebuilt from this copy and the remaining log. The cost of a copy depends on the size of
 * the state, so a large state allows a longer log.
 *
 * A copy is also made soon after each start, and once a day. Each copy is verified before it gets its final name, and
 * this verifies the state as well. So it finds and repairs damage that no read would notice, for example in the index
 * of due tasks.
 */
export function createCompaction(options: CompactionOptions): Compact {
  const { log, projection, snapshotFile, stateBytes, clock, postponed } = options;
  let notBeforeMs = 0;
  let copyAtMs = 0;
  let copiedIndex = 0;
  return async (bounds, stopping, anyway = false) => {
    const isShort = log.sizeBytes <= Math.max(LOG_BYTES_MAX, stateBytes() * LOG_SHARE_MAX);
    const nowMs = clock.monotonicMs();
    if (!anyway && nowMs < notBeforeMs) return null;
    // Do not compact while a member still needs these entries: that would copy the whole state each time, and free
    // nothing.
    const isToCompact = (anyway || !isShort) && bounds.compactableThrough(projection.appliedIndex) > log.base.index;
    // After a snapshot from another member, the log begins anew, and older copies do not reach it any more. Without a
    // new copy, the state would be the only one on this disk.
    const hasCopy = nowMs < copyAtMs && copiedIndex >= log.base.index;
    if (!isToCompact && hasCopy) return null;
    let index: LogIndex;
    try {
      ({ index } = await projection.copyTo(snapshotFile));
    } catch (error) {
      notBeforeMs = clock.monotonicMs() + COMPACTION_RETRY_MS;
      const problem = error instanceof Error ? error : new Error(String(error));
      if (!stopping()) postponed(problem);
      return problem.message;
    }
    copyAtMs = nowMs + COPY_EVERY_MS;
    copiedIndex = index;
    if (!isToCompact) return null;
    const through = bounds.compactableThrough(index);
    const term = log.termAt(through);
    if (stopping()) return 'the node is stopping';
    if (term === undefined || through <= log.base.index) return null;
    const configuration = bounds.configurationAt(through);
    let more = log.compact(through, configuration, COMPACT_ROWS);
    // The log begins later as soon as the first slice is deleted. From now on, nobody may ask it for older entries.
    bounds.compacted(through, term);
    while (more && !stopping()) {
      await nextTurnOf(clock);
      more = log.compact(through, configuration, COMPACT_ROWS);
    }
    return null;
  };
}

/**
 * Removes what is past its retention time, in batches of limited size. It uses committed events, so that every node
 * removes the same. Resolves to whether there is more to remove than one round takes.
 */
export async function retain(projection: Projection, replica: Replica, deadLetters: DeadLetters): Promise<boolean> {
  const level = featureLevelOf(replica.core.configuration);
  const { logTimeMs, leaps } = projection.entities.meta();
  const olderThan = (ageMs: number): number => ageCutoffMs(logTimeMs, ageMs, leaps);
  const pairs: LogDecision[] = [];
  const remember = (requires: LogDecision['requires'], events: LogDecision['events']) =>
    pairs.push({ requires, events, by: 'retention' });

  for (const { taskId, throughRun, runs } of await projection.listPrunable(
    EXECUTIONS_KEPT,
    EXECUTIONS_PRUNE_SLACK,
    RETENTION_BATCH,
  )) {
    remember([{ type: 'task-exists', taskId }], [{ type: 'HistoryPruned', taskId, throughRun, runs }]);
  }
  for (const { taskId, run } of await projection.deadLettersBefore(
    olderThan(DEAD_LETTER_RETENTION_MS),
    RETENTION_BATCH,
  )) {
    remember([{ type: 'task-exists', taskId }], [{ type: 'HistoryPruned', taskId, throughRun: 0, runs: [run] }]);
  }
  const finishedBeforeMs = olderThan(FINISHED_TASK_RETENTION_MS);
  for (const { taskId, runs, complete } of await projection.finishedTasksBefore(finishedBeforeMs, RETENTION_BATCH)) {
    const task = await projection.readTask(taskId);
    // The task has run again in the meantime. Its retention time counts from the end of that run.
    if (task === undefined || task.finishedAtMs === null || task.finishedAtMs >= finishedBeforeMs) continue;
    const requires: LogDecision['requires'] = [
      { type: 'task-finished', taskId },
      { type: 'run-is-next', taskId, run: task.runCount + 1 },
    ];
    // A task is removed together with its last executions, so that no execution is left without its task. Its key is
    // removed too, unless a later task has it.
    const key = namespacedKeyOf(task.definition);
    if (!complete) remember(requires, [{ type: 'HistoryPruned', taskId, throughRun: 0, runs }]);
    else if (key === null || (await holderOf(projection, key))?.taskId !== taskId)
      remember(requires, [{ type: 'TaskRemoved', taskId, runs }]);
    else {
      const { maxRuns, schedule } = task.definition;
      // If it is put again, it must not begin anew, nor be refused because it has no due times.
      const hasEnd = maxRuns !== undefined || (schedule.kind !== 'once' && schedule.within?.endsAtMs !== undefined);
      const isRemembered = task.state === 'completed' && hasEnd && level >= RESCHEDULE_LEVEL;
      remember(
        [...requires, { type: 'has-task-key', key, taskId }],
        [
          { type: 'TaskRemoved', taskId, runs },
          isRemembered
            ? { type: 'RunsRemembered', taskId, key, schedule, scheduledRuns: task.scheduledRuns ?? 0 }
            : { type: 'IdempotencyKeysExpired', keys: [rowOfTaskKey(key)] },
        ],
      );
    }
  }
  const { fromMs, beforeMs } = excessTombstoneRange(projection.entities.meta().runsRemembered);
  for (const key of await projection.keysExpiredBefore(beforeMs, RETENTION_BATCH, fromMs)) {
    const taskId = (await projection.readKey(key))?.taskId;
    // Another task may take the key.
    if (taskId !== undefined)
      remember(
        [{ type: 'has-task-key', key: taskKeyOf(key), taskId }],
        [{ type: 'IdempotencyKeysExpired', keys: [key] }],
      );
  }
  const expiredMs = olderThan(IDEMPOTENCY_KEY_RETENTION_MS) + IDEMPOTENCY_KEY_RETENTION_MS;
  const keys = await projection.keysExpiredBefore(expiredMs, RETENTION_BATCH);
  if (keys.length > 0) remember([], [{ type: 'IdempotencyKeysExpired', keys }]);

  pairs.push(...(await deadLetters.prune(projection)));

  const outcomes = await Promise.all(pairs.map((pair) => proposed(replica, pair)));
  if (outcomes.some(({ kind }) => kind === 'refused' || kind === 'unknown')) return false;
  return pairs.length >= RETENTION_BATCH || keys.length >= RETENTION_BATCH;
}

/**
 * Limits the number of dead letters of one task. Without that, a task that fails every second would leave 86,400 rows a
 * day. Each look removes at most one batch, and the task is looked at again after that many runs.
 */
export class DeadLetters {
  /** Tasks to look at, with the run of their newest failure. */
  readonly #candidates = new Map<TaskId, number>();
  /** The run at which each task was looked at last, since this node started. */
  readonly #lookedAt = new Map<TaskId, number>();

  applied(content: EntryContent): void {
    for (const { events } of content.pairs) {
      for (const event of events) {
        if (event.type !== 'ExecutionFailed' || event.run <= DEAD_LETTERS_PER_TASK_MAX) continue;
        const lookedAt = this.#lookedAt.get(event.taskId);
        if (lookedAt !== undefined && event.run - lookedAt < RETENTION_BATCH) continue;
        if (this.#candidates.size < DEAD_LETTER_CANDIDATES_MAX) this.#candidates.set(event.taskId, event.run);
      }
    }
  }

  async prune(projection: Projection): Promise<readonly LogDecision[]> {
    const pairs: LogDecision[] = [];
    for (const [taskId, run] of this.#candidates) {
      if (pairs.length >= RETENTION_BATCH) break;
      const old = await projection.listExecutions(taskId, run - DEAD_LETTERS_PER_TASK_MAX, RETENTION_BATCH);
      const runs = old.filter(({ state }) => state === 'failed').map((execution) => execution.run);
      // After a full batch there may be more, so the task is looked at again.
      if (runs.length < RETENTION_BATCH) this.#looked(taskId, run);
      if (runs.length === 0) continue;
      pairs.push({
        requires: [{ type: 'task-exists', taskId }],
        events: [{ type: 'HistoryPruned', taskId, throughRun: 0, runs }],
        by: 'retention',
      });
    }
    return pairs;
  }

  #looked(taskId: TaskId, run: number): void {
    this.#candidates.delete(taskId);
    this.#lookedAt.delete(taskId);
    this.#lookedAt.set(taskId, run);
    const [oldest] = this.#lookedAt.keys();
    if (oldest !== undefined && this.#lookedAt.size > DEAD_LETTER_CANDIDATES_MAX) this.#lookedAt.delete(oldest);
  }
}
