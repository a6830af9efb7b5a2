import type { UpstreamRun } from '../../../../src/tasks/execution.ts';
import type { Occurrence } from '../../../../src/tasks/task.ts';
import { findPendingBackfillRun, findTakenBackAtMs, mayStand, precedesRequest } from './live-runs.ts';
import { isDueMoreOften, movedMsOf, nextOccurrence } from './schedule-times.ts';
import {
  CONCURRENT_MS,
  findNextOccurrence,
  inheritsSchedule,
  isOpen,
  listGatedRuns,
  listRuns,
  listScheduledRuns,
  type ModelRun,
  type ModelTask,
  type TaskModel,
} from './task-model.ts';

/** The rules for which run of an upstream task matches a waiting run, written a second time. */

export interface Wait {
  readonly task: ModelTask;
  readonly run: Pick<ModelRun, 'trigger' | 'nominalMs' | 'dueAtMs' | 'recorded'> &
    Partial<Pick<ModelRun, 'chain' | 'peers' | 'backfill'>>;
}

/** A waiting run and one of its upstream tasks, whose occurrences count up to `throughMs`. */
interface Link extends Wait {
  readonly upstream: ModelTask;
  readonly throughMs: number;
}

/**
 * What an upstream task certainly means for a waiting run. `held` is a run that a pause keeps from starting. With
 * `unclear`, the rules allow several answers.
 */
export type Standing = 'succeeded' | 'in_progress' | 'held' | 'blocked' | 'missing' | 'unclear';

/** A manual run is only found among this many of the newest runs, because the ledger does not record it. */
const REMEMBERED_RUNS = 20;
/** A missing key fails a run only after this time, in which nothing is decided about the waiting runs of its task. */
export const MISSING_KEY_GRACE_MS = 10_000;

export const isBad = ({ state }: UpstreamRun): boolean => state === 'failed' || state === 'missed';

/** A trial has no due time, so it matches a task outside its chain as if it had a schedule of its own. */
const needsSameTime = ({ task, run }: Wait): boolean => inheritsSchedule(task) && run.chain !== 'trial';

/** The run of a trial stands in only for another trial (U11). */
const isStandInFor = ({ run }: Wait, manual: ModelRun): boolean =>
  run.trigger !== 'backfill' && !manual.hasOwnBody && (manual.chain !== 'trial' || run.chain === 'trial');

/** Returns one link, or two if the rules leave open whether the moved time of the run counts. */
function listLinks(wait: Wait, upstream: ModelTask): readonly Link[] {
  const { task, run } = wait;
  const movedMs = movedMsOf(run);
  const toLink = (throughMs: number): Link => ({ ...wait, upstream, throughMs });
  if (inheritsSchedule(task) || movedMs === run.nominalMs) return [toLink(run.nominalMs)];
  // An edit can change the schedules under a waiting run.
  const isEdited = [task, upstream].some(({ epochs }) => (epochs.at(-1)?.fromMs ?? 0) > run.dueAtMs - CONCURRENT_MS);
  const isMoreFrequent = isDueMoreOften(upstream.schedule, task.schedule, run.nominalMs);
  if (isEdited || run.trigger === 'backfill' || isMoreFrequent === null) return [run.nominalMs, movedMs].map(toLink);
  return [toLink(isMoreFrequent ? movedMs : run.nominalMs)];
}

/** For a task with its own schedule, an upstream occurrence also counts if a move has brought it forward. */
const counts = (link: Link, occurrence: Occurrence): boolean =>
  occurrence.nominalMs <= link.throughMs || (!needsSameTime(link) && movedMsOf(occurrence) <= link.throughMs);

/** The nominal time of the newest occurrence that counts, and that has a scheduled run or was skipped. Otherwise 0. */
function findNewestOccurrenceMs(link: Link): number {
  const occurrences = [...link.upstream.skipped, ...listScheduledRuns(link.upstream)];
  return Math.max(0, ...occurrences.filter((one) => counts(link, one)).map(({ nominalMs }) => nominalMs));
}

function hasUnusedDueTime(link: Link): boolean {
  const next = findNextOccurrence(link.upstream);
  return link.upstream.state !== 'cancelled' && next !== undefined && counts(link, next);
}

/** A manual run stands in for an occurrence from its nominal time on, or from its due time if that is earlier. */
function findStandInSinceMs({ run, upstream }: Link, wantedMs: number): number {
  const own = listRuns(upstream).filter(({ trigger, nominalMs }) => trigger !== 'manual' && nominalMs === wantedMs);
  return Math.min(wantedMs, run.dueAtMs, ...own.map(({ dueAtMs }) => dueAtMs));
}

