import type { Clock, Timer } from '../../clock.ts';
import type { CallbackOutcome, WithheldReason } from '../../dispatch/callback.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { CommandId } from '../../tasks/command.ts';
import { refsOfRun } from '../../tasks/entry.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { progressThrottleMs } from '../../tasks/job.ts';
import type { AttemptOutcome } from '../../tasks/outcome.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { DecideEnd } from '../deciding-ends.ts';
import { REPORT_AGAIN_MS, RESULTS_GATHERED_MS } from '../limits.ts';
import type { AskingLeader } from '../log/asking.ts';
import type { Leadership } from '../log/leadership.ts';
import type { AttemptReport } from '../log/peer-notes.ts';
import type { ProposeOutcome } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';
import { type InHand, isOpen, keyOf } from './attempts-in-hand.ts';

/**
 * Reports the results of this node's attempts to the leader, again and again until the state says that the attempt has
 * ended. So no result is lost with a leader (I7).
 */
export interface TellingOutcomesOptions {
  readonly projection: Projection;
  readonly clock: Clock;
  /**
   * Resolves to true if the leader has accepted the report. Resolves to false after a while, or if another node may
   * lead now.
   */
  readonly report: (report: AttemptReport) => Promise<boolean>;
  readonly failed: (error: Error) => void;
}

export class TellingOutcomes {
  readonly #options: TellingOutcomesOptions;
  readonly #together: ResultsTogether;
  #stopped = false;
  #leavesGivenBack = false;
  /** How many results are not committed yet, and who waits for that. */
  #untold = 0;
  #allTold: (() => void)[] = [];

  constructor(options: TellingOutcomesOptions) {
    this.#options = options;
    this.#together = new ResultsTogether(options.clock);
  }

  tell(inHand: InHand, report: AttemptReport, isOver: () => void): void {
    this.#untold += 1;
    const tell = (): void => {
      this.#reportUntilOver(inHand, report).then(() => {
        isOver();
        this.#told();
      }, this.#broken);
    };
    // A run that was not sent waits for another node.
    if (report.outcome.kind === 'withheld' || inHand.isAwaited) tell();
    else this.#together.add(tell);
  }

  /** Somebody waits for the results that are there. */
  tellNow(): void {
    this.#together.release();
  }

  /** Resolves when all results are committed. */
  async idle(): Promise<void> {
    if (this.#untold > 0) await new Promise<void>((told) => this.#allTold.push(told));
  }

  /** Claims that were given back are left to the next leader. */
  leaveGivenBack(inHand: Iterable<InHand>): void {
    this.#leavesGivenBack = true;
    for (const { isGivenBack, tellOver } of inHand) if (isGivenBack) tellOver?.();
  }

  /** All others are left to the next leader as well. */
  stop(inHand: Iterable<InHand>): void {
    this.#stopped = true;
    this.#together.release();
    for (const { tellOver } of inHand) tellOver?.();
  }

  readonly #broken = (error: Error): void => {
    this.#options.failed(error);
    this.#told();
  };

  #told(): void {
    this.#untold -= 1;
    if (this.#untold === 0) for (const told of this.#allTold.splice(0)) told();
  }

  /** Reports until this node has applied the result, no matter who committed it. */
  async #reportUntilOver(inHand: InHand, report: AttemptReport): Promise<void> {
    while (!inHand.over && !this.#isLeft(inHand)) {
      const isTaken = await this.#options.report(report);
      if (inHand.over || this.#isLeft(inHand)) return;
      // The next leader must hear it at once. Until then the place at the target is taken, and a burst takes all of
      // them.
      if (!isTaken) continue;
      await this.#untilOver(inHand, REPORT_AGAIN_MS);
      if (!inHand.over && !(await this.#isOpenStill(inHand))) return;
    }
  }

  #isLeft({ isGivenBack }: InHand): boolean {
    return this.#stopped || (isGivenBack && this.#leavesGivenBack);
  }

  #untilOver(inHand: InHand, maxMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(maxMs, resolve);
      inHand.tellOver = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #isOpenStill({ taskId, run, attempt }: InHand): Promise<boolean> {
    return isOpen(await this.#options.projection.readExecution(taskId, run), attempt);
  }
}

