import { matchesTagFilter } from '../../tasks/notice.ts';
import type { LiveEvent } from '../live/live-events.ts';
import { listAddress, type TaskListFilter } from '../route.ts';

/** A filter of the list of tasks that the user has saved. */
export interface View {
  readonly name: string;
  readonly address: string;
}

export const VIEWS_MAX = 12;

/** Whatever else stands there was not written by this page. */
export function readViews(text: string | null): readonly View[] {
  const found: unknown = text === null ? [] : JSON.parse(text);
  if (!Array.isArray(found)) return [];
  return found
    .filter(({ name, address }) => typeof name === 'string' && typeof address === 'string')
    .filter(({ address }: View) => address.startsWith('#/tasks'))
    .slice(0, VIEWS_MAX)
    .map(({ name, address }: View) => ({ name, address }));
}

/** It is named after what it looks for. */
export function withView(views: readonly View[], filter: TaskListFilter): readonly View[] {
  const { name, state, tag, order } = filter;
  const parts = [name === '' ? '' : `“${name}”`, tag, state, order === 'next' ? 'by next run' : ''];
  return [...views, { name: parts.filter((part) => part !== '').join(', '), address: listAddress(filter) }];
}

/**
 * Whether a new task matches this filter. It is decided here, because the node would have to search all names, which is
 * expensive.
 */
export function matchesNewTask({ name, state, tag }: TaskListFilter, event: LiveEvent): boolean {
  if (event.kind !== 'TaskCreated' || (state !== '' && state !== 'scheduled')) return false;
  const { name: given, tags } = event;
  if (name !== '' && !(typeof given === 'string' && given.toLowerCase().includes(name.toLowerCase()))) return false;
  return tag === '' || (Array.isArray(tags) && matchesTagFilter(tag, tags));
}
