import { type Static, Type } from 'typebox';
import { parseDuration } from '../../../lib/text/duration.ts';
import { createLruMap } from '../../../schedule/lru-map.ts';
import { storeDraftFields } from '../../../tasks/fields/stored-fields.ts';
import { ATTEMPT_TIMEOUT_MAX_MS, ATTEMPT_TIMEOUT_MIN_MS, DEFAULT_RETRY_POLICY } from '../../../tasks/limits.ts';
import type { JobSettings } from '../../../tasks/notifications/job-settings.ts';
import { lazyValidatorCompiler } from './schema-validation.ts';
import { mergeRetry } from './task-draft.ts';
import { taskCreateBodySchema } from './task-schema.ts';

const schema = Type.Object({ retry: taskCreateBodySchema.properties.retry, timeout: Type.Optional(Type.String()) });
const validate = lazyValidatorCompiler({ schema, method: 'POST', url: 'job_settings', httpPart: 'body' });

/** The workers of an app repeat the same settings in every poll. */
const parsedByText = createLruMap<string, readonly JobSettings[]>(64);

export function parseJobSettings(byJob: Readonly<Record<string, unknown>>): readonly JobSettings[] {
  const text = JSON.stringify(byJob);
  const parsed = parsedByText.get(text) ?? Object.entries(byJob).flatMap(parseEntry);
  parsedByText.set(text, parsed);
  return parsed;
}

/** Ignores an invalid entry, which must not stop the worker's other jobs. */
function parseEntry([job, value]: readonly [string, unknown]): readonly JobSettings[] {
  if (validate(value) !== true) return [];
  const given = value as Static<typeof schema>;
  const retry = mergeRetry(DEFAULT_RETRY_POLICY, given.retry ?? {});
  const timeoutMs = given.timeout === undefined ? null : (parseDuration(given.timeout) ?? 0);
  const isInRange = timeoutMs === null || (timeoutMs >= ATTEMPT_TIMEOUT_MIN_MS && timeoutMs <= ATTEMPT_TIMEOUT_MAX_MS);
  return retry.ok && isInRange ? [storeDraftFields({ timeoutMs }, { job, retry: retry.value })] : [];
}
