import type { RecordedOutage, StateMeta } from '../entities.ts';
import type { OutagesObserved, TargetsChanged, WaitingTold } from '../evolve/event.ts';
import { RECORDED_OUTAGES_MAX } from '../limits.ts';
import type { Task, TaskRecord } from '../task.ts';
import { isPathOfOrigin } from './outage.ts';

/** The outages recorded in the state, and the due times that a task missed during one. */

export const findRecordedOutage = ({ outages }: StateMeta, target: string): RecordedOutage | undefined =>
  outages?.find((one) => one.target === target);

/**
 * Applies target changes to the recorded outages. The list is sorted, and omitted if empty, so that equal states have
 * the same form and hash (invariant I4).
 */
export function applyTargetChanges(meta: StateMeta, { down, back, forsaken = [] }: TargetsChanged): StateMeta {
  const { outages = [], ...rest } = meta;
  const changed = new Set([...forsaken, ...[...down, ...back].map(({ target }) => target)]);
  const isPartOfDown = (target: string): boolean => down.some((origin) => isPathOfOrigin(target, origin.target));
  const after = [...outages.filter(({ target }) => !changed.has(target) && !isPartOfDown(target)), ...down]
    .slice(0, RECORDED_OUTAGES_MAX)
    .sort((one, other) => (one.target < other.target ? -1 : 1));
  return after.length === 0 ? rest : { ...rest, outages: after };
}

export function applyObservedOutages(meta: StateMeta, { outages }: OutagesObserved): StateMeta {
  const { observedOutages: _, ...rest } = meta;
  return outages.length === 0 ? rest : { ...rest, observedOutages: outages };
}

export const recordBacklogNotified = (meta: StateMeta, { target, urls }: WaitingTold): StateMeta => ({
  ...meta,
  outages: (meta.outages ?? []).map((one) =>
    one.target === target ? { ...one, waitingTold: [...(one.waitingTold ?? []), ...urls] } : one,
  ),
});

/** Returns the history record of the due times that the task missed during the outage that began at `awaySinceMs`. */
export const findOutageSkipRecord = (
  awaySinceMs: number | undefined,
  { records }: Pick<Task, 'records'>,
): TaskRecord | undefined =>
  awaySinceMs === undefined
    ? undefined
    : records.findLast(({ reason, atMs }) => reason === 'target_down' && atMs >= awaySinceMs);