/**
 * The outcome at the sender, as the leader gets it. `isJob` says that the target may accept the run and report later.
 */
export function outcomeOf(outcome: CallbackOutcome, isJob: boolean): AttemptOutcome {
  if (outcome.kind === 'withheld') return { kind: 'withheld', changed: GOES_ON_AT_ONCE.has(outcome.reason) };
  const isAccepted = isJob && outcome.kind === 'response' && outcome.status >= 200 && outcome.status < 300;
  return isAccepted ? { ...outcome, isAccepted } : outcome;
}

/**
 * Whether the place at the target is free now. If the target has accepted the run, it is freed when that is committed,
 * because a limit has to count the run until it ends.
 */
export const endsRequest = (outcome: AttemptReport['outcome']): boolean =>
  outcome.kind === 'response' ? outcome.isAccepted !== true : outcome.kind !== 'job';

export interface ReportingOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly failed: (error: Error) => void;
  readonly leadership: Leadership;
  readonly asking: AskingLeader;
  readonly decideEnd: DecideEnd;
  readonly nextAskId: () => CommandId;
  /**
   * Called when the request has ended. The next one to this target does not have to wait until the result is committed.
   */
  readonly ended: (taskId: TaskId, run: number, isAnswer: boolean, nodeId: string) => void;
}

const isAboutNotices = (outcome: ProposeOutcome): boolean =>
  outcome.kind === 'not-applied' &&
  (outcome.failed.type === 'failure-untold' || outcome.failed.type === 'failure-told');

/** Brings the result of an attempt to the leader, which decides what follows from it (I3). */
export class Reporting {
  readonly #options: ReportingOptions;
  readonly #progress: HeldProgress;
  /** Grows when a target accepts a run to work on it, or reports how that goes on, and again when that is applied. */
  jobsHeard = 0;

  constructor(options: ReportingOptions) {
    this.#options = options;
    this.#progress = new HeldProgress(options.clock);
  }

  stop(): void {
    this.#progress.stop();
  }

  /**
   * Reports a result of this node. Resolves to true if no new report is needed for a while, and to false if another
   * node may lead now and has to hear it.
   */
  async report(report: AttemptReport): Promise<boolean> {
    const { leadership, asking, nextAskId } = this.#options;
    if (leadership.mayDecide) {
      const isTaken = await this.decide(report);
      if (!isTaken && leadership.mayDecide) await leadership.untilChange(REPORT_AGAIN_MS);
      return isTaken;
    }
    const { kind } = await asking.ask(nextAskId(), { type: 'report', report }, REPORT_AGAIN_MS);
    // The target is told that its report was taken, and may not repeat it.
    return kind === 'answered' || (kind === 'overloaded' && report.outcome.kind !== 'job');
  }

