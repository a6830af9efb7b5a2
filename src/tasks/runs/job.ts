import { unreachable } from '../../lib/base/invariant.ts';
import type { JobAwaited } from '../evolve/event.ts';
import { type Attempt, type Execution, getLeaseMs, hasOpenAttempt, type JobProgress } from '../execution.ts';
import { DEFAULT_JOB_DEADLINE_MS, JOB_REPORT_GRACE_MS, PROGRESS_INTERVAL_MAX_MS } from '../limits.ts';
import type { LogDecision, Precondition } from '../log/entry.ts';
import { decideRetry, type OutcomeContext } from '../retries/retry-policy.ts';
import type { Task, TaskDefinition } from '../task.ts';
import type { DefinitionSummary, TaskSummary } from '../task-summary.ts';
import { decideLostAttempt } from './lost-attempts.ts';
import { endAttemptOfRun } from './replaced-runs.ts';

/**
 * Asynchronous jobs: the target accepts a run and reports its result later. No node is involved while the target works,
 * so the run survives the loss of any node, and is only sent again if the target misses its report deadline.
 */
export interface JobReport extends Omit<JobProgress, 'atMs'> {
  readonly kind: 'job';
  readonly status: 'running' | 'succeeded' | 'failed';
}

export type JobOutcome =
  | JobReport
  /**
   * The target did not report in time. `isHandedOut` is set if a worker's first lease has expired, and
   * `isOverdue` then says whether the deadline ended it: the timer does not follow corrections of the wall clock.
   */
  | { readonly kind: 'silent'; readonly isHandedOut?: true; readonly isOverdue?: boolean };

export const JOB_ERRORS = { failed: 'job_failed', silent: 'job_silent' } as const;

export const getJobDeadlineMs = ({ deadlineMs = DEFAULT_JOB_DEADLINE_MS }: DefinitionSummary): number => deadlineMs;

/** When the attempt of a worker ends, however often its lease is renewed. An unrecorded start counts as `startedByMs`. */
export const attemptDeadlineAtMs = (
  { definition }: TaskSummary,
  { startedAtMs }: Attempt,
  startedByMs: number,
): number => (startedAtMs ?? startedByMs) + getJobDeadlineMs(definition);

/** How long the target of this attempt may be silent. */
const silenceMsOf = (definition: TaskDefinition, attempt: Attempt | undefined): number =>
  attempt?.isPolled === true && definition.completion === undefined
    ? getLeaseMs(attempt)
    : getJobDeadlineMs(definition);

/** Decides the consequence of a job report, or of a missed report deadline. */
export function decideJobOutcome(
  task: Task,
  execution: Execution,
  outcome: JobOutcome,
  context: OutcomeContext,
): LogDecision {
  const { nowMs } = context;
  const { taskId, run, state } = execution;
  const lastAttempt = execution.attempts.at(-1);
  const attempt = lastAttempt?.number ?? 0;
  const attemptRef = { taskId, run, attempt };
  const times = { startedAtMs: lastAttempt?.startedAtMs ?? lastAttempt?.claimedAtMs ?? nowMs, endedAtMs: nowMs };
  const isOpen = outcome.kind === 'silent' ? requireExpiredJob(execution) : requireOpenJob(execution);
  const toDecision = (event: LogDecision['events'][number]): LogDecision => ({
    ...endAttemptOfRun(task, execution, isOpen, event, context),
    by: 'job',
  });
  if (outcome.kind === 'silent') {
    const isLeased = lastAttempt?.isPolled === true && lastAttempt.status === null;
    const isOverdue = isLeased && (outcome.isOverdue ?? nowMs >= attemptDeadlineAtMs(task, lastAttempt, nowMs));
    const error = isOverdue ? 'total_timeout' : JOB_ERRORS.silent;
    if (task.definition.delivery === 'at_most_once')
      return toDecision({ type: 'ExecutionDoubted', ...attemptRef, error });
    const excerpt = isOverdue
      ? `the job exceeded its deadline of ${Math.round(getJobDeadlineMs(task.definition) / 1_000)} s`
      : `no ${isLeased ? 'heartbeat' : 'report'} for ${Math.round((isLeased ? getLeaseMs(lastAttempt) : getJobDeadlineMs(task.definition)) / 1_000)} s`;
    const measured = { ...attemptRef, ...times, status: null, error, excerpt };
    // The node was lost with the claim, and no worker has shown up with it, so the job may never have started.
    if (isLeased && outcome.isHandedOut !== true && lastAttempt.startedAtMs === null && lastAttempt.word === undefined)
      return toDecision(decideLostAttempt(task, execution, context));
    return toDecision(decideRetry(task, execution, measured, context));
  }
  const { status, progress, message } = outcome;
  switch (status) {
    case 'running':
      return toDecision(createJobAwaited(task, execution, nowMs, { word: { progress, message } }));
    case 'succeeded': {
      // The target may report its result before its HTTP response has been read.
      const responseStatus = state === 'running' ? (lastAttempt?.status ?? null) : null;
      return toDecision({
        type: 'ExecutionSucceeded',
        ...attemptRef,
        ...times,
        status: responseStatus,
        error: null,
        excerpt: message,
      });
    }
    case 'failed': {
      const measured = { ...attemptRef, ...times, status: null, error: JOB_ERRORS.failed, excerpt: message };
      if (task.definition.delivery === 'at_most_once') return toDecision({ type: 'ExecutionFailed', ...measured });
      return toDecision(decideRetry(task, execution, measured, context));
    }
    default:
      return unreachable(status);
  }
}

