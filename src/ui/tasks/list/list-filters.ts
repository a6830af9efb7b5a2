import { tryParseJson } from '../../../lib/text/try-parse-json.ts';
import { matchesTagFilter, NOTIFICATION_TAG } from '../../../tasks/notifications/notification-tag.ts';
import type { QueryParams } from '../../api/client.ts';
import type { LiveEvent } from '../../live/live-events.ts';
import { type TaskListFilter, taskListUrl } from '../../route.ts';

/** The kinds of task that the list can show, by label. */
export const KIND_FILTERS = {
  schedules: { recurring: 'true', jobs: '' },
  'schedules and HTTP': { recurring: '', jobs: 'false' },
  'one-time HTTP': { recurring: 'false', jobs: 'false' },
  'one-time work': { recurring: 'false', jobs: '' },
  all: { recurring: '', jobs: 'true' },
} as const;

export type ListKind = keyof typeof KIND_FILTERS;

/** Whether the page lists schedules and sums one-time work below them. The sums know no filter except health. */
export const sumsOneTimeWork = ({ name, state, tag, target, payload, jobs, recurring }: TaskListFilter): boolean =>
  recurring !== 'false' && [name, state, tag, target, payload, jobs].every((value) => value === '');

/** One-time work would bury the schedules. Filters that other pages link to include it, so that the counts agree. */
export function getListKind(filter: TaskListFilter): ListKind {
  const { recurring, jobs, state, health, tag, target, payload } = filter;
  if (recurring === 'true' || sumsOneTimeWork(filter)) return 'schedules';
  if (recurring === 'false') return jobs === 'false' ? 'one-time HTTP' : 'one-time work';
  const isLinked = state === 'failing' || health !== '' || tag !== '' || target !== '';
  return jobs === 'true' || (jobs === '' && (isLinked || payload !== '')) ? 'all' : 'schedules and HTTP';
}

/** Returns the API query of a list filter. Notification tasks are listed only if the filter names their tag. */
export function toListQuery(filter: TaskListFilter): QueryParams {
  const { name, state, health, tag, target, payload, order } = filter;
  const { recurring, jobs } = KIND_FILTERS[getListKind(filter)];
  const shared = {
    name,
    tag,
    target,
    payload,
    health,
    notifications: tag === NOTIFICATION_TAG ? null : 'false',
    recurring,
    one_time_jobs: jobs === 'false' ? jobs : null,
  };
  if (state === 'failing') return { ...shared, failing: 'true' };
  return { ...shared, state, order: order === 'next' ? 'next_all' : order === 'oldest' ? order : 'newest' };
}

/** A task list filter that the user has saved. */
export interface SavedView {
  readonly name: string;
  readonly address: string;
}

export const SAVED_VIEWS_MAX = 12;
const ORDER_LABELS: Readonly<Record<string, string>> = { next: 'by next run', oldest: 'oldest first' };

/** Parses the saved views from browser storage, ignoring items that this page did not write. */
export function parseSavedViews(text: string | null): readonly SavedView[] {
  const parsed = tryParseJson(text ?? '[]');
  if (!Array.isArray(parsed)) return [];
  return parsed
    .filter((view) => typeof view?.name === 'string' && typeof view.address === 'string')
    .filter(({ address }: SavedView) => address.startsWith('#/tasks'))
    .slice(0, SAVED_VIEWS_MAX)
    .map(({ name, address }: SavedView) => ({ name, address }));
}

/** Appends a saved view whose name is derived from its filter. */
export function addSavedView(views: readonly SavedView[], filter: TaskListFilter): readonly SavedView[] {
  const { name, state, health, tag, target, payload, order, jobs, recurring } = filter;
  const parts = [name === '' ? '' : `“${name}”`, tag, target, state, health, ORDER_LABELS[order] ?? ''];
  if (payload !== '') parts.push(`payload “${payload}”`);
  if (recurring !== '') parts.push(getListKind(filter));
  else if (jobs !== '') parts.push(jobs === 'true' ? 'with jobs' : 'without jobs');
  return [...views, { name: parts.filter((part) => part !== '').join(', '), address: taskListUrl(filter) }];
}

/**
 * Whether a newly created task matches the filter. The check runs in the browser, because a name search on the node is
 * expensive. An event has no payload, so a list by payload waits for its next poll.
 */
export function matchesNewTask({ name, state, tag, payload }: TaskListFilter, event: LiveEvent): boolean {
  if (event.kind !== 'TaskCreated' || payload !== '' || (state !== '' && state !== 'scheduled')) return false;
  const { name: taskName, tags } = event;
  if (name !== '' && !(typeof taskName === 'string' && taskName.toLowerCase().includes(name.toLowerCase())))
    return false;
  return tag === '' || (Array.isArray(tags) && matchesTagFilter(tag, tags));
}
