import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { Execution, HealthReport, NamedTask, RecentRun, ResponseOf, Task } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { formatState } from '../../components/badge.tsx';
import { isLeaderless, useLastKnownStatus } from '../../components/last-known-status.ts';
import { formatTaskLabel } from '../../components/names.ts';
import { useNamespacedPath, useSelectedNamespace } from '../../components/namespace.tsx';
import { seemsToAwaitUpstream } from '../../runs/upstream-wait.ts';

/** Selects, labels and orders the tasks and runs of the actor list. */

export const ROWS_MAX = 6;
export const LIST_REFRESH_MS = 5_000;
const RUNNING_ROWS_MAX = 3;
const ID_END_CHARS = 5;
const KEY_END_CHARS = 8;
/** The states that are listed first, worst first. */
const URGENT_STATES = [
  'overdue',
  'failing',
  'failed',
  'unknown',
  'blocked',
  'retrying',
  'waiting to retry',
  'queued',
  'running',
];

export interface ActorRow {
  readonly id: string;
  readonly label: string;
  readonly state: string;
  /** A run number. It stays visible when the label is truncated. */
  readonly suffix?: string | undefined;
  /** Distinguishes the task from others with the same label. It stays visible too. */
  readonly detail?: string | undefined;
}

/** Returns the end of the task's key or id, because those of one job type begin alike. */
function formatDetail({ id, key, name }: NamedTask): string {
  if (key == null || name === null) return `…${id.slice(-ID_END_CHARS)}`;
  const chars = [...(key.startsWith(`${name}:`) ? key.slice(name.length + 1) : key)];
  return chars.length > KEY_END_CHARS ? `…${chars.slice(-KEY_END_CHARS).join('')}` : chars.join('');
}

/** Removes the detail of each row whose label no other task has. */
export function omitNeedlessDetails(rows: readonly ActorRow[], all: readonly ActorRow[]): readonly ActorRow[] {
  const isShared = (row: ActorRow) => all.some(({ label, detail }) => label === row.label && detail !== row.detail);
  return rows.map((row) => (isShared(row) ? row : { ...row, detail: undefined }));
}

/** The state of the task machine says nothing about the runs: a task is `scheduled` until it is `completed`. */
function formatTaskState({ state, job_state, health = 'healthy', last_run: run, queued }: Task): string {
  if (job_state !== undefined && (health === 'healthy' || state !== 'scheduled')) return job_state;
  if (health === 'failing' && state === 'completed' && run?.state === 'failed') return 'failed';
  if (health !== 'healthy') return health;
  if (state !== 'scheduled') return state;
  if (run?.state === 'attempting' || run?.state === 'running') return 'running';
  return queued == null ? state : 'queued';
}

export const toTaskRow = (task: Task): ActorRow => ({
  id: task.id,
  label: formatTaskLabel(task),
  detail: formatDetail(task),
  state: formatTaskState(task),
});

export function toRunRow(task: NamedTask, run: Execution | RecentRun): ActorRow {
  const attempts = typeof run.attempts === 'number' ? run.attempts : run.attempts.length;
  const state = 'queued' in run && run.queued != null ? 'queued' : formatState({ state: run.state, attempts });
  return {
    id: `${task.id}/${run.run}`,
    label: formatTaskLabel(task),
    detail: formatDetail(task),
    suffix: `#${run.run}`,
    state,
  };
}

function toLastRunRow(task: Task): readonly ActorRow[] {
  if (task.last_run === null || task.last_run.state === 'succeeded') return [];
  const row = toRunRow(task, { ...task.last_run, run: task.run_count });
  if (seemsToAwaitUpstream(task)) return [{ ...row, state: 'waiting' }];
  return [task.health === 'blocked' && task.last_run.state === 'waiting' ? { ...row, state: 'queued' } : row];
}

/** Lists all urgent rows, and fills the list with the others, which are reloaded more often and so take precedence. */
export function mergeRows(urgent: readonly ActorRow[], others: readonly ActorRow[]): readonly ActorRow[] {
  const rankOf = ({ state }: ActorRow): number => [...URGENT_STATES, state].indexOf(state);
  const sort = (rows: readonly ActorRow[]) => rows.toSorted((one, other) => rankOf(one) - rankOf(other));
  const rows = new Map([...urgent, ...sort(others)].map((row) => [row.id, row]));
  return sort([...rows.values()].slice(0, Math.max(ROWS_MAX, new Set(urgent.map(({ id }) => id)).size)));
}

/** Reads the tasks and runs that are behind the open incidents, or are running. */
export function useUrgentRows(client: ApiClient, isEnabled: boolean) {
  const namespace = useSelectedNamespace();
  const isStale = isLeaderless(useLastKnownStatus());
  const { value: health } = useFetch<HealthReport>(
    client,
    isEnabled ? 'v1/health' : null,
    { namespace, ...(isStale && { consistency: 'stale' }) },
    LIST_REFRESH_MS,
  );
  const runsPath = useNamespacedPath('v1/executions');
  const query = { state: 'attempting,running', limit: RUNNING_ROWS_MAX, notifications: 'false' };
  const open = useFetch<ResponseOf<'listAllExecutions'>>(client, isEnabled ? runsPath : null, query, LIST_REFRESH_MS);
  const [affected, setAffected] = useState<readonly Task[]>([]);
  useEffect(() => {
    const controller = new AbortController();
    // Every incident gets one row before any gets a second, and jobs of one type share a row, so that none is hidden.
    const ranked = (health?.incidents ?? []).flatMap(({ tasks }) =>
      [...new Map(tasks.map((task) => [formatTaskLabel(task), task.id])).values()].map((id, rank) => ({ id, rank })),
    );
    const ids = [...new Set(ranked.sort((one, other) => one.rank - other.rank).map(({ id }) => id))];
    const reads = ids.slice(0, ROWS_MAX).map((id) => client.get<Task>(`v1/tasks/${id}`, {}, controller.signal));
    void Promise.all(reads).then((results) => {
      if (!controller.signal.aborted) setAffected(results.flatMap((result) => (result.ok ? [result.value] : [])));
    });
    return () => controller.abort();
  }, [client, health]);
  if (!isEnabled) return { tasks: [], runs: [] };
  const running = open.value?.items ?? [];
  const runningTasks = running.map((run) => ({ ...toRunRow(run.task, run), id: run.task.id, suffix: undefined }));
  return {
    tasks: [...runningTasks, ...affected.map(toTaskRow)],
    runs: [...affected.flatMap(toLastRunRow), ...running.map((run) => toRunRow(run.task, run))],
  };
}
