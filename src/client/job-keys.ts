import { XcronError } from './errors.ts';
import type { TaskClient } from './job-task-client.ts';
import type { CallOptions, NewTask, Task } from './types.ts';

/**
 * Writes of jobs that have a key. A key maps to one task, and the node changes a task atomically, so producers in
 * different processes need no coordination.
 */
type KeyedTask = Omit<NewTask, 'key'>;

/** Every conflict means that another write has succeeded, so only heavy contention reaches this limit. */
const WRITE_ATTEMPTS_MAX = 50;
const CONFLICT_CODES = ['key_taken', 'task_finished', 'task_not_found', 'update_contended'];

/**
 * Ensures that a run starts after this call, with this payload. `put` cannot do that, because it treats a repeated
 * relative schedule as a retry of the first request.
 */
export async function enqueueByKey(
  client: TaskClient,
  key: string,
  task: KeyedTask,
  options: CallOptions,
): Promise<Task> {
  let activeId: string | null = null;
  let { schedule } = task;
  for (let attempt = 0; attempt < WRITE_ATTEMPTS_MAX; attempt += 1) {
    try {
      if (activeId === null) return await client.create({ ...task, key }, options);
      // A new time moves a pending run. If the run has started, the node schedules another one.
      const updated: Task = await client.update(activeId, { ...task, schedule, if_past: 'run' }, undefined, options);
      // The response shows the task as the update left it, so a run that is pending here starts after the update.
      if (updated.next_at !== null || updated.state === 'paused') return updated;
      // The new time equals that of the run that has started, and a task fires only once per instant.
      schedule = new Date(Date.parse(updated.schedule) + 1);
    } catch (error) {
      if (!(error instanceof XcronError && CONFLICT_CODES.includes(error.code))) throw error;
      if (error.code !== 'update_contended') activeId = error.code === 'key_taken' ? error.taskId : null;
      schedule = task.schedule;
    }
  }
  const message = `the job with the key ${key} conflicted with concurrent changes ${WRITE_ATTEMPTS_MAX} times; try again`;
  throw new XcronError(message, { code: 'update_contended', status: 409 });
}

/** Schedules a run at an instant. The call is idempotent: the same key and instant never run twice. */
export async function scheduleByKey(
  client: TaskClient,
  key: string,
  task: KeyedTask,
  options: CallOptions,
): Promise<Task> {
  const { task: stored } = await client.put(key, task, options);
  if (stored.over === true && task.if_past === 'run')
    throw new XcronError(
      `the job with the key ${key} was not scheduled: its time is over seven days old, so it may have run and been purged. Use enqueue() to run it`,
      { code: 'instant_past', status: 422 },
    );
  // `put` does not recreate a cancelled task whose instant has passed, but this job has never run.
  if (stored.state !== 'cancelled' || stored.run_count > 0) return stored;
  try {
    return await client.create({ ...task, key }, options);
  } catch (error) {
    if (!(error instanceof XcronError && error.code === 'key_taken')) throw error;
    return (await client.put(key, task, options)).task;
  }
}

/** Cancels the job with this key. Returns false if there is none, or if it has finished. */
export async function cancelByKey(client: TaskClient, key: string, options: CallOptions): Promise<boolean> {
  const task = await client.get({ key }, options);
  if (task === null || task.finished_at !== null) return false;
  return (await client.cancel({ key }, options)).state === 'cancelled';
}

export type KeyQueue = <T>(key: string, write: () => Promise<T>) => Promise<T>;

/** Runs the writes of each key in call order, so that the last call of a process wins. */
export function createKeyQueue(): KeyQueue {
  const tails = new Map<string, Promise<void>>();
  return (key, write) => {
    const written = (tails.get(key) ?? Promise.resolve()).then(write);
    const release = (): void => {
      if (tails.get(key) === tail) tails.delete(key);
    };
    const tail = written.then(release, release);
    tails.set(key, tail);
    return written;
  };
}
