import { refused } from '../../../lib/base/result.ts';
import type { OperationOutcome, SubmitOutcome, UnavailableReason } from '../../../node/rpc/outcomes.ts';
import type { Refusal } from '../../../tasks/decide/command.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { BACKPRESSURE_RETRY_AFTER_MS } from '../limits.ts';
import { ERROR_CATALOGUE, type ErrorCode } from './error-catalogue.ts';

export interface FieldError {
  /** JSON Pointer (RFC 6901) to the invalid field in the request. */
  readonly path: string;
  readonly message: string;
}

/** An API error as a value. /v1 serializes it as problem+json, and the original API as its envelope. */
export interface ApiError {
  readonly failed: true;
  readonly code: ErrorCode;
  readonly reason?: Refusal['reason'];
  readonly detail: string;
  readonly errors: readonly FieldError[];
  readonly headers: Readonly<Record<string, string>>;
  /** The task that may have changed (unknown outcome), or the other task involved (conflict). */
  readonly taskId: TaskId | null;
}

const NO_HEADERS = {};

export function apiError(code: ErrorCode, detail: string, errors: readonly FieldError[] = []): ApiError {
  return { failed: true, code, detail, errors, headers: NO_HEADERS, taskId: null };
}

export const fieldError = (code: ErrorCode, path: string, message: string): ApiError =>
  apiError(code, path === '' ? message : `${path} ${message}`, [{ path, message }]);

export const invalidField = (path: string, message: string): ApiError => fieldError('validation_failed', path, message);

export const refuseField = (path: string, message: string) => refused(invalidField(path, message));

export const formatFieldErrors = (errors: readonly FieldError[]): string =>
  errors.map(({ path, message }) => (path === '' ? message : `${path} ${message}`)).join('; ');

export const refusalToApiError = ({ code, reason, message, errors, taskId }: Refusal): ApiError => ({
  ...apiError(code, message, errors),
  reason,
  taskId: taskId ?? null,
});

export function unavailableError(reason: UnavailableReason, retryAfterMs: number, detail?: string): ApiError {
  const retryAfter = String(Math.max(1, Math.ceil(retryAfterMs / 1_000)));
  return { ...apiError(reason, detail ?? ERROR_CATALOGUE[reason].meaning), headers: { 'retry-after': retryAfter } };
}

/** The backpressure error: too much response data is waiting for clients to read it. */
export const backpressureError = (): ApiError => unavailableError('overloaded', BACKPRESSURE_RETRY_AFTER_MS);

export function outcomeUnknownError(taskId: TaskId | null): ApiError {
  return { ...apiError('outcome_unknown', ERROR_CATALOGUE.outcome_unknown.meaning), taskId };
}

export function operationOutcomeToApiError(outcome: Exclude<OperationOutcome, { readonly outcome: 'done' }>): ApiError {
  switch (outcome.outcome) {
    case 'refused':
      return apiError(outcome.code, outcome.message);
    case 'unavailable':
      return unavailableError(outcome.reason, outcome.retryAfterMs);
    case 'unknown':
      return outcomeUnknownError(null);
  }
}

export function submitOutcomeToApiError(outcome: Exclude<SubmitOutcome, { readonly outcome: 'committed' }>): ApiError {
  switch (outcome.outcome) {
    case 'refused':
      return refusalToApiError(outcome.refusal);
    case 'unavailable':
      return unavailableError(outcome.reason, outcome.retryAfterMs, outcome.detail);
    case 'unknown':
      return outcomeUnknownError(outcome.taskId);
  }
}
