import type { SubmitOutcome } from '../../../node/rpc/outcomes.ts';
import { UPDATE_ATTEMPTS_MAX } from '../limits.ts';
import { type ApiError, apiError, submitOutcomeToApiError } from '../responses/api-error.ts';
import type { ApiResponse } from '../route.ts';

/** The errors of a conditional write that uses `retryOnConflict`. */
export const CONFLICT_ERRORS = ['version_mismatch', 'if_match_refused', 'update_contended', 'outcome_unknown'] as const;

/** Optimistic concurrency: `readAndWrite` is repeated while the task changes between its read and its write. */
export async function retryOnConflict<Body>(
  readAndWrite: (attempt: number) => Promise<ApiResponse<Body> | ApiError | 'conflict'>,
  contendedMessage = `the request conflicted with concurrent changes ${UPDATE_ATTEMPTS_MAX} times; try again`,
): Promise<ApiResponse<Body> | ApiError> {
  for (let attempt = 0; attempt < UPDATE_ATTEMPTS_MAX; attempt += 1) {
    const result = await readAndWrite(attempt);
    if (result !== 'conflict') return result;
  }
  return apiError('update_contended', contendedMessage);
}

export const toConflictOrError = (
  outcome: Exclude<SubmitOutcome, { readonly outcome: 'committed' }>,
): ApiError | 'conflict' =>
  outcome.outcome === 'refused' && outcome.refusal.code === 'version_mismatch'
    ? 'conflict'
    : submitOutcomeToApiError(outcome);