/** Whether a success of any task that has had the key allows the run to start. `atMs` is the time of the decision. */
export const hasMatchingSuccess = (model: TaskModel, wait: Wait, key: string, atMs: number): boolean =>
  model.all
    .filter(({ keysUntilMs }) => (keysUntilMs.get(key) ?? 0) >= wait.run.dueAtMs - CONCURRENT_MS)
    .flatMap((upstream) => listLinks(wait, upstream))
    .some((link) => mayBeSatisfiedBy(link, atMs));

function mayBeSatisfiedBy(link: Link, atMs: number): boolean {
  const { task, run, upstream, throughMs } = link;
  const peer = run.peers?.get(upstream);
  if (peer !== undefined) return peer.state === 'succeeded';
  const wantedMs = needsSameTime(link) ? throughMs : findNewestOccurrenceMs(link);
  // The check may have been decided before the upstream task regained that time.
  const isUnused = hasUnusedDueTime(link) && (upstream.regainedAtMs ?? 0) < atMs - CONCURRENT_MS;
  return listRuns(upstream).some((one) => {
    if (one.state !== 'succeeded') return false;
    if (one.trigger === 'manual') return isStandInFor(link, one) && one.dueAtMs >= findStandInSinceMs(link, wantedMs);
    if (counts(link, one)) {
      const isMatch = one.nominalMs >= wantedMs && (one.nominalMs === throughMs || !isUnused);
      return isMatch && mayStand(upstream, one, atMs) && !precedesRequest(run, upstream, one);
    }
    return !inheritsSchedule(task) && run.trigger !== 'backfill' && mayStandIn(link, one, atMs);
  });
}

/** A later success counts, unless it is the one that the next due time of the dependent task will match. */
function mayStandIn({ task, run, upstream }: Link, later: ModelRun, atMs: number): boolean {
  const isLast = task.nextAtMs === null && !listScheduledRuns(task).some(({ dueAtMs }) => dueAtMs > run.dueAtMs);
  const nextOwnMs = isLast ? Number.POSITIVE_INFINITY : nextOccurrence(task.schedule, run.nominalMs).nominalMs;
  const epochs = upstream.epochs.filter(({ untilMs }) => untilMs >= atMs - 10 * CONCURRENT_MS);
  return epochs.some(({ schedule }) => nextOccurrence(schedule, later.nominalMs).nominalMs <= nextOwnMs);
}

export function findStanding(model: TaskModel, wait: Wait, key: string, nowMs: number): Standing {
  if (wait.run.recorded.some((one) => one.key === key && one.state === 'succeeded')) return 'succeeded';
  const mayBeSatisfied = (): boolean => hasMatchingSuccess(model, wait, key, nowMs);
  const upstream = model.holderOf(key) ?? model.completedHolderOf(key);
  if (upstream === undefined) return mayBeSatisfied() ? 'unclear' : 'missing';
  if (wait.run.chain === 'trial') return findTrialStanding(model, wait, upstream);
  const [first = 'unclear', other = first] = listLinks(wait, upstream).map((link) => {
    const standing = findLinkStanding(model, link, mayBeSatisfied);
    return upstream.state === 'completed' ? applyCompletion(link, standing) : standing;
  });
  return first === other ? first : 'unclear';
}

/** Which run of a task outside the chain is the latest depends on when the leader has looked. */
function findTrialStanding(model: TaskModel, { run }: Wait, upstream: ModelTask): Standing {
  const peer = run.peers?.get(upstream);
  if (peer === undefined || peer.isPruned || upstream.state === 'completed') return 'unclear';
  if (peer.state === 'succeeded') return 'succeeded';
  if (!isOpen(peer)) return 'blocked';
  const isPaused = upstream.state === 'paused' || model.isJobPaused(upstream);
  return isPaused && peer.state !== 'claimed' ? 'held' : 'in_progress';
}

/** The last run of a completed task counts for one more due time, and a failure can still be repaired. */
function applyCompletion({ task, run, upstream }: Link, standing: Standing): Standing {
  const last = listScheduledRuns(upstream).at(-1);
  const isFresh = last !== undefined && nextOccurrence(task.schedule, last.nominalMs - 1).nominalMs >= run.nominalMs;
  if (standing === 'succeeded' && isFresh) return standing;
  const hasFailed = (one: ModelRun): boolean => [one, ...one.recorded].some(({ state }) => state === 'failed');
  return standing === 'blocked' && !listRuns(upstream).some(hasFailed) ? 'missing' : 'unclear';
}

