import type { ApiError } from './api-error.ts';
import type { BodyOf } from './checked-json.ts';
import { ERROR_CATALOGUE } from './error-catalogue.ts';
import type { problemSchema } from './schemas.ts';

const PROBLEM_TYPE_PREFIX = 'urn:xcron:error:';

/** Converts the error to problem+json (RFC 9457). */
export function toProblemJson(error: ApiError): BodyOf<typeof problemSchema> {
  const { status, title } = ERROR_CATALOGUE[error.code];
  return {
    type: `${PROBLEM_TYPE_PREFIX}${error.code}`,
    title,
    status,
    code: error.code,
    reason: error.reason,
    detail: error.detail,
    errors: error.errors,
    task_id: error.taskId ?? undefined,
  };
}
