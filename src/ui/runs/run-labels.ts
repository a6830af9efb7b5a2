import { MAIL_TARGET } from '../../tasks/callbacks/mail-url.ts';
import { isTargetFailure } from '../../tasks/retries/outage.ts';
import {
  describeAttemptError,
  describeHandlerError,
  RESPONSE_REJECTED_ERROR,
} from '../../tasks/runs/attempt-errors.ts';
import { describeDeferral, describeWithheld } from '../../tasks/runs/waits.ts';
import type { Attempt, LastRun } from '../api/responses.ts';
import { escapeBidiOverrides } from '../components/names.ts';
import { formatRelativeTime } from '../components/relative-time.ts';

const REMEDIES: Readonly<Record<string, string>> = {
  target_down: 'When the target has recovered, retry the run under',
  given_up: 'If the run is still needed, retry it under',
};

/** Returns advice on how to retry a run that was given up, or null. The caller appends a link to the failures page. */
export const getRetryAdvice = ({ error }: Pick<Attempt, 'error'>): string | null => REMEDIES[error ?? ''] ?? null;

/** The conditions that prevent a due task from being sent. */
export interface RunBlockers {
  readonly isPaused: boolean;
  readonly isTargetDown: boolean;
  /** The run is due, and its request is not in flight. */
  readonly isQueued?: boolean;
  readonly awaitsUpstream?: boolean;
}

/** Summarizes the latest run, such as `failed 3 min ago: 500`. */
export function describeLatestRun(
  run: LastRun,
  when: string,
  { isPaused, isTargetDown, isQueued, awaitsUpstream }: RunBlockers,
): string {
  const reason = describeReason(run);
  if (awaitsUpstream === true && !isPaused) return 'waiting for upstream';
  if (isQueued === true && run.ended_at === null && run.state !== 'running') return 'queued';
  switch (run.state) {
    case 'attempting':
    case 'running':
      return run.attempts > 1 ? `running, attempt ${run.attempts}` : 'running';
    case 'waiting':
      if (isPaused) return 'waiting while paused';
      if (isTargetDown && (reason === null || failedAtTarget(run)))
        return `waiting for its target${reason === null ? '' : `: ${reason}`}`;
      return reason === null ? 'about to run' : `retrying: ${reason}`;
    case 'succeeded':
      return `succeeded ${when}`;
    case 'unknown':
      return `outcome unknown ${when}`;
    default:
      return `${nameState(run)} ${when}${reason === null ? '' : `: ${reason}`}`;
  }
}

/** Replaces the status of a job's run, which is a detail of the worker protocol. */
export const withoutStatus = <Run extends LastRun>(run: Run): Run => ({
  ...run,
  status: null,
  error: run.error ?? ((run.status ?? 0) >= 300 ? 'job_failed' : null),
});

const nameState = ({ state, counts_as }: LastRun): string => counts_as ?? (state === 'skipped' ? 'missed' : state);

/** Returns the handler's message, the last response status, or the reason why there was no response. */
function describeReason({ status, error, error_message }: LastRun): string | null {
  if (error_message !== undefined) return escapeBidiOverrides(error_message);
  if (status !== null) return String(status);
  return error === null ? null : describeAttemptError(error);
}

/** Returns the message of the handler that failed an attempt, ready for display, or null. */
export function formatHandlerMessage(attempt: Attempt, hasWorker: boolean): string | null {
  const message = describeHandlerError(attempt, hasWorker);
  return message === null ? null : escapeBidiOverrides(message);
}

/** Describes the reason of a failure group, which is an HTTP status or an error code. */
export const describeFailureReason = (reason: string): string =>
  /^\d+$/.test(reason) ? reason : describeAttemptError(reason);

export function formatRunState(run: LastRun): string {
  const reason = run.state === 'succeeded' ? null : describeReason(run);
  return `${nameState(run)}${reason === null ? '' : `: ${reason}`}`;
}

/** Describes the result of an attempt. A job's status is a detail of the worker protocol, so it is left out. */
export function describeAttempt(attempt: Attempt, isJob = false): string {
  const { result, error, withheld_reason, error_type } = attempt;
  const status = isJob ? null : attempt.status;
  const deferral = describeDeferral(attempt);
  if (deferral !== null) return deferral;
  if (error_type !== undefined) return `failed with ${error_type}`;
  switch (result) {
    case 'open':
      return 'is running';
    case 'succeeded':
      return `succeeded${status === null ? '' : ` with ${status}`}`;
    case 'failed':
      if (isJob && error === null) return 'failed';
      if (isJob && error === 'job_silent') return 'failed: its lease or deadline expired';
      return status === null
        ? `failed: ${describeAttemptError(error ?? 'no response')}`
        : `returned ${status}${error === null ? '' : `: ${describeAttemptError(error)}`}`;
    case 'lost':
      if (error !== null) return `has an unknown outcome: ${describeAttemptError(error)}`;
      return `ended by a cancellation or a node failure; the outcome of the ${isJob ? 'job' : 'request'} is unknown`;
    case 'withheld':
      return `not sent: ${describeWithheld(withheld_reason ?? null)}`;
  }
}

/**
 * Creates the formatter for the "Next attempt" time. If that time has passed and the last failure counts against the
 * circuit breaker, the run is shown as waiting for its target.
 */
export const createNextAttemptFormatter =
  (last: Attempt): typeof formatRelativeTime =>
  (atMs, nowMs) =>
    atMs < nowMs && failedAtTarget(last) ? 'as soon as its target recovers' : formatRelativeTime(atMs, nowMs);

const failedAtTarget = ({ status, error }: Pick<LastRun, 'status' | 'error'>): boolean =>
  isTargetFailure(error === null ? { status: status ?? 0, retryAfterMs: null } : { error });

/**
 * Returns the title of a response excerpt. Without a status, the text usually does not come from the target. After a
 * success, it is a response body or a job report.
 */
export function formatExcerptTitle({ status, error }: Pick<Attempt, 'status' | 'error'>): string {
  if (error === 'job_failed') return 'Failure report';
  if (error === RESPONSE_REJECTED_ERROR) return 'Response body';
  return status === null ? 'Details' : status < 300 ? 'Output' : 'Response body';
}

/** The excerpt of a rejected response starts with a line that names the failed condition. */
export function splitExcerpt({ error, excerpt }: Attempt): {
  readonly condition: string | null;
  readonly excerpt: string | null;
} {
  if (error !== RESPONSE_REJECTED_ERROR || !excerpt) return { condition: null, excerpt };
  const [condition = '', ...body] = excerpt.split('\n');
  return { condition: escapeBidiOverrides(condition), excerpt: body.join('\n') };
}

/**
 * Returns the time from the start of the request to the end of the response, or null if the attempt is in flight or was
 * never sent.
 */
export function attemptDurationMs({ started_at, ended_at }: Attempt): number | null {
  return started_at === null || ended_at === null ? null : Date.parse(ended_at) - Date.parse(started_at);
}

/** Returns the time from the due time to the first request, or null if that request has not been sent. */
export function startDelayMs(scheduledAt: string, attempts: readonly Attempt[]): number | null {
  const first = attempts.find(({ number }) => number === 1);
  return first?.started_at == null ? null : Date.parse(first.started_at) - Date.parse(scheduledAt);
}

export const formatStatus = (status: number, target: string | null): string =>
  `${target === MAIL_TARGET ? 'SMTP' : 'HTTP'} ${status}`;
