/**
 * The pacing of TLS handshakes. May this host get another connection?
 *
 * A handshake takes as much CPU time as several requests. If each of 5,000 callbacks to 50 quick hosts opened a
 * connection when it found none idle, the handshakes would take most of the burst's time, although the first few
 * connections could have carried everything sooner. Slow or distant hosts, however, need many connections.
 *
 * The rule: a request waits for a freed connection or for the right to open one, whichever comes first.
 *
 * - One of the waiting hosts gets a connection in each turn of the event loop. A node that is busy with quick hosts has
 *   few turns, and opens few connections. A node that waits for slow hosts opens them as fast as its CPU allows.
 * - A host is *starved* if it has no connection, or has freed none for STARVED_AFTER_MS of its wait. It cannot count on
 *   a freed one, so starved hosts get several more in each turn.
 * - The waiting hosts share HANDSHAKES_SHARED handshakes at a time. A host may have more if it already has as many
 *   connections. So one distant host gets all its connections at once, and a host whose handshakes hang gets few.
 * - A connection that closes while requests wait is replaced at once.
 */

import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { DEFAULT_TARGET_CONCURRENCY } from '../../../flow-control/adaptive-concurrency.ts';
import type { GuardedConnector, PreparableConnector } from './guarded-connector.ts';

const HANDSHAKES_SHARED = DEFAULT_TARGET_CONCURRENCY;
export const STARVED_AFTER_MS = 500;
/** With more, the first of a thousand hosts would wait for the handshakes of the last. */
export const STARVED_HANDSHAKES_PER_TURN = 16;
/**
 * Each time that a host has waited this long for its first connection, it may have HANGING_HANDSHAKES more. That many
 * timeouts open its circuit breaker (ROUTE_DOWN_FAILURES), which would take long if its requests failed one by one.
 */
export const HANGING_AFTER_MS = 2_000;
export const HANGING_HANDSHAKES = 10;

type PacerClock = Pick<Clock, 'monotonicMs' | 'setTimer' | 'nextTurn'>;

/** A host that has a connection or a handshake. */
interface Host {
  connections: number;
  handshakes: number;
}

interface Waiter {
  /** When the host began to wait, or last freed a connection, by the monotonic clock. */
  sinceMs: number;
  /** Null while the host has the offer of a connection. */
  queue: Set<string> | null;
}

export class HandshakePacer {
  readonly #connector: PreparableConnector;
  readonly #clock: PacerClock;
  readonly #offer: (origin: string) => void;
  readonly #hosts = new Map<string, Host>();
  readonly #waiters = new Map<string, Waiter>();
  readonly #starved = new Set<string>();
  readonly #others = new Set<string>();
  /** The waiting hosts that have all the handshakes that they may have: those with a connection, and those without. */
  readonly #held = new Set<string>();
  readonly #unreached = new Set<string>();
  #granted: string | null = null;
  #isTurnRequested = false;
  #reviewTimer: Timer | null = null;

  /** `offer` is called when a waiting host may open a connection. The right lapses unless it calls `tryOpen`. */
  constructor(connector: PreparableConnector, clock: PacerClock, offer: (origin: string) => void) {
    this.#connector = connector;
    this.#clock = clock;
    this.#offer = offer;
  }

  /** Uses the right to open a connection. If the host does not have it, returns false and lets the host wait. */
  tryOpen(origin: string): boolean {
    if (this.#granted !== origin) {
      this.#enqueue(origin);
      return false;
    }
    this.#granted = null;
    return true;
  }

  onFreed(origin: string): void {
    const waiter = this.#waiters.get(origin);
    if (waiter !== undefined) waiter.sinceMs = this.#clock.monotonicMs();
  }

