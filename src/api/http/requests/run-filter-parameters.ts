import { ok, type Result } from '../../../lib/base/result.ts';
import { ERROR_TYPE_CHARS_MAX } from '../../../tasks/limits.ts';
import { parseTargetKeys } from '../../../tasks/retries/outage.ts';
import { optionalText } from '../../admin/schema-builders.ts';
import { TASK_NAME_CHARS_MAX } from '../limits.ts';
import { type ApiError, refuseField } from '../responses/api-error.ts';

/** The parameters that the lists of runs, dead letters and missed runs share. */

export const NAME_FILTER_PARAMETERS = {
  name: optionalText(
    TASK_NAME_CHARS_MAX,
    'Runs of tasks whose name contains this text, ignoring case. For a task without a name, the key is matched instead.',
  ),
  app: optionalText(64, 'Runs of the jobs of this worker name.'),
  job: optionalText(TASK_NAME_CHARS_MAX, 'Runs of this job type, or `-` for tasks that have none.'),
};

export const REASON_PARAMETERS = {
  reason: optionalText(
    100,
    'Runs whose last failed attempt ended with this HTTP status or error, such as `500` or `total_timeout`.',
  ),
  error_type: optionalText(
    ERROR_TYPE_CHARS_MAX,
    'Runs whose last failed attempt threw this type of error, or `-` for none.',
  ),
};

export const TARGET_PARAMETER = optionalText(
  300,
  'Runs of tasks that call this target: an origin, a worker, a route or a URL prefix.',
);

export function parseTargetParameter(url: string | undefined): Result<string | undefined, ApiError> {
  if (url === undefined) return ok(undefined);
  const keys = URL.canParse(url) ? parseTargetKeys(url) : null;
  return keys === null || keys.origin === 'null'
    ? refuseField('/target', 'must be a URL such as https://example.com or xcron://reports')
    : ok(keys.location.replace(/\/$/, ''));
}
