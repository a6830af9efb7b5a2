import type { Clock } from '../clock.ts';
import { endOfInstant, type Projection } from '../store/state/projection.ts';
import type { ExpectingSuccess } from './due/expecting-success.ts';
import type { OutageNotifier } from './due/outage-notifier.ts';
import type { Scheduler } from './due/scheduler.ts';
import type { Leadership } from './log/leadership.ts';
import type { Replica } from './log/replica.ts';
import type { Reporting } from './sending/reporting.ts';
import type { Sending } from './sending/sending.ts';

/** For a node whose clock stands still and is moved by hand, as in the tests of a program. */
interface SettlingOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly notifier: OutageNotifier;
  readonly expecting: ExpectingSuccess;
  readonly sending: Sending;
  readonly reporting: Reporting;
}

const LOOK_EVERY_MS = 1;
/** How long a target that works on a run may be silent, in real time, until the clock goes on without it. */
const JOB_SILENT_MS = 1_000;
const JOBS_LOOKED_AT = 100;

export class Settling {
  readonly #options: SettlingOptions;
  /** The value of `jobsHeard` for which there is nothing to wait for any more. */
  #silentSince = -1;

  constructor(options: SettlingOptions) {
    this.#options = options;
  }

  /**
   * Resolves when everything that is due now was sent and answered, and all that follows from it is applied. Returns
   * when something is due next, or null if that is after `untilMs`.
   */
  async settle(untilMs: number): Promise<number | null> {
    const { projection, replica, leadership, clock, scheduler, notifier, expecting, sending } = this.#options;
    const isBusy = (): boolean => scheduler.isBusy || notifier.isProposing || expecting.isLooking || sending.inHand > 0;
    for (let wasBusy = true; wasBusy; ) {
      // This takes a turn, which claims what is due.
      await replica.readBarrier();
      wasBusy = isBusy();
      while (isBusy() && leadership.mayDecide) {
        sending.tellNow();
        await this.#pause();
      }
      if (!leadership.mayDecide) return null;
      wasBusy ||= await this.#hearsOfJobs();
    }
    const [next] = await projection.scanDue(endOfInstant(clock.nowMs()), untilMs, 1);
    const nextAtMs = Math.min(
      ...[next?.dueAtMs, scheduler.nextRoomAtMs, notifier.nextAtMs, expecting.nextAtMs].map(
        (atMs) => atMs ?? Number.POSITIVE_INFINITY,
      ),
    );
    return nextAtMs <= untilMs ? nextAtMs : null;
  }

  /** Waits for targets that work on runs, because they report in real time. Resolves to whether one did. */
  async #hearsOfJobs(): Promise<boolean> {
    const { projection, reporting, clock } = this.#options;
    const heard = reporting.jobsHeard;
    if (heard === this.#silentSince) return false;
    const open = await projection.openClaims(null, JOBS_LOOKED_AT);
    const runs = await Promise.all(open.map(({ taskId, run }) => projection.readExecution(taskId, run)));
    const isAwaited = runs.some((run) => run?.state === 'running');
    const sinceMs = clock.monotonicMs();
    while (isAwaited && reporting.jobsHeard === heard && clock.monotonicMs() - sinceMs < JOB_SILENT_MS)
      await this.#pause();
    if (reporting.jobsHeard !== heard) return true;
    this.#silentSince = heard;
    return false;
  }

  readonly #pause = (): Promise<void> => new Promise((looked) => this.#options.clock.setTimer(LOOK_EVERY_MS, looked));
}
