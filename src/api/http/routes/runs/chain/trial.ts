import type { Idempotency, RunTask } from '../../../../../tasks/decide/command.ts';
import type { TaskId } from '../../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../../tasks/task-summary.ts';
import { isRareStep, type StepSelection, selectSteps } from '../../../../../tasks/upstream/chain-steps.ts';
import { checkTrialStep } from '../../../../../tasks/upstream/decide-chain.ts';
import { findTaskByName } from '../../../requests/task-lookup.ts';
import { type ApiError, apiError, refusalToApiError, unavailableError } from '../../../responses/api-error.ts';
import type { ApiContext } from '../../../route.ts';
import { describeLeftOut, readRequestedSteps, STALE } from './selection.ts';

/** A trial is a manual run with `chain`. It stands for an ordinary night, so it leaves out the rare steps. */

export interface TrialPlan {
  readonly chain: readonly RunTask[];
  readonly warnings: readonly string[];
}

/** The leader checks whether a step is busy, after it has replayed a repeated request. */
export async function planTrial(
  first: TaskSummary,
  idempotency: Idempotency | null,
  context: ApiContext,
): Promise<TrialPlan | ApiError> {
  const selection = await selectTrialSteps(first, context);
  if (!('failed' in selection)) {
    const later = selection.steps.slice(1);
    const chain = later.map(({ task }): RunTask => ({ type: 'RunTask', taskId: task.taskId, version: null }));
    return { chain, warnings: describeLeftOut(selection.leftOut) };
  }
  if (idempotency === null) return selection;
  // The leader replays a known key, although the chain could not start again now.
  const known = await context.node.read('taskOfIdempotencyKey', idempotency.key, STALE);
  if (!known.ok) return unavailableError(known.reason, known.retryAfterMs);
  return known.value?.taskId === first.taskId ? { chain: [], warnings: [] } : selection;
}

/** Returns the steps that a trial would start, or the refusal that it would get. */
export async function previewTrial(first: TaskSummary, context: ApiContext): Promise<StepSelection | ApiError> {
  const selection = await selectTrialSteps(first, context);
  if ('failed' in selection) return selection;
  for (const step of selection.steps) {
    const task = await findTaskByName(step.task.taskId, context.node, 'stale');
    if ('failed' in task) return task;
    const refusal = checkTrialStep(task);
    if (refusal !== null) return refusalToApiError(refusal);
  }
  return selection;
}

async function selectTrialSteps(first: TaskSummary, { node, clock }: ApiContext): Promise<StepSelection | ApiError> {
  const steps = await readRequestedSteps(first, node, 'trial');
  if ('failed' in steps) return steps;
  const forecast = await node.read('trialForecast', { taskIds: steps.map(({ task }) => task.taskId) }, STALE);
  if (!forecast.ok) return unavailableError(forecast.reason, forecast.retryAfterMs);
  const blockers = await describeBlockers(forecast.value, first, node);

  const firstBlocker = blockers.get(first.taskId);
  if (firstBlocker !== undefined) {
    const cause = `the task runs after ${firstBlocker}`;
    // A trial from the upstream task would be refused too, because of the waiting run.
    return selectSteps(steps).steps.some(({ task }) => task.awaitingRuns !== undefined)
      ? apiError('chain_busy', `${cause}, and a step has a waiting run: repair the chain instead`)
      : apiError('chain_blocked', `${cause}: start the chain there`);
  }
  const nowMs = clock.nowMs();
  return selectSteps(steps, (task) => {
    if (isRareStep(task, first, nowMs, node.planner)) return 'is not due in most periods of the first task';
    const blocker = blockers.get(task.taskId);
    return blocker === undefined ? null : `needs ${blocker}`;
  });
}

/** Names the task outside the chain that blocks each step, with the cause. */
async function describeBlockers(
  blockingKeys: ReadonlyMap<TaskId, string | null>,
  { definition: { namespace } }: TaskSummary,
  node: ApiContext['node'],
): Promise<ReadonlyMap<TaskId, string>> {
  const blockers = new Map<TaskId, string>();
  for (const [taskId, key] of blockingKeys) {
    if (key === null) continue;
    const read = await node.read('taskSummary', { key, ...(namespace !== undefined && { namespace }) }, STALE);
    const hasVariables = read.ok && read.value?.definition.variables !== undefined;
    const cause = hasVariables
      ? 'which has variables, and no run for the time of this trial'
      : 'whose latest run has not succeeded';
    blockers.set(taskId, `${key}, ${cause}`);
  }
  return blockers;
}
