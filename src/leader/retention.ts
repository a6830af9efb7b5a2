import { featureLevelOf } from '../raft/membership.ts';
import { HOUSEKEEPING_INTERVAL_MS } from '../replication/limits.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { Replica } from '../replication/replica.ts';
import { findKeyOwner } from '../replication/task-by-key.ts';
import type { Projection } from '../store/state/projection.ts';
import { RUNS_PER_RESPONSE_MAX } from '../store/state/projection-limits.ts';
import type { PruneCriteria } from '../store/state/queries/retention.ts';
import { IDEMPOTENCY_KEY_RETENTION_MS } from '../tasks/limits.ts';
import type { EntryContent, LogDecision } from '../tasks/log/entry.ts';
import { FEATURE_LEVELS } from '../tasks/log/entry-version.ts';
import { getNamespacedKey } from '../tasks/namespaced-key.ts';
import { ageCutoffMs } from '../tasks/occurrences/clock-jumps.ts';
import { resolveRetention } from '../tasks/retention/retention-policy.ts';
import type { TaskId } from '../tasks/task.ts';
import { decodeTaskKeyRowKey, encodeTaskKeyRowKey, getExcessTombstoneRange } from '../tasks/task-key.ts';
import { FinishedTaskPruner } from './finished-task-pruner.ts';
import { DEAD_LETTER_CANDIDATES_MAX, DEAD_LETTERS_PER_TASK_MAX, RETENTION_BATCH_SIZE } from './limits.ts';
import type { LeaderService } from './service-runner.ts';

interface RetentionOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly firstDelayMs: number | undefined;
  /** Retention ends when a shutdown begins, although the term continues. */
  readonly stopSignal: AbortSignal;
  /** Retention is suspended while the clock may be wrong. */
  readonly isClockReliable: () => boolean;
  /** The latest cluster time that was checked for clock steps. Unlike log time, it advances in an idle cluster. */
  readonly checkedTimeMs: () => number;
}

/** Leader service that deletes data past its retention period. */
export class RetentionService implements LeaderService {
  readonly name = 'retention';
  readonly intervalMs = HOUSEKEEPING_INTERVAL_MS;
  readonly firstDelayMs: number;
  /** Every node passes it each applied entry, so that a new leader knows the candidates. */
  readonly deadLetters = new DeadLetterPruner();
  readonly #runs = new RunPruner();
  readonly #tasks = new FinishedTaskPruner();
  readonly #options: RetentionOptions;

