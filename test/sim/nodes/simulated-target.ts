import type { CallbackOutcome } from '../../../src/node/delivery/http/callback.ts';
import type { LocalWorkers } from '../../../src/node/delivery/http/connections/receivers.ts';
import type { Sender } from '../../../src/node/delivery/http/sender.ts';
import type { CallbackRequest } from '../../../src/node/rpc/callback-request.ts';
import type { Random } from '../../../src/sim/random.ts';
import { parseReceiverName } from '../../../src/tasks/callbacks/receiver.ts';

type ArrivalListener = (nodeId: string, incarnation: number, request: CallbackRequest, status: number | null) => void;

/**
 * Simulates the server that receives callbacks. Depending on the seed, it responds successfully, with an error, late or
 * never.
 */
export class SimulatedTarget {
  readonly #random: Random;
  readonly #onArrival: ArrivalListener;
  readonly #queueChance: number;
  /** True once the faults have ended. From then on, the target responds quickly and successfully. */
  isHealthy = false;
  /** Fixes the response of a URL, even while the target is healthy. With null, the response is drawn. */
  responseKindOf: (url: string) => ResponseKind | null = () => null;

  constructor(random: Random, onArrival: ArrivalListener) {
    this.#random = random;
    this.#queueChance = random.pick(QUEUE_CHANCES);
    this.#onArrival = onArrival;
  }

  /**
   * Creates the sender for one process. Callbacks scheduled with `later` are dropped when the process ends. `nowMs` is
   * the clock of that process.
   */
  sender(
    of: { readonly nodeId: string; readonly incarnation: number },
    later: (delayMs: number, run: () => void) => void,
    nowMs: () => number,
    workers: LocalWorkers,
  ): Sender {
    let inFlight = 0;
    let isClosed = false;
    let drained: (() => void) | null = null;
    /** Requests that have not been sent yet, each with a function that withholds it. */
    const waiting = new Map<string, () => void>();
    /** When each open request was sent. */
    const sentAtMs = new Map<string, number>();
    /** Connection probes in flight, each as the function that reports its result. */
    const probes = new Set<(isReachable: boolean) => void>();
    return {
      get inFlight() {
        return inFlight;
      },
      busiest: [],
      send: (request, mayStillSend, onDone) => {
        inFlight += 1;
        const end = (outcome: CallbackOutcome): void => {
          inFlight -= 1;
          waiting.delete(request.key);
          sentAtMs.delete(request.key);
          onDone(outcome);
          if (inFlight === 0) drained?.();
        };
        if (isClosed) {
          later(0, () => end({ kind: 'withheld', reason: 'closed' }));
          return;
        }
        waiting.set(request.key, () => end({ kind: 'withheld', reason: 'may_not_send' }));
        const waitMs =
          !this.isHealthy && this.#random.chance(this.#queueChance)
            ? this.#random.next() * QUEUE_WAIT_MS_MAX
            : CONNECT_MS_MAX;
        later(this.#random.next() * waitMs, () => {
          if (!waiting.delete(request.key)) return;
          const receiver = parseReceiverName(request.url);
          if (receiver !== null && workers.slotsOf(receiver) === 0) {
            end({ kind: 'withheld', reason: 'waited_too_long' });
            return;
          }
          if (!mayStillSend()) {
            end({ kind: 'withheld', reason: 'may_not_send' });
            return;
          }
          const startedAtMs = nowMs();
          sentAtMs.set(request.key, startedAtMs);
          const { outcome, afterMs, reached } = this.#drawResponse(request.url);
          if (reached !== null) this.#onArrival(of.nodeId, of.incarnation, request, reached.status);
          later(afterMs, () => end(outcome({ startedAtMs, endedAtMs: nowMs() })));
        });
      },
      connect: (url, done) => {
        const finish = (isReachable: boolean): void => {
          if (probes.delete(finish)) done(isReachable);
        };
        probes.add(finish);
        later(isClosed ? 0 : this.#random.next() * CONNECT_MS_MAX, () => {
          const receiver = parseReceiverName(url);
          if (isClosed || (receiver !== null && workers.slotsOf(receiver) === 0)) finish(false);
          // The target refuses a probe with the same probability as a request.
          else finish(this.#drawResponse(url).reached !== null);
        });
      },
      withhold(key) {
        const withheld = waiting.get(key);
        if (withheld === undefined) return;
        waiting.delete(key);
        later(0, withheld);
      },
      cancel() {},
      timingOf(key) {
        const startedAtMs = sentAtMs.get(key);
        if (startedAtMs === undefined) return null;
        return { runningMs: Math.max(0, nowMs() - startedAtMs), timeoutMs: TIMEOUT_MS, isExtensible: false };
      },
      close(graceMs) {
        isClosed = true;
        for (const finish of probes) later(0, () => finish(false));
        return new Promise((resolve) => {
          drained = resolve;
          if (inFlight === 0) resolve();
          // Queued requests are withheld. The grace period does not matter for requests that were already sent, because
          // they all finish earlier.
          else later(graceMs, () => waiting.forEach((withheld) => void withheld()));
        });
      },
    };
  }

  #drawResponse(url: string): SimulatedResponse {
    const soonMs = this.#random.next() * RESPONSE_MS_MAX;
    const kind = this.responseKindOf(url) ?? (this.isHealthy ? 'good' : this.#random.pick(RESPONSE_KINDS));
    switch (kind) {
      case 'good':
        return respondWith(200, soonMs);
      case 'bad':
        return respondWith(500, soonMs);
      case 'late':
        return respondWith(200, this.#random.between(500, LATE_MS_MAX));
      case 'refused':
        return { outcome: error('connect_refused', false), afterMs: soonMs, reached: null };
      case 'never':
        return { outcome: error('total_timeout', true), afterMs: TIMEOUT_MS, reached: { status: null } };
    }
  }
}

interface SimulatedResponse {
  readonly outcome: (times: { readonly startedAtMs: number; readonly endedAtMs: number }) => CallbackOutcome;
  readonly afterMs: number;
  /** Set if the request reached the target. The status is null if the target never responds. */
  readonly reached: { readonly status: number | null } | null;
}

const CONNECT_MS_MAX = 6;
/**
 * The probability that a request is queued behind a slow target for longer than a lease lasts. In some runs this
 * happens often.
 */
const QUEUE_CHANCES = [0.02, 0.02, 0.5];
const QUEUE_WAIT_MS_MAX = 9_000;
const RESPONSE_MS_MAX = 40;
const LATE_MS_MAX = 4_000;
/** Shorter than the real timeout, so that a run also covers what happens afterwards. */
const TIMEOUT_MS = 8_000;
const RESPONSE_KINDS = ['good', 'good', 'good', 'good', 'good', 'good', 'bad', 'late', 'refused', 'never'] as const;
export type ResponseKind = (typeof RESPONSE_KINDS)[number];

const respondWith = (status: number, afterMs: number): SimulatedResponse => ({
  outcome: (times) => ({ kind: 'response', status, retryAfterMs: null, excerpt: null, ...times }),
  afterMs,
  reached: { status },
});

const error =
  (code: 'connect_refused' | 'total_timeout', sent: boolean): SimulatedResponse['outcome'] =>
  (times) => ({ kind: 'error', error: code, detail: '', sent, ...times });
