import type { UpstreamRun } from '../../../../src/tasks/execution.ts';
import {
  CONCURRENT_MS,
  inheritsSchedule,
  isOpen,
  listRuns,
  type ModelRun,
  type ModelTask,
  nextDueMs,
  type TaskModel,
} from './task-model.ts';

/** The rules for which run of an upstream task matches a waiting run, written a second time. */

export interface Wait {
  readonly task: ModelTask;
  readonly run: ModelRun;
}

/**
 * What an upstream task certainly means for a waiting run. `held` is a run that a pause keeps from starting. With
 * `unclear`, the rules allow several answers.
 */
export type Standing = 'succeeded' | 'in_progress' | 'held' | 'blocked' | 'missing' | 'unclear';

/** A manual run is only found among this many of the newest runs, because the ledger does not record it. */
const REMEMBERED_RUNS = 20;

export const isBad = ({ state }: UpstreamRun): boolean => state === 'failed' || state === 'missed';

/** Whether a success of any task that has had the key allows the run to start. `atMs` is the time of the decision. */
export const hasMatchingSuccess = (model: TaskModel, wait: Wait, key: string, atMs: number): boolean =>
  model.all
    .filter(({ keysUntilMs }) => (keysUntilMs.get(key) ?? 0) >= wait.run.dueAtMs - CONCURRENT_MS)
    .some((upstream) =>
      listRuns(upstream).some((one) => one.state === 'succeeded' && mayMatch(wait, upstream, one, atMs)),
    );

function mayMatch({ task, run }: Wait, upstream: ModelTask, candidate: ModelRun, atMs: number): boolean {
  const isExact = inheritsSchedule(task);
  const wantedMs = isExact ? run.dueAtMs : findNewestOccurrenceMs(upstream, run.dueAtMs);
  if (candidate.trigger === 'manual')
    return run.trigger !== 'backfill' && !candidate.hasOwnBody && candidate.dueAtMs >= wantedMs;
  if (candidate.dueAtMs <= run.dueAtMs)
    return candidate.dueAtMs === run.dueAtMs || (candidate.dueAtMs >= wantedMs && !hasUnusedDueTime(upstream, run));
  if (isExact || run.trigger === 'backfill') return false;
  // A later success counts, unless it is the one that the next due time of the dependent task will match.
  const nextOwnMs = nextDueMs(task.definition.schedule, run.dueAtMs);
  const epochs = upstream.epochs.filter(({ untilMs }) => untilMs >= atMs - 10 * CONCURRENT_MS);
  return epochs.some(({ schedule }) => nextDueMs(schedule, candidate.dueAtMs) <= nextOwnMs);
}

/** The newest due time at or before `atMs` that has a scheduled run or was skipped, or 0. */
function findNewestOccurrenceMs(task: ModelTask, atMs: number): number {
  const scheduled = listRuns(task).filter(({ trigger }) => trigger === 'schedule');
  const timesMs = [...task.skippedMs, ...scheduled.map(({ dueAtMs }) => dueAtMs)];
  return Math.max(0, ...timesMs.filter((dueAtMs) => dueAtMs <= atMs));
}

const hasUnusedDueTime = ({ nextAtMs, state }: ModelTask, { dueAtMs }: ModelRun): boolean =>
  state !== 'cancelled' && nextAtMs !== null && nextAtMs <= dueAtMs;

export function findStanding(model: TaskModel, wait: Wait, key: string, nowMs: number): Standing {
  const { task, run } = wait;
  if (run.recorded.some((one) => one.key === key && one.state === 'succeeded')) return 'succeeded';
  const upstream = model.holderOf(key);
  const mayBeSatisfied = (): boolean => hasMatchingSuccess(model, wait, key, nowMs);
  if (upstream === undefined) return mayBeSatisfied() ? 'unclear' : 'missing';

  const runs = listRuns(upstream);
  const isUnused = hasUnusedDueTime(upstream, run);
  const wantedMs = inheritsSchedule(task) || isUnused ? run.dueAtMs : findNewestOccurrenceMs(upstream, run.dueAtMs);
  const isManualStandIn = (one: ModelRun): boolean =>
    run.trigger === 'schedule' && one.trigger === 'manual' && !one.hasOwnBody && one.dueAtMs >= wantedMs;
  if (runs.slice(-REMEMBERED_RUNS).some((one) => one.state === 'succeeded' && isManualStandIn(one))) return 'succeeded';
  // After an edit, a backfill can ask for a time that was no occurrence when it passed.
  const isBackfilledLater = (one: ModelRun): boolean =>
    one.trigger === 'backfill' && wantedMs < one.dueAtMs && one.dueAtMs <= run.dueAtMs;
  if (runs.some(isBackfilledLater) || (run.trigger === 'backfill' && wantedMs < run.dueAtMs)) return 'unclear';

  const matching = runs.filter(({ trigger, dueAtMs }) => trigger !== 'manual' && dueAtMs === wantedMs);
  if (matching.some(({ state }) => state === 'succeeded')) return 'succeeded';
  if (mayBeSatisfied()) return 'unclear';
  const active = matching.find((one) => isOpen(one) && !(one.state === 'gated' && one.recorded.some(isBad)));
  if (active !== undefined) return classifyActiveRun(upstream, active);
  if (isUnused && upstream.state === 'scheduled') {
    const willRun = !inheritsSchedule(task) || nextDueMs(upstream.definition.schedule, wantedMs - 1) === wantedMs;
    return willRun ? 'in_progress' : 'unclear';
  }
  return runs.some((one) => isOpen(one) && (one.trigger === 'backfill' || isManualStandIn(one)))
    ? 'unclear'
    : 'blocked';
}

function classifyActiveRun({ state, pausedAtMs }: ModelTask, run: ModelRun): Standing {
  if (state !== 'paused')
    return run.state === 'gated' && run.recorded.some((one) => one.isPaused) ? 'held' : 'in_progress';
  // A run that was preclaimed for a time during the pause may be taken back.
  if (run.dueAtMs > pausedAtMs - CONCURRENT_MS) return 'unclear';
  return run.state === 'claimed' ? 'in_progress' : 'held';
}

export const listStandings = (model: TaskModel, wait: Wait, nowMs: number): readonly Standing[] =>
  (wait.task.definition.after ?? []).map((key) => findStanding(model, wait, key, nowMs));
