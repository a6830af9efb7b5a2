import { HEARTBEAT_EVERY_MS, HEARTBEAT_TIMEOUT_MS } from '../limits.ts';
import type { SharedParts } from '../shared-parts.ts';
import { plainRequest } from './prober.ts';
import type { Senders } from './senders.ts';

interface HeartbeatOptions extends Pick<SharedParts, 'clock' | 'events' | 'heartbeatUrl' | 'replica' | 'sender'> {
  readonly senders: Pick<Senders, 'there'>;
}

/**
 * A call each minute, as long as callbacks can be sent. If it stays away, a monitor outside of the cluster knows that
 * something is wrong, even if no node is left that could say so. Only the leader calls.
 */
export class Heartbeat {
  readonly #options: HeartbeatOptions;
  /** A number that rises when this node begins or stops leading. */
  #round = 0;
  #nextAtMs = Number.POSITIVE_INFINITY;
  #beats = 0;
  #isHeard = true;

  constructor(options: HeartbeatOptions) {
    this.#options = options;
  }

  begin(): void {
    this.#round += 1;
    this.#nextAtMs = 0;
  }

  end(): void {
    this.#round += 1;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
  }

  /** Called after each turn. */
  turned(): void {
    const { heartbeatUrl = null, replica, senders } = this.#options;
    const { monotonicMs } = replica.core;
    // While all scheduling is paused, or all nodes are drained, nothing is sent.
    if (heartbeatUrl === null || monotonicMs < this.#nextAtMs || senders.there === 0) return;
    this.#nextAtMs = monotonicMs + HEARTBEAT_EVERY_MS;
    const round = this.#round;
    // A leader that cannot reach the others would not be able to send either.
    void replica.readBarrier().then((leads) => {
      if (leads && this.#round === round) this.#beat(heartbeatUrl);
    });
  }

  #beat(url: string): void {
    const { clock, events, sender } = this.#options;
    this.#beats += 1;
    sender.send(
      plainRequest(url, `heartbeat ${this.#beats}`, clock.nowMs(), HEARTBEAT_TIMEOUT_MS),
      () => true,
      (outcome) => {
        if (outcome.kind === 'withheld') return;
        const isHeard = outcome.kind === 'response' && outcome.status < 300;
        if (isHeard === this.#isHeard) return;
        this.#isHeard = isHeard;
        events.heartbeat(isHeard ? null : outcome.kind === 'response' ? `status ${outcome.status}` : outcome.detail);
      },
    );
  }
}
