import type { ProjectionPage } from '../../../store/state/positions.ts';
import type { TaskFilter } from '../../../store/state/task-filter.ts';
import { isInScope, pickAccessScope } from '../../../tasks/access/access-scope.ts';
import type { AccessScope } from '../../../tasks/decide/command.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskName } from '../../../tasks/task-name.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import {
  type CallerScope,
  joinTasks,
  type PageParams,
  type ReadContext,
  type ReadSources,
  type WithTask,
} from './definition.ts';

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

/** For a read whose parameters extend `AccessScope`. */
export function mergeScope<Params, Value>(params: Params, scope: CallerScope, query: (params: Params) => Value): Value {
  return query({ ...params, ...pickAccessScope(scope) });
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

/** For a read that passes its scope to `listInScope`. */
export const passScope = <Params, Value>(params: Params, scope: CallerScope, query: (params: Params) => Value): Value =>
  query({ ...params, scope: pickAccessScope(scope) });

export interface ScopedPageParams<Position> extends PageParams<Position> {
  readonly scope?: AccessScope;
}

const SCAN_BATCH_SIZE = 1_000;
/** Any number of rows may be out of scope. After this many, a page ends early and returns a cursor. */
const SCAN_ROWS_MAX = 50_000;

/** Reads a page of an index that knows no scope, with its tasks. The tasks outside the scope are not loaded. */
export async function listInScope<Position, Row extends Position & { readonly taskId: TaskId }>(
  list: (after: Position | null, limit: number) => Promise<readonly Row[]>,
  { after, limit, scope }: ScopedPageParams<Position>,
  { projection, signal, yieldSlot }: ReadContext,
): Promise<ProjectionPage<WithTask<Row>, Position>> {
  if (scope === undefined) return joinTasks(projection, await list(after, limit), limit);
  const found: WithTask<Row>[] = [];
  let from = after;
  for (let scanned = 0; scanned < SCAN_ROWS_MAX; scanned += SCAN_BATCH_SIZE) {
    signal?.throwIfAborted();
    const batch = await list(from, SCAN_BATCH_SIZE);
    const taskIds = await projection.findTasksInScope(
      batch.map(({ taskId }) => taskId),
      scope,
    );
    const wanted = limit - found.length;
    const page = await joinTasks(
      projection,
      batch.filter(({ taskId }) => taskIds.has(taskId)).slice(0, wanted),
      wanted,
    );
    found.push(...page.rows.filter(({ task }) => isInScope(task, scope)));
    from = page.through ?? batch[SCAN_BATCH_SIZE - 1] ?? null;
    if (from === null || found.length === limit) break;
    await yieldSlot();
  }
  return { rows: found, through: from };
}
