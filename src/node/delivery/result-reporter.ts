import type { Clock, Timer } from '../../lib/base/clock.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { findCancelledClaim, isCancelledKeyedJob } from '../../tasks/jobs/cancelled-claims.ts';
import { buildRunEntityRefs } from '../../tasks/log/entry.ts';
import { progressThrottleMs } from '../../tasks/runs/job.ts';
import { findLeasedAttempt, isLeaseReport } from '../../tasks/runs/lease.ts';
import { isSuccessResponse } from '../../tasks/runs/outcome.ts';
import { isStoppedHandler } from '../../tasks/runs/stopped-handlers.ts';
import { RECORDED_WAIT_MIN_MS, totalWaitMs, type WithheldCause } from '../../tasks/runs/waits.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { TaskSummary } from '../../tasks/task-summary.ts';
import type { NodeContext } from '../replication/node-context.ts';
import { type ProposeOutcome, proposeAsync } from '../replication/proposal-queue.ts';
import type { LeaderClient } from '../rpc/leader-rpc.ts';
import type { AttemptReport } from '../rpc/messages.ts';
import type { CallbackOutcome, WithheldReason } from './http/callback.ts';
import { formatAttemptKey, type InFlightAttempt, isAttemptOpen } from './in-flight-attempts.ts';
import { REPORT_RETRY_MS, RESULT_BATCH_WINDOW_MS } from './limits.ts';
import type { OutcomeDecider } from './outcome-deciders.ts';

export interface ResultReporterOptions extends Pick<NodeContext, 'projection' | 'clock' | 'failed'> {
  /**
   * Resolves to true if the leader has accepted the report, and to false after a timeout or a possible leader change.
   */
  readonly report: (report: AttemptReport) => Promise<boolean>;
}

/**
 * The result reporter sends the results of this node's attempts to the leader, and retries until the replicated state
 * shows that the attempt has ended. A failover therefore loses no result (I7).
 */
export class ResultReporter {
  readonly #options: ResultReporterOptions;
  readonly #batcher: ResultBatcher;
  #stopped = false;
  #abandonsReturned = false;
  /** The number of results that are not committed yet. */
  #pendingCount = 0;
  #idleWaiters: (() => void)[] = [];

  constructor(options: ResultReporterOptions) {
    this.#options = options;
    this.#batcher = new ResultBatcher(options.clock);
  }

  submit(entry: InFlightAttempt, report: AttemptReport, onFinished: () => void): void {
    this.#pendingCount += 1;
    const send = (): void => {
      this.#reportUntilFinished(entry, report).then(() => {
        onFinished();
        this.#onReportDone();
      }, this.#onReportError);
    };
    // A withheld run is waiting to be reassigned, so its result is not batched.
    if (report.outcome.kind === 'withheld' || entry.isUrgent || entry.isFinished) send();
    else this.#batcher.add(send);
  }

  /** Reports the batched results immediately. */
  flush(): void {
    this.#batcher.flush();
  }

  /** Resolves when all results are committed. */
  async idle(): Promise<void> {
    if (this.#pendingCount > 0) await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
  }

  /** Stops reporting returned claims. The next leader reclaims them. */
  abandonReturned(attempts: Iterable<InFlightAttempt>): void {
    this.#abandonsReturned = true;
    for (const { isReturned, notifyFinished } of attempts) if (isReturned) notifyFinished?.();
  }

  /** Stops reporting altogether. The next leader reclaims the remaining claims. */
  stop(attempts: Iterable<InFlightAttempt>): void {
    this.#stopped = true;
    this.#batcher.flush();
    for (const { notifyFinished } of attempts) notifyFinished?.();
  }

  readonly #onReportError = (error: Error): void => {
    this.#options.failed(error);
    this.#onReportDone();
  };

  #onReportDone(): void {
    this.#pendingCount -= 1;
    if (this.#pendingCount === 0) for (const resolve of this.#idleWaiters.splice(0)) resolve();
  }

  /** Retries the report until this node has applied the result, whichever leader committed it. */
  async #reportUntilFinished(entry: InFlightAttempt, report: AttemptReport): Promise<void> {
    while (!entry.isFinished && !this.#isAbandoned(entry)) {
      const wasAccepted = await this.#options.report(report);
      if (entry.isFinished || this.#isAbandoned(entry)) return;
      // Retry immediately with the next leader. The slot stays occupied until then, and in a burst all slots are.
      if (!wasAccepted) continue;
      await this.#waitUntilFinished(entry, REPORT_RETRY_MS);
      if (!entry.isFinished && !(await this.#isStillOpen(entry))) return;
    }
  }

  #isAbandoned({ isReturned }: InFlightAttempt): boolean {
    return this.#stopped || (isReturned && this.#abandonsReturned);
  }

  #waitUntilFinished(entry: InFlightAttempt, maxMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(maxMs, resolve);
      entry.notifyFinished = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #isStillOpen({ taskId, run, attempt }: InFlightAttempt): Promise<boolean> {
    return isAttemptOpen(await this.#options.projection.readExecution(taskId, run), attempt);
  }
}

