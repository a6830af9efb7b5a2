import type { CallbackRequest } from '../../../src/node/rpc/callback-request.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import type { TaskEvent } from '../../../src/tasks/evolve/event.ts';
import { hasOpenAttempt } from '../../../src/tasks/execution.ts';
import { JOB_ERRORS, type JobReport } from '../../../src/tasks/runs/job.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import { claimNumberOf } from './delivery-checker.ts';
import type { NodeWorld } from './node-world.ts';

/**
 * Simulates targets that accept a run and later report its outcome to any node. Some fail, and some never report.
 *
 * Checks that an accepted report is permanent, that a report is rejected only after its attempt has ended, and that a
 * healthy cluster never times out a target that keeps reporting.
 */
const SHARE = 0.3;
const DEADLINE_MS = 4_000;
const WORK_MS_MAX = 5_000;
const REPORT_INTERVAL_MS = 900;
const RETRY_DELAY_MS = 300;
/** Without a response by then, the target retries, because the node may have crashed. */
const TIMEOUT_MS = 1_000;
const TRIES_MAX = 40;

interface Job {
  readonly request: CallbackRequest;
  readonly taskId: TaskId;
  readonly run: number;
  readonly endsAtMs: number;
  readonly end: 'succeeded' | 'failed' | 'silent';
}

export class AsyncJobWorkload {
  readonly counts = { jobs: 0, reportsTaken: 0, reportsLate: 0 };
  readonly #world: NodeWorld;
  readonly #random: Random;
  /** Attempts whose target is still working and reporting. */
  readonly #working = new Set<string>();

  constructor(world: NodeWorld, random: Random) {
    this.#world = world;
    this.#random = random;
    const { onCommitted } = world;
    world.onCommitted = (event) => {
      onCommitted(event);
      this.#handleEvent(event);
    };
    world.onArrived = (request, status) => {
      if (request.report !== undefined && status === 200) this.#startJob(request);
    };
  }

  /** Task fields that make some tasks use completion reports. */
  fields(): Partial<TaskDraft> {
    return this.#random.chance(SHARE) ? { completion: 'report', deadlineMs: DEADLINE_MS } : {};
  }

  #startJob(request: CallbackRequest): void {
    const { nowMs } = this.#world.queue;
    const [taskId = '', run = ''] = request.key.split('/');
    const { isHealthy } = this.#world.target;
    const end = isHealthy || this.#random.chance(0.7) ? 'succeeded' : this.#random.pick(['failed', 'silent'] as const);
    const endsAtMs = nowMs + this.#random.next() * (isHealthy ? REPORT_INTERVAL_MS : WORK_MS_MAX);
    this.counts.jobs += 1;
    if (end !== 'silent') this.#working.add(request.key);
    this.#scheduleReport({ request, taskId: taskId as TaskId, run: Number(run), endsAtMs, end });
  }

  #scheduleReport(job: Job): void {
    const { queue } = this.#world;
    const leftMs = job.endsAtMs - queue.nowMs;
    queue.after(Math.min(Math.max(leftMs, 0), REPORT_INTERVAL_MS), () => {
      if (queue.nowMs < job.endsAtMs) this.#report(job, 'running', () => this.#scheduleReport(job));
      else if (job.end !== 'silent') this.#report(job, job.end, () => {});
    });
  }

  /**
   * Sends a report, retrying on random nodes until one responds. Calls `onAccepted` unless the attempt has already
   * ended.
   */
  #report(job: Job, status: JobReport['status'], onAccepted: () => void, tries = 1): void {
    const { hosts, queue } = this.#world;
    const running = hosts.filter(({ process }) => process !== null);
    const host = running.length === 0 ? null : this.#random.pick(running);
    let isDone = false;
    const retry = (): void => {
      if (isDone) return;
      isDone = true;
      if (tries < TRIES_MAX) queue.after(RETRY_DELAY_MS, () => this.#report(job, status, onAccepted, tries + 1));
      // The reports have failed for so long that the job counts as unresponsive.
      else this.#working.delete(job.request.key);
    };
    if (host?.process == null) {
      retry();
      return;
    }
    const { incarnation } = host;
    const { executionId, report } = job.request;
    queue.after(TIMEOUT_MS, retry);
    host.process.node.report(executionId, report?.token ?? '', { status, progress: null, message: null }).then(
      (outcome) =>
        this.#world.check(() => {
          if (isDone || incarnation !== host.incarnation) return;
          const label = `${job.request.key}, ${status}, at ${host.nodeId}`;
          assertRule(outcome.outcome !== 'forged', 'Reports Count', () => `the token of ${label} is refused`);
          if (outcome.outcome === 'taken' || outcome.outcome === 'late') isDone = true;
          if (outcome.outcome === 'taken') {
            this.counts.reportsTaken += 1;
            this.#assertRecorded(job, status, label);
            onAccepted();
          } else if (outcome.outcome === 'late') {
            this.counts.reportsLate += 1;
            assertRule(!this.#isOpen(job), 'Reports Count', () => `${label} is too late for an open attempt`);
          } else retry();
        }),
      (error: unknown) =>
        this.#world.check(() => {
          throw error;
        }),
    );
  }

  #assertRecorded(job: Job, status: JobReport['status'], label: string): void {
    if (status === 'running') return;
    const attempts = this.#world.committed.execution(job.taskId, job.run)?.attempts;
    const result = attempts?.find(({ number }) => number === claimNumberOf(job.request))?.result;
    // Retention may have removed the run since.
    assertRule(
      result === undefined || result === status,
      'Reports Count',
      () => `${label} is taken, and it is ${result}`,
    );
  }

  #isOpen({ taskId, run, request }: Job): boolean {
    const execution = this.#world.committed.execution(taskId, run);
    const isWorking = hasOpenAttempt(execution) || execution?.state === 'running';
    return isWorking && execution.attempts.at(-1)?.number === claimNumberOf(request);
  }

  #handleEvent(event: TaskEvent): void {
    const isReportTimeout =
      (event.type === 'AttemptFailed' || event.type === 'ExecutionFailed' || event.type === 'ExecutionDoubted') &&
      event.error === JOB_ERRORS.silent;
    if (!isReportTimeout || !this.#world.isStable) return;
    const key = `${event.taskId}/${event.run}/${event.attempt}`;
    assertRule(!this.#working.has(key), 'Calm', () => `a healthy cluster gives up ${key}, whose target reports`);
  }
}