/** Creates the event for a job that is still running, which restarts its report deadline. */
export function createJobAwaited(
  task: Task,
  { taskId, run, attempts }: Execution,
  nowMs: number,
  details: Pick<JobAwaited, 'accepted' | 'word'>,
): JobAwaited {
  const attempt = attempts.at(-1);
  const isLeased = attempt?.isPolled === true && task.definition.completion === undefined;
  const silentAtMs = Math.min(
    nowMs + silenceMsOf(task.definition, attempt),
    isLeased ? attemptDeadlineAtMs(task, attempt, nowMs) : Infinity,
  );
  return { type: 'JobAwaited', taskId, run, attempt: attempt?.number ?? 0, silentAtMs, ...details };
}

export function requireOpenJob({ taskId, run, state, attempts }: Execution): Precondition {
  const type = state === 'running' ? 'job-open' : 'attempt-open';
  return { type, taskId, run, attempt: attempts.at(-1)?.number ?? 0 };
}

/** A renewal that is still being committed when the lease ends takes precedence over the expiry. */
function requireExpiredJob(execution: Execution): Precondition {
  const open = requireOpenJob(execution);
  const { attempts, nextAttemptAtMs: silentAtMs } = execution;
  return open.type === 'job-open' && attempts.at(-1)?.isPolled && silentAtMs !== null ? { ...open, silentAtMs } : open;
}

/**
 * Extends the deadline of an overdue job, because it could not report while there was no leader. Returns null if the
 * grace period is over.
 */
export function decideDeadlineExtension(
  task: Task,
  execution: Execution,
  schedulingSinceMs: number,
  nowMs: number,
): LogDecision | null {
  const silentAtMs =
    schedulingSinceMs + Math.min(silenceMsOf(task.definition, execution.attempts.at(-1)), JOB_REPORT_GRACE_MS);
  // A manually advanced clock, as in an application's tests, stops at each deadline. That is not a period without a
  // leader.
  const isManualClock = execution.nextAttemptAtMs === schedulingSinceMs;
  if (silentAtMs <= nowMs || isManualClock) return null;
  const event = { ...createJobAwaited(task, execution, nowMs, {}), silentAtMs };
  return { requires: [requireOpenJob(execution)], events: [event], by: 'job' };
}

/** Returns how long the next progress report may be delayed before it is written to the log. */
export function progressThrottleMs({ definition }: TaskSummary, execution: Execution, nowMs: number): number {
  const word = execution.state === 'running' ? execution.attempts.at(-1)?.word : undefined;
  if (word === undefined) return 0;
  const pauseMs = Math.min(PROGRESS_INTERVAL_MAX_MS, getJobDeadlineMs(definition) / 4);
  return Math.min(pauseMs, word.atMs + pauseMs - nowMs);
}

/**
 * Classifies a job report by the state of its run: `open` if it can be applied, `known` if it is a duplicate, or
 * otherwise a text that explains why it is too late.
 */
export function classifyReport(
  execution: Execution | undefined,
  number: number,
  status: JobReport['status'],
): 'open' | 'known' | { readonly late: string } {
  if (execution === undefined) return { late: 'the run is no longer retained' };
  const { state, attempts } = execution;
  const last = attempts.at(-1);
  if (last?.number === number && (hasOpenAttempt(execution) || state === 'running')) return 'open';
  const attempt = attempts.find((one) => one.number === number);
  if (attempt !== undefined && matchesReport(attempt, status)) return 'known';
  if (state === 'cancelled') return { late: 'the run was cancelled' };
  if (last !== undefined && last.number > number)
    return { late: `the attempt was superseded by attempt ${last.number}` };
  if (attempt?.error === JOB_ERRORS.silent)
    return { late: 'the attempt timed out because it missed its report deadline' };
  return { late: `the attempt has ended, and the run is ${state}` };
}

const matchesReport = ({ result, error }: Attempt, status: JobReport['status']): boolean =>
  status === 'succeeded' ? result === 'succeeded' : status === 'failed' && error === JOB_ERRORS.failed;
