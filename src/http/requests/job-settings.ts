import { type Static, Type } from 'typebox';
import { storeDraftFields } from '../../tasks/fields/stored-fields.ts';
import { ATTEMPT_TIMEOUT_MAX_MS, ATTEMPT_TIMEOUT_MIN_MS, DEFAULT_RETRY_POLICY } from '../../tasks/limits.ts';
import type { JobSettings } from '../../tasks/notifications/job-settings.ts';
import { parseDuration } from '../../text/duration.ts';
import { lazyValidatorCompiler } from './schema-validation.ts';
import { mergeRetry } from './task-draft.ts';
import { taskCreateBodySchema } from './task-schema.ts';

const schema = Type.Object({ retry: taskCreateBodySchema.properties.retry, timeout: Type.Optional(Type.String()) });
const validate = lazyValidatorCompiler({ schema, method: 'POST', url: 'job_settings', httpPart: 'body' });

/** Parses an entry of a poll's `job_settings`. It ignores an invalid one, which must not stop the worker's other jobs. */
export function parseJobSettings([job, value]: readonly [string, unknown]): readonly JobSettings[] {
  if (validate(value) !== true) return [];
  const given = value as Static<typeof schema>;
  const retry = mergeRetry(DEFAULT_RETRY_POLICY, given.retry ?? {});
  const timeoutMs = given.timeout === undefined ? null : (parseDuration(given.timeout) ?? 0);
  const isInRange = timeoutMs === null || (timeoutMs >= ATTEMPT_TIMEOUT_MIN_MS && timeoutMs <= ATTEMPT_TIMEOUT_MAX_MS);
  return retry.ok && isInRange ? [storeDraftFields({ timeoutMs }, { job, retry: retry.value })] : [];
}
