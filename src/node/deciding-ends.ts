import type { Clock } from '../clock.ts';
import type { RaftCore } from '../raft/core.ts';
import { featureLevelOf } from '../raft/membership.ts';
import type { EndedRun } from '../tasks/ending-unsent.ts';
import type { StateMeta } from '../tasks/entities.ts';
import type { LogDecision } from '../tasks/entry.ts';
import { OUTAGES_LEVEL, RUNS_LEVEL } from '../tasks/entry-version.ts';
import type { Execution } from '../tasks/execution.ts';
import type { NotificationFormat } from '../tasks/fields/choices.ts';
import { decideJob, type JobOutcome } from '../tasks/job.ts';
import { addNotifications } from '../tasks/notice.ts';
import { type AttemptOutcome, decideOutcome } from '../tasks/outcome.ts';
import { isLaterTaskId, nextTaskId, type Task, type TaskId, timeOfTaskId } from '../tasks/task.ts';
import type { TargetHealth } from './due/target-health.ts';

interface DecidingOptions {
  readonly core: RaftCore;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly random: () => number;
  readonly meta: () => StateMeta;
  readonly group: number;
  readonly onFailureUrl?: string | null;
  readonly onTargetUrl?: string | null;
  readonly noticeFormat?: NotificationFormat;
  readonly health: TargetHealth;
}

/**
 * Decides, as the leader, what follows from the result of an attempt. The decisions must be proposed at once, because
 * each new task id must be higher than all earlier ones.
 */
export type DecideEnd = (
  task: Task,
  execution: Execution,
  outcome: AttemptOutcome | JobOutcome,
) => readonly LogDecision[];

/** Adds the notice that a run has ended, if somebody wants to be told. */
export type WithNotices = (pair: LogDecision, task: Task, run: EndedRun) => LogDecision;

/** More ids than any leader has under way. */
const PASSED_OVER_MS = 1_000;

/**
 * Returns ids above the highest applied one and above those that are not applied yet, so that they stay unique if a
 * clock goes back. A new leader passes over some, because the one before may have promised them to tasks that were
 * never created. Whoever asks for those again would take another task for theirs (`submitting.ts`).
 */
export function createTaskIds({ meta, group }: Pick<DecidingOptions, 'meta' | 'group'>): (nowMs: number) => TaskId {
  let given = '0' as TaskId;
  return (nowMs) => {
    const { lastTaskId } = meta();
    given = isLaterTaskId(lastTaskId, given)
      ? nextTaskId(lastTaskId, Math.max(nowMs, timeOfTaskId(lastTaskId) + PASSED_OVER_MS), group)
      : nextTaskId(given, nowMs, group);
    return given;
  };
}

export function createWithNotices(
  { core, clock, onFailureUrl = null, noticeFormat = 'json' }: DecidingOptions,
  taskIdAt: (nowMs: number) => TaskId,
): WithNotices {
  return (pair, task, run) => {
    // Older members cannot read the events of a notice.
    if (featureLevelOf(core.configuration) < RUNS_LEVEL) return pair;
    const nowMs = clock.nowMs();
    const common = { url: onFailureUrl, format: noticeFormat };
    return addNotifications(pair, task, run, { nowMs, common, nextTaskId: () => taskIdAt(nowMs) });
  };
}

export function createDecideEnd(options: DecidingOptions, withNotices: WithNotices): DecideEnd {
  const { core, clock, random, health } = options;
  return (task, execution, outcome) => {
    const nowMs = clock.nowMs();
    const chance = random();
    // Until all members know of outages, runs have only their retries.
    const context =
      featureLevelOf(core.configuration) < OUTAGES_LEVEL
        ? { nowMs, random: chance }
        : { nowMs, random: chance, target: health.viewOf(task.definition) };
    const pairs =
      outcome.kind === 'job' || outcome.kind === 'silent'
        ? [decideJob(task, execution, outcome, context)]
        : decideOutcome(task, execution, outcome, context);
    return pairs.map((pair) => withNotices(pair, task, execution));
  };
}
