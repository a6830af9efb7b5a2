import { useEffect, useState } from 'preact/hooks';
import {
  type ApiClient,
  type ApiResult,
  BULK_BATCH_SIZE,
  type QueryParams,
  sendWithRetries,
} from '../../api/client.ts';
import type { RequestProblem } from '../../api/problem.ts';
import type { BulkResponse, ResponseOf, Task } from '../../api/responses.ts';
import { pluralize } from '../../components/numbers.ts';
import type { TaskListFilter } from '../../route.ts';
import { getListKind, KIND_FILTERS, toListQuery } from './list-filters.ts';

export type BulkAction = 'pause' | 'resume' | 'run' | 'cancel';

/** The tasks that a bulk action applies to: explicit IDs, or all tasks that match the list's filter. */
export type BulkActionScope =
  | { readonly ids: readonly string[] }
  | { readonly matching: TaskListFilter /** `v1/tasks`, or the tasks of a namespace. */; readonly listPath: string };

/** The maximum number of task IDs in one request. */
const IDS_MAX = 1_000;

const PAST_TENSE: Readonly<Record<BulkAction, string>> = {
  pause: 'paused',
  resume: 'resumed',
  run: 'started',
  cancel: 'cancelled',
};

export const formatTaskCount = (count: number): string => pluralize(count, 'task', 'tasks');

/** Applies a bulk action in batches until the node has reached the last task. Calls `onProgress` after each batch. */
export async function runBulkAction(
  client: ApiClient,
  verb: BulkAction,
  chosen: BulkActionScope,
  onProgress: (message: string, warnings: readonly string[]) => void,
): Promise<RequestProblem | null> {
  if (verb === 'run' && 'ids' in chosen && chosen.ids.length === 1) {
    // A bulk run omits a task with `after`, and does not warn about dependent tasks.
    const result = await client.send<Task>('POST', `v1/tasks/${chosen.ids[0]}/run`);
    if (result.ok) onProgress(`${formatTaskCount(1)} ${PAST_TENSE.run}.`, result.value.warnings ?? []);
    return result.ok ? null : result.problem;
  }
  const filters = await resolveBulkFilters(client, chosen);
  if (!filters.ok) return filters.problem;
  const path = `${'listPath' in chosen ? chosen.listPath : 'v1/tasks'}/bulk/${verb}`;
  let done = 0;
  let failed = 0;
  let warnings: readonly string[] = [];
  let cause = 'please try again';
  for (const filter of filters.value) {
    let cursor: string | null = null;
    do {
      const body: string = JSON.stringify({ filter, limit: BULK_BATCH_SIZE, cursor });
      // A retried `run` could start runs twice. All other actions are idempotent.
      const result =
        verb === 'run'
          ? await client.send<BulkResponse>('POST', path, { body })
          : await sendWithRetries<BulkResponse>(client, path, body);
      if (!result.ok) return result.problem;
      done += result.value.done;
      const { refused = [] } = result.value;
      failed += result.value.failed.length + refused.length;
      cause = refused[0]?.error.detail ?? cause;
      warnings = [...warnings, ...(result.value.warnings ?? [])];
      cursor = result.value.next_cursor;
      const notDone = failed === 0 ? '' : ` ${formatTaskCount(failed)} could not be changed: ${cause}.`;
      const isLast = cursor === null && filter === filters.value.at(-1);
      const soFar = isLast ? '.' : ' so far. Keep this page open until it is done.';
      onProgress(`${formatTaskCount(done)} ${PAST_TENSE[verb]}${soFar}${notDone}`, warnings);
    } while (cursor !== null);
  }
  return null;
}

/**
 * Returns the filters of the bulk requests. A list filter that the bulk API lacks is resolved to task IDs first. This
 * includes the health state, which the action itself changes.
 */
async function resolveBulkFilters(client: ApiClient, chosen: BulkActionScope): Promise<ApiResult<readonly object[]>> {
  if ('ids' in chosen) return { ok: true, value: [toBulkFilter(chosen)] };
  const { state, health, target } = chosen.matching;
  if (state !== 'failing' && health === '' && target === '') return { ok: true, value: [toBulkFilter(chosen)] };
  const filters: object[] = [];
  let cursor: string | null = null;
  do {
    const query: QueryParams = { ...toListQuery(chosen.matching), limit: IDS_MAX, cursor };
    const result = await client.get<ResponseOf<'listTasks'>>(chosen.listPath, query);
    if (!result.ok) return result;
    if (result.value.items.length > 0) filters.push({ ids: result.value.items.map(({ id }) => id) });
    cursor = result.value.next_cursor;
  } while (cursor !== null);
  return { ok: true, value: filters };
}

export function toBulkFilter(chosen: BulkActionScope): Readonly<Record<string, unknown>> {
  if ('ids' in chosen) return { ids: chosen.ids };
  const { name, state, tag, payload } = chosen.matching;
  const { recurring, jobs } = KIND_FILTERS[getListKind(chosen.matching)];
  const wanted = {
    ...(name === '' ? {} : { name_contains: name }),
    ...(tag === '' ? {} : { tag }),
    ...(state === '' ? {} : { state }),
    // The node refuses this filter. Without it, the action would apply to more tasks than the list has.
    ...(payload === '' ? {} : { payload }),
    ...(recurring === '' ? {} : { recurring: recurring === 'true' }),
    ...(jobs === 'false' ? { one_time_jobs: false } : {}),
  };
  return Object.keys(wanted).length === 0 ? { all: true } : wanted;
}

/** The selected tasks of the list. A shift-click selects the range from the previously clicked task. */
export interface TaskSelection {
  readonly ids: ReadonlySet<string>;
  /** Whether all tasks that match the filter are selected, including those on other pages. */
  readonly isAll: boolean;
  toggle(id: string, withShift: boolean): void;
  togglePage(): void;
  selectAll(): void;
  clear(): void;
}

/** Manages the selection of the task list. The selection is cleared when `filterKey` changes. */
export function useSelection(shown: readonly string[], filterKey: string): TaskSelection {
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const [isAll, setAll] = useState(false);
  const [last, setLast] = useState<string | null>(null);
  const clear = (): void => {
    setIds(new Set());
    setAll(false);
    setLast(null);
  };
  useEffect(clear, [filterKey]);
  return {
    ids,
    isAll,
    toggle(id, withShift) {
      if (!shown.includes(id)) return;
      setIds(toggleSelection(ids, shown, id, withShift ? last : null));
      setAll(false);
      setLast(id);
    },
    togglePage() {
      setIds(shown.every((id) => ids.has(id)) ? new Set() : new Set(shown));
      setAll(false);
    },
    selectAll: () => setAll(true),
    clear,
  };
}

export function toggleSelection(
  ids: ReadonlySet<string>,
  shown: readonly string[],
  id: string,
  from: string | null,
): ReadonlySet<string> {
  const next = new Set(ids);
  const isOn = !ids.has(id);
  const [first, end] = [shown.indexOf(from ?? id), shown.indexOf(id)].toSorted((one, other) => one - other);
  const between = first === undefined || first < 0 ? [id] : shown.slice(first, (end ?? first) + 1);
  for (const one of between) {
    if (isOn) next.add(one);
    else next.delete(one);
  }
  return next;
}