  constructor(options: RetentionOptions) {
    this.#options = options;
    this.firstDelayMs = options.firstDelayMs ?? HOUSEKEEPING_INTERVAL_MS;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { projection, replica, isClockReliable, checkedTimeMs, stopSignal } = this.#options;
    const mayDelete = (): boolean => !signal.aborted && !stopSignal.aborted && isClockReliable();
    const pruners = { runs: this.#runs, tasks: this.#tasks, deadLetters: this.deadLetters };
    try {
      while (mayDelete() && (await enforceRetention(projection, replica, pruners, checkedTimeMs()))) {
        // Repeat while a batch was not enough.
      }
    } catch (error) {
      if (!stopSignal.aborted) throw error;
    }
  }
}

/**
 * Deletes one bounded batch of data that is past its retention period. Deletions are committed events, so every node
 * deletes the same data. Resolves to whether more remains.
 */
export async function enforceRetention(
  projection: Projection,
  replica: Replica,
  pruners: { readonly runs: RunPruner; readonly tasks: FinishedTaskPruner; readonly deadLetters: DeadLetterPruner },
  clusterTimeMs: number,
): Promise<boolean> {
  const level = featureLevelOf(replica.core.configuration);
  const { logTimeMs, leaps, retention } = projection.entities.meta();
  const settings = resolveRetention(retention);
  const nowMs = Math.max(logTimeMs, clusterTimeMs);
  const olderThan = (ageMs: number): number => ageCutoffMs(nowMs, ageMs, leaps);
  const decisions: LogDecision[] = [];
  const addDecision = (requires: LogDecision['requires'], events: LogDecision['events']) =>
    decisions.push({ requires, events, by: 'retention' });

  const prunable = await pruners.runs.nextBatch(projection, {
    runs: settings.runs,
    ageMs: settings.ageMs,
    nowMs,
    leaps,
  });
  for (const { taskId, throughRun, runs } of prunable.tasks) {
    addDecision([{ type: 'task-exists', taskId }], [{ type: 'HistoryPruned', taskId, throughRun, runs }]);
  }
  for (const { taskId, run } of await projection.deadLettersBefore(
    olderThan(settings.deadLettersMs),
    RETENTION_BATCH_SIZE,
  )) {
    addDecision([{ type: 'task-exists', taskId }], [{ type: 'HistoryPruned', taskId, throughRun: 0, runs: [run] }]);
  }
  const finishedBeforeMs = olderThan(settings.finishedTasksMs);
  // `listPrunable` has flushed. A task that has changed since is checked again here.
  const expiredTasks = await pruners.tasks.nextBatch(projection, finishedBeforeMs);
  for (const { taskId, runs, complete } of await projection.listFirstRuns(expiredTasks)) {
    const task = await projection.readTask(taskId);
    // The task has run again in the meantime. Its retention period starts at the end of that run.
    if (task === undefined || task.finishedAtMs === null || task.finishedAtMs >= finishedBeforeMs) continue;
    const requires: LogDecision['requires'] = [
      { type: 'task-finished', taskId },
      { type: 'run-is-next', taskId, run: task.runCount + 1 },
    ];
    // A task is removed together with its last executions, so that no execution is left without its task. Its key is
    // removed too, unless a later task has it.
    const key = getNamespacedKey(task.definition);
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
            : { type: 'IdempotencyKeysExpired', keys: [encodeTaskKeyRowKey(key)] },
        ],
      );
    }
  }
  const { fromMs, beforeMs } = getExcessTombstoneRange(projection.entities.meta().runsRemembered);
  for (const key of await projection.keysExpiredBefore(beforeMs, RETENTION_BATCH_SIZE, fromMs)) {
    const taskId = (await projection.readKey(key))?.taskId;
    // Another task may take the key.
    if (taskId !== undefined)
      addDecision(
        [{ type: 'has-task-key', key: decodeTaskKeyRowKey(key), taskId }],
        [{ type: 'IdempotencyKeysExpired', keys: [key] }],
      );
  }
  const expiredMs = ageCutoffMs(logTimeMs, IDEMPOTENCY_KEY_RETENTION_MS, leaps) + IDEMPOTENCY_KEY_RETENTION_MS;
  const keys = await projection.keysExpiredBefore(expiredMs, RETENTION_BATCH_SIZE);
  if (keys.length > 0) addDecision([], [{ type: 'IdempotencyKeysExpired', keys }]);

  decisions.push(...(await pruners.deadLetters.prune(projection)));

  const outcomes = await Promise.all(decisions.map((decision) => proposeAsync(replica, decision)));
  if (outcomes.some(({ kind }) => kind === 'refused' || kind === 'unknown')) return false;
  return prunable.isFull || decisions.length >= RETENTION_BATCH_SIZE || keys.length >= RETENTION_BATCH_SIZE;
}

/** Cycles through the tasks that may have runs beyond their limits, one page per batch. */
export class RunPruner {
  #after: TaskId | null = null;

  /** `isFull` means that the next batch should follow without a delay. */
  async nextBatch(projection: Projection, criteria: PruneCriteria) {
    const { rows, through } = await projection.listPrunable(criteria, this.#after, RETENTION_BATCH_SIZE);
    const runCounts = rows.map(({ runs }) => runs.length);
    // If a task has more runs than one batch deletes, the same page is read again.
    if (!runCounts.includes(RUNS_PER_RESPONSE_MAX)) this.#after = through;
    return { tasks: rows, isFull: runCounts.reduce((sum, count) => sum + count, 0) >= RUNS_PER_RESPONSE_MAX };
  }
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
