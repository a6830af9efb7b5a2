import { useEffect, useRef, useState } from 'preact/hooks';
import { type ApiClient, BULK_BATCH_SIZE, type QueryParams, sendWithRetries } from '../../api/client.ts';
import type { RequestProblem } from '../../api/problem.ts';
import type { BulkResponse, ResponseOf, Task } from '../../api/responses.ts';
import { pluralize } from '../../components/numbers.ts';
import { type TaskListFilter, taskListUrl } from '../../route.ts';
import { toListQuery } from './list-filters.ts';

/** `restore` applies to one task only. */
export type BulkAction = 'pause' | 'resume' | 'run' | 'cancel' | 'restore';

/** The API's maximum page size. */
const PAGE_ITEMS_MAX = 1_000;

/** The past tense of each action, and the tasks that the node skips. */
const WORDS: Readonly<Record<BulkAction, { readonly done: string; readonly skipped?: string }>> = {
  pause: { done: 'paused', skipped: 'already paused or finished' },
  resume: { done: 'resumed', skipped: 'not paused' },
  run: { done: 'started', skipped: 'paused or finished' },
  cancel: { done: 'cancelled', skipped: 'already finished' },
  restore: { done: 'restored' },
};

export const formatTaskCount = (count: number): string => pluralize(count, 'task', 'tasks');

/** Applies an action in batches. Calls `onProgress` after each batch. */
export async function runBulkAction(
  client: ApiClient,
  verb: BulkAction,
  ids: readonly string[],
  onProgress: (message: string, warnings: readonly string[]) => void,
): Promise<RequestProblem | null> {
  const words = WORDS[verb];
  // A bulk run omits a task with `after`, and does not warn about dependent tasks.
  if (verb === 'restore' || (verb === 'run' && ids.length === 1)) {
    const result = await client.send<Task>('POST', `v1/tasks/${ids[0]}/${verb}`);
    if (result.ok) onProgress(`${formatTaskCount(1)} ${words.done}.`, result.value.warnings ?? []);
    return result.ok ? null : result.problem;
  }
  const path = `v1/tasks/bulk/${verb}`;
  let done = 0;
  let failed = 0;
  let warnings: readonly string[] = [];
  let cause = 'please try again';
  for (let at = 0; at < ids.length; at += BULK_BATCH_SIZE) {
    let cursor: string | null = null;
    do {
      const body: string = JSON.stringify({ filter: { ids: ids.slice(at, at + BULK_BATCH_SIZE) }, cursor });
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
      const isLast = cursor === null && at + BULK_BATCH_SIZE >= ids.length;
      const skipped = isLast ? ids.length - done - failed : 0;
      const sentences = [
        `${formatTaskCount(done)} ${words.done}${isLast ? '.' : ' so far. Keep this page open until it is done.'}`,
        skipped > 0 && `${pluralize(skipped, 'task was', 'tasks were')} ${words.skipped}.`,
        failed > 0 && `${formatTaskCount(failed)} could not be changed: ${cause}.`,
      ];
      onProgress(sentences.filter(Boolean).join(' '), warnings);
    } while (cursor !== null);
  }
  return null;
}

/** The selected tasks of all pages. A shift-click selects the range from the previously clicked task. */
export interface TaskSelection {
  readonly ids: ReadonlySet<string>;
  readonly isPageSelected: boolean;
  /** True while `selectAll` reads the matching tasks. */
  readonly isLoading: boolean;
  readonly problem: RequestProblem | null;
  toggle(id: string, withShift: boolean): void;
  togglePage(): void;
  /** Reads the IDs, so that an action has an exact count, allows exceptions, and omits tasks that are created later. */
  selectAll(): void;
  clear(): void;
}

/** Manages the selection of the task list. The selection is cleared when the filter changes. */
export function useSelection(
  client: ApiClient,
  listPath: string,
  shown: readonly string[],
  filter: TaskListFilter,
): TaskSelection {
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const [last, setLast] = useState<string | null>(null);
  const [isLoading, setLoading] = useState(false);
  const loading = useRef<AbortController | null>(null);
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const clear = (): void => {
    setIds(new Set());
    setLast(null);
    setProblem(null);
    setLoading(false);
    loading.current?.abort();
  };
  useEffect(() => clear, [listPath, taskListUrl(filter)]);
  const selectAll = async (): Promise<void> => {
    const controller = new AbortController();
    loading.current = controller;
    setLoading(true);
    const found = new Set<string>();
    let cursor: string | null = null;
    do {
      const query: QueryParams = { ...toListQuery({ ...filter, order: '' }), limit: PAGE_ITEMS_MAX, cursor };
      const result = await client.get<ResponseOf<'listTasks'>>(listPath, query, controller.signal);
      if (controller.signal.aborted) return;
      setProblem(result.ok ? null : result.problem);
      if (!result.ok) return setLoading(false);
      for (const { id } of result.value.items) found.add(id);
      cursor = result.value.next_cursor;
    } while (cursor !== null);
    setIds(found);
    setLoading(false);
  };
  const isPageSelected = shown.length > 0 && shown.every((id) => ids.has(id));
  return {
    ids,
    isPageSelected,
    isLoading,
    problem,
    toggle(id, withShift) {
      if (!shown.includes(id)) return;
      setIds(toggleSelection(ids, shown, id, withShift ? last : null));
      setLast(id);
    },
    togglePage: () =>
      setIds(new Set(isPageSelected ? [...ids].filter((id) => !shown.includes(id)) : [...ids, ...shown])),
    selectAll: () => void selectAll(),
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
