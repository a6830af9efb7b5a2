import { type ExposedSecrets, redactMessage } from '../../../../tasks/callbacks/redact-secrets.ts';
import type { HandlerError } from '../../../../tasks/execution.ts';
import { ERROR_STACK_BYTES_MAX, ERROR_TYPE_CHARS_MAX } from '../../../../tasks/limits.ts';
import type { WorkerFailure } from '../../../../tasks/runs/outcome.ts';
import type { ResponseHeaders } from './body-reader.ts';
import { truncateToBytes } from './response.ts';

/** Redacts and truncates the error that a worker has reported. */
export const sanitizeHandlerError = (
  { errorType = '', errorStack = '' }: HandlerError,
  exposed: ExposedSecrets,
): HandlerError => ({
  errorType: redactMessage(errorType, exposed).slice(0, ERROR_TYPE_CHARS_MAX).toWellFormed(),
  errorStack: truncateToBytes(redactMessage(errorStack, exposed).toWellFormed(), ERROR_STACK_BYTES_MAX),
});

/** Reads the headers with which an in-process worker describes a failure. */
export function parseFailureHeaders(headers: ResponseHeaders, exposed: ExposedSecrets | null): WorkerFailure {
  const decode = (name: string): string => Buffer.from(String(headers[name] ?? ''), 'base64').toString();
  const error = { errorType: decode('xcron-error-type'), errorStack: decode('xcron-error-stack') };
  return {
    ...(headers['xcron-deferred'] === 'yes' && { isDeferred: true }),
    ...(headers['xcron-interrupted'] === 'yes' && { isInterrupted: true }),
    ...(error.errorType !== '' && { thrown: sanitizeHandlerError(error, exposed ?? new Map()) }),
  };
}