  /**
   * Decides, as the leader, what follows from a result. Resolves to whether that is committed, now or before. False
   * means that this node cannot decide any more.
   */
  decide(report: AttemptReport): Promise<boolean> {
    const { outcome } = report;
    const isOfJob = outcome.kind === 'job' || (outcome.kind === 'response' && outcome.isAccepted === true);
    if (!isOfJob) return this.#decide(report);
    this.jobsHeard += 1;
    return this.#decide(report).finally(() => {
      this.jobsHeard += 1;
    });
  }

  /** This happens for each run, so it gets by with as few promises as it can (0019). */
  #decide(report: AttemptReport): Promise<boolean> {
    const { projection, replica, decideEnd } = this.#options;
    const refs = refsOfRun(report.taskId, report.run);
    if (projection.findMissing(refs).length > 0) return projection.load(refs).then(() => this.#decide(report));
    return new Promise((resolve) => {
      const found = this.#find(report);
      if (found === null || this.#isHeld(report, found.task, found.execution)) return resolve(true);
      const pairs = decideEnd(found.task, found.execution, report.outcome);
      const outcomes: ProposeOutcome[] = [];
      const settle = (outcome: ProposeOutcome): void => {
        if (outcomes.push(outcome) < pairs.length) return;
        // Another execution of the task ended at the same time, and was told first. So it is decided again what is told
        // of this one, when the whole entry is applied.
        if (outcomes.some(isAboutNotices)) resolve(Promise.resolve().then(() => this.#decide(report)));
        else resolve(outcomes.every(({ kind }) => kind === 'applied' || kind === 'not-applied'));
      };
      for (const pair of pairs) replica.propose(pair, settle);
    });
  }

  /** Progress soon after the last report is written later, unless there is a newer report by then. */
  #isHeld(report: AttemptReport, task: Task, execution: Execution): boolean {
    const { clock, leadership, failed } = this.#options;
    if (report.outcome.kind !== 'job' || report.outcome.status !== 'running') return false;
    const pauseMs = progressThrottleMs(task, execution, clock.nowMs());
    if (pauseMs <= 0) return false;
    this.#progress.hold(report, pauseMs, (latest) => {
      if (leadership.mayDecide) this.decide(latest).catch(failed);
    });
    return true;
  }

  /**
   * Finds the attempt that the report is about, and frees its place at the target. Returns null if the attempt is
   * settled already.
   */
  #find({ taskId, run, attempt, outcome }: AttemptReport): { task: Task; execution: Execution } | null {
    const { projection, replica, ended } = this.#options;
    const task = projection.entities.task(taskId);
    const execution = projection.entities.execution(taskId, run);
    // The task was cancelled or removed in the meantime, or the attempt was settled as lost.
    const isOpenToIt = hasOpenAttempt(execution) || (execution?.state === 'running' && outcome.kind === 'job');
    if (task === undefined || !isOpenToIt) return null;
    const held = execution.attempts.at(-1);
    if (held?.number !== attempt) return null;
    // While another node is about to take over, nothing is committed. If this attempt's node is lost before it reports
    // again, the new leader must still know about it.
    if (replica.core.transfer === null && endsRequest(outcome))
      ended(taskId, run, outcome.kind === 'response', held.nodeId);
    return { task, execution };
  }
}

/**
 * Reports of progress that came soon after the one before. Only the latest one of each attempt is kept, and written
 * after a pause. So a target may report as often as it likes, without filling the log (I10).
 */
class HeldProgress {
  readonly #clock: Clock;
  readonly #held = new Map<string, { report: AttemptReport; readonly timer: Timer }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hold(report: AttemptReport, pauseMs: number, write: (latest: AttemptReport) => void): void {
    const key = keyOf(report);
    const held = this.#held.get(key);
    if (held !== undefined) {
      held.report = report;
      return;
    }
    const timer = this.#clock.setTimer(pauseMs, () => {
      const latest = this.#held.get(key)?.report;
      this.#held.delete(key);
      if (latest !== undefined) write(latest);
    });
    this.#held.set(key, { report, timer });
  }

  /** Reports that are not written yet are lost. They were only progress. */
  stop(): void {
    for (const { timer } of this.#held.values()) timer.cancel();
    this.#held.clear();
  }
}

/**
 * Results that come soon after each other are reported together. Each one alone would cost the leader a turn, an entry
 * and a flush, and every node its messages. A result that comes alone is reported at once.
 */
export class ResultsTogether {
  readonly #clock: Clock;
  #waiting: (() => void)[] = [];
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(report: () => void): void {
    this.#waiting.push(report);
    if (this.#timer === null) this.release();
  }

  /** Reports what waits, without waiting longer. Later results wait for their full time again. */
  release(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(RESULTS_GATHERED_MS, () => {
      this.#timer = null;
      this.release();
    });
    for (const report of waiting) report();
  }
}

/** A program that is connected to another node may have it now. */
const GOES_ON_AT_ONCE: ReadonlySet<WithheldReason> = new Set(['may_not_send', 'given_back', 'no_receiver']);