function findLinkStanding(model: TaskModel, link: Link, mayBeSatisfied: () => boolean): Standing {
  const { task, run, upstream, throughMs } = link;
  const runs = listRuns(upstream);
  const isUnused = hasUnusedDueTime(link);
  const wantedMs = inheritsSchedule(task) || isUnused ? throughMs : findNewestOccurrenceMs(link);
  const sinceMs = findStandInSinceMs(link, wantedMs);
  const isManualStandIn = (one: ModelRun): boolean =>
    one.trigger === 'manual' && isStandInFor(link, one) && one.dueAtMs >= sinceMs;
  if (runs.slice(-REMEMBERED_RUNS).some((one) => one.state === 'succeeded' && !one.isPruned && isManualStandIn(one)))
    return 'succeeded';
  // After an edit, a backfill can ask for a time that was no occurrence when it passed.
  const isBackfilledLater = (one: ModelRun): boolean =>
    one.trigger === 'backfill' && wantedMs < one.nominalMs && counts(link, one);
  if (runs.some(isBackfilledLater) || (run.trigger === 'backfill' && wantedMs < throughMs)) return 'unclear';

  const matching = runs.filter(({ trigger, nominalMs }) => trigger !== 'manual' && nominalMs === wantedMs);
  const stands = (one: ModelRun): boolean =>
    findTakenBackAtMs(upstream, one) === Infinity && !precedesRequest(run, upstream, one);
  // A repetition holds every time between its first and its last, also one that it has omitted as open.
  const isSpanned = runs.some(
    (one) => isOpen(one) && one.backfill?.isAgain && one.nominalMs < wantedMs && one.left.length > 0,
  );
  if (matching.some((one) => one.state === 'succeeded' && stands(one))) return isSpanned ? 'unclear' : 'succeeded';
  if (mayBeSatisfied()) return 'unclear';
  const active = matching.find((one) => isOpen(one) && !(one.state === 'gated' && one.recorded.some(isBad)));
  if (active !== undefined) return classifyActiveRun(model, upstream, active);
  const isQueued = !matching.some(isOpen) && findPendingBackfillRun(upstream, wantedMs) !== undefined;
  if (isQueued && upstream.state === 'scheduled' && !model.isJobPaused(upstream)) return 'in_progress';
  // A blocked run still shows its old cause when the repair of its blocker starts, so a repair waits for it.
  if (run.chain === 'repair' && matching.some(isOpen)) return 'unclear';
  if (isUnused && upstream.state === 'scheduled') {
    const willRun = !inheritsSchedule(task) || nextOccurrence(upstream.schedule, wantedMs - 1).nominalMs === wantedMs;
    if (!willRun) return 'unclear';
    return model.isJobPaused(upstream) ? 'held' : 'in_progress';
  }
  return runs.some((one) => isOpen(one) && (one.trigger === 'backfill' || isManualStandIn(one)))
    ? 'unclear'
    : 'blocked';
}

function classifyActiveRun(model: TaskModel, upstream: ModelTask, run: ModelRun): Standing {
  if (upstream.state !== 'paused' && !model.isJobPaused(upstream))
    return run.state === 'gated' && run.recorded.some((one) => one.isPaused ?? one.isBlocked) ? 'held' : 'in_progress';
  // A run that was preclaimed for a time during the pause may be taken back.
  if (upstream.state === 'paused' && run.dueAtMs > upstream.pausedAtMs - CONCURRENT_MS) return 'unclear';
  return run.state === 'claimed' ? 'in_progress' : 'held';
}

export const listStandings = (model: TaskModel, wait: Wait, nowMs: number): readonly Standing[] =>
  (wait.task.definition.after ?? []).map((key) => findStanding(model, wait, key, nowMs));

export const mayBeBlocked = (standings: readonly Standing[]): boolean =>
  standings.some((one) => one !== 'succeeded' && one !== 'in_progress' && one !== 'held');

/** Returns how long the leader may leave the waiting runs of the task alone, because a key may be missing. */
export function findGraceMs(model: TaskModel, task: ModelTask, nowMs: number): number {
  const keys = (task.definition.after ?? []).filter((key) => model.holderOf(key) === undefined);
  const isMissing = (key: string): boolean =>
    listGatedRuns(task).some((run) => findStanding(model, { task, run }, key, nowMs) !== 'succeeded');
  return keys.some(isMissing) ? MISSING_KEY_GRACE_MS : 0;
}
