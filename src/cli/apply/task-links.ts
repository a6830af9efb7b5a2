import { ok, type Result, refused } from '../../lib/base/result.ts';
import { sortByDependencies } from '../../lib/collections/dependency-order.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { toNamespacedKey } from '../../tasks/namespaced-key.ts';
import type { ApiClient, ApiFailure } from '../client/api-client.ts';
import { forEachConcurrently } from '../client/in-parallel.ts';
import { forEachDependentTask } from '../client/task-requests.ts';
import { formatNameList } from '../terminal.ts';
import type { RemoteTask } from './remote-state.ts';
import type { TaskFileEntry } from './task-files.ts';

/** What the field `after` adds to `xcron apply`. */

/** Puts each task behind its upstream tasks, or describes a cycle. `namespace` is for the tasks that name none. */
export function orderTasks(
  tasks: readonly TaskFileEntry[],
  namespace: string | null,
): Result<readonly TaskFileEntry[], string> {
  const qualify = (task: TaskFileEntry, key: string): string => toNamespacedKey(task.namespace ?? namespace, key);
  const keyOf = (task: TaskFileEntry): string => qualify(task, task.key);
  const upstreamKeysOf = (task: TaskFileEntry): readonly string[] => task.after.map((key) => qualify(task, key));
  const sorted = sortByDependencies(tasks, keyOf, upstreamKeysOf);

  // What remains is in a cycle, or waits for one.
  const stuck = new Map(sorted.map((task) => [keyOf(task), task]));
  const findStuckUpstream = (task: TaskFileEntry): TaskFileEntry | undefined =>
    stuck.get(upstreamKeysOf(task).find((key) => stuck.has(key)) ?? '');
  for (const task of sorted) if (findStuckUpstream(task) === undefined) stuck.delete(keyOf(task));

  const path = new Set<TaskFileEntry>();
  let task = stuck.values().next().value;
  for (; task !== undefined && !path.has(task); task = findStuckUpstream(task)) path.add(task);
  if (task === undefined) return ok(sorted);
  const cycle = [...path, task].slice([...path].indexOf(task)).map(({ key }) => escapeControlCharacters(key));
  return refused(`${task.locate('/after')}: after: the links form a cycle: ${cycle.join(' runs after ')}`);
}

/**
 * Refuses to cancel or rename a task whose key other tasks would still name. `written` has the tasks whose `after` comes
 * from the files.
 */
export async function findStrandedTasks(
  client: ApiClient,
  removed: readonly RemoteTask[],
  written: readonly TaskFileEntry[],
): Promise<{ readonly ok: true; readonly refusals: readonly string[] } | ApiFailure> {
  const removedIds = new Set(removed.map(({ id }) => id));
  const writtenKeys = new Set(written.map(({ key }) => key));
  const links = written.flatMap(({ key, after }) => after.map((upstream) => ({ upstream, name: key })));
  const keys = removed.filter(({ isRecurring }) => isRecurring).map(({ key }) => key);
  const failure = await forEachConcurrently(keys, (upstream) =>
    forEachDependentTask(client, upstream, ({ id = '', key }) => {
      if (!removedIds.has(id) && !writtenKeys.has(key ?? '')) links.push({ upstream, name: key ?? id });
    }),
  );
  if (failure !== null) return failure;
  const byUpstream = Map.groupBy(links, ({ upstream }) => upstream);
  const refusals = keys.flatMap((key) => {
    const names = byUpstream.get(key)?.map(({ name }) => name);
    if (names === undefined) return [];
    return escapeControlCharacters(
      `--prune would remove the key "${key}", so the tasks that run after it would fail: ${formatNameList(names)}. Change their "after", or keep the key in the files`,
    );
  });
  return { ok: true, refusals };
}