  /** Connects, and counts the handshakes and connections of HTTPS hosts. */
  readonly connect: GuardedConnector = (target, callback) => {
    if (target.protocol !== 'https:') return this.#connector(target, callback);
    const origin = `https://${target.host}`;
    const host = this.#hosts.getOrInsert(origin, { connections: 0, handshakes: 0 });
    host.handshakes += 1;
    return this.#connector(target, (...result) => {
      const [, socket] = result;
      host.handshakes -= 1;
      host.connections += Number(socket !== null);
      socket?.once('close', () => {
        host.connections -= 1;
        this.#forgetIfUnused(origin, host);
        this.#grant(origin);
      });
      this.#forgetIfUnused(origin, host);
      if (this.#held.has(origin) || this.#unreached.has(origin)) this.#enqueue(origin);
      callback(...result);
    });
  };

  stop(): void {
    this.#reviewTimer?.cancel();
    for (const all of [this.#waiters, this.#starved, this.#others, this.#held, this.#unreached]) all.clear();
  }

  #forgetIfUnused(origin: string, { connections, handshakes }: Host): void {
    if (connections + handshakes === 0) this.#hosts.delete(origin);
  }

  #chooseQueue(host: Host | undefined, waitedMs: number): Set<string> {
    if (host === undefined) return this.#starved;
    const { connections, handshakes } = host;
    if (connections === 0) {
      const own = HANGING_HANDSHAKES * Math.floor(waitedMs / HANGING_AFTER_MS);
      return handshakes < Math.max(own, HANDSHAKES_SHARED / this.#waiters.size) ? this.#others : this.#unreached;
    }
    // Hosts that have completed no handshake may hang, so they do not reduce the share of those that have.
    const share = HANDSHAKES_SHARED / Math.max(1, this.#waiters.size - this.#unreached.size);
    if (handshakes >= Math.max(connections, share)) return this.#held;
    return waitedMs >= STARVED_AFTER_MS ? this.#starved : this.#others;
  }

  /** A host that stays in the same queue keeps its place. */
  #enqueue(origin: string): void {
    const nowMs = this.#clock.monotonicMs();
    const waiter = this.#waiters.getOrInsert(origin, { sinceMs: nowMs, queue: null });
    const queue = this.#chooseQueue(this.#hosts.get(origin), nowMs - waiter.sinceMs);
    if (queue === waiter.queue) return;
    waiter.queue?.delete(origin);
    waiter.queue = queue.add(origin);
    this.#watch();
    if (queue === this.#starved || queue === this.#others) this.#requestTurn();
  }

  /** Time alone makes a host starved, and its share grows when other hosts stop waiting. */
  #watch(): void {
    this.#reviewTimer ??= this.#clock.setTimer(STARVED_AFTER_MS, () => {
      this.#reviewTimer = null;
      for (const origin of [...this.#others, ...this.#held, ...this.#unreached]) this.#enqueue(origin);
      if (this.#waiters.size > 0) this.#watch();
    });
  }

  #requestTurn(): void {
    if (this.#isTurnRequested) return;
    this.#isTurnRequested = true;
    // While the trusted certificates are read, handshakes wait and turns are short. All hosts would get their
    // connections, and their handshakes would then block the event loop together.
    void this.#connector.prepareTls().then(() => this.#clock.nextTurn(() => this.#takeTurn()));
  }

  #takeTurn(): void {
    this.#serve(this.#others, 1);
    this.#serve(this.#starved, STARVED_HANDSHAKES_PER_TURN);
    this.#isTurnRequested = false;
    if (this.#starved.size + this.#others.size > 0) this.#requestTurn();
  }

  /** Opens up to `countMax` connections. A host that needs another one joins the end of a queue again. */
  #serve(queue: Set<string>, countMax: number): void {
    let count = 0;
    for (const origin of queue) {
      count += Number(this.#grant(origin));
      if (count === countMax) return;
    }
  }

  /** Offers a connection to the host, if it waits for one. Returns whether it has opened one. */
  #grant(origin: string): boolean {
    const waiter = this.#waiters.get(origin);
    if (waiter === undefined) return false;
    waiter.queue?.delete(origin);
    waiter.queue = null;
    this.#granted = origin;
    this.#offer(origin);
    const isUsed = this.#granted === null;
    this.#granted = null;
    if (waiter.queue === null) this.#waiters.delete(origin);
    return isUsed;
  }
}
