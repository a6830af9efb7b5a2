import { findCalendar } from '../../../schedule/calendars/calendars.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { EntityStore, StateMeta } from '../../../tasks/entities.ts';
import { encodeDeadlineRowKey, storeSuccessDeadline } from '../../../tasks/notifications/monitored-tasks.ts';
import { nextDeadlineWatch } from '../../../tasks/notifications/success-deadline.ts';
import type { StateKindName } from '../../../tasks/state-kinds.ts';
import type { Task } from '../../../tasks/task.ts';
import { createCalendarPlanner, schedulePlanner } from '../../scheduler/schedule-planner.ts';
import { iterateTasks, pauseTask, type SalvageResult, type TaskIdAndName } from './replay.ts';
import { markAllUnverified, type StateLoss } from './state-losses.ts';

/** Makes a rescued state safe to restore: nothing may run, or grant access, on the basis of lost settings. */

export interface BlockedTask extends TaskIdAndName {
  readonly missing: readonly { readonly type: 'calendar' | 'limit'; readonly name: string }[];
}

export interface Safeguards {
  readonly stateLosses: readonly StateLoss[];
  /** Tasks that are paused because a calendar or a limit of theirs is missing. */
  readonly blocked: readonly BlockedTask[];
  readonly rebuiltExpectations: number;
  /** Whether the rescue paused all scheduling, because an operator's pause may have been lost. */
  readonly hasPausedScheduling: boolean;
  /** The names of the unverified tokens. One changed bit can remove the scope of a token, so they are not saved. */
  readonly removedTokens: readonly string[];
}

export async function applySafeguards(projection: Projection, salvaged: SalvageResult): Promise<Safeguards> {
  const { entities } = projection;
  const found = await omitRebuiltTaskKeys(projection, salvaged.stateLosses);
  const stateLosses = salvaged.lostEntries.length === 0 ? found : markAllUnverified(found);
  if (stateLosses.length === 0)
    return { stateLosses, blocked: [], rebuiltExpectations: 0, hasPausedScheduling: false, removedTokens: [] };

  const blocked: BlockedTask[] = [];
  let rebuiltExpectations = 0;
  for await (const task of iterateTasks(projection)) {
    const { taskId, definition } = task;
    const missing = listMissingSettings(task, entities.meta(), stateLosses);
    if (task.finishedAtMs !== null || (missing.length === 0 && definition.expect === undefined)) continue;
    await projection.load([
      { kind: 'task', taskId },
      { kind: 'key', key: encodeDeadlineRowKey(taskId) },
    ]);
    const isRebuilt = rebuildExpectation(entities, task);
    if (isRebuilt) rebuiltExpectations += 1;
    if (missing.length > 0) blocked.push({ taskId, name: definition.name, missing });
    if (missing.length > 0 && task.state === 'scheduled') pauseTask(entities, task);
    else if (!isRebuilt) continue;
    projection.markApplied(projection.appliedIndex + 1);
    await projection.waitForCapacity();
  }

  const hasPausedScheduling = isAffected(stateLosses, 'schedulingPause');
  // Lost log entries alone cannot corrupt a token. They can hide a revocation, as the age of any backup can.
  const dropsTokens = found.some(({ kind, status }) => kind.name === 'tokens' && status === 'unverified');
  const { tokens, ...meta } = entities.meta();
  const lost = stateLosses.flatMap(({ kind, status, names }) =>
    kind.name === 'calendars' && status === 'lost' ? names : [],
  );
  entities.putMeta({
    ...meta,
    ...(lost.length > 0 && { lostCalendars: [...(meta.lostCalendars ?? []), ...lost] }),
    ...(tokens === undefined || dropsTokens ? {} : { tokens }),
    ...(hasPausedScheduling ? { schedulingPaused: true } : {}),
  });
  projection.markApplied(projection.appliedIndex + 1);
  await projection.flush();
  const removedTokens = dropsTokens ? Object.keys(tokens ?? {}) : [];
  return { stateLosses, blocked, rebuiltExpectations, hasPausedScheduling, removedTokens };
}

const isAffected = (losses: readonly StateLoss[], name: StateKindName): boolean =>
  losses.some(({ kind }) => kind.name === name);

/** The salvage rebuilds the key rows of existing tasks, so only the rows of purged tasks stay lost. */
async function omitRebuiltTaskKeys(projection: Projection, losses: readonly StateLoss[]): Promise<StateLoss[]> {
  const remaining: StateLoss[] = [];
  for (const loss of losses) {
    if (loss.kind.name !== 'finishedTasks' || loss.names.length === 0) {
      remaining.push(loss);
      continue;
    }
    const names: string[] = [];
    for (const name of loss.names) {
      const key = `${loss.kind.keyPrefix}${name}`;
      await projection.load([{ kind: 'key', key }]);
      if (projection.entities.key(key) === undefined) names.push(name);
    }
    if (names.length > 0) remaining.push({ ...loss, names });
  }
  return remaining;
}

/** An operator may remove a limit that tasks still name, so a missing setting counts only if its kind is affected. */
function listMissingSettings(
  { definition: { schedule, limit } }: Task,
  { calendars = {}, limits = {} }: StateMeta,
  losses: readonly StateLoss[],
): BlockedTask['missing'] {
  const mayBeLost = (kindName: StateKindName, name: string): boolean =>
    losses.some(({ kind, status, names }) => kind.name === kindName && (status !== 'lost' || names.includes(name)));
  const isCalendarMissing = (name: string): boolean =>
    findCalendar(name, calendars) === undefined
      ? isAffected(losses, 'calendars')
      : // A global calendar must not replace the lost calendar of a namespace.
        !Object.hasOwn(calendars, name) &&
        losses.some(({ kind, names }) => kind.name === 'calendars' && names.includes(name));
  const referenced = schedule.kind === 'once' ? [] : (schedule.within?.except?.calendars ?? []);
  const isLimitMissing = limit !== undefined && !Object.hasOwn(limits, limit) && mayBeLost('limits', limit);
  return [
    ...referenced.filter(isCalendarMissing).map((name) => ({ type: 'calendar', name }) as const),
    ...(isLimitMissing ? [{ type: 'limit', name: limit } as const] : []),
  ];
}

/** Recreates a missing success deadline from the task's open or next run. Returns whether it did. */
function rebuildExpectation(entities: EntityStore, task: Task): boolean {
  const { taskId, nextAtMs, lastScheduledAtMs, openRuns } = task;
  if (entities.key(encodeDeadlineRowKey(taskId)) !== undefined) return false;
  const { logTimeMs, calendars } = entities.meta();
  const dueAtMs = (openRuns.length > 0 ? lastScheduledAtMs : null) ?? nextAtMs;
  if (dueAtMs === null) return false;
  const planner = createCalendarPlanner(schedulePlanner, () => calendars);
  const watch = nextDeadlineWatch(task, Math.min(logTimeMs, dueAtMs - 1), planner);
  if (watch !== null) storeSuccessDeadline(entities, { type: 'SuccessExpected', taskId, watch });
  return watch !== null;
}
