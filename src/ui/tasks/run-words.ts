import { isTargetFailure } from '../../tasks/outage.ts';
import type { AttemptAnswer, LastRunAnswer } from '../api/answers.ts';
import { relativeTime } from '../parts/relative-time.ts';

/** Explains an error code of an attempt. A newer node may have codes that this page does not know. */
const ERRORS: Readonly<Record<string, string>> = {
  blocked_address: 'callbacks to this address are not allowed',
  dns_failed: 'the host name was not found',
  connect_refused: 'the connection was refused',
  not_connected: 'no program is connected',
  connect_timeout: 'the connection timed out',
  connect_failed: 'the connection failed',
  tls_failed: 'the secure connection (TLS) failed',
  secret_missing: 'a secret that the task names is missing',
  request_invalid: 'the request is not valid HTTP',
  headers_timeout: 'there was no answer in time',
  total_timeout: 'it took longer than the timeout allows',
  connection_closed: 'the target closed the connection',
  response_invalid: 'the answer was not valid HTTP',
  cancelled: 'it was cancelled',
  job_failed: 'the target reported a failure',
  job_silent: 'the target did not report in time',
  target_down: 'the target did not answer for too long',
  given_up: 'it had not succeeded in the time that the task gives it',
};

export const errorWords = (error: string): string => (Object.hasOwn(ERRORS, error) ? (ERRORS[error] ?? error) : error);

const REMEDIES: Readonly<Record<string, string>> = {
  target_down: 'When the target answers again, retry the run under',
  given_up: 'If the run is still needed, retry it under',
};

/** How to send a run after all that was given up. The name of the page follows. */
export const remedyOf = ({ error }: Pick<AttemptAnswer, 'error'>): string | null => REMEDIES[error ?? ''] ?? null;

/** What keeps a task from being sent when it is due. */
export interface HeldUp {
  readonly isPaused: boolean;
  readonly isTargetAway: boolean;
}

/** The newest run in a few words: `failed 3 min ago: 500`. */
export function runInWords(run: LastRunAnswer, when: string, { isPaused, isTargetAway }: HeldUp): string {
  const reason = reasonInWords(run);
  switch (run.state) {
    case 'attempting':
    case 'running':
      return run.attempts > 1 ? `running, attempt ${run.attempts}` : 'running';
    case 'waiting':
      if (isPaused) return 'waits while paused';
      if (isTargetAway && (reason === null || speaksOfTarget(run)))
        return `waits for its target${reason === null ? '' : `: ${reason}`}`;
      return reason === null ? 'about to run' : `retrying: ${reason}`;
    case 'succeeded':
      return `succeeded ${when}`;
    case 'unknown':
      return `outcome unknown ${when}`;
    default:
      return `${run.state} ${when}${reason === null ? '' : `: ${reason}`}`;
  }
}

/** The last answer, or the reason why there was none. */
const reasonInWords = ({ status, error }: Pick<LastRunAnswer, 'status' | 'error'>): string | null =>
  status === null ? (error === null ? null : errorWords(error)) : String(status);

/** The reason of a group of failures, which is a status or the code of an error. */
export const groupReasonInWords = (reason: string): string => (/^\d+$/.test(reason) ? reason : errorWords(reason));

export function stateWord(run: LastRunAnswer): string {
  const reason = run.state === 'succeeded' ? null : reasonInWords(run);
  return `${run.state}${reason === null ? '' : `: ${reason}`}`;
}

/** Details that the badge of a run does not show. */
export function lastRunWords({ state, status, error, attempts }: LastRunAnswer): string {
  const answer = error === null ? (status === null ? null : `answered ${status}`) : errorWords(error);
  const tries = attempts > 1 ? `${attempts} attempts` : null;
  const parts = state === 'succeeded' ? [tries] : [answer, tries];
  return parts.filter((part) => part !== null).join(', ');
}

/** The result of an attempt in words. */
export function attemptWords({ result, status, error }: AttemptAnswer): string {
  switch (result) {
    case 'open':
      return 'is running';
    case 'succeeded':
      return `succeeded${status === null ? '' : ` with ${status}`}`;
    case 'failed':
      return status === null
        ? `failed: ${errorWords(error ?? 'no answer')}`
        : `answered ${status}${error === null ? '' : `: ${errorWords(error)}`}`;
    case 'lost':
      return 'lost because its node failed; the outcome of the request is unknown';
    case 'withheld':
      return 'not sent, because the task was changed before';
  }
}

/**
 * When a failed run is sent again, for `Next attempt …`. If its time has passed, and the last answer did not come from
 * the target itself, the run waits for that.
 */
export const nextAttemptWords =
  (last: AttemptAnswer): typeof relativeTime =>
  (atMs, nowMs) =>
    atMs < nowMs && speaksOfTarget(last) ? 'as soon as its target answers' : relativeTime(atMs, nowMs);

const speaksOfTarget = ({ status, error }: Pick<LastRunAnswer, 'status' | 'error'>): boolean =>
  isTargetFailure(error === null ? { status: status ?? 0, retryAfterMs: null } : { error });

/** The title of the excerpt. If there was no status, the text does not come from the target. After a success it is an answer or a report. */
export const excerptTitle = ({ status, error }: Pick<AttemptAnswer, 'status' | 'error'>): string =>
  error === 'job_failed'
    ? 'What the target reported'
    : status === null
      ? 'Details'
      : status < 300
        ? 'What the target said'
        : 'What the target answered';

/**
 * The time from the start of the request to the end of the answer. Null if the attempt is still running, or was never
 * sent.
 */
export function tookMs({ started_at, ended_at }: AttemptAnswer): number | null {
  return started_at === null || ended_at === null ? null : Date.parse(ended_at) - Date.parse(started_at);
}

/** The delay of the first request after its due time. */
export function lateByMs(scheduledAt: string, attempts: readonly AttemptAnswer[]): number | null {
  const first = attempts.find(({ number }) => number === 1);
  return first?.started_at == null ? null : Date.parse(first.started_at) - Date.parse(scheduledAt);
}

export function printMs(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`;
  return `${Math.floor(ms / 60_000)} min ${Math.round((ms % 60_000) / 1_000)} s`;
}
