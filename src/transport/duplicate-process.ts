import { randomUUID } from 'node:crypto';
import type { Clock } from '../lib/base/clock.ts';
import { isRecord } from './batch-codec.ts';
import { DUPLICATE_PROBE_TIMEOUT_MS } from './limits.ts';

interface DuplicateProcessDetectorOptions {
  readonly clock: Clock;
  /** Publishes to all subscribers of this node's subject. With a token, the server reports if there are none. */
  readonly publish: (payload: object, token?: string) => void;
  /** Called after this process has responded to the probe of a duplicate process. */
  readonly onDuplicate: () => void;
}

interface Probe {
  readonly token: string;
  readonly result: Promise<boolean>;
  readonly settle: (exists: boolean) => void;
}

/**
 * Detects a duplicate process that runs as this same member, for example after a machine was cloned. Both processes
 * would vote under one identity (I8).
 *
 * The probe is published on this node's own subject. A connection does not receive its own messages (`noEcho`), so any
 * response comes from another process. If there is none, the server immediately reports "no responders".
 */
export class DuplicateProcessDetector {
  readonly #options: DuplicateProcessDetectorOptions;
  #probe: Probe | null = null;
  /** The last probe found another process. */
  #foundDuplicate = false;

  constructor(options: DuplicateProcessDetectorOptions) {
    this.#options = options;
  }

  /** Resolves to whether a duplicate process exists. A timeout means that there is none, or none that is reachable. */
  detect(): Promise<boolean> {
    this.#probe ??= this.#startProbe();
    const { result } = this.#probe;
    this.sendProbe();
    return result;
  }

  /** Sends the pending probe, if there is one. Called when this node connects. */
  sendProbe(): void {
    const { token } = this.#probe ?? {};
    if (token !== undefined) this.#options.publish({ asks: token }, token);
  }

  onNoResponders(token: string): void {
    if (token === this.#probe?.token) this.#probe.settle(false);
  }

  onMessage(payload: unknown): void {
    if (!isRecord(payload)) return;
    const { asks, answers } = payload;
    // A response to an earlier process of this node may arrive late (invariant I2).
    if (answers !== undefined && answers === this.#probe?.token) this.#probe.settle(true);
    if (typeof asks !== 'string') return;
    // If two processes probe at the same time, only the one with the lower token responds.
    const hasPriority = this.#probe === null ? !this.#foundDuplicate : this.#probe.token < asks;
    if (!hasPriority) return;
    this.#options.publish({ answers: asks });
    this.#options.onDuplicate();
  }

  #startProbe(): Probe {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const settle = (exists: boolean): void => {
      timer.cancel();
      this.#probe = null;
      this.#foundDuplicate = exists;
      resolve(exists);
    };
    const timer = this.#options.clock.setTimer(DUPLICATE_PROBE_TIMEOUT_MS, () => settle(false));
    return { token: randomUUID(), result: promise, settle };
  }
}
