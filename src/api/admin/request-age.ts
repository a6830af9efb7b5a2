import type { NatsConnection } from 'nats';
import type { Clock } from '../../lib/base/clock.ts';

/**
 * Bounds how long a NATS request has waited to be read, as it does while the process is frozen. The server writes to a
 * connection in order, so a request that follows a PONG reached it after that PING was sent.
 */
export class RequestAgeBound {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #readThroughMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#readThroughMs = clock.monotonicMs();
  }

  /** A server keeps no requests for a subscriber that is not connected. */
  onConnected(): void {
    this.#readThroughMs = this.#clock.monotonicMs();
  }

  ping(connection: Pick<NatsConnection, 'flush'>): void {
    const sentAtMs = this.#clock.monotonicMs();
    connection.flush().then(
      () => {
        this.#readThroughMs = sentAtMs;
      },
      // The connection reports its own loss.
      () => {},
    );
  }

  /**
   * Must be called while the client delivers the request. It does so synchronously, but reports a PONG through a promise
   * (`processPong` in protocol.js of @nats-io/nats-core). One microtask later, exactly the earlier PONGs have counted.
   */
  measureMs(): Promise<number> {
    return Promise.resolve().then(() => this.#clock.monotonicMs() - this.#readThroughMs);
  }
}
