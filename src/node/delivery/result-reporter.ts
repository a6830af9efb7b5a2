import type { NodeContext } from '../replication/node-context.ts';
import type { AttemptReport } from '../rpc/messages.ts';
import { type InFlightAttempt, isAttemptOpen } from './in-flight-attempts.ts';
import { REPORT_RETRY_MS } from './limits.ts';
import { ResultBatcher } from './result-batcher.ts';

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
