import type { LocalWorkers } from '../../../src/node/delivery/http/connections/receivers.ts';
import type { ConnectedWorkers } from '../../../src/node/rpc/messages.ts';
import type { Random } from '../../../src/sim/random.ts';

/** The names of connected workers, as in `xcron://billing/`. */
export const WORKER_NAMES = ['billing', 'mail'] as const;

const CHANGE_INTERVAL_MS_MAX = 3_000;
const SLOTS_MAX = 3;

/** Simulates workers that connect to one node and disconnect again at random. */
export class SimulatedWorkers implements LocalWorkers {
  readonly jobSettings = new Map<string, never>();
  readonly #slots = new Map<string, number>();
  readonly #listeners: Parameters<LocalWorkers['onChanged']>[0][] = [];
  readonly #random: Random;
  readonly #later: (delayMs: number, run: () => void) => void;
  readonly #isHealthy: () => boolean;

  /** Once `isHealthy` returns true, all workers stay connected to every node. */
  constructor(random: Random, later: (delayMs: number, run: () => void) => void, isHealthy: () => boolean) {
    this.#random = random;
    this.#later = later;
    this.#isHealthy = isHealthy;
    this.#changeConnections();
  }

  #changeConnections(): void {
    for (const name of WORKER_NAMES) {
      const slots = this.#isHealthy() ? SLOTS_MAX : Math.max(0, this.#random.below(2 * SLOTS_MAX) - SLOTS_MAX + 1);
      if (slots === this.slotsOf(name)) continue;
      this.#slots.set(name, slots);
      for (const changed of this.#listeners) changed(name, true);
    }
    this.#later(this.#random.next() * CHANGE_INTERVAL_MS_MAX, () => this.#changeConnections());
  }

  onChanged(changed: Parameters<LocalWorkers['onChanged']>[0]): void {
    this.#listeners.push(changed);
  }
  slotsOf(receiver: string): number {
    return this.#slots.get(receiver) ?? 0;
  }
  get workers(): ConnectedWorkers {
    const all = [...this.#slots].filter(([, places]) => places > 0);
    return Object.fromEntries(all.map(([name, places]) => [name, { places, sinceMs: 0 }]));
  }
}
