import {
  CONCURRENT_MS,
  isOpen,
  listRuns,
  listRunsOfTime,
  listTimesIn,
  type ModelRun,
  type ModelTask,
} from './task-model.ts';

/** The rule for which run decides about a due time (U14), written a second time. */

/** Returns the waiting run of the backfill that has yet to start this nominal time. */
export const findPendingBackfillRun = (task: ModelTask, nominalMs: number): ModelRun | undefined =>
  listRuns(task).find(
    (run) =>
      run.trigger === 'backfill' &&
      isOpen(run) &&
      !run.hasAttempt &&
      (run.nominalMs === nominalMs || listTimesIn(task, run.left).includes(nominalMs)),
  );

/** Returns the runs of the time's highest repetition. A request that was taken back unsent does not count. */
export function listDecidingRuns(task: ModelTask, nominalMs: number): readonly ModelRun[] {
  const runs = listRunsOfTime(task, nominalMs).filter(({ ending }) => ending !== 'withdrawn');
  const highest = Math.max(...runs.map(({ repetition }) => repetition));
  return runs.filter(({ repetition }) => repetition === highest);
}

/** Returns when a repetition took the success back, or Infinity. That happens at the request, before its run exists. */
export function findTakenBackAtMs(task: ModelTask, { nominalMs, repetition }: ModelRun): number {
  const pending = findPendingBackfillRun(task, nominalMs);
  const later = [...listRunsOfTime(task, nominalMs), ...(pending?.backfill?.isAgain ? [pending] : [])].filter(
    (run) => run.repetition > repetition && run.ending !== 'withdrawn',
  );
  return Math.min(...later.map(({ backfill }) => backfill?.requestedAtMs ?? 0));
}

/** Whether a decision at `atMs` may still rest on the success. */
export const mayStand = (task: ModelTask, success: ModelRun, atMs: number): boolean =>
  findTakenBackAtMs(task, success) >= atMs - CONCURRENT_MS;

/** Whether the upstream run is older than a repetition of its time that was requested together with the waiting run. */
export function precedesRequest({ backfill }: Pick<ModelRun, 'backfill'>, upstream: ModelTask, run: ModelRun): boolean {
  const followed = backfill?.follows.get(upstream);
  return followed?.times.includes(run.nominalMs) === true && run.repetition < followed.firstRun;
}

/** A backfill follows the present schedule, so after an edit it can reach times that its request has not examined. */
export const hasChangedSince = ({ epochs }: ModelTask, atMs: number): boolean =>
  (epochs.at(-1)?.fromMs ?? 0) >= atMs - CONCURRENT_MS;
