import type { Attempt } from '../execution.ts';

/** Returns the HTTP status or the error code by which failed runs are grouped and filtered. */
export const formatFailureReason = ({ status, error }: Pick<Attempt, 'status' | 'error'>): string =>
  status === null ? (error ?? 'unknown') : String(status);

export interface ReasonFilter {
  readonly reason?: string | undefined;
  /** `-` selects the failures without a type. */
  readonly error_type?: string | undefined;
}

type Failure = Partial<Pick<Attempt, 'status' | 'error'>> & { readonly errorType?: string | null | undefined };

export const matchesFailureReason = (
  { reason, error_type }: ReasonFilter,
  { status = null, error = null, errorType }: Failure = {},
): boolean =>
  (reason === undefined || formatFailureReason({ status, error }) === reason) &&
  (error_type === undefined || (errorType ?? '-') === error_type);

export const UNKNOWN_OUTCOME_ADVICE =
  'The work may have been done, so check the target first. Discard the run if it was, and otherwise send it again.';
