/**
 * The pacing of TLS handshakes. May this host get another connection?
 *
 * A handshake takes as much CPU time as several requests. If each of 5,000 callbacks to 50 quick hosts opened a
 * connection when it found none idle, the handshakes would take most of the burst's time, although the first few
 * connections could have carried everything sooner. Slow or distant hosts, however, need many connections.
 *
 * The rule: a request waits for a freed connection or for the right to open one, whichever comes first.
 *
 * - A host is *starved* if it has no connection, or has freed none for STARVED_AFTER_MS. Such hosts go first.
 * - Of the other hosts, one gets a connection in each turn of the event loop. A node that is busy with quick hosts has
 *   few turns, and opens few connections. A node that waits for slow hosts opens them as fast as its CPU allows.
 * - The waiting hosts share HANDSHAKES_SHARED handshakes at a time. A host may have more if it already has as many
 *   connections. So one distant host gets all its connections at once, and a host whose handshakes hang gets few.
 * - A connection that closes while requests wait is replaced at once.
 */

import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { DEFAULT_TARGET_CONCURRENCY } from '../../../flow-control/adaptive-concurrency.ts';
import type { GuardedConnector } from './guarded-connector.ts';

const HANDSHAKES_SHARED = DEFAULT_TARGET_CONCURRENCY;
export const STARVED_AFTER_MS = 500;
/** With more, the first of a thousand hosts would wait for the handshakes of the last. */
export const STARVED_HANDSHAKES_PER_TURN = 16;
/** A starved host may have this many handshakes, so that one timeout opens its circuit breaker (ROUTE_DOWN_FAILURES). */
export const STARVED_HOST_HANDSHAKES = 10;

/** A host that has a connection or a handshake. */
interface Host {
  connections: number;
  handshakes: number;
  /** When it last freed a connection, or else when its first handshake began, by the monotonic clock. */
  freedAtMs: number;
}

export class HandshakePacer {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'setTimer' | 'nextTurn'>;
  readonly #offer: (origin: string) => void;
  readonly #hosts = new Map<string, Host>();
  /** Each waiting host is in one of these. `held` are those that have all the handshakes that they may have. */
  readonly #waiting = { starved: new Set<string>(), others: new Set<string>(), held: new Set<string>() };
  #granted: string | null = null;
  #isTurnRequested = false;
  #reviewTimer: Timer | null = null;

  /** `offer` is called when a waiting host may open a connection. The right lapses unless it calls `tryOpen`. */
  constructor(clock: Pick<Clock, 'monotonicMs' | 'setTimer' | 'nextTurn'>, offer: (origin: string) => void) {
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
    const host = this.#hosts.get(origin);
    if (host !== undefined) host.freedAtMs = this.#clock.monotonicMs();
  }

  /** Returns a connector that counts the handshakes and connections of HTTPS hosts. */
  count(connector: GuardedConnector): GuardedConnector {
    return (target, callback) => {
      if (target.protocol !== 'https:') return connector(target, callback);
      const origin = `https://${target.host}`;
      const freedAtMs = this.#clock.monotonicMs();
      const host = this.#hosts.getOrInsert(origin, { connections: 0, handshakes: 0, freedAtMs });
      host.handshakes += 1;
      return connector(target, (...result) => {
        const [, socket] = result;
        host.handshakes -= 1;
        host.connections += Number(socket !== null);
        socket?.once('close', () => {
          host.connections -= 1;
          this.#onEnded(origin, host);
          if (this.#dequeue(origin)) this.#grant(origin);
        });
        this.#onEnded(origin, host);
        if (this.#waiting.held.has(origin)) this.#enqueue(origin);
        callback(...result);
      });
    };
  }

  stop(): void {
    this.#reviewTimer?.cancel();
    for (const origins of Object.values(this.#waiting)) origins.clear();
  }

  #onEnded(origin: string, { connections, handshakes }: Host): void {
    if (connections + handshakes === 0) this.#hosts.delete(origin);
  }

  #queueOf(origin: string): Set<string> {
    const { starved, others, held } = this.#waiting;
    const host = this.#hosts.get(origin);
    if (host === undefined) return starved;
    const isStarved = this.#clock.monotonicMs() - host.freedAtMs >= STARVED_AFTER_MS;
    const share = HANDSHAKES_SHARED / Math.max(1, starved.size + others.size + held.size);
    if (host.handshakes >= Math.max(share, host.connections, isStarved ? STARVED_HOST_HANDSHAKES : 0)) return held;
    return isStarved ? starved : others;
  }

  /** A host that stays in the same queue keeps its place. */
  #enqueue(origin: string): void {
    const queue = this.#queueOf(origin);
    if (queue.has(origin)) return;
    this.#dequeue(origin);
    queue.add(origin);
    this.#reviewTimer ??= this.#clock.setTimer(STARVED_AFTER_MS, () => this.#review());
    if (queue !== this.#waiting.held) this.#requestTurn();
  }

  #dequeue(origin: string): boolean {
    const { starved, others, held } = this.#waiting;
    return starved.delete(origin) || others.delete(origin) || held.delete(origin);
  }

  /** Time alone makes a host starved, and its share grows when other hosts stop waiting. */
  #review(): void {
    const { others, held } = this.#waiting;
    const origins = [...others, ...held];
    this.#reviewTimer = origins.length === 0 ? null : this.#clock.setTimer(STARVED_AFTER_MS, () => this.#review());
    for (const origin of origins) this.#enqueue(origin);
  }

  #requestTurn(): void {
    if (this.#isTurnRequested) return;
    this.#isTurnRequested = true;
    this.#clock.nextTurn(() => {
      const { starved, others } = this.#waiting;
      if (this.#serve(starved, STARVED_HANDSHAKES_PER_TURN) === 0) this.#serve(others, 1);
      this.#isTurnRequested = false;
      if (starved.size + others.size > 0) this.#requestTurn();
    });
  }

  /** Returns how many connections were opened. A host that needs another one joins the end of a queue again. */
  #serve(queue: Set<string>, countMax: number): number {
    let count = 0;
    for (const origin of queue) {
      queue.delete(origin);
      count += Number(this.#grant(origin));
      if (count === countMax) break;
    }
    return count;
  }

  #grant(origin: string): boolean {
    this.#granted = origin;
    this.#offer(origin);
    const isUsed = this.#granted === null;
    this.#granted = null;
    return isUsed;
  }
}
