import type { Execution } from '../execution.ts';
import { nextPollAtMs } from '../occurrences/due-times.ts';
import { getCurrentRun } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import { getJobType, isOneTimeJob } from './job-type.ts';

/** The state of a job as applications see it. The task alone is `scheduled` until it is `completed`. */
export const JOB_STATES = [
  'scheduled',
  'queued',
  'running',
  'retrying',
  'paused',
  'succeeded',
  'failed',
  'cancelled',
] as const;
export type JobState = (typeof JOB_STATES)[number];

/** The run that stands for a job: the open or pending one, else the last. */
export const selectJobRun = (task: TaskSummary): number =>
  task.openRuns.at(-1) ?? (task.finishedAtMs === null ? getCurrentRun(task) : Math.max(task.runCount, 1));

/** The first run that can have the result of a job's newest payload. A schedule always has a later run. */
export const selectResultRun = (task: TaskSummary): number =>
  isOneTimeJob(task) && task.finishedAtMs === null ? getCurrentRun(task) : selectJobRun(task);

/** Returns the state of one run of a job. Null if the task is no job, has no such run, or has lost its outcome. */
export function deriveJobState(
  task: TaskSummary,
  run: number,
  execution: Execution | undefined,
  nowMs: number,
): JobState | null {
  if (getJobType(task.definition) === null) return null;
  if (execution === undefined) return deriveWithoutRun(task, run, nowMs);
  switch (execution.state) {
    case 'held':
    case 'attempting':
    case 'running':
      return 'running';
    case 'waiting': {
      if (task.state === 'paused') return 'paused';
      const last = execution.attempts.findLast(({ result, deferred }) => result !== 'withheld' || deferred);
      return last?.result === 'failed' ? 'retrying' : deriveFromDueTime(execution.nextAttemptAtMs, nowMs);
    }
    case 'skipped':
    case 'unknown':
      return 'failed';
    default:
      return execution.state;
  }
}

const deriveFromDueTime = (dueAtMs: number | null, nowMs: number): JobState =>
  dueAtMs !== null && dueAtMs <= nowMs ? 'queued' : 'scheduled';

function deriveWithoutRun(task: TaskSummary, run: number, nowMs: number): JobState | null {
  if (run > task.runCount + 1) return null;
  // Only the deletion of a dead letter leaves `prunedThroughRun` behind. Any other deleted run may have succeeded.
  if (run <= task.runCount) return task.prunedThroughRun < run ? 'failed' : null;
  if (task.state === 'cancelled') return 'cancelled';
  // The job never started: it was skipped, or it was a follow-up (follow-up.ts).
  if (task.state === 'completed')
    return task.records.some(({ type }) => type === 'DueTimesSkipped') ? 'failed' : 'cancelled';
  if (task.nextAtMs === null && task.runCount > 0) return null;
  return task.state === 'paused' ? 'paused' : deriveFromDueTime(nextPollAtMs(task), nowMs);
}
