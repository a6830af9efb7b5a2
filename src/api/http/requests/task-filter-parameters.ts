import { Type } from 'typebox';
import { ok, type Result } from '../../../lib/base/result.ts';
import type { TaskFilter } from '../../../store/state/task-filter.ts';
import { JOB_GROUP_CHARS_MAX } from '../../../tasks/limits.ts';
import type { TaskState } from '../../../tasks/task.ts';
import { TASK_KEY_CHARS_MAX } from '../../../tasks/task-key-format.ts';
import { PAYLOAD_SEARCH_NOTE } from '../../../tasks/task-summary.ts';
import { booleanParameter, optionalText } from '../../admin/schema-builders.ts';
import {
  RESOURCE_NAME_CHARS_MAX,
  SEARCH_CHARS_MAX,
  TAG_CHARS_MAX,
  TARGET_NAME_CHARS_MAX,
  TASK_NAME_CHARS_MAX,
} from '../limits.ts';
import { type ApiError, refuseField } from '../responses/api-error.ts';
import { INVALID_INSTANT_MESSAGE, parseRfc3339 } from './task-draft.ts';
import { instantSchema } from './task-schema.ts';

/** The filter that the task list and the bulk actions share. */

export const TASK_FILTER_PARAMETERS = {
  tag: optionalText(TAG_CHARS_MAX, 'Tasks with this tag.'),
  key: optionalText(TASK_KEY_CHARS_MAX, 'Tasks that have this key, or had it when they finished.'),
  name: optionalText(
    TASK_NAME_CHARS_MAX,
    'Tasks whose name contains this text, ignoring case. For a task without a name, the key is matched instead.',
  ),
  app: optionalText(64, 'Jobs of this worker name.'),
  job: optionalText(TASK_NAME_CHARS_MAX, 'Jobs of this type, or `-` for tasks that have none.'),
  group: optionalText(JOB_GROUP_CHARS_MAX, 'Jobs of this group.'),
  created_from: Type.Optional(instantSchema('Tasks that were created at or after this time.')),
  created_to: Type.Optional(instantSchema('Tasks that were created before this time.')),
  search: optionalText(
    SEARCH_CHARS_MAX,
    'Tasks whose name, key or callback URL contains this text. The match is case-insensitive for ASCII letters only. It is slower than `name`: a few seconds with a million tasks.',
  ),
  target: optionalText(
    TARGET_NAME_CHARS_MAX,
    'Tasks that call this target: an origin, a route such as `https://api.example/users/*`, or a URL prefix. A worker in a namespace is `xcron://NAME.NAMESPACE`. It is as slow as `search`.',
  ),
  limit_name: optionalText(RESOURCE_NAME_CHARS_MAX, 'Tasks that use this limit. It is as slow as `search`.'),
  calendar: optionalText(RESOURCE_NAME_CHARS_MAX, 'Tasks that have a calendar of this name in `except`.'),
  upstream: optionalText(TASK_KEY_CHARS_MAX, 'Tasks that have this key in `after`.'),
};

/** Only for the list. A bulk action for order 482 would also change order 14820. */
export const PAYLOAD_PARAMETER = optionalText(
  SEARCH_CHARS_MAX,
  `Like \`search\`, but for the callback body or job payload. ${PAYLOAD_SEARCH_NOTE}`,
);

export const RECURRING_DESCRIPTION =
  '`true` selects schedules, and `false` one-time tasks. For one-time HTTP tasks, also set `one_time_jobs` to `false`.';

export const TASK_KIND_PARAMETERS = {
  one_time_jobs: booleanParameter('`false` omits one-time jobs, which leaves schedules and HTTP tasks.'),
  recurring: booleanParameter(RECURRING_DESCRIPTION),
};

export const QUEUED_DESCRIPTION =
  'One-time jobs that are due, delayed, paused or waiting for a retry. Running and finished jobs do not match.';

/** A query has the flags as text, and a JSON body as booleans. */
type FilterFields = { readonly [Field in keyof typeof TASK_FILTER_PARAMETERS | 'state']?: string | undefined } & {
  readonly [Flag in 'one_time_jobs' | 'recurring' | 'queued']?: string | boolean;
};

/**
 * `path` locates the fields in an error. A task alone does not show whether its run has started, so for `queued` the
 * caller must also apply `isQueued`.
 */
export function parseTaskFilter(fields: FilterFields, path = ''): Result<TaskFilter, ApiError> {
  const { state, tag, key, name, app, job, group, search, target, limit_name: limit, calendar, upstream } = fields;
  const [createdFromMs, createdToMs] = [fields.created_from, fields.created_to].map((text) =>
    text === undefined ? undefined : parseRfc3339(text),
  );
  if (createdFromMs === null || createdToMs === null) {
    const field = createdFromMs === null ? 'created_from' : 'created_to';
    return refuseField(`${path}/${field}`, INVALID_INSTANT_MESSAGE);
  }
  return ok({
    ...(state === undefined ? {} : { state: state as TaskState }),
    ...(tag === undefined ? {} : { tag }),
    ...(key === undefined ? {} : { key: { key } }),
    ...(search === undefined ? {} : { search }),
    ...(target === undefined ? {} : { target }),
    ...(limit === undefined ? {} : { limit }),
    ...(calendar === undefined ? {} : { calendar }),
    ...(upstream === undefined ? {} : { upstream }),
    ...(fields.queued === undefined ? {} : { excludesFinished: true, requiresOneTimeJob: true }),
    name,
    app,
    job,
    group,
    createdFromMs,
    createdToMs,
    isRecurring: fields.recurring === undefined ? undefined : String(fields.recurring) === 'true',
    excludesOneTimeJobs: String(fields.one_time_jobs) === 'false',
  });
}
