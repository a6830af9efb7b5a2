import type { SharedDeps } from '../node/context.ts';
import { createProbeRequest } from '../scheduler/breaker/prober.ts';
import type { SenderPool } from '../scheduler/sender-pool.ts';
import { WATCHDOG_PING_INTERVAL_MS, WATCHDOG_PING_TIMEOUT_MS } from './limits.ts';

interface WatchdogPingOptions extends Pick<SharedDeps, 'clock' | 'events' | 'heartbeatUrl' | 'replica' | 'sender'> {
  readonly senders: Pick<SenderPool, 'eligibleCount'>;
}

/**
 * Leader service that pings an external monitor once a minute while callbacks can be sent (a dead man's switch).
 * Missing pings alert the monitor even if no node is left to report the failure. This is not the Raft heartbeat.
 */
export class WatchdogPing {
  readonly #options: WatchdogPingOptions;
  /** Incremented on each start and stop, which cancels the work of an earlier term. */
  #epoch = 0;
  #nextAtMs = Number.POSITIVE_INFINITY;
  #pings = 0;
  #isHealthy = true;

  constructor(options: WatchdogPingOptions) {
    this.#options = options;
  }

  start(): void {
    this.#epoch += 1;
    this.#nextAtMs = 0;
  }

  stop(): void {
    this.#epoch += 1;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
  }

  afterTurn(): void {
    const { heartbeatUrl = null, replica, senders } = this.#options;
    const { monotonicMs } = replica.core;
    // No ping is sent while scheduling is paused or all nodes are drained.
    if (heartbeatUrl === null || monotonicMs < this.#nextAtMs || senders.eligibleCount === 0) return;
    this.#nextAtMs = monotonicMs + WATCHDOG_PING_INTERVAL_MS;
    const epoch = this.#epoch;
    // Confirm leadership first: a leader without a quorum cannot send callbacks either.
    void replica.readBarrier().then((isLeader) => {
      if (isLeader && this.#epoch === epoch) this.#ping(heartbeatUrl);
    });
  }

  #ping(url: string): void {
    const { clock, events, sender } = this.#options;
    this.#pings += 1;
    sender.send(
      createProbeRequest(url, `heartbeat ${this.#pings}`, clock.nowMs(), WATCHDOG_PING_TIMEOUT_MS),
      () => true,
      (outcome) => {
        if (outcome.kind === 'withheld') return;
        const isHealthy = outcome.kind === 'response' && outcome.status < 300;
        if (isHealthy === this.#isHealthy) return;
        this.#isHealthy = isHealthy;
        events.watchdogPingChanged(
          isHealthy ? null : outcome.kind === 'response' ? `status ${outcome.status}` : outcome.detail,
        );
      },
    );
  }
}
