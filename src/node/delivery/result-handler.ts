import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { findCancelledClaim, isCancelledKeyedJob } from '../../tasks/jobs/cancelled-claims.ts';
import { buildRunEntityRefs } from '../../tasks/log/entry.ts';
import { progressThrottleMs } from '../../tasks/runs/job.ts';
import { findLeasedAttempt, isLeaseReport } from '../../tasks/runs/lease.ts';
import { isStoppedHandler } from '../../tasks/runs/stopped-handlers.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { TaskSummary } from '../../tasks/task-summary.ts';
import type { NodeContext } from '../replication/node-context.ts';
import { type ProposeOutcome, proposeAsync } from '../replication/proposal-queue.ts';
import type { LeaderClient } from '../rpc/leader-rpc.ts';
import type { AttemptReport } from '../rpc/messages.ts';
import { outcomeFreesSlot } from './attempt-outcome.ts';
import { REPORT_RETRY_MS } from './limits.ts';
import type { OutcomeDecider } from './outcome-deciders.ts';
import { ProgressThrottle } from './progress-throttle.ts';

export interface ResultHandlerOptions
  extends Pick<NodeContext, 'projection' | 'replica' | 'leadership' | 'clock' | 'nextRpcId' | 'failed'> {
  readonly leaderClient: LeaderClient;
  readonly decideResult: OutcomeDecider;
  /** Called when the request has ended, so that the next request to the target need not wait for the commit. */
  readonly onRequestEnded: (taskId: TaskId, run: number, didRespond: boolean, nodeId: string) => void;
}

const isClaimReturn = ({ kind }: AttemptReport['outcome']): boolean => kind === 'withheld' || kind === 'released';

/** Whether the attempt is still open, but the state has changed what follows from its result. */
const hasOtherConsequences = (outcome: ProposeOutcome): boolean =>
  outcome.kind === 'not-applied' &&
  ['failure-untold', 'failure-told', 'task-due', 'replacement-exists'].includes(outcome.failed.type);

/** Routes the result of an attempt to the leader, and on the leader decides and proposes its consequences (I3). */
export class ResultHandler {
  readonly #options: ResultHandlerOptions;
  readonly #progress: ProgressThrottle;
  /** Incremented when a target accepts a job or reports on one, and again when that is applied. */
  jobActivityCount = 0;

  constructor(options: ResultHandlerOptions) {
    this.#options = options;
    this.#progress = new ProgressThrottle(options.clock);
  }

  stop(): void {
    this.#progress.stop();
  }

  /**
   * Reports a result from this node. Resolves to true if no retry is needed for a while, and to false if the leader may
   * have changed and the report must be resent.
   */
  async report(report: AttemptReport): Promise<boolean> {
    const { leadership, leaderClient, nextRpcId } = this.#options;
    if (leadership.mayDecide) {
      const wasAccepted = await this.decide(report);
      if (!wasAccepted && leadership.mayDecide) await leadership.waitForChange(REPORT_RETRY_MS);
      return wasAccepted;
    }
    const { kind } = await leaderClient.call(nextRpcId(), { type: 'report', report }, REPORT_RETRY_MS);
    // For a job report, an `overloaded` response is not an acceptance: the target would get an acknowledgement and
    // might not retry.
    return kind === 'answered' || (kind === 'overloaded' && report.outcome.kind !== 'job');
  }

