import type { Clock } from '../../../lib/base/clock.ts';
import { Heap } from '../../../lib/collections/heap.ts';
import { YoungGenerationMap } from '../../../lib/collections/young-map.ts';
import type { Projection } from '../../../store/state/projection.ts';
import { hasLargeBody } from '../../../tasks/callbacks/large-bodies.ts';
import type { AttemptRef, TaskEvent } from '../../../tasks/evolve/event.ts';
import { getLeaseMs } from '../../../tasks/execution.ts';
import { getNamespacedKey, type NamespacedKey } from '../../../tasks/namespaced-key.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { DueScanner } from '../due-scanner.ts';
import type { ConcurrencyLimiter } from '../limiters/concurrency-limiter.ts';
import type { SharedLimits } from '../limiters/shared-limits.ts';
import { formatGroupId, type GroupLimiter } from '../queues/group-limiter.ts';
import type { GroupShare, JobShares } from '../queues/job-shares.ts';
import type { QueuedRef, TargetQueueKey } from '../queues/queue-key.ts';

interface RunningJobsOptions {
  readonly projection: Pick<Projection, 'entities'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly shares: JobShares;
  readonly groups: Pick<GroupLimiter, 'count'>;
  readonly limits: Pick<SharedLimits, 'countJob'>;
  readonly limiter: Pick<ConcurrencyLimiter, 'releaseLimit'>;
  readonly scanner: Pick<DueScanner, 'refresh'>;
}

/**
 * A large job (LARGE_BODY_CHARS) takes a whole poll. If it counted as one job, small jobs would also get only one per
 * poll. They still wait for the polls of a burst of large jobs, unless those have their own app.
 */
const LARGE_JOB_WEIGHT = 8;

interface RunningJob {
  readonly taskId: TaskId;
  readonly run: number;
  readonly queue: TargetQueueKey;
  readonly share: GroupShare;
  /** Set if the job has a `group_concurrency`. */
  readonly groupId: string | null;
  readonly weight: number;
  /** Whether its work can outlast its handler, until a report. */
  readonly isReported: boolean;
  /** The number of the attempt that a polling worker has received and may still be running. */
  handedOut: number | null;
  /** Whether it counts for its type and group. */
  isCounted: boolean;
  /** Set once the attempt has ended before its handler. */
  stopping: Stopping | null;
}

interface Stopping {
  readonly key: NamespacedKey | null;
  /** Whether a client has stopped the run. */
  readonly isStopped: boolean;
  waiting: QueuedRef | null;
}

/**
 * The jobs of workers, from their claim until their handler has returned. They count for their type and group (Q10 and
 * Q13 in `scheduler.ts`).
 *
 * A cancellation, a replacement or a deadline ends an attempt before its handler. The job then keeps the slot of its
 * named limit, and both its retry and the next run of its key wait (Q11, J5). That lasts for at most one lease. Only the
 * leader's memory has this, so an election ends the wait, unless a client has stopped the run (stopped-handlers.ts).
 * Nothing waits for an expired lease, an endpoint, a worker that does not poll, or a `node:http` listener that returns
 * no promise, such as an Express app.
 */
export class RunningJobs {
  readonly #options: RunningJobsOptions;
  readonly #byTask = new YoungGenerationMap<TaskId, readonly RunningJob[]>();
  readonly #stoppingByKey = new Map<NamespacedKey | null, Stopping>();
  readonly #timeouts = new Heap<readonly [untilMs: number, job: RunningJob]>(([a], [b]) => a - b);

  constructor(options: RunningJobsOptions) {
    this.#options = options;
  }

  /** Counts a claim, unless it is for an HTTP target. The caller must `remove` it if the claim is rejected. */
  add(task: TaskSummary, run: number, queue: TargetQueueKey, handedOut: number | null = null): RunningJob | undefined {
    const { shares, groups } = this.#options;
    const { taskId, definition } = task;
    if (queue.app === null) return undefined;
    const share = shares.acquire(queue.app, queue.jobType, definition.group);
    const isReported = definition.completion !== undefined;
    const weight = hasLargeBody(task) ? LARGE_JOB_WEIGHT : 1;
    const groupId = definition.groupConcurrency === undefined ? null : formatGroupId(queue, definition.group);
    if (groupId !== null) groups.count(groupId, 1);
    const job = { taskId, run, queue, share, groupId, weight, isReported, handedOut, isCounted: true, stopping: null };
    shares.onStarted(share, queue.lane === 'failing', queue.kind === 'retry', weight);
    this.#byTask.set(taskId, [...this.#jobsOf(taskId), job]);
    return job;
  }

