import type { Clock } from '../../../lib/base/clock.ts';
import { createProbeRequest } from '../../delivery/http/probe-request.ts';
import type { Sender } from '../../delivery/http/sender.ts';
import type { Replica } from '../../replication/replica.ts';
import type { SenderPool } from '../../scheduler/senders/sender-pool.ts';
import type { LeaderEvents } from '../events.ts';
import { WATCHDOG_PING_INTERVAL_MS, WATCHDOG_PING_TIMEOUT_MS } from '../limits.ts';
import type { LeaderService, NextDelayMs } from '../service-runner.ts';

interface WatchdogPingOptions {
  readonly url: string;
  readonly clock: Clock;
  readonly events: Pick<LeaderEvents, 'watchdogPingChanged'>;
  readonly replica: Pick<Replica, 'readBarrier'>;
  readonly sender: Sender;
  readonly senders: Pick<SenderPool, 'eligible'>;
}

/**
 * Leader service that pings an external monitor once a minute while callbacks can be sent (a dead man's switch).
 * Missing pings alert the monitor even if no node is left to report the failure. This is not the Raft heartbeat.
 */
export class WatchdogPing implements LeaderService {
  readonly name = 'watchdog-ping';
  readonly intervalMs = WATCHDOG_PING_INTERVAL_MS;
  readonly #options: WatchdogPingOptions;
  #pings = 0;
  #isHealthy = true;

  constructor(options: WatchdogPingOptions) {
    this.#options = options;
  }

  run(signal: AbortSignal): NextDelayMs {
    const { url, replica, senders } = this.#options;
    // No ping is sent while scheduling is paused or all nodes are drained.
    if (senders.eligible.length === 0) return 0;
    // Confirm leadership first: a leader without a quorum cannot send callbacks either.
    void replica.readBarrier().then((isLeader) => {
      if (isLeader && !signal.aborted) this.#ping(url);
    });
  }

  #ping(url: string): void {
    const { clock, events, sender } = this.#options;
    this.#pings += 1;
    sender.send(
      createProbeRequest(url, `heartbeat ${this.#pings}`, clock.nowMs(), WATCHDOG_PING_TIMEOUT_MS),
      () => true,
      (outcome) => {
        if (!('endedAtMs' in outcome)) return;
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