  /**
   * Decides and proposes the consequences of a result, on the leader. Resolves to true once they are committed, now or
   * earlier, and to false if this node can no longer commit.
   */
  decide(report: AttemptReport): Promise<boolean> {
    const { outcome } = report;
    const isJobReport = outcome.kind === 'job' || (outcome.kind === 'response' && outcome.isAccepted === true);
    if (!isJobReport) return this.#decide(report);
    this.jobActivityCount += 1;
    return this.#decide(report).finally(() => {
      this.jobActivityCount += 1;
    });
  }

  /** This is the hot path of every run, so it creates as few promises as possible (decision 0019). */
  #decide(report: AttemptReport): Promise<boolean> {
    const { projection, replica, decideResult } = this.#options;
    const refs = buildRunEntityRefs(report.taskId, report.run);
    if (projection.findMissing(refs).length > 0) return this.#loadAndDecide(report);
    const hasReturned = report.outcome.kind === 'result' || isClaimReturn(report.outcome);
    if (hasReturned && isStoppedHandler(projection.entities.meta(), report)) return this.#recordHandlerReturn(report);
    return new Promise((resolve) => {
      const found = this.#findAndRelease(report);
      if (found === null || this.#deferProgress(report, found.task, found.execution)) return resolve(true);
      const decisions = decideResult(found.task, found.execution, report.outcome);
      if (decisions.length === 0) return resolve(true);
      const outcomes: ProposeOutcome[] = [];
      const settle = (outcome: ProposeOutcome): void => {
        if (outcomes.push(outcome) < decisions.length) return;
        // Another execution of the task ended concurrently and changed its notification state first, the summary of its
        // failures was claimed, or the run's replacement was cancelled. Decide again after the whole entry is applied.
        // A result or a returned claim is also decided again if a lease renewal or a cancellation came first.
        const { kind } = report.outcome;
        const isOvertaken = (kind === 'result' || isClaimReturn(report.outcome)) && outcomes[0]?.kind === 'not-applied';
        if (isOvertaken || outcomes.some(hasOtherConsequences))
          resolve(Promise.resolve().then(() => this.#decide(report)));
        else resolve(outcomes.every(({ kind }) => kind === 'applied' || kind === 'not-applied'));
      };
      for (const decision of decisions) replica.propose(decision, settle);
    });
  }

  async #recordHandlerReturn({ taskId, run, attempt }: AttemptReport): Promise<boolean> {
    const event = { type: 'StoppedHandlerReturned', taskId, run, attempt } as const;
    const { kind } = await proposeAsync(this.#options.replica, { requires: [], events: [event], by: 'job' });
    return kind === 'applied';
  }

  /** Deferred progress is not written yet, so it does not need the payload. */
  async #loadAndDecide(report: AttemptReport): Promise<boolean> {
    const { projection } = this.#options;
    const { taskId, run, attempt, outcome } = report;
    if (outcome.kind === 'job') {
      const [task, execution] = await Promise.all([
        projection.readTaskSummary(taskId),
        projection.readExecution(taskId, run),
      ]);
      const isCurrent = task !== undefined && execution?.attempts.at(-1)?.number === attempt;
      if (isCurrent && this.#deferProgress(report, task, execution)) return true;
    }
    await projection.load(buildRunEntityRefs(taskId, run));
    return this.#decide(report);
  }

  /**
   * Defers a progress report that closely follows the previous one; a newer report replaces it. Returns whether it was
   * deferred.
   */
  #deferProgress(report: AttemptReport, task: TaskSummary, execution: Execution): boolean {
    const { clock, leadership, failed } = this.#options;
    if (report.outcome.kind !== 'job' || report.outcome.status !== 'running') return false;
    const delayMs = progressThrottleMs(task, execution, clock.nowMs());
    if (delayMs <= 0) return false;
    this.#progress.defer(report, delayMs, (latest) => {
      if (leadership.mayDecide) this.decide(latest).catch(failed);
    });
    return true;
  }

  /** Finds the attempt of a report and frees its slot. Returns null if the attempt has already ended. */
  #findAndRelease({ taskId, run, attempt, outcome }: AttemptReport): { task: Task; execution: Execution } | null {
    const { projection, replica, onRequestEnded } = this.#options;
    const task = projection.entities.task(taskId);
    const execution = projection.entities.execution(taskId, run);
    if (task === undefined || execution === undefined) return null;
    if (isClaimReturn(outcome) && isCancelledKeyedJob(task) && findCancelledClaim(execution)?.number === attempt)
      return { task, execution };
    // The task may have been cancelled, or the attempt reclaimed as lost.
    const acceptsReport = isLeaseReport(outcome)
      ? findLeasedAttempt(execution, attempt) !== undefined
      : hasOpenAttempt(execution) || (execution?.state === 'running' && outcome.kind === 'job');
    if (!acceptsReport) return null;
    const lastAttempt = execution.attempts.at(-1);
    if (lastAttempt?.number !== attempt) return null;
    // During a leadership transfer nothing is committed, so the claim stays counted. If its node is lost before it
    // reports again, the leader must still know about it.
    if (replica.core.transfer === null && outcomeFreesSlot(outcome))
      onRequestEnded(taskId, run, outcome.kind === 'response', lastAttempt.nodeId);
    return { task, execution };
  }
}
