import type { Attempt } from '../execution.ts';
import { classifyTargetFailure, type FailureKind } from './outage.ts';

/**
 * Starts the stored excerpt of an attempt whose token endpoint was down or overloaded, so it must not change. Such an
 * attempt lacks `isAway`, with which members of every version would count it against the target.
 */
export const TOKEN_OUTAGE_PREFIX = 'The token endpoint is unavailable. ';
/** For this long, a node repeats the failure of a token request instead of making another. */
export const TOKEN_FAILURE_TTL_MS = 5_000;
/** No circuit breaker probes a token endpoint, so only a retry notices that it is back. */
export const TOKEN_RETRY_DELAY_MS_MAX = 30_000;

export const isTokenOutage = ({ error, excerpt }: Pick<Attempt, 'error' | 'excerpt'>): boolean =>
  error === 'token_unavailable' && excerpt?.startsWith(TOKEN_OUTAGE_PREFIX) === true;

/** A run waits for its token endpoint as it does for an unreachable target. */
export const classifyForRetry = (
  failure: Pick<Attempt, 'isAway' | 'status' | 'error' | 'excerpt'>,
): FailureKind | null => (isTokenOutage(failure) ? 'unreachable' : classifyTargetFailure(failure));
