import type { Clock } from '../../../lib/base/clock.ts';
import type { WorkerPoll } from '../../../node/rpc/poll-messages.ts';
import type { PollClient, PollOutcome } from '../../../node/service/poll-relay.ts';
import { CONNECTION_SHARES } from '../limits.ts';

/** Long enough for the leader to claim a queued job for the poll. */
const BRIEF_WAIT_MS = 20;
const ROUND_MS = 100;
const ROUNDS_PER_PERIOD = 3;
const PERIOD_MS = 2_000;
/** From this age, a job joins any heartbeat of the SDKs for Python and Go. At twice this age, it gets its own. */
const JOIN_AGE_MS = 250;

interface OpenPolls {
  readonly sinceMs: number;
  readonly polls: Set<{ endWait?: () => void }>;
  wakeAtMs: number;
}

type Execute = (waitMs: number, onHurry: NonNullable<PollClient['onHurry']>) => Promise<PollOutcome>;

/**
 * Keeps the polls of workers within a share of the node's connections. A worker repeats a poll as soon as it returns, so
 * a shorter wait alone frees no connection. The responses are timed so that the SDKs of 33c9af71, which open a heartbeat
 * for nearly every job, merge their polls.
 */
export class PollPacer {
  readonly #clock: Clock;
  readonly #usedShare: () => number;
  /** The offers of each worker process, and separately its heartbeats. */
  readonly #open = new Map<string, OpenPolls>();
  size = 0;

  /** `usedShare` returns the share of the connections that long polls and streams hold. */
  constructor(clock: Clock, usedShare: () => number) {
    this.#clock = clock;
    this.#usedShare = usedShare;
  }

  /** Calls `execute` at once, with the time for which the poll may wait. */
  async run({ receiver, worker, take, waitMs }: WorkerPoll, execute: Execute): Promise<PollOutcome> {
    if (waitMs === 0) return execute(0, () => {});
    const heartbeatsKey = `heartbeats ${receiver} ${worker}`;
    const key = take > 0 ? `offers ${receiver} ${worker}` : heartbeatsKey;
    const open = this.#open.get(key) ?? { sinceMs: this.#clock.monotonicMs(), polls: new Set(), wakeAtMs: 0 };
    const allowedMs = Math.min(waitMs, this.#maxWaitMs(open));
    const poll: { endWait?: () => void } = {};
    this.#open.set(key, open);
    open.polls.add(poll);
    this.size += 1;
    try {
      const polled = await execute(allowedMs, (endWait) => (poll.endWait = endWait));
      if (polled.outcome === 'polled' && polled.jobs.length > 0) this.#wakeForNewJobs(this.#open.get(heartbeatsKey));
      return polled;
    } finally {
      this.size -= 1;
      open.polls.delete(poll);
      if (open.polls.size === 0) this.#open.delete(key);
    }
  }

  /**
   * The SDKs merge polls that return together, but that for TypeScript merges heartbeats only if they return within
   * 200 ms. So each period begins with a few short rounds, and later polls wait for its end.
   */
  #maxWaitMs({ sinceMs, polls }: OpenPolls): number {
    if (this.#usedShare() >= CONNECTION_SHARES.polls) return BRIEF_WAIT_MS;
    if (this.#usedShare() < CONNECTION_SHARES.unmergedPolls || polls.size === 0) return Infinity;
    const offsetMs = Math.floor(this.#clock.monotonicMs() - sinceMs) % PERIOD_MS;
    const stepMs = offsetMs < ROUNDS_PER_PERIOD * ROUND_MS ? ROUND_MS : PERIOD_MS;
    return stepMs - (offsetMs % stepMs);
  }

  /** Ends the worker's oldest heartbeat when the new jobs can join the next one. It does so at most once per round. */
  #wakeForNewJobs(heartbeats: OpenPolls | undefined): void {
    if (heartbeats === undefined || heartbeats.polls.size < 2) return;
    const nowMs = this.#clock.monotonicMs();
    if (this.#usedShare() < CONNECTION_SHARES.newHeartbeats || heartbeats.wakeAtMs >= nowMs + JOIN_AGE_MS) return;
    heartbeats.wakeAtMs = nowMs + JOIN_AGE_MS + ROUND_MS;
    this.#clock.setTimer(JOIN_AGE_MS + ROUND_MS, () => heartbeats.polls.values().next().value?.endWait?.());
  }
}
