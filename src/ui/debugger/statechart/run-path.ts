import { isPreRequestError, RESPONSE_REJECTED_ERROR } from '../../../tasks/runs/attempt-errors.ts';
import type { Attempt, Execution } from '../../api/responses.ts';
import { hasUpstream } from '../../runs/upstream-wait.ts';
import type { ActorPath, Transition } from './transition.ts';

/** A transition of a run. `at` and `attempt` are null if the stored run does not have them. */
export interface RunTransition extends Transition {
  readonly at: string | null;
  readonly attempt: number | null;
}

export interface RunPath extends ActorPath {
  readonly path: readonly RunTransition[];
  /** The run no longer retains its oldest attempts, so their transitions are missing. */
  readonly isPartial: boolean;
}

/** The errors of runs that ended while they waited. Their last attempt has no request. */
const EXPIRY_ERRORS: readonly (string | null)[] = ['target_down', 'given_up', 'upstream_missing'];

/**
 * Derives the path of a run through the execution machine from its stored attempts. `completion` is the task's setting:
 * with `report`, a 2xx response means that the target accepted the run.
 */
export function deriveRunPath(run: Execution, completion?: string | null): RunPath {
  if (run.repaired && run.state === 'cancelled') {
    const failed = deriveRunPath({ ...run, state: 'failed' }, completion);
    // The time of the repair is not stored.
    const repair = { event: 'REPAIR', from: 'failed', to: run.state, at: null, attempt: null };
    return { ...failed, current: run.state, path: [...failed.path, repair] };
  }
  const path: RunTransition[] = [];
  let state = 'due';
  const take = (event: string, to: string, at: string | null, attempt: number | null = null): void => {
    path.push({ event, from: state, to, at, attempt });
    state = to;
  };
  const isPartial = (run.attempts[0]?.number ?? 1) > 1;
  if (run.trigger !== 'schedule' || run.upstream !== undefined) take('REQUEST', 'waiting', run.created_at);
  if (isPartial) state = 'waiting';
  const retry = run.manual_retry;
  // Only the last manual retry is stored. It follows this attempt.
  const retried = run.attempts.findLast(({ claimed_at }) => retry !== undefined && claimed_at < retry.at);
  // A retry before the first attempt has ended the wait for upstream tasks.
  if (retry !== undefined && retried === undefined && hasUpstream(run) && !isPartial)
    take('REVIVE', 'waiting', retry.at);
  for (const attempt of run.attempts) {
    const { number, result, ended_at: endedAt } = attempt;
    const isLast = attempt === run.attempts.at(-1);
    if (state === 'due' && Date.parse(run.created_at) < Date.parse(run.scheduled_at)) {
      take('HOLD', 'held', run.created_at, number);
    } else {
      take('CLAIM', 'attempting', attempt.claimed_at, number);
    }
    if (wasAccepted(attempt, completion) || (isLast && run.state === 'running'))
      take('AWAIT', 'running', attempt.report?.at ?? null, number);
    if (result === 'succeeded') take('SUCCEED', 'succeeded', endedAt, number);
    else if (result === 'withheld') take('RELEASE', 'waiting', endedAt, number);
    else if (result === 'failed' && isLast && run.state === 'failed') take('FAIL', 'failed', endedAt, number);
    else if (result === 'failed' && (isPermanentFailure(attempt) || (attempt === retried && retry?.was_dead_letter)))
      take('FAIL', 'failed', endedAt, number);
    else if (result === 'failed') take('RETRY', 'waiting', endedAt, number);
    else if (result === 'lost' && !(isLast && wasClosedWithRun(attempt, run))) take('LOSE', 'waiting', endedAt, number);
    if (attempt === retried && (state === 'failed' || state === 'waiting'))
      take('REVIVE', 'waiting', retry?.at ?? null);
    else if (state === 'failed' && !(isLast && run.state === 'failed')) take('REVIVE', 'waiting', null);
  }
  if (run.state === 'cancelled') take('CANCEL', 'cancelled', run.ended_at);
  else if (run.state === 'skipped') take('SKIP', 'skipped', run.ended_at);
  else if (run.state === 'unknown') take('DOUBT', 'unknown', run.ended_at);
  // The API reports a preclaimed run only from its due time, as `attempting`.
  else if (run.state === 'attempting' && state === 'held') take('FALL_DUE', 'attempting', run.scheduled_at);
  return { current: run.state, path, isPartial };
}

const wasAccepted = ({ report, error, status }: Attempt, completion: string | null | undefined): boolean =>
  report != null || error === 'job_silent' || (completion === 'report' && status !== null && status < 300);

/** No retry policy retries these failures, so a run that continued was retried manually. */
const isPermanentFailure = ({ status, error }: Attempt): boolean =>
  EXPIRY_ERRORS.includes(error) || (status !== null && status < 500 && ![408, 425, 429].includes(status));

/** An open attempt is also recorded as `lost` when its run is cancelled or ends in doubt. */
const wasClosedWithRun = (attempt: Attempt, run: Execution): boolean =>
  run.state === 'unknown' || (run.state === 'cancelled' && attempt.ended_at === run.ended_at);

export const RELEASED = { event: 'released', from: 'waiting', to: 'requesting' };
export const RESPONSE_STARTED = { event: 'answered', from: 'requesting', to: 'reading' };

/**
 * Derives the path of an attempt through the attempt machine from its stored result. The path has only the transitions
 * that the result proves. Returns null if no result of a request is stored: the attempt is in flight, its node was
 * lost, or the run expired in the queue.
 */
export function deriveAttemptPath({ result, status, error }: Attempt): ActorPath | null {
  const fail = (event: string, from: string) => ({ event, from, to: 'failed' });
  if (result === 'withheld') return { current: 'withheld', path: [{ event: '', from: 'waiting', to: 'withheld' }] };
  if (status !== null || error === 'result_invalid' || error === 'token_rejected' || error === RESPONSE_REJECTED_ERROR)
    return {
      current: 'responded',
      path: [RELEASED, RESPONSE_STARTED, { event: 'ended', from: 'reading', to: 'responded' }],
    };
  if (isPreRequestError(error))
    return { current: 'failed', path: [fail(error === 'connect_timeout' ? 'timedOut' : 'failed', 'waiting')] };
  switch (error) {
    case 'headers_timeout':
      return { current: 'failed', path: [RELEASED, fail('timedOut', 'requesting')] };
    case 'total_timeout':
      return { current: 'failed', path: [RELEASED, RESPONSE_STARTED, fail('timedOut', 'reading')] };
    // These errors occur both before and after the response headers.
    case 'connection_closed':
    case 'response_invalid':
    case 'cancelled':
      return { current: 'failed', path: [RELEASED] };
    // A relay can refuse both before and after the attempt is released.
    case 'mail_deferred':
    case 'mail_rejected':
      return { current: 'failed', path: [] };
    default:
      return null;
  }
}
