import { isInScope } from '../access/access-scope.ts';
import { matchesTarget } from '../callbacks/target-filter.ts';
import type { AccessScope } from '../decide/command.ts';
import type { Execution, ExecutionState } from '../execution.ts';
import { isFailedAttempt } from '../health/failing-run.ts';
import { matchesNameFilter, type NameFilter } from '../jobs/name-filter.ts';
import { matchesTagFilter, NOTIFICATION_TAG } from '../notifications/notification-tag.ts';
import type { TaskId } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import { matchesFailureReason, type ReasonFilter } from './failure-reason.ts';
import { isVisibleToClients } from './preclaim.ts';

/** The filter of the list of all executions. The state file and the overlay use the same predicates. */

export interface ExecutionFilter extends NameFilter, ReasonFilter {
  readonly states?: readonly ExecutionState[] | undefined;
  readonly taskId?: TaskId | undefined;
  /** The range of due times. `toMs` is exclusive. */
  readonly fromMs?: number | undefined;
  readonly toMs?: number | undefined;
  readonly tag?: string | undefined;
  /** The origin, the route or a path prefix of the task's current callback. */
  readonly target?: string | undefined;
  readonly namespace?: string | undefined;
  readonly excludesNotifications?: boolean | undefined;
  /** The access scope of the caller, which applies in addition to the other fields. */
  readonly scope?: AccessScope | undefined;
}

export const isInDueRange = (scheduledAtMs: number, { fromMs, toMs }: ExecutionFilter): boolean =>
  (fromMs === undefined || scheduledAtMs >= fromMs) && (toMs === undefined || scheduledAtMs < toMs);

/** Applies the fields of the filter that depend only on the execution. */
export const matchesExecution = (execution: Execution, filter: ExecutionFilter, nowMs: number): boolean =>
  (filter.taskId === undefined || execution.taskId === filter.taskId) &&
  (filter.states === undefined || filter.states.includes(execution.state)) &&
  isInDueRange(execution.scheduledAtMs, filter) &&
  matchesLastFailure(execution, filter) &&
  isVisibleToClients(execution, nowMs);

function matchesLastFailure({ attempts }: Execution, filter: ReasonFilter): boolean {
  if ((filter.reason ?? filter.error_type) === undefined) return true;
  const attempt = attempts.findLast(isFailedAttempt);
  return attempt !== undefined && matchesFailureReason(filter, attempt);
}

/** Applies the fields of the filter that depend on the task of an execution. */
export function matchesExecutionTask(task: Pick<TaskSummary, 'definition'>, filter: ExecutionFilter): boolean {
  const { definition } = task;
  const { tag, target, namespace, excludesNotifications, scope } = filter;
  return (
    (scope === undefined || isInScope(task, scope)) &&
    (namespace === undefined || definition.namespace === namespace) &&
    (tag === undefined || matchesTagFilter(tag, definition.tags)) &&
    !(excludesNotifications === true && definition.tags.includes(NOTIFICATION_TAG)) &&
    matchesNameFilter(definition, filter) &&
    (target === undefined || matchesTarget(target, definition))
  );
}

export function dependsOnTask(filter: ExecutionFilter): boolean {
  const { tag, app, job, name, target, namespace, excludesNotifications, scope } = filter;
  return (tag ?? app ?? job ?? name ?? target ?? namespace ?? scope) !== undefined || excludesNotifications === true;
}
