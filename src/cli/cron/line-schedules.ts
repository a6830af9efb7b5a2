import { type NewTask, type Task, type Xcron, XcronError } from '../../client/client.ts';
import { JOB_DEADLINE_MAX_MS } from '../../tasks/limits.ts';
import { serializeDuration } from '../../text/duration.ts';
import type { CronLine } from './load-crontab.ts';
import { KILL_GRACE_MS } from './process-groups.ts';

export interface ScheduleContext {
  readonly client: Xcron;
  readonly app: string;
  readonly namespace: string | null;
  readonly log: (message: string) => void;
  readonly warn: (message: string) => void;
}

/** Marks a task that is paused only until its running commands have finished, and is then cancelled. */
const REMOVED_TAG = 'cron-removed';
/** The runner enforces a deadline itself, and needs this long to end the command and to report its output. */
const DEADLINE_MARGIN_MS = 3 * KILL_GRACE_MS;

export const toOwnerTag = (app: string): string => `cron:${app}`;

/** Everything that a node learns about a line. It includes neither the command nor a variable. */
function toTask(app: string, { name, schedule, timezone, delayMs, settings }: CronLine): NewTask & { key: string } {
  const { attempts = 1, overlap = 'allow', misfire = 'skip', deadline = JOB_DEADLINE_MAX_MS } = settings;
  return {
    key: `${app}:${name}`,
    name: `${app}:${name}`,
    tags: [toOwnerTag(app)],
    schedule: schedule ?? '',
    timezone,
    callback: { url: `xcron://${app}/${name}`, body: { job: name } },
    ...(attempts > 1 ? { delivery: 'at_least_once', retry: { attempts } } : { delivery: 'at_most_once' }),
    overlap,
    misfire,
    deadline: serializeDuration(Math.min(deadline + DEADLINE_MARGIN_MS, JOB_DEADLINE_MAX_MS)),
    ...(delayMs > 0 && { jitter: serializeDuration(delayMs) }),
  };
}

/**
 * Each step is idempotent, so several runners can take the same ones. Adding a missing line is always allowed, and is
 * repeated until it succeeds. Resolves to false if the node has rejected the change of a registered line.
 */
export async function syncSchedules(
  context: ScheduleContext,
  lines: readonly CronLine[],
  { mayChange, mayPrune }: { readonly mayChange: boolean; readonly mayPrune: boolean },
): Promise<boolean> {
  const { client, app, namespace, log, warn } = context;
  const stored = new Map<string, Task>();
  let isAccepted = true;
  // A client without a namespace lists the tasks of all namespaces.
  for await (const task of client.list({ tag: toOwnerTag(app) }))
    if (task.namespace === namespace && task.finished_at === null && task.key?.startsWith(`${app}:`))
      stored.set(task.key, task);
  for (const line of lines.filter(({ schedule }) => schedule !== null)) {
    const { key, ...task } = toTask(app, line);
    const existing = stored.get(key);
    stored.delete(key);
    try {
      if (existing === undefined || existing.tags.includes(REMOVED_TAG)) {
        await (existing === undefined ? add : restore)(context, key, task);
        log(`line ${line.line} is registered as ${key}`);
      } else if (mayChange && (await client.put(key, task)).result === 'changed') log(`changed ${key}`);
    } catch (error) {
      // One line that the node rejects, for example for its quota, must not block the others.
      if (!(error instanceof XcronError) || ![400, 409, 422].includes(error.status ?? 0)) throw error;
      warn(`line ${line.line} is not registered as ${key}: ${error.message}`);
      if (existing !== undefined) isAccepted = false;
    }
  }
  if (mayPrune) for (const task of stored.values()) await prune(context, task);
  return isAccepted;
}

/** Unlike an upsert, this never replaces what a runner with another file has just created. */
async function add({ client, app }: ScheduleContext, key: string, task: NewTask): Promise<void> {
  try {
    await client.create({ ...task, key });
  } catch (error) {
    const isTaken = error instanceof XcronError && error.code === 'key_taken';
    if (!isTaken || (await client.get({ key }))?.tags.includes(toOwnerTag(app)) !== true) throw error;
  }
}

/** The mark is removed last, so that an interrupted attempt is repeated. A concurrent `prune` may pause it again. */
async function restore({ client }: ScheduleContext, key: string, task: NewTask): Promise<void> {
  await client.resume({ key });
  if ((await client.put(key, task)).task.state === 'paused') await client.resume({ key });
}

/**
 * A cancellation would end running commands, so it waits for them. The pause prevents further ones, and keeps due runs
 * from failing for lack of a worker.
 */
async function prune({ client, log }: ScheduleContext, { id, key, state, tags }: Task): Promise<void> {
  if (state !== 'paused') {
    await client.update(id, { tags: [...new Set([...tags, REMOVED_TAG])] });
    // Another runner may have restored the line in between.
    if (!(await client.pause(id)).tags.includes(REMOVED_TAG)) return void (await client.resume(id));
  }
  const running = await client.allExecutions({ task_id: id, state: ['attempting', 'running'] }).next();
  if (running.done !== true || (await client.get(id))?.state !== 'paused') return;
  await client.cancel(id);
  log(`removed ${key}`);
}
