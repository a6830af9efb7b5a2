import type { Clock } from '../../../lib/base/clock.ts';
import type { CallbackOutcome } from '../../delivery/http/callback.ts';
import { createProbeRequest } from '../../delivery/http/probe-request.ts';
import type { Sender } from '../../delivery/http/sender.ts';
import { HEALTH_CHECK_TIMEOUT_MS, PROBES_IN_FLIGHT_MAX } from '../limits.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';

interface ProberOptions {
  readonly sender: Pick<Sender, 'send' | 'connect'>;
  readonly clock: Clock;
  /** `failure` is the status or error, or null if the probe has succeeded. */
  readonly onResult: (breaker: CircuitBreaker, failure: string | null) => void;
}

/** Sends the probes of circuit breakers through the sender, and so through the SSRF guard and the proxy. */
export class Prober {
  readonly #options: ProberOptions;
  #inFlight = 0;
  #checks = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
  }

  get isBusy(): boolean {
    return this.#inFlight > 0;
  }

  /**
   * Starts a probe. Over the in-flight limit, the probe is skipped and stays due. Health checks are few, and are exempt
   * from that limit.
   */
  probe(breaker: CircuitBreaker): void {
    const { sender, clock, onResult } = this.#options;
    const { kind, name } = breaker;
    if (kind.type !== 'health_check' && this.#inFlight >= PROBES_IN_FLIGHT_MAX) return;
    const done = (failure: string | null): void => {
      this.#inFlight -= 1;
      onResult(breaker, failure);
    };
    this.#inFlight += 1;
    breaker.isProbing = true;
    breaker.probedAtMs = clock.nowMs();
    if (kind.type !== 'health_check') {
      sender.connect(name, (isReachable) => done(isReachable ? null : breaker.reason));
      return;
    }
    this.#checks += 1;
    const request = createProbeRequest(
      kind.url,
      `health check ${this.#checks}`,
      clock.nowMs(),
      HEALTH_CHECK_TIMEOUT_MS,
    );
    // A new connection and a separate queue keep the health check independent of callbacks.
    const independent = { ...request, atMostOnce: true, limit: 'health checks', isTimedAfterLookup: true };
    sender.send(
      independent,
      () => true,
      (outcome) => done(failureOf(outcome, breaker)),
    );
  }
}

/**
 * Returns the failure reason of a health check, or null if it passed. A check that got no slot keeps the breaker's
 * current state.
 */
function failureOf(outcome: CallbackOutcome, { state, reason }: CircuitBreaker): string | null {
  if (!('endedAtMs' in outcome)) return state === 'down' ? reason : null;
  if (outcome.kind === 'error') return outcome.error;
  return outcome.status >= 500 ? String(outcome.status) : null;
}
