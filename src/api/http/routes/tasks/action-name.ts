import type { SchedulerNode } from '../../../../node/api.ts';
import { getFilteredName, type NameFilter } from '../../../../tasks/jobs/name-filter.ts';
import { NOTIFICATION_TAG } from '../../../../tasks/notifications/notification-tag.ts';
import { optionalText } from '../../../admin/schema-builders.ts';
import { TASK_NAME_CHARS_MAX } from '../../limits.ts';
import { type ApiError, invalidField, unavailableError } from '../../responses/api-error.ts';

/** A list matches a part of a name, but an action on `mail` must spare `mail-digest`. */

export const ACTION_NAME_PARAMETERS = {
  name: optionalText(TASK_NAME_CHARS_MAX, 'The whole name of the task, ignoring case. Without a name, its key.'),
  name_contains: optionalText(TASK_NAME_CHARS_MAX, 'A part of that name, like `name` in a list.'),
};

type ActionFilter = { readonly [Field in keyof typeof ACTION_NAME_PARAMETERS | 'tag']?: string };

export const toNameFilter = ({ name, name_contains }: ActionFilter): NameFilter => ({
  name: name_contains,
  wholeName: name,
});

const NAMED_TASKS_MAX = 10;

/** Refuses a `name` that is only a part of other names. Tasks in any state count, so an action is safe to repeat. */
export async function refusePartialName(
  node: SchedulerNode,
  { name, tag }: ActionFilter,
  signal: AbortSignal | undefined,
): Promise<ApiError | null> {
  if (name === undefined) return null;
  const labels = tag === undefined ? { without: NOTIFICATION_TAG } : { tag };
  const find = (filter: NameFilter, limit: number) =>
    node.read('taskSummaries', { filter: { ...filter, ...labels }, after: null, limit }, { signal });
  const whole = await find({ wholeName: name }, 1);
  if (whole.ok && whole.value.length > 0) return null;
  const parts = whole.ok ? await find({ name }, NAMED_TASKS_MAX) : whole;
  if (!parts.ok) return unavailableError(parts.reason, parts.retryAfterMs);
  const names = new Set(parts.value.map(({ definition }) => JSON.stringify(getFilteredName(definition))));
  const message = `is only a part of ${[...names].join(', ')}. Give a whole name, or select the tasks by a tag`;
  return names.size === 0 ? null : invalidField('/filter/name', message);
}
