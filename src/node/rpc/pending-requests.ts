import type { Clock } from '../../lib/base/clock.ts';
import type { MemberId } from '../../raft/types.ts';

/** Matches responses from peers to their requests. Unlike an RPC to the leader, a request is not retried. */
export class PendingRequests<Response> {
  readonly #clock: Clock;
  readonly #pending = new Map<number, { readonly member: MemberId; settle(response: Response): void }>();
  #requestCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `send` with a new request ID, starting at 1. Resolves to null if the member does not respond in time. */
  request(member: MemberId, timeoutMs: number, send: (requestId: number) => void): Promise<Response | null> {
    const requestId = ++this.#requestCount;
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(timeoutMs, () => settle(null));
      const settle = (response: Response | null): void => {
        timer.cancel();
        this.#pending.delete(requestId);
        resolve(response);
      };
      this.#pending.set(requestId, { member, settle });
      send(requestId);
    });
  }

  /** Ignores a response that is late or comes from another member. */
  handleResponse(from: MemberId, requestId: number, response: Response): void {
    const pending = this.#pending.get(requestId);
    if (pending?.member === from) pending.settle(response);
  }
}
