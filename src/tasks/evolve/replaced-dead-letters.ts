/**
 * A backfill replaces the dead letters of its due times (U13). It holds each of them, so that no retry sends the time
 * too, until the new run starts. If that run is taken back instead, the dead letter can be retried again.
 */

import { type EntityStore, requireRun } from '../entities.ts';
import { type Execution, nominalMsOf } from '../execution.ts';
import { transitionExecution } from '../lifecycle.ts';
import type { Task } from '../task.ts';

export function holdDeadLetters(state: EntityStore, task: Task, runs: readonly number[]): Task {
  const added = runs.map((run) => [run, nominalMsOf(requireRun(state, task.taskId, run))] as const);
  return added.length === 0 ? task : { ...task, heldRuns: [...(task.heldRuns ?? []), ...added] };
}

/** Lets go of the dead letters of a backfill run's time when it ends, and of all when no backfill is left. */
export function releaseDeadLetters(task: Task, ended: Execution): Task {
  if (task.heldRuns === undefined) return task;
  const { heldRuns, ...rest } = task;
  const others = heldRuns.filter(([, nominalMs]) => nominalMs !== nominalMsOf(ended));
  return others.length === 0 || task.backfills === undefined ? rest : { ...rest, heldRuns: others };
}

/** The runs become history, with their errors. One that is held may have been discarded since. */
export function replaceDeadLetters(state: EntityStore, task: Task, runs: readonly number[]): Task {
  for (const run of runs) {
    const dead = state.execution(task.taskId, run);
    if (dead?.state !== 'failed') continue;
    state.putExecution({
      ...dead,
      state: transitionExecution(dead.state, 'REPAIR'),
      countsAs: 'failed',
      isRepaired: true,
    });
  }
  // Retention has passed over the dead letters.
  return { ...task, prunedThroughRun: Math.min(task.prunedThroughRun, ...runs.map((run) => run - 1)) };
}
