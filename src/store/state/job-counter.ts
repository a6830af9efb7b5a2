import { jobTypeUrlOf } from '../../tasks/callbacks/destination.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { TaskTarget } from './rows/task-target.ts';
import { isCovered, type NamespaceCount } from './task-usage.ts';

const JOB_TYPES_PER_NAMESPACE_MAX = 1_000;

/** The unfinished jobs are counted first, so that their numbers do not wait for the history. */
export type CountPass = 'unfinished' | 'finished';

export const getCountPass = (state: Task['state']): CountPass =>
  state === 'scheduled' || state === 'paused' ? 'unfinished' : 'finished';

interface NamespaceJobs {
  /** The number of tasks in each state, with an endpoint and without recurrence, by the URL of their job type. */
  readonly types: Map<string, Record<Task['state'] | 'withEndpoint' | 'oneTime', number>>;
  /** Once a type is left out, none is added, because its count might lack earlier tasks. */
  isTruncated: boolean;
}

/**
 * The number of stored tasks of each job type. The first read starts one scan, and each change of a task that the scan
 * has passed updates the numbers. An index would instead slow down every enqueue.
 */
export class JobCounter {
  readonly namespaces = new Map<string | undefined, NamespaceJobs>();
  readonly through: Record<CountPass, NamespaceCount['through']> = { unfinished: null, finished: null };
  scan: Promise<void> | null = null;
  /** The newest stopped run of each stored task that has one. The task itself does not record a stop. */
  readonly #stoppedRuns = new Map<TaskId, number>();

  onRunStopped(taskId: TaskId, run: number): void {
    this.#stoppedRuns.set(taskId, Math.max(run, this.#stoppedRuns.get(taskId) ?? 0));
  }

  /** A job whose last run was stopped counts as cancelled, as in the list of jobs. */
  stateOf({ taskId, state, runCount }: Task): Task['state'] {
    return state === 'completed' && this.#stoppedRuns.get(taskId) === runCount ? 'cancelled' : state;
  }

  onTaskChanged(before: Task | undefined, after: Task | undefined): void {
    const from = before && this.stateOf(before);
    const to = after && this.stateOf(after);
    if (before !== undefined && after === undefined) this.#stoppedRuns.delete(before.taskId);
    if (this.through.unfinished === null || (from === to && before?.definition === after?.definition)) return;
    if (after && to && isCovered(this.through[getCountPass(to)], after.taskId)) this.add(after.definition, to, 1);
    if (before && from && isCovered(this.through[getCountPass(from)], before.taskId))
      this.add(before.definition, from, -1);
  }

  add(
    target: TaskTarget & { readonly schedule: { readonly kind: string | null } },
    state: Task['state'],
    change: number,
  ): void {
    const url = jobTypeUrlOf(target);
    if (change === 0 || url === null) return;
    const jobs: NamespaceJobs = this.namespaces.get(target.namespace) ?? { types: new Map(), isTruncated: false };
    let counts = jobs.types.get(url);
    if (counts === undefined) {
      jobs.isTruncated ||= jobs.types.size >= JOB_TYPES_PER_NAMESPACE_MAX;
      if (jobs.isTruncated) return;
      counts = { scheduled: 0, paused: 0, completed: 0, cancelled: 0, withEndpoint: 0, oneTime: 0 };
      jobs.types.set(url, counts);
      this.namespaces.set(target.namespace, jobs);
    }
    counts[state] += change;
    if (target.schedule.kind === 'once') counts.oneTime += change;
    if (target.jobType !== undefined) counts.withEndpoint += change;
    if (counts.scheduled + counts.paused + counts.completed + counts.cancelled === 0) jobs.types.delete(url);
  }
}