  /** Waits for the handler of a run that was stopped under an earlier leader. */
  adoptStopped(task: TaskSummary, { run, attempt }: AttemptRef, queue: TargetQueueKey, waitMs: number): void {
    if (this.#jobsOf(task.taskId).some((job) => job.run === run)) return;
    const job = this.add(task, run, queue, attempt);
    if (job !== undefined) this.#markStopping(job, getNamespacedKey(task.definition), true, waitMs);
  }

  remove(job: RunningJob | undefined): void {
    if (job === undefined || !this.#jobsOf(job.taskId).includes(job)) return;
    const { shares, limits, scanner } = this.#options;
    const { taskId, queue, share, stopping } = job;
    const others = this.#jobsOf(taskId).filter((other) => other !== job);
    if (others.length === 0) this.#byTask.delete(taskId);
    else this.#byTask.set(taskId, others);
    this.#uncount(job);
    shares.release(share);
    if (stopping === null) return;
    limits.countJob(queue.limit, -1);
    if (this.#stoppingByKey.get(stopping.key) === stopping) this.#stoppingByKey.delete(stopping.key);
    if (stopping.waiting !== null) scanner.refresh(stopping.waiting.taskId, stopping.waiting.run);
  }

  onHandedOut({ taskId, run, attempt }: AttemptRef): void {
    for (const job of this.#jobsOf(taskId)) if (job.run === run && job.stopping === null) job.handedOut = attempt;
  }

  onApplied(event: TaskEvent): void {
    switch (event.type) {
      case 'TaskCancelled':
        this.#end(event.taskId, null, true);
        return;
      case 'ExecutionsWithdrawn':
        for (const run of event.runs) this.#end(event.taskId, run, true);
        return;
      case 'StoppedHandlerReturned':
        this.onReturned(event);
        return;
      case 'AttemptFailed':
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
        this.#end(event.taskId, event.run, event.error === 'total_timeout');
        return;
      case 'AttemptLost':
      case 'AttemptWithheld':
      case 'ExecutionSucceeded':
        this.#end(event.taskId, event.run, false);
        return;
      case 'JobAwaited':
        // The handler has returned, and something else will report the result.
        if (event.accepted !== undefined) this.#end(event.taskId, event.run, false);
        return;
      default:
        return;
    }
  }

  /**
   * A worker offers a slot again before the result is committed. If the job still counted, the slot would go to a slow
   * type, or to a less urgent job without its limit (Q12). Returns whether that can unblock a run without a poll.
   */
  onReturned({ taskId, run, attempt }: AttemptRef): boolean {
    const job = this.#jobsOf(taskId).find((one) => one.run === run && one.handedOut === attempt);
    if (job === undefined) return false;
    job.handedOut = null;
    this.#uncount(job);
    if (job.stopping !== null) this.remove(job);
    else if (job.queue.limit !== null && !job.isReported) this.#options.limiter.releaseLimit(taskId, run);
    return job.stopping !== null || job.queue.limit !== null || job.groupId !== null;
  }

  /** Returns the stopping handler for which the run has to wait. */
  findBlockingHandler({ taskId, definition }: Task, run: number | null): Stopping | undefined {
    if (this.#timeouts.first === undefined) return undefined;
    const isSerial = definition.overlap === 'queue';
    const isBlocking = (job: RunningJob): boolean =>
      job.stopping !== null &&
      (isSerial || job.run === run || (definition.overlap === 'skip' && job.stopping.isStopped));
    const own = this.#jobsOf(taskId).find(isBlocking);
    return own?.stopping ?? (isSerial ? this.#stoppingByKey.get(getNamespacedKey(definition)) : undefined);
  }

  /** Refreshes the run when the handler that blocks it has returned. */
  awaitHandler(task: Task, run: number | null): void {
    const stopping = this.findBlockingHandler(task, run);
    if (stopping !== undefined) stopping.waiting = { taskId: task.taskId, run };
  }

  /** Gives up on the handlers that have not returned within a lease. */
  advance(monotonicMs: number): void {
    while ((this.#timeouts.first?.[0] ?? Number.POSITIVE_INFINITY) <= monotonicMs)
      this.remove(this.#timeouts.pop()?.[1]);
  }

  clear(): void {
    for (const job of [...this.#byTask.values()].flat()) this.remove(job);
    this.#timeouts.clear();
  }

  /** Ends the attempt of one run, or of all runs of the task. */
  #end(taskId: TaskId, run: number | null, mayStillRun: boolean): void {
    for (const job of this.#jobsOf(taskId)) {
      if (job.stopping !== null || (run !== null && job.run !== run)) continue;
      if (mayStillRun && job.handedOut !== null) this.#keepUntilHandlerReturns(job);
      else this.remove(job);
    }
  }

  #keepUntilHandlerReturns(job: RunningJob): void {
    const { projection } = this.#options;
    const task = projection.entities.task(job.taskId);
    const execution = projection.entities.execution(job.taskId, job.run);
    const attempt = execution?.attempts.at(-1);
    // A later decision of the same entry may have deleted them.
    if (task === undefined || attempt === undefined) {
      this.remove(job);
      return;
    }
    const isStopped = execution?.cancelledBy !== undefined;
    this.#markStopping(job, getNamespacedKey(task.definition), isStopped, getLeaseMs(attempt));
  }

  #markStopping(job: RunningJob, key: NamespacedKey | null, isStopped: boolean, waitMs: number): void {
    const { clock, limits } = this.#options;
    job.stopping = { key, isStopped, waiting: null };
    limits.countJob(job.queue.limit, 1);
    if (key !== null) this.#stoppingByKey.set(key, job.stopping);
    this.#timeouts.push([clock.monotonicMs() + waitMs, job]);
  }

  #uncount(job: RunningJob): void {
    if (!job.isCounted) return;
    if (job.groupId !== null) this.#options.groups.count(job.groupId, -1);
    this.#options.shares.onEnded(job.share, job.queue.lane === 'failing', job.weight);
    job.isCounted = false;
  }

  #jobsOf(taskId: TaskId): readonly RunningJob[] {
    return this.#byTask.get(taskId) ?? NO_JOBS;
  }
}

const NO_JOBS: readonly RunningJob[] = [];
