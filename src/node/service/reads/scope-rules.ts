import type { ProjectionPage } from '../../../store/state/positions.ts';
import type { TaskFilter } from '../../../store/state/task-filter.ts';
import { isInScope } from '../../../tasks/access/access-scope.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskName } from '../../../tasks/task-name.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { CallerScope, PageParams, ReadSources, WithTask } from './definition.ts';

/** The scope rules that several reads share. Tasks outside the caller's scope appear not to exist. */

export const namespaceField = (namespace: string | undefined): { readonly namespace?: string } =>
  namespace === undefined ? {} : { namespace };

/** For a read with a task filter. */
export function narrowFilter<Params extends { readonly filter: TaskFilter }, Value>(
  params: Params,
  { within: tags, namespace, pathNamespace }: CallerScope,
  query: (params: Params) => Value,
): Value {
  const { key, tag } = params.filter;
  // A single tag can use the index of tags.
  const byTags = tags?.length === 1 && tag === undefined ? { tag: tags[0] } : { within: tags };
  const filter = {
    ...params.filter,
    ...(key === undefined ? {} : { key: { ...key, ...namespaceField(pathNamespace) } }),
    ...namespaceField(namespace),
    ...(tags === undefined ? {} : byTags),
  };
  return query({ ...params, filter });
}

/** These statistics know no tags, so their routes refuse a caller that is scoped to tags. */
export function narrowToNamespace<Params extends { readonly namespace?: string }, Value>(
  params: Params,
  { namespace, within }: CallerScope,
  query: (params: Params) => Value,
): Value {
  if (within !== undefined) throw new Error('a route that covers all tags has admitted a caller with a scope');
  return query({ ...params, ...namespaceField(namespace) });
}

/** For a read of one task by its id or key. */
export async function findInScope<T extends TaskSummary>(
  name: TaskName,
  scope: CallerScope,
  query: (name: TaskName) => Promise<T | undefined>,
): Promise<T | undefined> {
  const task = await query(typeof name === 'string' ? name : { ...name, ...namespaceField(scope.pathNamespace) });
  return task !== undefined && isInScope(task, scope) ? task : undefined;
}

/** For a read of one task's data. */
export async function requireTaskInScope<Params extends { readonly taskId: TaskId }, Value>(
  params: Params,
  scope: CallerScope,
  query: (params: Params) => Promise<Value>,
  { projection }: ReadSources,
): Promise<Value | undefined> {
  const task = await projection.readTaskSummary(params.taskId);
  return task !== undefined && isInScope(task, scope) ? query(params) : undefined;
}

/** The minimum size of one read, so that a small page does not cost one read per out-of-scope run. */
const SCAN_BATCH_SIZE = 50;
/** Any number of rows may be out of scope. After this many, a page ends early and returns a cursor. */
const SCAN_ROWS_MAX = 2_000;

/** For a list whose index knows no scope: reads until the page is full or SCAN_ROWS_MAX rows have been scanned. */
export async function fillPage<Position, Params extends PageParams<Position>, Item extends WithTask<Position>>(
  params: Params,
  scope: CallerScope,
  query: (params: Params) => Promise<ProjectionPage<Item, Position>>,
): Promise<ProjectionPage<Item, Position>> {
  const { after, limit } = params;
  const found: Item[] = [];
  let scanned = 0;
  for (let from = after; ;) {
    const page = await query({ ...params, after: from, limit: Math.max(limit, SCAN_BATCH_SIZE) });
    found.push(...page.rows.filter(({ task }) => isInScope(task, scope)));
    scanned += page.rows.length;
    from = page.through;
    const last = found[limit - 1];
    if (last !== undefined) return { rows: found.slice(0, limit), through: last.row };
    if (from === null || scanned >= SCAN_ROWS_MAX) return { rows: found, through: from };
  }
}
