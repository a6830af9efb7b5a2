/** A chain is a task and the unfinished tasks that run after it, directly or not. These rules order and select its steps. */

import type { SchedulePlanner } from '../occurrences/due-times.ts';
import { isLaterTaskId } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import { nextNominalMs } from './nominal-times.ts';
import { isInherited } from './upstream.ts';

/** A trial includes a step that is due in most of this many periods of the first task. A week covers weekday schedules. */
const PERIODS_SAMPLED = 7;

export interface ChainTask {
  readonly task: TaskSummary;
  /** The task is a job whose type or app is paused. */
  readonly isJobPaused: boolean;
}

export interface ChainStep extends ChainTask {
  /** The length of the longest path from the first step. */
  readonly depth: number;
}

export interface LeftOutStep {
  readonly task: TaskSummary;
  /** Completes a sentence that starts with the step. */
  readonly reason: string;
}

export interface StepSelection {
  /** The first step, and the later ones that a request covers. Upstream tasks come first. */
  readonly steps: readonly ChainStep[];
  readonly leftOut: readonly LeftOutStep[];
}

/** The last step of a chain needs no key. */
export const formatStepName = ({ definition, taskId }: TaskSummary): string => definition.key ?? taskId;

/** Sorts the tasks by depth, so that each comes after its upstream tasks, and then by age. */
export function orderSteps(tasks: readonly ChainTask[]): readonly ChainStep[] {
  const steps: ChainStep[] = [];
  let unplaced = tasks.toSorted((one, other) => (isLaterTaskId(one.task.taskId, other.task.taskId) ? 1 : -1));
  // Writes refuse cycles, but the tasks were not read at one instant.
  for (let depth = 0; unplaced.length > 0 && depth < tasks.length; depth += 1) {
    const keys = new Set(unplaced.map(({ task }) => task.definition.key));
    const mustWait = ({ task }: ChainTask): boolean => task.definition.after?.some((key) => keys.has(key)) === true;
    steps.push(...unplaced.filter((one) => !mustWait(one)).map((one) => ({ ...one, depth })));
    unplaced = unplaced.filter(mustWait);
  }
  return steps;
}

/** Returns null unless the step is paused. */
export function describePause({ task, isJobPaused }: ChainTask): string | null {
  if (task.state === 'paused') return 'is paused';
  return isJobPaused ? 'is a paused job' : null;
}

/** Leaves out each later step that is paused or for which `findReason` returns a reason, with all that follow it. */
export function selectSteps(
  ordered: readonly ChainStep[],
  findReason: (task: TaskSummary) => string | null = () => null,
): StepSelection {
  const steps = ordered.slice(0, 1);
  const leftOut: LeftOutStep[] = [];
  const leftOutKeys = new Set<string | undefined>();
  for (const step of ordered.slice(1)) {
    const { task } = step;
    const followed = task.definition.after?.find((key) => leftOutKeys.has(key));
    const reason = describePause(step) ?? (followed === undefined ? findReason(task) : `follows ${followed}`);
    if (reason === null) {
      steps.push(step);
    } else {
      leftOut.push({ task, reason });
      leftOutKeys.add(task.definition.key);
    }
  }
  return { steps, leftOut };
}

/** Whether the step is not due in most periods of the first task, like monthly invoices after a daily import. */
export function isRareStep(step: TaskSummary, first: TaskSummary, nowMs: number, planner: SchedulePlanner): boolean {
  if (isInherited(step.definition.schedule)) return false;
  let balance = 0;
  let fromMs = nextNominalMs(first, nowMs, planner);
  for (let period = 0; period < PERIODS_SAMPLED && fromMs < Infinity; period += 1) {
    const toMs = nextNominalMs(first, fromMs, planner);
    balance += nextNominalMs(step, fromMs - 1, planner) < toMs ? 1 : -1;
    fromMs = toMs;
  }
  return balance < 0;
}
