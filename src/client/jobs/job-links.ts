/** The option `after`, which lets the schedule of a job wait for other jobs or tasks (docs/dependencies.md). */

export const INHERITED_SCHEDULE = '@after';

/** A task with the keys of its upstream tasks. */
export interface LinkedTask {
  readonly key: string;
  readonly after?: readonly string[] | null | undefined;
}

interface LinkOptions {
  readonly schedule?: string | undefined;
  readonly after?: readonly string[] | null | undefined;
  readonly timezone?: string | undefined;
  readonly dst?: string | undefined;
}

/** Checks what a definition can show without the other jobs of its app. */
export function checkAfter(job: string, options: LinkOptions): void {
  const { after, schedule = INHERITED_SCHEDULE } = options;
  if (after == null) return;
  const subject = `the option after of the job ${job}`;
  if (!Array.isArray(after) || !after.every((name) => typeof name === 'string'))
    throw new TypeError(`${subject} must be an array of job names, such as ['extract']`);
  if (after.includes(job)) throw new TypeError(`the job ${job} cannot run after itself`);
  if (schedule !== INHERITED_SCHEDULE) return;
  if (after.length === 0) throw new TypeError(`${subject} is empty: name a job, or give ${job} a schedule`);
  // A node would ignore these options.
  const inherited = (['timezone', 'dst'] as const).find((option) => options[option] != null);
  if (inherited !== undefined)
    throw new TypeError(`the job ${job} inherits ${inherited} with its schedule: remove it, or give ${job} a schedule`);
}

const isTaskKey = (name: string): boolean => name.includes(':');

export const toUpstreamKey = (app: string, name: string): string => (isTaskKey(name) ? name : `${app}:${name}`);

interface LinkedJob {
  readonly name: string;
  readonly recurrence: LinkOptions | null;
}

/** Checks that each job name in `after` belongs to a job with a schedule. Only a node can check a task key. */
export function checkUpstreamJobs(app: string, jobs: readonly LinkedJob[]): void {
  const jobsByName = new Map(jobs.map((job) => [job.name, job]));
  for (const job of jobs)
    for (const name of job.recurrence?.after ?? []) {
      if (isTaskKey(name)) continue;
      const upstream = jobsByName.get(name);
      const subject = `the job ${job.name} runs after ${name}`;
      if (upstream === undefined)
        throw new TypeError(
          `${subject}, but the app ${app} has no such job: if another program registers it, write its key, such as ${app}:${name}`,
        );
      if (upstream.recurrence === null)
        throw new TypeError(
          `${subject}, which has no schedule: give ${name} one, or let its handler enqueue ${job.name}`,
        );
    }
}

/**
 * Moves upstream tasks before their dependent tasks, and otherwise keeps the order. Throws if they form a cycle.
 * `sortByDependencies` does not report one, and needs a newer runtime than the client does.
 */
export function sortUpstreamFirst<Task extends LinkedTask>(tasks: readonly Task[]): Task[] {
  const tasksByKey = new Map(tasks.map((task) => [task.key, task]));
  const sorted = new Set<Task>();
  function visit(key: string, path: readonly string[]): void {
    const task = tasksByKey.get(key);
    if (task === undefined || sorted.has(task)) return;
    if (path.includes(key))
      throw new TypeError(`the jobs form a cycle: ${[...path.slice(path.indexOf(key)), key].join(' runs after ')}`);
    for (const upstreamKey of task.after ?? []) visit(upstreamKey, [...path, key]);
    sorted.add(task);
  }
  for (const { key } of tasks) visit(key, []);
  return [...sorted];
}