/**
 * Converts the sender's outcome to the form that is reported to the leader. `isJob` means that the target may accept
 * the run and report later.
 */
export function toAttemptOutcome(outcome: CallbackOutcome, isJob: boolean): AttemptReport['outcome'] {
  // If the attempt is still open, this node's term has ended, and the lease goes into the log as after a failover.
  if (outcome.kind === 'leased') return { kind: 'lost' };
  if (outcome.kind === 'lease-expired') return { kind: 'silent', isHandedOut: true, isOverdue: outcome.isOverdue };
  if (outcome.kind === 'withheld') return { kind: 'withheld', changed: IMMEDIATE_RETRY_REASONS.has(outcome.reason) };
  // No report follows a status of `or_status`, so it ends the run.
  const isAccepted = isJob && outcome.kind === 'response' && isSuccessResponse(outcome) && outcome.status < 300;
  return isAccepted ? { ...outcome, isAccepted } : outcome;
}

/** The causes that the sender knows by itself. For the other reasons, the dispatcher knows why it has refused. */
const SENDER_CAUSES: Readonly<Partial<Record<WithheldReason, WithheldCause>>> = {
  target_line_full: 'queue_full',
  no_receiver: 'no_worker',
  given_back: 'worker_declined',
  waited_too_long: 'slot_timeout',
  closed: 'shutdown',
};

/** Adds to a report what the attempt has waited for on this node, and why it was withheld. */
export function explainReport(
  report: AttemptReport,
  outcome: CallbackOutcome,
  { waits, withheldCause }: InFlightAttempt,
): AttemptReport {
  const cause = outcome.kind === 'withheld' ? (SENDER_CAUSES[outcome.reason] ?? withheldCause) : undefined;
  const hasWaited = waits !== undefined && totalWaitMs(waits) >= RECORDED_WAIT_MIN_MS;
  if (cause === undefined && !hasWaited) return report;
  return { ...report, outcome: { ...report.outcome, ...(cause && { cause }), ...(hasWaited && { waits }) } };
}

/**
 * Whether this outcome frees the target's slot immediately. The slot of an accepted job is freed only on commit,
 * because a named limit has to count the run until it ends.
 */
export const outcomeFreesSlot = (outcome: AttemptReport['outcome']): boolean =>
  outcome.kind === 'response' ? outcome.isAccepted !== true : outcome.kind === 'error' || outcome.kind === 'withheld';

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

/**
 * Throttles progress reports. Only the latest report of each attempt is kept, and written after a delay, so a target
 * may report at any rate without filling the log (I10).
 */
class ProgressThrottle {
  readonly #clock: Clock;
  readonly #deferred = new Map<string, { report: AttemptReport; readonly timer: Timer }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  defer(report: AttemptReport, delayMs: number, write: (latest: AttemptReport) => void): void {
    const key = formatAttemptKey(report);
    const existing = this.#deferred.get(key);
    if (existing !== undefined) {
      existing.report = report;
      return;
    }
    const timer = this.#clock.setTimer(delayMs, () => {
      const latest = this.#deferred.get(key)?.report;
      this.#deferred.delete(key);
      if (latest !== undefined) write(latest);
    });
    this.#deferred.set(key, { report, timer });
  }

  /** Drops the deferred reports, which is safe because they only contain progress. */
  stop(): void {
    for (const { timer } of this.#deferred.values()) timer.cancel();
    this.#deferred.clear();
  }
}

/**
 * Batches results that arrive close together. Each alone would cost the leader a turn, a log entry and a flush, plus
 * messages to every node. An isolated result is reported immediately.
 */
export class ResultBatcher {
  readonly #clock: Clock;
  #waiting: (() => void)[] = [];
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(report: () => void): void {
    this.#waiting.push(report);
    if (this.#timer === null) this.flush();
  }

  /** Reports the current batch now, and restarts the batching window. */
  flush(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(RESULT_BATCH_WINDOW_MS, () => {
      this.#timer = null;
      this.flush();
    });
    for (const report of waiting) report();
  }
}

/**
 * The reasons for which a withheld run is retried without delay. For example, a worker connected to another node may be
 * able to take the run.
 */
const IMMEDIATE_RETRY_REASONS: ReadonlySet<WithheldReason> = new Set(['may_not_send', 'given_back', 'no_receiver']);
