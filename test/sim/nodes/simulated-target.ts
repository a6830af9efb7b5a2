import type { CallbackOutcome, CallbackRequest } from '../../../src/dispatch/callback.ts';
import type { ProgramsHere } from '../../../src/dispatch/receivers.ts';
import type { Sender } from '../../../src/dispatch/sender.ts';
import type { Random } from '../../../src/sim/random.ts';
import { receiverOf } from '../../../src/tasks/receiver.ts';

type Arrived = (nodeId: string, incarnation: number, request: CallbackRequest, status: number | null) => void;

/**
 * Simulates the server that receives the callbacks. Depending on the seed, it answers well, badly, late or not at all.
 */
export class SimulatedTarget {
  readonly #random: Random;
  readonly #arrived: Arrived;
  readonly #lineChance: number;
  /** True once the world is being healed. From then on it answers quickly and well. */
  isWell = false;

  constructor(random: Random, arrived: Arrived) {
    this.#random = random;
    this.#lineChance = random.pick(LINE_CHANCES);
    this.#arrived = arrived;
  }

  /**
   * Creates the sender for one process. `later` forgets its plans when the process ends, and
   * `nowMs` is the clock of that process.
   */
  sender(
    of: { readonly nodeId: string; readonly incarnation: number },
    later: (delayMs: number, run: () => void) => void,
    nowMs: () => number,
    programs: ProgramsHere,
  ): Sender {
    const counts = { sending: 0, waiting: 0, targets: 0, connections: 0, idleConnections: 0 };
    let inFlight = 0;
    let isClosed = false;
    let drained: (() => void) | null = null;
    /** Requests that were not sent yet, each with a function that withholds it. */
    const waiting = new Map<string, () => void>();
    /** Connection probes in flight, each as the function that reports its result. */
    const probes = new Set<(isReachable: boolean) => void>();
    return {
      get inFlight() {
        return inFlight;
      },
      counts,
      busiest: [],
      send: (request, mayStillSend, settled) => {
        inFlight += 1;
        const end = (outcome: CallbackOutcome): void => {
          inFlight -= 1;
          waiting.delete(request.key);
          settled(outcome);
          if (inFlight === 0) drained?.();
        };
        if (isClosed) {
          later(0, () => end({ kind: 'withheld', reason: 'closed' }));
          return;
        }
        waiting.set(request.key, () => end({ kind: 'withheld', reason: 'may_not_send' }));
        const waitMs =
          !this.isWell && this.#random.chance(this.#lineChance) ? this.#random.next() * LINE_MS_MAX : CONNECT_MS_MAX;
        later(this.#random.next() * waitMs, () => {
          if (!waiting.delete(request.key)) return;
          const receiver = receiverOf(request.url);
          if (receiver !== null && programs.placesOf(receiver) === 0) {
            end({ kind: 'withheld', reason: 'waited_too_long' });
            return;
          }
          if (!mayStillSend()) {
            end({ kind: 'withheld', reason: 'may_not_send' });
            return;
          }
          const startedAtMs = nowMs();
          const { outcome, afterMs, reached } = this.#answer();
          if (reached !== null) this.#arrived(of.nodeId, of.incarnation, request, reached.status);
          later(afterMs, () => end(outcome({ startedAtMs, endedAtMs: nowMs() })));
        });
      },
      connect: (url, done) => {
        const finish = (isReachable: boolean): void => {
          if (probes.delete(finish)) done(isReachable);
        };
        probes.add(finish);
        later(isClosed ? 0 : this.#random.next() * CONNECT_MS_MAX, () => {
          const receiver = receiverOf(url);
          if (isClosed || (receiver !== null && programs.placesOf(receiver) === 0)) finish(false);
          // The target refuses a probe with the same probability as a request.
          else finish(this.#answer().reached !== null);
        });
      },
      withhold(key) {
        const withheld = waiting.get(key);
        if (withheld === undefined) return;
        waiting.delete(key);
        later(0, withheld);
      },
      cancel() {},
      close(graceMs) {
        isClosed = true;
        for (const finish of probes) later(0, () => finish(false));
        return new Promise((resolve) => {
          drained = resolve;
          if (inFlight === 0) resolve();
          // Waiting requests are withheld. The grace period does not matter for requests that were already sent,
          // because all of them end earlier.
          else later(graceMs, () => waiting.forEach((withheld) => void withheld()));
        });
      },
    };
  }

  #answer(): Answer {
    const soonMs = this.#random.next() * ANSWER_MS_MAX;
    const kind = this.isWell ? 'good' : this.#random.pick(ANSWERS);
    switch (kind) {
      case 'good':
        return answers(200, soonMs);
      case 'bad':
        return answers(500, soonMs);
      case 'late':
        return answers(200, this.#random.between(500, LATE_MS_MAX));
      case 'refused':
        return { outcome: error('connect_refused', false), afterMs: soonMs, reached: null };
      case 'never':
        return { outcome: error('total_timeout', true), afterMs: TOTAL_MS, reached: { status: null } };
    }
  }
}

interface Answer {
  readonly outcome: (times: { readonly startedAtMs: number; readonly endedAtMs: number }) => CallbackOutcome;
  readonly afterMs: number;
  /** Set if the request reached the target. The status is null if the target never answers. */
  readonly reached: { readonly status: number | null } | null;
}

const CONNECT_MS_MAX = 6;
/**
 * The chance that a request waits in line for a slow target, for longer than a lease lasts.
 * In some runs this happens often.
 */
const LINE_CHANCES = [0.02, 0.02, 0.5];
const LINE_MS_MAX = 9_000;
const ANSWER_MS_MAX = 40;
const LATE_MS_MAX = 4_000;
/** Shorter than the real deadline, so that a run also shows what happens afterwards. */
const TOTAL_MS = 8_000;
const ANSWERS = ['good', 'good', 'good', 'good', 'good', 'good', 'bad', 'late', 'refused', 'never'] as const;

const answers = (status: number, afterMs: number): Answer => ({
  outcome: (times) => ({ kind: 'response', status, retryAfterMs: null, excerpt: null, ...times }),
  afterMs,
  reached: { status },
});

const error =
  (code: 'connect_refused' | 'total_timeout', sent: boolean): Answer['outcome'] =>
  (times) => ({ kind: 'error', error: code, detail: '', sent, ...times });
