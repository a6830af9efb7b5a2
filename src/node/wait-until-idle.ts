import { lastDuePositionAt } from '../store/state/positions.ts';
import type { Dispatcher } from './delivery/dispatcher.ts';
import type { ResultHandler } from './delivery/result-handler.ts';
import type { OutageNotifier } from './leader/alerts/outage-notifier.ts';
import type { StallMonitor } from './leader/alerts/stall-monitor.ts';
import type { SuccessMonitor } from './leader/alerts/success-monitor.ts';
import type { Retention } from './leader/retention/retention.ts';
import type { ServiceRunner } from './leader/service-runner.ts';
import type { UpstreamMonitor } from './leader/upstream/upstream-monitor.ts';
import type { NodeContext } from './replication/node-context.ts';
import type { Scheduler } from './scheduler/scheduler.ts';

interface IdleWaiterOptions extends Pick<NodeContext, 'projection' | 'replica' | 'leadership' | 'clock'> {
  readonly scheduler: Scheduler;
  readonly services: ServiceRunner;
  readonly retention: Retention;
  readonly notifier: OutageNotifier;
  readonly successMonitor: SuccessMonitor;
  readonly stallMonitor: StallMonitor;
  readonly upstreamMonitor: UpstreamMonitor;
  readonly dispatcher: Dispatcher;
  readonly resultHandler: ResultHandler;
}

const POLL_INTERVAL_MS = 1;
/**
 * How long to wait, in real time, for a report from a target that is working on a run, before the clock advances
 * anyway.
 */
const JOB_REPORT_TIMEOUT_MS = 1_000;
const JOB_SCAN_MAX = 100;

/** Waits until a node is idle. Used with a manually advanced clock, as in an application's tests. */
export class IdleWaiter {
  readonly #options: IdleWaiterOptions;
  /** The value of `jobActivityCount` at the last timeout. There is nothing to wait for until it changes. */
  #timedOutAtCount = -1;

  constructor(options: IdleWaiterOptions) {
    this.#options = options;
  }

  /**
   * Waits until every callback that is due now has a response and all resulting entries are applied. Returns the next
   * due time, or null if that is after `untilMs`.
   */
  async waitUntilIdle(untilMs: number): Promise<number | null> {
    const { replica, leadership, clock, scheduler, services, notifier, successMonitor, dispatcher } = this.#options;
    const { stallMonitor, upstreamMonitor } = this.#options;
    const isBusy = (): boolean =>
      scheduler.isBusy ||
      services.isRunning(notifier.name) ||
      services.isRunning(successMonitor.name) ||
      services.isRunning(stallMonitor.name) ||
      services.isRunning(upstreamMonitor.name) ||
      dispatcher.inFlightCount > 0;
    for (let wasBusy = true; wasBusy;) {
      // The barrier forces a turn, which claims the due runs.
      await replica.readBarrier();
      wasBusy = isBusy() || stallMonitor.isDue() || upstreamMonitor.isDue();
      while (isBusy() && leadership.mayDecide) {
        dispatcher.flushResults();
        await this.#sleep();
      }
      if (!leadership.mayDecide) return null;
      wasBusy ||= await this.#waitForJobReports();
    }
    if (clock.nowMs() >= untilMs) await this.#enforceRetention();
    return this.findNextWakeUp(untilMs);
  }

  /** Returns when the leader next has work that depends only on the time, or null if that is after `untilMs`. */
  async findNextWakeUp(untilMs: number): Promise<number | null> {
    const { projection, clock, scheduler, services, notifier, successMonitor, stallMonitor, upstreamMonitor } =
      this.#options;
    const [next] = await projection.scanDue(lastDuePositionAt(clock.nowMs()), untilMs, 1);
    const recoveryAtMs = notifier.hasPendingRecovery
      ? Math.ceil(clock.nowMs() + Math.max(1, services.msUntilRun(notifier.name)))
      : null;
    const checksAtMs = [successMonitor, stallMonitor, upstreamMonitor].map((monitor) => monitor.nextAtMs);
    const timesMs = [next?.dueAtMs, scheduler.nextUnblockAtMs, recoveryAtMs, ...checksAtMs];
    const nextAtMs = Math.min(...timesMs.map((atMs) => atMs ?? Number.POSITIVE_INFINITY));
    return nextAtMs <= untilMs ? nextAtMs : null;
  }

  /** Deletes what has expired by now. A run that is in progress may have started before the clock moved. */
  async #enforceRetention(): Promise<void> {
    const { services, retention } = this.#options;
    for (const { name } of retention.services) {
      if (services.isRunning(name)) await services.runNow(name);
      await services.runNow(name);
    }
  }

  /**
   * Waits for a report from a target that is working on a run, because targets report in real time. Resolves to whether
   * one arrived.
   */
  async #waitForJobReports(): Promise<boolean> {
    const { projection, resultHandler, clock } = this.#options;
    const reportCount = resultHandler.jobActivityCount;
    if (reportCount === this.#timedOutAtCount) return false;
    const open = await projection.openClaims(null, JOB_SCAN_MAX);
    const runs = await Promise.all(open.map(({ taskId, run }) => projection.readExecution(taskId, run)));
    const isAwaited = runs.some((run) => run?.state === 'running');
    const sinceMs = clock.monotonicMs();
    while (
      isAwaited &&
      resultHandler.jobActivityCount === reportCount &&
      clock.monotonicMs() - sinceMs < JOB_REPORT_TIMEOUT_MS
    )
      await this.#sleep();
    if (resultHandler.jobActivityCount !== reportCount) return true;
    this.#timedOutAtCount = reportCount;
    return false;
  }

  readonly #sleep = (): Promise<void> =>
    new Promise((resolve) => this.#options.clock.setTimer(POLL_INTERVAL_MS, resolve));
}
