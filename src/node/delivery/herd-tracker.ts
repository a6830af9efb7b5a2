import type { Clock, Timer } from '../../lib/base/clock.ts';
import { addToCount } from '../../lib/collections/count-map.ts';
import { YoungGenerationMap } from '../../lib/collections/young-map.ts';
import type { Sender } from './http/sender.ts';
import { HERD_CONNECT_AHEAD_MS, HERD_CONNECTIONS, HERD_SIZE_MIN } from './limits.ts';

/** The preclaimed HTTPS callbacks that are due at the same instant. */
interface Herd {
  size: number;
  readonly sizeByOrigin: Map<string, number>;
  timer: Timer | null;
}

/** Finds the herds among this node's preclaims, and has their connections opened shortly before they are due. */
export class HerdTracker {
  readonly #clock: Clock;
  readonly #sender: Pick<Sender, 'connectEarly'>;
  /** By due time. */
  readonly #herds = new YoungGenerationMap<number, Herd>();

  constructor(clock: Clock, sender: Pick<Sender, 'connectEarly'>) {
    this.#clock = clock;
    this.#sender = sender;
  }

  add(dueAtMs: number, origin: string): void {
    const herd = this.#herds.get(dueAtMs) ?? { size: 0, sizeByOrigin: new Map(), timer: null };
    this.#herds.set(dueAtMs, herd);
    herd.size += 1;
    addToCount(herd.sizeByOrigin, origin, 1);
    if (herd.size < HERD_SIZE_MIN || herd.timer !== null) return;
    const delayMs = Math.max(0, dueAtMs - HERD_CONNECT_AHEAD_MS - this.#clock.nowMs());
    herd.timer = this.#clock.setTimer(delayMs, () => this.#connect(dueAtMs, herd));
  }

  /** Call this when a preclaim is due or cancelled. */
  remove(dueAtMs: number, origin: string): void {
    const herd = this.#herds.get(dueAtMs);
    if (herd === undefined) return;
    herd.size -= 1;
    addToCount(herd.sizeByOrigin, origin, -1);
    if (herd.size > 0) return;
    herd.timer?.cancel();
    this.#herds.delete(dueAtMs);
  }

  stop(): void {
    for (const { timer } of this.#herds.values()) timer?.cancel();
  }

  /** Divides the connections among the origins, which get at least one. It runs again if more preclaims join the herd. */
  #connect(dueAtMs: number, herd: Herd): void {
    herd.timer = null;
    const dueInMs = dueAtMs - this.#clock.nowMs();
    if (dueInMs <= 0) return;
    const connectionsPerCallback = Math.min(1, HERD_CONNECTIONS / herd.size);
    for (const [origin, size] of herd.sizeByOrigin)
      this.#sender.connectEarly?.(origin, Math.ceil(connectionsPerCallback * size), dueInMs);
  }
}
