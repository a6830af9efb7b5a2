import { destinationOf } from '../../tasks/callbacks/destination.ts';
import { matchesTarget } from '../../tasks/callbacks/target-filter.ts';
import type { ApiClient } from '../api/client.ts';
import type { ListedTask, ResponseOf, Task } from '../api/responses.ts';
import { type FetchState, useFetch } from '../api/use-fetch.ts';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { type RunListFilter, TASK_ID_PATTERN } from '../route.ts';
import { QUEUED_STATE, resolveTimeBound, showsNotifications } from './run-query.ts';

/** A due occurrence that has no execution yet, and therefore no run number. */
export interface QueuedOccurrence extends Pick<ListedTask, 'job'> {
  readonly run: null;
  readonly task: Task;
  readonly task_id: string;
  readonly target: string;
  readonly scheduled_at: string;
  readonly queued: NonNullable<Task['queued']>;
}

interface QueuedOccurrences extends Pick<FetchState<unknown>, 'problem' | 'reload'> {
  readonly items: readonly QueuedOccurrence[];
  readonly isLoading: boolean;
  readonly hasMore: boolean;
}

const OCCURRENCES_MAX = 50;
/** In a list of several states, a backlog must not bury the runs that have started. */
const MIXED_OCCURRENCES_MAX = 5;

/** Polls the oldest queued occurrences that match the filter, at most one per task. */
export function useQueuedOccurrences(
  client: ApiClient,
  filter: RunListFilter,
  isEnabled: boolean,
  intervalMs: number,
): QueuedOccurrences {
  const { task, name, job, tag, target } = filter;
  const limit = filter.state === QUEUED_STATE ? OCCURRENCES_MAX : MIXED_OCCURRENCES_MAX;
  const listPath = scopePath(useSelectedNamespace(), 'v1/tasks');
  const taskPath = TASK_ID_PATTERN.test(task) ? `v1/tasks/${task}` : null;
  const path = !isEnabled ? null : task === '' ? listPath : taskPath;
  const notifications = showsNotifications(filter) ? '' : 'false';
  const query =
    task === '' ? { name, job, tag, target, notifications, order: 'next', runs: 1, limit: OCCURRENCES_MAX + 1 } : {};
  const { value, problem, current, reload } = useFetch<ResponseOf<'listTasks'> | Task>(client, path, query, intervalMs);
  const loaded = current ? value : null;
  const tasks = loaded === null ? [] : 'items' in loaded ? loaded.items : matchesTask(filter, loaded) ? [loaded] : [];
  const all = tasks.flatMap((one) => toOccurrence(one) ?? []);
  const fromMs = parseTimeBound(filter.from) ?? Number.NEGATIVE_INFINITY;
  const toMs = parseTimeBound(filter.to) ?? Number.POSITIVE_INFINITY;
  const inRange = all.filter(
    ({ scheduled_at }) => Date.parse(scheduled_at) >= fromMs && Date.parse(scheduled_at) < toMs,
  );
  const firstOmitted = inRange[limit] ?? all[OCCURRENCES_MAX];
  return {
    items: inRange.slice(0, limit),
    hasMore: firstOmitted !== undefined && Date.parse(firstOmitted.scheduled_at) < toMs,
    isLoading: path !== null && !current && problem === null,
    problem: path === null || problem?.status === 404 ? null : problem,
    reload,
  };
}

const matchesTask = ({ name, tag, target }: RunListFilter, task: Task): boolean =>
  (task.name ?? task.key ?? '').toLowerCase().includes(name.toLowerCase()) &&
  (tag === '' || task.tags.includes(tag)) &&
  (target === '' || matchesTarget(target, task));

function toOccurrence(task: ListedTask): QueuedOccurrence | null {
  const { id, queued, next_at, job } = task;
  if (queued == null) return null;
  return {
    run: null,
    task,
    ...(job && { job }),
    task_id: id,
    target: destinationOf(task).target,
    scheduled_at: next_at ?? queued.since,
    queued,
  };
}

const parseTimeBound = (text: string): number | null =>
  text === '' ? null : Date.parse(resolveTimeBound(text, Date.now()));
