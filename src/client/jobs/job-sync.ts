import { runDetached } from '../async-context.ts';
import { hasScheduleEnded } from '../ended-schedule.ts';
import { XcronError } from '../errors.ts';
import { isRetryable, sleep } from '../requests/retry.ts';
import type { CallOptions, NewTask } from '../types.ts';
import type { ErrorHook, Receiving } from '../worker/worker-types.ts';
import type { TaskClient } from './job-task-client.ts';

export interface SyncOptions extends CallOptions {
  /** Also cancels the schedules of this app that are no longer among its jobs. */
  readonly prune?: boolean | undefined;
}

/** The task keys of the schedules, by what happened to them. */
export type SyncResult = Readonly<Record<'created' | 'changed' | 'unchanged' | 'pruned', readonly string[]>>;

/** The schedules that the code of an app defines. */
export interface AppSchedules {
  readonly client: TaskClient;
  readonly app: string;
  readonly namespace: string | undefined;
  readonly schedules: readonly JobSchedule[];
}

interface JobSchedule {
  readonly key: string;
  buildTask(): Promise<Omit<NewTask, 'key'>>;
}

const QUOTA_FULL = 'quota_exceeded';
const RETRY_MIN_MS = 1_000;
const RETRY_MAX_MS = 60_000;

export async function syncSchedules(
  context: AppSchedules,
  { prune = false, ...options }: SyncOptions,
): Promise<SyncResult> {
  const { client, app, schedules } = context;
  const keys: Record<keyof SyncResult, string[]> = { created: [], changed: [], unchanged: [], pruned: [] };
  for (const schedule of schedules) keys[await register(context, schedule, options)].push(schedule.key);
  if (!prune) return keys;
  const defined = new Set(schedules.map(({ key }) => key));
  for await (const { id, key, namespace, finished_at } of client.list({ tag: `app:${app}` }, options)) {
    // A client without a namespace lists the tasks of all namespaces.
    if ((namespace ?? undefined) !== context.namespace) continue;
    const [owner, , ...jobKey] = key?.split(':') ?? [];
    const isSchedule = key !== null && owner === app && jobKey.length === 0;
    if (!isSchedule || defined.has(key) || finished_at !== null) continue;
    await client.cancel(id, options);
    keys.pruned.push(key);
  }
  return keys;
}

/**
 * The node accepts a schedule whose `ends_at` or timestamp has passed if it is unchanged. It also accepts one whose
 * time is over seven days old, if the job has no active schedule (`planPut`).
 */
async function register(
  { client, app }: AppSchedules,
  { key, buildTask }: JobSchedule,
  options: CallOptions,
): Promise<'created' | 'changed' | 'unchanged'> {
  const task = await buildTask();
  try {
    const { result } = await client.put(key, { ...task, tags: [`app:${app}`, ...(task.tags ?? [])] }, options);
    // An old version of the app reverts the schedule whenever it starts.
    if (result === 'changed')
      console.warn(`xcron: changed the schedule or settings of ${key}; it runs at "${task.schedule}"`);
    return result;
  } catch (error) {
    if (!(error instanceof XcronError) || error.status === null) throw error;
    error.message = `the schedule of the job ${key} is not registered: ${error.message}`;
    throw error;
  }
}

/**
 * Registers the schedules and starts the worker. A schedule that has ended or exceeds the quota is only reported,
 * because it is the worker that frees the quota.
 */
export async function syncAndWork(
  context: AppSchedules,
  onError: ErrorHook,
  startWorker: () => Receiving | Promise<Receiving>,
): Promise<Receiving> {
  const overQuota: JobSchedule[] = [];
  for (const schedule of context.schedules)
    await register(context, schedule, {}).catch((error: unknown) => {
      if (!(error instanceof XcronError && (error.code === QUOTA_FULL || hasScheduleEnded(error)))) throw error;
      onError(`xcron: ${error.message}`, error.status);
      if (error.code === QUOTA_FULL) overQuota.push(schedule);
    });
  const worker = await startWorker();
  const stopping = new AbortController();
  void runDetached(() => registerLater(context, overQuota, onError, stopping.signal));
  return {
    ready: worker.ready,
    stop(options) {
      stopping.abort();
      return worker.stop(options);
    },
  };
}

async function registerLater(
  context: AppSchedules,
  schedules: readonly JobSchedule[],
  onError: ErrorHook,
  signal: AbortSignal,
): Promise<void> {
  const pending = new Set(schedules);
  for (let delayMs = RETRY_MIN_MS; pending.size > 0; delayMs = Math.min(2 * delayMs, RETRY_MAX_MS)) {
    await sleep(delayMs, [signal], false);
    for (const schedule of pending) {
      try {
        await register(context, schedule, { signal });
      } catch (error) {
        if (signal.aborted || (error instanceof XcronError && error.code === 'node_stopped')) return;
        if (error instanceof XcronError && (error.code === QUOTA_FULL || isRetryable(error, true))) break;
        onError(`xcron: ${(error as Error).message}`, null);
      }
      pending.delete(schedule);
    }
  }
}
